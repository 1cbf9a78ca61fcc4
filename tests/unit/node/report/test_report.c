/* One description of a number, written for INFO and for Prometheus. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "node/report/report.h"

static void expect_numbers(bool metrics, const char *want)
{
    struct buffer text = {0};
    struct report r = {.text = &text, .metrics = metrics};
    report_printf(&r, "dir:%s\r\n", "/a");
    report_number(&r, "hits", 1, "gets_total{hit=\"y\"}", "Gets.");
    report_number(&r, NULL, 2, "gets_total{hit=\"n\"}", "");
    report_ms(&r, "age_ms", 1002, "age_seconds", "Age.");
    buffer_append(&text, "", 1);
    assert_string_equal((const char *)buffer_data(&text), want);
    buffer_close(&text);
}

static void test_report_numbers_have_both_forms(void **state)
{
    (void)state;
    expect_numbers(false, "dir:/a\r\nhits:1\r\nage_ms:1002\r\n");
    expect_numbers(true, "# HELP concordkv_gets_total Gets.\n"
                         "# TYPE concordkv_gets_total counter\n"
                         "concordkv_gets_total{hit=\"y\"} 1\n"
                         "concordkv_gets_total{hit=\"n\"} 2\n"
                         "# HELP concordkv_age_seconds Age.\n"
                         "# TYPE concordkv_age_seconds gauge\n"
                         "concordkv_age_seconds 1.002000\n");
}

static void test_report_buckets_are_exact_and_cumulative(void **state)
{
    static struct histogram h;
    struct buffer text = {0};
    struct report r = {.text = &text, .metrics = true};
    (void)state;
    histogram_record(&h, 1023);
    histogram_record(&h, 1024);
    histogram_record(&h, 20000000);
    report_histogram(&r, "t", &h, "t{a=\"b\"}", "Time.");
    buffer_append(&text, "", 1);
    assert_non_null(strstr((const char *)buffer_data(&text),
                           "concordkv_t_bucket{a=\"b\",le=\"0.000512\"} 0\n"
                           "concordkv_t_bucket{a=\"b\",le=\"0.001024\"} 1\n"
                           "concordkv_t_bucket{a=\"b\",le=\"0.002048\"} 2\n"));
    assert_non_null(strstr((const char *)buffer_data(&text),
                           "concordkv_t_bucket{a=\"b\",le=\"16.777216\"} 2\n"
                           "concordkv_t_bucket{a=\"b\",le=\"+Inf\"} 3\n"
                           "concordkv_t_sum{a=\"b\"} 20.002047\n"
                           "concordkv_t_count{a=\"b\"} 3\n"));
    buffer_close(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_report_numbers_have_both_forms),
        cmocka_unit_test(test_report_buckets_are_exact_and_cumulative),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
