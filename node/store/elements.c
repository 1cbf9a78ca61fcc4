/* Stores the elements of large collections, under keys that begin with the id
 * of their collection. */
#include "node/store/elements.h"

#include <stdlib.h>

#include "node/store/large.h"
#include "node/store/node.h"
#include "node/store/place.h"
#include "node/store/runs.h"
#include "util/array.h"
#include "util/err.h"

static const struct bytes none = {NULL, 0};
static const char last_id_key[] = "last_id"; /* in STORE_SETTINGS */

/* ---- ids and keys ---- */

bool store_has_collections(const struct store *s)
{
    return s->dbs[STORE_SETTINGS].tree.n_items > 0;
}

static uint64_t get_last_id(struct store *s)
{
    const struct store_item *item =
        store_get(s, STORE_SETTINGS, bytes_of(last_id_key));

    return item != NULL && store_item_value(item).size == ELEMENTS_ID_SIZE
               ? place_get_number(store_item_value(item).data)
               : 0;
}

static int set_last_id(struct store *s, uint64_t id)
{
    uint8_t encoded[ELEMENTS_ID_SIZE];

    place_put_number(encoded, id);
    return store_set(s, STORE_SETTINGS, bytes_of(last_id_key),
                     (struct bytes){encoded, sizeof encoded}, STORE_STRING, 0);
}

int elements_begin(struct store *s, uint64_t *id)
{
    if (id == NULL) {
        return store_has_collections(s) ? 0 : set_last_id(s, 0);
    }
    *id = get_last_id(s) + 1;
    return set_last_id(s, *id);
}

int store_leave_old_format(struct store *s)
{
    return elements_begin(s, NULL);
}

int store_begin_movable(struct store *s)
{
    return head_id_is_movable(get_last_id(s)) ? 0
                                              : set_last_id(s, HEAD_MOVABLE_ID);
}

int elements_replace_head(struct store *s, unsigned db, struct bytes key,
                          const struct head *from, const struct head *to)
{
    struct store_db *old_map = &s->dbs[head_map(db, from->id)];
    struct tree *index = &s->dbs[db].movable;

    hash_subtract(&old_map->heads_sum, from->sum);
    hash_add(&s->dbs[head_map(db, to->id)].heads_sum, to->sum);
    if (from->first_ms != to->first_ms &&
        expiry_index_fields(s, &s->dbs[db], key, from->first_ms,
                            to->first_ms) != 0) {
        return ERR_NOMEM;
    }
    if (from->id == to->id) {
        return 0;
    }
    if (head_id_is_movable(from->id)) {
        index_remove(s, index, key, from->id);
    }
    if (head_id_is_movable(to->id)) {
        /* Remove a stale entry, which a failed allocation may have left. */
        index_remove(s, index, key, to->id);
        if (index_add(s, index, key, to->id) != 0) {
            return ERR_NOMEM;
        }
    }
    return from->id != 0 && !s->keeps_elements
               ? elements_drop(s, old_map, from->id)
               : 0;
}

int elements_key(struct store *s, struct store_scratch *scratch, uint64_t id,
                 struct bytes a, struct bytes b, struct bytes *out)
{
    size_t size = ELEMENTS_ID_SIZE + a.size + b.size;
    struct byte_writer w;

    store_expect(s, size);
    if (size > scratch->capacity &&
        array_reserve(&scratch->data, &scratch->capacity, size, 1) != 0) {
        return ERR_NOMEM;
    }
    place_put_number(scratch->data, id);
    w = byte_writer(scratch->data + ELEMENTS_ID_SIZE, a.size + b.size);
    byte_put(&w, a.data, a.size);
    byte_put(&w, b.data, b.size);
    *out = (struct bytes){scratch->data, size};
    store_pace(s, size / STORE_WORK_BYTES);
    return 0;
}

static uint64_t id_of(const struct store_item *item)
{
    return place_get_number(store_item_key(item).data);
}

/* ---- the index by number: `order` sorts elements by score, by expiry, or by
 * owner ---- */

static bool is_ordered(uint8_t type)
{
    return type == STORE_SCORED || type == STORE_OWNED || type == STORE_TIMED;
}

static size_t name_offset(uint8_t type)
{
    return ELEMENTS_ID_SIZE + (type == STORE_SCORED || type == STORE_TIMED
                                   ? ELEMENTS_HASH_SIZE
                                   : 0);
}

/* Whether the index by number points to the element's own item. Otherwise the
 * index has a separate item for the element, or none. */
static bool is_own_entry(struct bytes key, uint8_t type)
{
    return type == STORE_SCORED &&
           key.size <= name_offset(type) + TREE_NAME_MAX;
}

struct store_item **elements_order_slot(const struct store_db *map,
                                        const struct store_item *element)
{
    struct tree_key_space space;
    struct store_item **slot =
        is_own_entry(store_item_key(element), store_item_type(element))
            ? tree_find(&map->order, tree_key(&map->order, element, &space), 0)
            : NULL;

    return slot != NULL && *slot == element ? slot : NULL;
}

/* Add an item to the index by number, and take ownership of it. If item is
 * NULL, its allocation has failed, and the result is ERR_NOMEM. */
static int order_insert(struct store_db *map, struct store_item *item)
{
    if (item != NULL && tree_insert(&map->order, item) != 0) {
        store_item_unref(item);
        item = NULL;
    }
    return item != NULL ? 0 : ERR_NOMEM;
}

static int order_key(struct store *s, struct bytes key, struct bytes value,
                     uint8_t type, uint64_t expire_ms, struct bytes *out)
{
    struct bytes number = {value.data, ELEMENTS_NUMBER_SIZE};
    uint8_t expiry[ELEMENTS_NUMBER_SIZE];

    if (type == STORE_TIMED) {
        place_put_number(expiry, expire_ms);
        number.data = expiry;
    }
    return elements_key(s, &s->order_key, place_get_number(key.data), number,
                        bytes_after(key, name_offset(type)), out);
}

static int order_add(struct store *s, struct store_db *map, struct bytes key,
                     struct bytes value, uint8_t type, uint64_t expire_ms)
{
    struct store_item *item;

    if (!is_ordered(type)) {
        return 0;
    }
    if (order_key(s, key, value, type, expire_ms, &key) != 0) {
        return ERR_NOMEM;
    }
    item = store_item_new(key, none, 0, 0, 0);
    store_pace(s, key.size / STORE_WORK_BYTES);
    return order_insert(map, item);
}

static int order_remove(struct store *s, struct store_db *map,
                        const struct store_item *element)
{
    uint8_t type = store_item_type(element);
    struct store_item *item;
    struct bytes key;

    if (!is_ordered(type)) {
        return 0;
    }
    if (order_key(s, store_item_key(element), store_item_value(element), type,
                  store_item_expire_ms(element), &key) != 0) {
        return ERR_NOMEM;
    }
    item = tree_remove(&map->order, key);
    /* The entry is missing if it was reclaimed, or could not be allocated. */
    if (item != NULL) {
        store_item_unref(item);
    }
    return 0;
}

/* ---- single elements ---- */

static bool keeps_order(const struct store_item *old, struct bytes value,
                        uint8_t type, uint64_t expire_ms)
{
    if (type == STORE_TIMED) {
        return store_item_expire_ms(old) == expire_ms;
    }
    return store_item_type(old) == type &&
           (!is_ordered(type) || memcmp(store_item_value(old).data, value.data,
                                        ELEMENTS_NUMBER_SIZE) == 0);
}

int elements_restore(struct store *s, struct store_db *map,
                     struct store_item *item)
{
    struct bytes key = store_item_key(item);
    uint8_t type = store_item_type(item);
    int rc = is_own_entry(key, type)
                 ? order_insert(map, store_item_ref(item))
                 : order_add(s, map, key, store_item_value(item), type,
                             store_item_expire_ms(item));

    return rc == 0 ? store_restore(s, map, item) : rc;
}

int elements_add(struct store *s, struct store_db *map, struct store_item *item)
{
    int rc = 0;

    if (item == NULL) {
        return ERR_NOMEM;
    }
    if (s->in_trial) {
        rc = trial_save(s, map, store_item_key(item), NULL);
    }
    rc = rc == 0 ? elements_restore(s, map, item) : rc;
    store_item_unref(item);
    return rc;
}

/* Store an element as an item of its own. Its key must not lie within the keys
 * of a run (runs.h). */
static int set_item(struct store *s, struct store_db *map, struct bytes key,
                    struct bytes value, uint8_t type, uint64_t expire_ms)
{
    struct store_item **slot = lookup_element(s, map, key, s->epoch);
    int rc = 0;

    if (is_own_entry(key, type) && slot == NULL) {
        return elements_add(s, map,
                            store_item_new(key, value, type, 0, s->epoch));
    }
    /* store_put may replace the item, so add it to the index again. */
    if (is_own_entry(key, type)) {
        rc = order_remove(s, map, *slot);
        rc = rc == 0 ? store_put(s, map, slot, key, value, type, 0) : rc;
        return rc == 0 ? order_insert(map, store_item_ref(*slot)) : rc;
    }
    if (slot == NULL || !keeps_order(*slot, value, type, expire_ms)) {
        rc = slot != NULL ? order_remove(s, map, *slot) : 0;
        rc = rc == 0 ? order_add(s, map, key, value, type, expire_ms) : rc;
    }
    return rc == 0 ? store_put(s, map, slot, key, value, type, expire_ms) : rc;
}

/* Set an element that may belong in a run (runs.h). A short value is copied
 * first, because it may point into a run that the change frees. */
static int set_among_runs(struct store *s, struct store_db *map,
                          struct bytes key, struct bytes value, uint8_t type,
                          uint64_t expire_ms)
{
    uint8_t copy[RUN_VALUE_MAX];
    bool is_set;
    int rc;

    if (value.size > 0 && value.size <= sizeof copy) {
        value.data = memcpy(copy, value.data, value.size);
    }
    rc = runs_set(s, map, key, value, type, &is_set);
    return rc == 0 && !is_set ? set_item(s, map, key, value, type, expire_ms)
                              : rc;
}

int elements_set(struct store *s, struct store_db *map, struct bytes key,
                 struct bytes value, uint8_t type, uint64_t expire_ms)
{
    if (key.size <= ELEMENTS_ID_SIZE || key.size < name_offset(type) ||
        (is_ordered(type) && type != STORE_TIMED &&
         value.size < ELEMENTS_NUMBER_SIZE)) {
        return ERR_INVALID;
    }
    return (runs_may_span(key) ? set_among_runs : set_item)(s, map, key, value,
                                                            type, expire_ms);
}

int elements_take(struct store *s, struct store_db *map,
                  struct store_item *item)
{
    int rc = order_remove(s, map, item);

    return rc == 0 ? store_take(s, map, item) : rc;
}

int elements_delete_item(struct store *s, struct store_db *map,
                         struct bytes key)
{
    struct store_item **slot = tree_find(&map->tree, key, 0);

    return slot != NULL ? elements_take(s, map, *slot) : ERR_NOTFOUND;
}

int elements_delete(struct store *s, struct store_db *map, struct bytes key)
{
    struct runs_spot spot;

    if (!runs_may_span(key)) {
        return elements_delete_item(s, map, key);
    }
    if (!runs_find(&map->tree, key, &spot)) {
        return ERR_NOTFOUND;
    }
    return item_is_run(spot.item) ? runs_remove(s, map, &spot, 1)
                                  : elements_take(s, map, spot.item);
}

/* ---- deleted collections ---- */

int elements_drop(struct store *s, struct store_db *map, uint64_t id)
{
    uint8_t encoded[ELEMENTS_ID_SIZE];
    struct bytes key = {encoded, sizeof encoded};
    struct store_item *item;

    place_put_number(encoded, id);
    if (tree_find(&map->dropped, key, 0) != NULL) {
        /* The id is already dropped; a delta snapshot can repeat the
         * deletion. */
        return 0;
    }
    if (s->in_trial && trial_save(s, map, key, NULL) != 0) {
        return ERR_NOMEM;
    }
    item = store_item_new(key, none, 0, 0, s->epoch);
    if (item == NULL) {
        return ERR_NOMEM;
    }
    if (tree_insert(&map->dropped, item) != 0) {
        store_item_unref(item);
        return ERR_NOMEM;
    }
    store_use(s, map);
    deleted_add(s, map, item);
    return 0;
}

void elements_undrop(struct store_db *map, struct bytes id)
{
    struct store_item *item = tree_remove(&map->dropped, id);

    /* The id is missing if elements_drop ran out of memory. */
    if (item != NULL) {
        store_item_unref(item);
    }
}

bool elements_were_dropped(const struct tree *dropped,
                           const struct store_item *element, uint32_t epoch)
{
    struct bytes id = {store_item_key(element).data, ELEMENTS_ID_SIZE};
    struct store_item **slot = tree_find(dropped, id, 0);

    return slot != NULL && (*slot)->epoch < epoch;
}

/* Move an iterator to the first item of the deleted collection whose id is the
 * key of `dropped`. Returns false if the tree has no such item. */
static bool seek_dropped(struct tree_iter *it, const struct tree *t,
                         const struct store_item *dropped)
{
    struct bytes id = store_item_key(dropped);
    const struct store_item *first;

    tree_seek(it, t, &id, true);
    first = tree_here(it);
    return first != NULL && id_of(first) == id_of(dropped);
}

/* Before an element of a deleted collection is freed, give it to the open view
 * if the view still needs it. That can be the case if the collection was
 * deleted after the view was opened. Returns false if there is no memory. */
static bool keep_for_view(struct store *s, const struct store_db *map,
                          const struct store_item *dropped,
                          struct store_item *element)
{
    return dropped->epoch != s->epoch || store_view_keep(s, map, element) == 0;
}

/* Free the items of a deleted collection that are in one leaf. Its entries in
 * the index go first, then its elements. When nothing is left, remove its id
 * from `dropped`. Returns the work done, which may exceed n_max by one item. */
static size_t reclaim_batch(struct store *s, struct store_db *map,
                            const struct store_item *dropped, size_t n_max)
{
    struct store_item *items[TREE_WIDTH];
    struct store_item *const *slots;
    struct tree_iter it;
    bool is_index = seek_dropped(&it, &map->order, dropped);
    unsigned n_slots, n = 0;
    size_t work = 1;

    if (!is_index && !seek_dropped(&it, &map->tree, dropped)) {
        store_item_unref(tree_remove(&map->dropped, store_item_key(dropped)));
        return work;
    }
    slots = tree_slot(&it);
    n_slots = tree_prefetch_slots(&it, n_max);
    for (; n < n_slots && (n == 0 || work < n_max) &&
           id_of(slots[n]) == id_of(dropped);
         n++) {
        items[n] = slots[n];
        work += 1 + store_item_bytes(items[n]) / NODE_PAGE_BYTES;
        if (!is_index && !keep_for_view(s, map, dropped, items[n])) {
            work = n_max;
            break;
        }
    }
    if (n > 0) {
        tree_remove_at(is_index ? &map->order : &map->tree, &it, n);
        lookup_invalidate(s);
    }
    for (unsigned i = 0; i < n; i++) {
        if (!is_index) {
            store_uncount(s, map, items[i]);
        }
        store_item_unref(items[i]);
    }
    return work;
}

bool elements_reclaim(struct store *s, size_t n)
{
    for (unsigned i = STORE_ELEMENTS; i < STORE_MAPS; i++) {
        struct store_db *map = &s->dbs[i];
        while (map->dropped.root != NULL) {
            size_t work;
            if (n == 0) {
                return true;
            }
            work = reclaim_batch(s, map, tree_first(&map->dropped), n);
            n -= work < n ? work : n;
        }
    }
    return false;
}

bool store_has_dropped(struct store *s)
{
    return elements_reclaim(s, 0);
}
