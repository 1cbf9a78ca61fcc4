/*
 * A collection: the elements of a hash, list, set, sorted set or stream.
 *
 * Calling sequence: collection_open or collection_create; any reads and
 * changes; after a change, collection_save or collection_discard. A collection
 * that was only read needs no call at its end. A key may be open only once
 * while it changes, and nothing else may change that key.
 *
 * The rank of an element is its position, from 0 to count - 1:
 *   hash: an element is a name and a value; the order is fixed but arbitrary
 *   set: an element is a name; the order is fixed but arbitrary
 *   sorted set: a name with a number as its value; by number, then by name
 *   list: a value; in the order of insertion
 *   stream: a name and a value; by name
 *
 * A number is COLLECTION_NUMBER_SIZE bytes that compare as memcmp does.
 * Searches by name and by rank take O(log n). All nodes get the same results.
 *
 * After an allocation has failed, changes do nothing and reads may find
 * nothing, until store_take_failure; collection_save reports the failure too.
 * So a loop that waits for `count` to change may never end.
 *
 * Every function may call store_pace, which lets a long command pause. A small
 * collection is packed into the value of its key (packed.h); a larger one has
 * the tree form (unpacked.h), in which that value is only a head with an id and
 * totals (head.h).
 */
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
    /* The first byte of the name of each entry of a stream. Short entries share
     * one item of the store, called a run (run.h). Runs store only a part of
     * each name. */
    COLLECTION_ENTRY_TAG = 'e'
};

/* The latest expiry of a field that Redis accepts: in the year 4199. */
#define COLLECTION_EXPIRY_MAX ((UINT64_C(1) << 46) - 1)

struct collection {
    /* The caller may read these fields. */
    uint8_t type; /* enum store_type, without STORE_TREE */
    uint64_t count;
    bool changed;         /* collection_save will write or delete the key */
    uint64_t n_hidden;    /* expired fields, which `count` leaves out */
    bool replaced_hidden; /* a new value has replaced such a field */
    /* The caller may change the expiry. It is stored only if collection_save
     * also has a change of the elements to save. */
    uint64_t expire_ms;

    uint64_t hidden_ms; /* fields that expire until then are hidden */
    struct store *store;
    unsigned db;
    struct bytes key;
    /* Describes a large collection, which is stored as a tree; id 0: the
     * collection is small, and packed into one value. */
    struct head head;
    struct packed packed; /* used only in the packed form */
    bool owns_id;         /* head.id is new: no head in the store has it yet */
};

/* Open the collection at a key. item is the key's item, which must have this
 * type, or NULL if the key is absent or has expired. key is retained. */
void collection_open(struct collection *c, struct store *s, unsigned db,
                     struct bytes key, uint8_t type,
                     const struct store_item *item);
/* Begin an empty collection that replaces the key when it is saved, even if it
 * is still empty then. Until then the key keeps its value, which may be
 * read. */
void collection_create(struct collection *c, struct store *s, unsigned db,
                       struct bytes key, uint8_t type);
/* Write the collection to its key if anything has changed. The key is deleted
 * if no element is left, unless it is a stream. Only `count` is valid
 * afterwards. Errors: ERR_NOMEM, also if an earlier change ran out of
 * memory. */
int collection_save(struct collection *c);
/* Abandon a collection from collection_create; its key stays as it was. */
void collection_discard(struct collection *c);
/* Record that the caller ran out of memory during a change, so that
 * collection_save fails. */
void collection_fail(struct collection *c);

/* Whether the key exists: the collection has elements, or it is a stream that
 * was created. Only a stream can exist without elements. */
bool collection_exists(const struct collection *c);
/* Upper bounds for the bytes of all names and values, and for the bytes of the
 * largest element. */
uint64_t collection_bytes(const struct collection *c);
uint64_t collection_element_max(const struct collection *c);
/* Estimate the memory of the elements, without the head. If with_runs is false,
 * estimate it as below feature level 4, with one item for each element. The
 * result is the same on every node. */
uint64_t collection_memory(const struct collection *c, bool with_runs);
/* A better estimate for a saved stream of n_entries. Its other elements, mostly
 * pending entries, are not stored in runs. */
uint64_t collection_stream_memory(const struct collection *c,
                                  uint64_t n_entries);
/* Copy all elements of `from`, and the state of a stream, to the empty
 * collection `to`. */
void collection_copy(struct collection *to, const struct collection *from);

/* ---- access by name, for all types but lists. Results are borrowed until the
 * next change of the collection, and may be passed as arguments. ---- */

/* Find an element by its name, and set *value unless value is NULL. Returns
 * false if there is no such element. */
bool collection_get(const struct collection *c, struct bytes name,
                    struct bytes *value);
/* Add an element or replace its value. True if it is new. An existing member of
 * a set is not written again, so that WATCH sees no change. */
bool collection_put(struct collection *c, struct bytes name,
                    struct bytes value);
/* Remove an element. True if it existed. */
bool collection_remove(struct collection *c, struct bytes name);

/* The cursors that a scan returns; see unpacked_scan. */
enum collection_cursors {
    CURSORS_32_BIT,   /* 32 bits, as below feature level 6 */
    CURSORS_UNTAGGED, /* 32 bits, but never equal to a 31-bit cursor */
    CURSORS_31_BIT    /* 31 bits; 32-bit cursors are still accepted */
};

/* Scan a hash, set or sorted set: visit at least `count` elements, or all that
 * are left, starting at a cursor (0: the start). Returns the next cursor, or 0
 * at the end or when cb has returned false. Cursors are valid on every node and
 * after any change. An element that exists during the whole scan is visited
 * once. */
typedef bool collection_visit_cb(void *ctx, const struct element *e);
uint64_t collection_scan(const struct collection *c,
                         enum collection_cursors form, uint64_t cursor,
                         uint64_t count, collection_visit_cb *cb, void *ctx);

/* ---- fields of a hash that expire (fields.h). An expiry of 0 is none. ---- */

/* Call right after collection_open: from then on, the fields that have expired
 * at now_ms are absent. If there are any, the collection cannot be copied or
 * changed by rank, and an iterator can only move forward from rank 0. */
void collection_hide_expired(struct collection *c, uint64_t now_ms);
/* The earliest expiry of a field that is not hidden, before any change. */
uint64_t collection_next_expiry(const struct collection *c);
/* The expiry of a field; 0 also if it is absent. */
uint64_t collection_field_expiry(const struct collection *c, struct bytes name);
/* As collection_put, which removes the expiry. expire_ms must be after the time
 * of collection_hide_expired. A large value that collection_get has returned
 * for this field is not copied. */
bool collection_put_field(struct collection *c, struct bytes name,
                          struct bytes value, uint64_t expire_ms);

/* ---- by rank ---- */

/* An iterator over the elements; valid until the next change of any
 * collection. */
struct collection_iter {
    const struct collection *collection;
    bool reverse, by_number;
    uint64_t n_left;
    struct packed_iter packed;
    struct tree_iter tree;
    /* The item with several elements (run.h) that is being read; NULL: none. */
    const struct store_item *run;
    unsigned at; /* the position in that run */
    struct run_key key;
};
/* Start an iterator at a rank. It moves towards the end, or with `reverse`
 * towards rank 0. If the rank is `count` or more, it returns no elements. */
void collection_seek(struct collection_iter *it, const struct collection *c,
                     uint64_t rank, bool reverse);
/* Get the next element; false at the end. *e is borrowed until its collection
 * changes. The name of a stream's entry is valid only until the next use of the
 * iterator. */
bool collection_next(struct collection_iter *it, struct element *e);
/* Return the element at a rank, which must exist. Do not call this for a
 * stream. */
struct element collection_at(const struct collection *c, uint64_t rank);
/* Remove n elements, starting at a rank; they must exist. Removing all elements
 * takes O(1), except in a stream. */
void collection_remove_range(struct collection *c, uint64_t rank, uint64_t n);

/* Lists: insert an element so that it has this rank, which is at most
 * `count`. */
void collection_insert(struct collection *c, uint64_t rank, struct bytes value);
/* Lists: insert n values, one after the other, at the end or at rank 0. They
 * must not be borrowed from this list. */
void collection_push(struct collection *c, bool at_end,
                     const struct bytes *values, size_t n);
/* Lists: append n elements of `from`, starting at a rank. c must come from
 * collection_create, and must have changed only by appending. `from` may lose
 * these elements, so c must then be saved under the key of `from`. */
void collection_append(struct collection *c, const struct collection *from,
                       uint64_t rank, uint64_t n);
/* Lists: replace the value of an element. */
void collection_replace(struct collection *c, uint64_t rank,
                        struct bytes value);

/* In a sorted set, count the elements that sort before (number, name); that
 * element need not exist. In a stream, count the elements of
 * collection_put_owned that sort before (owner, name), with `number` as the
 * owner. */
uint64_t collection_rank_of_number(const struct collection *c,
                                   const uint8_t number[COLLECTION_NUMBER_SIZE],
                                   struct bytes name);

/* ---- streams. A name has at least one byte. ---- */

/* Count the elements whose name sorts before `name`. */
uint64_t collection_rank_of_name(const struct collection *c, struct bytes name);
/* Like collection_put, for an element whose value begins with a number, called
 * its owner; for example, a pending entry and its consumer. Such elements can
 * also be visited in a second order: by owner, then by name. */
bool collection_put_owned(struct collection *c, struct bytes name,
                          struct bytes value);
/* Count the elements of an owner, whose number is stored big-endian. */
uint64_t collection_count_owned(const struct collection *c, uint64_t owner);
/* Start an iterator over the elements of collection_put_owned, sorted by owner
 * and name. rank comes from collection_rank_of_number. collection_next then
 * returns only the owner as the value. */
void collection_seek_owned(struct collection_iter *it,
                           const struct collection *c, uint64_t rank);
/* Get or set the state of a stream: HEAD_STATE_SIZE bytes that the caller may
 * use freely. They are zero in a new stream. */
const uint8_t *collection_state(const struct collection *c);
void collection_set_state(struct collection *c,
                          const uint8_t state[HEAD_STATE_SIZE]);

#endif
