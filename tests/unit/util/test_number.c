/* Arithmetic on unsigned numbers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "util/number.h"

static void test_number_excess_does_not_wrap(void **state)
{

    (void)state;
    assert_int_equal(number_excess(UINT64_MAX, 1), UINT64_MAX - 1);
    assert_int_equal(number_excess(1, UINT64_MAX), 0);
}

static void
test_number_ranked_with_duplicates_follows_sorted_order(void **state)
{
    static const uint32_t values[] = {5, UINT32_MAX, 0, 5, 2};
    static const uint32_t sorted[] = {0, 2, 5, 5, UINT32_MAX};

    (void)state;
    for (unsigned rank = 0; rank < 5; rank++) {
        assert_int_equal(number_ranked(values, 5, rank), sorted[rank]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_number_excess_does_not_wrap),
        cmocka_unit_test(
            test_number_ranked_with_duplicates_follows_sorted_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
