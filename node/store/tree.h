/* The ordered tree of items: a B+tree.
 *
 *                 inner   [ -inf | "d" | "pk" ]           keys: separators
 *                          /       |        \
 *      leaf [apt bash]  [dpkg gcc less]  [procps vim]     keys: items
 *
 * A node holds up to TREE_WIDTH keys. It also stores the prefix that all of
 * them share and the next 4 bytes of each, so a search reads hardly any key but
 * the one that it finds. An inner node counts the items below each child;
 * in all counts and ranks, a run (run.h) counts as its elements.
 *
 * Insertion splits full nodes on the way down, so a failed allocation leaves a
 * valid tree. Deletion joins siblings that together fill at most three quarters
 * of a node. Every operation is bounded by the depth. */
#ifndef NODE_STORE_TREE_H
#define NODE_STORE_TREE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/store/item.h"

enum {
    TREE_WIDTH = 64,     /* keys of a node */
    TREE_DEPTH_MAX = 24, /* more than fits in memory */
    TREE_NAME_MAX = 496  /* of a member in a tree by_number */
};

struct tree_node;

struct tree {
    struct tree_node *root; /* NULL: empty */
    uint64_t n_items;
    uint64_t n_bytes; /* of nodes, separators and items */
    /* An item of the type STORE_SCORED belongs to another tree, which counts
     * its bytes. Its key in this tree is its id, its number and its name. */
    bool by_number;
    /* The tree has the elements of a map. A leaf that a split leaves behind
     * then caches its totals, for tree_cut. */
    bool caches_totals;
};

/* The sums over the items of one or more leaves. */
struct tree_totals {
    struct checksum128 sum; /* of their hashes */
    uint64_t data_bytes;    /* of their keys and values */
    uint64_t n_bytes;       /* the memory of the leaves and their items */
};

/* A queue of leaves that are in no tree, linked by their `next`. */
struct tree_leaves {
    struct tree_node *first, *last; /* NULL: empty */
};

/* For a key that is put together from the parts of an item. */
struct tree_key_space {
    uint8_t data[16 + TREE_NAME_MAX];
};

/* Valid until an item is removed from the tree. An insertion can give the
 * position to another key. */
struct tree_position {
    struct tree_node *node; /* a leaf; NULL: the tree was empty */
    unsigned at;
    /* The child that the search took at each level, one byte each, the root's
     * in the lowest. Only a hint: any insertion can outdate it. */
    uint64_t path;
};

struct tree_iter {
    struct {
        struct tree_node *node;
        unsigned at;
    } path[TREE_DEPTH_MAX];
    unsigned depth; /* 0: at the end */
};

/* The key of an item in this tree; it borrows from the item or from `space`. */
struct bytes tree_key(const struct tree *t, const struct store_item *item,
                      struct tree_key_space *space);
/* The slot with the pointer to the item of a key; NULL if there is none. epoch:
 * the item is about to change in it; 0: it is only read. */
struct store_item **tree_find(const struct tree *t, struct bytes key,
                              uint32_t epoch);
/* The same, and where the search has ended. */
struct store_item **tree_locate(const struct tree *t, struct bytes key,
                                uint32_t epoch, struct tree_position *out);
/* The same without a search. NULL: the position is not sufficient. */
struct store_item **tree_find_at(struct tree_position p, struct bytes key,
                                 uint32_t epoch);
/* Whether the leaf of a position proves that the key is not in the tree. */
bool tree_lacks_at(struct tree_position p, struct bytes key);
/* As store_prefetch, in a tree that is not empty and for n above 0. Sets the
 * probable position of each key. */
void tree_prefetch(const struct tree *t, const struct bytes *keys, unsigned n,
                   struct tree_position *out);
/* Replace the item in a slot by one with the same key. Takes ownership of it,
 * and returns the old one, which the caller releases. */
struct store_item *tree_swap(struct tree *t, struct store_item **slot,
                             struct store_item *item);
/* Takes ownership of the item, except after an error. Its key must be new.
 * Errors: ERR_NOMEM. */
int tree_insert(struct tree *t, struct store_item *item);
/* The same, but without a search if the path of a tree_position leads to the
 * right leaf. Any value of path is safe. */
int tree_insert_along(struct tree *t, struct store_item *item, uint64_t path);
/* Returns the item, which the caller releases; NULL if there is none. */
struct store_item *tree_remove(struct tree *t, struct bytes key);
/* The item with the smallest key, borrowed; NULL if the tree is empty. */
struct store_item *tree_first(const struct tree *t);

/* Start after a key (inclusive: at it), or at the first one if from is NULL.
 * The tree must not change while the iterator is in use. */
void tree_seek(struct tree_iter *it, const struct tree *t,
               const struct bytes *from, bool inclusive);
/* The next item, borrowed; NULL at the end. */
struct store_item *tree_next(struct tree_iter *it);
/* The item before the one that tree_next would return; the iterator moves
 * before it. NULL at the start. Not after tree_next has returned NULL. */
struct store_item *tree_previous(struct tree_iter *it);
/* The item that tree_next would return. The iterator stays at it, as it does
 * after tree_previous. */
struct store_item *tree_here(struct tree_iter *it);
static inline void tree_iter_copy(struct tree_iter *to,
                                  const struct tree_iter *from)
{
    for (to->depth = 0; to->depth < from->depth; to->depth++) {
        to->path[to->depth] = from->path[to->depth];
    }
}
/* The slot of the item at which an iterator is. */
struct store_item **tree_slot(const struct tree_iter *it);
/* Count the slots from tree_slot to the end of its leaf, but at most n_max, and
 * start to load their items into the processor's cache. */
unsigned tree_prefetch_slots(const struct tree_iter *it, uint64_t n_max);
/* Remove the items in n slots from tree_slot on, which must be in one leaf. The
 * caller releases them. The iterator is invalid afterwards. */
void tree_remove_at(struct tree *t, const struct tree_iter *it, unsigned n);
/* The lowest rank, from `rank` on, at which a leaf begins or the tree ends.
 * rank must be below n_items. */
uint64_t tree_leaf_boundary(const struct tree *t, uint64_t rank);
/* Move complete leaves with at most n_max items to the end of `out`, and add
 * their totals to *totals. A leaf must begin at `rank`. Stops at the end of
 * that leaf's parent, and at a leaf that has other items than the elements of
 * lists and the entries of streams. Returns the number of items moved. */
uint64_t tree_cut(struct tree *t, uint64_t rank, uint64_t n_max,
                  struct tree_leaves *out, struct tree_totals *totals);
/* Call after a change of the run at an iterator: record its epoch, and that it
 * has n elements more. n may be negative. */
void tree_recount(struct tree *t, const struct tree_iter *it, int n);
/* The number of items before an iterator that is not at the end. */
uint64_t tree_iter_rank(const struct tree_iter *it);
/* The number of items with a smaller key. */
uint64_t tree_rank(const struct tree *t, struct bytes key);
/* The number of items from the key `from` up to, but excluding, `to`. */
uint64_t tree_count(const struct tree *t, struct bytes from, struct bytes to);
/* Start at the item that has `rank` items before it, at most n_items. If the
 * rank is within a run, start at that, and return the rank within it. */
unsigned tree_seek_rank(struct tree_iter *it, const struct tree *t,
                        uint64_t rank);
/* The next item of the epochs since..before-1, borrowed; the iterator stays at
 * it. Each item or node that is skipped takes one from *steps. When they are
 * used up, returns the item reached, of any epoch. NULL: the end. */
struct store_item *tree_peek(struct tree_iter *it, uint32_t since,
                             uint32_t before, size_t *steps);

/* Deleted trees, which are freed in steps. */
struct tree_garbage {
    struct tree_node *roots;
    uint64_t n_bytes;
    uint64_t n_released; /* bytes of large items since the last step */
};
/* Move the contents of a tree to the garbage in O(1). */
void tree_discard(struct tree *t, struct tree_garbage *g);
/* Release an item that was removed from a tree. Returning much memory to the
 * kernel takes long, so after 64 MiB in one step, the last reference to a large
 * value is added to the garbage. */
void tree_release(struct store_item *item, struct tree_garbage *g);
/* Free about n small items, or fewer large ones. True if there are more. */
bool tree_garbage_free(struct tree_garbage *g, size_t n);

#endif
