/* Atomic files: a file is written completely or not at all. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/output/atomic_file.h"
#include "tests/lib/temp_dir.h"

static struct temp_dir dir;
static char path[TEMP_DIR_MAX + 16];

static int set_up(void **state)
{
    (void)state;
    temp_dir_make(&dir);
    snprintf(path, sizeof(path), "%s/result", dir.path);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    temp_dir_remove(&dir);
    return 0;
}

static void check_content(const char *wanted)
{
    char text[64] = "";
    FILE *in = fopen(path, "r");
    assert_non_null(in);
    size_t n = fread(text, 1, sizeof(text) - 1, in);
    fclose(in);
    text[n] = '\0';
    assert_string_equal(text, wanted);
}

static int count_files(void)
{
    DIR *d = opendir(dir.path);
    int n = 0;
    for (const struct dirent *e = readdir(d); e != NULL; e = readdir(d)) {
        n += e->d_name[0] != '.';
    }
    closedir(d);
    return n;
}

static void write_file(const char *words, bool commit)
{
    struct atomic_file f;
    struct err_info info;
    assert_int_equal(atomic_file_open(&f, path, &info), 0);
    fputs(words, f.out);
    fflush(f.out);
    if (commit) {
        assert_int_equal(atomic_file_commit(&f, &info), 0);
    } else {
        atomic_file_abandon(&f);
    }
}

static void test_atomic_file_commit_replaces_the_old_file(void **state)
{
    (void)state;
    write_file("one", true);
    check_content("one");
    write_file("two", true);
    check_content("two");
    assert_int_equal(count_files(), 1);
}

static void test_atomic_file_abandon_keeps_the_old_file(void **state)
{
    (void)state;
    write_file("half", false);
    assert_int_equal(count_files(), 0);
    write_file("one", true);
    write_file("half", false);
    check_content("one");
    assert_int_equal(count_files(), 1);
}

static void test_atomic_file_failed_write_keeps_the_old_file(void **state)
{
    (void)state;
    struct atomic_file f;
    struct err_info info;
    write_file("one", true);
    assert_int_equal(atomic_file_open(&f, path, &info), 0);
    /* A failing descriptor simulates a full disk. */
    fputs("two", f.out);
    close(fileno(f.out));
    assert_int_equal(atomic_file_commit(&f, &info), ERR_IO);
    assert_non_null(strstr(info.message, "result"));
    check_content("one");
    assert_int_equal(count_files(), 1);
}

static void test_atomic_file_only_owner_and_group_keep_access(void **state)
{
    (void)state;
    struct stat st;
    write_file("one", true);
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0600);
    assert_int_equal(chmod(path, 0644), 0);
    write_file("two", true);
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0640);
}

/* So a process that is killed leaves nothing. */
static void test_atomic_file_incomplete_file_has_no_name(void **state)
{
    (void)state;
    struct atomic_file f;
    struct err_info info;
    int probe = open(dir.path, O_TMPFILE | O_WRONLY, 0600);
    assert_int_equal(atomic_file_open(&f, path, &info), 0);
    assert_int_equal(count_files(), probe >= 0 ? 0 : 1);
    atomic_file_abandon(&f);
    close(probe);
}

static void test_atomic_file_descriptor_is_written_directly(void **state)
{
    (void)state;
    struct atomic_file f;
    struct err_info info;
    char name[32];
    int fd = open(path, O_CREAT | O_WRONLY, 0600);
    snprintf(name, sizeof(name), "/dev/fd/%d", fd);
    assert_int_equal(atomic_file_open(&f, name, &info), 0);
    fputs("one", f.out);
    assert_int_equal(atomic_file_commit(&f, &info), 0);
    close(fd);
    check_content("one");
}

static void test_atomic_file_special_file_is_written_directly(void **state)
{
    (void)state;
    struct atomic_file f;
    struct err_info info;
    assert_int_equal(atomic_file_open(&f, "/dev/null", &info), 0);
    fputs("x", f.out);
    assert_int_equal(atomic_file_commit(&f, &info), 0);
    assert_int_equal(access("/dev/null", W_OK), 0);
    assert_int_equal(atomic_file_open(&f, "/dev/full", &info), 0);
    fputs("x", f.out);
    assert_int_equal(atomic_file_commit(&f, &info), ERR_IO);
}

static void test_atomic_file_missing_directory_is_named(void **state)
{
    (void)state;
    struct atomic_file f;
    struct err_info info;
    snprintf(path, sizeof(path), "%s/no/file", dir.path);
    assert_int_equal(atomic_file_open(&f, path, &info), ERR_IO);
    assert_non_null(strstr(info.message, "/no/file"));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_atomic_file_commit_replaces_the_old_file),
        TEST(test_atomic_file_abandon_keeps_the_old_file),
        TEST(test_atomic_file_failed_write_keeps_the_old_file),
        TEST(test_atomic_file_only_owner_and_group_keep_access),
        TEST(test_atomic_file_incomplete_file_has_no_name),
        TEST(test_atomic_file_descriptor_is_written_directly),
        TEST(test_atomic_file_special_file_is_written_directly),
        TEST(test_atomic_file_missing_directory_is_named),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
