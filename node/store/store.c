/* Setting and deleting keys, with the counts, the hash and the notifications
 * that belong to each change. */
#include "node/store/store.h"

#include <assert.h>
#include <stdlib.h>

#include "node/store/internal.h"
#include "util/err.h"

enum {
    DELETED_BYTES_MAX = 64 * 1024 * 1024,
    /* Adding a deleted key again takes longer than freeing an item. */
    RECLAIM_DELETED_SHARE = 8
};

int store_new(struct store **out)
{
    struct store *s = calloc(1, sizeof *s);

    if (s == NULL) {
        return ERR_NOMEM;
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
        expiry_index_clear(s, &s->dbs[i]);
    }
    mark_free_old(s);
    deleted_lose(s);
    while (tree_garbage_free(&s->garbage, SIZE_MAX)) {
    }
    free(s);
}

/* Except for database 0, the sums are hashed with the number of the database,
 * so that a key in the wrong one changes the result. */
struct checksum128 store_digest_hash(const struct store_digest *d)
{
    struct checksum128 sum = d->dbs[0];

    for (unsigned i = 1; i < STORE_MAPS; i++) {
        uint8_t encoded[16];
        struct byte_writer w = byte_writer(encoded, sizeof encoded);
        byte_put_u64(&w, d->dbs[i].low);
        byte_put_u64(&w, d->dbs[i].high);
        if ((d->dbs[i].low | d->dbs[i].high) != 0) { /* else empty */
            hash_add(&sum, checksum128(encoded, sizeof encoded, i));
        }
    }
    return sum;
}

/* Release 0.1 had only database 0. */
static int add_old_hash(struct store_digest *d, unsigned db,
                        const struct store_item *item)
{
    struct checksum128 old;

    if (db != 0 || !store_item_is_large(item)) {
        return 0;
    }
    if (store_item_old_hash(item, &old) != 0) {
        return ERR_NOMEM;
    }
    hash_add(&d->to_old, old);
    hash_subtract(&d->to_old, store_item_hash(item));
    return 0;
}

int store_digest_check(const struct store_digest *d,
                       struct checksum128 recorded)
{
    struct checksum128 hash = store_digest_hash(d);
    struct checksum128 old = hash;

    hash_add(&old, d->to_old);
    return checksum128_equal(hash, recorded) || checksum128_equal(old, recorded)
               ? 0
               : ERR_CORRUPT;
}

int store_digest_add(struct store_digest *d, unsigned db, struct bytes key,
                     struct bytes value, uint8_t type, uint64_t expire_ms)
{
    struct store_item *item = store_item_new(key, value, type, expire_ms, 0);
    int rc;

    if (item == NULL) {
        return ERR_NOMEM;
    }
    hash_add(&d->dbs[db], store_item_hash(item));
    rc = add_old_hash(d, db, item);
    store_item_unref(item);
    return rc;
}

struct checksum128 store_hash(const struct store *s)
{
    struct store_digest d;

    for (unsigned i = 0; i < STORE_MAPS; i++) {
        d.dbs[i] = s->dbs[i].hash;
    }
    return store_digest_hash(&d);
}

int store_check_hash(struct store *s, struct checksum128 recorded)
{
    struct store_digest d = {.dbs = {store_hash(s)}};
    struct store_item *item;
    struct tree_iter it;

    if (store_digest_check(&d, recorded) == 0) {
        return 0;
    }
    tree_seek(&it, &s->dbs[0].tree, NULL, false);
    while ((item = tree_next(&it)) != NULL) {
        if (add_old_hash(&d, 0, item) != 0) {
            return ERR_NOMEM;
        }
    }
    return store_digest_check(&d, recorded);
}

/* ---- items ---- */

struct store_item *store_get(struct store *s, unsigned db, struct bytes key)
{
    struct store_item **slot = tree_find(&s->dbs[db].tree, key, 0);

    return slot != NULL ? *slot : NULL;
}

struct store_item *store_random(struct store *s, unsigned db, uint64_t *random)
{
    return tree_random(&s->dbs[db].tree, random);
}

void store_on_touch(struct store *s, store_touch_cb cb, void *ctx)
{
    s->touch = cb;
    s->touch_ctx = ctx;
}

static void store_touched(const struct store *s, const struct store_db *db,
                          struct bytes key, bool present)
{
    if (s->touch != NULL) {
        s->touch(s->touch_ctx, (unsigned)(db - s->dbs), &key, present);
    }
}

static uint64_t data_bytes(const struct store_item *item)
{
    return store_item_key(item).size + store_item_value(item).size;
}

void store_get_counts(const struct store *s, struct store_counts *out)
{
    *out = s->counts;
    out->deleted_bytes = s->deleted_bytes;
}

/* Add a difference, which may be negative, mod 2^64. */
static void count_data(struct store *s, struct store_db *db, uint64_t n_bytes)
{
    s->counts.data_bytes += n_bytes;
    db->data_bytes += n_bytes;
}

/* before: data_bytes of the item before its change. */
static void count_item(struct store *s, struct store_db *db,
                       const struct store_item *item, uint64_t before)
{
    uint64_t n_bytes = data_bytes(item);

    count_data(s, db, n_bytes - before);
    if (n_bytes > s->counts.item_bytes_max) {
        s->counts.item_bytes_max = n_bytes;
    }
}

/* See store_view_aside. */
static struct tree *store_aside(const struct store *s,
                                const struct store_db *db,
                                const struct store_item *item)
{
    return s->view != NULL ? store_view_aside(s->view, db, item) : NULL;
}

static struct store_item *new_item(const struct store *s, struct bytes key,
                                   struct bytes value, uint8_t type,
                                   uint64_t expire_ms, uint32_t epoch)
{
    return s->source != NULL
               ? store_item_copy(key, s->source, expire_ms, epoch)
               : store_item_new(key, value, type, expire_ms, epoch);
}

/* Replace the value of an existing key, but not its entry in the expiry index.
 */
static int replace_item(struct store *s, struct store_db *db,
                        struct store_item **slot, struct bytes value,
                        uint8_t type, uint64_t expire_ms)
{
    struct store_item *old = *slot;
    struct tree *aside = store_aside(s, db, old);
    struct checksum128 old_hash = store_item_hash(old);
    struct store_item *item;
    int rc;

    if (aside == NULL && !store_item_shared(old) &&
        (s->source == NULL || s->source == old) &&
        store_item_overwrite(old, value, type, expire_ms)) {
        old->epoch = s->epoch;
        hash_subtract(&db->hash, old_hash);
        hash_add(&db->hash, store_item_hash(old));
        return 0;
    }
    item = new_item(s, store_item_key(old), value, type, expire_ms, s->epoch);
    if (item == NULL) {
        return ERR_NOMEM;
    }
    if (aside != NULL) {
        rc = tree_insert(aside, old);
        if (rc != 0) {
            store_item_unref(item);
            return rc;
        }
    }
    tree_swap(&db->tree, slot, item);
    hash_subtract(&db->hash, old_hash);
    hash_add(&db->hash, store_item_hash(item));
    if (aside == NULL) {
        tree_release(old, &s->garbage);
    }
    return 0;
}

static int store_replace(struct store *s, struct store_db *db,
                         struct store_item **slot, struct bytes value,
                         uint8_t type, uint64_t expire_ms)
{
    uint64_t before_ms = store_item_expire_ms(*slot);
    int rc;

    if (before_ms == expire_ms) {
        return replace_item(s, db, slot, value, type, expire_ms);
    }
    rc = expiry_index_add(s, db, store_item_key(*slot), expire_ms);
    if (rc != 0) {
        return rc;
    }
    rc = replace_item(s, db, slot, value, type, expire_ms);
    expiry_index_remove(s, db, store_item_key(*slot),
                        rc == 0 ? before_ms : expire_ms);
    return rc;
}

static int store_add(struct store *s, struct store_db *db, struct bytes key,
                     struct bytes value, uint8_t type, uint64_t expire_ms)
{
    struct store_item *item =
        new_item(s, key, value, type, expire_ms, s->epoch);
    int rc;

    if (item == NULL) {
        return ERR_NOMEM;
    }
    rc = expiry_index_add(s, db, key, expire_ms);
    if (rc != 0) {
        goto err_item;
    }
    rc = mark_add(s, db, key);
    if (rc != 0) {
        goto err_expiry;
    }
    rc = tree_insert(&db->tree, item);
    if (rc != 0) {
        goto err_mark;
    }
    hash_add(&db->hash, store_item_hash(item));
    s->counts.n_added++;
    count_item(s, db, item, 0);
    store_touched(s, db, store_item_key(item), true);
    return 0;

err_mark:
    mark_remove(s, db, key);
err_expiry:
    expiry_index_remove(s, db, key, expire_ms);
err_item:
    store_item_unref(item);
    return rc;
}

int store_insert(struct store *s, unsigned db, struct bytes key,
                 struct bytes value, uint8_t type, uint64_t expire_ms)
{
    if (key.size > STORE_KEY_MAX || value.size > STORE_OLD_VALUE_MAX) {
        return ERR_TOOBIG;
    }
    return store_add(s, &s->dbs[db], key, value, type, expire_ms);
}

int store_set(struct store *s, unsigned number, struct bytes key,
              struct bytes value, uint8_t type, uint64_t expire_ms)
{
    struct store_db *db = &s->dbs[number];
    struct store_item **slot;

    if (key.size > STORE_KEY_MAX || value.size > STORE_OLD_VALUE_MAX) {
        return ERR_TOOBIG;
    }
    slot = tree_find(&db->tree, key, s->epoch);
    if (slot != NULL) {
        uint64_t before = data_bytes(*slot);
        int rc = store_replace(s, db, slot, value, type, expire_ms);
        if (rc == 0) {
            s->counts.n_replaced++;
            count_item(s, db, *slot, before);
            store_touched(s, db, store_item_key(*slot), true);
        }
        return rc;
    }
    return store_add(s, db, key, value, type, expire_ms);
}

int store_copy(struct store *s, unsigned db, struct bytes key,
               const struct store_item *from, uint64_t expire_ms)
{
    int rc;

    s->source = from;
    rc = store_set(s, db, key, store_item_value(from), store_item_type(from),
                   expire_ms);
    s->source = NULL;
    return rc;
}

int store_write(struct store *s, unsigned number, struct bytes key,
                uint64_t offset, struct bytes part)
{
    struct store_db *db = &s->dbs[number];
    struct store_item **slot = tree_find(&db->tree, key, s->epoch);
    struct checksum128 old_hash;
    uint64_t n_data, n_allocated;
    int rc;

    assert(slot != NULL && store_item_is_large(*slot));
    if (offset > STORE_OLD_VALUE_MAX ||
        part.size > STORE_OLD_VALUE_MAX - offset) {
        return ERR_TOOBIG;
    }
    if (store_aside(s, db, *slot) != NULL || store_item_shared(*slot)) {
        rc = store_copy(s, number, key, *slot, store_item_expire_ms(*slot));
        if (rc != 0) {
            return rc;
        }
    }
    old_hash = store_item_hash(*slot);
    n_data = data_bytes(*slot);
    n_allocated = store_item_bytes(*slot);
    rc = store_item_write(*slot, offset, part);
    if (rc != 0) {
        return rc;
    }
    (*slot)->epoch = s->epoch;
    hash_subtract(&db->hash, old_hash);
    hash_add(&db->hash, store_item_hash(*slot));
    db->tree.n_bytes += store_item_bytes(*slot) - n_allocated;
    s->counts.n_replaced++;
    count_item(s, db, *slot, n_data);
    store_touched(s, db, store_item_key(*slot), true);
    return 0;
}

int store_delete(struct store *s, unsigned number, struct bytes key)
{
    struct store_db *db = &s->dbs[number];
    struct store_item **slot = tree_find(&db->tree, key, 0);
    struct store_item *item;
    struct tree *aside;
    int rc;

    if (slot == NULL) {
        return ERR_NOTFOUND;
    }
    aside = store_aside(s, db, *slot);
    if (aside != NULL) {
        rc = tree_insert(aside, *slot);
        if (rc != 0) {
            return rc;
        }
    }
    mark_remove(s, db, key);
    expiry_index_remove(s, db, key, store_item_expire_ms(*slot));
    /* key may belong to the item, so the item is released last. */
    item = tree_remove(&db->tree, key);
    deleted_add(s, db, item);
    hash_subtract(&db->hash, store_item_hash(item));
    s->counts.n_replaced++;
    count_data(s, db, 0 - data_bytes(item));
    store_touched(s, db, store_item_key(item), false);
    if (aside == NULL) {
        tree_release(item, &s->garbage);
    }
    return 0;
}

/* The callback may end the notifications. */
static void store_all_touched(const struct store *s, unsigned db, bool present)
{
    if (s->touch != NULL) {
        s->touch(s->touch_ctx, db, NULL, present);
    }
}

static void clear_db(struct store *s, unsigned number)
{
    struct store_db *db = &s->dbs[number];

    store_all_touched(s, number, false);
    db->hash.low = 0;
    db->hash.high = 0;
    count_data(s, db, 0 - db->data_bytes);
    if (db->tree.n_items > 0) {
        deleted_lose(s);
    }
    expiry_index_clear(s, db);
    tree_discard(&db->marks, &s->garbage);
    if (s->view == NULL || !store_view_detach(s->view, db)) {
        tree_discard(&db->tree, &s->garbage);
    }
}

void store_clear(struct store *s, unsigned db)
{
    s->counts.n_replaced += s->dbs[db].tree.n_items;
    clear_db(s, db);
    s->counts.n_cleared += store_count(s) == 0;
}

void store_clear_all(struct store *s)
{
    for (unsigned i = 0; i < STORE_DATABASES; i++) {
        clear_db(s, i);
    }
    s->counts.n_cleared++;
}

void store_swap(struct store *s, unsigned a, unsigned b)
{
    struct store_db db = s->dbs[a];

    if (a == b) {
        return;
    }
    s->dbs[a] = s->dbs[b];
    s->dbs[b] = db;
    deleted_lose(s);
    store_all_touched(s, a, true);
    store_all_touched(s, b, true);
}

bool store_reclaim(struct store *s, size_t n)
{
    bool more = deleted_reclaim(s, n / RECLAIM_DELETED_SHARE + 1);

    return tree_garbage_free(&s->garbage, n) || more;
}

uint64_t store_count(const struct store *s)
{
    uint64_t n = 0;

    for (unsigned i = 0; i < STORE_DATABASES; i++) {
        n += s->dbs[i].tree.n_items;
    }
    return n;
}

bool store_has_old_values(const struct store *s)
{
    return s->counts.item_bytes_max > STORE_KEY_MAX + STORE_VALUE_MAX;
}

uint64_t store_memory(const struct store *s)
{
    uint64_t n = s->garbage.n_bytes;

    for (unsigned i = 0; i < STORE_MAPS; i++) {
        const struct store_db *db = &s->dbs[i];
        n += db->tree.n_bytes + db->expiry.n_bytes + db->deleted.n_bytes +
             db->unsaved.n_bytes + db->marks.n_bytes;
        if (s->view != NULL) {
            n += s->view->dbs[i].deleted.n_bytes;
        }
    }
    if (s->view != NULL) {
        n += store_view_memory(s->view);
    }
    return n;
}

void store_visit(struct store *s, unsigned db, struct bytes after,
                 store_visit_cb cb, void *ctx)
{
    struct tree_iter it;
    struct store_item *item;

    tree_seek(&it, &s->dbs[db].tree, after.data != NULL ? &after : NULL, false);
    while ((item = tree_next(&it)) != NULL) {
        if (!cb(ctx, item)) {
            return;
        }
    }
}

static void check_db(const struct store_db *db)
{
    struct checksum128 sum = {0, 0};
    struct tree_iter it;
    struct store_item *item;
    uint64_t n_bytes = 0;
    uint64_t n_marks = 0;

    tree_check(&db->tree);
    tree_check(&db->marks);
    tree_check(&db->deleted);
    tree_check(&db->unsaved);
    expiry_index_check(db);
    tree_seek(&it, &db->tree, NULL, false);
    while ((item = tree_next(&it)) != NULL) {
        hash_add(&sum, store_item_hash(item));
        n_bytes += data_bytes(item);
        n_marks += store_mark_number(store_item_key(item)) != 0;
    }
    assert(n_marks == db->marks.n_items);
    assert(sum.low == db->hash.low && sum.high == db->hash.high);
    assert(n_bytes == db->data_bytes);
}

void store_check(const struct store *s)
{
    for (unsigned i = 0; i < STORE_MAPS; i++) {
        check_db(&s->dbs[i]);
        if (s->view != NULL) {
            tree_check(&s->view->dbs[i].base);
            tree_check(&s->view->dbs[i].aside);
        }
    }
}
