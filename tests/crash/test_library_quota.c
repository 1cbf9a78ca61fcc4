/* The library under a quota that the free space does not show. */
#include "tests/crash/full_disk.h"

static void test_hidden_quota_does_not_stop_appends(void **state)
{
    (void)state;
    overwrite_on_volumes(true);
}

static void test_hidden_quota_that_is_raised_gets_a_reserve(void **state)
{
    wal_t wal;
    (void)state;
    small_disk_leave(&disk, 6 * MIB);
    __atomic_store_n(&hides_limit, true, __ATOMIC_RELAXED);
    open_data(&wal);
    assert_int_equal(wal_start_compaction(&wal, NULL, no_keys), 0);
    assert_int_equal(reserve_size(), 0);
    small_disk_relieve(&disk);
    await_reserve(LEAST, LEAST);
    wal_destroy(&wal);
    temp_dir_remove_path(temp_dir_path(&disk.dir, "data"));
}

/* Argument: a pattern for the names of the cases to run. */
int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        volume_test(test_hidden_quota_does_not_stop_appends),
        volume_test(test_hidden_quota_that_is_raised_gets_a_reserve),
    };
    int rv;
    if (argc > 1) {
        cmocka_set_test_filter(argv[1]);
    }
    small_disk_open(&disk, 128);
    rv = cmocka_run_group_tests_name("library_quota", tests, NULL, NULL);
    small_disk_close(&disk);
    return rv;
}
