/* A node of the tree (tree.h). */
#ifndef NODE_STORE_NODE_H
#define NODE_STORE_NODE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/store/run.h"
#include "node/store/tree.h"

/* The shortest byte string that is greater than every key to its left, and not
 * greater than any key to its right. */
struct separator {
    uint32_t size;
    uint8_t data[];
};

enum {
    NODE_LINE_BYTES = 64,  /* of the processor's cache */
    NODE_ITEM_BYTES = 192, /* of an item that a search loads with its key */
    NODE_PREFIX_BYTES = 40 /* fill the first line of a node */
};

/* Freeing this many bytes counts as much work as freeing one more item. */
enum { NODE_PAGE_BYTES = 4096 };

enum {
    NODE_MAY_HAVE_RUNS = 1, /* else each item counts as one */
    NODE_BY_NUMBER = 2,     /* as its tree */
    /* The end of `keys`, which the leaf does not use, holds its totals. */
    NODE_HAS_TOTALS = 4
};

enum {
    NODE_TOTALS_AT = TREE_WIDTH - sizeof(struct tree_totals) / sizeof(void *)
};

/* A leaf, or the first part of an inner node, whose keys[0] is NULL and means
 * "less than every key". */
struct tree_node {
    struct tree_node *next; /* in the garbage list */
    uint16_t n;             /* keys of a leaf, children of an inner node */
    bool leaf;
    uint8_t flags; /* of a leaf */
    uint32_t skip; /* length of a prefix that all keys share */
    /* Bounds of the epochs of all items below; those of a leaf are exact after
     * a split. oldest is 0 in an inner node. */
    uint32_t oldest, newest;
    uint8_t prefix[NODE_PREFIX_BYTES]; /* a copy of its first bytes */
    /* The 4 bytes of each key after that prefix, big-endian and zero-padded.
     * They have the order of the keys, but different keys can have equal heads.
     * Those after the last key are UINT32_MAX. */
    uint32_t heads[TREE_WIDTH];
    void *keys[TREE_WIDTH]; /* struct store_item or struct separator */
};

struct tree_inner {
    struct tree_node node;
    struct tree_node *children[TREE_WIDTH];
    uint64_t counts[TREE_WIDTH]; /* items below each child */
};

static inline struct tree_node **node_children(struct tree_node *n)
{
    return ((struct tree_inner *)(void *)n)->children;
}

static inline struct tree_node *const *
node_children_const(const struct tree_node *n)
{
    return ((const struct tree_inner *)(const void *)n)->children;
}

static inline uint64_t *node_counts(struct tree_node *n)
{
    return ((struct tree_inner *)(void *)n)->counts;
}

static inline const uint64_t *node_counts_const(const struct tree_node *n)
{
    return ((const struct tree_inner *)(const void *)n)->counts;
}

/* NULL: out of memory. */
struct tree_node *node_new(bool leaf);
void node_free(struct tree_node *n); /* without its keys and children */
/* The number of items below a node. */
uint64_t node_total(const struct tree_node *n);
size_t node_bytes(const struct tree_node *n);
/* The number of items before index i of a leaf. */
unsigned node_rank(const struct tree_node *n, unsigned i);
/* Does the item belong to another tree than this leaf? */
static inline bool node_borrows(const struct tree_node *n,
                                const struct store_item *item)
{
    return (n->flags & NODE_BY_NUMBER) != 0 &&
           store_item_type(item) == STORE_SCORED;
}
/* The bytes that the tree of a leaf counts for an item. */
static inline size_t node_item_bytes(const struct tree_node *n,
                                     const struct store_item *item)
{
    return node_borrows(n, item) ? 0 : store_item_bytes(item);
}
/* Get the totals of a leaf; unless they are cached, this hashes each item that
 * is no run. False if an item is no element of a list or entry of a stream. */
bool node_get_totals(const struct tree_node *n, struct tree_totals *out);
/* Cache the totals of a leaf, if it has totals and space for them. */
void node_cache_totals(struct tree_node *n);
/* Required whenever an item of a leaf is added, removed or changed. */
static inline void node_drop_totals(struct tree_node *n)
{
    n->flags &= (uint8_t)~NODE_HAS_TOTALS;
}
/* As tree_key. An inner node needs no space. */
struct bytes node_key(const struct tree_node *n, unsigned i,
                      struct tree_key_space *space);
/* Compare key i with another key, as bytes_compare does. */
int node_compare(const struct tree_node *n, unsigned i, struct bytes key);
/* The index of the first key that is not less than key, n->n if there is none.
 * *found: it is equal. */
unsigned node_lower(const struct tree_node *n, struct bytes key, bool *found);
/* The index of a key in a leaf, n->n if there is none. Faster than node_lower:
 * the shared prefix is not compared separately. */
unsigned node_find(const struct tree_node *n, struct bytes key);
/* An item below has changed in this epoch. */
static inline void node_mark(struct tree_node *n, uint32_t epoch)
{
    if (n->newest < epoch) {
        n->newest = epoch;
    }
}
/* The index of the first key of a leaf that can be equal to key; no key is
 * read. */
unsigned node_guess(const struct tree_node *n, struct bytes key);
/* Start to load memory into the cache. */
static inline void node_prefetch(const void *from, size_t size)
{
    for (size_t i = 0; i < size; i += NODE_LINE_BYTES) {
        __builtin_prefetch((const char *)from + i);
    }
}
/* Add a key; in an inner node with the child to its right. */
void node_add(struct tree_node *n, unsigned i, void *key,
              struct tree_node *child);
/* Remove n_keys keys from index i on. */
void node_remove_keys(struct tree_node *n, unsigned i, unsigned n_keys);
/* Remove a child and the key to its left (of the first child: to its right),
 * which the caller has freed or moved. */
void node_remove_child(struct tree_node *n, unsigned i);
/* Move the keys from index at on to an empty node. In an inner node the key at
 * becomes the property of the caller. */
void node_move_tail(struct tree_node *n, unsigned at, struct tree_node *right);
/* Move all keys of the right sibling into n, which must have space. */
void node_append_all(struct tree_node *n, struct tree_node *right);

/* NULL: out of memory. */
struct separator *separator_new(struct bytes left, struct bytes right);
void separator_free(struct separator *s);
size_t separator_bytes(const struct separator *s);

#endif
