/* A run: one item that holds many short, neighboring elements of a list or a
 * stream, to save memory. Runs exist only in memory; the state hash and
 * snapshots see the single elements.
 *
 *   item: header | key | struct run | slots, in key order | free | records
 *   slot: u16 with the distance of a record from the end, and two dirty bits
 *   record: u8 (shared << 4) + n | n bytes | u8 size of the value | value
 *
 * The key of the item is called the anchor. It is the key of the element with
 * which the run began, and stays even if that element is removed. The key of an
 * element consists of the anchor's id, the next `shared` bytes of the anchor,
 * and the n bytes of the element's record.
 *
 * One dirty bit of a slot is set if the element has changed in the epoch
 * (internal.h) of the item. The other is set if it changed earlier, at the
 * latest in `earlier_epoch`, and may not be in a snapshot yet. So a delta
 * snapshot gets only the changed elements of a run. */
#ifndef NODE_STORE_RUN_H
#define NODE_STORE_RUN_H

#include "node/store/item.h"

enum {
    RUN_ID_SIZE = 8,
    RUN_KEY_MAX = RUN_ID_SIZE + 15,
    RUN_VALUE_MAX = 255,
    RUN_COUNT_MAX = 512,
    /* The offset of struct run in the body of the item. */
    RUN_BODY_OFFSET = 8 + RUN_KEY_MAX + 1
};

struct run {
    struct checksum128 sum; /* the sum of the hashes of the elements */
    uint32_t earlier_epoch;
    uint16_t count;
    uint16_t data_bytes; /* the size of the keys and values of all elements */
    uint16_t size;       /* the allocated size of the item */
    /* The size of all records, including those of removed elements. */
    uint16_t heap_bytes;
    uint16_t record_bytes; /* the size of the records of the current elements */
    uint16_t slots[];
};

/* Space for the key of an element of a run. */
struct run_key {
    uint8_t data[RUN_KEY_MAX + 1];
};

static inline bool item_is_run(const struct store_item *item)
{
    /* Byte 3 of the body is the type; see item.h. */
    return item->body[3] == STORE_RUN;
}

static inline const struct run *run_of(const struct store_item *item)
{
    return (const void *)(item->body + RUN_BODY_OFFSET);
}

/* The number of keys or elements in an item: 1, unless the item is a run. */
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

/* ---- reading. i is the index of an element, below the run's count. ---- */

/* Build the key of element i in `space`, and return it. */
struct bytes run_key(const struct store_item *item, unsigned i,
                     struct run_key *space);
struct bytes run_value(const struct store_item *item, unsigned i);
/* Return the number of elements with a smaller key. Sets *found if the element
 * at that index has exactly this key. */
unsigned run_find(const struct store_item *item, struct bytes key, bool *found);
/* Return the index of the first element from i on that has changed in the epoch
 * `since` or later; the run's count if there is none. since must be 0, which
 * selects all elements, or the store's saved_epoch. */
unsigned run_next_change(const struct store_item *item, unsigned i,
                         uint32_t since);
/* Copy element i into a new item, which the caller releases. With the type
 * STORE_DELETED, the item gets no value. Returns NULL if there is no memory. */
struct store_item *run_element(const struct store_item *item, unsigned i,
                               uint8_t type);

/* ---- creating runs. Each function returns a run with one reference, or NULL
 * if there is no memory. ---- */

/* Create an empty run whose own key is `key`, with space for one element with
 * that key and a value of value_size bytes. */
struct store_item *run_new(struct bytes key, size_t value_size, uint32_t epoch);
/* Copy a run with its key and its elements, and leave `extra` free bytes in the
 * copy. */
struct store_item *run_clone(const struct store_item *item, size_t extra);
/* Copy n elements, starting at index i, into a new run that has the key of the
 * first of them. If with_values is false, the new run has only keys, and no sum
 * of hashes. */
struct store_item *run_slice(const struct store_item *item, unsigned i,
                             unsigned n, bool with_values);
/* Copy only the keys of a run: the copy has no values, no dirty bits and no sum
 * of hashes. */
struct store_item *run_keys(const struct store_item *item);
/* Copy a run for the collection with another id, and mark all elements as
 * changed in this epoch. If both ids are movable (head.h), the elements are not
 * hashed again. Otherwise they are, and *element_max is raised to the size of
 * the largest element (key and value). */
struct store_item *run_copy(const struct store_item *item, uint64_t id,
                            uint32_t epoch, uint32_t *element_max);

/* ---- changing. The caller holds the only reference. ---- */

/* The bytes that an element with this key and size of value would take in the
 * run. */
size_t run_bytes_for(const struct store_item *item, struct bytes key,
                     size_t value_size);
/* Whether the run stays within its limits if it gets one more element of
 * `extra` bytes. It may have to be cloned for that. */
bool run_may_grow(const struct store_item *item, size_t extra);
/* Whether the run must be replaced by a clone. With extra > 0: whether it has
 * fewer than `extra` free bytes. With extra 0: whether less than half of it is
 * used. */
bool run_needs_clone(const struct store_item *item, size_t extra);
/* Call before a run is changed, to move it to the current epoch. Clears the
 * dirty bits of the changes before saved_epoch, which a snapshot has already
 * saved. */
void run_touch(struct store_item *item, uint32_t epoch, uint32_t saved_epoch);
/* Insert an element at index i; the run must have space for it. Returns the
 * hash of the element, or 0 if is_hashed is false. */
struct checksum128 run_insert(struct store_item *item, unsigned i,
                              struct bytes key, struct bytes value,
                              bool is_hashed);
/* Add the hashes of n elements from index i on, which the run's sum still
 * lacks, and return their sum. Raises *element_max to the size of the largest.
 */
struct checksum128 run_hash(struct store_item *item, unsigned i, unsigned n,
                            uint32_t *element_max);
/* Replace the value of an element by one of the same size. */
void run_overwrite(struct store_item *item, unsigned i, struct bytes value);
/* Change a run that is in no tree into what run_copy would return. Both ids
 * must be movable. */
void run_set_id(struct store_item *item, uint64_t id, uint32_t epoch);
/* Remove n elements, starting at index i. */
void run_erase(struct store_item *item, unsigned i, unsigned n);

/* Assert all invariants, for tests. */
void run_check(const struct store_item *item, bool is_hashed);

#endif
