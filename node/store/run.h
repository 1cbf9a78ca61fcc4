/* A run: one item that holds many short, neighboring elements of a list or a
 * stream. Runs exist only in memory; hashes, views and files have the elements.
 *
 *   item head | key | struct run | slots, in key order -> free <- records
 *
 * slot    u16: the distance of a record from the end of the item, and two marks
 * record  u8 (shared << 4) + n | n bytes | u8 size of the value | value
 *
 * The place of an element consists of the first `shared` bytes of the anchor's
 * place, and the n bytes of its record.
 *
 * The key of the item is the anchor: the key of the element with which the run
 * began. The anchor never changes, also if that element is removed.
 *
 * One mark is set if the element has changed in the epoch of the item. The
 * other is set if it changed earlier, at the latest in `earlier_epoch`, and may
 * not be saved yet. So a view of changes shows only changed elements, not the
 * run. */
#ifndef NODE_STORE_RUN_H
#define NODE_STORE_RUN_H

#include "node/store/item.h"

enum {
    RUN_ID_SIZE = 8,
    RUN_KEY_MAX = RUN_ID_SIZE + 15,
    RUN_VALUE_MAX = 255,
    RUN_COUNT_MAX = 512,
    RUN_BODY_OFFSET = 8 + RUN_KEY_MAX + 1 /* of struct run in the body */
};

struct run {
    struct checksum128 sum; /* of the hashes of the elements */
    uint32_t earlier_epoch;
    uint16_t count;
    uint16_t data_bytes;   /* of the keys and values of the elements */
    uint16_t size;         /* of the item */
    uint16_t heap_bytes;   /* of all records, also those that were removed */
    uint16_t record_bytes; /* of the present ones */
    uint16_t slots[];
};

/* Space for the key of an element of a run. */
struct run_key {
    uint8_t data[RUN_KEY_MAX + 1];
};

static inline bool item_is_run(const struct store_item *item)
{
    return item->body[3] == STORE_RUN; /* its type, see item.h */
}

static inline const struct run *run_of(const struct store_item *item)
{
    return (const void *)(item->body + RUN_BODY_OFFSET);
}

/* The number of keys or elements that an item stands for. */
static inline unsigned item_weight(const struct store_item *item)
{
    return item_is_run(item) ? run_of(item)->count : 1;
}

/* The hash of an item, and the bytes of its key and value. For a run, both
 * functions return the sum over its elements. */
static inline struct checksum128 item_hash_sum(const struct store_item *item)
{
    return item_is_run(item) ? run_of(item)->sum : store_item_hash(item);
}

static inline uint64_t item_data_bytes(const struct store_item *item)
{
    return item_is_run(item)
               ? run_of(item)->data_bytes
               : store_item_key(item).size + store_item_value(item).size;
}

/* ---- reading. i is below the count. ---- */

/* The result borrows from `space`. */
struct bytes run_key(const struct store_item *item, unsigned i,
                     struct run_key *space);
struct bytes run_value(const struct store_item *item, unsigned i);
/* Return the number of elements with a smaller key. *found: the element at that
 * position has this key. */
unsigned run_find(const struct store_item *item, struct bytes key, bool *found);
/* Return the first element from i on that has changed in the epoch `since` or
 * later; the count if there is none. since is 0 for all elements, or else the
 * saved epoch of the store. */
unsigned run_next_change(const struct store_item *item, unsigned i,
                         uint32_t since);
/* An element as an item of its own, for the caller to release. With the type
 * STORE_DELETED it has no value. NULL: out of memory. */
struct store_item *run_element(const struct store_item *item, unsigned i,
                               uint8_t type);

/* ---- new runs, with one reference. NULL: out of memory. ---- */

/* An empty run with `key` as its anchor, and with space for that element. */
struct store_item *run_new(struct bytes key, size_t value_size, uint32_t epoch);
/* A copy with the same anchor and elements, and with `extra` free bytes. */
struct store_item *run_clone(const struct store_item *item, size_t extra);
/* A run of n elements from i on, with the first of them as its anchor. Unless
 * with_values is set, it has neither values nor a sum of hashes. */
struct store_item *run_slice(const struct store_item *item, unsigned i,
                             unsigned n, bool with_values);
/* With the same anchor and keys, but without values, marks or a sum. */
struct store_item *run_keys(const struct store_item *item);
/* The same elements under another id, all marked as changed in this epoch. If
 * both ids are movable (head.h), no element is read. Otherwise it raises
 * *element_max to the bytes of the largest key with its value. */
struct store_item *run_copy(const struct store_item *item, uint64_t id,
                            uint32_t epoch, uint32_t *element_max);
/* A run of n list elements, with places that count up from `first`. They must
 * satisfy run_list_fits. Raises *element_max as run_copy does. */
struct store_item *run_of_list(uint64_t id, uint64_t first,
                               const struct bytes *values, unsigned n,
                               uint32_t epoch, uint32_t *element_max);
bool run_list_fits(unsigned n, size_t value_bytes);

/* ---- changing. The caller holds the only reference. ---- */

/* The bytes that an element would take. */
size_t run_bytes_for(const struct store_item *item, struct bytes key,
                     size_t value_size);
/* May the run, or a clone of it, take an element of `extra` bytes? */
bool run_may_grow(const struct store_item *item, size_t extra);
/* Whether the run must be cloned: to gain `extra` free bytes, or with extra 0
 * because less than half of it is used. */
bool run_needs_clone(const struct store_item *item, size_t extra);
/* Call before a change. Drops the marks of changes before saved_epoch. */
void run_touch(struct store_item *item, uint32_t epoch, uint32_t saved_epoch);
/* Add an element as number i; there must be space. Returns its hash, or 0
 * unless is_hashed. */
struct checksum128 run_insert(struct store_item *item, unsigned i,
                              struct bytes key, struct bytes value,
                              bool is_hashed);
/* Replace the value of an element by one of the same size. */
void run_overwrite(struct store_item *item, unsigned i, struct bytes value);
/* Remove n elements from i on. */
void run_erase(struct store_item *item, unsigned i, unsigned n);

/* Assert all invariants, for tests. */
void run_check(const struct store_item *item, bool is_hashed);

#endif
