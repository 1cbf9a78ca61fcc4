/* Undoes the changes of a trial, in which the leader runs a request only to
 * learn what it would write.
 *
 * Before the first change of a key, its item is added to the tree `saved` of
 * its map. That reference keeps the item from being changed in place. A key
 * that did not exist, and the id of a collection that the trial deletes, are
 * saved as items of the type STORE_DELETED. A run (run.h) is saved as one item.
 *
 * The undo deletes the current item of each saved key and inserts the saved
 * item. These are ordinary changes, so they also restore indexes, hashes and
 * the epochs in the tree.
 *
 * A copy of a large string (value.h) would cost its size. So a trial changes
 * the value in place, unless anything but the saved item shares it, and keeps
 * the bytes that it overwrites. Such an item is invalid until the undo has put
 * them back, and so it is inserted last: the hashes of the trial's own items
 * must stay as they are until those are deleted. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/store/elements.h"
#include "node/store/large.h"
#include "util/array.h"
#include "util/err.h"
#include "util/number.h"

enum {
    FREE_STEP = 256,
    /* Once the patches would take 1/PATCH_SHARE of a value, it is copied. */
    PATCH_SHARE = 4,
    KEPT_REFS = 2,   /* of an item that only `saved` and `kept` hold */
    PATCHED_REFS = 2 /* of a value: that item, and the one that is written */
};

/* The large value of a saved item. */
struct kept_value {
    struct store_item *item; /* a reference */
    struct store_db *db;     /* set by the undo */
    struct checksum128 hash; /* of the value before the trial */
    uint8_t *patches;        /* oldest first: the old bytes, a struct patch */
    size_t size, capacity;
};

struct patch {
    uint32_t offset, size;
};

void store_trial_begin(struct store *s)
{
    assert(!s->in_trial);
    s->in_trial = true;
    s->counts_before_trial = s->counts;
    for (unsigned i = 0; i < STORE_DATABASES; i++) {
        s->numbers_before_trial[i] = (uint8_t)i;
    }
}

bool store_in_trial(const struct store *s)
{
    return s->in_trial;
}

/* Errors: ERR_NOMEM. */
static int keep_value(struct store *s, struct store_item *item)
{
    struct value *v = item_get_large(item);

    if (v->kept != 0) { /* two saved items share it, so it is never patched */
        return 0;
    }
    if (array_reserve(&s->kept, &s->kept_capacity, s->n_kept + 1,
                      sizeof *s->kept) != 0) {
        return ERR_NOMEM;
    }
    s->kept[s->n_kept++] =
        (struct kept_value){.item = store_item_ref(item), .hash = v->hash};
    v->kept = (uint32_t)s->n_kept;
    return 0;
}

/* Of the value of any item; NULL if it is not kept. */
static struct kept_value *kept_of(const struct store *s,
                                  const struct store_item *item)
{
    uint32_t number =
        store_item_is_large(item) ? item_get_large(item)->kept : 0;

    return number != 0 ? &s->kept[number - 1] : NULL;
}

int trial_save(struct store *s, struct store_db *db, struct bytes key,
               struct store_item *item)
{
    static const struct bytes none = {NULL, 0};

    if (s->is_undoing || tree_find(&db->saved, key, 0) != NULL) {
        return 0;
    }
    item = item != NULL ? store_item_ref(item)
                        : store_item_new(key, none, STORE_DELETED, 0, 0);
    if (item == NULL) {
        return ERR_NOMEM;
    }
    if (tree_insert(&db->saved, item) != 0) {
        store_item_unref(item);
        return ERR_NOMEM;
    }
    store_use(s, db);
    return db < &s->dbs[STORE_DATABASES] && store_item_is_large(item)
               ? keep_value(s, item)
               : 0;
}

/* Keep what a write overwrites. False: the write must go to a copy. */
static bool add_patch(struct kept_value *k, size_t offset, size_t size)
{
    struct bytes old = store_item_value(k->item);
    struct patch p = {(uint32_t)offset, 0};
    size_t end;

    if (offset >= old.size) {
        return true;
    }
    p.size = (uint32_t)number_min(size, old.size - offset);
    end = k->size + p.size + sizeof p;
    if (end > old.size / PATCH_SHARE ||
        array_reserve(&k->patches, &k->capacity, end, 1) != 0) {
        return false;
    }
    memcpy(k->patches + k->size, old.data + offset, p.size);
    memcpy(k->patches + k->size + p.size, &p, sizeof p);
    k->size = end;
    return true;
}

int trial_write(struct store *s, struct store_item *item, size_t offset,
                struct bytes part)
{
    struct kept_value *k = kept_of(s, item);
    bool is_patched = k != NULL && store_item_refs(k->item) == KEPT_REFS &&
                      value_refs(item_get_large(item)) == PATCHED_REFS &&
                      add_patch(k, offset, part.size);

    return large_write(s, item, offset, part, is_patched ? PATCHED_REFS : 1);
}

int trial_clear(struct store *s, struct store_db *db)
{
    int rc = 0;

    while (rc == 0 && db->tree.n_items > 0) {
        struct tree_iter it;

        store_pace(s, 2 * STORE_WORK_SEARCH);
        tree_seek(&it, &db->tree, NULL, false);
        rc = store_take(s, db, tree_next(&it));
    }
    return rc;
}

void trial_swap(struct store *s, unsigned a, unsigned b)
{
    uint8_t *numbers = s->numbers_before_trial, number = numbers[a];

    numbers[a] = numbers[b];
    numbers[b] = number;
    maps_swap(s, a, b);
}

static int undo_item(struct store *s, struct store_db *db,
                     struct store_item *saved)
{
    bool has_elements = db >= elements_of(s, 0);
    struct bytes key = store_item_key(saved);
    struct kept_value *k = kept_of(s, saved);
    int rc;

    if (has_elements && key.size == ELEMENTS_ID_SIZE) {
        elements_undrop(db, key);
        return 0;
    }
    rc = has_elements ? elements_delete_item(s, db, key)
                      : store_delete(s, (unsigned)(db - s->dbs), key);
    rc = rc == ERR_NOTFOUND ? 0 : rc;
    if (rc != 0 || store_item_type(saved) == STORE_DELETED) {
        return rc;
    }
    if (k != NULL && k->item == saved) {
        k->db = db;
        return 0;
    }
    return has_elements ? elements_restore(s, db, saved)
                        : store_restore(s, db, saved);
}

static int undo_map(struct store *s, struct store_db *db)
{
    struct tree_garbage garbage = {NULL, 0, 0};
    struct store_item *saved;
    struct tree_iter it;
    int rc = 0;

    tree_seek(&it, &db->saved, NULL, false);
    while (rc == 0 && (saved = tree_next(&it)) != NULL) {
        store_pace(s, 2 * STORE_WORK_SEARCH +
                          store_item_bytes(saved) / STORE_WORK_BYTES);
        rc = undo_item(s, db, saved);
    }
    tree_discard(&db->saved, &garbage);
    while (tree_garbage_free(&garbage, FREE_STEP)) {
        store_pace(s, FREE_STEP);
    }
    return rc;
}

static void undo_patches(struct store *s, struct kept_value *k)
{
    struct value *v = item_get_large(k->item);
    struct patch p;

    while (k->size > 0) {
        memcpy(&p, k->patches + k->size - sizeof p, sizeof p);
        k->size -= sizeof p + p.size;
        memcpy(v->data + p.offset, k->patches + k->size, p.size);
        store_pace(s, 1 + p.size / STORE_WORK_BYTES);
    }
    /* Another thread may read a value that was not changed. */
    if (!checksum128_equal(v->hash, k->hash)) {
        v->hash = k->hash;
    }
    v->kept = 0;
    free(k->patches);
}

/* rc: the result of the undo so far. Returns the new one. */
static int undo_values(struct store *s, int rc)
{
    for (size_t i = 0; i < s->n_kept; i++) {
        struct kept_value *k = &s->kept[i];

        store_pace(s, STORE_WORK_SEARCH);
        undo_patches(s, k);
        rc = rc == 0 ? store_restore(s, k->db, k->item) : rc;
        store_item_unref(k->item);
    }
    free(s->kept);
    s->kept = NULL;
    s->n_kept = s->kept_capacity = 0;
    return rc;
}

int store_trial_undo(struct store *s)
{
    int rc = 0;

    assert(s->in_trial);
    s->is_undoing = s->keeps_elements = true;
    for (unsigned i = 0; i < STORE_DATABASES; i++) {
        while (s->numbers_before_trial[i] != i) {
            trial_swap(s, i, s->numbers_before_trial[i]);
        }
    }
    for (uint64_t left = s->used_maps; left != 0; left &= left - 1) {
        struct store_db *db = &s->dbs[__builtin_ctzll(left)];
        if (db->saved.root != NULL && undo_map(s, db) != 0) {
            rc = ERR_NOMEM;
        }
    }
    rc = undo_values(s, rc);
    s->in_trial = s->is_undoing = s->keeps_elements = false;
    s->counts = s->counts_before_trial;
    return rc;
}
