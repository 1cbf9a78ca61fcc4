/* The frozen view must return exactly the contents at the time of opening,
 * whatever changes afterwards. */
#include <pthread.h>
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

static struct store *new_store(void)
{
    struct store *s = NULL;

    assert_int_equal(store_new(&s), 0);
    return s;
}

static void set(struct store *s, const char *key, const char *value)
{
    assert_int_equal(store_set(s, 0, text(key), text(value), 0, 0), 0);
}

static void drop(struct store *s, const char *key)
{
    assert_int_equal(store_delete(s, 0, text(key)), 0);
}

/* One-letter keys with the value 1. */
static struct store *store_of(const char *letters)
{
    struct store *s = new_store();

    for (; *letters != '\0'; letters++) {
        char key[2] = {*letters, '\0'};
        set(s, key, "1");
    }
    return s;
}

/* Keys 0..n-1, zero-padded to n_digits, with this value. */
static void set_numbers(struct store *s, unsigned n, int n_digits,
                        const char *value)
{
    char key[16];

    for (unsigned i = 0; i < n; i++) {
        (void)snprintf(key, sizeof key, "%0*u", n_digits, i);
        set(s, key, value);
    }
}

static struct store_view *open_view(struct store *s)
{
    struct store_view *v = NULL;

    assert_int_equal(store_view_open(s, false, &v), 0);
    return v;
}

/* The next n items as "key=value ", and "." at the end of the view. */
static void assert_next(struct store_view *v, size_t n_items, const char *want)
{
    unsigned db;
    char got[256] = "";
    size_t at = 0;

    while (n_items-- > 0) {
        struct store_item *item = NULL;
        size_t n = 0;
        while (store_view_next(v, &db, &item, 1, 1, &n) && n == 0) {
        }
        if (n == 0) {
            got[at++] = '.';
            break;
        }
        at += (size_t)snprintf(got + at, sizeof got - at, "%.*s=%.*s ",
                               (int)store_item_key(item).size,
                               (const char *)store_item_key(item).data,
                               (int)store_item_value(item).size,
                               (const char *)store_item_value(item).data);
        store_item_unref(item);
    }
    got[at] = '\0';
    assert_string_equal(got, want);
}

static void assert_all_returned(struct store *s)
{
    store_clear_all(s);
    while (store_reclaim(s, 3)) {
    }
    assert_int_equal(store_memory(s), 0);
    store_free(s);
}

/* Close the view at the end of a test, and check that all memory is freed. */
static void close_all(struct store *s, struct store_view *v)
{
    store_view_close(v, false);
    store_check(s);
    assert_all_returned(s);
}

static void test_store_view_of_empty_store_is_empty(void **state)
{
    struct store *s = new_store();
    struct store_view *v = open_view(s);

    (void)state;
    set(s, "a", "1");
    assert_next(v, 1, ".");
    assert_next(v, 1, ".");
    close_all(s, v);
}

static void test_store_view_second_view_is_rejected(void **state)
{
    struct store *s = new_store();
    struct store_view *v = open_view(s);
    struct store_view *other = NULL;

    (void)state;
    assert_int_equal(store_view_open(s, false, &other), ERR_BUSY);
    assert_null(other);
    store_view_close(v, false);
    v = open_view(s);
    store_view_close(v, false);
    store_view_close(NULL, false);
    assert_all_returned(s);
}

static void test_store_view_changes_ahead_are_not_shown(void **state)
{
    struct store *s = store_of("bdf");
    struct store_view *v = open_view(s);

    (void)state;
    set(s, "a", "2");
    set(s, "b", "2");
    set(s, "b", "3");
    set(s, "c", "2");
    drop(s, "d");
    set(s, "d", "4");
    drop(s, "d");
    drop(s, "f");
    set(s, "g", "2");
    assert_next(v, 4, "b=1 d=1 f=1 .");
    close_all(s, v);
}

static void test_store_view_changes_of_shown_keys_take_no_memory(void **state)
{
    struct store *s = store_of("abc");
    struct store_view *v = open_view(s);

    (void)state;
    assert_next(v, 2, "a=1 b=1 ");
    set(s, "a", "2");
    set(s, "b", "2");
    drop(s, "a");
    set(s, "aa", "2");
    assert_int_equal(store_view_memory(v), 0);
    set(s, "c", "2");
    assert_true(store_view_memory(v) > 0);
    assert_next(v, 2, "c=1 .");
    assert_int_equal(store_view_memory(v), 0);
    close_all(s, v);
}

static void test_store_view_at_the_end_keeps_nothing(void **state)
{
    struct store *s = store_of("a");
    struct store_view *v = open_view(s);

    (void)state;
    assert_next(v, 2, "a=1 .");
    set(s, "z", "1");
    drop(s, "a");
    assert_int_equal(store_view_memory(v), 0);
    assert_next(v, 1, ".");
    close_all(s, v);
}

static void test_store_view_during_clear_succeeds(void **state)
{
    struct store *s = store_of("abc");
    struct store_view *v = open_view(s);

    (void)state;
    assert_next(v, 1, "a=1 ");
    set(s, "b", "2");
    set(s, "bb", "2");
    store_clear_all(s);
    assert_int_equal(store_count(s), 0);
    assert_int_equal(store_hash(s).low, 0);
    set(s, "c", "3");
    set(s, "b", "3");
    store_clear_all(s);
    set(s, "d", "4");
    while (store_reclaim(s, 1)) {
    }
    assert_next(v, 3, "b=1 c=1 .");
    close_all(s, v);
}

static void test_store_view_closed_early_frees_all_memory(void **state)
{
    struct store *s = new_store();
    struct store_view *v;

    (void)state;
    set_numbers(s, 1000, 0, "1");
    v = open_view(s);
    assert_next(v, 3, "0=1 1=1 10=1 ");
    set_numbers(s, 1000, 0, "2");
    close_all(s, v);
}

/* The number of items in the next slice, which are released. */
static size_t slice(struct store_view *v, size_t n_max, size_t bytes_max)
{
    unsigned db;
    struct store_item *items[100];
    size_t n;

    assert_true(n_max <= sizeof items / sizeof items[0]);
    (void)store_view_next(v, &db, items, n_max, bytes_max, &n);
    for (size_t i = 0; i < n; i++) {
        store_item_unref(items[i]);
    }
    return n;
}

static void test_store_view_slice_respects_its_limits(void **state)
{
    struct store *s = new_store();
    struct store_view *v;

    (void)state;
    set_numbers(s, 100, 2, "0123456789012345678901234567890123456789");
    v = open_view(s);
    assert_int_equal(slice(v, 7, SIZE_MAX), 7);
    /* None after bytes_max bytes. */
    assert_int_equal(slice(v, 100, 1), 1);
    assert_in_range(slice(v, 100, 200), 2, 5);
    assert_int_equal(slice(v, 0, 200), 0);
    assert_in_range(slice(v, 100, SIZE_MAX), 87, 90);
    close_all(s, v);
}

/* The caller owns a returned item, so it outlives the store. */
static void test_store_view_item_outlives_the_store(void **state)
{
    unsigned db;
    struct store *s = new_store();
    struct store_view *v;
    struct store_item *item;
    size_t n;

    (void)state;
    set(s, "key", "value");
    v = open_view(s);
    assert_true(store_view_next(v, &db, &item, 1, 1, &n));
    assert_int_equal(n, 1);
    set(s, "key", "other");
    store_view_close(v, false);
    store_free(s);
    assert_memory_equal(store_item_value(item).data, "value", 5);
    store_item_unref(item);
}

/* ---- a pool thread reads items that the event loop replaces ---- */

enum { N_SHARED = 2000 };

struct reader {
    struct store_item *items[N_SHARED];
    size_t n;
    uint64_t sum;
};

static void *reader_run(void *arg)
{
    struct reader *r = arg;

    for (size_t i = 0; i < r->n; i++) {
        struct bytes value = store_item_value(r->items[i]);
        for (size_t j = 0; j < value.size; j++) {
            r->sum += value.data[j];
        }
        store_item_unref(r->items[i]);
    }
    return NULL;
}

static void test_store_view_items_are_readable_by_another_thread(void **state)
{
    unsigned db;
    struct store *s = new_store();
    struct reader *r = calloc(1, sizeof *r);
    struct store_view *v;
    pthread_t thread;

    (void)state;
    assert_non_null(r);
    set_numbers(s, N_SHARED, 0, "\1\1\1\1");
    v = open_view(s);
    assert_true(store_view_next(v, &db, r->items, N_SHARED, SIZE_MAX, &r->n));
    assert_int_equal(r->n, N_SHARED);
    assert_int_equal(pthread_create(&thread, NULL, reader_run, r), 0);
    for (unsigned round = 0; round < 5; round++) {
        set_numbers(s, N_SHARED, 0, "\2\2\2\2");
    }
    store_view_close(v, false);
    store_clear_all(s);
    while (store_reclaim(s, 100)) {
    }
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(r->sum, 4 * N_SHARED);
    free(r);
    store_free(s);
}

/* The search through new items continues at its last position, in bounded
 * steps, and reaches the end. */
static void test_store_view_many_new_keys_are_skipped(void **state)
{
    struct store *s = store_of("amz");
    struct store_view *v = open_view(s);
    char key[16];

    (void)state;
    for (unsigned i = 0; i < 30000; i++) {
        (void)snprintf(key, sizeof key, "%c%05u", i % 2 == 0 ? 'b' : 'n',
                       i * 7919 % 30000);
        set(s, key, "2");
    }
    set(s, "z", "2");
    assert_next(v, 4, "a=1 m=1 z=1 .");
    close_all(s, v);
}

/* A slice is short if it has skipped many replaced items. This is not the end
 * of the view. */
static void test_store_view_of_replaced_items_takes_several_slices(void **state)
{
    unsigned db;
    enum { N = 20000 };
    struct store *s = new_store();
    struct store_item **items = calloc(N + 1, sizeof(struct store_item *));
    struct store_view *v;
    char key[16];
    size_t total = 0;
    unsigned n_slices = 0;
    bool more;
    size_t n;

    (void)state;
    assert_non_null(items);
    set_numbers(s, N, 5, "old");
    v = open_view(s);
    set_numbers(s, N, 5, "new");
    do {
        more = store_view_next(v, &db, items, N + 1, SIZE_MAX, &n);
        for (size_t i = 0; i < n; i++) {
            (void)snprintf(key, sizeof key, "%05zu", total++);
            assert_memory_equal(store_item_key(items[i]).data, key, 5);
            assert_memory_equal(store_item_value(items[i]).data, "old", 3);
            store_item_unref(items[i]);
        }
        n_slices++;
    } while (more);
    assert_int_equal(total, N);
    assert_in_range(n_slices, 3, 10);
    store_view_close(v, false);
    free(items);
    assert_all_returned(s);
}

/* A leaf with new items only is joined with one that has old items. */
static void test_store_view_joined_leaves_show_old_items(void **state)
{
    struct store *s = store_of("yz");
    struct store_view *v = open_view(s);
    char key[16];

    (void)state;
    for (unsigned i = 0; i < 1000; i++) {
        (void)snprintf(key, sizeof key, "n%04u", i);
        set(s, key, "2");
    }
    for (unsigned i = 0; i < 999; i++) {
        (void)snprintf(key, sizeof key, "n%04u", i);
        drop(s, key);
        if (i % 10 == 0) {
            store_check(s);
        }
    }
    assert_next(v, 3, "y=1 z=1 .");
    close_all(s, v);
}

/* ---- model ---- */

enum { RUN_DATABASES = 3 };

struct run {
    struct store *store;
    struct model now[RUN_DATABASES];
    struct model frozen[RUN_DATABASES];
    struct store_view *view;
    unsigned db; /* position in frozen */
    size_t at;
    uint64_t random;
    unsigned n_keys;
};

static void run_change(struct run *r)
{
    uint8_t key_space[MODEL_KEY_MAX];
    uint8_t value_space[MODEL_VALUE_MAX];
    struct bytes key = model_key(&r->random, r->n_keys, key_space);
    uint64_t what = model_random(&r->random) % 1000;
    unsigned db = (unsigned)(model_random(&r->random) % RUN_DATABASES);

    if (what == 0) {
        store_clear(r->store, db);
        model_clear(&r->now[db]);
    } else if (what == 1) {
        struct model swapped = r->now[db];
        r->now[db] = r->now[0];
        r->now[0] = swapped;
        store_swap(r->store, 0, db);
    } else if (what < 600) {
        struct bytes value = model_value(&r->random, value_space);
        assert_int_equal(store_set(r->store, db, key, value, 0, 0), 0);
        model_set(&r->now[db], key, value);
    } else {
        assert_int_equal(store_delete(r->store, db, key),
                         model_delete(&r->now[db], key) ? 0 : ERR_NOTFOUND);
    }
}

/* A trial must leave no trace. It replaces most of a range of keys, and then
 * adds keys among them, so that leaves split which have only its items. */
static void run_trial(struct run *r)
{
    unsigned db = (unsigned)(model_random(&r->random) % RUN_DATABASES);
    const struct model *m = &r->now[db];
    size_t from = model_random(&r->random) % (m->n + 1);
    struct checksum128 hash = store_hash(r->store);

    store_trial_begin(r->store);
    for (size_t i = from; i < m->n && i < from + TREE_WIDTH; i++) {
        uint8_t space[MODEL_KEY_MAX + 1];
        struct bytes key = {space, m->pairs[i].key_size};
        uint64_t what = model_random(&r->random) % 32;

        memcpy(space, m->pairs[i].key, key.size);
        assert_int_equal(store_set(r->store, db, key, key, 0, what == 0), 0);
        if (what > 1) {
            space[key.size++] = 0;
            assert_int_equal(store_set(r->store, db, key, key, 0, 0), 0);
        }
    }
    assert_int_equal(store_trial_undo(r->store), 0);
    assert_true(checksum128_equal(store_hash(r->store), hash));
}

/* Whether the view has shown all items. */
static bool run_is_done(struct run *r)
{
    while (r->db < RUN_DATABASES && r->at == r->frozen[r->db].n) {
        r->db++;
        r->at = 0;
    }
    return r->db == RUN_DATABASES;
}

static void run_read(struct run *r)
{
    unsigned db;
    struct store_item *items[64];
    size_t n_max = 1 + model_random(&r->random) % 64;
    size_t bytes_max = 1 + model_random(&r->random) % 10000;
    size_t n;
    bool more;

    more = store_view_next(r->view, &db, items, n_max, bytes_max, &n);
    assert_true(n == 0 || (!run_is_done(r) && db == r->db));
    for (size_t i = 0; i < n; i++) {
        assert_true(r->at < r->frozen[r->db].n);
        assert_true(model_pair_is(&r->frozen[r->db].pairs[r->at], items[i]));
        store_item_unref(items[i]);
        r->at++;
    }
    assert_true(more || run_is_done(r));
}

static void run_one_view(struct run *r)
{
    unsigned changes = (unsigned)(model_random(&r->random) % 200);
    bool early = model_random(&r->random) % 8 == 0;
    unsigned n_slices = 0;

    assert_int_equal(store_view_open(r->store, false, &r->view), 0);
    for (unsigned i = 0; i < RUN_DATABASES; i++) {
        model_clone(&r->frozen[i], &r->now[i]);
    }
    r->db = 0;
    r->at = 0;
    while (!run_is_done(r) && !(early && n_slices == 3)) {
        for (unsigned i = 0; i < changes; i++) {
            run_change(r);
        }
        if (n_slices % 4 == 0) {
            run_trial(r);
        }
        run_read(r);
        n_slices++;
        if (n_slices % 16 == 0) {
            store_check(r->store);
            (void)store_reclaim(r->store, 10);
        }
    }
    if (!early) {
        run_read(r);
    }
    store_view_close(r->view, false);
    for (unsigned i = 0; i < RUN_DATABASES; i++) {
        model_clear(&r->frozen[i]);
    }
    store_check(r->store);
}

static void test_store_view_random_changes_match_the_model(void **state)
{
    static const unsigned universe[] = {10, 200, 3000, 20000};

    (void)state;
    for (unsigned u = 0; u < 4; u++) {
        struct run r = {.random = u + 1, .n_keys = universe[u]};
        size_t n = 0;
        r.store = new_store();
        for (unsigned i = 0; i < universe[u]; i++) {
            run_change(&r);
        }
        for (unsigned views = 0; views < 25; views++) {
            run_one_view(&r);
            for (unsigned i = 0; i < universe[u] / 4; i++) {
                run_change(&r);
            }
        }
        for (unsigned i = 0; i < RUN_DATABASES; i++) {
            n += r.now[i].n;
            model_clear(&r.now[i]);
        }
        assert_int_equal(store_count(r.store), n);
        assert_all_returned(r.store);
    }
}

/* The leaves split while all their items are those of the trial. */
static void test_store_view_shows_items_that_a_trial_has_replaced(void **state)
{
    struct store *s = store_of("abc");
    struct store_view *v = open_view(s);

    (void)state;
    store_trial_begin(s);
    set(s, "a", "2");
    set(s, "b", "2");
    set(s, "c", "2");
    for (unsigned i = 0; i < 4 * TREE_WIDTH; i++) {
        const char key[] = {(char)('a' + i % 3), (char)('0' + i / 3), '\0'};

        set(s, key, "2");
    }
    assert_int_equal(store_trial_undo(s), 0);
    assert_next(v, 4, "a=1 b=1 c=1 .");
    close_all(s, v);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_store_view_of_empty_store_is_empty),
        cmocka_unit_test(test_store_view_second_view_is_rejected),
        cmocka_unit_test(test_store_view_changes_ahead_are_not_shown),
        cmocka_unit_test(test_store_view_changes_of_shown_keys_take_no_memory),
        cmocka_unit_test(test_store_view_at_the_end_keeps_nothing),
        cmocka_unit_test(test_store_view_during_clear_succeeds),
        cmocka_unit_test(test_store_view_closed_early_frees_all_memory),
        cmocka_unit_test(test_store_view_slice_respects_its_limits),
        cmocka_unit_test(test_store_view_item_outlives_the_store),
        cmocka_unit_test(test_store_view_many_new_keys_are_skipped),
        cmocka_unit_test(test_store_view_items_are_readable_by_another_thread),
        cmocka_unit_test(
            test_store_view_of_replaced_items_takes_several_slices),
        cmocka_unit_test(test_store_view_joined_leaves_show_old_items),
        cmocka_unit_test(test_store_view_shows_items_that_a_trial_has_replaced),
        cmocka_unit_test(test_store_view_random_changes_match_the_model),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
