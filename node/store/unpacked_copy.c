/* Copies and moves elements from one collection to another. */
#include "node/store/node.h"
#include "node/store/unpacked_private.h"
#include "util/slab.h"

/* Copy n elements of a run, starting at index i, to the collection `to`. */
static void copy_run(struct collection *to, struct store_item *run, unsigned i,
                     unsigned n)
{
    struct store_item *part =
        n < run_of(run)->count ? run_slice(run, i, n, true) : run;
    struct store_item *copy = NULL;

    if (part != NULL) {
        copy = run_copy(part, to->head.id, to->store->epoch,
                        &to->head.element_max);
    }
    if (part != NULL && part != run) {
        store_item_unref(part);
    }
    unpacked_add_run(to, copy);
}

void unpacked_copy(struct collection *to, const struct collection *from,
                   uint64_t rank, uint64_t n)
{
    uint64_t end = rank + n;

    /* run_copy will not measure the elements. */
    if (head_id_is_movable(from->head.id)) {
        to->head.element_max = from->head.element_max;
    }
    slab_expect(n > 0 ? from->head.bytes / from->count * n : 0);
    while (rank < end && !to->store->has_failed) {
        /* Collected first, because adding the copies invalidates the iterator,
         * but not these pointers. */
        struct store_item *items[BATCH];
        struct tree_iter it;
        unsigned at = unpacked_seek_gap(&it, from, &map_of(from)->tree, rank);
        size_t n_items = 0;

        for (uint64_t next = rank - at; n_items < BATCH && next < end;) {
            items[n_items] = tree_next(&it);
            next += item_weight(items[n_items++]);
        }
        for (size_t i = 0; i < n_items; i++, at = 0) {
            unsigned n_copied = item_weight(items[i]) - at;

            n_copied =
                n_copied < end - rank ? n_copied : (unsigned)(end - rank);
            if (i + 1 < n_items && item_is_run(items[i + 1])) {
                node_prefetch(items[i + 1], run_of(items[i + 1])->size);
            }
            if (item_is_run(items[i])) {
                copy_run(to, items[i], at, n_copied);
            } else {
                unpacked_copy_item(to, place_of(items[i]), items[i]);
            }
            rank += n_copied;
        }
    }
    slab_expect(0);
}

/* Whether an item may get the id of another collection in place, because only
 * its tree needs it, and no snapshot in progress (s->view). */
static bool may_take(const struct collection *from, struct store_item *item)
{
    struct store *s = from->store;

    return !store_item_shared(item) &&
           (s->view == NULL ||
            store_view_aside(s->view, map_of(from), item) == NULL);
}

/* Add an item that was removed from the tree of a movable collection, but still
 * counts in the totals of its map. Takes ownership of the item. */
static void adopt(struct collection *to, struct store_item *item,
                  uint64_t old_id)
{
    struct store_db *map = map_of(to);
    unsigned weight = item_weight(item);
    struct store *s = to->store;

    if (item_is_run(item)) {
        run_set_id(item, to->head.id, s->epoch);
    } else {
        store_item_set_id(item, to->head.id, s->epoch);
    }
    map->hash.high += (to->head.id - old_id) * weight;
    if (!succeeded(to, tree_insert(&map->tree, item))) {
        store_uncount(s, map, item);
        store_item_unref(item);
        return;
    }
    hash_add(&to->head.sum, item_hash_sum(item));
    to->head.bytes += item_data_bytes(item);
    to->count = to->head.count += weight;
    to->changed = true;
    s->counts.n_added += weight;
    s->counts.n_changes++;
}

/* Move complete items of one leaf with at most n elements, starting at `spot`.
 * Returns how many elements they have. Their old keys are not recorded as
 * deleted, because the id of `from` will be dropped. */
static uint64_t take_items(struct collection *to, const struct collection *from,
                           const struct runs_spot *spot, uint64_t n)
{
    struct store_item *const *slots = tree_slot(&spot->it);
    unsigned n_slots = tree_prefetch_slots(&spot->it, n), n_items = 0;
    struct store_item *items[TREE_WIDTH];
    uint64_t n_taken = 0;

    while (spot->at == 0 && n_items < n_slots &&
           n_taken + item_weight(slots[n_items]) <= n &&
           may_take(from, slots[n_items])) {
        items[n_items] = slots[n_items];
        n_taken += item_weight(items[n_items++]);
    }
    if (n_items > 0) {
        tree_remove_at(&map_of(from)->tree, &spot->it, n_items);
        lookup_invalidate(to->store);
    }
    for (unsigned i = 0; i < n_items; i++) {
        adopt(to, items[i], from->head.id);
    }
    store_pace(to->store, (uint64_t)n_items * STORE_WORK_SEARCH);
    return n_taken;
}

/* The number of elements, at most n, from `spot` to the next item that
 * take_items may be able to move. */
static uint64_t count_untakable(const struct collection *from,
                                struct runs_spot *spot, uint64_t n)
{
    uint64_t n_found = item_weight(tree_next(&spot->it)) - spot->at;

    for (unsigned i = 1; i < BATCH && n_found < n; i++) {
        struct store_item *item = tree_next(&spot->it);

        if (may_take(from, item)) {
            break;
        }
        n_found += item_weight(item);
    }
    return n_found < n ? n_found : n;
}

void unpacked_take(struct collection *to, const struct collection *from,
                   uint64_t rank, uint64_t n)
{
    /* The leader undoes the changes of a trial (trial.c), so the old items must
     * stay as they are. */
    if (to->store->in_trial) {
        unpacked_copy(to, from, rank, n);
        return;
    }
    to->head.element_max = from->head.element_max;
    while (n > 0 && !to->store->has_failed) {
        struct runs_spot spot;
        uint64_t n_done;

        spot.at = unpacked_seek_gap(&spot.it, from, &map_of(from)->tree, rank);
        spot.item = tree_here(&spot.it);
        n_done = take_items(to, from, &spot, n);
        if (n_done == 0) {
            n_done = count_untakable(from, &spot, n);
            unpacked_copy(to, from, rank, n_done);
            rank += n_done;
        }
        n -= n_done;
    }
}
