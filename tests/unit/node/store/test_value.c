/* Large values, which items share and which are changed in place: the contents
 * and the hash are those of a store that was filled directly. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/store/internal.h"
#include "tests/lib/store_check.h"
#include "util/err.h"

enum { SIZE = 100 * 1000 };

static int setup(void **state)
{
    struct store *s;
    static uint8_t data[SIZE];
    struct bytes value = {data, SIZE};

    for (unsigned i = 0; i < SIZE; i++) {
        data[i] = (uint8_t)(i * 7 + i / 251);
    }
    assert_int_equal(store_new(&s), 0);
    assert_int_equal(store_set(s, 0, bytes_of("a"), value, 0, 0), 0);
    *state = s;
    return 0;
}

static int teardown(void **state)
{
    store_free(*state);
    return 0;
}

/* Compare the hash and the memory with those of a store that was filled with
 * the same contents. */
static void expect_equal_store(struct store *s)
{
    struct store *other;
    struct checksum128 want, hash = store_hash(s);
    struct store_item *item;
    struct tree_iter it;

    store_check(s);
    assert_int_equal(store_new(&other), 0);
    tree_seek(&it, &s->dbs[0].tree, NULL, false);
    while ((item = tree_next(&it)) != NULL) {
        assert_int_equal(store_set(other, 0, store_item_key(item),
                                   store_item_value(item), 0,
                                   store_item_expire_ms(item)),
                         0);
    }
    want = store_hash(other);
    assert_true(want.low == hash.low && want.high == hash.high);
    assert_int_equal(store_memory(s), store_memory(other));
    store_free(other);
}

static const uint8_t *data_of(struct store *s, const char *key)
{
    return store_item_value(store_get(s, 0, bytes_of(key))).data;
}

static void test_value_copy_is_shared_until_written(void **state)
{
    struct store *s = *state;
    const uint8_t *before = data_of(s, "a");

    assert_int_equal(
        store_copy(s, 0, bytes_of("b"), store_get(s, 0, bytes_of("a")), 5), 0);
    assert_ptr_equal(data_of(s, "b"), before);
    expect_equal_store(s);
    assert_int_equal(store_write(s, 0, bytes_of("b"), 5000, bytes_of("new")),
                     0);
    assert_ptr_equal(data_of(s, "a"), before);
    assert_memory_equal(data_of(s, "b") + 5000, "new", 3);
    assert_memory_not_equal(before + 5000, "new", 3);
    expect_equal_store(s);
}

static void test_value_expiry_does_not_copy_it(void **state)
{
    struct store *s = *state;
    const uint8_t *before = data_of(s, "a");

    for (uint64_t ms = 0; ms < 6; ms++) {
        assert_int_equal(store_copy(s, 0, bytes_of("a"),
                                    store_get(s, 0, bytes_of("a")), ms / 2),
                         0);
        assert_ptr_equal(data_of(s, "a"), before);
        expect_equal_store(s);
    }
}

static void test_value_write_succeeds_at_any_offset(void **state)
{
    static const size_t offsets[] = {0,    4095, 4096,     99999,   SIZE,
                                     8191, 8192, SIZE + 5, 2 * SIZE};
    struct store *s = *state;
    const uint8_t *before = data_of(s, "a");
    size_t size = SIZE;

    for (unsigned i = 0; i < sizeof offsets / sizeof *offsets; i++) {
        size_t end = offsets[i] + 6;
        assert_int_equal(
            store_write(s, 0, bytes_of("a"), offsets[i], bytes_of("123456")),
            0);
        size = end > size ? end : size;
        assert_int_equal(store_item_value(store_get(s, 0, bytes_of("a"))).size,
                         size);
        assert_memory_equal(data_of(s, "a") + offsets[i], "123456", 6);
        assert_true(i > 0 || data_of(s, "a") == before);
        expect_equal_store(s);
    }
    assert_memory_equal(data_of(s, "a") + SIZE + 11, "\0\0\0", 3);
    assert_int_equal(store_write(s, 0, bytes_of("a"), STORE_VALUE_MAX - 5,
                                 bytes_of("123456")),
                     ERR_TOOBIG);
}

/* The gaps end before, at and after the ends of chunks and of their groups. */
static void test_value_long_gap_has_the_hash_of_its_zeros(void **state)
{
    enum { MIB = 1024 * 1024 };
    static const size_t offsets[] = {
        MIB - 1, 3 * MIB, 2 * MIB - 3, 2 * MIB + 1, STORE_VALUE_MAX - 6, SIZE};
    struct bytes key = bytes_of("b"), part = bytes_of("123456");
    struct store *s = *state;

    for (unsigned i = 0; i < sizeof offsets / sizeof *offsets; i++) {
        struct bytes old = {data_of(s, "a"), i % 3 * (size_t)VALUE_CHUNK + i};
        struct store_item *item = store_item_extended(old, offsets[i], part);
        const uint8_t *data;

        assert_non_null(item);
        assert_int_equal(store_copy(s, 0, key, item, 0), 0);
        store_item_unref(item);
        data = data_of(s, "b");
        assert_memory_equal(data, old.data, old.size);
        assert_int_equal(data[old.size], 0);
        assert_true(memcmp(data + old.size, data + old.size + 1,
                           offsets[i] - old.size - 1) == 0);
        assert_memory_equal(data + offsets[i], part.data, part.size);
        while (store_reclaim(s, 100)) {
        }
        expect_equal_store(s);
    }
    assert_int_equal(store_write(s, 0, key, (size_t)5 * MIB, part), 0);
    expect_equal_store(s);
}

static void test_value_write_leaves_a_view_unchanged(void **state)
{
    struct store *s = *state;
    struct store_view *view;
    unsigned db;
    struct store_item *item;
    uint8_t *before = malloc(SIZE);
    size_t n;

    assert_non_null(before);
    memcpy(before, data_of(s, "a"), SIZE);
    assert_int_equal(store_view_open(s, false, &view), 0);
    assert_int_equal(store_write(s, 0, bytes_of("a"), 1, bytes_of("new")), 0);
    assert_int_equal(store_write(s, 0, bytes_of("a"), SIZE, bytes_of("new")),
                     0);
    (void)store_view_next(view, &db, &item, 1, 1, &n);
    assert_int_equal(n, 1);
    assert_int_equal(store_item_value(item).size, SIZE);
    assert_memory_equal(store_item_value(item).data, before, SIZE);
    store_item_unref(item);
    store_view_close(view, false);
    while (store_reclaim(s, 100)) {
    }
    expect_equal_store(s);
    free(before);
}

static void put(struct store *s, const char *key, size_t offset,
                const char *text)
{
    assert_int_equal(store_write(s, 0, bytes_of(key), offset, bytes_of(text)),
                     0);
    assert_memory_equal(data_of(s, key) + offset, text, strlen(text));
}

/* expect_equal_store hashes the bytes again. */
static void undo(struct store *s, struct checksum128 before)
{
    assert_int_equal(store_trial_undo(s), 0);
    assert_true(checksum128_equal(store_hash(s), before));
    expect_equal_store(s);
}

static void test_value_trial_writes_in_place_and_is_undone(void **state)
{
    struct store *s = *state;
    const uint8_t *data = data_of(s, "a");
    struct checksum128 before = store_hash(s);

    store_trial_begin(s);
    put(s, "a", 4094, "first");
    put(s, "a", 4096, "second");
    put(s, "a", SIZE - 2, "longer");
    assert_int_equal(store_rename(s, 0, bytes_of("a"), bytes_of("b")), 0);
    assert_int_equal(
        store_copy(s, 0, bytes_of("b"), store_get(s, 0, bytes_of("b")), 5), 0);
    put(s, "b", SIZE + 9, "gap");
    put(s, "b", 0, "renamed");
    assert_ptr_equal(data_of(s, "b"), data);
    store_swap(s, 0, 1);
    undo(s, before);
    assert_ptr_equal(data_of(s, "a"), data);
}

static void test_value_trial_copies_what_others_can_read(void **state)
{
    struct store *s = *state;
    struct store_item *held = store_item_ref(store_get(s, 0, bytes_of("a")));
    struct checksum128 before = store_hash(s);

    store_trial_begin(s);
    put(s, "a", 7, "new");
    assert_memory_not_equal(store_item_value(held).data + 7, "new", 3);
    undo(s, before);
    store_item_unref(held);

    store_trial_begin(s);
    put(s, "a", 7, "old");
    assert_int_equal(
        store_copy(s, 0, bytes_of("b"), store_get(s, 0, bytes_of("a")), 0), 0);
    put(s, "a", 7, "new");
    assert_memory_equal(data_of(s, "b") + 7, "old", 3);
    put(s, "b", 8, "other");
    undo(s, before);
}

static void test_value_trial_with_many_writes_goes_on_with_a_copy(void **state)
{
    struct store *s = *state;
    const uint8_t *data = data_of(s, "a");
    struct checksum128 before = store_hash(s);
    size_t n = 0;

    store_trial_begin(s);
    for (; n < SIZE && data_of(s, "a") == data; n++) {
        put(s, "a", n, "xy");
    }
    assert_in_range(n, SIZE / 100, SIZE / 10);
    undo(s, before);
}

/* Two of these values exceed what tree_release frees in one step. */
static void test_value_replaced_item_does_not_cause_a_copy(void **state)
{
    struct store *s = *state;
    const uint8_t *data;

    put(s, "a", 40 * 1024 * 1024, "x");
    data = data_of(s, "a");
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(store_rename(s, 0, bytes_of("a"), bytes_of("b")), 0);
        assert_int_equal(store_rename(s, 0, bytes_of("b"), bytes_of("a")), 0);
        put(s, "a", 0, "y");
        assert_ptr_equal(data_of(s, "a"), data);
    }
}

/* Random changes of three keys, which share values, while a view is open. */
static void test_value_random_trials_leave_no_trace(void **state)
{
    static const char *const keys[] = {"a", "b", "c"};
    struct store *s = *state;
    struct store_view *view;
    unsigned seed = 1, n_in_place = 0;

    assert_int_equal(store_view_open(s, false, &view), 0);
    for (unsigned round = 0; round < 300; round++) {
        struct checksum128 before = store_hash(s);

        store_trial_begin(s);
        for (unsigned i = 0; i < 12; i++) {
            const char *key = keys[rand_r(&seed) % 3],
                       *to = keys[rand_r(&seed) % 3];
            const struct store_item *item = store_get(s, 0, bytes_of(key));
            int kind = item != NULL ? rand_r(&seed) % 8 : -1;

            if (kind == 0 && key != to) {
                assert_int_equal(
                    store_rename(s, 0, bytes_of(key), bytes_of(to)), 0);
            } else if (kind == 1) {
                assert_int_equal(store_copy(s, 0, bytes_of(to), item, i), 0);
            } else if (kind == 2) {
                assert_int_equal(store_delete(s, 0, bytes_of(key)), 0);
            } else if (kind > 2) {
                put(s, key, (size_t)rand_r(&seed) % (SIZE + SIZE / 8), "part");
                n_in_place +=
                    item_get_large(store_get(s, 0, bytes_of(key)))->kept != 0;
            }
        }
        undo(s, before);
    }
    assert_true(n_in_place > 100);
    store_view_close(view, false);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

/* Freeing them at once would hold the event loop. */
static void test_value_deletion_of_many_is_done_in_steps(void **state)
{
    enum { N_VALUES = 300 };
    static uint8_t data[1024 * 1024];
    struct store *s;
    uint64_t left;
    unsigned n_steps = 1;

    (void)state;
    assert_int_equal(store_new(&s), 0);
    for (uint32_t i = 0; i < N_VALUES; i++) {
        struct bytes key = {(const uint8_t *)&i, sizeof i};
        assert_int_equal(
            store_set(s, 0, key, (struct bytes){data, sizeof data}, 0, 0), 0);
    }
    for (uint32_t i = 0; i < N_VALUES; i++) {
        struct bytes key = {(const uint8_t *)&i, sizeof i};
        assert_int_equal(store_delete(s, 0, key), 0);
    }
    left = store_memory(s) / sizeof data;
    assert_in_range(left, N_VALUES - 64, N_VALUES - 32);
    while (store_reclaim(s, 10000)) {
        assert_in_range(store_memory(s) / sizeof data, left - 41, left - 32);
        left = store_memory(s) / sizeof data;
        n_steps++;
    }
    assert_in_range(n_steps, 5, 8);
    assert_int_equal(store_memory(s), 0);
    store_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_value_copy_is_shared_until_written),
        TEST(test_value_expiry_does_not_copy_it),
        TEST(test_value_write_succeeds_at_any_offset),
        TEST(test_value_long_gap_has_the_hash_of_its_zeros),
        TEST(test_value_write_leaves_a_view_unchanged),
        TEST(test_value_trial_writes_in_place_and_is_undone),
        TEST(test_value_trial_copies_what_others_can_read),
        TEST(test_value_trial_with_many_writes_goes_on_with_a_copy),
        TEST(test_value_replaced_item_does_not_cause_a_copy),
        TEST(test_value_random_trials_leave_no_trace),
        cmocka_unit_test(test_value_deletion_of_many_is_done_in_steps),
    };
    return cmocka_run_group_tests_name("value", tests, NULL, NULL);
}
