/* Deleted trees, which are freed in steps, and the consistency check of a tree.
 */
#include <assert.h>

#include "node/store/node.h"

void tree_discard(struct tree *t, struct tree_garbage *g)
{
    if (t->root != NULL) {
        t->root->next = g->roots;
        g->roots = t->root;
        g->n_bytes += t->n_bytes;
    }
    t->root = NULL;
    t->n_items = 0;
    t->n_bytes = 0;
}

enum { TREE_RELEASE_MAX = 64 * 1024 * 1024 };

void tree_release(struct store_item *item, struct tree_garbage *g)
{
    struct tree_node *n = g->roots;
    size_t size = store_item_bytes(item);

    if (store_item_is_large(item)) {
        g->n_released += size;
    }
    if (!store_item_is_large(item) || g->n_released <= TREE_RELEASE_MAX) {
        store_item_unref(item);
        return;
    }
    if (n == NULL || !n->leaf || n->n == TREE_WIDTH || n->flags != 0) {
        n = node_new(true);
        if (n == NULL) {
            store_item_unref(item);
            return;
        }
        n->next = g->roots;
        g->roots = n;
        g->n_bytes += node_bytes(n);
    }
    n->keys[n->n++] = item;
    g->n_bytes += size;
}

/* Free the last node of a tree that has no children left, or some of its items.
 * Returns the number of nodes and items freed, and of the pages of the items.
 */
static size_t garbage_free_last(struct tree_garbage *g, size_t n_max)
{
    struct tree_node *parent = NULL;
    struct tree_node *n = g->roots;
    size_t freed = 0;

    while (!n->leaf && n->n > 0) {
        parent = n;
        n = node_children(n)[n->n - 1];
    }
    while (n->leaf && n->n > 0 && freed < n_max) {
        struct store_item *item = n->keys[--n->n];
        size_t size = store_item_bytes(item);
        g->n_bytes -= node_borrows(n, item) ? 0 : size;
        store_item_unref(item);
        freed += 1 + size / NODE_PAGE_BYTES;
    }
    if (n->n > 0) {
        return freed;
    }
    if (parent == NULL) {
        g->roots = n->next;
    } else {
        struct separator *sep = parent->keys[--parent->n];
        if (sep != NULL) {
            g->n_bytes -= separator_bytes(sep);
            separator_free(sep);
        }
    }
    g->n_bytes -= node_bytes(n);
    node_free(n);
    return freed + 1;
}

bool tree_garbage_free(struct tree_garbage *g, size_t n)
{
    g->n_released = 0;
    while (g->roots != NULL && n > 0) {
        size_t freed = garbage_free_last(g, n);
        n -= freed < n ? freed : n;
    }
    return g->roots != NULL;
}

struct tree_checked {
    uint64_t n_items;
    uint64_t n_bytes;
    unsigned leaf_depth; /* 0: unknown */
};

static void tree_check_key(struct bytes key, const struct bytes *low,
                           const struct bytes *high)
{
    assert(low == NULL || bytes_compare(*low, key) <= 0);
    assert(high == NULL || bytes_compare(key, *high) < 0);
}

static void tree_check_totals(const struct tree_node *n)
{
    struct tree_totals cached, actual;
    struct tree_node copy = *n;

    node_drop_totals(&copy);
    assert(n->n <= NODE_TOTALS_AT);
    assert(node_get_totals(n, &cached) && node_get_totals(&copy, &actual));
    assert(memcmp(&cached, &actual, sizeof cached) == 0);
}

static void tree_check_leaf(const struct tree_node *n, const struct bytes *low,
                            const struct bytes *high, unsigned depth,
                            struct tree_checked *sum)
{
    assert(n->n > 0);
    assert(sum->leaf_depth == 0 || sum->leaf_depth == depth);
    sum->leaf_depth = depth;
    if ((n->flags & NODE_HAS_TOTALS) != 0) {
        tree_check_totals(n);
    }
    for (unsigned i = 0; i < n->n; i++) {
        const struct store_item *item = n->keys[i];
        struct tree_key_space space;
        struct bytes key = node_key(n, i, &space);
        bool found;
        tree_check_key(key, low, high);
        assert(i == 0 || node_compare(n, i - 1, key) < 0);
        assert(node_lower(n, key, &found) == i && found);
        assert(item->epoch >= n->oldest && item->epoch <= n->newest);
        sum->n_bytes += node_item_bytes(n, item);
        sum->n_items += item_weight(item);
    }
}

static void tree_check_node(const struct tree_node *n, const struct bytes *low,
                            const struct bytes *high, unsigned depth,
                            struct tree_checked *sum)
{
    assert(n->n <= TREE_WIDTH && depth < TREE_DEPTH_MAX);
    for (unsigned i = n->n; i < TREE_WIDTH; i++) {
        assert(n->heads[i] == UINT32_MAX);
    }
    sum->n_bytes += node_bytes(n);
    if (n->leaf) {
        tree_check_leaf(n, low, high, depth, sum);
        return;
    }
    assert(n->n > 0 && n->keys[0] == NULL);
    for (unsigned i = 0; i < n->n; i++) {
        struct bytes left = {NULL, 0};
        struct bytes right = {NULL, 0};
        if (i > 0) {
            left = node_key(n, i, NULL);
            tree_check_key(left, low, high);
            sum->n_bytes += separator_bytes(n->keys[i]);
        }
        if (i + 1u < n->n) {
            right = node_key(n, i + 1, NULL);
            assert(i == 0 || bytes_compare(left, right) < 0);
        }
        assert(node_children_const(n)[i]->newest <= n->newest);
        assert(node_total(node_children_const(n)[i]) ==
               node_counts_const(n)[i]);
        tree_check_node(node_children_const(n)[i], i > 0 ? &left : low,
                        i + 1u < n->n ? &right : high, depth + 1, sum);
    }
}

void tree_check(const struct tree *t)
{
    struct tree_checked sum = {0, 0, 0};

    if (t->root != NULL) {
        tree_check_node(t->root, NULL, NULL, 1, &sum);
    }
    assert(sum.n_items == t->n_items);
    assert(sum.n_bytes == t->n_bytes);
}
