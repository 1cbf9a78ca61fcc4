/* A store and its maps as a whole: creating, clearing, swapping, and their
 * memory. */
#include <assert.h>
#include <stdlib.h>

#include "node/store/elements.h"
#include "node/store/trimmed.h"
#include "util/err.h"

enum {
    DELETED_BYTES_MAX = 64 * 1024 * 1024,
    /* FLUSHDB and SWAPDB record at most this many keys for the next delta. */
    RECORDED_KEYS_MAX = 100 * 1000,
    /* Swapped databases go into a delta only up to this part of the data,
     * because the plan of the disk expects a short entry to add little. */
    SWAPPED_PART = 8,
    /* store_reclaim(n) gives deleted_reclaim only n divided by this number,
     * because recording a deleted key takes longer than freeing an item. */
    RECLAIM_DELETED_SHARE = 8,
    SCRATCH_KEEP_BYTES = 64 * 1024
};

int store_new(struct store **out)
{
    struct store *s = calloc(1, sizeof *s);

    if (s == NULL) {
        return ERR_NOMEM;
    }
    for (unsigned i = STORE_ELEMENTS; i < STORE_MAPS; i++) {
        s->dbs[i].order.by_number = true;
        s->dbs[i].tree.caches_totals = true;
    }
    s->known_epoch = 1;
    s->deleted_bytes_max = DELETED_BYTES_MAX;
    *out = s;
    return 0;
}

void store_free(struct store *s)
{
    if (s == NULL) {
        return;
    }
    assert(s->view == NULL);
    for (unsigned i = 0; i < STORE_MAPS; i++) {
        tree_discard(&s->dbs[i].tree, &s->garbage);
        tree_discard(&s->dbs[i].marks, &s->garbage);
        tree_discard(&s->dbs[i].movable, &s->garbage);
        tree_discard(&s->dbs[i].order, &s->garbage);
        tree_discard(&s->dbs[i].dropped, &s->garbage);
        expiry_index_clear(s, &s->dbs[i]);
        slots_discard(&s->dbs[i]);
    }
    free(s->element_key.data);
    free(s->order_key.data);
    mark_free_old(s);
    deleted_lose(s);
    (void)trimmed_reclaim(s, SIZE_MAX);
    while (tree_garbage_free(&s->garbage, SIZE_MAX)) {
    }
    free(s);
}

/* Tell the callback of store_on_touch that all keys of a database have changed.
 * Check each time that the callback is set, because an earlier call may have
 * removed it. */
static void store_all_touched(const struct store *s, unsigned db, bool present)
{
    if (s->touch != NULL) {
        s->touch(s->touch_ctx, db, NULL, present);
    }
}

static void clear_map(struct store *s, struct store_db *db)
{
    assert(!s->in_trial);
    lookup_invalidate(s);
    db->hash = db->heads_sum = (struct checksum128){0, 0};
    s->counts.data_bytes -= db->data_bytes;
    db->data_bytes = 0;
    expiry_index_clear(s, db);
    slots_discard(db);
    tree_discard(&db->marks, &s->garbage);
    tree_discard(&db->movable, &s->garbage);
    tree_discard(&db->order, &s->garbage);
    if (s->view == NULL || !store_view_detach(s->view, db)) {
        tree_discard(&db->tree, &s->garbage);
        tree_discard(&db->dropped, &s->garbage);
    }
}

static void clear_elements(struct store *s, struct store_db *map)
{
    s->counts.n_elements -= map->tree.n_items;
    clear_map(s, map);
}

/* Delete all keys of a database. The caller must delete the elements of its
 * movable collections (head.h), except in a trial. */
static void clear_db(struct store *s, unsigned number)
{
    s->has_failed |= revision_take(s) != 0;
    if (s->in_trial) {
        s->has_failed |= trial_clear(s, &s->dbs[number]) != 0;
        return;
    }
    store_all_touched(s, number, false);
    clear_map(s, &s->dbs[number]);
    clear_elements(s, elements_of(s, number));
}

static bool has_movable_elsewhere(const struct store *s, unsigned db)
{
    for (unsigned i = 0; i < STORE_DATABASES; i++) {
        if (i != db && s->dbs[i].movable.n_items > 0) {
            return true;
        }
    }
    return false;
}

/* Delete the elements of the movable collections (head.h) of a database. The
 * caller then clears the keys of that database. */
static void drop_movable(struct store *s, unsigned db)
{
    struct store_db *map = &s->dbs[STORE_MOVABLE];
    const struct store_item *entry;
    struct tree_iter it;

    tree_seek(&it, &s->dbs[db].movable, NULL, false);
    while (!s->has_failed && (entry = tree_next(&it)) != NULL) {
        const struct store_item *item = store_get(s, db, index_item_key(entry));
        struct head head;

        /* The index names a key that is not a collection only after an
         * allocation has failed. */
        if (item == NULL || !head_decode(store_item_type(item),
                                         store_item_value(item), &head)) {
            s->has_failed = true;
            return;
        }
        hash_subtract(&map->heads_sum, head.sum);
        s->has_failed |= elements_drop(s, map, head.id) != 0;
        store_pace(s, 2 * STORE_WORK_SEARCH);
    }
}

/* Whether the next snapshot should record n_keys keys as deleted, rather than
 * be a base. The keys must be quick to record, and take no more space than
 * remains of the store's data after subtracting `bytes`. */
static bool is_small(const struct store *s, uint64_t n_keys, uint64_t bytes)
{
    return n_keys <= RECORDED_KEYS_MAX &&
           n_keys * DELETED_KEY_BYTES + bytes <= s->counts.data_bytes;
}

void store_clear(struct store *s, unsigned db)
{
    s->counts.n_replaced += s->dbs[db].tree.n_items;
    if (is_small(s, s->dbs[db].tree.n_items, s->dbs[db].data_bytes)) {
        deleted_add_database(s, db, true);
    } else if (!s->in_trial) {
        deleted_lose(s);
    }
    if (!s->in_trial && s->dbs[db].movable.n_items > 0) {
        if (has_movable_elsewhere(s, db)) {
            drop_movable(s, db);
        } else {
            clear_elements(s, &s->dbs[STORE_MOVABLE]);
        }
    }
    clear_db(s, db);
    s->counts.n_cleared += store_count(s) == 0;
}

void store_clear_all(struct store *s)
{
    /* A base without keys is smaller than a delta that deletes them. */
    if (!s->in_trial && store_count(s) + s->n_deleted > 0) {
        deleted_lose(s);
    }
    for (unsigned i = 0; i < STORE_DATABASES; i++) {
        clear_db(s, i);
    }
    if (!s->in_trial) {
        clear_elements(s, &s->dbs[STORE_MOVABLE]);
    }
    s->counts.n_cleared++;
}

/* The deleted keys stay: they refer to the number of a map in the snapshots. */
static void swap_maps(struct store *s, struct store_db *a, struct store_db *b)
{
    struct store_db db = *a;

    *a = *b;
    *b = db;
    b->deleted = a->deleted;
    b->unsaved = a->unsaved;
    a->deleted = db.deleted;
    a->unsaved = db.unsaved;
    lookup_invalidate(s);
    store_use(s, a);
    store_use(s, b);
}

void maps_swap(struct store *s, unsigned a, unsigned b)
{
    swap_maps(s, &s->dbs[a], &s->dbs[b]);
    swap_maps(s, elements_of(s, a), elements_of(s, b));
}

/* Whether a database has elements that are not movable (head.h). A delta cannot
 * swap those: it would delete their ids from one map permanently, although a
 * second swap returns them to that map. */
static bool has_own_elements(struct store *s, unsigned db)
{
    return elements_of(s, db)->tree.n_items > 0 ||
           elements_of(s, db)->trimmed.first != NULL;
}

/* The next delta deletes the old keys of both databases, and has all new
 * ones. */
void store_swap(struct store *s, unsigned a, unsigned b)
{
    struct store_db *x = &s->dbs[a], *y = &s->dbs[b];

    if (a == b) {
        return;
    }
    s->has_failed |= revision_swapped(s, a, b) != 0;
    if (s->in_trial) {
        trial_swap(s, a, b);
        return;
    }
    if (has_own_elements(s, a) || has_own_elements(s, b) ||
        !is_small(s, x->tree.n_items + y->tree.n_items,
                  SWAPPED_PART * (x->data_bytes + y->data_bytes))) {
        deleted_lose(s);
    }
    deleted_add_database(s, a, false);
    deleted_add_database(s, b, false);
    maps_swap(s, a, b);
    x->swapped_epoch = y->swapped_epoch = s->epoch;
    store_all_touched(s, a, true);
    store_all_touched(s, b, true);
}

static void shrink(struct store_scratch *scratch)
{
    if (scratch->capacity > SCRATCH_KEEP_BYTES) {
        free(scratch->data);
        *scratch = (struct store_scratch){NULL, 0};
    }
}

bool store_reclaim(struct store *s, size_t n)
{
    bool more = deleted_reclaim(s, n / RECLAIM_DELETED_SHARE + 1);

    shrink(&s->element_key);
    shrink(&s->order_key);
    /* Free the elements that LTRIM and XTRIM have removed. */
    more |= trimmed_reclaim(s, n);
    more |= elements_reclaim(s, n);
    return tree_garbage_free(&s->garbage, n) || more;
}

void store_reclaim_elements(struct store *s, size_t n)
{
    enum { STEP = 256 };

    while (n > 0) {
        uint64_t n_before = s->counts.n_elements, n_done;
        size_t step = n < STEP ? n : STEP;

        if (!trimmed_reclaim(s, step) && !elements_reclaim(s, step)) {
            return;
        }
        /* Can exceed STEP, because freeing one run frees many elements. */
        n_done = n_before - s->counts.n_elements;
        n_done = n_done > STEP ? n_done : STEP;
        n -= n < n_done ? n : (size_t)n_done;
        store_pace(s, (uint64_t)STEP * STORE_WORK_SEARCH);
    }
}

uint64_t store_count(const struct store *s)
{
    uint64_t n = 0;

    for (unsigned i = 0; i < STORE_DATABASES; i++) {
        n += s->dbs[i].tree.n_items;
    }
    return n;
}

uint64_t store_map_memory(const struct store *s, unsigned map)
{
    return s->dbs[map].tree.n_bytes + s->dbs[map].expiry.n_bytes;
}

uint64_t store_memory(const struct store *s)
{
    uint64_t n = s->garbage.n_bytes + s->trimmed_bytes;

    for (uint64_t left = s->used_maps; left != 0; left &= left - 1) {
        unsigned i = (unsigned)__builtin_ctzll(left);
        const struct store_db *db = &s->dbs[i];
        n += db->tree.n_bytes + db->expiry.n_bytes + db->deleted.n_bytes +
             db->unsaved.n_bytes + db->marks.n_bytes + db->order.n_bytes +
             db->dropped.n_bytes + db->movable.n_bytes + db->timed.n_bytes;
        if (s->view != NULL) {
            n += s->view->dbs[i].deleted.n_bytes;
        }
    }
    if (s->view != NULL) {
        n += store_view_memory(s->view);
    }
    return n;
}
