/* The lines of a password file. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

#include "util/password.h"
#include "util/value.h"

static struct passwords passwords;

static int read_bytes(const char *text, size_t size)
{
    int fd = memfd_create("password", MFD_CLOEXEC);
    struct err_info info;
    char path[32];
    int rc;

    assert_int_equal(write(fd, text, size), size);
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    rc = password_read(path, &passwords, &info);
    close(fd);
    return rc;
}

static void test_password_one_or_two_lines_succeed(void **state)
{
    static const char *const cases[][3] = {
        {"a b", "a b", ""},
        {"a\nb", "a", "b"},
        {"a\n", "a", ""},
        {"a\r", "a", ""},
        {"# c\na\n", "a", ""},
        {"a\r\n# c", "a", ""},
        {"# c\na\n# d\nb\n", "a", "b"},
        {"# c\n", "# c", ""},
        {"#c\n", "#c", ""},
        {"a\n \n", "a", ""},
        {"a \n\n \t\n", "a ", ""},
        {VALUE_BOM "a\r\nb\r\n\r\n", "a", "b"},
        {"a\r\nb\r\n", "a", "b"}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_int_equal(read_bytes(cases[i][0], strlen(cases[i][0])), 0);
        assert_string_equal(passwords.first, cases[i][1]);
        assert_string_equal(passwords.second, cases[i][2]);
        setenv("CONCORDKV_PASSWORD", cases[i][0], 1);
        assert_int_equal(password_read(NULL, &passwords, NULL), 0);
        assert_string_equal(passwords.first, cases[i][1]);
        assert_string_equal(passwords.second, cases[i][2]);
    }
}

static void test_password_empty_or_third_line_is_rejected(void **state)
{
    static const char *const texts[] = {
        "", "\n", "\na", "a\n\nb", "a\n \nb", VALUE_BOM, "a\nb\nc", "a\rb"};

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        assert_int_equal(read_bytes(texts[i], strlen(texts[i])), ERR_INVALID);
    }
    assert_int_equal(read_bytes("a\0b", 3), ERR_INVALID);
}

static void test_password_commented_out_is_rejected(void **state)
{
    static const char *const texts[] = {"#old\nnew\n", "new\r\n#old",
                                        "# c\n# d\n"};

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        assert_int_equal(read_bytes(texts[i], strlen(texts[i])), ERR_INVALID);
        setenv("CONCORDKV_PASSWORD", texts[i], 1);
        assert_int_equal(password_read(NULL, &passwords, NULL), ERR_INVALID);
    }
}

static void test_password_above_limit_is_rejected(void **state)
{
    enum { LINE = PASSWORD_MAX + 2, BOTH = 2 * LINE };
    static char text[BOTH + 1];

    (void)state;
    memset(text, 'x', sizeof text);
    assert_int_equal(read_bytes(text, PASSWORD_MAX + 1), ERR_INVALID);
    text[LINE - 2] = text[BOTH - 2] = '\r';
    text[LINE - 1] = text[BOTH - 1] = '\n';
    assert_int_equal(read_bytes(text, BOTH), 0);
    assert_int_equal(strlen(passwords.second), PASSWORD_MAX);
    assert_int_equal(read_bytes(text, BOTH + 1), ERR_INVALID);
}

static void test_password_variable_that_fits_no_file_is_kept(void **state)
{
    (void)state;
    setenv("CONCORDKV_PASSWORD", "a\nb\nc", 1);
    assert_int_equal(password_read(NULL, &passwords, NULL), 0);
    assert_string_equal(passwords.first, "a\nb\nc");
    assert_string_equal(passwords.second, "");
    setenv("CONCORDKV_PASSWORD", "\n", 1);
    assert_int_equal(password_read(NULL, &passwords, NULL), 0);
    assert_string_equal(passwords.first, "\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_password_one_or_two_lines_succeed),
        cmocka_unit_test(test_password_empty_or_third_line_is_rejected),
        cmocka_unit_test(test_password_commented_out_is_rejected),
        cmocka_unit_test(test_password_above_limit_is_rejected),
        cmocka_unit_test(test_password_variable_that_fits_no_file_is_kept),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
