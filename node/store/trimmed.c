/* Removes whole leaves of a tree for LTRIM and XTRIM, and frees them later. */
#include "node/store/trimmed.h"

#include <assert.h>

#include "node/store/node.h"
#include "util/err.h"

/* Give the open view the items that it needs, from this leaf and those after
 * it in their queue. */
static int keep_for_view(struct store *s, const struct store_db *map,
                         const struct tree_node *leaf)
{
    for (; leaf != NULL; leaf = leaf->next) {
        if (leaf->newest < s->view->since || leaf->oldest >= s->epoch) {
            continue;
        }
        for (unsigned i = 0; i < leaf->n; i++) {
            __builtin_prefetch(leaf->keys[i], 1);
        }
        for (unsigned i = 0; i < leaf->n; i++) {
            if (store_view_keep(s, map, leaf->keys[i]) != 0) {
                return ERR_NOMEM;
            }
        }
    }
    return 0;
}

int trimmed_cut(struct store *s, struct store_db *map, uint64_t rank,
                uint64_t n_max)
{
    const struct tree_node *last = map->trimmed.last;
    struct tree_totals totals = {{0, 0}, 0, 0};
    uint64_t n = tree_cut(&map->tree, rank, n_max, &map->trimmed, &totals);

    assert(!s->in_trial);
    lookup_invalidate(s);
    hash_subtract(&map->hash, totals.sum);
    map->data_bytes -= totals.data_bytes;
    s->counts.data_bytes -= totals.data_bytes;
    s->counts.n_replaced += n;
    s->counts.n_changes += n;
    s->n_trimmed += n;
    s->trimmed_bytes += totals.n_bytes;
    deleted_check_limit(s);
    if (s->view == NULL) {
        return 0;
    }
    return keep_for_view(s, map,
                         last != NULL ? last->next : map->trimmed.first);
}

/* Record the keys of n neighboring items as deleted. */
static void record_keys(struct store *s, struct store_db *map,
                        struct store_item *const *items, unsigned n)
{
    for (unsigned i = 0; i < n;) {
        unsigned n_runs = 0;

        while (i + n_runs < n && item_is_run(items[i + n_runs])) {
            n_runs++;
        }
        if (n_runs > 0) {
            deleted_add_runs(s, map, items + i, n_runs);
            i += n_runs;
        } else {
            deleted_add(s, map, items[i++]);
        }
    }
}

/* Free the first trimmed leaf of a map. Returns the work done. */
static size_t reclaim_leaf(struct store *s, struct store_db *map)
{
    struct tree_node *leaf = map->trimmed.first;
    struct store_item *items[TREE_WIDTH];
    size_t n_bytes = node_bytes(leaf);
    unsigned n = leaf->n;
    uint64_t n_elements;

    for (unsigned i = 0; i < n; i++) {
        items[i] = leaf->keys[i];
        __builtin_prefetch(items[i], 1);
    }
    n_elements = node_total(leaf);
    map->trimmed.first = leaf->next;
    map->trimmed.last = leaf->next != NULL ? map->trimmed.last : NULL;
    node_free(leaf);
    s->n_trimmed -= n_elements;
    s->counts.n_elements -= n_elements;
    record_keys(s, map, items, n);
    for (unsigned i = 0; i < n; i++) {
        n_bytes += store_item_bytes(items[i]);
        tree_release(items[i], &s->garbage);
    }
    s->trimmed_bytes -= n_bytes;
    return n + n_bytes / NODE_PAGE_BYTES;
}

bool trimmed_reclaim(struct store *s, size_t n)
{
    assert(!s->in_trial);
    for (unsigned i = STORE_ELEMENTS; i < STORE_MAPS && s->n_trimmed > 0; i++) {
        while (n > 0 && s->dbs[i].trimmed.first != NULL) {
            size_t work = reclaim_leaf(s, &s->dbs[i]);

            n -= work < n ? work : n;
        }
    }
    return s->n_trimmed > 0;
}
