/* Which files of a copy prove that a directory has returned to an earlier time.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "cli/backup/upload/rollback.h"
#include "tests/lib/temp_dir.h"
#include "util/file.h"

#define LOG "log/2026-12-26T12/"
/* The indexes have two digits. */
#define ROUND(first, last, until)                                              \
    LOG "00000000000000" #first "-00000000000000" #last "-1-" #until

static void test_rollback_file_that_never_existed_is_found(void **state)
{
    static const char *const folders[] = {"log", LOG, "chain-0002"};
    static const char *const files[] = {
        "chain-0002/MANIFEST", ROUND(20, 22, 300) ".lz4",
        ROUND(23, 25, 400) ".lz4", ROUND(30, 32, 600) ".lz4",
        ROUND(33, 39, 900) ".pack.lz4"};
    static const struct {
        const char *why, *name;
        bool is_foreign;
    } rows[] = {
        {"it exists", ROUND(23, 25, 400) ".lz4", false},
        {"--keep has deleted it", ROUND(17, 19, 200) ".lz4", false},
        {"it was lost", ROUND(26, 29, 500) ".lz4", false},
        {"a pack of known rounds", ROUND(20, 25, 400) ".pack.lz4", false},
        {"it may be in a damaged pack", ROUND(33, 35, 700) ".lz4", false},
        {"a round after the end", ROUND(40, 41, 950) ".lz4", true},
        {"the same entries at another time", ROUND(23, 25, 350) ".lz4", true},
        {"a round that ends within another", ROUND(23, 24, 350) ".lz4", true},
        {"an earlier mark", "log/END-0000000000000039-999", false},
        {"a mark after the end", "log/END-0000000000000040-999", true},
        {"an expired chain", "chain-0001/base-5-00000000.lz4", false},
        {"a damaged manifest", "chain-0002/base-19-00000000.lz4", false},
        {"a later chain", "chain-0003/base-30-00000000.lz4", true},
        {"a file of the user", "chain-0003/notes.txt", false}};
    struct temp_dir t;
    (void)state;
    temp_dir_make(&t);
    for (size_t i = 0; i < sizeof folders / sizeof *folders; i++) {
        assert_int_equal(file_make_dir(temp_dir_path(&t, folders[i])), 0);
    }
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        assert_int_equal(file_replace(temp_dir_path(&t, files[i]), "x", 1), 0);
    }
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        char path[FILE_PATH_MAX], *paths[] = {path};
        assert_int_equal(file_path(path, t.path, rows[i].name), 0);
        if ((rollback_find(t.path, paths, 1) != NULL) != rows[i].is_foreign) {
            fail_msg("%s", rows[i].why);
        }
    }
    temp_dir_remove(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rollback_file_that_never_existed_is_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
