/* When the loop offers its processor. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/daemon/yield.h"

static uint64_t clock_us, n_reads;

/* An iteration with n new reads, and a yield of `us` if one is due. */
static bool iterate(struct yield *y, uint64_t n, uint64_t us)
{
    n_reads += n;
    if (!yield_is_due(y, clock_us, n_reads, YIELD_PENDING_MIN)) {
        return false;
    }
    clock_us += us;
    yield_took(y, clock_us - us, clock_us);
    return true;
}

static void test_yield_without_load_is_not_due(void **state)
{
    struct yield y = {0};
    (void)state;
    assert_false(yield_is_due(&y, 0, 1, YIELD_PENDING_MIN - 1));
    assert_false(yield_is_due(&y, 0, 1, 10000)); /* blocked clients */
    assert_false(yield_is_due(&y, 0, 0, 10000)); /* CONFIG RESETSTAT */
    assert_true(yield_is_due(&y, 0, 1, YIELD_PENDING_MIN));
}

static void test_yield_that_is_short_or_repaid_continues(void **state)
{
    struct yield y = {0};
    (void)state;
    for (unsigned i = 0; i < 100; i++) {
        assert_true(iterate(&y, 1, YIELD_LONG_US - 1));
        assert_true(iterate(&y, YIELD_PENALTY, YIELD_LONG_US));
    }
}

static void test_yield_to_another_program_pauses(void **state)
{
    struct yield y = {.n_reads = n_reads};
    unsigned n = 0;
    (void)state;
    while (n < 100 && iterate(&y, 20, YIELD_LONG_US)) {
        n++;
    }
    assert_int_equal(n, 1 + YIELD_DEBT_MAX / YIELD_PENALTY);
    clock_us += YIELD_PAUSE_US - 1;
    assert_false(iterate(&y, 20, 0));
    clock_us++;
    assert_true(iterate(&y, 20, 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_yield_without_load_is_not_due),
        cmocka_unit_test(test_yield_that_is_short_or_repaid_continues),
        cmocka_unit_test(test_yield_to_another_program_pauses),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
