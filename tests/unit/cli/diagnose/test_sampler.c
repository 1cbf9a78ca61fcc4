/* What the sampler of top pays for the lines of MONITOR. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cli/diagnose/sampler.h"

static void test_sampler_lines_in_pieces_pay_for_all_time(void **state)
{
    struct sampler s = {0};

    (void)state;
    for (int i = 1; i <= 400; i++) {
        sampler_pay(&s, i % 4 == 0 ? 1000 : 0, 20);
    }
    assert_int_equal(s.credit_us, 400 - 400 * 20);
}

static void test_sampler_few_lines_pay_their_price(void **state)
{
    struct sampler s = {0};

    (void)state;
    sampler_pay(&s, 100, 10000);
    assert_int_equal(s.credit_us, 500 - 100);
}

static void test_sampler_burst_after_silence_pays_for_recent_time(void **state)
{
    struct sampler s = {0};

    (void)state;
    sampler_pay(&s, 0, 10000000);
    s.credit_us = 0;
    sampler_pay(&s, 1000000, 0);
    assert_in_range(-s.credit_us, 10000, 50000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_sampler_lines_in_pieces_pay_for_all_time),
        cmocka_unit_test(test_sampler_few_lines_pay_their_price),
        cmocka_unit_test(test_sampler_burst_after_silence_pays_for_recent_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
