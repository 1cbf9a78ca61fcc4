/* An item: a key with its value.
 *
 * body: u32 low 24 bits of the key size | type << 24,
 *       u32 value size | higher bits of the key size << 27 |
 *           has revision << 30 | has expiry << 31,
 *       [u64 expiry, ms], key, value, [u64 revision]     (little-endian)
 *
 * A value of more than STORE_ITEM_INLINE_MAX bytes is a struct value, which
 * items can share, and the body has a pointer to it.
 *
 * The hash of an item is that of its body, with the revision as the seed; if
 * the value is large, the sum of the hashes of the body up to the key and of
 * the value. So the body must be the same on all nodes of a cluster. Elements
 * of movable collections have another hash, see item_hash_element. That of a
 * STORE_REPLY covers only its type, key, expiry and number. */
#ifndef NODE_STORE_ITEM_H
#define NODE_STORE_ITEM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/store/store.h"
#include "node/store/value.h"

enum { STORE_ITEM_INLINE_MAX = 16 * 1024 };

struct store_item {
    uint32_t refs;  /* atomic */
    uint32_t epoch; /* of its last change (internal.h) */
    uint8_t body[];
};

/* With one reference. NULL: out of memory. */
struct store_item *store_item_new(struct bytes key, struct bytes value,
                                  uint8_t type, uint64_t expire_ms,
                                  uint32_t epoch);
/* The same with a revision; 0: none. */
struct store_item *store_item_revised(struct bytes key, struct bytes value,
                                      uint8_t type, uint64_t expire_ms,
                                      uint32_t epoch, uint64_t revision);
/* With a value of at most STORE_ITEM_INLINE_MAX that the caller writes. */
struct store_item *store_item_blank(struct bytes key, size_t value_size,
                                    uint8_t type, uint32_t epoch);
/* With the value of another item, which is shared if large. */
struct store_item *store_item_copy(struct bytes key,
                                   const struct store_item *from, uint8_t type,
                                   uint64_t expire_ms, uint32_t epoch,
                                   uint64_t revision);
/* A string without a key, for store_copy: `old` after value_write. The part
 * must end above STORE_ITEM_INLINE_MAX. */
struct store_item *store_item_extended(struct bytes old, size_t offset,
                                       struct bytes part);
/* Replace the value in place. False, and unchanged, if the new size needs
 * another allocation. The store must hold the only reference. value may belong
 * to item. */
bool store_item_overwrite(struct store_item *item, struct bytes value,
                          uint8_t type, uint64_t expire_ms, uint64_t revision);
/* Write part into a large value, see value_write. The store must hold the only
 * reference. It has a revision exactly if the new one is not 0. Errors:
 * ERR_NOMEM. */
int store_item_write(struct store_item *item, size_t offset, struct bytes part,
                     uint64_t revision, uint32_t refs_max);
/* The value of a large item, borrowed. */
struct value *item_get_large(const struct store_item *item);
/* Give an element or a run the id of another collection, and this epoch. The
 * caller holds the only reference, and the item is in no tree. */
void store_item_set_id(struct store_item *item, uint64_t id, uint32_t epoch);
/* The hash of an element whose body has `size` bytes. The id of a movable
 * collection is not hashed, but added to the high word. So the sum for a copy
 * of n elements differs only by n times the difference of the ids. */
struct checksum128 item_hash_element(const uint8_t *body, size_t size);
/* The hash that such an item would have, without a copy of a large value.
 * Unless old is NULL, it gets the old hash (store_item_old_hash). Errors:
 * ERR_NOMEM. */
int item_hash_record(struct bytes key, struct bytes value, uint8_t type,
                     uint64_t expire_ms, uint64_t revision,
                     struct checksum128 *hash, struct checksum128 *old);
uint32_t store_item_refs(const struct store_item *item);
bool store_item_shared(const struct store_item *item);
/* Allocated bytes. A shared value counts for each of its items. */
size_t store_item_bytes(const struct store_item *item);

#endif
