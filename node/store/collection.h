/* A collection: the elements of a hash, list, set, sorted set or stream.
 *
 * Calling sequence: collection_open or collection_create; any reads and
 * changes; after a change, collection_save or collection_discard. A collection
 * that was only read holds nothing, and needs no call at its end. A key may be
 * open only once while it changes, and nothing else may change that key.
 *
 * type        element                    order of the ranks 0..count-1
 * hash        name and value             fixed, but of no meaning
 * set         name                       likewise
 * sorted set  name, a number as value    by number, then by name
 * list        value                      as inserted
 * stream      name and value             by name
 *
 * A number is COLLECTION_NUMBER_SIZE bytes that compare as memcmp does.
 * Searches by name and by rank take O(log n). No result depends on the node.
 *
 * After a lack of memory, changes do nothing and reads may find nothing, until
 * store_take_failure; collection_save reports it too. So never loop until
 * `count` has changed.
 *
 * Every function may call store_pace. README.md describes the two forms. */
#ifndef NODE_STORE_COLLECTION_H
#define NODE_STORE_COLLECTION_H

#include <stdbool.h>
#include <stdint.h>

#include "node/store/head.h"
#include "node/store/packed.h"
#include "node/store/run.h"
#include "node/store/tree.h"

enum {
    COLLECTION_NUMBER_SIZE = 8,
    /* The first byte of the names of the entries of a stream. Short entries are
     * stored in runs (run.h), which hold only a part of each name. */
    COLLECTION_ENTRY_TAG = 'e'
};

struct collection {
    /* For the caller to read. */
    uint8_t type; /* enum store_type, without STORE_TREE */
    uint64_t count;
    bool changed; /* collection_save will write or delete the key */
    /* For the caller to change, before a change of the elements is saved. */
    uint64_t expire_ms;

    struct store *store;
    unsigned db;
    struct bytes key;
    struct head head;     /* id 0: the packed form */
    struct packed packed; /* else unused */
    bool owns_id;         /* the id is new, and no saved head has it */
};

/* item: that of the key, which must have this type; NULL: the key is absent or
 * has expired. key is retained. */
void collection_open(struct collection *c, struct store *s, unsigned db,
                     struct bytes key, uint8_t type,
                     const struct store_item *item);
/* An empty collection that replaces the key when it is saved, even if it is
 * still empty. Until then the key keeps its value, which may be read. */
void collection_create(struct collection *c, struct store *s, unsigned db,
                       struct bytes key, uint8_t type);
/* Write the head if anything has changed. The key is deleted if no element is
 * left, unless it is a stream. Only `count` is valid afterwards. Errors:
 * ERR_NOMEM, of any change. */
int collection_save(struct collection *c);
/* Abandon a collection from collection_create; its key stays as it was. */
void collection_discard(struct collection *c);
/* Report that the caller lacked memory for a change. */
void collection_fail(struct collection *c);

/* Whether the key exists: the collection has elements, or it is a stream that
 * was created. Only a stream can exist without elements. */
bool collection_exists(const struct collection *c);
/* Upper bounds for the bytes of all names and values, and for the bytes of the
 * largest element. */
uint64_t collection_bytes(const struct collection *c);
uint64_t collection_element_max(const struct collection *c);
/* Estimate the memory of the elements, without the head. Unless with_runs is
 * set, use the layout of release 0.3. The result is the same on every node. */
uint64_t collection_memory(const struct collection *c, bool with_runs);
/* Add all elements and the state of `from` to an empty collection. */
void collection_copy(struct collection *to, const struct collection *from);

/* ---- by name: all types but lists. Results are borrowed until the next change
 * of the collection. Arguments may be such results. ---- */

/* value may be NULL. */
bool collection_get(const struct collection *c, struct bytes name,
                    struct bytes *value);
/* Add an element or replace its value. True if it is new. */
bool collection_put(struct collection *c, struct bytes name,
                    struct bytes value);
/* Remove an element. True if it existed. */
bool collection_remove(struct collection *c, struct bytes name);

/* Hashes, sets and sorted sets: visit at least `count` elements, or all that
 * are left, from a cursor (0: the start). Returns the next cursor; 0 at the end
 * or when cb has returned false. Cursors are valid on every node and after any
 * change. An element that exists during the whole scan is visited once. */
typedef bool collection_visit_cb(void *ctx, const struct element *e);
uint64_t collection_scan(const struct collection *c, uint64_t cursor,
                         uint64_t count, collection_visit_cb *cb, void *ctx);

/* ---- by rank ---- */

/* Valid until the next change of any collection. */
struct collection_iter {
    const struct collection *collection;
    bool reverse, by_number;
    uint64_t n_left;
    struct packed_iter packed;
    struct tree_iter tree;
    const struct store_item *run; /* the current run; NULL: none */
    unsigned at;                  /* the position in that run */
    struct run_key key;
};
/* Start at a rank, towards the end, or with `reverse` towards rank 0. With a
 * rank of `count` or more there are no elements. */
void collection_seek(struct collection_iter *it, const struct collection *c,
                     uint64_t rank, bool reverse);
/* False at the end. *e is borrowed until the next change of its collection, but
 * the name of a stream's entry only until the next use of the iterator. */
bool collection_next(struct collection_iter *it, struct element *e);
/* The element of a rank, which must exist. Not for streams. */
struct element collection_at(const struct collection *c, uint64_t rank);
/* Remove n elements from a rank on; they must exist. Removing all elements
 * takes O(1), except in a stream. */
void collection_remove_range(struct collection *c, uint64_t rank, uint64_t n);

/* Lists: insert an element so that it has this rank, which is at most
 * `count`. */
void collection_insert(struct collection *c, uint64_t rank, struct bytes value);
/* Lists: append n elements of `from`, starting at a rank. c must come from
 * collection_create, and must have changed only by appending. */
void collection_append(struct collection *c, const struct collection *from,
                       uint64_t rank, uint64_t n);
/* Lists: replace the value of an element. */
void collection_replace(struct collection *c, uint64_t rank,
                        struct bytes value);

/* Sorted sets: count the elements before (number, name), which need not exist.
 * Streams: count the owned elements before (owner, name). */
uint64_t collection_rank_of_number(const struct collection *c,
                                   const uint8_t number[COLLECTION_NUMBER_SIZE],
                                   struct bytes name);

/* ---- streams. A name has at least one byte. ---- */

/* How many elements have a smaller name. */
uint64_t collection_rank_of_name(const struct collection *c, struct bytes name);
/* As collection_put, for an element whose value begins with a number, its
 * owner. Owned elements have a second order: by owner, then by name. */
bool collection_put_owned(struct collection *c, struct bytes name,
                          struct bytes value);
/* Start at a rank of collection_rank_of_number, and visit owned elements in
 * their order. The value that collection_next returns is only the owner. */
void collection_seek_owned(struct collection_iter *it,
                           const struct collection *c, uint64_t rank);
/* HEAD_STATE_SIZE bytes for the caller, zero in a new stream. */
const uint8_t *collection_state(const struct collection *c);
void collection_set_state(struct collection *c,
                          const uint8_t state[HEAD_STATE_SIZE]);

#endif
