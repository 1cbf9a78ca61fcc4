/* The order of the successors. test_handover.c and the simulator test the
 * facts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/replica/successor.h"

static int compare(const struct successor *a, const struct successor *b)
{
    return successor_compare(a, b, SUCCESSOR_READY, SUCCESSOR_SPEED);
}

/* A voter that is good in the criteria whose bits are set. */
static struct successor voter(unsigned good)
{
    return (struct successor){
        .is_ready = good >> SUCCESSOR_READY & 1,
        .reaches_majority = good >> SUCCESSOR_MAJORITY & 1,
        .has_space = good >> SUCCESSOR_SPACE & 1,
        .is_ahead = good >> SUCCESSOR_AHEAD & 1,
        .has_backlog = !(good >> SUCCESSOR_BACKLOG & 1),
        .is_sick = !(good >> SUCCESSOR_HEALTH & 1),
        .n_reached = 2 + (good >> SUCCESSOR_REACH & 1),
        .priority = 100 + (good >> SUCCESSOR_PRIORITY & 1),
        .commit_us = 500 - (good >> SUCCESSOR_SPEED & 1)};
}

static void test_successor_criterion_outweighs_all_later_ones(void **state)
{
    (void)state;
    for (enum successor_criterion by = 0; by <= SUCCESSOR_SPEED; by++) {
        struct successor a = voter(1U << by), b = voter(~0U << (by + 1));

        assert_true(compare(&a, &b) > 0);
        assert_true(compare(&b, &a) < 0);
        assert_int_equal(compare(&a, &a), 0);
        assert_true(by == SUCCESSOR_SPEED ||
                    successor_compare(&a, &b, by + 1, SUCCESSOR_SPEED) < 0);
        assert_true(by == SUCCESSOR_READY ||
                    successor_compare(&a, &b, SUCCESSOR_READY, by - 1) == 0);
    }
}

static void test_successor_priority_0_ranks_below_one_that_waits(void **state)
{
    const struct successor rising[] = {
        {.priority = 0, .priority_counts = true},
        {.priority = 100},
        {.priority = 200},
        {.priority = 1, .priority_counts = true},
        {.priority = 100, .priority_counts = true}};
    (void)state;
    for (size_t i = 1; i < sizeof rising / sizeof *rising; i++) {
        assert_true(compare(&rising[i], &rising[i - 1]) > 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_successor_criterion_outweighs_all_later_ones),
        cmocka_unit_test(test_successor_priority_0_ranks_below_one_that_waits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
