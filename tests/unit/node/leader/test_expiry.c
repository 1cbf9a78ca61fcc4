/* The replicated clock, and the sweeps that end keys by it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/command/command.h"
#include "util/block.h"
#include "tests/lib/harness.h"
#include "tests/unit/node/leader/propose_line.h"

static struct harness s;

/* SET key v PXAT at_ms. */
static void set_until(const char *key, uint64_t at_ms)
{
    char number[32] = "";
    struct bytes argv[] = {bytes_of("SET"), bytes_of(key), bytes_of("v"),
                           bytes_of("PXAT"), bytes_of(number)};
    struct proposal p = {.kind = PROPOSAL_COMMAND,
                         .origin = 1,
                         .request_id = 7,
                         .code = COMMAND_CODE_SET,
                         .argc = 5,
                         .argv = argv};
    uint32_t size;
    void *payload;

    snprintf(number, sizeof number, "%llu", (unsigned long long)at_ms);
    argv[4] = bytes_of(number);
    payload = proposal_encode(&p, &size);
    assert_non_null(payload);
    assert_int_equal(leader_propose(s.leader, replica_term(s.r), payload, size),
                     0);
    block_unref(payload);
}

static uint64_t last(void)
{
    return raftlog_last_index(s.r->log);
}

/* A leader that is its whole cluster. */
static void lead(void)
{
    harness_open(&s, 1, 1);
    assert_true(replica_is_leader(s.r));
    harness_settle(&s);
}

/* ---- sweeps ---- */

static void test_expiry_without_due_keys_writes_nothing(void **state)
{
    uint64_t index;
    (void)state;
    lead();
    set_until("k", s.clock_ms + 1000);
    harness_settle(&s);
    index = last();
    harness_advance(&s, 990);
    assert_int_equal(last(), index);
    assert_int_equal(store_count(machine_store(s.r->machine)), 1);
    harness_close(&s);
}

static void test_expiry_due_key_is_deleted_once(void **state)
{
    uint64_t index;
    (void)state;
    lead();
    set_until("a", s.clock_ms + 100);
    set_until("b", s.clock_ms + 101);
    set_until("c", s.clock_ms + 100000);
    harness_settle(&s);
    index = last();
    harness_advance(&s, 101 + REPLICA_TICK_MS);
    /* The disk takes its own time: the first sweep may have left one. */
    harness_advance(&s, 2 * REPLICA_TICK_MS);
    assert_int_equal(store_count(machine_store(s.r->machine)), 1);
    assert_int_equal(harness_status(&s).n_expired, 2);
    assert_in_range(last(), index + 1, index + 2);
    index = last();
    harness_advance(&s, 20 * REPLICA_TICK_MS);
    assert_int_equal(last(), index);
    harness_close(&s);
}

/* No entry takes long to apply, and the next does not wait for a tick. */
static void test_expiry_of_many_keys_takes_several_entries(void **state)
{
    enum { N = 2 * EXPIRY_KEYS_MAX + 1 };
    uint64_t index;
    (void)state;
    lead();
    for (unsigned i = 0; i < N; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%u", i);
        set_until(key, s.clock_ms + 1000);
        if (i % 500 == 0) {
            harness_settle(&s);
        }
    }
    harness_settle(&s);
    assert_int_equal(store_count(machine_store(s.r->machine)), N);
    index = last();
    harness_advance(&s, 1000 + REPLICA_TICK_MS);
    assert_int_equal(store_count(machine_store(s.r->machine)), 0);
    assert_int_equal(harness_status(&s).n_expired, N);
    assert_int_equal(last(), index + 3);
    harness_close(&s);
}

static void test_expiry_follower_deletes_only_by_an_entry(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    harness_connect_all(&s);
    assert_int_equal(store_set(machine_store(s.r->machine), 0, bytes_of("k"),
                               bytes_of("v"), 0, 5),
                     0);
    harness_append(&s, 2, 2, 1, 1, 1, "b", 2, 3);
    harness_settle(&s);
    harness_advance(&s, 3 * REPLICA_TICK_MS);
    assert_int_equal(last(), 2);
    assert_int_equal(store_count(machine_store(s.r->machine)), 1);
    harness_close(&s);
}

/* ---- the clock ---- */

static uint64_t stall_ms;

static uint64_t stalled_us(void *ctx)
{
    (void)ctx;
    return (s.now_ms + stall_ms) * 1000;
}

static void test_expiry_clock_gains_nothing_from_a_stall(void **state)
{
    (void)state;
    lead();
    s.r->io.now_us = stalled_us;
    stall_ms = 4000; /* within one iteration of the loop */
    s.clock_ms += stall_ms;
    assert_int_equal(leader_clock(s.leader), s.clock_ms);
    s.now_ms += stall_ms;
    stall_ms = 0;
    assert_int_equal(leader_clock(s.leader), s.clock_ms);
    harness_close(&s);
}

static void
test_expiry_clock_advances_when_the_wall_clock_goes_back(void **state)
{
    uint64_t before, later;
    (void)state;
    lead();
    before = leader_clock(s.leader);
    assert_int_equal(before, s.clock_ms);
    s.clock_ms -= 100;
    assert_int_equal(leader_clock(s.leader), before);
    /* At half the speed, asked for often or not, until they meet. */
    for (unsigned i = 0; i < 100; i++) {
        s.now_ms++;
        s.clock_ms++;
        later = leader_clock(s.leader);
        assert_int_equal(later, before + (i + 1) / 2);
    }
    s.now_ms += 100;
    s.clock_ms += 100;
    assert_int_equal(leader_clock(s.leader), s.clock_ms);
    assert_int_equal(s.clock_ms, before + 100);
    s.now_ms += 10;
    s.clock_ms += 10;
    assert_int_equal(leader_clock(s.leader), s.clock_ms);
    harness_close(&s);
}

static void
test_expiry_clock_follows_a_wall_clock_that_jumps_ahead(void **state)
{
    (void)state;
    lead();
    set_until("k", s.clock_ms + 3600000);
    harness_settle(&s);
    s.clock_ms += 3600000;
    assert_int_equal(leader_clock(s.leader), s.clock_ms);
    harness_advance(&s, 2 * REPLICA_TICK_MS);
    assert_int_equal(store_count(machine_store(s.r->machine)), 0);
    harness_close(&s);
}

static void test_expiry_clock_survives_restart(void **state)
{
    uint64_t clock_ms;
    (void)state;
    lead();
    s.clock_ms += 5000;
    set_until("k", s.clock_ms + 100000);
    harness_settle(&s);
    clock_ms = s.clock_ms;
    assert_int_equal(machine_clock(replica_machine(s.r)), clock_ms);
    s.clock_ms -= 4000;
    harness_reopen(&s); /* from the log */
    assert_int_equal(machine_clock(replica_machine(s.r)), clock_ms);
    assert_true(leader_clock(s.leader) >= clock_ms);
    s.options.snapshots.trailing_entries = 1;
    harness_snapshot(&s);
    harness_reopen(&s); /* from the snapshot */
    assert_true(harness_status(&s).snapshot_index > 2);
    assert_int_equal(machine_clock(replica_machine(s.r)), clock_ms);
    assert_true(leader_clock(s.leader) >= clock_ms);
    assert_int_equal(store_next_expiry(machine_store(s.r->machine)),
                     clock_ms + 100000);
    harness_close(&s);
}

/* What an earlier leader wrote counts for the entries after it, also when it
 * came before a restart. */
static void clock_of_the_log(bool restart)
{
    uint64_t clock_ms;
    harness_open(&s, 1, 3);
    harness_connect_all(&s);
    s.clock_ms += 60000;
    clock_ms = s.clock_ms;
    harness_append(&s, 2, 2, 1, 1, 1, "c", 2, 3);
    harness_settle(&s);
    s.clock_ms -= 60000;
    if (restart) {
        harness_reopen(&s);
    }
    assert_true(machine_clock(replica_machine(s.r)) < clock_ms);
    harness_lead(&s);
    harness_propose(&s, "mine", "v"); /* the test's own stamp is behind */
    harness_settle(&s);
    harness_ack(&s, 2, replica_term(s.r), last());
    harness_settle(&s);
    assert_true(machine_clock(replica_machine(s.r)) >= clock_ms);
    assert_true(leader_clock(s.leader) >= clock_ms);
    harness_close(&s);
}

static void test_expiry_clock_continues_from_uncommitted_entries(void **state)
{
    (void)state;
    clock_of_the_log(false);
}

static void
test_expiry_clock_continues_from_entries_before_restart(void **state)
{
    (void)state;
    clock_of_the_log(true);
}

/* ---- reads ---- */

static int read_status;
static uint64_t read_clock_ms;

static void on_read(void *ctx, int status, uint64_t clock_ms)
{
    (void)ctx;
    read_status = status;
    read_clock_ms = clock_ms;
}

static void test_expiry_settle_advances_the_clock(void **state)
{
    uint64_t index, clock_ms;
    (void)state;
    lead();
    set_until("k", s.clock_ms + 50);
    harness_settle(&s);
    index = last();
    clock_ms = machine_clock(replica_machine(s.r));
    s.clock_ms += 50; /* between two ticks */
    read_status = 1;
    assert_int_equal(replica_read(s.r, false, on_read, NULL), 0);
    replica_flush(s.r);
    assert_int_equal(read_status, 0);
    assert_int_equal(read_clock_ms, s.clock_ms);
    assert_int_equal(machine_clock(replica_machine(s.r)), clock_ms);
    assert_int_equal(last(), index);
    read_status = 1;
    assert_int_equal(replica_read(s.r, true, on_read, NULL), 0);
    replica_flush(s.r);
    assert_int_equal(read_status, 1);
    assert_int_equal(last(), index + 1);
    harness_settle(&s);
    assert_int_equal(read_status, 0);
    assert_int_equal(read_clock_ms, s.clock_ms);
    assert_int_equal(machine_clock(replica_machine(s.r)), s.clock_ms);
    assert_int_equal(store_count(machine_store(s.r->machine)), 0);
    harness_close(&s);
}

static void test_expiry_settle_of_many_reads_writes_one_entry(void **state)
{
    uint64_t index;
    (void)state;
    lead();
    set_until("k", s.clock_ms + 50);
    harness_settle(&s);
    index = last();
    s.clock_ms += 50;
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(replica_read(s.r, true, on_read, NULL), 0);
        replica_flush(s.r);
    }
    assert_int_equal(last(), index + 1);
    harness_settle(&s);
    /* And none is made when the clock is there. */
    assert_int_equal(replica_read(s.r, true, on_read, NULL), 0);
    replica_flush(s.r);
    assert_int_equal(last(), index + 1);
    harness_close(&s);
}

/* The leadership is being given away: nothing can be written any more, and who
 * asked sees that from a clock that has not advanced. */
static void test_expiry_settle_without_an_entry_ends(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    replica_drain(s.r, 2);
    harness_settle(&s);
    assert_false(replica_accepts(s.r));
    harness_clear_sent(&s);
    read_status = 1;
    assert_int_equal(replica_read(s.r, true, on_read, NULL), 0);
    replica_flush(s.r);
    if (harness_count(&s, 2, WIRE_BARRIER_PING) == 1) {
        struct wire_message m = harness_message(WIRE_BARRIER_PONG);
        m.as.barrier = harness_last(&s, 2, WIRE_BARRIER_PING)->as.barrier;
        harness_receive(&s, 2, &m);
    }
    assert_int_equal(read_status, 0);
    assert_true(machine_clock(replica_machine(s.r)) < read_clock_ms);
    harness_close(&s);
}

/* ---- the time of a write ---- */

static void propose(const char *line)
{
    assert_int_equal(propose_line(s.leader, line, 0), 0);
}

/* Commit the writes that are queued now, and no later sweep. */
static void commit(void)
{
    harness_advance(&s, 5);
    harness_settle(&s);
    harness_ack(&s, 2, replica_term(s.r), last());
    harness_iterate(&s);
}

static const struct store_item *item_of(const char *key)
{
    return store_get(machine_store(s.r->machine), 0, bytes_of(key));
}

static void test_expiry_counts_from_when_a_write_runs(void **state)
{
    uint64_t end_ms;
    (void)state;
    lead();
    propose("SET before v PX 1000");
    propose("EVAL \"redis.call('set','script',1,'px',1000)\" 0");
    propose("SET after v PX 1000");
    s.now_ms += 3000;
    s.clock_ms += 3000;
    end_ms = s.clock_ms + 1000;
    harness_advance(&s, 10);
    assert_int_equal(store_count(machine_store(s.r->machine)), 3);
    assert_in_range(store_next_expiry(machine_store(s.r->machine)), end_ms,
                    end_ms + 10);
    harness_close(&s);
}

static void
test_expiry_time_rises_under_a_leader_with_a_slow_clock(void **state)
{
    uint64_t shown_us;
    (void)state;
    harness_open(&s, 1, 3);
    harness_connect_all(&s);
    s.clock_ms += 60000;
    shown_us = s.clock_ms * 1000 + 3999;
    harness_append(&s, 2, 2, 1, 1, 1, "c", 2, 3);
    harness_settle(&s);
    s.clock_ms -= 60000;
    harness_lead(&s);
    assert_true(expiry_time_us(s.leader, expiry_trial_clock(s.leader)) >
                shown_us);
    harness_close(&s);
}

static void read_for_a_second(void *ctx)
{
    (void)ctx;
    stall_ms = 1000;
    (void)machine_pause(s.r->machine);
}

static void read_ended(void *ctx, int error)
{
    (void)ctx;
    assert_int_equal(error, 0);
}

static void test_expiry_long_read_keeps_only_own_writes_queued(void **state)
{
    uint64_t index;
    (void)state;
    lead();
    index = last();
    s.r->io.now_us = stalled_us;
    machine_read(s.r->machine,
                 &(struct machine_task){NULL, read_for_a_second, read_ended});
    propose("SET own v PX 100");
    replica_flush(s.r);
    assert_int_equal(last(), index);
    assert_int_equal(propose_line_of(s.leader, 2, 1, "SET other v", 0), 0);
    replica_flush(s.r);
    assert_int_equal(last(), index + 2);
    harness_close(&s);
    stall_ms = 0;
}

/* ---- load ---- */

static void test_expiry_sweeps_keep_up_with_writes(void **state)
{
    enum { N = 3 * EXPIRY_KEYS_MAX };
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    for (unsigned i = 1; i <= 20 * N; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%u", i);
        set_until(key, s.clock_ms + 8);
        if (i % N == 0) {
            commit();
            expiry_tick(s.leader);
            harness_clear_sent(&s);
            assert_in_range(store_count(machine_store(s.r->machine)), 1, 6 * N);
        }
    }
    harness_close(&s);
}

static void test_expiry_full_memory_refuses_only_for_live_data(void **state)
{
    (void)state;
    lead();
    propose("SETRANGE large 4000000 x");
    propose("PEXPIRE large 50");
    harness_settle(&s);
    s.leader->options.memory_max = 3000000;
    assert_int_equal(propose_line(s.leader, "SET k v", 0), ERR_MEMORY);
    s.clock_ms += 50;
    assert_int_equal(propose_line(s.leader, "SET k v", 0), ERR_BUSY);
    harness_settle(&s);
    assert_null(item_of("large"));
    /* Keys that keep expiring do not delay a refusal forever. */
    propose("SET a v PX 1");
    propose("SET b v PX 2");
    propose("SET c v");
    harness_settle(&s);
    s.leader->options.memory_max = 1;
    s.clock_ms++;
    assert_int_equal(propose_line(s.leader, "SET k v", 0), ERR_BUSY);
    harness_settle(&s);
    s.clock_ms++;
    assert_int_equal(propose_line(s.leader, "SET k v", 0), ERR_MEMORY);
    harness_close(&s);
}

static void test_expiry_large_write_waits_for_one_round(void **state)
{
    const char *line = "SETRANGE large 8000000 x";
    (void)state;
    lead();
    propose("SET a v PX 1");
    propose("SET b v PX 2");
    harness_settle(&s);
    s.leader->options.memory_max = 7900000;
    s.clock_ms++;
    assert_int_equal(propose_line(s.leader, line, 0), ERR_BUSY);
    harness_settle(&s);
    assert_non_null(item_of("b"));
    s.clock_ms++;
    propose(line);
    harness_close(&s);
}

static void test_expiry_write_waits_for_expired_elements(void **state)
{
    (void)state;
    lead();
    propose("EVAL \"for i=1,50000 do redis.call('sadd','s','m'..i) end\" 0");
    propose("PEXPIRE s 1");
    harness_settle(&s);
    s.leader->options.memory_max = 500000;
    s.clock_ms += 10;
    expiry_tick(s.leader);
    harness_settle(&s);
    assert_null(item_of("s"));
    assert_int_equal(propose_line(s.leader, "SET k v", 0), ERR_BUSY);
    harness_advance(&s, 1000);
    propose("SET k v");
    harness_close(&s);
}

#define TEST(name) cmocka_unit_test(test_expiry_##name)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_expiry_clock_gains_nothing_from_a_stall),
        TEST(without_due_keys_writes_nothing),
        TEST(due_key_is_deleted_once),
        TEST(of_many_keys_takes_several_entries),
        TEST(follower_deletes_only_by_an_entry),
        TEST(clock_advances_when_the_wall_clock_goes_back),
        TEST(clock_follows_a_wall_clock_that_jumps_ahead),
        TEST(clock_survives_restart),
        TEST(clock_continues_from_uncommitted_entries),
        TEST(clock_continues_from_entries_before_restart),
        TEST(settle_advances_the_clock),
        TEST(settle_of_many_reads_writes_one_entry),
        TEST(settle_without_an_entry_ends),
        TEST(counts_from_when_a_write_runs),
        TEST(time_rises_under_a_leader_with_a_slow_clock),
        TEST(long_read_keeps_only_own_writes_queued),
        TEST(sweeps_keep_up_with_writes),
        TEST(full_memory_refuses_only_for_live_data),
        TEST(large_write_waits_for_one_round),
        TEST(write_waits_for_expired_elements),
    };
    return cmocka_run_group_tests_name("expiry", tests, NULL, NULL);
}
