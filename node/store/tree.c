/* Searching, changing and visiting the tree. */
#include "node/store/tree.h"

#include <assert.h>

#include "node/store/node.h"
#include "util/err.h"

/* ---- search ---- */

/* The index of the child that covers a key. */
static unsigned tree_child_of(const struct tree_node *n, struct bytes key)
{
    bool found;
    unsigned i = node_lower(n, key, &found);

    return found ? i : i - 1;
}

/* Loads all of a leaf at once: one wait for memory instead of several. */
static struct tree_node *tree_enter(const struct tree_node *n, unsigned i)
{
    struct tree_node *child = node_children_const(n)[i];

    node_prefetch(child, sizeof *child);
    return child;
}

/* In a tree of more than 8 levels, paths are wrong, which only costs time. */
static unsigned path_shift(unsigned depth)
{
    return depth % 8 * 8;
}

struct store_item **tree_locate(const struct tree *t, struct bytes key,
                                uint32_t epoch, struct tree_position *out)
{
    struct tree_node *n = t->root;
    uint64_t path = 0;

    if (n == NULL) {
        *out = (struct tree_position){NULL, 0, 0};
        return NULL;
    }
    for (unsigned depth = 0; !n->leaf; depth++) {
        unsigned i = tree_child_of(n, key);

        node_mark(n, epoch);
        path |= (uint64_t)i << path_shift(depth);
        n = tree_enter(n, i);
    }
    node_mark(n, epoch);
    *out = (struct tree_position){n, node_find(n, key), path};
    return out->at < n->n ? (struct store_item **)&n->keys[out->at] : NULL;
}

struct store_item **tree_find(const struct tree *t, struct bytes key,
                              uint32_t epoch)
{
    struct tree_position position;

    return tree_locate(t, key, epoch, &position);
}

/* If the leaf has the epoch, so have all nodes above it. */
struct store_item **tree_find_at(struct tree_position p, struct bytes key,
                                 uint32_t epoch)
{
    return p.node != NULL && p.at < p.node->n && p.node->newest >= epoch &&
                   node_compare(p.node, p.at, key) == 0
               ? (struct store_item **)&p.node->keys[p.at]
               : NULL;
}

/* The index for a new key that belongs between two keys of this leaf; else 0.
 * A key before the first or after the last may belong to another leaf. */
static unsigned gap_of(const struct tree_node *leaf, struct bytes key)
{
    bool found;
    unsigned i = node_lower(leaf, key, &found);

    return found || i == leaf->n ? 0 : i;
}

bool tree_lacks_at(struct tree_position p, struct bytes key)
{
    return p.node != NULL && gap_of(p.node, key) > 0;
}

/* All searches take each step together, so their waits for memory overlap. */
void tree_prefetch(const struct tree *t, const struct bytes *keys, unsigned n,
                   struct tree_position *out)
{
    for (unsigned i = 0; i < n; i++) {
        out[i] = (struct tree_position){t->root, 0, 0};
    }
    for (unsigned depth = 0; !out[0].node->leaf; depth++) {
        for (unsigned i = 0; i < n; i++) {
            out[i].at = tree_child_of(out[i].node, keys[i]);
            out[i].path |= (uint64_t)out[i].at << path_shift(depth);
            __builtin_prefetch(&node_children(out[i].node)[out[i].at]);
        }
        for (unsigned i = 0; i < n; i++) {
            out[i].node = node_children(out[i].node)[out[i].at];
            node_prefetch(out[i].node, offsetof(struct tree_node, keys));
        }
    }
    for (unsigned i = 0; i < n; i++) {
        out[i].at = node_guess(out[i].node, keys[i]);
        __builtin_prefetch(&out[i].node->keys[out[i].at]);
    }
    for (unsigned i = 0; i < n; i++) {
        if (out[i].at < out[i].node->n) {
            node_prefetch(out[i].node->keys[out[i].at], NODE_ITEM_BYTES);
        }
    }
}

struct store_item *tree_swap(struct tree *t, struct store_item **slot,
                             struct store_item *item)
{
    struct store_item *old = *slot;

    t->n_bytes -= store_item_bytes(old);
    t->n_bytes += store_item_bytes(item);
    *slot = item;
    return old;
}

struct store_item *tree_first(const struct tree *t)
{
    const struct tree_node *n = t->root;

    if (n == NULL) {
        return NULL;
    }
    while (!n->leaf) {
        n = node_children_const(n)[0];
    }
    return n->n > 0 ? n->keys[0] : NULL;
}

/* ---- insertion ---- */

/* Split the full child i of a node that has space. If the key is greater than
 * all keys of the child, it is probably part of an ascending sequence, so the
 * left half stays nearly full; likewise the right half if it is less. */
static int tree_split(struct tree *t, struct tree_node *parent, unsigned i,
                      struct bytes key)
{
    struct tree_node *left = node_children(parent)[i];
    struct tree_node *right = node_new(left->leaf);
    unsigned at = node_compare(left, left->n - 1u, key) < 0 ? TREE_WIDTH * 7 / 8
                  : node_compare(left, 1, key) > 0          ? TREE_WIDTH / 8
                                                            : TREE_WIDTH / 2;
    struct separator *sep;

    if (right == NULL) {
        return ERR_NOMEM;
    }
    if (left->leaf) {
        struct tree_key_space space, other;

        sep = separator_new(node_key(left, at - 1, &space),
                            node_key(left, at, &other));
        if (sep == NULL) {
            node_free(right);
            return ERR_NOMEM;
        }
        t->n_bytes += separator_bytes(sep);
    } else {
        sep = left->keys[at];
    }
    t->n_bytes += node_bytes(right);
    node_move_tail(left, at, right);
    node_add(parent, i + 1, sep, right);
    node_counts(parent)[i] -= node_counts(parent)[i + 1];
    if (left->leaf && t->caches_totals) {
        /* A queue does not change the other half again until it is removed. */
        node_cache_totals(node_compare(parent, i + 1, key) <= 0 ? left : right);
    }
    return 0;
}

/* Ensure that the root has space for a key. */
static int tree_prepare_root(struct tree *t)
{
    struct tree_node *root;

    if (t->root != NULL && t->root->n < TREE_WIDTH) {
        return 0;
    }
    root = node_new(t->root == NULL);
    if (root == NULL) {
        return ERR_NOMEM;
    }
    if (t->root != NULL) {
        node_children(root)[0] = t->root;
        node_counts(root)[0] = t->n_items;
        root->n = 1;
        root->newest = t->root->newest;
    } else if (t->by_number) {
        root->flags = NODE_BY_NUMBER;
    }
    t->n_bytes += node_bytes(root);
    t->root = root;
    return 0;
}

/* Whether a key is greater than all in a tree that has a root. */
static bool tree_ends_before(const struct tree *t, struct bytes key)
{
    const struct tree_node *n = t->root;

    while (!n->leaf) {
        n = node_children_const(n)[n->n - 1];
    }
    return n->n == 0 || node_compare(n, n->n - 1U, key) < 0;
}

int tree_insert(struct tree *t, struct store_item *item)
{
    struct tree_key_space space;
    struct bytes key = tree_key(t, item, &space);
    unsigned weight = item_weight(item);
    uint64_t *counts[TREE_DEPTH_MAX];
    struct tree_node *n, *child;
    unsigned depth = 0;
    unsigned i;
    bool is_last, found = false;
    int rc = tree_prepare_root(t);

    if (rc != 0) {
        return rc;
    }
    /* Keys in ascending order, as those of a snapshot, need no search. */
    is_last = tree_ends_before(t, key);
    n = t->root;
    while (!n->leaf) {
        node_mark(n, item->epoch);
        i = is_last ? n->n - 1U : tree_child_of(n, key);
        child = is_last ? node_children(n)[i] : tree_enter(n, i);
        if (child->n == TREE_WIDTH) {
            rc = tree_split(t, n, i, key);
            if (rc != 0) {
                return rc;
            }
            i += node_compare(n, i + 1, key) <= 0;
        }
        assert(depth < TREE_DEPTH_MAX);
        counts[depth++] = &node_counts(n)[i];
        n = node_children(n)[i];
    }
    i = is_last ? n->n : node_lower(n, key, &found);
    assert(!found);
    node_add(n, i, item, NULL);
    while (depth > 0) {
        *counts[--depth] += weight;
    }
    t->n_items += weight;
    t->n_bytes += node_item_bytes(n, item);
    return 0;
}

int tree_insert_along(struct tree *t, struct store_item *item, uint64_t path)
{
    struct tree_key_space space;
    struct tree_node *n = t->root;
    unsigned weight = item_weight(item);
    unsigned depth = 0, at = 0;

    while (n != NULL && !n->leaf) {
        unsigned i = (uint8_t)(path >> path_shift(depth++));
        n = i < n->n ? node_children(n)[i] : NULL;
    }
    if (n != NULL && n->n < TREE_WIDTH) {
        at = gap_of(n, tree_key(t, item, &space));
    }
    if (at == 0) {
        return tree_insert(t, item);
    }
    for (n = t->root, depth = 0; !n->leaf; depth++) {
        unsigned i = (uint8_t)(path >> path_shift(depth));

        node_mark(n, item->epoch);
        node_counts(n)[i] += weight;
        n = node_children(n)[i];
    }
    node_add(n, at, item, NULL);
    t->n_items += weight;
    t->n_bytes += node_item_bytes(n, item);
    return 0;
}

/* ---- removal ---- */

/* Remove a child and the separator to its left (of the first child: to its
 * right). */
static void tree_drop_child(struct tree *t, struct tree_node *parent,
                            unsigned i)
{
    unsigned k = i > 0 ? i : 1;
    struct separator *sep = k < parent->n ? parent->keys[k] : NULL;

    if (sep != NULL) {
        t->n_bytes -= separator_bytes(sep);
        separator_free(sep);
    }
    node_remove_child(parent, i);
}

/* Move the keys of child i + 1 to child i if they fill at most three quarters.
 */
static bool tree_join(struct tree *t, struct tree_node *parent, unsigned i)
{
    struct tree_node *left = node_children(parent)[i];
    struct tree_node *right = node_children(parent)[i + 1];

    if (left->n + right->n > TREE_WIDTH * 3 / 4) {
        return false;
    }
    if (!left->leaf) {
        /* The separator moves down, as it now separates two children. */
        right->keys[0] = parent->keys[i + 1];
        parent->keys[i + 1] = NULL;
    }
    node_append_all(left, right);
    node_counts(parent)[i] += node_counts(parent)[i + 1];
    tree_drop_child(t, parent, i + 1);
    t->n_bytes -= node_bytes(right);
    node_free(right);
    return true;
}

/* After the removal of a key from child i: delete the child if it is empty, or
 * join it with a sibling. True if the parent has become smaller too. */
static bool tree_shrink_child(struct tree *t, struct tree_node *parent,
                              unsigned i)
{
    struct tree_node *n = node_children(parent)[i];

    if (n->n == 0) {
        t->n_bytes -= node_bytes(n);
        node_free(n);
        tree_drop_child(t, parent, i);
        return true;
    }
    if (n->n >= TREE_WIDTH / 2) {
        return false;
    }
    return (i > 0 && tree_join(t, parent, i - 1)) ||
           (i + 1u < parent->n && tree_join(t, parent, i));
}

static void tree_shrink_root(struct tree *t)
{
    struct tree_node *root = t->root;

    while ((!root->leaf && root->n == 1) || root->n == 0) {
        t->root = root->n == 0 ? NULL : node_children(root)[0];
        t->n_bytes -= node_bytes(root);
        node_free(root);
        root = t->root;
        if (root == NULL) {
            break;
        }
    }
}

struct store_item *tree_remove(struct tree *t, struct bytes key)
{
    struct tree_node *path[TREE_DEPTH_MAX];
    unsigned at[TREE_DEPTH_MAX];
    struct tree_node *n = t->root;
    struct store_item *item;
    unsigned depth = 0;
    unsigned i;
    bool found;

    if (n == NULL) {
        return NULL;
    }
    while (!n->leaf) {
        assert(depth < TREE_DEPTH_MAX);
        path[depth] = n;
        at[depth] = tree_child_of(n, key);
        n = tree_enter(n, at[depth++]);
    }
    i = node_lower(n, key, &found);
    if (!found) {
        return NULL;
    }
    item = n->keys[i];
    node_remove_keys(n, i, 1);
    for (unsigned level = 0; level < depth; level++) {
        node_counts(path[level])[at[level]] -= item_weight(item);
    }
    t->n_items -= item_weight(item);
    t->n_bytes -= node_item_bytes(n, item);
    while (depth > 0 && tree_shrink_child(t, path[depth - 1], at[depth - 1])) {
        depth--;
    }
    tree_shrink_root(t);
    return item;
}

void tree_remove_at(struct tree *t, const struct tree_iter *it, unsigned n)
{
    unsigned depth = it->depth - 1, at = it->path[depth].at;
    struct tree_node *leaf = it->path[depth].node;
    uint64_t weight = 0;

    for (unsigned i = at; i < at + n; i++) {
        weight += item_weight(leaf->keys[i]);
        t->n_bytes -= node_item_bytes(leaf, leaf->keys[i]);
    }
    node_remove_keys(leaf, at, n);
    for (unsigned level = 0; level < depth; level++) {
        node_counts(it->path[level].node)[it->path[level].at] -= weight;
    }
    t->n_items -= weight;
    while (depth > 0 && tree_shrink_child(t, it->path[depth - 1].node,
                                          it->path[depth - 1].at)) {
        depth--;
    }
    tree_shrink_root(t);
}

/* Start to load what tree_cut reads of the children of a node, from i on. */
static void prefetch_leaves(const struct tree_node *parent, unsigned i,
                            uint64_t n_max)
{
    for (; i < parent->n && node_counts_const(parent)[i] <= n_max; i++) {
        const struct tree_node *leaf = node_children_const(parent)[i];

        n_max -= node_counts_const(parent)[i];
        __builtin_prefetch(leaf, 1);
        __builtin_prefetch(&leaf->keys[NODE_TOTALS_AT]);
        __builtin_prefetch(parent->keys[i], 1);
    }
}

uint64_t tree_cut(struct tree *t, uint64_t rank, uint64_t n_max,
                  struct tree_leaves *out, struct tree_totals *totals)
{
    struct tree_node *parent;
    struct tree_totals own;
    struct tree_iter it;
    unsigned depth, at;
    uint64_t n = 0;

    (void)tree_seek_rank(&it, t, rank);
    if (it.depth < 2) {
        return 0;
    }
    assert(it.path[it.depth - 1].at == 0);
    depth = it.depth - 2;
    parent = it.path[depth].node;
    at = it.path[depth].at;
    prefetch_leaves(parent, at, n_max);
    while (at < parent->n && node_counts(parent)[at] <= n_max - n &&
           node_get_totals(node_children(parent)[at], &own)) {
        struct tree_node *leaf = node_children(parent)[at];

        n += node_counts(parent)[at];
        hash_add(&totals->sum, own.sum);
        totals->data_bytes += own.data_bytes;
        totals->n_bytes += own.n_bytes;
        t->n_bytes -= own.n_bytes;
        *(out->last != NULL ? &out->last->next : &out->first) = leaf;
        out->last = leaf;
        tree_drop_child(t, parent, at);
    }
    for (unsigned level = 0; level < depth; level++) {
        node_counts(it.path[level].node)[it.path[level].at] -= n;
    }
    t->n_items -= n;
    while (depth > 0 && tree_shrink_child(t, it.path[depth - 1].node,
                                          it.path[depth - 1].at)) {
        depth--;
    }
    tree_shrink_root(t);
    return n;
}

/* ---- visits ---- */

enum { TREE_PREFETCH = 8 }; /* items that a visit loads ahead */

static void tree_iter_push(struct tree_iter *it, struct tree_node *n,
                           unsigned at)
{
    assert(it->depth < TREE_DEPTH_MAX);
    it->path[it->depth].node = n;
    it->path[it->depth].at = at;
    it->depth++;
}

void tree_seek(struct tree_iter *it, const struct tree *t,
               const struct bytes *from, bool inclusive)
{
    struct tree_node *n = t->root;
    unsigned i = 0;
    bool found;

    it->depth = 0;
    if (n == NULL) {
        return;
    }
    while (!n->leaf) {
        i = from != NULL ? tree_child_of(n, *from) : 0;
        tree_iter_push(it, n, i);
        n = node_children_const(n)[i];
    }
    i = 0;
    if (from != NULL) {
        i = node_lower(n, *from, &found);
        i += found && !inclusive;
    }
    tree_iter_push(it, n, i);
}

/* Advance to the first key of the next leaf that may have items of the epoch
 * `since` or later. Each node that is skipped takes one from *steps. */
static void tree_iter_climb(struct tree_iter *it, uint32_t since, size_t *steps)
{
    it->depth--;
    while (it->depth > 0) {
        struct tree_node *n = it->path[it->depth - 1].node;
        unsigned at = ++it->path[it->depth - 1].at;

        if (at >= n->n) {
            it->depth--;
            continue;
        }
        n = node_children_const(n)[at];
        if (n->newest < since && *steps > 0) {
            (*steps)--;
            continue;
        }
        while (!n->leaf) {
            tree_iter_push(it, n, 0);
            n = node_children_const(n)[0];
        }
        tree_iter_push(it, n, 0);
        return;
    }
}

struct store_item *tree_next(struct tree_iter *it)
{
    size_t steps = 0;

    while (it->depth > 0) {
        const struct tree_node *n = it->path[it->depth - 1].node;
        unsigned *at = &it->path[it->depth - 1].at;

        if (*at < n->n) {
            for (unsigned i = *at == 0 ? 1 : *at + TREE_PREFETCH;
                 i <= *at + TREE_PREFETCH && i < n->n; i++) {
                __builtin_prefetch(n->keys[i]);
            }
            return n->keys[(*at)++];
        }
        tree_iter_climb(it, 0, &steps);
    }
    return NULL;
}

struct store_item *tree_here(struct tree_iter *it)
{
    size_t steps = 0;

    while (it->depth > 0) {
        const struct tree_node *n = it->path[it->depth - 1].node;

        if (it->path[it->depth - 1].at < n->n) {
            return n->keys[it->path[it->depth - 1].at];
        }
        tree_iter_climb(it, 0, &steps);
    }
    return NULL;
}

struct store_item *tree_peek(struct tree_iter *it, uint32_t since,
                             uint32_t before, size_t *steps)
{
    while (it->depth > 0) {
        const struct tree_node *n = it->path[it->depth - 1].node;
        unsigned *at = &it->path[it->depth - 1].at;

        /* Skip a leaf without such items, and do not read them. */
        if ((n->oldest >= before || n->newest < since) && *steps > 0) {
            *at = n->n;
            (*steps)--;
        }
        for (; *at < n->n; (*at)++) {
            struct store_item *item = n->keys[*at];
            if (*steps == 0 || (item->epoch >= since && item->epoch < before)) {
                return item;
            }
            (*steps)--;
        }
        tree_iter_climb(it, since, steps);
    }
    return NULL;
}
