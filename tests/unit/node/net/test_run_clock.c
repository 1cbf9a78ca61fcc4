/* The clock that skips long pauses of the process. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <time.h>

#include "node/net/run_clock.h"

enum { HOUR_MS = 3600000 };

static uint64_t monotonic_ms = HOUR_MS, cpu_s;

/* Replaces the function of libc, which the clock asks for the processor time.
 */
int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
    (void)clock_id;
    *tp = (struct timespec){(time_t)cpu_s, 0};
    return 0;
}

/* How much the clock counts of a gap between two readings. */
static uint64_t counted(uint64_t gap_ms)
{
    uint64_t before_ms = run_clock_ms(monotonic_ms);

    monotonic_ms += gap_ms;
    return run_clock_ms(monotonic_ms) - before_ms;
}

static void test_run_clock_pause_is_skipped_once_started(void **state)
{
    (void)state;
    assert_int_equal(counted(HOUR_MS), HOUR_MS);
    run_clock_start(monotonic_ms);
    assert_int_equal(counted(HOUR_MS), 1);
    assert_int_equal(counted(RUN_CLOCK_PAUSE_MS + 1), 1);
    assert_int_equal(counted(7), 7);
    assert_int_equal(run_clock_ms(monotonic_ms) + run_clock_paused_ms(),
                     monotonic_ms);
}

static void test_run_clock_short_stops_and_long_work_count(void **state)
{
    (void)state;
    run_clock_start(monotonic_ms);
    for (int i = 0; i < 10; i++) {
        assert_int_equal(counted(RUN_CLOCK_PAUSE_MS), RUN_CLOCK_PAUSE_MS);
    }
    cpu_s += 9;
    assert_int_equal(counted(10000), 10000);
    cpu_s += 2;
    assert_int_equal(counted(HOUR_MS), 2001);
}

static void test_run_clock_cached_reading_does_not_go_back(void **state)
{
    uint64_t cached_ms = monotonic_ms, before_us;

    (void)state;
    run_clock_start(monotonic_ms);
    before_us = run_clock_us(monotonic_ms * 1000 + 999);
    monotonic_ms += HOUR_MS;
    assert_int_equal(run_clock_us(monotonic_ms * 1000), before_us + 1);
    assert_int_equal(run_clock_ms(cached_ms), run_clock_ms(monotonic_ms));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_run_clock_pause_is_skipped_once_started),
        cmocka_unit_test(test_run_clock_short_stops_and_long_work_count),
        cmocka_unit_test(test_run_clock_cached_reading_does_not_go_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
