/* What a report blames for a backlog, or for a rate that was not reached. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <string.h>

#include "bench/cluster/report.h"

/* 10 s at a --rate of 200, of which the last 6 s had no leader. */
static const char *remedy_of(double healthy_rate, uint64_t n_ok)
{
    static struct report r = {.all.ns = 10 * NS_PER_S,
                              .wanted_rate = 200,
                              .has_writes = true,
                              .writes.stop_ns = 6 * NS_PER_S};
    char warning[REPORT_LINE_MAX];

    r.healthy_rate = healthy_rate;
    r.outcomes[OUTCOME_OK] = n_ok;
    return report_backlog(&r, warning);
}

static void test_report_outage_is_not_blamed_on_the_rate(void **state)
{
    (void)state;
    assert_null(remedy_of(200, 800));
}

static void test_report_rate_that_is_too_high_is_reported(void **state)
{
    (void)state;
    assert_string_equal(remedy_of(170, 680), "lower --rate");
    assert_string_equal(remedy_of(200, 400), "lower --rate");
}

static void test_report_backlog_of_an_outage_is_named(void **state)
{
    static struct report r = {.backlog_ns = 2 * NS_PER_S, .has_writes = true};
    char warning[REPORT_LINE_MAX];

    (void)state;
    faults_add_observed(&(struct fault){.name = "leader-lost"});
    assert_null(faults_end(0));
    r.writes.outage[0] = NS_PER_S;
    assert_non_null(strstr(report_backlog(&r, warning), "lower --rate"));
    r.writes.outage[0] = 2 * NS_PER_S;
    assert_non_null(strstr(report_backlog(&r, warning), "end of an outage"));
}

static void test_report_median_of_two_is_their_middle(void **state)
{
    uint64_t ns[] = {30, 10, 100};

    (void)state;
    assert_int_equal(report_median(&(struct report_times){ns, 0}), 0);
    assert_int_equal(report_median(&(struct report_times){ns, 2}), 20);
    assert_int_equal(report_median(&(struct report_times){ns, 3}), 30);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_report_outage_is_not_blamed_on_the_rate),
        cmocka_unit_test(test_report_rate_that_is_too_high_is_reported),
        cmocka_unit_test(test_report_backlog_of_an_outage_is_named),
        cmocka_unit_test(test_report_median_of_two_is_their_middle),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
