/* The maps that hold the elements of large collections: one map for each
 * database, and STORE_MOVABLE for the movable collections, which can change
 * their database without a copy. For the files of this folder.
 *
 * The key of an element is the id of its collection, big-endian, followed by
 * its place: the bytes that identify it in the collection (unpacked.h).
 *
 * Each map also has the index `order`, for the elements that have a number: an
 * expiry, or a score or owner at the start of the value. It is sorted by id,
 * number and name. The index is derived, so it is in neither the state hash nor
 * a snapshot. For a member of a sorted set with a name of up to TREE_NAME_MAX,
 * it points to the member's own item. For other elements, it has an item
 * without a value.
 *
 * To delete all elements of a collection in O(1), its id is dropped: added to
 * the tree `dropped`. The elements stay in the map until elements_reclaim
 * removes them. Ids are never used again. */
#ifndef NODE_STORE_ELEMENTS_H
#define NODE_STORE_ELEMENTS_H

#include "node/store/head.h"
#include "node/store/internal.h"

enum {
    ELEMENTS_ID_SIZE = 8,
    /* Bytes of the hash that precedes the name in the key of an element. */
    ELEMENTS_HASH_SIZE = 4,
    ELEMENTS_NUMBER_SIZE = 8
};

/* The map that holds the elements of a database's collections, except those of
 * movable collections (head.h). */
static inline struct store_db *elements_of(struct store *s, unsigned db)
{
    return &s->dbs[STORE_ELEMENTS + db];
}

/* Record that the store has collections. If id is not NULL, also allocate a new
 * id. Errors: ERR_NOMEM. */
int elements_begin(struct store *s, uint64_t *id);
/* Call before the value of a key changes from the head `from` to the head `to`;
 * a zeroed head means that the value is no collection in the tree form. Deletes
 * the elements of the old head, unless the new head has the same id or
 * store.keeps_elements is set. Errors: ERR_NOMEM. */
int elements_replace_head(struct store *s, unsigned db, struct bytes key,
                          const struct head *from, const struct head *to);
/* Build the key of an element: the id, followed by the bytes of a and b. *out
 * is valid until the next call with the same scratch; a and b must not point
 * into that scratch. May pause, in store_pace. Errors: ERR_NOMEM. */
int elements_key(struct store *s, struct store_scratch *scratch, uint64_t id,
                 struct bytes a, struct bytes b, struct bytes *out);

/* Add or replace an element. key and value may point into an item of the store.
 * For a large name, this function and elements_delete call store_pace before
 * they change the map. Errors: ERR_NOMEM; ERR_INVALID if the key or the value
 * is too short for the type. Only STORE_TIMED has an expiry. */
int elements_set(struct store *s, struct store_db *map, struct bytes key,
                 struct bytes value, uint8_t type, uint64_t expire_ms);
/* Delete one element. Errors: ERR_NOTFOUND, ERR_NOMEM. */
int elements_delete(struct store *s, struct store_db *map, struct bytes key);
/* The same without a search, for an item of the map. Errors: ERR_NOMEM. */
int elements_take(struct store *s, struct store_db *map,
                  struct store_item *item);
/* Mark all elements of the collection with this id as deleted; elements_reclaim
 * frees them later. Errors: ERR_NOMEM. */
int elements_drop(struct store *s, struct store_db *map, uint64_t id);
/* Add a new item, such as a run, and take ownership of it. item may be the NULL
 * of a failed allocation. Errors: ERR_NOMEM, also in that case. */
int elements_add(struct store *s, struct store_db *map,
                 struct store_item *item);
/* The slot of `order` that points to this element; NULL if there is none. */
struct store_item **elements_order_slot(const struct store_db *map,
                                        const struct store_item *element);
/* The next three functions undo the changes of a trial. elements_delete_item
 * deletes an item, which may be a complete run. elements_undrop reverses
 * elements_drop. elements_restore adds a saved item again, as store_restore
 * does. */
int elements_delete_item(struct store *s, struct store_db *map,
                         struct bytes key);
void elements_undrop(struct store_db *map, struct bytes id);
int elements_restore(struct store *s, struct store_db *map,
                     struct store_item *item);
/* Free about n elements of deleted collections. Returns true if more are
 * left. */
bool elements_reclaim(struct store *s, size_t n);
/* Whether the collection of this element was deleted before the given epoch
 * (internal.h). */
bool elements_were_dropped(const struct tree *dropped,
                           const struct store_item *element, uint32_t epoch);

#endif
