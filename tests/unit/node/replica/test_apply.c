/* Applying committed entries: what one loop iteration does. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "tests/lib/harness.h"

static struct harness s;

/* Each entry takes 3 ms. */
static uint64_t slow_clock_us(void *ctx)
{
    static uint64_t us;
    (void)ctx;
    return us += 3000;
}

static void test_apply_slow_entries_take_several_iterations(void **state)
{
    uint64_t before;
    (void)state;
    harness_follow(&s, 2);
    harness_append(&s, 2, 2, 2, 2, 2, "cccccccccccccccccccc", 2, 0);
    harness_settle(&s);
    assert_int_equal(s.r->apply.index, 2);
    s.r->io.now_us = slow_clock_us;
    for (uint64_t commit = 18; commit <= 22; commit++) {
        harness_append(&s, 2, 2, 22, 2, commit, "", 2, 0);
    }
    before = s.r->apply.index;
    assert_in_range(before, 3, 12);
    assert_int_equal(replica_deadline_ms(s.r), 0);
    s.now_ms += REPLICA_TICK_MS;
    replica_timer(s.r);
    assert_in_range(s.r->apply.index, before + 1, before + 10);
    harness_settle(&s);
    assert_int_equal(s.r->apply.index, 22);
    harness_close(&s);
}

static unsigned n_announced;

static void pause_twice(void *ctx)
{
    (void)ctx;
    (void)machine_pause(s.r->machine);
    (void)machine_pause(s.r->machine);
}

static void read_ended(void *ctx, int error)
{
    (void)ctx;
    assert_int_equal(error, 0);
    assert_int_equal(s.r->apply.index, 2);
}

static void read_before_first_entry(void *ctx, const struct proposal *p)
{
    (void)p;
    if (n_announced++ == 0) {
        machine_read(s.r->machine,
                     &(struct machine_task){ctx, pause_twice, read_ended});
    }
}

static void test_apply_paused_read_postpones_the_entry(void **state)
{
    uint64_t n_before;
    (void)state;
    harness_follow(&s, 2);
    harness_append(&s, 2, 2, 2, 2, 2, "cc", 2, 0);
    harness_settle(&s);
    n_before = s.n_applied;
    s.r->events.applying = read_before_first_entry;
    harness_append(&s, 2, 2, 4, 2, 4, "", 2, 0);
    assert_int_equal(machine_state(s.r->machine), MACHINE_READING);
    assert_int_equal(replica_deadline_ms(s.r), 0);
    harness_advance(&s, 3);
    assert_int_equal(s.r->apply.index, 4);
    assert_int_equal(n_announced, 3);
    assert_int_equal(s.n_applied, n_before + 2);
    harness_close(&s);
}

/* The disk is read while entries are applied, and each entry only once. */
static void test_apply_replay_reads_ahead_within_its_limit(void **state)
{
    enum { VALUE_BYTES = 100000, N_ENTRIES = 80 };
    static char value[VALUE_BYTES + 1];
    struct cache *ahead;
    uint64_t last, term, index, end;
    (void)state;
    memset(value, 'v', VALUE_BYTES);
    harness_open(&s, 1, 3);
    harness_lead(&s);
    for (unsigned i = 0; i < N_ENTRIES; i++) {
        harness_propose(&s, "key", value);
        harness_settle(&s);
    }
    last = raftlog_last_index(s.r->log);
    term = replica_term(s.r);
    harness_reopen(&s);
    s.jobs_deferred = true;
    s.r->io.coarse_us = slow_clock_us;
    s.n_applied = 0;
    ahead = &s.r->apply.ahead;
    harness_append(&s, 2, term + 1, last, term, last, "", term, 0);
    for (unsigned i = 0; i < 10; i++) {
        harness_run_jobs(&s);
    }
    index = s.r->apply.index;
    end = ahead->first + ahead->n;
    assert_in_range(index, 1, 4); /* one step */
    assert_in_range(ahead->bytes, 4 << 20, 5 << 20);
    for (unsigned i = 0; i < N_ENTRIES; i++) {
        apply_continue(s.r); /* no further read completes */
    }
    assert_true(end > index + 40);
    assert_int_equal(s.r->apply.index, end - 1);
    s.jobs_deferred = false;
    harness_run_jobs(&s);
    harness_settle(&s);
    assert_int_equal(s.r->apply.index, last);
    assert_int_equal(s.n_applied, N_ENTRIES);
    assert_int_equal(ahead->capacity, 0);
    harness_close(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_apply_slow_entries_take_several_iterations),
        cmocka_unit_test(test_apply_paused_read_postpones_the_entry),
        cmocka_unit_test(test_apply_replay_reads_ahead_within_its_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
