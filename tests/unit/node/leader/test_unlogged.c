/* Writes and scripts that change nothing: when they need no entry, and
 * what confirms them. */
#include "tests/lib/harness.h"
#include "tests/unit/node/leader/propose_line.h"

#include <string.h>

#define READ "EVAL \"return redis.call('get', 'n')\" 0"
#define CLAIM "EVAL \"return redis.call('setnx', 'n', 1)\" 0"
#define TIME "EVAL \"return redis.call('time')[1]\" 0"
/* Logs a line. Then it sets n if the time is before the second in `due`. */
#define POLL                                                                   \
    "EVAL \"redis.log(redis.LOG_WARNING, 'x') "                                \
    "if redis.call('time')[1] < (redis.call('get', 'due') or '') then "        \
    "redis.call('set', 'n', 1) end\" 0"
#define SLOW "EVAL \"for i = 1, 9000 do end return redis.call('get', 'n')\" 0"
#define LOG "EVAL \"redis.log(redis.LOG_WARNING, 'x') return 5\" 0"
#define NONE "$-1\r\n"
#define ONE "$1\r\n1\r\n"
#define TWO "$1\r\n2\r\n"

static struct harness s;
static struct buffer replies;
static unsigned n_logged;
static uint64_t applied_at_reply;

static bool may_skip_log(void *ctx, const struct proposal *p)
{
    (void)ctx;
    (void)p;
    return true;
}

static void unlogged(void *ctx, const struct proposal *p, bool is_applying)
{
    (void)ctx;
    (void)is_applying;
    buffer_append(&replies, p->effects.reply.data, p->effects.reply.size);
    applied_at_reply = replica_applied(s.r);
}

static void count_lines(void *ctx, enum event_level level, const char *line)
{
    (void)ctx;
    (void)level;
    n_logged += strstr(line, "script_log") != NULL;
}

static void ignore_read(void *ctx, int status, uint64_t clock_ms)
{
    (void)ctx;
    (void)status;
    (void)clock_ms;
}

static uint64_t slow_clock_us(void *ctx)
{
    static uint64_t us;
    (void)ctx;
    return us += 200;
}

static int try_to_propose(const char *text)
{
    return propose_line(s.leader, text, leader_clock(s.leader));
}

static void propose(const char *text)
{
    assert_int_equal(try_to_propose(text), 0);
}

static void submit(const char *text)
{
    propose(text);
    harness_advance(&s, 3);
}

static uint64_t last_index(void)
{
    return harness_status(&s).last_index;
}

static void commit_through(uint64_t index)
{
    harness_ack(&s, 2, replica_term(s.r), index);
    harness_advance(&s, 3);
}

static void commit(void)
{
    commit_through(last_index());
}

static void answer_round(void)
{
    struct wire_message m = harness_message(WIRE_BARRIER_PONG);

    m.as.barrier = harness_last(&s, 2, WIRE_BARRIER_PING)->as.barrier;
    harness_receive(&s, 2, &m);
    harness_settle(&s);
}

static void expect(const char *want)
{
    assert_int_equal(buffer_size(&replies), strlen(want));
    assert_true(*want == '\0' || bytes_is(buffer_bytes(&replies), want));
    buffer_clear(&replies);
}

/* The first run of a script stores it, which needs an entry. */
static int lead(void **state)
{
    static const char *const lines[] = {READ, CLAIM, TIME,   SLOW,
                                        LOG,  POLL,  "DEL n"};
    (void)state;
    harness_open(&s, 1, 3);
    harness_lead(&s);
    s.leader->events.may_skip_log = may_skip_log;
    s.leader->events.unlogged = unlogged;
    s.r->io.event = count_lines;
    buffer_init(&replies);
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        submit(lines[i]);
        commit();
    }
    expect("");
    harness_clear_sent(&s);
    n_logged = 0;
    return 0;
}

static int close_node(void **state)
{
    bool fatal = s.fatal;
    (void)state;
    harness_close(&s);
    buffer_close(&replies);
    return fatal ? -1 : 0;
}

/* ---- what confirms a result ---- */

static void test_unlogged_waits_for_a_round_after_its_trial(void **state)
{
    uint64_t last = last_index();
    (void)state;
    submit(READ);
    submit(READ);
    expect("");
    answer_round();
    expect(NONE);
    answer_round();
    expect(NONE);
    assert_int_equal(last_index(), last);
}

static void test_unlogged_waits_for_the_entry_that_it_saw(void **state)
{
    uint64_t last = last_index();
    (void)state;
    propose(READ);
    propose(CLAIM);
    propose(CLAIM);
    propose("INCR n");
    submit(READ);
    assert_int_equal(last_index(), last + 2);
    assert_int_equal(harness_count(&s, 0, WIRE_BARRIER_PING), 0);
    expect("");
    commit_through(last + 1);
    expect(NONE ":0\r\n");
    assert_int_equal(applied_at_reply, last);
    commit();
    expect(TWO);
}

static void test_unlogged_precedes_a_later_entry(void **state)
{
    uint64_t last = last_index();
    (void)state;
    submit(READ);
    submit("SET n 1");
    commit();
    expect(NONE);
    assert_int_equal(applied_at_reply, last);
    submit(READ);
    answer_round(); /* of the first */
    expect("");
}

static void test_unlogged_is_confirmed_after_a_change_of_leader(void **state)
{
    uint64_t term = replica_term(s.r), last = last_index();
    (void)state;
    propose(CLAIM);
    propose(CLAIM);
    propose("INCR n");
    submit(READ);
    harness_append(&s, 2, term + 1, last + 1, term, last + 2, "b", term + 1, 0);
    harness_advance(&s, 3);
    assert_int_equal(replica_applied(s.r), last + 2);
    expect(":0\r\n");
    assert_int_equal(s.leader->unlogged.bytes, 0);
}

/* The round waits behind another, and then goes to the next leader. */
static void test_unlogged_ignores_a_round_of_the_next_leader(void **state)
{
    struct wire_message m = harness_message(WIRE_READ_INDEX_RESULT);
    uint64_t term = replica_term(s.r), last = last_index();
    (void)state;
    assert_int_equal(replica_read(s.r, false, ignore_read, NULL), 0);
    harness_settle(&s);
    propose(READ);
    replica_flush(s.r);
    assert_true(s.leader->unlogged.is_asking);
    harness_append(&s, 2, term + 1, last, term, last, "", term + 1, 0);
    harness_advance(&s, 3);
    m.as.read_index = harness_last(&s, 2, WIRE_READ_INDEX)->as.read_index;
    m.as.read_index.index = last;
    harness_receive(&s, 2, &m);
    assert_false(s.leader->unlogged.is_asking);
    expect("");
}

static void test_unlogged_results_count_as_uncommitted(void **state)
{
    (void)state;
    s.r->options.uncommitted_entries_max = 1;
    submit(READ);
    assert_int_equal(try_to_propose(READ), ERR_BUSY);
    s.r->options.uncommitted_entries_max = 100;
    s.r->options.uncommitted_bytes_max = 10;
    assert_int_equal(try_to_propose(READ), ERR_BUSY);
    answer_round();
    assert_int_equal(try_to_propose(READ), 0);
}

static void test_unlogged_large_replies_delay_the_next_trial(void **state)
{
    enum { VALUE_BYTES = 5 * 1024 * 1024 };
    (void)state;
    submit("SETRANGE n 5242879 x");
    commit();
    for (int i = 0; i < 3; i++) {
        submit(READ);
    }
    for (int i = 0; i < 3; i++) {
        assert_in_range(s.leader->unlogged.bytes, VALUE_BYTES,
                        VALUE_BYTES + 100);
        assert_true(replica_deadline_ms(s.r) > s.now_ms);
        answer_round();
        harness_advance(&s, 3);
    }
    assert_int_equal(s.leader->unlogged.bytes, 0);
}

/* The clock of a later leader may be behind, unless an entry has it. */
static void test_unlogged_is_not_for_an_expired_key(void **state)
{
    uint64_t last;
    (void)state;
    submit("SET n 1 PX 20");
    commit();
    last = last_index();
    submit(READ);
    answer_round();
    expect(ONE);
    s.clock_ms += 20;
    propose(READ);
    replica_flush(s.r);
    assert_int_equal(last_index(), last + 1);
}

/* The next leader continues TIME from the clock in the log. */
static void test_unlogged_script_may_read_only_a_logged_time(void **state)
{
    uint64_t last = last_index();
    (void)state;
    s.clock_ms += 1000;
    propose(TIME);
    propose(TIME);
    harness_advance(&s, 3);
    assert_int_equal(last_index(), last + 1);
}

static void test_unlogged_script_that_ignores_the_time_succeeds(void **state)
{
    uint64_t last = last_index();
    (void)state;
    for (unsigned i = 1; i <= 3; i++) {
        s.clock_ms += 1000;
        submit(POLL);
        answer_round();
        expect(NONE);
        assert_int_equal(n_logged, i);
    }
    assert_int_equal(last_index(), last);
}

static void test_unlogged_write_at_the_logged_time_is_dropped(void **state)
{
    char line[64];
    uint64_t last;
    (void)state;
    snprintf(line, sizeof line, "SET due %llu",
             (unsigned long long)s.clock_ms / 1000 + 5);
    submit(line);
    commit();
    last = last_index();
    s.clock_ms += 10000;
    propose(POLL);
    submit(READ);
    assert_int_equal(last_index(), last + 1);
    commit();
    answer_round();
    expect(NONE);
}

/* ---- plain writes ---- */

static void repeat(const char *text, unsigned n)
{
    submit(text);
    commit();
    for (unsigned i = 1; i < n; i++) {
        submit(text);
        answer_round();
    }
    buffer_clear(&replies);
}

static void test_unlogged_poll_needs_one_entry_at_first(void **state)
{
    uint64_t last = last_index();
    (void)state;
    repeat("LPOP q", 20);
    submit("LPOP q");
    expect("");
    answer_round();
    expect(NONE);
    assert_int_equal(last_index(), last + 1);
}

static void test_unlogged_poll_with_an_effect_is_logged_once(void **state)
{
    uint64_t last;
    (void)state;
    repeat("LPOP q", 20);
    submit("RPUSH q a b c");
    commit();
    last = last_index();
    submit("LPOP q");
    assert_int_equal(last_index(), last + 1);
    commit();
    expect("");
    submit("EVAL \"return redis.call('llen', 'q')\" 0");
    commit();
    submit("EVAL \"return redis.call('llen', 'q')\" 0");
    answer_round();
    expect(":2\r\n");
}

static void test_unlogged_poll_of_an_expired_key_is_logged(void **state)
{
    uint64_t last;
    (void)state;
    repeat("PERSIST other", 2);
    submit("SET n 1 PX 20");
    commit();
    last = last_index();
    s.clock_ms += 20;
    propose("PERSIST n");
    replica_flush(s.r);
    assert_int_equal(last_index(), last + 1);
}

static void test_unlogged_write_that_only_notifies_is_logged(void **state)
{
    static const char *const lines[] = {
        "LTRIM q 0 9", "XSETID x 1-1",
        "EVAL \"return redis.call('ltrim', 'q', 0, 9)\" 0"};
    (void)state;
    repeat("RPUSH q a", 1);
    repeat("XADD x 1-1 a b", 1);
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        uint64_t last;

        repeat("CONFIG SET notify-keyspace-events Eh", 1);
        last = last_index();
        repeat(lines[i], 20);
        assert_int_equal(last_index(), last + 1);
        repeat("CONFIG SET notify-keyspace-events Elt", 1);
        repeat(lines[i], 1);
        assert_int_equal(last_index(), last + 3);
    }
}

static void test_unlogged_polls_wait_for_a_busy_log(void **state)
{
    uint64_t last;
    (void)state;
    repeat("LPOP q", 16);
    submit("SET n 1");
    last = last_index();
    submit("LPOP q");
    submit("LPOP q");
    assert_true(replica_deadline_ms(s.r) > s.now_ms);
    commit();
    answer_round();
    expect(NONE NONE);
    assert_int_equal(last_index(), last);
}

static void test_unlogged_poll_delays_no_other_write(void **state)
{
    uint64_t last;
    (void)state;
    repeat("LPOP q", 16);
    submit("SET n 1");
    last = last_index();
    submit("LPOP q");
    submit("SET n 2");
    assert_int_equal(last_index(), last + 2);
}

static void test_unlogged_message_is_no_poll(void **state)
{
    uint64_t last = last_index();
    (void)state;
    for (int i = 0; i < 3; i++) {
        submit("PUBLISH c m");
        commit();
    }
    assert_int_equal(last_index(), last + 3);
}

/* ---- writes of other nodes ---- */

static void forward(uint64_t id, const char *text)
{
    assert_int_equal(
        propose_line_of(s.leader, 2, id, text, leader_clock(s.leader)), 0);
    harness_advance(&s, 3);
}

static void receipt(uint64_t from, uint64_t id, int status)
{
    struct wire_message m = harness_message(WIRE_RECEIPT);

    m.as.stop.request_id = id;
    m.as.stop.term = replica_term(s.r);
    m.as.stop.status = status;
    harness_receive(&s, from, &m);
    harness_advance(&s, 3);
}

/* Let time pass, while node 2 confirms the leader. */
static void wait_for_receipts(void)
{
    for (int i = 0; i < RECEIPTS_WAIT_MS / 20 + 1; i++) {
        harness_advance(&s, 17);
        commit();
    }
}

static void expect_entry(uint64_t index, uint64_t id, uint8_t kind)
{
    struct raftlog_entry entry;
    struct proposal p;

    assert_int_equal(raftlog_get(s.r->log, index, &entry), 0);
    assert_int_equal(proposal_decode_entry(entry.data, entry.size, &p), 0);
    assert_int_equal(p.request_id, id);
    assert_int_equal(p.kind, kind);
    proposal_clear(&p);
}

static void test_unlogged_result_with_a_receipt_is_never_logged(void **state)
{
    uint64_t last = last_index();
    (void)state;
    for (uint64_t id = 1; id < 100; id++) {
        forward(id, READ);
        answer_round();
        expect(NONE);
        receipt(2, id - 1, 0);
        commit();
    }
    receipt(2, 99, 0);
    wait_for_receipts();
    assert_int_equal(last_index(), last);
}

static void
test_unlogged_result_without_a_receipt_is_logged_in_time(void **state)
{
    uint64_t last = last_index();
    (void)state;
    forward(7, READ);
    answer_round();
    receipt(3, 7, 0); /* of another node */
    assert_int_equal(last_index(), last);
    wait_for_receipts();
    assert_int_equal(last_index(), last + 1);
    expect_entry(last + 1, 7, PROPOSAL_EFFECTS);
}

static void test_unlogged_result_is_logged_before_a_later_write(void **state)
{
    uint64_t last = last_index();
    (void)state;
    forward(7, READ);
    forward(8, READ);
    forward(9, READ);
    receipt(2, 8, 0);
    forward(10, "SET n 1");
    assert_int_equal(last_index(), last + 3);
    expect_entry(last + 1, 7, PROPOSAL_EFFECTS);
    expect_entry(last + 2, 9, PROPOSAL_EFFECTS);
    expect_entry(last + 3, 10, PROPOSAL_COMMAND);
}

static void test_unlogged_result_is_logged_on_request(void **state)
{
    uint64_t last = last_index();
    (void)state;
    forward(7, READ);
    answer_round();
    receipt(2, 7, ERR_AGAIN);
    expect_entry(last + 1, 7, PROPOSAL_EFFECTS);
}

static void test_unlogged_result_in_a_transfer_sets_no_timer(void **state)
{
    struct err_info info;
    uint64_t last = last_index();
    (void)state;
    forward(7, READ);
    answer_round();
    commit();
    assert_int_equal(replica_transfer(s.r, 2, &info), 0);
    harness_advance(&s, 3);
    assert_int_equal(raft_transferee(&s.r->raft), 2);
    receipt(2, 7, ERR_AGAIN);
    assert_int_equal(last_index(), last);
    assert_true(replica_deadline_ms(s.r) > s.now_ms);
    wait_for_receipts(); /* the target does not take over */
    expect_entry(last + 1, 7, PROPOSAL_EFFECTS);
}

static void test_unlogged_results_for_other_nodes_are_bounded(void **state)
{
    uint64_t last;
    (void)state;
    submit("SETRANGE n 600000 x");
    commit();
    last = last_index();
    forward(7, READ);
    assert_int_equal(last_index(), last);
    forward(8, READ);
    assert_int_equal(last_index(), last + 2);
    assert_int_equal(s.leader->receipts.bytes, 0);
}

/* ---- behind unapplied entries ---- */

static void assert_runs_in_its_turn(const char *script, const char *reply)
{
    submit("SET n 1");
    submit(script);
    submit(READ);
    assert_int_equal(harness_count(&s, 0, WIRE_BARRIER_PING), 0);
    assert_true(replica_deadline_ms(s.r) > s.now_ms);
    commit();
    answer_round();
    expect(reply);
}

static void test_unlogged_script_with_an_effect_waits(void **state)
{
    (void)state;
    assert_runs_in_its_turn(CLAIM, ":0\r\n" ONE);
}

static void test_unlogged_script_without_an_effect_waits(void **state)
{
    (void)state;
    assert_runs_in_its_turn(READ, ONE ONE);
}

static void test_unlogged_slow_script_waits(void **state)
{
    (void)state;
    s.r->io.now_us = slow_clock_us;
    assert_runs_in_its_turn(SLOW, ONE ONE);
    assert_int_equal(n_logged, 0); /* it has not exceeded its time limit */
}

static void test_unlogged_script_logs_once(void **state)
{
    (void)state;
    assert_runs_in_its_turn(LOG, ":5\r\n" ONE);
    assert_int_equal(n_logged, 1);
}

static void test_unlogged_result_of_a_replaced_entry_is_dropped(void **state)
{
    uint64_t term = replica_term(s.r), last = last_index();
    (void)state;
    submit("SET n 1");
    submit(READ);
    assert_int_equal(s.leader->unlogged.reads.n, 1);
    harness_append(&s, 2, term + 1, last, term, last + 1, "b", term + 1, 0);
    harness_advance(&s, 3);
    assert_int_equal(s.leader->unlogged.bytes, 0);
    expect("");
}

static void test_unlogged_replayed_entry_confirms_no_result(void **state)
{
    (void)state;
    submit(READ);
    submit("SET n 1");
    submit(READ);
    answer_round(); /* of the first */
    expect(NONE);
    submit("SET n 2");
    commit_through(last_index() - 1);
    expect("");
    commit();
    expect(ONE);
}

/* A client of the follower may have its reply already. */
static void test_unlogged_overtakes_no_offered_entry(void **state)
{
    (void)state;
    submit("SET n 1");
    s.r->early = (struct early_commit){replica_term(s.r), last_index()};
    submit(READ);
    commit();
    answer_round();
    expect(ONE);
}

/* The last leader may have acknowledged them. */
static void test_unlogged_overtakes_no_entry_of_an_earlier_term(void **state)
{
    uint64_t term = replica_term(s.r);
    (void)state;
    submit("SET n 1");
    harness_append(&s, 2, term + 1, last_index(), term, last_index() - 1, "",
                   term + 1, 0);
    harness_elect(&s);
    submit(READ);
    commit();
    answer_round();
    expect(ONE);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, lead, close_node)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_unlogged_waits_for_a_round_after_its_trial),
        TEST(test_unlogged_waits_for_the_entry_that_it_saw),
        TEST(test_unlogged_precedes_a_later_entry),
        TEST(test_unlogged_is_confirmed_after_a_change_of_leader),
        TEST(test_unlogged_ignores_a_round_of_the_next_leader),
        TEST(test_unlogged_results_count_as_uncommitted),
        TEST(test_unlogged_large_replies_delay_the_next_trial),
        TEST(test_unlogged_is_not_for_an_expired_key),
        TEST(test_unlogged_script_may_read_only_a_logged_time),
        TEST(test_unlogged_script_that_ignores_the_time_succeeds),
        TEST(test_unlogged_write_at_the_logged_time_is_dropped),
        TEST(test_unlogged_poll_needs_one_entry_at_first),
        TEST(test_unlogged_poll_with_an_effect_is_logged_once),
        TEST(test_unlogged_poll_of_an_expired_key_is_logged),
        TEST(test_unlogged_write_that_only_notifies_is_logged),
        TEST(test_unlogged_polls_wait_for_a_busy_log),
        TEST(test_unlogged_poll_delays_no_other_write),
        TEST(test_unlogged_message_is_no_poll),
        TEST(test_unlogged_result_with_a_receipt_is_never_logged),
        TEST(test_unlogged_result_without_a_receipt_is_logged_in_time),
        TEST(test_unlogged_result_is_logged_before_a_later_write),
        TEST(test_unlogged_result_is_logged_on_request),
        TEST(test_unlogged_result_in_a_transfer_sets_no_timer),
        TEST(test_unlogged_results_for_other_nodes_are_bounded),
        TEST(test_unlogged_script_with_an_effect_waits),
        TEST(test_unlogged_script_without_an_effect_waits),
        TEST(test_unlogged_slow_script_waits),
        TEST(test_unlogged_script_logs_once),
        TEST(test_unlogged_result_of_a_replaced_entry_is_dropped),
        TEST(test_unlogged_replayed_entry_confirms_no_result),
        TEST(test_unlogged_overtakes_no_offered_entry),
        TEST(test_unlogged_overtakes_no_entry_of_an_earlier_term),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
