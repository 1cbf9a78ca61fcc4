/* The library's reserve, with segments of the default size. */
#include "tests/crash/full_disk.h"

static uint64_t disk_bytes(wal_t *wal)
{
    persist_stats_t stats;
    assert_int_equal(wal_get_stats(wal, &stats), 0);
    return stats.disk_bytes;
}

static int reserve_setup(void **state)
{
    static wal_t wal;
    assert_int_equal(
        wal_set_option(NULL, WAL_OPTION_FILE_SIZE, WAL_MAX_FILE_SIZE), 0);
    open_data(&wal);
    *state = &wal;
    return wal_start_compaction(&wal, NULL, no_keys);
}

static int reserve_teardown(void **state)
{
    wal_destroy(*state);
    small_disk_relieve(&disk);
    temp_dir_remove_path(temp_dir_path(&disk.dir, "data"));
    return 0;
}

static void compact_on_full_disk(wal_t *wal)
{
    struct err_info info;
    int rv = ERR_NOSPACE;
    assert_int_equal(wal_force_sync(wal), 0);
    await_jobs(wal);
    small_disk_leave(&disk, 0);
    /* The log can take the space briefly, while it tries to create a file. */
    for (int i = 0; i < 50 && rv == ERR_NOSPACE; i++) {
        usleep(20000);
        rv = compact_now(wal->wal_private, false, &info);
    }
    if (rv != 0) {
        fail_msg("%s", info.message);
    }
    small_disk_relieve(&disk);
}

static void test_reserve_of_tiny_entries_suffices(void **state)
{
    assert_int_equal(reserve_size(), LEAST);
    for (int n = 5000; n <= 80000; n *= 2) {
        for (int i = 0; i < n; i++) {
            assert_int_equal(wal_append(*state, WAL_OP_SET, "k", ""), 0);
        }
        await_reserve(LEAST, 16 * MIB);
        compact_on_full_disk(*state);
    }
}

static void test_reserve_grows_and_shrinks_with_the_data(void **state)
{
    wal_t *wal = *state;
    for (unsigned n = 0, end = 20; end <= 320; end *= 4) {
        while (n < end) {
            assert_int_equal(append_random(wal, n++), 0);
        }
        await_reserve(2 * n * 20000, 16 * MIB);
        compact_on_full_disk(wal);
    }
    await_reserve(16 * MIB, 16 * MIB);
    for (unsigned i = 0; i < 320; i++) {
        char key[32];
        snprintf(key, sizeof key, "key-%u", i);
        assert_int_equal(wal_append(wal, WAL_OP_DEL, key, NULL), 0);
    }
    assert_int_equal(wal_append(wal, WAL_OP_SET, "key", "value"), 0);
    assert_int_equal(wal_compact_logs(wal, NULL, one_key, small_value), 0);
    await_reserve(LEAST, LEAST);
    assert_int_equal(append_random(wal, 0), 0);
    compact_on_full_disk(wal);
}

/* The thread of the compaction gets no turn before the disk is full. */
static void test_reserve_grows_during_a_burst(void **state)
{
    wal_t *wal = *state;
    __atomic_store_n(&wal->compact_running, 0, __ATOMIC_RELAXED);
    for (unsigned i = 0; append_random(wal, i % 10) == 0; i++) {
        assert_true(i < 10000);
    }
    assert_int_equal(reserve_size(), 16 * MIB);
    compact_on_full_disk(wal);
}

static void test_reserve_on_a_small_disk_is_omitted(void **state)
{
    wal_t *wal = *state;
    for (unsigned i = 0; i < 200; i++) {
        assert_int_equal(append_random(wal, i), 0);
    }
    assert_int_equal(wal_force_sync(wal), 0);
    await_jobs(wal);
    compact_enter(wal->wal_private);
    (void)compact_space_take(wal->wal_private, 1000 * MIB,
                             &(struct err_info){0, ""});
    small_disk_leave(&disk, 24 * MIB);
    compact_space_keep(wal->wal_private);
    compact_leave(wal->wal_private);
    assert_int_equal(reserve_size(), 0);
    small_disk_relieve(&disk);
    await_reserve(8 * MIB, 16 * MIB);
}

/* Releases before 0.9 reserved 16 MiB for any data. */
static void test_reserve_of_an_older_release_is_counted_and_cut(void **state)
{
    wal_t *wal = *state;
    persist_stats_t stats;
    struct file *f;
    assert_int_equal(wal_append(wal, WAL_OP_SET, "key", "value"), 0);
    assert_int_equal(wal_compact_logs(wal, NULL, one_key, small_value), 0);
    wal_destroy(wal);
    assert_int_equal(
        file_open(temp_dir_path(&disk.dir, "data/reserve"), FILE_WRITE, &f), 0);
    assert_int_equal(file_fill(f, 0, 16 * MIB, 0), 0);
    file_close(f);
    small_disk_leave(&disk, 0);
    open_data(wal);
    wal_reset_stats(wal);
    assert_int_equal(wal_get_stats(wal, &stats), 0);
    assert_true(stats.compressed_log_size > 0);
    assert_true(disk_bytes(wal) > 16 * MIB);
    assert_int_equal(wal_start_compaction(wal, NULL, no_keys), 0);
    assert_int_equal(reserve_size(), LEAST);
    assert_true(disk_bytes(wal) < LEAST + 7 * MIB);
    assert_int_equal(append_random(wal, 0), 0);
    compact_on_full_disk(wal);
}

static void test_reserve_of_an_earlier_process_grows(void **state)
{
    wal_t *wal = *state;
    wal_destroy(wal);
    open_data(wal);
    for (unsigned i = 0; i < 600; i++) {
        assert_int_equal(append_random(wal, i), 0);
    }
    assert_int_equal(wal_force_sync(wal), 0);
    await_jobs(wal);
    assert_true(reserve_size() > LEAST);
}

/* The disk is full before the log grows, so the reserve cannot follow. */
static void test_reserve_smaller_than_the_overwrites_suffices(void **state)
{
    wal_t *wal = *state;
    persist_stats_t stats;
    __atomic_store_n(&wal->compact_running, 0, __ATOMIC_RELAXED);
    compact_enter(wal->wal_private);
    for (unsigned i = 0; i < 600; i++) {
        assert_int_equal(append_random(wal, i % 8), 0);
    }
    assert_int_equal(wal_force_sync(wal), 0);
    await_jobs(wal);
    small_disk_leave(&disk, 0);
    compact_leave(wal->wal_private);
    assert_int_equal(reserve_size(), LEAST);
    compact_on_full_disk(wal);
    assert_int_equal(wal_get_stats(wal, &stats), 0);
    assert_int_equal(stats.compact_seq, 600);
    assert_true(stats.compact_written_bytes < 9 * 20000);
}

static int uniform_value(void *engine, const char *key, char **value)
{
    (void)engine;
    (void)key;
    *value = calloc(1, 5001);
    assert_non_null(*value);
    memset(*value, 'v', 5000);
    return 0;
}

/* The reserve follows the compressed size. */
static void test_reserve_suffices_for_a_base_that_compresses(void **state)
{
    wal_t *wal = *state;
    char key[32], *value;
    (void)uniform_value(NULL, "", &value);
    for (int i = 0; i < 2000; i++) {
        snprintf(key, sizeof key, "key-%05d", i);
        assert_int_equal(wal_append(wal, WAL_OP_SET, key, value), 0);
    }
    assert_int_equal(wal_compact_logs(wal, NULL, many_keys, uniform_value), 0);
    assert_int_equal(wal_append(wal, WAL_OP_SET, key, value), 0);
    free(value);
    await_jobs(wal);
    await_reserve(LEAST, LEAST);
    small_disk_leave(&disk, 0);
    assert_int_equal(wal_compact_logs(wal, NULL, many_keys, uniform_value), 0);
}

/* Overwrite the data on a full disk, until the writes exceed all files. Between
 * two compactions, the log takes whatever it is allowed to.
 */
static void overwrite_on_full_disk(wal_t *wal, unsigned n_keys, size_t size,
                                   bool reopens)
{
    char *value = value_of(size), key[32];
    unsigned random = 1, n_refused = 0;
    struct err_info info;
    __atomic_store_n(&wal->compact_running, 0, __ATOMIC_RELAXED);
    await_jobs(wal);
    small_disk_leave(&disk, 0);
    compact_enter(wal->wal_private);
    assert_int_equal(compact_space_take(wal->wal_private, LEAST / 2, &info), 0);
    compact_leave(wal->wal_private);
    for (unsigned i = 0; i < 16 * MIB / size; i++) {
        snprintf(key, sizeof key, "key-%u", i % n_keys);
        for (size_t k = 0; k < size; k++) {
            random = random * 1103515245 + 12345;
            value[k] = (char)('!' + (random >> 16) % 90);
        }
        for (int n = 0; wal_append(wal, WAL_OP_SET, key, value) != 0; n++) {
            assert_int_equal(errno, ENOSPC);
            assert_true(n < 1000);
            n_refused++;
            if (reopens && n == 0) {
                wal_destroy(wal);
                open_data(wal);
                continue;
            }
            (void)compact_now(wal->wal_private, false, &info);
            usleep(10000);
        }
    }
    free(value);
    assert_true(n_refused > 0);
    assert_int_equal(reserve_size(), 0);
    small_disk_relieve(&disk);
    assert_int_equal(wal_start_compaction(wal, NULL, no_keys), 0);
    await_reserve(LEAST, 16 * MIB);
}

static void test_reserve_is_not_taken_by_the_log(void **state)
{
    overwrite_on_full_disk(*state, 100, 20000, false);
}

static void test_reserve_is_not_taken_by_a_later_process(void **state)
{
    overwrite_on_full_disk(*state, 100, 20000, true);
}

static void test_reserve_is_not_taken_by_large_values(void **state)
{
    overwrite_on_full_disk(*state, 1, MIB + 1000, false);
}

#define reserve_test(f)                                                        \
    cmocka_unit_test_setup_teardown(f, reserve_setup, reserve_teardown)

/* Argument: a pattern for the names of the cases to run. */
int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        reserve_test(test_reserve_of_tiny_entries_suffices),
        reserve_test(test_reserve_grows_and_shrinks_with_the_data),
        reserve_test(test_reserve_grows_during_a_burst),
        reserve_test(test_reserve_on_a_small_disk_is_omitted),
        reserve_test(test_reserve_of_an_older_release_is_counted_and_cut),
        reserve_test(test_reserve_of_an_earlier_process_grows),
        reserve_test(test_reserve_smaller_than_the_overwrites_suffices),
        reserve_test(test_reserve_suffices_for_a_base_that_compresses),
        reserve_test(test_reserve_is_not_taken_by_the_log),
        reserve_test(test_reserve_is_not_taken_by_a_later_process),
        reserve_test(test_reserve_is_not_taken_by_large_values),
    };
    int rv;
    if (argc > 1) {
        cmocka_set_test_filter(argv[1]);
    }
    small_disk_open(&disk, 128);
    rv = cmocka_run_group_tests_name("library_reserve", tests, NULL, NULL);
    small_disk_close(&disk);
    return rv;
}
