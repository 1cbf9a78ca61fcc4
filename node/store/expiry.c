/* The index of keys that expire, ordered by (expiry, key).
 *
 * An entry is added before the change that it belongs to, and removed after it,
 * because only adding can fail. */
#include <assert.h>

#include "node/store/internal.h"
#include "util/err.h"

int expiry_index_add(struct store *s, struct store_db *db, struct bytes key,
                     uint64_t expire_ms)
{
    int rc = expire_ms != 0 ? index_add(s, &db->expiry, key, expire_ms) : 0;

    if (rc != 0) {
        return rc;
    }
    db->expiry_sum += expire_ms;
    return 0;
}

void expiry_index_remove(struct store *s, struct store_db *db, struct bytes key,
                         uint64_t expire_ms)
{
    if (expire_ms == 0) {
        return;
    }
    store_item_unref(index_take(s, &db->expiry, key, expire_ms));
    db->expiry_sum -= expire_ms;
}

void expiry_index_clear(struct store *s, struct store_db *db)
{
    tree_discard(&db->expiry, &s->garbage);
    db->expiry_sum = 0;
}

/* The database with the earliest expiry, and its first entry; NULL if no key
 * expires. */
static struct store_item *index_first(const struct store *s, unsigned *db)
{
    struct store_item *first = NULL;

    for (unsigned i = store_is_copy(s) ? STORE_DATABASES : 0; i <= STORE_TOKENS;
         i++) {
        struct store_item *item = tree_first(&s->dbs[i].expiry);
        if (item != NULL && (first == NULL || index_item_number(item) <
                                                  index_item_number(first))) {
            first = item;
            *db = i;
        }
    }
    return first;
}

int store_expire(struct store *s, uint64_t now_ms, size_t n_max, size_t *n)
{
    return store_expire_each(s, now_ms, n_max, n, NULL, NULL);
}

int store_expire_each(struct store *s, uint64_t now_ms, size_t n_max, size_t *n,
                      store_expired_cb cb, void *ctx)
{
    struct store_item *first;
    unsigned db = 0;

    store_next_change(s);
    for (*n = 0; *n < n_max; (*n)++) {
        struct bytes key;
        int rc;
        store_pace(s, 1);
        first = index_first(s, &db);
        if (first == NULL || index_item_number(first) > now_ms) {
            break;
        }
        /* The key to delete belongs to the item of the index. */
        key = index_item_key(first);
        if (cb != NULL && db < STORE_DATABASES) {
            cb(ctx, db, key);
        }
        store_item_ref(first);
        s->change.is_expiry = true;
        rc = store_delete(s, db, key);
        s->change.is_expiry = false;
        store_item_unref(first);
        if (rc != 0) {
            return rc;
        }
    }
    return 0;
}

uint64_t store_next_expiry(const struct store *s)
{
    unsigned db;
    const struct store_item *first = index_first(s, &db);

    return first != NULL ? index_item_number(first) : 0;
}

void expiry_index_check(const struct store_db *db)
{
    struct tree_iter it;
    const struct store_item *item;
    uint64_t n = 0;
    uint64_t sum = 0;

    tree_check(&db->expiry);
    tree_seek(&it, &db->tree, NULL, false);
    while ((item = tree_next(&it)) != NULL) {
        n += store_item_expire_ms(item) != 0;
    }
    assert(n == db->expiry.n_items);
    tree_seek(&it, &db->expiry, NULL, false);
    while ((item = tree_next(&it)) != NULL) {
        struct store_item **slot =
            tree_find(&db->tree, index_item_key(item), 0);
        assert(slot != NULL);
        assert(store_item_expire_ms(*slot) == index_item_number(item));
        sum += index_item_number(item);
    }
    assert(sum == db->expiry_sum);
}
