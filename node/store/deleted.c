/* The keys that were deleted since the last saved view, for a view of changes.
 *
 * Also a key that was added in the same epoch is recorded: a delta is applied
 * to any state within its range, on other nodes and in backups.
 *
 * The keys take a limited amount of memory. Beyond it, and when databases are
 * cleared or swapped, the changes are not known until the next complete view is
 * saved. */
#include <assert.h>
#include <string.h>

#include "node/store/internal.h"

bool store_knows_changes(const struct store *s)
{
    return s->saved_epoch > 0 && s->saved_epoch >= s->known_epoch;
}

bool store_has_many_deleted(const struct store *s)
{
    return s->deleted_bytes >= s->deleted_bytes_max / 2;
}

static void deleted_discard(struct store *s)
{
    for (unsigned i = 0; i < STORE_MAPS; i++) {
        tree_discard(&s->dbs[i].deleted, &s->garbage);
        tree_discard(&s->dbs[i].unsaved, &s->garbage);
    }
    s->deleted_bytes = 0;
}

void deleted_lose(struct store *s)
{
    s->known_epoch = s->epoch + 1;
    deleted_discard(s);
}

/* Takes ownership of the item. */
static void deleted_insert(struct store *s, struct store_db *db,
                           struct store_item *item)
{
    uint64_t before = db->deleted.n_bytes;

    if (tree_find(&db->deleted, store_item_key(item), 0) != NULL) {
        store_item_unref(item);
    } else if (s->deleted_bytes >= s->deleted_bytes_max ||
               tree_insert(&db->deleted, item) != 0) {
        store_item_unref(item);
        deleted_lose(s);
    } else {
        s->deleted_bytes += db->deleted.n_bytes - before;
    }
}

void deleted_add(struct store *s, struct store_db *db,
                 const struct store_item *item)
{
    static const struct bytes none = {NULL, 0};
    struct store_item *key;

    if (s->epoch < s->known_epoch || s->in_trial) {
        return;
    }
    key =
        store_item_new(store_item_key(item), none, STORE_DELETED, 0, s->epoch);
    if (key != NULL) {
        deleted_insert(s, db, key);
    } else {
        deleted_lose(s);
    }
}

void deleted_begin(struct store *s, struct store_view *v)
{
    for (unsigned i = 0; i < STORE_MAPS; i++) {
        v->dbs[i].deleted = s->dbs[i].deleted;
        memset(&s->dbs[i].deleted, 0, sizeof s->dbs[i].deleted);
    }
    s->deleted_bytes = 0;
}

/* The databases have the numbers of the opening, or the changes are lost. */
void deleted_return(struct store *s, struct store_view *v)
{
    s->deleted_bytes = 0;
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
            n--;
            deleted_insert(s, db,
                           tree_remove(&db->unsaved, store_item_key(first)));
        }
    }
    return false;
}
