/* Deletion of a directory tree, on the real file system. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/lib/temp_dir.h"
#include "util/err.h"
#include "util/file.h"
#include "util/tree.h"

static void test_tree_delete_with_a_link_keeps_its_target(void **state)
{
    (void)state;
    struct temp_dir t;
    temp_dir_make(&t);
    assert_int_equal(mkdir(temp_dir_path(&t, "kept"), 0700), 0);
    assert_int_equal(file_replace(temp_dir_path(&t, "kept/file"), "", 0), 0);
    for (int mounts = TREE_SKIP_MOUNTS; mounts <= TREE_ENTER_MOUNTS; mounts++) {
        assert_int_equal(mkdir(temp_dir_path(&t, "a"), 0700), 0);
        assert_int_equal(mkdir(temp_dir_path(&t, "a/b"), 0700), 0);
        assert_int_equal(file_replace(temp_dir_path(&t, "a/b/file"), "", 0), 0);
        assert_int_equal(symlink("../kept", temp_dir_path(&t, "a/link")), 0);
        assert_int_equal(
            tree_delete(temp_dir_path(&t, "a"), (enum tree_mounts)mounts), 0);
        assert_int_equal(access(temp_dir_path(&t, "a"), F_OK), -1);
        assert_int_equal(access(temp_dir_path(&t, "kept/file"), F_OK), 0);
    }
    temp_dir_remove(&t);
}

static void test_tree_delete_of_a_missing_path_sets_errno(void **state)
{
    (void)state;
    struct temp_dir t;
    temp_dir_make(&t);
    errno = 0;
    assert_int_equal(tree_delete(temp_dir_path(&t, "a"), TREE_SKIP_MOUNTS),
                     ERR_NOTFOUND);
    assert_int_equal(errno, ENOENT);
    temp_dir_remove(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_tree_delete_with_a_link_keeps_its_target),
        cmocka_unit_test(test_tree_delete_of_a_missing_path_sets_errno),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
