/* The time until 90% of the rate is back, for histories with known rates. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "bench/cluster/recovery.h"

enum { RATE = 1000 };

/* All cases share one history. Each uses the part from begin to now. */
static struct history history;
static uint64_t begin, now;

static int begin_case(void **state)
{
    (void)state;
    begin = now += NS_PER_S;
    return 0;
}

/* Let requests end at equal distances; with every_ms 0, none. */
static void run(unsigned ms, unsigned every_ms, enum outcome outcome)
{
    for (unsigned at = 0; every_ms > 0 && at < ms; at += every_ms) {
        struct op op = {.end = now + at * NS_PER_MS,
                        .outcome = (uint8_t)outcome};
        history_add(&history, &op);
    }
    now += ms * NS_PER_MS;
}

static uint64_t recovery(void)
{
    return recovery_ns(&history, RATE, begin, now);
}

static void test_recovery_rate_counts_only_successes(void **state)
{
    (void)state;
    run(1000, 1, OUTCOME_OK);
    run(1000, 1, OUTCOME_ERROR);
    assert_int_equal((int)recovery_rate(&history, begin, now), RATE / 2);
    assert_int_equal((int)recovery_rate(&history, begin, begin), 0);
    assert_int_equal(recovery_ns(&history, 0, begin, now), NEVER);
}

static void test_recovery_harmless_fault_takes_no_time(void **state)
{
    (void)state;
    run(2000, 1, OUTCOME_OK);
    assert_int_equal(recovery(), 0);
}

static void test_recovery_short_outage_is_exact(void **state)
{
    (void)state;
    run(12, 0, OUTCOME_OK);
    run(2000, 1, OUTCOME_OK);
    assert_int_equal(recovery(), 12 * NS_PER_MS);
}

static void test_recovery_burst_and_errors_are_ignored(void **state)
{
    (void)state;
    run(2000, 2, OUTCOME_OK);
    run(1500, 1, OUTCOME_OK);
    run(1000, 1, OUTCOME_UNKNOWN);
    run(3000, 1, OUTCOME_OK);
    assert_int_equal(recovery(), 4500 * NS_PER_MS);
}

static void test_recovery_later_short_stall_is_ignored(void **state)
{
    (void)state;
    run(500, 4, OUTCOME_OK);
    run(2000, 1, OUTCOME_OK);
    run(100, 0, OUTCOME_OK);
    run(2000, 1, OUTCOME_OK);
    assert_int_equal(recovery(), 500 * NS_PER_MS);
}

static void test_recovery_must_last(void **state)
{
    (void)state;
    run(5000, 2, OUTCOME_OK);
    assert_int_equal(recovery(), NEVER);
    run(900, 1, OUTCOME_OK);
    assert_int_equal(recovery(), NEVER);
    run(200, 1, OUTCOME_OK);
    assert_int_equal(recovery(), 5 * NS_PER_S);
    run(1000, 0, OUTCOME_OK);
    assert_int_equal(recovery(), NEVER);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_recovery_rate_counts_only_successes,
                               begin_case),
        cmocka_unit_test_setup(test_recovery_harmless_fault_takes_no_time,
                               begin_case),
        cmocka_unit_test_setup(test_recovery_short_outage_is_exact, begin_case),
        cmocka_unit_test_setup(test_recovery_burst_and_errors_are_ignored,
                               begin_case),
        cmocka_unit_test_setup(test_recovery_later_short_stall_is_ignored,
                               begin_case),
        cmocka_unit_test_setup(test_recovery_must_last, begin_case),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
