/* The persistence library on a disk that becomes full. */
#include "tests/crash/full_disk.h"

enum { KEYS = 50 };

static void append_big(wal_t *wal, unsigned i, int *rv)
{
    static char value[20001];
    char key[32];
    memset(value, 'v', sizeof value - 1);
    for (size_t k = 0; k < sizeof value - 1; k++) { /* does not compress */
        value[k] = (char)('!' + (i * 31 + k * k * 7 + k) % 90);
    }
    snprintf(value, 12, "%010u", i);
    value[10] = ' ';
    snprintf(key, sizeof key, "key-%u", i % KEYS);
    *rv = wal_append(wal, WAL_OP_SET, key, value);
}

static int on_big(void *engine, uint8_t op, const char *key, const char *value)
{
    unsigned *last = engine;
    assert_int_equal(op, WAL_OP_SET);
    last[strtoul(key + 4, NULL, 10)] = (unsigned)strtoul(value, NULL, 10);
    return 0;
}

static void check_big(wal_t *wal, unsigned n)
{
    unsigned last[KEYS] = {0};
    assert_int_equal(wal_recover(wal, last, on_big), 0);
    for (unsigned k = 0; k < KEYS; k++) {
        unsigned expected = (n - 1) - ((n - 1) - k) % KEYS;
        assert_int_equal(last[k], expected);
    }
}

/* The log fills the disk; then compaction frees space with nothing but its
 * reserve, and appends succeed again. */
static void test_full_disk_compaction_frees_space(void **state)
{
    const char *path = temp_dir_path(&disk.dir, "wal");
    unsigned n = 0;
    unsigned n_more = 0;
    wal_t wal;
    int rv = 0;
    (void)state;
    assert_int_equal(wal_set_option(NULL, WAL_OPTION_FILE_SIZE, 1024 * 1024),
                     0);
    assert_int_equal(wal_init(&wal, path, 1), 0);
    wal.wal_private->compaction.limits.pause_ms = 0;
    /* Create the reserve; stop before anything is due. */
    assert_int_equal(wal_start_compaction(&wal, NULL, no_keys), 0);
    __atomic_store_n(&wal.compact_running, 0, __ATOMIC_RELAXED);
    while (n < 10000) {
        append_big(&wal, n, &rv);
        if (rv != 0) {
            break;
        }
        n++;
    }
    assert_int_equal(rv, -1);
    assert_int_equal(errno, ENOSPC);
    check_big(&wal, n);
    small_disk_leave(&disk, 0); /* to the last block */
    assert_int_equal(wal_start_compaction(&wal, NULL, no_keys), 0);
    /* No limit on the total time: a slow disk is no failure. */
    for (unsigned n_waits = 0; n_waits < POLLS_MAX && n_more < 3 * n;) {
        append_big(&wal, n + n_more, &rv);
        if (rv == 0) {
            n_more++;
            n_waits = 0;
        } else {
            assert_int_equal(errno, ENOSPC);
            n_waits++;
            usleep(POLL_US);
        }
    }
    assert_int_equal(n_more, 3 * n);
    check_big(&wal, n + n_more);
    wal_destroy(&wal);
    assert_int_equal(wal_init(&wal, path, 1), 0);
    check_big(&wal, n + n_more);
    wal_destroy(&wal);
    small_disk_relieve(&disk);
}

/* A base that does not fit is abandoned while deletions still have space. */
static void test_full_disk_manual_compaction_fails(void **state)
{
    const char *path = temp_dir_path(&disk.dir, "manual");
    uint64_t left = 0;
    wal_t wal;
    (void)state;
    assert_int_equal(wal_set_option(NULL, WAL_OPTION_FILE_SIZE, 1024 * 1024),
                     0);
    assert_int_equal(wal_init(&wal, path, 1), 0);
    for (unsigned i = 0; i < 100; i++) {
        assert_int_equal(append_random(&wal, i), 0);
    }
    await_jobs(&wal);
    small_disk_leave(&disk, 1024 * 1024);
    assert_int_equal(wal_compact_logs(&wal, NULL, many_keys, large_value), -1);
    assert_int_equal(errno, ENOSPC);
    assert_int_equal(file_free_bytes(disk.dir.path, &left), 0);
    assert_true(left >= 256 * 1024);
    assert_int_equal(wal_append(&wal, WAL_OP_DEL, "key-0", NULL), 0);
    small_disk_relieve(&disk);
    assert_int_equal(append_random(&wal, 100), 0);
    wal_destroy(&wal);
    temp_dir_remove_path(path);
}

/* A small base needs little space. */
static void
test_full_disk_manual_compaction_of_small_base_succeeds(void **state)
{
    const char *path = temp_dir_path(&disk.dir, "small");
    wal_t wal;
    (void)state;
    assert_int_equal(wal_set_option(NULL, WAL_OPTION_FILE_SIZE, 1024 * 1024),
                     0);
    assert_int_equal(wal_init(&wal, path, 1), 0);
    assert_int_equal(wal_append(&wal, WAL_OP_SET, "key", "value"), 0);
    small_disk_leave(&disk, 400 * 1024);
    assert_int_equal(wal_compact_logs(&wal, NULL, one_key, small_value), 0);
    wal_destroy(&wal);
    small_disk_relieve(&disk);
    temp_dir_remove_path(path);
}

/* The disk has space for a large value or for the next segment, which the log
 * has begun to prepare. */
static void test_full_disk_value_beside_a_new_segment_is_rejected(void **state)
{
    enum { FILE_SIZE = 1 << 20, SMALL = 100 << 10, LARGE = 20900 << 10 };
    const char *path = temp_dir_path(&disk.dir, "large");
    char *small = value_of(SMALL);
    char *large = value_of(LARGE);
    wal_t wal;
    (void)state;
    assert_int_equal(wal_set_option(NULL, WAL_OPTION_FILE_SIZE, FILE_SIZE), 0);
    assert_int_equal(wal_init(&wal, path, 1), 0);
    for (unsigned i = 0; i <= FILE_SIZE / SMALL; i++) {
        assert_int_equal(wal_append(&wal, WAL_OP_SET, "key", small), 0);
    }
    assert_int_equal(wal_append(&wal, WAL_OP_SET, "key", large), -1);
    assert_int_equal(errno, ENOSPC);
    assert_int_equal(wal_append(&wal, WAL_OP_SET, "key", small), 0);
    wal_destroy(&wal);
    temp_dir_remove_path(path);
    free(small);
    free(large);
}

/* Set one of two keys to random bytes, alone or as a batch of two halves. */
static int append_large(wal_t *wal, unsigned i, size_t size, bool is_batch)
{
    static char value[3 * MIB + 1];
    const char *key = i % 2 ? "odd" : "even";
    const char *start = value + 3 * MIB - size;
    wal_op_t ops[] = {{WAL_OP_SET, key, strlen(key), start, size / 2},
                      {WAL_OP_SET, "rest", 4, start + size / 2, size / 2}};
    for (unsigned k = value[0] ? 3 * MIB : 0, random = 1; k < 3 * MIB; k++) {
        random = random * 1103515245 + 12345;
        value[k] = (char)('!' + (random >> 16) % 90);
    }
    return is_batch ? wal_append_batch(wal, ops, 2)
                    : wal_append(wal, WAL_OP_SET, key, start);
}

/* Free space alone does not show whether the file of the entry can be created:
 * a segment may be larger than the entry, and a quota is hidden. */
static void test_full_disk_append_of_any_size_is_only_refused(void **state)
{
    static const size_t sizes[] = {20000, 700000, 3 * MIB};
    wal_t wal;
    (void)state;
    for (unsigned k = 0; k < 12; k++) {
        size_t size = sizes[k % 3];
        bool is_batch = k / 3 % 2;
        unsigned n = 0;
        open_data(&wal);
        while (n < 8) {
            assert_int_equal(append_large(&wal, n++, size, is_batch), 0);
        }
        assert_int_equal(wal_force_sync(&wal), 0);
        await_jobs(&wal);
        small_disk_leave(&disk, 2 * MIB);
        __atomic_store_n(&hides_limit, k >= 6, __ATOMIC_RELAXED);
        while (append_large(&wal, n, size, is_batch) == 0) {
            assert_true(n++ < 10000);
        }
        assert_int_equal(errno, ENOSPC);
        assert_int_equal(wal_force_sync(&wal), 0);
        await_jobs(&wal);
        (void)volume_teardown(NULL);
        assert_int_equal(append_large(&wal, n++, size, is_batch), 0);
        assert_int_equal(wal_destroy(&wal), 0);
        open_data(&wal);
        assert_int_equal(wal_last_seq(&wal), n);
        wal_destroy(&wal);
        temp_dir_remove_path(temp_dir_path(&disk.dir, "data"));
    }
}

static void test_full_disk_overrides_retention_of_large_values(void **state)
{
    wal_t wal;
    (void)state;
    for (unsigned mib = 60; mib <= 100; mib += 40) { /* with a reserve too */
        small_disk_leave(&disk, (uint64_t)mib * MIB);
        open_data(&wal);
        assert_int_equal(wal_set_option(&wal, WAL_OPTION_RETAIN_SECONDS, 3600),
                         0);
        assert_int_equal(wal_start_compaction(&wal, NULL, no_keys), 0);
        for (unsigned i = 0; i < mib / 2; i++) {
            for (int n = 0; append_large(&wal, i, 3 * MIB, false) != 0; n++) {
                assert_int_equal(errno, ENOSPC);
                assert_true(n < 100);
                usleep(10000);
            }
        }
        assert_true(first_seq(&wal) > 1);
        assert_int_equal(wal_destroy(&wal), 0);
        temp_dir_remove_path(temp_dir_path(&disk.dir, "data"));
        small_disk_relieve(&disk);
    }
}

/* Argument: a pattern for the names of the cases to run. */
int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_full_disk_manual_compaction_fails),
        cmocka_unit_test(
            test_full_disk_manual_compaction_of_small_base_succeeds),
        cmocka_unit_test(test_full_disk_value_beside_a_new_segment_is_rejected),
        cmocka_unit_test(test_full_disk_compaction_frees_space),
    };
    const struct CMUnitTest large_tests[] = {
        volume_test(test_full_disk_append_of_any_size_is_only_refused),
        volume_test(test_full_disk_overrides_retention_of_large_values),
    };
    int rv;
    if (argc > 1) {
        cmocka_set_test_filter(argv[1]);
    }
    small_disk_open(&disk, 24);
    rv = cmocka_run_group_tests_name("persist_full_disk", tests, NULL, NULL);
    small_disk_close(&disk);
    assert_int_equal(
        wal_set_option(NULL, WAL_OPTION_FILE_SIZE, WAL_MAX_FILE_SIZE), 0);
    small_disk_open(&disk, 128);
    rv += cmocka_run_group_tests_name("large_values", large_tests, NULL, NULL);
    small_disk_close(&disk);
    return rv;
}
