/* Runs (run.h) among the other items of a tree: the elements of a map, or its
 * deleted keys. For the files of this folder.
 *
 * The span of a run is the smallest range of keys that contains its elements
 * and its anchor. No other item of the tree reaches into that span. So an
 * element can only be in one of the two items around its key.
 *
 * Whether an element is in a run never changes a result. After ERR_NOMEM from a
 * change, the tree may have lost elements. */
#ifndef NODE_STORE_RUNS_H
#define NODE_STORE_RUNS_H

#include "node/store/collection.h"
#include "node/store/internal.h"
#include "node/store/run.h"

/* Whether the key may be in the span of a run: it is that of a stream entry, or
 * of a list element, whose place begins with 0x7f or 0x80. */
static inline bool runs_may_span(struct bytes key)
{
    return key.size > RUN_ID_SIZE &&
           (key.data[RUN_ID_SIZE] == COLLECTION_ENTRY_TAG ||
            key.data[RUN_ID_SIZE] == 0x7f || key.data[RUN_ID_SIZE] == 0x80);
}

/* A position in a tree of elements. */
struct runs_spot {
    struct tree_iter it;     /* is at the item */
    struct store_item *item; /* NULL: none */
    unsigned at;             /* in a run: the elements before the position */
};

/* Find the element with this key. False if there is none. */
bool runs_find(const struct tree *t, struct bytes key, struct runs_spot *out);
/* The number of elements with a smaller key. */
uint64_t runs_rank(const struct tree *t, struct bytes key);

/* ---- the elements of a map, with its counts and its hash, an open view, a
 * trial, and the deleted keys. Errors: ERR_NOMEM. ---- */

/* Set an element for which runs_may_span holds; key and value must not point
 * into a run. If *is_set is false afterwards, no run spans the key, and the
 * caller must store the element as an item. */
int runs_set(struct store *s, struct store_db *map, struct bytes key,
             struct bytes value, uint8_t type, bool *is_set);
/* Remove n elements of one run, from the spot on. */
int runs_remove(struct store *s, struct store_db *map, struct runs_spot *spot,
                unsigned n);
/* Remove complete runs with at most n_max elements in total, from the run of a
 * spot to the end of its leaf. That run must have at most n_max elements. */
int runs_remove_whole(struct store *s, struct store_db *map,
                      const struct runs_spot *spot, uint64_t n_max);

/* ---- the deleted keys of a map. Errors: ERR_NOMEM. ---- */

/* Add a key unless it is there. */
int runs_add_key(struct store *s, struct tree *t, struct bytes key);
/* The same for the keys of n elements of a run, from i on. The tree may keep a
 * reference to the run. */
int runs_add_keys(struct store *s, struct tree *t, struct store_item *run,
                  unsigned i, unsigned n);
/* The same for all keys of n runs that are neighbors in another tree. */
int runs_add_whole(struct store *s, struct tree *t,
                   struct store_item *const *runs, unsigned n);

/* Assert all invariants, for tests. */
void runs_check(const struct tree *t, bool is_hashed);

#endif
