/* The tree form of a large collection; see unpacked.h. */
#include "node/store/unpacked.h"

#include <assert.h>

#include "node/store/node.h"
#include "node/store/place.h"
#include "node/store/trimmed.h"
#include "node/store/unpacked_private.h"
#include "util/err.h"

static const struct bytes none = {NULL, 0};

static bool has_hashes(const struct collection *c)
{
    return c->type != STORE_LIST && c->type != STORE_STREAM;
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

static void note_size(struct collection *c, struct bytes key,
                      struct bytes value)
{
    if (key.size + value.size > c->head.element_max) {
        c->head.element_max = (uint32_t)(key.size + value.size);
    }
}

static void set_item(struct collection *c, struct bytes key, struct bytes value,
                     uint8_t type, uint64_t expire_ms)
{
    struct totals before = totals_of(map_of(c));

    note_size(c, key, value);
    account(c, &before,
            elements_set(c->store, map_of(c), key, value, type, expire_ms));
}

static void delete_item(struct collection *c, struct bytes key)
{
    struct totals before = totals_of(map_of(c));

    account(c, &before, elements_delete(c->store, map_of(c), key));
}

void unpacked_copy_item(struct collection *c, struct bytes place,
                        const struct store_item *from)
{
    struct bytes key;

    store_pace(c->store, STORE_WORK_SEARCH + place.size / STORE_WORK_BYTES);
    if (!succeeded(c, elements_key(c->store, &c->store->element_key, c->head.id,
                                   place, none, &key))) {
        return;
    }
    if (has_hashes(c) || !runs_may_span(key)) {
        struct totals before = totals_of(map_of(c));

        note_size(c, key, store_item_value(from));
        account(c, &before,
                elements_add(c->store, map_of(c),
                             store_item_copy(key, from, store_item_type(from),
                                             store_item_expire_ms(from),
                                             c->store->epoch, 0)));
    } else {
        c->store->source = from;
        set_item(c, key, store_item_value(from), store_item_type(from),
                 store_item_expire_ms(from));
        c->store->source = NULL;
    }
}

void unpacked_add_run(struct collection *c, struct store_item *run)
{
    struct totals before = totals_of(map_of(c));
    unsigned n = run != NULL ? run_of(run)->count : 0;

    account(c, &before, elements_add(c->store, map_of(c), run));
    store_pace(c->store, STORE_WORK_SEARCH + n / 2);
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
        slot = lookup_element(c->store, map_of(c), key, 0);
    } else if (runs_find(&map_of(c)->tree, key, &spot)) {
        slot = &spot.item;
    }
    if (slot != NULL && is_hidden(c, *slot)) {
        return false;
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

    if (key_of_name(c, e->name, &key) &&
        (c->type != STORE_SET ||
         lookup_element(c->store, map_of(c), key, 0) == NULL)) {
        set_item(c, key, e->value, type, 0);
    }
}

const struct store_item *unpacked_find_field(const struct collection *c,
                                             struct bytes name)
{
    struct bytes key;
    struct store_item **slot =
        key_of_name(c, name, &key) ? tree_find(&map_of(c)->tree, key, 0) : NULL;

    return slot != NULL ? *slot : NULL;
}

void unpacked_put_field(struct collection *c, const struct element *e,
                        uint64_t expire_ms)
{
    struct bytes key;

    if (key_of_name(c, e->name, &key)) {
        set_item(c, key, e->value, expire_ms != 0 ? STORE_TIMED : STORE_ELEMENT,
                 expire_ms);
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

/* ---- scans ----
 *
 * A cursor of the form CURSORS_32_BIT is the 32-bit hash of the next name. A
 * short cursor has the upper 23 bits of that hash, called its bucket, and then
 * a constant tag of 8 bits. A page, the result of one call, ends only between
 * elements with different cursors. So the next cursor is never 0, which means
 * the end. */

enum { BUCKET_SHIFT = 9, TAG_BITS = 8, TAG = 0xa5 };
#define NO_HASH UINT64_MAX

static void seek_hash(struct tree_iter *it, const struct collection *c,
                      uint64_t hash)
{
    uint8_t start[ELEMENTS_ID_SIZE + 8];
    struct bytes from = {start, ELEMENTS_ID_SIZE + ELEMENTS_HASH_SIZE};

    place_put_number(start, c->head.id);
    place_put_number(start + ELEMENTS_ID_SIZE, hash << 32);
    tree_seek(it, &map_of(c)->tree, &from, true);
}

/* NO_HASH: the item is NULL, or of another collection. */
static uint64_t hash_in(const struct collection *c,
                        const struct store_item *item)
{
    uint32_t hash;

    if (item == NULL ||
        place_get_number(store_item_key(item).data) != c->head.id) {
        return NO_HASH;
    }
    memcpy(&hash, store_item_key(item).data + ELEMENTS_ID_SIZE, sizeof hash);
    return be32toh(hash);
}

static uint64_t first_hash_from(const struct collection *c, uint64_t hash)
{
    struct tree_iter it;

    seek_hash(&it, c, hash);
    return hash_in(c, tree_next(&it));
}

static bool has_tag(uint64_t cursor)
{
    return cursor <= INT32_MAX && (uint8_t)cursor == TAG;
}

/* The hash at which a cursor of either form continues. One in 512 cursors of
 * CURSORS_32_BIT has the tag by chance. Unlike a short cursor, it is the hash
 * of an element, unless that element has been removed since. */
static uint64_t hash_of_cursor(const struct collection *c, uint64_t cursor)
{
    return has_tag(cursor) && first_hash_from(c, cursor) != cursor
               ? (cursor >> TAG_BITS) << BUCKET_SHIFT
               : cursor;
}

/* Whether a cursor cannot be mistaken for one of the other form. */
static bool may_end_page(const struct collection *c,
                         enum collection_cursors form, uint64_t cursor)
{
    return form == CURSORS_31_BIT ? first_hash_from(c, cursor) != cursor
                                  : form == CURSORS_32_BIT || !has_tag(cursor);
}

uint64_t unpacked_scan(const struct collection *c, enum collection_cursors form,
                       uint64_t cursor, uint64_t count, collection_visit_cb *cb,
                       void *ctx)
{
    struct tree_iter it;

    if (cursor > UINT32_MAX) {
        return 0;
    }
    seek_hash(&it, c,
              form == CURSORS_31_BIT ? hash_of_cursor(c, cursor) : cursor);
    for (uint64_t n = 0;; n++) {
        const struct store_item *item = tree_next(&it);
        uint64_t hash = hash_in(c, item), previous = cursor;
        struct element e;

        if (hash == NO_HASH) {
            break;
        }
        cursor = form == CURSORS_31_BIT
                     ? (hash >> BUCKET_SHIFT) << TAG_BITS | TAG
                     : hash;
        if (n > 0 && n >= count && cursor != previous &&
            may_end_page(c, form, cursor)) {
            return cursor;
        }
        element_of(c, item, &e);
        store_pace(c->store, STORE_WORK_VISIT);
        if (!is_hidden(c, item) && !cb(ctx, &e)) {
            break;
        }
    }
    return 0;
}

/* ---- by rank ---- */

unsigned unpacked_seek_gap(struct tree_iter *it, const struct collection *c,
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

    it->at = unpacked_seek_gap(&it->tree, it->collection,
                               it->by_number ? &map->order : &map->tree,
                               rank + it->reverse);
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

        while (is_hidden(it->collection, item)) {
            store_pace(it->collection->store, STORE_WORK_VISIT);
            item = tree_next(&it->tree);
        }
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
        if (it->n_left >= run_of(item)->count) {
            node_prefetch(item, run_of(item)->size);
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

void unpacked_seek_spot(const struct collection *c, const struct tree *t,
                        uint64_t rank, struct runs_spot *spot)
{
    if (c->count - rank <= (rank < BATCH ? rank : BATCH)) {
        uint64_t n_after = c->count - rank;

        (void)unpacked_seek_gap(&spot->it, c, t, c->count);
        spot->item = tree_previous(&spot->it);
        while (item_weight(spot->item) < n_after) {
            n_after -= item_weight(spot->item);
            spot->item = tree_previous(&spot->it);
        }
        spot->at = item_weight(spot->item) - (unsigned)n_after;
    } else {
        spot->at = unpacked_seek_gap(&spot->it, c, t, rank);
        spot->item = tree_here(&spot->it);
    }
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
        if (c->type == STORE_ZSET &&
            store_item_type(items[i]) != STORE_SCORED) {
            element_by_number(items[i], &e);
            unpacked_remove(c, e.name);
        } else {
            struct totals before = totals_of(map_of(c));

            account(c, &before, elements_take(c->store, map_of(c), items[i]));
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

    /* Removing whole leaves cannot be undone, so it is not done in a trial. */
    if (n >= TREE_WIDTH && !has_hashes(c) && !c->store->in_trial) {
        n -= remove_leaves(c, rank, n);
    }
    while (n > 0 && !c->store->has_failed) {
        struct runs_spot spot;

        unpacked_seek_spot(c, c->type == STORE_ZSET ? &map->order : &map->tree,
                           rank, &spot);
        n -= (item_is_run(spot.item) ? remove_in_runs : remove_items)(c, &spot,
                                                                      n);
    }
}

uint64_t unpacked_rank_in(const struct collection *c, const struct tree *t,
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

    return unpacked_rank_in(c, number.size > 0 ? &map->order : &map->tree,
                            number, name);
}

uint64_t unpacked_count_owned(const struct collection *c, uint64_t owner)
{
    uint8_t keys[2][ELEMENTS_ID_SIZE + ELEMENTS_NUMBER_SIZE];

    for (unsigned i = 0; i < 2; i++) {
        place_put_number(keys[i], c->head.id);
        place_put_number(keys[i] + ELEMENTS_ID_SIZE, owner + i);
    }
    return tree_count(&map_of(c)->order,
                      (struct bytes){keys[0], sizeof keys[0]},
                      (struct bytes){keys[1], sizeof keys[1]});
}

uint64_t unpacked_count_ordered(const struct collection *c)
{
    const struct tree *order = &map_of(c)->order;

    return first_rank(order, c->head.id + 1) - first_rank(order, c->head.id);
}
