/* A fiber keeps its own stack, and shares the signal mask of its thread. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/machine/fiber.h"

enum { STACK_BYTES = 256 * 1024, N_PAUSES = 1000 };

struct counter {
    struct fiber *fiber;
    unsigned n;
};

static void count(void *ctx)
{
    struct counter *c = ctx;

    for (unsigned i = 1; i <= N_PAUSES; i++) {
        c->n = i;
        fiber_pause(c->fiber);
    }
}

static void test_fiber_two_take_turns_and_start_again(void **state)
{
    struct counter a = {fiber_new(STACK_BYTES), 0},
                   b = {fiber_new(STACK_BYTES), 0};

    (void)state;
    for (unsigned round = 0; round < 2; round++) {
        assert_true(fiber_start(a.fiber, count, &a));
        assert_true(fiber_start(b.fiber, count, &b));
        for (unsigned i = 1; i <= N_PAUSES; i++) {
            assert_int_equal(a.n, i);
            assert_int_equal(fiber_resume(a.fiber), i < N_PAUSES);
            assert_int_equal(b.n, i);
            assert_int_equal(fiber_resume(b.fiber), i < N_PAUSES);
        }
    }
    fiber_free(a.fiber);
    fiber_free(b.fiber);
}

static void get_mask(void *mask)
{
    (void)pthread_sigmask(SIG_BLOCK, NULL, mask);
}

static void test_fiber_leaves_the_signal_mask_unchanged(void **state)
{
    struct fiber *f = fiber_new(STACK_BYTES);
    sigset_t blocked, before, inside, after;

    (void)state;
    sigemptyset(&blocked);
    sigaddset(&blocked, SIGUSR1);
    assert_int_equal(pthread_sigmask(SIG_BLOCK, &blocked, &before), 0);
    assert_false(fiber_start(f, get_mask, &inside));
    assert_int_equal(pthread_sigmask(SIG_SETMASK, &before, &after), 0);
    assert_int_equal(sigismember(&inside, SIGUSR1), 1);
    assert_int_equal(sigismember(&after, SIGUSR1), 1);
    fiber_free(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_fiber_two_take_turns_and_start_again),
        cmocka_unit_test(test_fiber_leaves_the_signal_mask_unchanged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
