/* Ranks in a tree: the number of items before a key, and the item of a rank. */
#include <assert.h>

#include "node/store/node.h"

uint64_t tree_rank(const struct tree *t, struct bytes key)
{
    struct tree_iter it;
    uint64_t rank = 0;

    tree_seek(&it, t, &key, true);
    for (unsigned depth = 0; depth < it.depth; depth++) {
        const struct tree_node *n = it.path[depth].node;
        unsigned at = it.path[depth].at;

        if (n->leaf) {
            return rank + at;
        }
        for (unsigned i = 0; i < at; i++) {
            rank += node_counts_const(n)[i];
        }
    }
    return 0;
}

void tree_seek_rank(struct tree_iter *it, const struct tree *t, uint64_t rank)
{
    const struct tree_node *n = t->root;

    assert(rank <= t->n_items);
    for (it->depth = 0; n != NULL; it->depth++) {
        unsigned at = n->leaf ? (unsigned)rank : 0;

        while (!n->leaf && at + 1U < n->n && rank >= node_counts_const(n)[at]) {
            rank -= node_counts_const(n)[at++];
        }
        it->path[it->depth].node = n;
        it->path[it->depth].at = at;
        n = n->leaf ? NULL : node_children_const(n)[at];
    }
}

struct store_item *tree_previous(struct tree_iter *it)
{
    enum { AHEAD = 8 }; /* items that are loaded early */

    while (it->depth > 0 && it->path[it->depth - 1].at == 0) {
        it->depth--;
    }
    while (it->depth > 0) {
        const struct tree_node *n = it->path[it->depth - 1].node;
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
