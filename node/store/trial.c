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
 * the epochs in the tree. */
#include <assert.h>

#include "node/store/elements.h"
#include "util/err.h"

enum { FREE_STEP = 256 };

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
    return 0;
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
    s->in_trial = s->is_undoing = s->keeps_elements = false;
    s->counts = s->counts_before_trial;
    return rc;
}
