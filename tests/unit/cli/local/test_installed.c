/* The address of the installed node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "cli/local/installed.h"

static void check(const char *settings, const char *wanted)
{
    char path[64], got[ENDPOINT_TEXT_MAX];
    struct endpoint e;
    FILE *file = tmpfile();

    assert_non_null(file);
    assert_true(fputs(settings, file) >= 0 && fflush(file) == 0);
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", fileno(file));
    assert_string_equal(
        installed_find(path, &e) ? endpoint_format(got, &e) : "", wanted);
    assert_int_equal(fclose(file), 0);
}

static void test_installed_node_with_settings_is_found(void **state)
{
    (void)state;
    check("CONCORDKV_ID=1", "127.0.0.1:6379");
    check("CONCORDKV_LISTEN_CLIENT=a:1\n "
          "CONCORDKV_LISTEN_CLIENT=\"0.0.0.0:2\"\r\n",
          "127.0.0.1:2");
    check("CONCORDKV_ID=1\rCONCORDKV_LISTEN_CLIENT=a:1\r", "a:1");
    check("CONCORDKV_LISTEN_CLIENT=[::]:3\n", "[::1]:3");
    check("CONCORDKV_ADVERTISE_CLIENT=kv1:4\nCONCORDKV_LISTEN_CLIENT=[::]:3\n",
          "kv1:4");
}

static void test_installed_node_without_settings_is_ignored(void **state)
{
    struct endpoint e;

    (void)state;
    check("#CONCORDKV_ID=1\n\nCONCORDKV_IDLE=1\n", "");
    check("CONCORDKV_LISTEN_CLIENT=nonsense\n", "");
    assert_false(installed_find("/proc/self/none", &e));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_installed_node_with_settings_is_found),
        cmocka_unit_test(test_installed_node_without_settings_is_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
