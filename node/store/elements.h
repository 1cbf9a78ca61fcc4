/* The maps with the elements of collections in the tree form: STORE_MOVABLE,
 * and one map for each database (head.h). For the files of this folder.
 *
 * key    the id of the collection, big-endian, and the place of the element
 * order  an index of the elements whose value begins with a number (a score or
 *        an owner), by id, number and name. It is derived, so it is in no hash,
 *        view or file. For a member of a sorted set, it points to the member's
 *        own item. For a name above TREE_NAME_MAX and for an owned element, it
 *        has a separate item without a value.
 *
 * Dropping an id deletes its elements in O(1). They stay in the map until
 * elements_reclaim removes them; ids are never used again. */
#ifndef NODE_STORE_ELEMENTS_H
#define NODE_STORE_ELEMENTS_H

#include "node/store/head.h"
#include "node/store/internal.h"

enum {
    ELEMENTS_ID_SIZE = 8,
    ELEMENTS_HASH_SIZE = 4, /* of a name, before it in the place */
    ELEMENTS_NUMBER_SIZE = 8
};

/* The map with the elements of a database, except for movable collections. */
static inline struct store_db *elements_of(struct store *s, unsigned db)
{
    return &s->dbs[STORE_ELEMENTS + db];
}

/* Record that the store has collections. If id is not NULL, also allocate a new
 * id. Errors: ERR_NOMEM. */
int elements_begin(struct store *s, uint64_t *id);
/* Call before the head of a key is replaced; a zeroed head stands for none.
 * Drops the old id, unless the new head has it or store.keeps_elements is set.
 * Errors: ERR_NOMEM. */
int elements_replace_head(struct store *s, unsigned db, struct bytes key,
                          const struct head *from, const struct head *to);
/* Build the key of an element from an id and two parts. *out is valid until the
 * next call with the same scratch; the parts must not point into that scratch.
 * Calls store_pace. Errors: ERR_NOMEM. */
int elements_key(struct store *s, struct store_scratch *scratch, uint64_t id,
                 struct bytes a, struct bytes b, struct bytes *out);

/* Set an element. key and value may belong to an item. For a large name, this
 * function and elements_delete call store_pace before they change the map.
 * Errors: ERR_NOMEM; ERR_INVALID the key or the value is too short for the
 * type. */
int elements_set(struct store *s, struct store_db *map, struct bytes key,
                 struct bytes value, uint8_t type);
/* Errors: ERR_NOTFOUND, ERR_NOMEM. */
int elements_delete(struct store *s, struct store_db *map, struct bytes key);
/* Errors: ERR_NOMEM. */
int elements_drop(struct store *s, struct store_db *map, uint64_t id);
/* Add a new item, such as a run, and take ownership of it. NULL means a lack of
 * memory. Errors: ERR_NOMEM. */
int elements_add(struct store *s, struct store_db *map,
                 struct store_item *item);
/* The slot of `order` that points to this element; NULL if there is none. */
struct store_item **elements_order_slot(const struct store_db *map,
                                        const struct store_item *element);
/* The next three functions undo a trial. They delete an item, which may be a
 * complete run; cancel the drop of an id; and add a saved item again, as
 * store_restore does. */
int elements_delete_item(struct store *s, struct store_db *map,
                         struct bytes key);
void elements_undrop(struct store_db *map, struct bytes id);
int elements_restore(struct store *s, struct store_db *map,
                     struct store_item *item);
/* Remove about n elements of dropped ids. True if there are more. */
bool elements_reclaim(struct store *s, size_t n);
/* Was the id of this element dropped before the epoch? */
bool elements_were_dropped(const struct tree *dropped,
                           const struct store_item *element, uint32_t epoch);
/* Assert all invariants, for tests. */
void elements_check(const struct store *s);

#endif
