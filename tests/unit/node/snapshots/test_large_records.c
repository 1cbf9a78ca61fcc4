/* Snapshots with large records: a writer copies none, and a merge holds one. */
#include "tests/unit/snapshot/fixture.h"

#include <limits.h>

#include "node/snapshots/restore.h"
#include "node/store/item.h"
#include "snapshot/format.h"
#include "tests/lib/fault_alloc.h"

enum { MIB = 1024 * 1024, LARGE = 8 * MIB, N_FILES = 4 };

static uint8_t noise[LARGE + N_FILES];

static struct snapshot_writer *begin(struct fixture *fx,
                                     struct checksum128 hash)
{
    struct snapshot_meta meta =
        fixture_meta(fx->chain.n_files, fx->chain.n_files + 1);
    struct snapshot_writer *w = NULL;

    meta.has_elements = true;
    meta.state_hash = hash;
    assert_int_equal(snapshot_writer_new(fx->dir, &meta, &w, &fx->info), 0);
    return w;
}

static void finish(struct fixture *fx, struct snapshot_writer *w)
{
    assert_int_equal(snapshot_writer_finish(
                         w, &fx->chain.files[fx->chain.n_files++], &fx->info),
                     0);
}

/* Add a file that replaces a small and a large value. */
static void add_values(struct fixture *fx, size_t size)
{
    struct store_item *items[] = {
        store_item_new(bytes_of("a"),
                       (struct bytes){noise, SNAPSHOT_BLOCK_TARGET - 100}, 0, 0,
                       0),
        store_item_revised(bytes_of("b"),
                           (struct bytes){noise + fx->chain.n_files, size}, 0,
                           9, 0, 7)};
    struct checksum128 hash = store_item_hash(items[0]);
    struct snapshot_writer *w;

    hash_add(&hash, store_item_hash(items[1]));
    (void)fault_alloc_take_peak();
    w = begin(fx, hash);
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(restore_write_item(w, 0, items[i]), 0);
        store_item_unref(items[i]);
    }
    finish(fx, w);
    assert_in_range(fault_alloc_take_peak(), 1, 2 * MIB);
}

/* Add a file with an element for each size of a key. Their type is the number
 * of the file. */
static void add_elements(struct fixture *fx, const uint8_t *key,
                         const size_t *sizes, size_t n)
{
    struct snapshot_writer *w = begin(fx, (struct checksum128){0, 0});

    for (size_t i = 0; i < n; i++) {
        struct snapshot_record r = {SNAPSHOT_KEY, SNAPSHOT_ELEMENTS_FIRST,
                                    (uint8_t)fx->chain.n_files,
                                    .key = {key, sizes[i]}};

        assert_int_equal(snapshot_writer_add(w, &r), 0);
    }
    finish(fx, w);
}

static struct snapshot_merge *open_merge(struct fixture *fx)
{
    struct snapshot_merge *m = NULL;

    assert_int_equal(snapshot_merge_open(fx->dir, &fx->chain, 0,
                                         fx->chain.n_files, &m, &fx->info),
                     0);
    return m;
}

static void test_large_values_are_in_memory_once(void **state)
{
    struct fixture *fx = *state;

    for (unsigned i = 0; i < N_FILES; i++) {
        add_values(fx, LARGE);
    }
    assert_int_equal(restore_check(fx->dir, &fx->chain, &fx->info), 0);
    assert_in_range(fault_alloc_take_peak(), LARGE, LARGE + N_FILES * MIB);
}

static void test_large_values_around_each_threshold_are_read(void **state)
{
    static const size_t sizes[] = {SNAPSHOT_PIECE_BYTES - 64,
                                   MIB - SNAPSHOT_BLOCK_TARGET};
    struct fixture *fx = *state;

    for (size_t i = 0; i < 32; i++) {
        fx->chain.n_files = 0;
        add_values(fx, sizes[i % 2] + 3 * i);
        assert_int_equal(restore_check(fx->dir, &fx->chain, &fx->info), 0);
    }
}

static void test_large_keys_are_in_memory_once(void **state)
{
    struct fixture *fx = *state;
    struct snapshot_record r;
    struct snapshot_merge *m;

    (void)fault_alloc_take_peak();
    for (unsigned i = 0; i < N_FILES; i++) {
        add_elements(fx, noise + i, (size_t[]){LARGE}, 1);
    }
    m = open_merge(fx);
    for (unsigned i = 0; i < N_FILES; i++) {
        assert_int_equal(snapshot_merge_next(m, &r, &fx->info), 1);
        assert_int_equal(r.key.size, LARGE);
        assert_memory_equal(r.key.data, noise + r.type, LARGE);
    }
    snapshot_merge_close(m);
    assert_in_range(fault_alloc_take_peak(), LARGE, LARGE + N_FILES * MIB);
}

static void test_large_keys_with_one_prefix_are_merged_in_order(void **state)
{
    enum { A = MIB / 2, B = 2 * MIB, C, D, E };
    static const size_t expected[][2] = {
        {A, 1}, {B, 2}, {C, 0}, {D, 1}, {E, 2}};
    struct fixture *fx = *state;
    struct snapshot_record r;
    struct snapshot_merge *m;

    add_elements(fx, noise, (size_t[]){A, B, C, D}, 4);
    add_elements(fx, noise, (size_t[]){A, B, D, E}, 4);
    add_elements(fx, noise, (size_t[]){B, E}, 2);
    m = open_merge(fx);
    for (size_t i = 0; i < sizeof expected / sizeof *expected; i++) {
        assert_int_equal(snapshot_merge_next(m, &r, &fx->info), 1);
        assert_int_equal(r.key.size, expected[i][0]);
        assert_int_equal(r.type, expected[i][1]);
    }
    assert_int_equal(snapshot_merge_next(m, &r, &fx->info), 0);
    snapshot_merge_close(m);
}

static void test_large_replaced_value_with_damage_is_reported(void **state)
{
    struct fixture *fx = *state;
    char path[PATH_MAX];
    struct file *f;

    add_values(fx, LARGE);
    add_values(fx, 1);
    assert_int_equal(snapshot_file_find(fx->dir, &fx->chain.files[0], path), 0);
    assert_int_equal(file_open(path, FILE_WRITE, &f), 0);
    assert_int_equal(file_write_at(f, "damage", 6, LARGE / 2), 0);
    file_close(f);
    assert_int_equal(restore_check(fx->dir, &fx->chain, &fx->info),
                     ERR_CORRUPT);
}

/* Only the checksum of the stored bytes finds this. */
static void
test_large_replaced_later_block_with_damage_is_reported(void **state)
{
    struct fixture *fx = *state;
    struct snapshot_writer *w = begin(fx, (struct checksum128){0, 0});
    char path[PATH_MAX];
    struct snapshot_meta meta;
    struct store *store = NULL;
    struct file *f;

    for (const char *key = "ab"; *key != '\0'; key++) {
        const struct snapshot_record r = {SNAPSHOT_KEY,
                                          .key = {(const uint8_t *)key, 1},
                                          .value = {noise, MIB / 2}};

        assert_int_equal(snapshot_writer_add(w, &r), 0);
    }
    finish(fx, w);
    add_values(fx, 1);
    assert_int_equal(restore_check(fx->dir, &fx->chain, &fx->info), 0);
    assert_int_equal(snapshot_file_find(fx->dir, &fx->chain.files[0], path), 0);
    assert_int_equal(file_open(path, FILE_WRITE, &f), 0);
    assert_int_equal(file_write_at(f, "damage", 6, MIB - 1000), 0);
    file_close(f);
    assert_int_equal(restore_check(fx->dir, &fx->chain, &fx->info),
                     ERR_CORRUPT);
    assert_int_equal(
        restore_chain(fx->dir, &fx->chain, &store, &meta, &fx->info),
        ERR_CORRUPT);
}

static void
test_large_value_with_each_failing_operation_is_reported(void **state)
{
    const struct snapshot_record r = {SNAPSHOT_KEY, .key = {noise, 1},
                                      .value = {noise, MIB}};
    struct fixture *fx = *state;
    unsigned long n = 0;

    for (int rv = ERR_IO; rv != 0;) {
        struct snapshot_writer *w = begin(fx, (struct checksum128){0, 0});

        fault_file_arm(FAULT_ALL, ++n, ERR_IO, FAULT_ONCE);
        rv = snapshot_writer_add(w, &r);
        assert_int_equal(rv, fault_file_disarm() ? ERR_IO : 0);
        snapshot_writer_abort(w);
    }
    assert_true(n > 4);
    add_values(fx, MIB);
    n = 0;
    for (int rv = ERR_IO; rv != 0;) {
        fault_file_arm(FAULT_ALL, ++n, ERR_IO, FAULT_ONCE);
        rv = restore_check(fx->dir, &fx->chain, &fx->info);
        assert_int_equal(rv, fault_file_disarm() ? ERR_IO : 0);
    }
    assert_true(n > 14);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        FIXTURE_TEST(test_large_values_are_in_memory_once),
        FIXTURE_TEST(test_large_values_around_each_threshold_are_read),
        FIXTURE_TEST(test_large_keys_are_in_memory_once),
        FIXTURE_TEST(test_large_keys_with_one_prefix_are_merged_in_order),
        FIXTURE_TEST(test_large_replaced_value_with_damage_is_reported),
        FIXTURE_TEST(test_large_replaced_later_block_with_damage_is_reported),
        FIXTURE_TEST(test_large_value_with_each_failing_operation_is_reported),
    };
    uint32_t x = 1;

    for (size_t i = 0; i < sizeof noise; i++) {
        x = x * 1664525U + 1013904223U;
        noise[i] = (uint8_t)(x >> 24);
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
