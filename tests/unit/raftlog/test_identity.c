/* Identity and lock of a data directory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdlib.h>
#include <string.h>

#include "raftlog/identity.h"
#include "tests/lib/fault_file.h"
#include "tests/lib/temp_dir.h"

struct log_owner {
    struct temp_dir dir;
    struct identity wanted;
    struct identity found;
    bool created;
    struct err_info info;
};

static int setup(void **state)
{
    struct log_owner *x = calloc(1, sizeof *x);
    temp_dir_make(&x->dir);
    memset(x->wanted.cluster_id, 7, sizeof x->wanted.cluster_id);
    memset(x->wanted.instance_id, 9, sizeof x->wanted.instance_id);
    x->wanted.node_id = 2;
    strcpy(x->wanted.membership, "1=a:1,2=b:2");
    *state = x;
    return 0;
}

static int teardown(void **state)
{
    struct log_owner *x = *state;
    fault_file_disarm();
    temp_dir_remove(&x->dir);
    free(x);
    return 0;
}

static int open_identity(struct log_owner *x)
{
    return identity_open(x->dir.path, &x->wanted, &x->found, &x->created,
                         &x->info);
}

static void test_identity_at_first_start_is_created(void **state)
{
    struct log_owner *x = *state;
    assert_int_equal(open_identity(x), 0);
    assert_true(x->created);
    memset(&x->found, 0, sizeof x->found);
    /* Later starts need no ids. */
    memset(&x->wanted, 0, sizeof x->wanted);
    assert_int_equal(open_identity(x), 0);
    assert_false(x->created);
    assert_int_equal(x->found.node_id, 2);
    assert_int_equal(x->found.cluster_id[5], 7);
    assert_int_equal(x->found.instance_id[15], 9);
    assert_string_equal(x->found.membership, "1=a:1,2=b:2");
}

static void test_identity_of_another_node_is_rejected(void **state)
{
    struct log_owner *x = *state;
    assert_int_equal(open_identity(x), 0);
    x->wanted.node_id = 3;
    assert_int_equal(open_identity(x), ERR_CLUSTER);
    assert_non_null(strstr(x->info.message, "node 2"));
    assert_non_null(strstr(x->info.message, "--id says 3"));
}

static void test_identity_of_new_directory_without_ids_fails(void **state)
{
    struct log_owner *x = *state;
    x->wanted.node_id = 0;
    assert_int_equal(open_identity(x), ERR_INVALID);
    assert_non_null(strstr(x->info.message, "--id"));
}

static void test_identity_missing_with_a_log_is_rejected(void **state)
{
    static const char *const names[] = {
        "log/1-1.seg", "log/pool", "hardstate.0", "hardstate.1", "snapshots"};
    struct log_owner *x = *state;
    assert_int_equal(file_make_dir(temp_dir_path(&x->dir, "log")), 0);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        assert_int_equal(file_replace(temp_dir_path(&x->dir, names[i]), "", 0),
                         0);
        assert_int_equal(open_identity(x), ERR_CORRUPT);
        assert_non_null(strstr(x->info.message, "identity is missing"));
        assert_null(strstr(x->info.message, "empty"));
        assert_int_equal(file_unlink(temp_dir_path(&x->dir, names[i])), 0);
    }
}

static void test_identity_with_a_foreign_log_is_rejected(void **state)
{
    struct log_owner *x = *state;
    assert_int_equal(file_make_dir(temp_dir_path(&x->dir, "log")), 0);
    assert_int_equal(file_make_dir(temp_dir_path(&x->dir, "snapshots")), 0);
    assert_int_equal(file_replace(temp_dir_path(&x->dir, "log/app.log"), "", 0),
                     0);
    assert_int_equal(open_identity(x), ERR_INVALID);
    assert_non_null(strstr(x->info.message, "another program"));
}

static void test_identity_with_an_empty_log_is_created(void **state)
{
    struct log_owner *x = *state;
    assert_int_equal(file_make_dir(temp_dir_path(&x->dir, "log")), 0);
    assert_int_equal(open_identity(x), 0);
}

static void test_identity_with_any_damage_is_rejected(void **state)
{
    struct log_owner *x = *state;
    const char *path = temp_dir_path(&x->dir, "identity");
    uint8_t *data;
    size_t size;
    assert_int_equal(open_identity(x), 0);
    assert_int_equal(file_read_all(path, 1 << 20, (void **)&data, &size), 0);
    for (size_t i = 0; i < size; i++) {
        int rv;
        data[i] ^= 0x20;
        rv = identity_decode(data, size, &x->found);
        assert_int_equal(rv, ERR_CORRUPT);
        data[i] ^= 0x20;
    }
    for (size_t n = 0; n < size; n++) {
        assert_int_equal(identity_decode(data, n, &x->found), ERR_CORRUPT);
    }
    data[30] ^= 1;
    assert_int_equal(file_replace(path, data, size), 0);
    assert_int_equal(open_identity(x), ERR_CORRUPT);
    assert_non_null(strstr(x->info.message, "damaged"));
    data[8] = IDENTITY_VERSION + 1; /* not only the version differs */
    assert_int_equal(file_replace(path, data, size), 0);
    assert_int_equal(open_identity(x), ERR_VERSION);
    free(data);
}

static void test_identity_after_a_crash_is_absent_or_complete(void **state)
{
    struct log_owner *x = *state;
    for (unsigned long n = 1;; n++) {
        struct identity nothing;
        bool struck;
        int rv;
        temp_dir_remove(&x->dir);
        temp_dir_make(&x->dir);
        fault_file_arm(FAULT_CHANGES, n, ERR_IO, FAULT_TORN);
        rv = open_identity(x);
        struck = fault_file_disarm();
        assert_true(rv == 0 || struck);
        memset(&nothing, 0, sizeof nothing);
        rv = identity_open(x->dir.path, &nothing, &x->found, &x->created,
                           &x->info);
        assert_true(rv == 0 || rv == ERR_INVALID);
        assert_int_equal(open_identity(x), 0);
        assert_string_equal(x->found.membership, x->wanted.membership);
        if (!struck) {
            break;
        }
    }
}

static void test_identity_lock_until_closed_is_exclusive(void **state)
{
    struct log_owner *x = *state;
    struct file *lock = NULL;
    struct file *second = NULL;
    assert_int_equal(identity_lock(x->dir.path, &lock, &x->info), 0);
    assert_int_equal(identity_lock(x->dir.path, &second, &x->info), ERR_LOCKED);
    assert_non_null(strstr(x->info.message, "in use"));
    file_close(lock);
    assert_int_equal(identity_lock(x->dir.path, &lock, &x->info), 0);
    file_close(lock);
}

/* An earlier start may have been killed after the rename. */
static void test_identity_at_later_start_syncs_directory(void **state)
{
    struct log_owner *x = *state;
    assert_int_equal(open_identity(x), 0);
    fault_file_arm(FAULT_SYNC_DIR, 1, ERR_IO, FAULT_ONCE);
    assert_int_equal(open_identity(x), ERR_IO);
    assert_true(fault_file_disarm());
    assert_non_null(strstr(x->info.message, "cannot sync"));
    assert_int_equal(open_identity(x), 0);
}

#define test(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        test(test_identity_at_first_start_is_created),
        test(test_identity_of_another_node_is_rejected),
        test(test_identity_of_new_directory_without_ids_fails),
        test(test_identity_missing_with_a_log_is_rejected),
        test(test_identity_with_a_foreign_log_is_rejected),
        test(test_identity_with_an_empty_log_is_created),
        test(test_identity_with_any_damage_is_rejected),
        test(test_identity_after_a_crash_is_absent_or_complete),
        test(test_identity_at_later_start_syncs_directory),
        test(test_identity_lock_until_closed_is_exclusive),
    };
    return cmocka_run_group_tests_name("identity", tests, NULL, NULL);
}
