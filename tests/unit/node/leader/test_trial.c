/* The trial of scripts on a leader: when it begins, and what may happen while
 * it is paused. */
#include "tests/lib/harness.h"
#include "tests/unit/node/leader/propose_line.h"

#include <stdio.h>
#include <string.h>

#define INCREMENT "EVAL \"return redis.call('incr', 'n')\" 0"
#define SLOW "EVAL \"redis.call('set', 'n', 7) for i = 1, 5000 do end\" 0"
#define ENDLESS "EVAL \"redis.call('set', 'n', 7) while true do end\" 0"

static struct harness s;

/* A script pauses after about 1,000 instructions. */
static uint64_t slow_clock_us(void *ctx)
{
    static uint64_t us;
    (void)ctx;
    return us += 1000;
}

static int lead(void **state)
{
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    return 0;
}

static int close_node(void **state)
{
    bool fatal = s.fatal;
    (void)state;
    harness_close(&s);
    return fatal ? -1 : 0;
}

static void propose(const char *text)
{
    assert_int_equal(propose_line(s.leader, text, 0), 0);
}

static uint64_t last_index(void)
{
    return harness_status(&s).last_index;
}

static void commit(void)
{
    harness_ack(&s, 2, replica_term(s.r), last_index());
    harness_advance(&s, 10);
}

/* want NULL: it does not exist. */
static void assert_n(const char *want)
{
    const struct store_item *item =
        store_get(machine_store(replica_machine(s.r)), 0, bytes_of("n"));
    assert_true(want == NULL
                    ? item == NULL
                    : item != NULL && bytes_is(store_item_value(item), want));
}

static void assert_last_reply(const char *start)
{
    struct raftlog_entry e;
    struct proposal p;
    assert_int_equal(raftlog_get(s.r->log, last_index(), &e), 0);
    assert_int_equal(proposal_decode_entry(e.data, e.size, &p), 0);
    assert_true(p.effects.reply.size >= strlen(start));
    assert_memory_equal(p.effects.reply.data, start, strlen(start));
    proposal_clear(&p);
}

static void pause_in(const char *script)
{
    s.r->io.now_us = slow_clock_us;
    propose(script);
    for (unsigned i = 0; i < 20 && machine_is_committed(replica_machine(s.r));
         i++) {
        s.now_ms++;
        harness_iterate(&s);
    }
    assert_false(machine_is_committed(replica_machine(s.r)));
    assert_int_equal(replica_deadline_ms(s.r), 0);
}

/* The followers get the longer time before a long LCS runs. */
static void test_trial_announces_a_stall_before_lcs(void **state)
{
    struct wire_message m = harness_message(WIRE_HEALTH);
    (void)state;
    m.as.health.space_bytes = UINT64_MAX;
    harness_receive(&s, 2, &m);
    m = harness_message(WIRE_PULSE_RESULT);
    m.as.pulse.sent_us = s.now_ms * 1000 - 100;
    harness_receive(&s, 2, &m);
    harness_advance(&s, 20);
    assert_int_equal(harness_last(&s, 2, WIRE_PULSE)->as.pulse.timeout_ms, 75);
    propose("EVAL \"redis.call('lcs', 'a', 'b')\" 0");
    harness_advance(&s, 20);
    assert_int_equal(harness_last(&s, 2, WIRE_PULSE)->as.pulse.timeout_ms, 75);
    propose("EVAL \"redis.call('setrange', 'a', 8000, 'x') "
            "redis.call('lcs', 'a', 'a')\" 0");
    commit();
    assert_last_reply("$-1");
    assert_int_equal(
        (uint32_t)harness_last(&s, 2, WIRE_PULSE)->as.pulse.timeout_ms, 300);
}

static void submit(const char *text)
{
    propose(text);
    harness_advance(&s, 3);
}

static void test_trial_sees_unapplied_entries(void **state)
{
    uint64_t first = last_index();
    (void)state;
    submit("SET n 10");
    submit(INCREMENT);
    assert_last_reply(":11\r\n");
    propose("INCR n");
    submit(INCREMENT);
    assert_int_equal(last_index(), first + 4);
    assert_last_reply(":13\r\n");
    assert_int_equal(leader_n_replayed_trials(s.leader), 2);
    assert_n(NULL);
    commit();
    assert_n("13");
}

static void test_trial_replays_each_entry_at_its_time(void **state)
{
    (void)state;
    submit("SET n 10 PX 20");
    submit(INCREMENT);
    assert_last_reply(":11\r\n");
    s.clock_ms += 20;
    submit(INCREMENT);
    assert_last_reply(":1\r\n");
    commit();
    assert_n("1");
}

static void assert_script_waits(const char *reply)
{
    uint64_t last = last_index();

    submit(INCREMENT);
    harness_advance(&s, 3);
    assert_int_equal(last_index(), last);
    assert_true(replica_deadline_ms(s.r) > s.now_ms);
    commit();
    assert_last_reply(reply);
    commit();
}

static void test_trial_with_a_near_majority_waits(void **state)
{
    struct wire_message m = harness_message(WIRE_PULSE_RESULT);
    (void)state;
    m.as.pulse.sent_us = s.now_ms * 1000 - 100;
    harness_receive(&s, 2, &m);
    submit("INCR n");
    assert_script_waits(":2\r\n");
    assert_int_equal(leader_n_replayed_trials(s.leader), 0);
}

static void test_trial_after_a_flush_waits(void **state)
{
    (void)state;
    submit("FLUSHALL");
    assert_script_waits(":1\r\n");
}

static void test_trial_after_many_entries_waits(void **state)
{
    (void)state;
    for (int i = 0; i < 64; i++) {
        propose("INCR n");
    }
    submit("INCR n");
    assert_script_waits(":66\r\n");
}

static void test_trial_after_a_large_entry_waits(void **state)
{
    (void)state;
    submit("EVAL \"redis.call('set', 'k', string.rep('x', 65536))\" 0");
    assert_script_waits(":1\r\n");
}

static void test_trial_after_slow_entries_waits(void **state)
{
    (void)state;
    for (int i = 0; i < 3; i++) {
        submit("INCR n");
    }
    s.r->io.now_us = slow_clock_us;
    assert_script_waits(":4\r\n");
}

static void test_trial_near_the_memory_limit_waits(void **state)
{
    (void)state;
    s.leader->options.memory_max = 8 * 1024 * 1024 + 128 * 1024;
    submit("SETRANGE k 8200000 x");
    assert_script_waits(":1\r\n");
    submit("INCR n");
    assert_script_waits(":3\r\n");
}

static void test_trial_after_many_trials_waits(void **state)
{
    (void)state;
    for (int i = 0; i < TRIAL_RESULTS_MAX; i++) {
        submit(INCREMENT);
    }
    assert_last_reply(":16\r\n");
    assert_script_waits(":17\r\n");
}

static void test_trial_growth_counts_only_until_it_is_applied(void **state)
{
    (void)state;
    for (int i = 0; i < 40; i++) {
        uint64_t last = last_index();

        submit("EVAL \"redis.call('rpush', 'q', string.rep('x', 9000))\" 0");
        assert_int_equal(last_index(), last + 1);
        assert_in_range(s.leader->memory.tried_bytes, i > 0 ? 18000 : 9000,
                        40000);
        harness_ack(&s, 2, replica_term(s.r), last);
    }
}

static void test_trial_wrong_hash_before_a_later_trial_is_fatal(void **state)
{
    (void)state;
    submit(INCREMENT);
    submit(INCREMENT);
    assert_int_equal(store_set(machine_store(replica_machine(s.r)), 0,
                               bytes_of("n"), bytes_of("5"), STORE_STRING, 0),
                     0);
    harness_ack(&s, 2, replica_term(s.r), last_index() - 1);
    assert_true(s.fatal);
    s.fatal = false;
}

static void test_trial_ends_before_a_flush(void **state)
{
    uint64_t first = last_index();
    (void)state;
    propose(INCREMENT);
    propose("FLUSHALL");
    propose(INCREMENT);
    harness_advance(&s, 10);
    assert_int_equal(last_index(), first + 2);
    commit();
    assert_last_reply(":1\r\n");
}

static void test_trial_after_a_limit_starts_again(void **state)
{
    (void)state;
    s.r->io.now_us = slow_clock_us;
    s.leader->options.script_timeout_ms = 200;
    propose(ENDLESS);
    propose(INCREMENT);
    harness_advance(&s, 50);
    assert_last_reply("-ERR script exceeded its time limit");
    commit();
    commit();
    assert_n("1");
}

static void test_trial_that_runs_long_asks_for_a_grace_period(void **state)
{
    uint64_t grace_ms = 0;
    (void)state;
    pause_in(ENDLESS);
    for (unsigned i = 0; i < 500 && grace_ms == 0; i++) {
        harness_iterate(&s);
        grace_ms = pulse_grace_ms(s.r);
    }
    assert_in_range(grace_ms, 100, machine_work_us(s.r->machine) / 2000);
}

static void test_trial_pauses_for_heartbeats(void **state)
{
    (void)state;
    pause_in(ENDLESS);
    harness_clear_sent(&s);
    s.now_ms += 100;
    harness_iterate(&s);
    assert_false(machine_is_committed(replica_machine(s.r)));
    assert_true(harness_count(&s, 2, WIRE_APPEND_ENTRIES) > 0);
}

/* The next leader has committed an entry meanwhile. */
static void test_trial_is_undone_when_the_leader_steps_down(void **state)
{
    uint64_t term = replica_term(s.r), last = last_index();
    (void)state;
    pause_in(ENDLESS);
    harness_append(&s, 2, term + 1, last, term, last + 1, "c", term + 1, 0);
    assert_int_equal(replica_applied(s.r), last);
    harness_advance(&s, 10);
    assert_int_equal(replica_applied(s.r), last + 1);
    assert_int_equal(last_index(), last + 1);
    assert_n(NULL);
}

static void test_trial_delays_a_snapshot(void **state)
{
    (void)state;
    propose("SET n 1");
    harness_advance(&s, 10);
    commit();
    s.jobs_deferred = true;
    assert_int_equal(replica_snapshot(s.r), 0);
    pause_in(SLOW);
    harness_run_jobs(&s);
    s.jobs_deferred = false;
    harness_advance(&s, REPLICA_TICK_MS);
    assert_int_equal(harness_status(&s).snapshot_index, replica_applied(s.r));
    harness_reopen(&s); /* checks the hash of the snapshot */
    assert_n("1");
}

static bool recall(size_t i)
{
    const struct queued_write p = s.leader->writes.all[i];
    return leader_recall(s.leader, replica_term(s.r), p.origin, p.request_id);
}

static void test_trial_killed_script_has_no_effect(void **state)
{
    (void)state;
    assert_int_equal(leader_kill_script(s.leader), ERR_NOTFOUND);
    pause_in(ENDLESS);
    propose(INCREMENT);
    assert_int_equal(leader_kill_script(s.leader), 0);
    harness_advance(&s, 10);
    assert_last_reply("-ERR script was ended by SCRIPT KILL and had no effect");
    assert_int_equal(leader_kill_script(s.leader), ERR_NOTFOUND);
    commit();
    assert_n(NULL);
    harness_advance(&s, 10);
    commit();
    assert_n("1");
}

static void test_trial_only_requests_that_wait_are_recalled(void **state)
{
    uint64_t first = last_index();
    (void)state;
    pause_in(SLOW);
    propose(INCREMENT);
    propose("INCRBY n 10");
    propose("INCRBY n 100");
    assert_false(recall(0));
    assert_false(leader_recall(s.leader, replica_term(s.r) - 1, 0,
                               s.leader->writes.all[1].request_id));
    assert_true(recall(1));
    assert_true(recall(2));
    harness_advance(&s, 50);
    assert_int_equal(last_index(), first + 2);
    assert_int_equal(s.leader->writes.bytes, 0);
    commit();
    assert_n("17");
}

/* The result of the script was computed with that write. */
static void test_trial_write_before_a_result_is_not_recalled(void **state)
{
    (void)state;
    propose("SET n 10");
    propose(INCREMENT);
    trial_begin(s.leader);
    assert_false(trial_is_active(s.leader));
    assert_false(recall(0));
    harness_advance(&s, 10);
    commit();
    assert_n("11");
}

/* ---- the replies for gateways ---- */

enum { SESSION = 7 };

static int lead_alone(void **state)
{
    (void)state;
    harness_open(&s, 1, 1);
    harness_settle(&s);
    return 0;
}

static void propose_encoded(struct proposal p)
{
    uint32_t size;
    void *block = proposal_encode(&p, &size);

    assert_int_equal(leader_propose(s.leader, replica_term(s.r), block, size),
                     0);
    block_unref(block);
}

/* leader_events.looked_up */
static void pass_time(void *ctx, const struct command_env *env)
{
    (void)ctx;
    (void)env;
    s.now_ms += 4;
    s.clock_ms += 4;
}

/* The session ends during the trial. The sweep then deletes the session and its
 * reply, but would delete the key `late` if that reply were missing. */
static void test_trial_ends_before_a_sweep_of_unstored_replies(void **state)
{
    struct bytes argv[] = {bytes_of("EVAL"),
                           bytes_of("return redis.call('incr', 'n')"),
                           bytes_of("0")};
    struct proposal p = {
        .kind = PROPOSAL_SESSION,
        .level = LEVEL_MAX,
        .origin = 1,
        .request_id = 1000,
        .stamp = {.session = SESSION, .sequence = 1, .epoch = 1},
        .change.kind = STAMP_OPEN};
    struct stamp_session session = {0};
    char line[64];

    (void)state;
    propose_encoded(p);
    harness_settle(&s);
    assert_true(stamp_next_session(machine_store(s.r->machine), &session));
    (void)snprintf(line, sizeof line, "SET late v PXAT %llu",
                   (unsigned long long)session.expire_ms + 1);
    propose(line);
    harness_settle(&s);
    s.now_ms += session.expire_ms - 2 - s.clock_ms;
    s.clock_ms = session.expire_ms - 2;
    s.leader->events.looked_up = pass_time;
    p.kind = PROPOSAL_COMMAND;
    p.request_id++;
    p.needs_trial = true;
    p.code = COMMAND_CODE_EVAL;
    p.argc = 3;
    p.argv = argv;
    propose_encoded(p);
    propose_encoded((struct proposal){.kind = PROPOSAL_SWEEP, .sweep_max = 2});
    propose(INCREMENT);
    harness_settle(&s);
    harness_advance(&s, 10);
    assert_false(s.fatal);
    assert_n("2");
    assert_false(stamp_any(machine_store(s.r->machine)));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, lead, close_node)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_trial_announces_a_stall_before_lcs),
        TEST(test_trial_sees_unapplied_entries),
        TEST(test_trial_replays_each_entry_at_its_time),
        TEST(test_trial_with_a_near_majority_waits),
        TEST(test_trial_after_a_flush_waits),
        TEST(test_trial_after_many_entries_waits),
        TEST(test_trial_after_a_large_entry_waits),
        TEST(test_trial_after_slow_entries_waits),
        TEST(test_trial_near_the_memory_limit_waits),
        TEST(test_trial_after_many_trials_waits),
        TEST(test_trial_growth_counts_only_until_it_is_applied),
        TEST(test_trial_wrong_hash_before_a_later_trial_is_fatal),
        TEST(test_trial_ends_before_a_flush),
        TEST(test_trial_after_a_limit_starts_again),
        TEST(test_trial_pauses_for_heartbeats),
        TEST(test_trial_that_runs_long_asks_for_a_grace_period),
        TEST(test_trial_is_undone_when_the_leader_steps_down),
        TEST(test_trial_delays_a_snapshot),
        TEST(test_trial_killed_script_has_no_effect),
        TEST(test_trial_only_requests_that_wait_are_recalled),
        TEST(test_trial_write_before_a_result_is_not_recalled),
        cmocka_unit_test_setup_teardown(
            test_trial_ends_before_a_sweep_of_unstored_replies, lead_alone,
            close_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
