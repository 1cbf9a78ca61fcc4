/* Adds and replaces the elements of a list, whose places give their order. */
#include <stdlib.h>

#include "node/store/place.h"
#include "node/store/unpacked_private.h"
#include "util/err.h"

static const struct bytes none = {NULL, 0};

/* The place of the element at `spot`: its key without the collection's id. The
 * result points into the item or into `space`. */
static struct bytes place_at(const struct runs_spot *spot,
                             struct run_key *space)
{
    return bytes_after(item_is_run(spot->item)
                           ? run_key(spot->item, spot->at, space)
                           : store_item_key(spot->item),
                       ELEMENTS_ID_SIZE);
}

/* Give new, short places to all elements whose place begins with the number
 * `first`. These were inserted between the same two pushed elements. Their
 * ranks do not change. */
static void spread(struct collection *c, uint64_t first)
{
    const struct tree *t = &map_of(c)->tree;
    uint8_t number[PLACE_NUMBER_SIZE];
    struct bytes prefix = {number, sizeof number};
    struct store_item **items;
    struct runs_spot spot;
    struct place place;
    uint64_t rank, n;

    place_put_number(number, first);
    rank = unpacked_rank_in(c, t, prefix, none);
    place_put_number(number, first + 1);
    n = unpacked_rank_in(c, t, prefix, none) - rank;
    items =
        c->store->has_failed ? NULL : calloc(n, sizeof(struct store_item *));
    if (items == NULL) {
        (void)succeeded(c, ERR_NOMEM);
        return;
    }
    for (uint64_t i = 0; i < n; i++) {
        store_pace(c->store, STORE_WORK_SEARCH);
        unpacked_seek_spot(c, t, rank + i, &spot);
        items[i] = item_is_run(spot.item)
                       ? run_element(spot.item, spot.at, STORE_ELEMENT)
                       : store_item_ref(spot.item);
        (void)succeeded(c, items[i] != NULL ? 0 : ERR_NOMEM);
    }
    unpacked_remove_range(c, rank, n);
    for (uint64_t i = 0; i < n; i++) {
        if (items[i] != NULL) {
            place_spread(first, i, n, &place);
            unpacked_copy_item(c, (struct bytes){place.data, place.size},
                               items[i]);
            store_item_unref(items[i]);
        }
    }
    free(items);
}

/* Find the place (sort key) for a new element at a rank. Returns false if the
 * place would be too long; the caller must then call `spread` for *first, and
 * try again. */
static bool find_place(const struct collection *c, uint64_t rank,
                       struct place *out, uint64_t *first)
{
    const struct tree *t = &map_of(c)->tree;
    struct bytes before = none, after = none;
    struct run_key spaces[2];
    struct runs_spot spot;

    if (rank > 0) {
        unpacked_seek_spot(c, t, rank - 1, &spot);
        before = place_at(&spot, &spaces[0]);
        *first = place_get_number(before.data);
    }
    if (rank < c->count) {
        unpacked_seek_spot(c, t, rank, &spot);
        after = place_at(&spot, &spaces[1]);
    }
    return place_between(before, after, out);
}

void unpacked_insert(struct collection *c, uint64_t rank, struct bytes value)
{
    struct store_item *kept = NULL;
    struct place place;
    uint64_t first = 0;

    if (!find_place(c, rank, &place, &first)) {
        /* Copy the value first: it may point into an element that `spread`
         * replaces. */
        kept = store_item_new(none, value, 0, 0, 0);
        if (kept == NULL) {
            (void)succeeded(c, ERR_NOMEM);
            return;
        }
        value = store_item_value(kept);
        spread(c, first);
        if (!c->store->has_failed) {
            (void)find_place(c, rank, &place, &first);
        }
    }
    if (!c->store->has_failed) {
        unpacked_put(c, &(struct element){{place.data, place.size}, value},
                     STORE_ELEMENT);
    }
    if (kept != NULL) {
        store_item_unref(kept);
    }
}

size_t unpacked_push(struct collection *c, bool at_end,
                     const struct bytes *values, size_t n)
{
    struct store_db *map = map_of(c);
    struct totals before = totals_of(map);
    struct runs_spot spot;

    unpacked_seek_spot(c, &map->tree, at_end ? c->count - 1 : 0, &spot);
    if (!item_is_run(spot.item)) {
        return 0;
    }
    account(c, &before,
            runs_push(c->store, map, &spot, at_end, values, n,
                      &c->head.element_max));
    n = map->tree.n_items - before.count;
    store_pace(c->store, STORE_WORK_SEARCH + 2 * n);
    return n;
}

void unpacked_replace(struct collection *c, uint64_t rank, struct bytes value)
{
    struct runs_spot spot;
    struct run_key space;

    unpacked_seek_spot(c, &map_of(c)->tree, rank, &spot);
    unpacked_put(c, &(struct element){place_at(&spot, &space), value},
                 STORE_ELEMENT);
}
