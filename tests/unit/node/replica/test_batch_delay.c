/* When a batch waits for more requests. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/replica/batch_delay.h"

static uint64_t clock_us = 1000000;

static uint64_t now_us(void *ctx)
{
    (void)ctx;
    return clock_us;
}

static uint64_t now_ms(void *ctx)
{
    return now_us(ctx) / 1000;
}

static bool waits(struct batch_delay *d, uint64_t n_batch)
{
    static const struct node_io io = {.now_ms = now_ms, .now_us = now_us};
    batch_delay_update(d, &io, n_batch, n_batch);
    return batch_delay_waits(d);
}

/* A batch that does not grow. Returns whether it was delayed. */
static bool run_batch(struct batch_delay *d, uint64_t n)
{
    bool delayed = waits(d, n);
    if (delayed) {
        assert_int_equal(d->check_ms, now_ms(NULL) + 1);
        clock_us += BATCH_DELAY_MS * 1000;
        assert_false(waits(d, n));
    }
    batch_delay_end(d);
    return delayed;
}

static void test_batch_delay_few_clients_never_wait(void **state)
{
    struct batch_delay d = {0};
    (void)state;
    assert_false(run_batch(&d, BATCH_DELAY_SIBLINGS - 1));
    assert_false(run_batch(&d, 1));
}

static void test_batch_delay_ends_when_most_clients_are_back(void **state)
{
    struct batch_delay d = {0};
    (void)state;
    assert_false(run_batch(&d, 40));
    assert_true(waits(&d, 1));
    assert_true(waits(&d, 25));
    assert_false(waits(&d, 30));
}

static void test_batch_delay_full_batch_never_waits(void **state)
{
    struct batch_delay d = {0};
    (void)state;
    assert_false(run_batch(&d, 1000000));
    assert_false(run_batch(&d, BATCH_DELAY_FULL));
}

/* One client sends a pipeline and a shorter one, in turns. */
static void test_batch_delay_without_use_becomes_rare(void **state)
{
    (void)state;
    for (uint64_t n_short = 1; n_short < 60; n_short += 10) {
        struct batch_delay d = {0};
        unsigned n_delayed = 0;
        for (int i = 0; i < 5000; i++) {
            assert_false(run_batch(&d, 100));
            n_delayed += run_batch(&d, n_short);
        }
        assert_in_range(n_delayed, 1, 10000 / BATCH_DELAY_PENALTY + 3);
    }
}

/* A pipeline that arrives in two parts is a successful delay, but a short one.
 */
static void test_batch_delay_few_successes_keep_the_debt(void **state)
{
    struct batch_delay d = {0};
    unsigned n_delayed = 0;
    (void)state;
    for (int i = 0; i < 5000; i++) {
        for (int k = 0; k < 5; k++) {
            (void)waits(&d, 16);
            assert_false(run_batch(&d, 32));
        }
        n_delayed += run_batch(&d, 1);
    }
    assert_in_range(n_delayed, 1, 30000 / 100);
}

static void test_batch_delay_after_a_change_of_load_resumes(void **state)
{
    struct batch_delay d = {0};
    (void)state;
    for (int i = 0; i < 5000; i++) {
        (void)run_batch(&d, i % 2 == 0 ? 100 : 1);
    }
    for (int i = 0; i < BATCH_DELAY_PENALTY; i++) {
        assert_false(run_batch(&d, BATCH_DELAY_FULL));
    }
    assert_true(waits(&d, 1));
}

static void test_batch_delay_fewer_clients_wait_once(void **state)
{
    struct batch_delay d = {0};
    (void)state;
    assert_false(run_batch(&d, 100));
    assert_true(run_batch(&d, 20));
    assert_false(run_batch(&d, 20));
    assert_true(waits(&d, 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_batch_delay_few_clients_never_wait),
        cmocka_unit_test(test_batch_delay_ends_when_most_clients_are_back),
        cmocka_unit_test(test_batch_delay_full_batch_never_waits),
        cmocka_unit_test(test_batch_delay_without_use_becomes_rare),
        cmocka_unit_test(test_batch_delay_few_successes_keep_the_debt),
        cmocka_unit_test(test_batch_delay_after_a_change_of_load_resumes),
        cmocka_unit_test(test_batch_delay_fewer_clients_wait_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
