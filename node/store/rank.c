/* Converts between keys and ranks in a tree. The rank of a key is the number of
 * items before it.
 *
 * In ranks, a run (run.h) counts as one item for each of its elements; that is
 * its weight. */
#include <assert.h>

#include "node/store/node.h"

uint64_t tree_iter_rank(const struct tree_iter *it)
{
    uint64_t rank = 0;

    for (unsigned depth = 0; depth < it->depth; depth++) {
        const struct tree_node *n = it->path[depth].node;
        unsigned at = it->path[depth].at;

        if (n->leaf) {
            return rank + node_rank(n, at);
        }
        for (unsigned i = 0; i < at; i++) {
            rank += node_counts_const(n)[i];
        }
    }
    return 0;
}

uint64_t tree_rank(const struct tree *t, struct bytes key)
{
    struct tree_iter it;

    tree_seek(&it, t, &key, true);
    return tree_iter_rank(&it);
}

/* Subtracts the ranks within the lowest node that covers both keys. */
uint64_t tree_count(const struct tree *t, struct bytes from, struct bytes to)
{
    struct tree below = {.root = t->root};

    while (below.root != NULL && !below.root->leaf) {
        bool found;
        unsigned next = node_lower(below.root, from, &found);

        next += found;
        if (next < below.root->n && node_compare(below.root, next, to) <= 0) {
            break;
        }
        below.root = node_children(below.root)[next - 1];
    }
    return tree_rank(&below, to) - tree_rank(&below, from);
}

/* Return the index of the item with this rank in a leaf. Sets *rank to the
 * position within that item if it is a run, else to 0. */
static unsigned leaf_index(const struct tree_node *n, uint64_t *rank)
{
    unsigned at = 0;

    if ((n->flags & NODE_MAY_HAVE_RUNS) == 0) {
        at = (unsigned)*rank;
        *rank = 0;
    }
    while (*rank > 0 && *rank >= item_weight(n->keys[at])) {
        *rank -= item_weight(n->keys[at++]);
    }
    return at;
}

unsigned tree_seek_rank(struct tree_iter *it, const struct tree *t,
                        uint64_t rank)
{
    struct tree_node *n = t->root;

    assert(rank <= t->n_items);
    for (it->depth = 0; n != NULL; it->depth++) {
        unsigned at = n->leaf ? leaf_index(n, &rank) : 0;

        while (!n->leaf && at + 1U < n->n && rank >= node_counts_const(n)[at]) {
            rank -= node_counts_const(n)[at++];
        }
        it->path[it->depth].node = n;
        it->path[it->depth].at = at;
        n = n->leaf ? NULL : node_children_const(n)[at];
    }
    return (unsigned)rank;
}

uint64_t tree_leaf_boundary(const struct tree *t, uint64_t rank)
{
    const struct tree_node *n = t->root;
    uint64_t first = 0, end = t->n_items; /* the ranks below n */

    while (!n->leaf) {
        unsigned at = 0;

        while (rank - first >= node_counts_const(n)[at]) {
            first += node_counts_const(n)[at++];
        }
        end = first + node_counts_const(n)[at];
        n = node_children_const(n)[at];
    }
    return rank == first ? rank : end;
}

struct store_item **tree_slot(const struct tree_iter *it)
{
    struct tree_node *leaf = it->path[it->depth - 1].node;

    return (struct store_item **)&leaf->keys[it->path[it->depth - 1].at];
}

unsigned tree_prefetch_slots(const struct tree_iter *it, uint64_t n_max)
{
    const struct tree_node *leaf = it->path[it->depth - 1].node;
    unsigned at = it->path[it->depth - 1].at, n = leaf->n - at;

    n = n < n_max ? n : (unsigned)n_max;
    for (unsigned i = at; i < at + n; i++) {
        /* Prefetch two cache lines: the counts of a run end at byte 63 of the
         * item, which may be in the second line. */
        __builtin_prefetch(leaf->keys[i], 1);
        __builtin_prefetch((char *)leaf->keys[i] + NODE_LINE_BYTES - 1);
    }
    return n;
}

void tree_recount(struct tree *t, const struct tree_iter *it, int n)
{
    /* Each node records the newest epoch below it, so that an incremental
     * snapshot can skip unchanged subtrees. */
    uint32_t epoch = (*tree_slot(it))->epoch;

    for (unsigned depth = 0; depth < it->depth; depth++) {
        struct tree_node *node = it->path[depth].node;

        node_mark(node, epoch);
        node_drop_totals(node);
        if (!node->leaf) {
            node_counts(node)[it->path[depth].at] += (uint64_t)n;
        }
    }
    t->n_items += (uint64_t)n;
}

struct store_item *tree_previous(struct tree_iter *it)
{
    enum { AHEAD = 8 }; /* prefetch the item that is this many steps ahead */

    while (it->depth > 0 && it->path[it->depth - 1].at == 0) {
        it->depth--;
    }
    while (it->depth > 0) {
        struct tree_node *n = it->path[it->depth - 1].node;
        unsigned at = --it->path[it->depth - 1].at;

        if (n->leaf) {
            __builtin_prefetch(n->keys[at >= AHEAD ? at - AHEAD : 0]);
            return n->keys[at];
        }
        n = node_children_const(n)[at];
        it->path[it->depth].node = n;
        it->path[it->depth].at = n->n;
        it->depth++;
    }
    return NULL;
}
