/* The clock check of a backup, with a node that does not tell its time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/backup/clock_skew.h"

static void test_clock_skew_warns_once_without_the_time(void **state)
{
    struct source source = {.hides_time = true};
    struct err_info info;
    struct clock_skew d;
    char line[300];
    (void)state;
    assert_int_equal(clock_skew_read(&d, &source, &info), 0);
    assert_int_not_equal(clock_skew_expiry_ms(&d), 0);

    FILE *messages = tmpfile();
    int saved = dup(STDERR_FILENO);
    assert_non_null(messages);
    (void)dup2(fileno(messages), STDERR_FILENO);
    clock_skew_warn(&d, "");
    clock_skew_warn(&d, "");
    (void)dup2(saved, STDERR_FILENO);
    (void)close(saved);
    assert_int_equal(fseek(messages, 0, SEEK_SET), 0);
    assert_non_null(fgets(line, sizeof line, messages));
    assert_non_null(strstr(line, "+time"));
    assert_null(fgets(line, sizeof line, messages));
    (void)fclose(messages);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_clock_skew_warns_once_without_the_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
