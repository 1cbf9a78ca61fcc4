/* Errors that end a handle, and those that do not. */
#include "tests/unit/persist/wal_fixture.h"

#include "persist/compact.h"

enum { N_KEYS = 100 };

static int no_keys(void *engine, char ***keys, int *count)
{
    (void)engine;
    *keys = NULL;
    *count = 0;
    return 0;
}

static int no_value(void *engine, const char *key, char **value)
{
    (void)engine;
    (void)key;
    *value = NULL;
    return 0;
}

/* Make a chain of n files. path gets the base. */
static void open_with_chain(struct fixture *x, unsigned n, char *path)
{
    struct err_info info;

    fixture_open(x, 0);
    struct wal_private *w = x->wal.wal_private;
    for (unsigned file = 0; file < n; file++) {
        for (unsigned i = 0; i < (file == 0 ? N_KEYS : 1); i++) {
            fixture_set_numbered(x, i, file);
        }
        assert_int_equal(compact_now(w, false, &info), 0);
    }
    assert_int_equal(w->compaction.chain.n_files, n);
    assert_int_equal(
        file_path(path, w->snapshot_dir, w->compaction.chain.files[0].name), 0);
}

static void change_a_block(const char *path)
{
    void *data;
    size_t size;

    assert_int_equal(file_read_all(path, 1 << 20, &data, &size), 0);
    ((char *)data)[size / 2] ^= 1;
    assert_int_equal(file_replace(path, data, size), 0);
    free(data);
}

static int merge(struct fixture *x)
{
    struct wal_private *w = x->wal.wal_private;
    struct throttle throttle;
    struct err_info info;

    compact_enter(w);
    throttle_start(&throttle, w, false);
    int rv = compact_merge(w, 0, &throttle, &info);
    compact_leave(w);
    return rv;
}

static void expect_error(int rv, int number, const char *text)
{
    assert_int_equal(rv, -1);
    assert_int_equal(errno, number);
    assert_non_null(strstr(persist_errmsg(), text));
}

static void expect_ended(struct fixture *x, int number, const char *text)
{
    const char *copy = temp_dir_path(&x->dir, "copy");

    expect_error(wal_append(&x->wal, WAL_OP_SET, "k", "v"), number, text);
    expect_error(wal_append(&x->wal, WAL_OP_DEL, "k", NULL), number, text);
    expect_error(wal_force_sync(&x->wal), number, text);
    expect_error(wal_backup(&x->wal, copy), number, text);
    expect_error(wal_compact_logs(&x->wal, x, no_keys, no_value), number, text);
    expect_error(wal_destroy(&x->wal), number, text);
}

static void test_failure_damage_in_a_merge_ends_the_handle(void **state)
{
    char base[FILE_PATH_MAX];

    open_with_chain(*state, 2, base);
    change_a_block(base);
    assert_int_equal(merge(*state), ERR_CORRUPT);
    expect_ended(*state, EBADMSG, "append the store in memory");
}

static void test_failure_deleted_base_ends_the_handle(void **state)
{
    char base[FILE_PATH_MAX];

    open_with_chain(*state, 2, base);
    assert_int_equal(file_unlink(base), 0);
    assert_int_equal(merge(*state), ERR_CORRUPT);
    expect_ended(*state, EBADMSG, "append the store in memory");
}

static void test_failure_damage_in_a_comparison_ends_the_handle(void **state)
{
    struct fixture *x = *state;
    char base[FILE_PATH_MAX];

    open_with_chain(x, 1, base);
    change_a_block(base);
    assert_int_equal(wal_compact_logs(&x->wal, x, no_keys, no_value), -1);
    expect_ended(x, EBADMSG, "append the store in memory");
}

static void test_failure_damage_in_a_backup_ends_the_handle(void **state)
{
    struct fixture *x = *state;
    char base[FILE_PATH_MAX];

    open_with_chain(x, 1, base);
    change_a_block(base);
    expect_error(wal_backup(&x->wal, temp_dir_path(&x->dir, "first")), EBADMSG,
                 "append the store in memory");
    expect_ended(x, EBADMSG, "append the store in memory");
}

static void test_failure_of_one_read_in_a_merge_is_survived(void **state)
{
    char base[FILE_PATH_MAX];

    open_with_chain(*state, 2, base);
    fault_file_arm(FAULT_READ, 1, ERR_IO, FAULT_ONCE);
    assert_int_equal(merge(*state), ERR_IO);
    assert_true(fault_file_disarm());
    fixture_set(*state, "k", "v");
    assert_int_equal(merge(*state), 0);
}

/* A file system that shares blocks needs space to overwrite one. */
static void test_failure_of_a_write_without_space_is_reported(void **state)
{
    struct fixture *x = *state;

    fixture_open(x, 1);
    fault_file_arm(FAULT_COMPLETE, 1, ERR_NOSPACE, FAULT_ONCE);
    expect_error(wal_append(&x->wal, WAL_OP_SET, "k", "v"), EIO, "again");
    assert_true(fault_file_disarm());
    fault_file_limit_free(0);
    expect_ended(x, EIO, "open it again");
    fault_file_limit_free(UINT64_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_failure_damage_in_a_merge_ends_the_handle),
        fixture_test(test_failure_deleted_base_ends_the_handle),
        fixture_test(test_failure_damage_in_a_comparison_ends_the_handle),
        fixture_test(test_failure_damage_in_a_backup_ends_the_handle),
        fixture_test(test_failure_of_one_read_in_a_merge_is_survived),
        fixture_test(test_failure_of_a_write_without_space_is_reported),
    };
    return cmocka_run_group_tests_name("failure", tests, NULL, NULL);
}
