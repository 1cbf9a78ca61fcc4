/* Defragmentation, with the allocator of a node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "node/store/collection.h"
#include "node/store/defrag.h"
#include "node/store/internal.h"
#include "tests/lib/store_check.h"
#include "util/slab.h"
#include "tests/unit/util/address_limit.h"

enum { N_KEYS = 60000, KEPT = 10 /* one key in this many */ };

static const uint8_t zeroes[2 * STORE_ITEM_INLINE_MAX];
static struct store *s;
static struct defrag d;

static int set_up(void **state)
{
    (void)state;
    d = (struct defrag){0};
    return store_new(&s);
}

static int tear_down(void **state)
{
    (void)state;
    store_check(s);
    store_free(s);
    assert_int_equal(slab_get_stats().object_bytes, 0);
    assert_int_equal(slab_get_stats().sparse_bytes, 0);
    return 0;
}

/* Valid until the next call. */
static struct bytes key(unsigned i)
{
    static char text[16];

    snprintf(text, sizeof text, "key:%08u", i);
    return bytes_of(text);
}

static void set(unsigned i, size_t size, uint64_t expire_ms)
{
    assert_int_equal(store_set(s, 0, key(i), (struct bytes){zeroes, size},
                               STORE_STRING, expire_ms),
                     0);
}

static void fill(unsigned n_keys, size_t size)
{
    for (unsigned i = 0; i < n_keys; i++) {
        set(i, size, 1 + i % 7);
    }
}

static void thin_out(unsigned n_keys)
{
    for (unsigned i = 0; i < n_keys; i++) {
        if (i % KEPT != 0) {
            assert_int_equal(store_delete(s, 0, key(i)), 0);
        }
    }
}

/* Returns the number of steps. */
static unsigned run_pass(void)
{
    struct checksum128 hash = store_hash(s);
    uint64_t memory = store_memory(s);
    unsigned n_steps = 1;

    assert_int_not_equal(defrag_check(&d, true), DEFRAG_NONE);
    while (defrag_step(&d, s, 256)) {
        assert_true(++n_steps < 100000);
    }
    assert_true(checksum128_equal(store_hash(s), hash));
    assert_int_equal(store_memory(s), memory);
    return n_steps;
}

static void test_defrag_one_pass_frees_all_sparse_slabs(void **state)
{
    static const struct {
        unsigned n_keys;
        size_t size;
    } cases[] = {{N_KEYS, 50}, {4000, 1100}, {2000, 5000}, {2000, 16000}};

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        store_set_saved(s); /* so that deleted keys are recorded */
        fill(cases[i].n_keys, cases[i].size);
        set(N_KEYS, sizeof zeroes, 0);
        assert_int_equal(defrag_check(&d, true), DEFRAG_NONE);
        thin_out(cases[i].n_keys);
        assert_true(run_pass() > 5);
        assert_int_equal(slab_get_stats().sparse_bytes, 0);
        assert_int_equal(defrag_check(&d, true), DEFRAG_NONE);
        assert_int_equal(tear_down(state), 0);
        assert_int_equal(set_up(state), 0);
    }
}

static void test_defrag_moves_elements_and_their_index(void **state)
{
    static const uint8_t types[] = {STORE_HASH, STORE_ZSET};
    struct collection c;

    (void)state;
    for (size_t k = 0; k < sizeof types; k++) {
        collection_create(&c, s, 3, (struct bytes){&types[k], 1}, types[k]);
        for (unsigned i = 0; i < N_KEYS; i++) {
            collection_put(&c, key(i), (struct bytes){zeroes, 8});
        }
        for (unsigned i = 0; i < N_KEYS; i++) {
            assert_true(i % KEPT == 0 || collection_remove(&c, key(i)));
        }
        assert_int_equal(collection_save(&c), 0);
        run_pass();
        assert_int_equal(slab_get_stats().sparse_bytes, 0);
    }
}

static void test_defrag_few_gaps_are_left_unless_memory_is_short(void **state)
{
    (void)state;
    fill(N_KEYS, 900);
    for (unsigned i = 0; i < N_KEYS; i += 20) {
        assert_int_equal(store_delete(s, 0, key(i)), 0);
    }
    assert_int_equal(defrag_check(&d, false), DEFRAG_NONE);
    assert_int_equal(defrag_check(&d, true), DEFRAG_URGENT);
}

/* Each key has been searched, so its leaf is in the cache when that moves. */
static void test_defrag_writes_between_steps_are_kept(void **state)
{
    unsigned i = 0;

    (void)state;
    fill(N_KEYS, 50);
    thin_out(N_KEYS);
    /* The gaps are most of the memory, but too small to give up large pages. */
    assert_int_equal(defrag_check(&d, false), DEFRAG_NONE);
    assert_int_equal(defrag_check(&d, true), DEFRAG_URGENT);
    for (bool more = true; more && d.tree == 0; i++) {
        unsigned next = (unsigned)d.rank * KEPT % N_KEYS;
        assert_non_null(store_get(s, 0, key(next)));
        more = defrag_step(&d, s, 1);
        set(next, 200, 0);
        assert_int_equal(
            store_item_value(*tree_find(&s->dbs[0].tree, key(next), 0)).size,
            200);
    }
    assert_true(i > 50);
}

static void test_defrag_view_shows_the_state_at_its_opening(void **state)
{
    struct store_item *items[16];
    struct store_view *view;
    unsigned db, n_shown = 0;
    size_t n;

    (void)state;
    fill(N_KEYS, 50);
    thin_out(N_KEYS);
    assert_int_equal(store_view_open(s, false, &view), 0);
    for (unsigned i = 0; i < N_KEYS; i += 2 * KEPT) {
        set(i, 100, 0);
    }
    run_pass();
    assert_int_equal(slab_get_stats().sparse_bytes, 0);
    for (bool more = true; more;) {
        more = store_view_next(view, &db, items, 16, SIZE_MAX, &n);
        d.need = DEFRAG_SLOW;
        defrag_step(&d, s, 256);
        for (size_t i = 0; i < n; i++) {
            assert_int_equal(
                bytes_compare(store_item_key(items[i]), key(KEPT * n_shown++)),
                0);
            assert_int_equal(store_item_value(items[i]).size, 50);
            store_item_unref(items[i]);
        }
        if (n_shown > N_KEYS / KEPT / 2) {
            store_clear(s, 0);
        }
    }
    assert_int_equal(n_shown, N_KEYS / KEPT);
    store_view_close(view, true);
}

static void test_defrag_held_items_stay_and_cause_a_rest(void **state)
{
    enum { N = 4000 };
    struct store_item *held[N / KEPT];

    (void)state;
    fill(N, 1000);
    thin_out(N);
    for (unsigned i = 0; i < N / KEPT; i++) {
        held[i] = store_item_ref(store_get(s, 0, key(i * KEPT)));
    }
    for (unsigned i = 0; d.n_rests == 0; i++) {
        assert_true(i < 3);
        run_pass();
    }
    for (unsigned i = 0; i < N / KEPT; i++) {
        assert_ptr_equal(store_get(s, 0, key(i * KEPT)), held[i]);
        store_item_unref(held[i]);
    }
    for (unsigned i = 0; i < DEFRAG_REST_CHECKS; i++) {
        assert_int_equal(defrag_check(&d, true), DEFRAG_NONE);
    }
    run_pass();
    assert_int_equal(slab_get_stats().sparse_bytes, 0);
}

/* In each round, one value in 25 stops growing. */
static void test_defrag_keeps_up_with_values_that_grow(void **state)
{
    enum { N = 100000 };

    (void)state;
    for (unsigned round = 0; round < 12; round++) {
        for (unsigned i = 0; i < N; i++) {
            if (i * 7919 % 25 >= round) {
                set(i, 500 + 100 * round, 0);
                defrag_keep_up(&d, s, 1);
            }
        }
        assert_true(slab_get_stats().sparse_bytes < store_memory(s) / 3);
    }
}

static void test_defrag_moves_old_marks_in_steps(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 1000; i++) {
        (void)store_keep_mark(s, key(i));
    }
    d.need = DEFRAG_SLOW;
    assert_true(run_pass() >= 4);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_defrag_one_pass_frees_all_sparse_slabs),
        TEST(test_defrag_moves_old_marks_in_steps),
        TEST(test_defrag_moves_elements_and_their_index),
        TEST(test_defrag_few_gaps_are_left_unless_memory_is_short),
        TEST(test_defrag_writes_between_steps_are_kept),
        TEST(test_defrag_view_shows_the_state_at_its_opening),
        TEST(test_defrag_held_items_stay_and_cause_a_rest),
        TEST(test_defrag_keeps_up_with_values_that_grow),
    };
    int n_failed;

    slab_enable();
    n_failed = cmocka_run_group_tests(tests, NULL, NULL);
    if (can_limit_address_space()) {
        n_failed += cmocka_run_group_tests(tests, limit_address_space, NULL);
    }
    return n_failed;
}
