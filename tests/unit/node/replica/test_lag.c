/* Replication lag, as leader and as follower. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tests/lib/harness.h"

static struct harness s;

static void test_lag_of_acknowledged_entry_is_recorded_once(void **state)
{
    const struct histogram *lag;
    uint64_t last;
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    replica_reset_stats(s.r);
    lag = harness_status(&s).lag_us;
    harness_propose(&s, "a", "1");
    harness_settle(&s);
    last = harness_status(&s).last_index;
    harness_ack(&s, 2, replica_term(s.r), last - 1);
    assert_int_equal(lag->n, 0);
    harness_advance(&s, 7);
    harness_ack(&s, 2, replica_term(s.r), last);
    harness_ack(&s, 2, replica_term(s.r), last);
    assert_int_equal(lag->n, 1);
    assert_int_equal(lag->max, 7000);
    assert_false(harness_status(&s).lagging);
    harness_close(&s);
}

static void test_lag_after_start_is_high_until_caught_up(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    harness_connect_all(&s);
    assert_true(harness_status(&s).lagging);
    harness_append(&s, 2, 2, 1, 1, 3, "c", 2, 3);
    harness_settle(&s);
    assert_true(harness_status(&s).lagging);
    harness_append(&s, 2, 2, 2, 2, 3, "c", 2, 3);
    harness_settle(&s);
    assert_false(harness_status(&s).lagging);
    harness_close(&s);
}

static void test_lag_of_follower_without_progress_becomes_high(void **state)
{
    (void)state;
    harness_follow(&s, 3);
    for (unsigned ms = 0; ms < LAG_MS_MAX; ms += 100) {
        assert_false(harness_status(&s).lagging);
        assert_false(replica_is_behind(s.r));
        harness_append(&s, 2, 2, 3, 2, 4, "", 2, 3);
        harness_advance(&s, 100);
    }
    harness_append(&s, 2, 2, 3, 2, 4, "", 2, 3);
    assert_true(harness_status(&s).lagging);
    assert_true(replica_is_behind(s.r));
    harness_append(&s, 2, 2, 3, 2, 4, "c", 2, 3);
    harness_settle(&s);
    assert_false(replica_is_behind(s.r));
    assert_false(harness_status(&s).lagging);
    harness_close(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_lag_of_acknowledged_entry_is_recorded_once),
        cmocka_unit_test(test_lag_after_start_is_high_until_caught_up),
        cmocka_unit_test(test_lag_of_follower_without_progress_becomes_high),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
