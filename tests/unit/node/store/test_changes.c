/* A view of changes must turn the contents of the last saved view into those at
 * the time of opening, and must not show much more than what changed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "node/store/internal.h"
#include "tests/lib/store_check.h"
#include "util/err.h"
#include "tests/unit/node/store/store_model.h"

static struct bytes text(const char *s)
{
    return model_bytes(s, strlen(s));
}

static void set(struct store *s, const char *key, const char *value)
{
    assert_int_equal(store_set(s, 0, text(key), text(value), 0, 0), 0);
}

static void drop(struct store *s, const char *key)
{
    assert_int_equal(store_delete(s, 0, text(key)), 0);
}

static struct store_view *open_view(struct store *s, bool changes)
{
    struct store_view *v = NULL;

    assert_int_equal(store_view_open(s, changes, &v), 0);
    return v;
}

/* The items that are left as "key=value " and "key- ". */
static void assert_rest(struct store_view *v, const char *want)
{
    char got[256] = "";
    size_t at = 0;
    bool more = true;

    while (more) {
        unsigned db;
        struct store_item *item = NULL;
        struct bytes key, value;
        size_t n = 0;
        more = store_view_next(v, &db, &item, 1, 1, &n);
        if (n == 0) {
            continue;
        }
        key = store_item_key(item);
        value = store_item_value(item);
        at +=
            (size_t)snprintf(got + at, sizeof got - at, "%.*s%s%.*s ",
                             (int)key.size, (const char *)key.data,
                             store_item_type(item) == STORE_DELETED ? "-" : "=",
                             (int)value.size, (const char *)value.data);
        store_item_unref(item);
    }
    assert_string_equal(got, want);
}

static void assert_changes(struct store *s, const char *want, bool saved)
{
    struct store_view *v = open_view(s, true);

    assert_rest(v, want);
    store_view_close(v, saved);
    store_check(s);
}

/* a, b, c and d with the value 1, as the last saved contents. */
static struct store *saved_store(void)
{
    struct store *s = NULL;

    assert_int_equal(store_new(&s), 0);
    assert_false(store_knows_changes(s));
    set(s, "a", "1");
    set(s, "b", "1");
    set(s, "c", "1");
    set(s, "d", "1");
    store_set_saved(s);
    assert_true(store_knows_changes(s));
    return s;
}

static void test_store_changes_of_unchanged_store_are_empty(void **state)
{
    struct store *s = saved_store();

    (void)state;
    assert_changes(s, "", true);
    assert_changes(s, "", false);
    store_free(s);
}

static void test_store_changes_show_what_was_set_and_deleted(void **state)
{
    struct store *s = saved_store();

    (void)state;
    set(s, "a", "2"); /* in place */
    set(s, "b", "a value that needs another allocation");
    set(s, "b", "3");
    drop(s, "c");
    drop(s, "d");
    set(s, "d", "4");
    set(s, "e", "5");
    assert_changes(s, "a=2 b=3 c- d=4 e=5 ", true);
    assert_changes(s, "", true);
    store_free(s);
}

/* Another node may have a snapshot with the key. */
static void test_store_changes_show_keys_added_and_deleted(void **state)
{
    struct store *s = saved_store();

    (void)state;
    for (unsigned i = 0; i < 3; i++) {
        set(s, "new", "1");
        set(s, "new", "2");
        drop(s, "new");
    }
    assert_int_equal(s->dbs[0].deleted.n_items, 1);
    assert_changes(s, "new- ", true);
    store_free(s);
}

static void test_store_changes_show_a_write_into_a_large_value(void **state)
{
    static uint8_t large[STORE_ITEM_INLINE_MAX + 1];
    struct store *s = saved_store();
    struct store_view *v;
    struct store_item *item;
    unsigned db;
    size_t n;

    (void)state;
    assert_int_equal(
        store_set(s, 0, text("l"), model_bytes(large, sizeof large), 0, 0), 0);
    store_set_saved(s);
    assert_int_equal(store_write(s, 0, text("l"), 1, text("x")), 0);
    v = open_view(s, true);
    assert_false(store_view_next(v, &db, &item, 1, 1, &n) && n == 0);
    assert_int_equal(n, 1);
    assert_int_equal(store_item_value(item).data[1], 'x');
    store_item_unref(item);
    store_view_close(v, false);
    store_free(s);
}

static void test_store_changes_during_a_view_are_in_the_next(void **state)
{
    struct store *s = saved_store();
    struct store_view *v;

    (void)state;
    set(s, "a", "2");
    drop(s, "b");
    set(s, "n", "2");
    v = open_view(s, true);
    set(s, "a", "3");
    set(s, "b", "3");
    set(s, "c", "3");
    drop(s, "d");
    drop(s, "n");
    assert_rest(v, "a=2 b- n=2 ");
    store_view_close(v, true);
    assert_changes(s, "a=3 b=3 c=3 d- n- ", true);
    store_free(s);
}

static void test_store_changes_of_an_unsaved_view_are_shown_again(void **state)
{
    struct store *s = saved_store();
    struct store_view *v;

    (void)state;
    set(s, "a", "2");
    drop(s, "b");
    drop(s, "c");
    v = open_view(s, true);
    drop(s, "d");
    set(s, "c", "3");
    store_view_close(v, false);
    assert_int_equal(store_view_open(s, true, &v), ERR_BUSY);
    assert_false(store_reclaim(s, 100));
    assert_changes(s, "a=2 b- c=3 d- ", false);
    while (store_reclaim(s, 1)) {
    }
    assert_changes(s, "a=2 b- c=3 d- ", true);
    store_free(s);
}

/* Much data in another database make the first ones small. */
static void add_ballast(struct store *s, size_t size)
{
    static uint8_t zeros[8 * 1024 * 1024];

    assert_int_equal(store_set(s, STORE_DATABASES - 1, text("ballast"),
                               model_bytes(zeros, size), 0, 0),
                     0);
}

static struct store *small_store(void)
{
    struct store *s = saved_store();

    add_ballast(s, 1000);
    store_set_saved(s);
    return s;
}

static void test_store_changes_show_a_small_clear_as_deletions(void **state)
{
    struct store *s = small_store();
    struct store_view *v;

    (void)state;
    set(s, "a", "2");
    v = open_view(s, true);
    store_clear(s, 0);
    set(s, "b", "3");
    assert_rest(v, "a=2 ");
    store_view_close(v, true);
    assert_changes(s, "a- b=3 c- d- ", true);
    store_free(s);
}

static void test_store_changes_show_a_small_swap_once(void **state)
{
    struct store *s = small_store();

    (void)state;
    drop(s, "a");
    store_swap(s, 0, 1);
    assert_changes(s, "a- b- c- d- b=1 c=1 d=1 ", false);
    (void)store_reclaim(s, SIZE_MAX);
    assert_changes(s, "a- b- c- d- b=1 c=1 d=1 ", true);
    assert_changes(s, "", true);
    store_free(s);
}

static void test_store_changes_record_no_key_of_a_large_clear(void **state)
{
    enum { N_MAX = 100000 };

    (void)state;
    for (unsigned n = N_MAX; n <= N_MAX + 1; n++) {
        struct store *s = NULL;

        assert_int_equal(store_new(&s), 0);
        add_ballast(s, (size_t)(N_MAX + 1) * DELETED_KEY_BYTES);
        for (unsigned i = 0; i < n; i++) {
            assert_int_equal(
                store_set(s, 0, model_bytes(&i, sizeof i), text(""), 0, 0), 0);
        }
        store_set_saved(s);
        store_clear(s, 0);
        assert_int_equal(store_knows_changes(s), n == N_MAX);
        assert_int_equal(s->n_deleted, n == N_MAX ? n : 0);
        store_free(s);
    }
}

static void test_store_changes_are_unknown_after_clearing_most(void **state)
{
    struct store *s = saved_store();
    struct store_view *v = open_view(s, true);

    (void)state;
    store_clear(s, 0);
    assert_rest(v, "");
    store_view_close(v, true);
    assert_false(store_knows_changes(s));
    set(s, "x", "1");
    v = open_view(s, false);
    drop(s, "x");
    assert_rest(v, "x=1 ");
    store_view_close(v, true);
    assert_changes(s, "x- ", true);
    store_free(s);
}

static void test_store_changes_limit_the_memory_of_deleted_keys(void **state)
{
    struct store *s = saved_store();

    (void)state;
    s->deleted_bytes_max = 1;
    drop(s, "a");
    assert_true(store_knows_changes(s));
    drop(s, "b");
    assert_false(store_knows_changes(s));
    assert_int_equal(s->dbs[0].deleted.n_bytes, 0);
    store_free(s);
}

/* A view reads no more than the leaves with changes. */
static void test_store_changes_skip_the_rest_of_the_tree(void **state)
{
    enum { N = 100000 };
    struct store *s = NULL;
    struct store_item *items[8];
    struct store_view *v;
    char key[16];
    unsigned db;
    size_t n;

    (void)state;
    assert_int_equal(store_new(&s), 0);
    for (unsigned i = 0; i < N; i++) {
        (void)snprintf(key, sizeof key, "%06u", i);
        set(s, key, "1");
    }
    store_set_saved(s);
    set(s, "077777", "2");
    v = open_view(s, true);
    assert_true(store_view_next(v, &db, items, 8, SIZE_MAX, &n));
    assert_int_equal(n, 1);
    store_item_unref(items[0]);
    assert_false(store_view_next(v, &db, items, 8, SIZE_MAX, &n));
    assert_int_equal(n, 0);
    store_view_close(v, true);
    store_free(s);
}

static void test_store_changes_are_freed_by_clearing_no_key(void **state)
{
    struct store *s;

    (void)state;
    assert_int_equal(store_new(&s), 0);
    set(s, "a", "1");
    store_set_saved(s);
    drop(s, "a");
    assert_true(store_memory(s) > 0);
    store_clear_all(s);
    (void)store_reclaim(s, SIZE_MAX);
    assert_int_equal(store_memory(s), 0);
    assert_false(store_knows_changes(s));
    store_free(s);
}

static void test_store_changes_are_unknown_after_swapping_much(void **state)
{
    struct store *s = small_store();

    (void)state;
    add_ballast(s, 2000);
    assert_int_equal(
        store_copy(s, 0, text("half"), store_get(s, 15, text("ballast")), 0),
        0);
    store_clear(s, 1); /* empty */
    store_swap(s, 1, 2);
    assert_true(store_knows_changes(s));
    store_swap(s, 0, 1);
    assert_false(store_knows_changes(s));
    store_free(s);
}

/* ---- model ---- */

enum { RUN_DATABASES = 3 };

struct contents {
    struct model dbs[RUN_DATABASES];
};

struct run {
    struct store *store;
    struct contents now;
    struct contents frozen; /* when the view was opened */
    struct contents saved;  /* on disk */
    uint64_t random;
    unsigned n_keys;
    unsigned rarity; /* of a clear, and of a swap */
};

static void contents_clear(struct contents *c)
{
    for (unsigned i = 0; i < RUN_DATABASES; i++) {
        model_clear(&c->dbs[i]);
    }
}

static void contents_clone(struct contents *to, const struct contents *from)
{
    for (unsigned i = 0; i < RUN_DATABASES; i++) {
        model_clone(&to->dbs[i], &from->dbs[i]);
    }
}

static void run_change(struct run *r)
{
    uint8_t key_space[MODEL_KEY_MAX];
    uint8_t value_space[MODEL_VALUE_MAX];
    struct bytes key = model_key(&r->random, r->n_keys, key_space);
    uint64_t what = model_random(&r->random) % r->rarity;
    unsigned db = (unsigned)(model_random(&r->random) % RUN_DATABASES);
    struct model *m = &r->now.dbs[db];

    if (what == 0) {
        store_clear(r->store, db);
        model_clear(m);
    } else if (what == 1) {
        struct model first = r->now.dbs[0];
        r->now.dbs[0] = *m;
        *m = first;
        store_swap(r->store, 0, db);
    } else if (what < r->rarity * 11 / 20) {
        struct bytes value = model_value(&r->random, value_space);
        assert_int_equal(store_set(r->store, db, key, value, 0, 0), 0);
        model_set(m, key, value);
    } else {
        assert_int_equal(store_delete(r->store, db, key),
                         model_delete(m, key) ? 0 : ERR_NOTFOUND);
    }
}

/* Apply a slice to what is on disk. */
static bool run_slice(struct run *r, struct store_view *v,
                      struct contents *disk)
{
    struct store_item *items[64];
    size_t n_max = 1 + model_random(&r->random) % 64;
    unsigned db = 0;
    size_t n;
    bool more = store_view_next(v, &db, items, n_max, SIZE_MAX, &n);

    for (size_t i = 0; i < n; i++) {
        struct bytes key = store_item_key(items[i]);
        if (db >= RUN_DATABASES) {
            assert_true(bytes_is(key, "ballast"));
        } else if (store_item_type(items[i]) == STORE_DELETED) {
            (void)model_delete(&disk->dbs[db], key);
        } else {
            model_set(&disk->dbs[db], key, store_item_value(items[i]));
        }
        store_item_unref(items[i]);
    }
    return more;
}

static void assert_same(const struct model *a, const struct model *b)
{
    assert_int_equal(a->n, b->n);
    for (size_t i = 0; i < a->n; i++) {
        const struct model_pair *p = &a->pairs[i];
        const struct model_pair *q = &b->pairs[i];
        assert_int_equal(p->key_size, q->key_size);
        assert_int_equal(p->value_size, q->value_size);
        assert_memory_equal(p->key, q->key, p->key_size);
        assert_memory_equal(p->value, q->value, p->value_size);
    }
}

static void run_one_view(struct run *r)
{
    unsigned changes = (unsigned)(model_random(&r->random) % 100);
    bool fails = model_random(&r->random) % 3 == 0;
    bool only_changes = store_knows_changes(r->store);
    struct store_view *v = NULL;
    struct contents disk;
    bool more = true;

    while (store_view_open(r->store, only_changes, &v) == ERR_BUSY) {
        run_change(r);
        (void)store_reclaim(r->store, 100);
        only_changes = store_knows_changes(r->store);
    }
    memset(&disk, 0, sizeof disk);
    contents_clone(&r->frozen, &r->now);
    if (only_changes) {
        contents_clone(&disk, &r->saved);
    }
    while (more && !(fails && model_random(&r->random) % 8 == 0)) {
        more = run_slice(r, v, &disk);
        for (unsigned i = 0; i < changes; i++) {
            run_change(r);
        }
    }
    store_view_close(v, !more && !fails);
    for (unsigned i = 0; i < RUN_DATABASES && !more; i++) {
        assert_same(&disk.dbs[i], &r->frozen.dbs[i]);
    }
    if (!more && !fails) {
        contents_clear(&r->saved);
        r->saved = disk;
    } else {
        contents_clear(&disk);
    }
    contents_clear(&r->frozen);
    store_check(r->store);
}

/* Returns how many of 60 views have shown only changes. */
static unsigned run_views(unsigned n_keys, unsigned rarity, size_t ballast)
{
    struct run r = {.random = n_keys, .n_keys = n_keys, .rarity = rarity};
    unsigned n_deltas = 0;

    assert_int_equal(store_new(&r.store), 0);
    add_ballast(r.store, ballast);
    for (unsigned views = 0; views < 60; views++) {
        n_deltas += store_knows_changes(r.store);
        run_one_view(&r);
        for (unsigned i = 0; i < n_keys / 8; i++) {
            run_change(&r);
        }
    }
    contents_clear(&r.now);
    contents_clear(&r.saved);
    store_free(r.store);
    return n_deltas;
}

static void test_store_changes_random_match_the_model(void **state)
{
    static const unsigned universe[] = {10, 200, 3000, 20000};
    unsigned n_deltas = 0;

    (void)state;
    for (unsigned u = 0; u < 4; u++) {
        n_deltas += run_views(universe[u], 20000, 0);
    }
    assert_true(n_deltas > 60);
}

static void test_store_changes_of_small_databases_match_the_model(void **state)
{
    (void)state;
    for (unsigned n_keys = 10; n_keys < 2000; n_keys *= 2) {
        assert_true(run_views(n_keys, 20 + n_keys, 8000000) > 50);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_store_changes_of_unchanged_store_are_empty),
        cmocka_unit_test(test_store_changes_show_what_was_set_and_deleted),
        cmocka_unit_test(test_store_changes_show_keys_added_and_deleted),
        cmocka_unit_test(test_store_changes_show_a_write_into_a_large_value),
        cmocka_unit_test(test_store_changes_during_a_view_are_in_the_next),
        cmocka_unit_test(test_store_changes_of_an_unsaved_view_are_shown_again),
        cmocka_unit_test(test_store_changes_show_a_small_clear_as_deletions),
        cmocka_unit_test(test_store_changes_show_a_small_swap_once),
        cmocka_unit_test(test_store_changes_record_no_key_of_a_large_clear),
        cmocka_unit_test(test_store_changes_are_unknown_after_clearing_most),
        cmocka_unit_test(test_store_changes_are_freed_by_clearing_no_key),
        cmocka_unit_test(test_store_changes_are_unknown_after_swapping_much),
        cmocka_unit_test(test_store_changes_limit_the_memory_of_deleted_keys),
        cmocka_unit_test(test_store_changes_skip_the_rest_of_the_tree),
        cmocka_unit_test(test_store_changes_random_match_the_model),
        cmocka_unit_test(test_store_changes_of_small_databases_match_the_model),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
