/* The keys that were deleted since the last saved view, for a view of changes.
 *
 * Also a key that was added in the same epoch is recorded: a delta is applied
 * to any state within its range, on other nodes and in backups.
 *
 * The keys take a limited amount of memory. Beyond it, and when large databases
 * are cleared or swapped (maps.c), the changes are not known until the next
 * complete view is saved. */
#include <assert.h>
#include <string.h>

#include "node/store/head.h"
#include "node/store/place.h"
#include "node/store/runs.h"
#include "util/err.h"

bool store_knows_changes(const struct store *s)
{
    return s->saved_epoch > 0 && s->saved_epoch >= s->known_epoch;
}

/* Keys in runs take little memory, but each is a record of the next delta. So
 * is each trimmed element, if the changes of this epoch are known. */
static uint64_t deleted_cost(const struct store *s)
{
    uint64_t n_trimmed = s->epoch >= s->known_epoch ? s->n_trimmed : 0;
    uint64_t as_items = (s->n_deleted + n_trimmed) * DELETED_KEY_BYTES;

    return s->deleted_bytes > as_items ? s->deleted_bytes : as_items;
}

bool store_has_many_deleted(const struct store *s)
{
    return deleted_cost(s) >= s->deleted_bytes_max / 2;
}

static void deleted_discard(struct store *s)
{
    for (unsigned i = 0; i < STORE_MAPS; i++) {
        tree_discard(&s->dbs[i].deleted, &s->garbage);
        tree_discard(&s->dbs[i].unsaved, &s->garbage);
    }
    s->deleted_bytes = s->n_deleted = 0;
}

void deleted_lose(struct store *s)
{
    s->known_epoch = s->epoch + 1;
    deleted_discard(s);
}

void deleted_check_limit(struct store *s)
{
    if (deleted_cost(s) > s->deleted_bytes_max) {
        deleted_lose(s);
    }
}

static int insert_key(struct store *s, struct store_db *db, struct bytes key)
{
    static const struct bytes none = {NULL, 0};
    struct store_item *item;

    if (db >= &s->dbs[STORE_ELEMENTS] && runs_may_span(key)) {
        return runs_add_key(s, &db->deleted, key);
    }
    if (tree_find(&db->deleted, key, 0) != NULL) {
        return 0;
    }
    item = store_item_new(key, none, STORE_DELETED, 0, s->epoch);
    if (item != NULL && tree_insert(&db->deleted, item) != 0) {
        store_item_unref(item);
        item = NULL;
    }
    return item != NULL ? 0 : ERR_NOMEM;
}

/* Count the keys that were added to a tree since `before`. If that failed, or
 * the limit was reached, the changes are no longer known. */
static void count_added(struct store *s, const struct tree *before,
                        const struct tree *now, bool has_failed)
{
    if (has_failed) {
        deleted_lose(s);
        return;
    }
    s->deleted_bytes += now->n_bytes - before->n_bytes;
    s->n_deleted += now->n_items - before->n_items;
}

/* Add a key, or if run is not NULL the keys of n of its elements. */
static void deleted_insert(struct store *s, struct store_db *db,
                           struct bytes key, struct store_item *run, unsigned i,
                           unsigned n)
{
    struct tree before = db->deleted;
    bool has_failed = deleted_cost(s) >= s->deleted_bytes_max ||
                      (run != NULL ? runs_add_keys(s, &db->deleted, run, i, n)
                                   : insert_key(s, db, key)) != 0;

    store_use(s, db);
    count_added(s, &before, &db->deleted, has_failed);
}

static bool is_recording(const struct store *s)
{
    return s->epoch >= s->known_epoch && !s->in_trial;
}

void deleted_add(struct store *s, struct store_db *db,
                 const struct store_item *item)
{
    if (is_recording(s)) {
        deleted_insert(s, db, store_item_key(item), NULL, 0, 0);
    }
}

void deleted_add_run(struct store *s, struct store_db *db,
                     struct store_item *run, unsigned i, unsigned n)
{
    if (is_recording(s)) {
        deleted_insert(s, db, store_item_key(run), run, i, n);
    }
}

void deleted_add_runs(struct store *s, struct store_db *db,
                      struct store_item *const *runs, unsigned n)
{
    if (is_recording(s)) {
        struct tree before = db->deleted;
        bool has_failed = deleted_cost(s) >= s->deleted_bytes_max ||
                          runs_add_whole(s, &db->deleted, runs, n) != 0;

        count_added(s, &before, &db->deleted, has_failed);
    }
}

void deleted_add_database(struct store *s, unsigned db, bool with_elements)
{
    const struct store_item *item;
    struct tree_iter it;

    tree_seek(&it, &s->dbs[db].tree, NULL, false);
    while (is_recording(s) && (item = tree_next(&it)) != NULL) {
        uint8_t id[sizeof(uint64_t)];
        struct head head;

        if (with_elements &&
            head_decode(store_item_type(item), store_item_value(item), &head)) {
            place_put_number(id, head.id);
            deleted_insert(s, &s->dbs[head_map(db, head.id)],
                           (struct bytes){id, sizeof id}, NULL, 0, 0);
        }
        deleted_add(s, &s->dbs[db], item);
        store_pace(s, STORE_WORK_SEARCH +
                          store_item_key(item).size / STORE_WORK_BYTES);
    }
}

void deleted_begin(struct store *s, struct store_view *v)
{
    for (unsigned i = 0; i < STORE_MAPS; i++) {
        v->dbs[i].deleted = s->dbs[i].deleted;
        memset(&s->dbs[i].deleted, 0, sizeof s->dbs[i].deleted);
    }
    s->deleted_bytes = s->n_deleted = 0;
}

void deleted_return(struct store *s, struct store_view *v)
{
    s->deleted_bytes = s->n_deleted = 0;
    for (unsigned i = 0; i < STORE_MAPS && store_knows_changes(s); i++) {
        struct store_db *db = &s->dbs[i];
        struct tree *keys = &v->dbs[i].deleted;
        assert(db->unsaved.root == NULL);
        /* The smaller tree is added to the larger one. */
        if (keys->n_items < db->deleted.n_items) {
            db->unsaved = *keys;
        } else {
            db->unsaved = db->deleted;
            db->deleted = *keys;
        }
        s->deleted_bytes += db->deleted.n_bytes;
        s->n_deleted += db->deleted.n_items;
        memset(keys, 0, sizeof *keys);
    }
}

bool deleted_reclaim(struct store *s, size_t n)
{
    for (unsigned i = 0; i < STORE_MAPS; i++) {
        struct store_db *db = &s->dbs[i];
        struct store_item *first;
        while ((first = tree_first(&db->unsaved)) != NULL) {
            if (n == 0) {
                return true;
            }
            n -= n < item_weight(first) ? n : item_weight(first);
            (void)tree_remove(&db->unsaved, store_item_key(first));
            deleted_insert(s, db, store_item_key(first),
                           item_is_run(first) ? first : NULL, 0,
                           item_weight(first));
            store_item_unref(first);
        }
    }
    return false;
}
