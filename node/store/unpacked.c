#include "node/store/unpacked.h"

#include <assert.h>
#include <stdlib.h>

#include "node/store/elements.h"
#include "node/store/node.h"
#include "node/store/place.h"
#include "node/store/runs.h"
#include "node/store/trimmed.h"
#include "util/err.h"
#include "util/slab.h"

/* The most items that are collected from a tree at a time, before the tree is
 * changed. */
enum { BATCH = 64 };

static const struct bytes none = {NULL, 0};

static struct store_db *map_of(const struct collection *c)
{
    return &c->store->dbs[head_map(c->db, c->head.id)];
}

static bool has_hashes(const struct collection *c)
{
    return c->type != STORE_LIST && c->type != STORE_STREAM;
}

static struct bytes place_of(const struct store_item *item)
{
    return bytes_after(store_item_key(item), ELEMENTS_ID_SIZE);
}

/* Return whether rc is 0. Otherwise record the failure for store_take_failure;
 * the only possible error is a lack of memory. */
static bool succeeded(const struct collection *c, int rc)
{
    if (rc != 0) {
        c->store->has_failed = true;
    }
    return rc == 0;
}

/* Build the key of the element with this name. It is valid until the next key
 * is built. False: out of memory. */
static bool key_of_name(const struct collection *c, struct bytes name,
                        struct bytes *key)
{
    uint32_t hash = 0;
    struct bytes prefix = {(const uint8_t *)&hash, 0};

    if (has_hashes(c)) {
        hash = htobe32((uint32_t)checksum(name.data, name.size, 0));
        prefix.size = sizeof hash;
    }
    return succeeded(c, elements_key(c->store, &c->store->element_key,
                                     c->head.id, prefix, name, key));
}

/* ---- changes ---- */

/* The totals of a map of elements before a change. `account` updates the head
 * of the collection by how much these totals have changed, so no element is
 * hashed twice. */
struct totals {
    uint64_t count, bytes;
    struct checksum128 sum;
};

static struct totals totals_of(const struct store_db *map)
{
    return (struct totals){map->tree.n_items, map->data_bytes, map->hash};
}

static void account(struct collection *c, const struct totals *before, int rc)
{
    struct totals after = totals_of(map_of(c));

    c->head.count += after.count - before->count;
    c->head.bytes += after.bytes - before->bytes;
    hash_add(&c->head.sum, after.sum);
    hash_subtract(&c->head.sum, before->sum);
    c->count = c->head.count;
    c->changed |= rc == 0;
    (void)succeeded(c, rc == ERR_NOTFOUND ? 0 : rc);
}

static void set_item(struct collection *c, struct bytes key, struct bytes value,
                     uint8_t type)
{
    struct totals before = totals_of(map_of(c));

    if (key.size + value.size > c->head.element_max) {
        c->head.element_max = (uint32_t)(key.size + value.size);
    }
    account(c, &before, elements_set(c->store, map_of(c), key, value, type));
}

static void delete_item(struct collection *c, struct bytes key)
{
    struct totals before = totals_of(map_of(c));

    account(c, &before, elements_delete(c->store, map_of(c), key));
}

/* Set the element at a place to the value of the item `from`. A large value is
 * shared instead of copied. */
static void copy_item(struct collection *c, struct bytes place,
                      const struct store_item *from)
{
    struct bytes key;

    store_pace(c->store, STORE_WORK_SEARCH + place.size / STORE_WORK_BYTES);
    if (succeeded(c, elements_key(c->store, &c->store->element_key, c->head.id,
                                  place, none, &key))) {
        c->store->source = from;
        set_item(c, key, store_item_value(from), store_item_type(from));
        c->store->source = NULL;
    }
}

void unpacked_begin(struct collection *c)
{
    c->owns_id = succeeded(c, elements_begin(c->store, &c->head.id));
    c->head.id = c->owns_id ? c->head.id : 0;
    c->count = 0;
}

/* Delete the elements here only if their id is new, so that no head in the
 * store has it. Otherwise the store deletes them when it replaces or deletes
 * the head. */
void unpacked_clear(struct collection *c)
{
    if (c->owns_id) {
        (void)succeeded(c, elements_drop(c->store, map_of(c), c->head.id));
    }
    memset(&c->head, 0, sizeof c->head);
    c->owns_id = false;
    c->count = 0;
}

/* ---- by name ---- */

bool unpacked_get(const struct collection *c, struct bytes name,
                  struct bytes *value)
{
    struct store_item **slot = NULL;
    struct runs_spot spot;
    struct bytes key;

    spot.at = 0;
    if (!key_of_name(c, name, &key)) {
        return false;
    }
    if (has_hashes(c) || !runs_may_span(key)) {
        slot = tree_find(&map_of(c)->tree, key, 0);
    } else if (runs_find(&map_of(c)->tree, key, &spot)) {
        slot = &spot.item;
    }
    if (slot != NULL && value != NULL) {
        *value = item_is_run(*slot) ? run_value(*slot, spot.at)
                                    : store_item_value(*slot);
    }
    return slot != NULL;
}

void unpacked_put(struct collection *c, const struct element *e, uint8_t type)
{
    struct bytes key;

    if (key_of_name(c, e->name, &key)) {
        set_item(c, key, e->value, type);
    }
}

void unpacked_remove(struct collection *c, struct bytes name)
{
    struct bytes key;

    if (key_of_name(c, name, &key)) {
        delete_item(c, key);
    }
}

static void element_of(const struct collection *c,
                       const struct store_item *item, struct element *e)
{
    e->name = c->type == STORE_LIST
                  ? none
                  : bytes_after(place_of(item),
                                has_hashes(c) ? ELEMENTS_HASH_SIZE : 0);
    e->value = store_item_value(item);
}

/* The cursor is the hash of the next name. One call returns all names with the
 * same hash, so the next cursor is always higher and never 0, which would mean
 * the end. */
uint64_t unpacked_scan(const struct collection *c, uint64_t cursor,
                       uint64_t count, collection_visit_cb *cb, void *ctx)
{
    uint8_t start[ELEMENTS_ID_SIZE + 8];
    struct bytes from = {start, ELEMENTS_ID_SIZE + ELEMENTS_HASH_SIZE};
    const struct store_item *item;
    struct tree_iter it;

    if (cursor > UINT32_MAX) {
        return 0;
    }
    place_put_number(start, c->head.id);
    place_put_number(start + ELEMENTS_ID_SIZE, cursor << 32);
    tree_seek(&it, &map_of(c)->tree, &from, true);
    for (uint64_t n = 0; (item = tree_next(&it)) != NULL; n++) {
        const uint8_t *key = store_item_key(item).data;
        struct element e;
        uint32_t hash;

        if (place_get_number(key) != c->head.id) {
            break;
        }
        memcpy(&hash, key + ELEMENTS_ID_SIZE, sizeof hash);
        if (n > 0 && n >= count && be32toh(hash) != cursor) {
            return be32toh(hash);
        }
        cursor = be32toh(hash);
        element_of(c, item, &e);
        store_pace(c->store, STORE_WORK_VISIT);
        if (!cb(ctx, &e)) {
            break;
        }
    }
    return 0;
}

/* ---- by rank ---- */

/* The rank in a tree at which the elements of the collection with this id
 * begin. */
static uint64_t first_rank(const struct tree *t, uint64_t id)
{
    uint8_t encoded[ELEMENTS_ID_SIZE];

    place_put_number(encoded, id);
    return tree_rank(t, (struct bytes){encoded, sizeof encoded});
}

/* Move an iterator to the item with the element of a rank. Returns the position
 * of the element in that item if it is a run, else 0. The start and the end of
 * a collection need only one search. */
static unsigned seek_gap(struct tree_iter *it, const struct collection *c,
                         const struct tree *t, uint64_t rank)
{
    bool is_end = rank == c->count && rank > 0;
    uint8_t encoded[ELEMENTS_ID_SIZE];
    struct bytes id = {encoded, sizeof encoded};

    if (rank == 0 || is_end) {
        place_put_number(encoded, c->head.id + is_end);
        tree_seek(it, t, &id, true);
        return 0;
    }
    return tree_seek_rank(it, t, first_rank(t, c->head.id) + rank);
}

void unpacked_seek(struct collection_iter *it, uint64_t rank)
{
    const struct store_db *map = map_of(it->collection);

    it->at =
        seek_gap(&it->tree, it->collection,
                 it->by_number ? &map->order : &map->tree, rank + it->reverse);
    it->run = it->at == 0   ? NULL
              : it->reverse ? tree_here(&it->tree)
                            : tree_next(&it->tree);
}

/* Decode an entry of the index by number. The entry is either the member
 * itself, or an item whose key has the number and the name. */
static void element_by_number(const struct store_item *item, struct element *e)
{
    if (store_item_type(item) == STORE_SCORED) {
        e->name = bytes_after(place_of(item), ELEMENTS_HASH_SIZE);
        e->value = store_item_value(item);
    } else {
        e->value = (struct bytes){place_of(item).data, ELEMENTS_NUMBER_SIZE};
        e->name = bytes_after(place_of(item), ELEMENTS_NUMBER_SIZE);
    }
}

void unpacked_next(struct collection_iter *it, struct element *e)
{
    unsigned at;

    if (it->run == NULL ||
        it->at == (it->reverse ? 0 : run_of(it->run)->count)) {
        const struct store_item *item =
            it->reverse ? tree_previous(&it->tree) : tree_next(&it->tree);

        assert(item != NULL);
        if (!item_is_run(item)) {
            it->run = NULL;
            if (it->by_number) {
                element_by_number(item, e);
            } else {
                element_of(it->collection, item, e);
            }
            return;
        }
        it->run = item;
        it->at = it->reverse ? run_of(item)->count : 0;
    }
    at = it->reverse ? --it->at : it->at++;
    e->value = run_value(it->run, at);
    e->name =
        it->collection->type == STORE_LIST
            ? none
            : bytes_after(run_key(it->run, at, &it->key), ELEMENTS_ID_SIZE);
}

/* Set *spot to the element at a rank. The first element and the elements near
 * the end need only one search. */
static void seek_spot(const struct collection *c, const struct tree *t,
                      uint64_t rank, struct runs_spot *spot)
{
    if (c->count - rank <= (rank < BATCH ? rank : BATCH)) {
        uint64_t n_after = c->count - rank;

        (void)seek_gap(&spot->it, c, t, c->count);
        spot->item = tree_previous(&spot->it);
        while (item_weight(spot->item) < n_after) {
            n_after -= item_weight(spot->item);
            spot->item = tree_previous(&spot->it);
        }
        spot->at = item_weight(spot->item) - (unsigned)n_after;
    } else {
        spot->at = seek_gap(&spot->it, c, t, rank);
        spot->item = tree_here(&spot->it);
    }
}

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

/* Remove up to n elements, starting at `spot`, from that run and the runs after
 * it. Returns how many were removed. */
static uint64_t remove_in_runs(struct collection *c, struct runs_spot *spot,
                               uint64_t n)
{
    unsigned n_left = run_of(spot->item)->count - spot->at;
    bool is_all = spot->at == 0 && n >= n_left;
    struct store_db *map = map_of(c);
    struct totals before = totals_of(map);
    uint64_t n_removed;

    account(c, &before,
            is_all && n > n_left
                ? runs_remove_whole(c->store, map, spot, n)
                : runs_remove(c->store, map, spot,
                              n < n_left ? (unsigned)n : n_left));
    n_removed = before.count - map->tree.n_items;
    store_pace(c->store,
               STORE_WORK_SEARCH + (is_all ? n_removed / 4 : n_removed));
    return n_removed;
}

/* Remove up to n elements that are items of their own, starting at `spot` and
 * stopping at the first run. Returns how many were removed. */
static uint64_t remove_items(struct collection *c, struct runs_spot *spot,
                             uint64_t n)
{
    struct store_item *items[BATCH];
    size_t n_items = 0;

    while (n_items < n && n_items < BATCH &&
           !item_is_run(items[n_items] = tree_next(&spot->it))) {
        n_items++;
    }
    for (size_t i = 0; i < n_items; i++) {
        struct element e;

        store_pace(c->store, STORE_WORK_SEARCH +
                                 store_item_bytes(items[i]) / STORE_WORK_BYTES);
        if (c->type == STORE_ZSET) {
            element_by_number(items[i], &e);
            unpacked_remove(c, e.name);
        } else {
            struct totals before = totals_of(map_of(c));

            account(c, &before,
                    elements_delete_item(c->store, map_of(c),
                                         store_item_key(items[i])));
        }
    }
    return n_items;
}

/* Remove the complete leaves among n elements from a rank on. Returns how many
 * elements they had; the other elements of the range then begin at that rank.
 */
static uint64_t remove_leaves(struct collection *c, uint64_t rank, uint64_t n)
{
    struct store_db *map = map_of(c);
    uint64_t first = first_rank(&map->tree, c->head.id) + rank;
    uint64_t start = tree_leaf_boundary(&map->tree, first);
    uint64_t n_removed = 0, n_cut = 1;

    while (n_cut > 0 && start + n_removed < first + n &&
           !c->store->has_failed) {
        struct totals before = totals_of(map);

        account(
            c, &before,
            trimmed_cut(c->store, map, start, first + n - start - n_removed));
        n_cut = before.count - map->tree.n_items;
        n_removed += n_cut;
        store_pace(c->store, STORE_WORK_SEARCH + n_cut);
    }
    return n_removed;
}

void unpacked_remove_range(struct collection *c, uint64_t rank, uint64_t n)
{
    struct store_db *map = map_of(c);

    if (n >= TREE_WIDTH && !has_hashes(c) && !c->store->in_trial) {
        n -= remove_leaves(c, rank, n);
    }
    while (n > 0 && !c->store->has_failed) {
        struct runs_spot spot;

        seek_spot(c, c->type == STORE_ZSET ? &map->order : &map->tree, rank,
                  &spot);
        n -= (item_is_run(spot.item) ? remove_in_runs : remove_items)(c, &spot,
                                                                      n);
    }
}

/* Add a new run to a collection, which takes ownership of it. If run is NULL,
 * its allocation has failed, and the failure is recorded. */
static void add_run(struct collection *c, struct store_item *run)
{
    struct totals before = totals_of(map_of(c));
    unsigned n = run != NULL ? run_of(run)->count : 0;

    account(c, &before, elements_add(c->store, map_of(c), run));
    store_pace(c->store, STORE_WORK_SEARCH + n / 2);
}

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
    add_run(to, copy);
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
        unsigned at = seek_gap(&it, from, &map_of(from)->tree, rank);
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
                copy_item(to, place_of(items[i]), items[i]);
            }
            rank += n_copied;
        }
    }
    slab_expect(0);
}

/* Whether an item may get the id of another collection in place, because only
 * its tree needs it. */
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
    if (to->store->in_trial) {
        unpacked_copy(to, from, rank, n);
        return;
    }
    to->head.element_max = from->head.element_max;
    while (n > 0 && !to->store->has_failed) {
        struct runs_spot spot;
        uint64_t n_done;

        spot.at = seek_gap(&spot.it, from, &map_of(from)->tree, rank);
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

static uint64_t rank_in(const struct collection *c, const struct tree *t,
                        struct bytes a, struct bytes b)
{
    struct bytes key;

    return succeeded(c, elements_key(c->store, &c->store->element_key,
                                     c->head.id, a, b, &key))
               ? (t->by_number ? tree_rank : runs_rank)(t, key) -
                     first_rank(t, c->head.id)
               : 0;
}

uint64_t unpacked_rank(const struct collection *c, struct bytes number,
                       struct bytes name)
{
    const struct store_db *map = map_of(c);

    return rank_in(c, number.size > 0 ? &map->order : &map->tree, number, name);
}

uint64_t unpacked_count_ordered(const struct collection *c)
{
    const struct tree *order = &map_of(c)->order;

    return first_rank(order, c->head.id + 1) - first_rank(order, c->head.id);
}

/* ---- lists ---- */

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
    rank = rank_in(c, t, prefix, none);
    place_put_number(number, first + 1);
    n = rank_in(c, t, prefix, none) - rank;
    items =
        c->store->has_failed ? NULL : calloc(n, sizeof(struct store_item *));
    if (items == NULL) {
        (void)succeeded(c, ERR_NOMEM);
        return;
    }
    for (uint64_t i = 0; i < n; i++) {
        store_pace(c->store, STORE_WORK_SEARCH);
        seek_spot(c, t, rank + i, &spot);
        items[i] = item_is_run(spot.item)
                       ? run_element(spot.item, spot.at, STORE_ELEMENT)
                       : store_item_ref(spot.item);
        (void)succeeded(c, items[i] != NULL ? 0 : ERR_NOMEM);
    }
    unpacked_remove_range(c, rank, n);
    for (uint64_t i = 0; i < n; i++) {
        if (items[i] != NULL) {
            place_spread(first, i, n, &place);
            copy_item(c, (struct bytes){place.data, place.size}, items[i]);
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
        seek_spot(c, t, rank - 1, &spot);
        before = place_at(&spot, &spaces[0]);
        *first = place_get_number(before.data);
    }
    if (rank < c->count) {
        seek_spot(c, t, rank, &spot);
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

/* The new run cannot overlap another run, because the caller has only appended
 * to this list. */
uint64_t unpacked_append(struct collection *c, const struct collection *from,
                         uint64_t rank, uint64_t n)
{
    enum { RUN_MIN = 8 };
    struct bytes values[RUN_COUNT_MAX];
    struct collection_iter it;
    struct place place;
    struct element e;
    uint64_t first = 0;
    unsigned n_values = 0;
    size_t n_bytes = 0;

    collection_seek(&it, from, rank, false);
    while (n_values < n && collection_next(&it, &e) &&
           e.value.size <= RUN_VALUE_MAX &&
           run_list_fits(n_values + 1, n_bytes += e.value.size)) {
        values[n_values++] = e.value;
    }
    if (n_values < RUN_MIN || !find_place(c, c->count, &place, &first)) {
        return 0;
    }
    add_run(c, run_of_list(c->head.id, place_get_number(place.data), values,
                           n_values, c->store->epoch, &c->head.element_max));
    return n_values;
}

void unpacked_replace(struct collection *c, uint64_t rank, struct bytes value)
{
    struct runs_spot spot;
    struct run_key space;

    seek_spot(c, &map_of(c)->tree, rank, &spot);
    unpacked_put(c, &(struct element){place_at(&spot, &space), value},
                 STORE_ELEMENT);
}
