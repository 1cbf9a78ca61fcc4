/* Finds and changes elements in a tree that has both runs (run.h) and ordinary
 * items. The tree holds either the elements of a map (elements.h), or its
 * deleted keys, which the next incremental snapshot must record. For the files
 * of this folder.
 *
 * The span of a run is the smallest range of keys that contains its elements
 * and its own key. No other item of the tree reaches into that span. So an
 * element can only be in one of the two items around its key.
 *
 * No result depends on whether an element is in a run. After a change has
 * returned ERR_NOMEM, the tree may have lost elements. */
#ifndef NODE_STORE_RUNS_H
#define NODE_STORE_RUNS_H

#include "node/store/collection.h"
#include "node/store/internal.h"
#include "node/store/run.h"

/* Whether an element with this key may be stored in a run, or between the
 * elements of a run. That is true for the entries of a stream, and for the
 * elements of a list, whose keys have 0x7f or 0x80 after the id. */
static inline bool runs_may_span(struct bytes key)
{
    return key.size > RUN_ID_SIZE &&
           (key.data[RUN_ID_SIZE] == COLLECTION_ENTRY_TAG ||
            key.data[RUN_ID_SIZE] == 0x7f || key.data[RUN_ID_SIZE] == 0x80);
}

/* A position in a tree of elements, which may be inside a run. */
struct runs_spot {
    struct tree_iter it;     /* points to `item` */
    struct store_item *item; /* NULL: none */
    /* If the item is a run, the number of its elements before the position. */
    unsigned at;
};

/* Find the element with this key. False if there is none. */
bool runs_find(const struct tree *t, struct bytes key, struct runs_spot *out);
/* The number of elements with a smaller key. */
uint64_t runs_rank(const struct tree *t, struct bytes key);

/* ---- changing the elements of a map. These functions also update its counts,
 * its hash and its deleted keys, and save old data for a snapshot in progress
 * or for an undo (trial.c). Errors: ERR_NOMEM. ---- */

/* Try to store an element of a list or stream in a run, which is one item for
 * many neighboring elements (run.h). Sets *is_set if that has worked. Otherwise
 * the caller must store the element as an item of its own; a run whose range
 * covered the key has been split for that. runs_may_span must be true for the
 * key, and key and value must not point into a run. */
int runs_set(struct store *s, struct store_db *map, struct bytes key,
             struct bytes value, uint8_t type, bool *is_set);
/* Push as many of n_max values as fit into the run at `spot`, which must be at
 * the last element of a list, or without at_end at its first. They get the
 * places of place_between. Raises *element_max to the size of the largest. */
int runs_push(struct store *s, struct store_db *map, struct runs_spot *spot,
              bool at_end, const struct bytes *values, size_t n_max,
              uint32_t *element_max);
/* Remove n elements of one run, starting at the position `spot`. */
int runs_remove(struct store *s, struct store_db *map, struct runs_spot *spot,
                unsigned n);
/* Remove complete runs, starting with the run at `spot`, until the end of its
 * leaf or until the next run would exceed a total of n_max elements. The first
 * run must have at most n_max elements. */
int runs_remove_whole(struct store *s, struct store_db *map,
                      const struct runs_spot *spot, uint64_t n_max);

/* ---- the deleted keys of a map. Errors: ERR_NOMEM. ---- */

/* Add a key to a tree of deleted keys, unless the tree has it already. */
int runs_add_key(struct store *s, struct tree *t, struct bytes key);
/* Add the keys of n elements of a run, starting at index i, to a tree of
 * deleted keys. The tree may keep a reference to the run. */
int runs_add_keys(struct store *s, struct tree *t, struct store_item *run,
                  unsigned i, unsigned n);
/* Add all keys of n runs to a tree of deleted keys. The runs must be neighbors
 * in the tree that they come from. */
int runs_add_whole(struct store *s, struct tree *t,
                   struct store_item *const *runs, unsigned n);

/* Assert all invariants, for tests. */
void runs_check(const struct tree *t, bool is_hashed);

#endif
