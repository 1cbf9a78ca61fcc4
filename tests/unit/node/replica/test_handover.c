/* When a leader gives up: the rules as a table, and then node 1 with two played
 * followers that answer its probes. The simulator tests whole clusters. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <poll.h>
#include <string.h>

#include "tests/lib/harness.h"

enum { TIMEOUT_MS = 300, SECOND = 1000, MINUTE = 60 * SECOND };

/* ---- the rules ---- */

#define VOTER(...)                                                             \
    {.is_ready = true,                                                         \
     .reaches_majority = true,                                                 \
     .priority_counts = true,                                                  \
     __VA_ARGS__}
#define SELF                                                                   \
    .self = VOTER(.id = 1, .has_space = true, .n_reached = 3, .priority = 100)
#define FULL .self = VOTER(.id = 1, .n_reached = 3, .priority = 100)
#define NEXT(...) .next = VOTER(.id = 2, __VA_ARGS__)
#define GOOD .has_space = true, .n_reached = 3
#define RULES .replaces_sick = true, .timeout_ms = TIMEOUT_MS
#define LEADS RULES, SELF, NEXT(GOOD, .priority = 100)
#define PREFERRED RULES, LONG, SELF, NEXT(GOOD, .priority = 101)
#define SLOW .sickness = {.commit_us = 30000, .is_slow = true}
#define STUCK(ms)                                                              \
    .sickness = {.commit_us = 900000, .stuck_ms = (ms), .is_slow = true}
#define LONG .led_ms = MINUTE, .slow_ms = MINUTE

static void test_handover_rules_give_their_verdicts(void **state)
{
    static const struct {
        struct handover_facts facts;
        enum handover_reason reason;
        uint64_t target;
    } rows[] = {
        {{LEADS, LONG}, HANDOVER_NONE, 0},
        {{LEADS, LONG, SLOW}, HANDOVER_SLOW, 0},
        {{LEADS, LONG, SLOW, .is_placed = true}, HANDOVER_SLOW, 0},
        {{LEADS, LONG, SLOW, .tolerated_us = 29999}, HANDOVER_SLOW, 0},
        {{LEADS, LONG, SLOW, .tolerated_us = 30000}, HANDOVER_NONE, 0},
        {{LEADS, LONG, SLOW, .grace_ms = 100}, HANDOVER_SLOW, 0},
        {{LEADS, LONG, SLOW, .has_failed = true}, HANDOVER_NONE, 0},
        {{LEADS, SLOW, .led_ms = MINUTE, .slow_ms = 1999}, HANDOVER_NONE, 0},
        {{LEADS, SLOW, .led_ms = 1999, .slow_ms = MINUTE}, HANDOVER_NONE, 0},
        {{.timeout_ms = TIMEOUT_MS, LONG, STUCK(900)}, HANDOVER_NONE, 0},
        {{LEADS, .led_ms = 900, STUCK(900)}, HANDOVER_STUCK, 0},
        {{LEADS, .led_ms = 900, STUCK(899)}, HANDOVER_NONE, 0},
        {{LEADS, .led_ms = 899, STUCK(900)}, HANDOVER_NONE, 0},
        {{LEADS, .led_ms = 901, STUCK(900), .grace_ms = 1}, HANDOVER_NONE, 0},
        {{LEADS, LONG, STUCK(900), .tolerated_us = UINT32_MAX,
          .has_failed = true},
         HANDOVER_STUCK,
         0},
        {{LEADS, LONG, .sickness = {.stuck_ms = 900}}, HANDOVER_NONE, 0},
        {{LEADS, .write_ms = 900}, HANDOVER_NONE, 0},
        {{LEADS, .write_ms = 901}, HANDOVER_DISK_STALL, 0},
        {{LEADS, .write_ms = 901, .has_failed = true}, HANDOVER_NONE, 0},
        {{LEADS, .commit_ms = 900}, HANDOVER_NONE, 0},
        {{LEADS, .commit_ms = 901}, HANDOVER_STUCK, 0},
        {{.timeout_ms = TIMEOUT_MS, .commit_ms = 901}, HANDOVER_NONE, 0},
        {{LEADS, .write_ms = 901, .commit_ms = 901}, HANDOVER_DISK_STALL, 0},
        {{.timeout_ms = TIMEOUT_MS,
          .write_ms = 901,
          .commit_ms = 901,
          .has_failed = true},
         HANDOVER_STUCK,
         0},
        {{LEADS, .is_loading = true, .has_failed = true}, HANDOVER_LOADING, 0},
        {{RULES, FULL, .full_ms = 2000, NEXT(GOOD)}, HANDOVER_FULL, 2},
        {{RULES, FULL, .full_ms = 1999, NEXT(GOOD)}, HANDOVER_NONE, 0},
        {{RULES, FULL, .full_ms = 2000, NEXT(.n_reached = 3)},
         HANDOVER_NONE,
         0},
        {{RULES, FULL, .full_ms = 2000, NEXT(GOOD), .has_failed = true},
         HANDOVER_NONE,
         0},
        {{RULES, SELF, NEXT(GOOD, .is_ahead = true)}, HANDOVER_BACKLOG, 2},
        {{RULES, SELF, NEXT(GOOD, .is_ahead = true), .follows_backlog = true},
         HANDOVER_BACKLOG,
         2},
        {{RULES, SELF, NEXT(GOOD, .is_ahead = true, .has_backlog = true)},
         HANDOVER_BACKLOG,
         2},
        {{RULES, SELF, NEXT(GOOD, .is_ahead = true, .has_backlog = true),
          .follows_backlog = true},
         HANDOVER_NONE,
         0},
        {{RULES, SELF, NEXT(.is_ahead = true)}, HANDOVER_NONE, 0},
        {{RULES, LONG, SLOW, SELF, NEXT(GOOD, .has_backlog = true)},
         HANDOVER_NONE,
         0},
        {{PREFERRED}, HANDOVER_PRIORITY, 2},
        {{PREFERRED, .is_placed = true}, HANDOVER_NONE, 0},
        {{PREFERRED, SLOW, .tolerated_us = UINT32_MAX}, HANDOVER_NONE, 0},
        {{RULES, LONG, SELF, NEXT(.n_reached = 3, .priority = 101)},
         HANDOVER_NONE,
         0},
        {{RULES, LONG, SELF,
          NEXT(.has_space = true, .n_reached = 2, .priority = 101)},
         HANDOVER_NONE,
         0},
        {{RULES, LONG, SELF, NEXT(GOOD, .priority = 101, .has_backlog = true)},
         HANDOVER_NONE,
         0},
        {{RULES, LONG, SELF, NEXT(GOOD, .priority = 101, .is_sick = true)},
         HANDOVER_NONE,
         0},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct handover_verdict v = handover_decide(&rows[i].facts);

        if (v.reason != rows[i].reason || v.target != rows[i].target) {
            fail_msg("row %zu gives %s", i, handover_reason_name(v.reason));
        }
    }
}

/* ---- with played followers ---- */

static struct harness s;

static struct follower {
    uint64_t trip_ms;
    bool loses_large, lags, is_mute, is_full, is_cut;
    struct wire_fitness fitness;
    uint64_t sequence, answer_ms; /* of the probe on its way; 0: none */
    unsigned n_probes, n_large;
} followers[4];

/* What node 1 has sent. */
static struct wire_message announced;
static uint64_t timeout_now_to;

static void lead(void)
{
    memset(followers, 0, sizeof followers);
    announced = harness_message(WIRE_HANDOVER);
    timeout_now_to = 0;
    harness_open(&s, 1, 3);
    s.plays_loads = true;
    for (uint64_t id = 2; id <= 3; id++) {
        followers[id].fitness = (struct wire_fitness){
            .can_help = true, .priority = 100, .is_settled = true};
    }
    harness_lead(&s);
}

/* The two followers are 0.1 ms apart. */
static void report(uint64_t id)
{
    struct wire_message m = harness_message(WIRE_HEALTH);
    uint8_t links[3 * 17 + 1];
    struct byte_writer w = byte_writer(links, sizeof links);

    m.as.health.ready = !followers[id].fitness.is_loading;
    m.as.health.space_bytes = followers[id].is_full ? 0 : UINT64_MAX;
    harness_receive(&s, id, &m);
    for (uint64_t to = 1; to <= 3; to++) {
        byte_put_u64(&w, to);
        byte_put_u32(
            &w, 100 + (to == 1 ? (uint32_t)followers[id].trip_ms * 1000 : 0));
        byte_put_u32(&w, followers[id].is_cut && to == 5 - id ? SECOND : 0);
        byte_put_u8(&w, 0);
    }
    byte_put_u8(&w, (uint8_t)(followers[id].fitness.has_backlog |
                              followers[id].fitness.is_loading << 3));
    m = harness_message(WIRE_FITNESS);
    m.from = id;
    m.as.fitness.head = followers[id].fitness;
    m.as.fitness.head.can_help &= !followers[id].fitness.is_loading;
    m.as.fitness.links = (struct bytes){links, sizeof links};
    diagnosis_received(s.r, &m);
}

static void take_sent(const struct harness_sent *sent)
{
    struct follower *f = &followers[sent->to];

    if (sent->m.type == WIRE_HANDOVER) {
        announced = sent->m;
    } else if (sent->m.type == WIRE_TIMEOUT_NOW) {
        timeout_now_to = sent->to;
    } else if (sent->m.type == WIRE_PROBE) {
        bool is_large = sent->m.as.probe.padding.size >= 1500;

        assert_int_equal(sent->lane, WIRE_LANE_BULK);
        f->n_probes++;
        f->n_large += is_large;
        if (!is_large || !f->loses_large) {
            f->sequence = sent->m.as.probe.sequence;
            f->answer_ms = s.now_ms + f->trip_ms;
        }
    }
}

static void play(uint64_t id)
{
    struct follower *f = &followers[id];
    struct wire_message m = harness_message(WIRE_PROBE_RESULT);

    if (f->answer_ms != 0 && s.now_ms >= f->answer_ms) {
        f->answer_ms = 0;
        m.as.probe.sequence = f->sequence;
        harness_receive(&s, id, &m);
    }
    if (s.now_ms % 50 == 0 && replica_is_leader(s.r)) {
        harness_ack(&s, id, replica_term(s.r),
                    f->lags ? 2 : raftlog_last_index(s.r->log));
    }
    if (s.now_ms % 100 == 0 && !f->is_mute) {
        report(id);
    }
}

/* The disk is real, so a write would seem to stall in simulated time. */
static void finish_write(void)
{
    struct raftlog_stats log;

    for (int i = 0; i < 1000; i++) {
        harness_iterate(&s);
        replica_log_stats(s.r, &log);
        if (log.oldest_write_ms == 0) {
            return;
        }
        poll(&(struct pollfd){replica_fd(s.r), POLLIN, 0}, 1, 10);
    }
    fail_msg("a write does not end");
}

/* Run until node 1 announces a handover, but at most for ms. Returns the time
 * that has passed. */
static uint64_t run(uint64_t ms)
{
    uint64_t begin_ms = s.now_ms;

    while (s.now_ms < begin_ms + ms && announced.as.handover.reason == 0) {
        s.now_ms++;
        s.clock_ms++;
        finish_write();
        for (size_t i = 0; i < s.n_sent; i++) {
            take_sent(&s.sent[i]);
        }
        harness_clear_sent(&s);
        play(2);
        play(3);
    }
    return s.now_ms - begin_ms;
}

static void assert_stays(uint64_t ms)
{
    assert_int_equal(run(ms), ms);
    assert_true(replica_is_leader(s.r));
}

static void assert_announced(enum handover_reason reason,
                             enum sickness_cause cause, bool has_resigned)
{
    assert_int_equal(announced.as.handover.reason, reason);
    assert_int_equal(announced.as.handover.cause, cause);
    assert_int_equal(announced.as.handover.has_resigned, has_resigned);
    assert_int_equal(replica_is_leader(s.r), !has_resigned);
}

static void test_handover_every_tenth_probe_fills_a_packet(void **state)
{
    (void)state;
    lead();
    assert_stays(10 * SECOND);
    assert_in_range(followers[2].n_probes, 85, 115);
    assert_in_range(followers[2].n_large, 9, 12);
    harness_close(&s);
}

static void
test_handover_far_leader_transfers_to_the_highest_priority(void **state)
{
    (void)state;
    lead();
    followers[2].fitness.priority = 1;
    followers[3].fitness.priority = 2;
    assert_stays(8 * SECOND);
    followers[2].trip_ms = followers[3].trip_ms = 30;
    assert_in_range(run(MINUTE), 3 * SECOND, 6 * SECOND);
    assert_announced(HANDOVER_SLOW, SICKNESS_LINK, false);
    assert_int_equal(timeout_now_to, 3);
    harness_close(&s);
}

static void test_handover_one_slow_second_is_ignored(void **state)
{
    (void)state;
    lead();
    assert_stays(8 * SECOND);
    followers[2].trip_ms = followers[3].trip_ms = 250;
    assert_stays(SECOND / 2);
    followers[2].trip_ms = followers[3].trip_ms = 0;
    assert_stays(10 * SECOND);
    harness_close(&s);
}

/* The probes wait for the large steps of all nodes. */
static void test_handover_slowness_after_large_work_is_ignored(void **state)
{
    (void)state;
    lead();
    assert_stays(8 * SECOND);
    followers[2].trip_ms = followers[3].trip_ms = 100;
    for (unsigned i = 0; i < 4; i++) {
        replica_expect_bytes(s.r, 64 << 20);
        assert_stays(SECOND);
    }
    followers[2].trip_ms = followers[3].trip_ms = 0;
    assert_stays(12 * SECOND);
    /* A small grace period excuses only a small delay. */
    followers[2].trip_ms = followers[3].trip_ms = 100;
    replica_expect_bytes(s.r, 4 << 20);
    assert_in_range(run(MINUTE), 1, 8 * SECOND);
    harness_close(&s);
}

/* Returns the time until the handover; 0: none within a minute. */
static uint64_t run_with_large_work(void)
{
    for (uint64_t ms = 0; ms < MINUTE; ms += SECOND / 2) {
        replica_expect_bytes(s.r, 64 << 20);
        if (run(SECOND / 2) < SECOND / 2) {
            return ms + SECOND / 2;
        }
    }
    return 0;
}

static void test_handover_steady_large_work_keeps_no_slow_leader(void **state)
{
    (void)state;
    lead();
    assert_stays(8 * SECOND);
    followers[2].trip_ms = followers[3].trip_ms = 100;
    assert_in_range(run_with_large_work(), 10 * SECOND, 18 * SECOND);
    assert_announced(HANDOVER_SLOW, SICKNESS_LINK, false);
    harness_close(&s);
}

static void test_handover_priority_counts_during_large_work(void **state)
{
    (void)state;
    lead();
    assert_stays(3 * SECOND);
    followers[3].fitness.priority = 101;
    assert_in_range(run_with_large_work(), 1, 2 * SECOND);
    assert_announced(HANDOVER_PRIORITY, SICKNESS_NONE, false);
    harness_close(&s);
}

/* Be slow for most of DIAGNOSIS_CONFIRM_MS, and then have no majority to
 * compare with for gap_ms. Returns the time from then to the handover. */
static uint64_t run_with_gap(uint64_t gap_ms)
{
    uint64_t ms;

    lead();
    assert_stays(8 * SECOND);
    followers[2].trip_ms = followers[3].trip_ms = 30;
    for (int i = 0; i < 100 && replica_diagnosis(s.r, 1)->slow_ms < 1400; i++) {
        assert_stays(100);
    }
    followers[2].is_cut = followers[3].is_cut = true;
    assert_stays(gap_ms);
    assert_int_equal(replica_diagnosis(s.r, 1)->now.others_us,
                     SICKNESS_UNKNOWN);
    followers[2].is_cut = followers[3].is_cut = false;
    ms = run(MINUTE);
    assert_announced(HANDOVER_SLOW, SICKNESS_LINK, false);
    harness_close(&s);
    return ms;
}

static void test_handover_only_a_long_gap_restarts_the_count(void **state)
{
    (void)state;
    assert_true(run_with_gap(SECOND) < 1200);
    assert_true(run_with_gap(3 * SECOND) >= DIAGNOSIS_CONFIRM_MS);
}

static void reconnect(uint64_t id)
{
    replica_peer(s.r, id, false);
    replica_peer(s.r, id, true);
}

static void
test_handover_leader_whose_links_break_together_resigns(void **state)
{
    (void)state;
    lead();
    assert_stays(3 * SECOND);
    reconnect(2);
    assert_stays(SECOND);
    reconnect(3);
    assert_stays(SECOND);
    reconnect(2);
    reconnect(3);
    run(SECOND);
    assert_announced(HANDOVER_STUCK, SICKNESS_LINK, true);
    harness_close(&s);
}

static void test_handover_slow_leader_stays_while_a_voter_asks(void **state)
{
    (void)state;
    lead();
    followers[2].trip_ms = followers[3].trip_ms = 30;
    followers[3].fitness.tolerated_us = UINT32_MAX;
    assert_stays(10 * SECOND);
    assert_int_equal(replica_diagnosis(s.r, 1)->cause, SICKNESS_LINK);
    followers[3].fitness.tolerated_us = 0;
    assert_in_range(run(MINUTE), 1, SECOND);
    harness_close(&s);
}

static void
test_handover_slow_leader_resigns_if_the_transfer_fails(void **state)
{
    (void)state;
    lead();
    followers[2].trip_ms = followers[3].trip_ms = 30;
    followers[2].lags = followers[3].lags = true;
    driver_submit_barrier(s.r);
    harness_settle(&s);
    run(MINUTE);
    assert_announced(HANDOVER_SLOW, SICKNESS_LINK, true);
    assert_int_equal(timeout_now_to, 0);
    harness_close(&s);
}

static void test_handover_stuck_leader_resigns_and_abstains(void **state)
{
    uint64_t term;
    (void)state;
    lead();
    term = replica_term(s.r);
    assert_stays(3 * SECOND);
    followers[2].loses_large = followers[3].loses_large = true;
    assert_in_range(run(MINUTE), 3 * TIMEOUT_MS, 2500);
    assert_announced(HANDOVER_STUCK, SICKNESS_LARGE_PACKETS, true);
    assert_int_equal(announced.as.handover.term, term);
    harness_advance(&s, 4 * TIMEOUT_MS - 10);
    assert_int_equal(harness_count(&s, 0, WIRE_REQUEST_VOTE), 0);
    /* Nobody else was elected, so it is needed after all. */
    harness_advance(&s, 2 * TIMEOUT_MS);
    assert_true(harness_count(&s, 0, WIRE_REQUEST_VOTE) > 0);
    harness_close(&s);
}

static void test_handover_back_to_an_abstaining_node_succeeds(void **state)
{
    struct wire_message m = harness_message(WIRE_TIMEOUT_NOW);
    struct raft_timeout_now *request = &m.as.raft.timeout_now;
    uint64_t term, last;
    (void)state;
    lead();
    term = replica_term(s.r);
    assert_stays(3 * SECOND);
    followers[2].loses_large = followers[3].loses_large = true;
    run(MINUTE);
    assert_announced(HANDOVER_STUCK, SICKNESS_LARGE_PACKETS, true);
    harness_settle(&s);
    last = raftlog_last_index(s.r->log);
    *request = (struct raft_timeout_now){
        .term = term, .last_log_index = last, .last_log_term = term};
    harness_receive(&s, 2, &m);
    assert_true(leader_transfer_abstains(s.r));

    request->term = term + 2;
    harness_append(&s, 2, request->term, last, term, 0, "", term, 0);
    harness_settle(&s);
    assert_true(leader_transfer_abstains(s.r));
    harness_receive(&s, 2, &m);
    assert_int_equal(raft_state(&s.r->raft), RAFT_CANDIDATE);
    harness_close(&s);
}

static void test_handover_stuck_leader_without_fresh_reports_stays(void **state)
{
    (void)state;
    lead();
    assert_stays(3 * SECOND);
    followers[2].trip_ms = followers[3].trip_ms = MINUTE;
    followers[2].is_mute = followers[3].is_mute = true;
    assert_stays(5 * SECOND);
    followers[2].is_mute = false;
    followers[2].is_cut = true;
    assert_stays(5 * SECOND);
    followers[2].is_cut = false; /* it reports that node 3 works */
    assert_in_range(run(MINUTE), 1, SECOND);
    assert_false(replica_is_leader(s.r));
    harness_close(&s);
}

static void test_handover_with_the_option_off_stays(void **state)
{
    (void)state;
    lead();
    s.options.replaces_sick_leader = false;
    replica_configure(s.r, &s.options, EVENT_DEBUG);
    assert_stays(3 * SECOND);
    followers[2].loses_large = followers[3].loses_large = true;
    assert_stays(5 * SECOND);
    assert_int_equal(replica_diagnosis(s.r, 1)->cause, SICKNESS_LARGE_PACKETS);
    followers[2].loses_large = followers[3].loses_large = false;
    assert_stays(3 * SECOND);
    assert_false(replica_diagnosis(s.r, 1)->now.is_slow);
    assert_int_equal(replica_diagnosis(s.r, 1)->cause, SICKNESS_LARGE_PACKETS);
    assert_stays(3 * SECOND);
    assert_int_equal(replica_diagnosis(s.r, 1)->cause, SICKNESS_NONE);
    harness_close(&s);
}

static void test_handover_stuck_leader_resigns_on_request(void **state)
{
    struct err_info info;
    (void)state;
    lead();
    s.options.replaces_sick_leader = false;
    replica_configure(s.r, &s.options, EVENT_DEBUG);
    followers[2].loses_large = followers[3].loses_large = true;
    followers[2].lags = followers[3].lags = true;
    driver_submit_barrier(s.r);
    assert_stays(3 * SECOND);
    assert_int_equal(replica_transfer(s.r, 0, &info), 0);
    run(MINUTE);
    assert_announced(HANDOVER_REQUEST, SICKNESS_NONE, true);
    assert_true(s.transferred);
    harness_close(&s);
}

static void test_handover_priority_of_a_restarted_voter_is_ignored(void **state)
{
    (void)state;
    lead();
    assert_stays(3 * SECOND);
    followers[3].fitness.priority = 101;
    report(3);
    reconnect(3);
    followers[3].is_mute = true;
    assert_false(replica_diagnosis(s.r, 3)->report.is_settled);
    assert_stays(SECOND);
    assert_true(replica_diagnosis(s.r, 3)->is_known);
    assert_false(replica_diagnosis(s.r, 3)->report.is_settled);
    harness_close(&s);
}

static void
test_handover_priority_waits_until_the_voter_has_settled(void **state)
{
    (void)state;
    lead();
    followers[3].fitness.priority = 101;
    followers[3].fitness.is_settled = false;
    assert_stays(5 * SECOND);
    followers[3].fitness.is_settled = true;
    assert_in_range(run(MINUTE), 1, SECOND);
    assert_announced(HANDOVER_PRIORITY, SICKNESS_NONE, false);
    assert_int_equal(timeout_now_to, 3);
    harness_close(&s);
}

/* Without the fault, node 2 would be chosen for its priority. */
static void test_handover_every_reason_skips_an_unfit_voter(void **state)
{
    (void)state;
    for (unsigned way = 0; way < 6; way++) {
        lead();
        followers[3].fitness.priority = 1;
        followers[2].is_full = way / 2 == 0;
        followers[2].fitness.has_backlog = way / 2 == 1;
        followers[2].fitness.priority = way / 2 == 2 ? 0 : 100;
        followers[3].fitness.is_settled = false;
        assert_stays(2 * SECOND);
        if (way % 2 == 0) {
            replica_drain(s.r, 0);
        } else {
            assert_int_equal(replica_transfer(s.r, 0, NULL), 0);
        }
        run(SECOND);
        assert_int_equal(timeout_now_to, 3);
        harness_close(&s);
    }
}

static void
test_handover_priority_waits_for_a_voter_that_reaches_all(void **state)
{
    (void)state;
    lead();
    followers[3].fitness.priority = 101;
    followers[2].is_cut = followers[3].is_cut = true;
    assert_stays(5 * SECOND);
    followers[2].is_cut = followers[3].is_cut = false;
    assert_in_range(run(MINUTE), 1, SECOND);
    assert_announced(HANDOVER_PRIORITY, SICKNESS_NONE, false);
    harness_close(&s);
}

static void test_handover_restarted_voter_ranks_above_priority_0(void **state)
{
    (void)state;
    lead();
    followers[2].fitness.priority = 0;
    assert_stays(3 * SECOND);
    followers[3].is_mute = true;
    assert_stays(3 * SECOND);
    assert_int_equal(successor_find(s.r, 0, 0).id, 2);
    reconnect(3);
    assert_stays(200);
    assert_false(replica_diagnosis(s.r, 3)->is_known);
    assert_int_equal(replica_transfer(s.r, 0, NULL), 0);
    run(SECOND);
    assert_int_equal(timeout_now_to, 3);
    harness_close(&s);
}

static void test_handover_request_for_the_leader_places_it(void **state)
{
    (void)state;
    lead();
    assert_int_equal(replica_transfer(s.r, 1, NULL), ERR_EXISTS);
    followers[3].fitness.priority = 101;
    assert_stays(5 * SECOND);
    harness_close(&s);
}

static void test_handover_leader_that_commits_nothing_is_stalled(void **state)
{
    (void)state;
    lead();
    assert_stays(6 * SECOND);
    followers[2].lags = followers[3].lags = true;
    driver_submit_barrier(s.r);
    assert_stays(COMMIT_STALL_MS - SECOND / 2);
    assert_false(harness_status(&s).commits_stalled);
    assert_stays(2 * SECOND);
    assert_true(harness_status(&s).commits_stalled);
    assert_true(replica_diagnosis(s.r, 1)->report.is_stalled);
    followers[2].lags = false;
    assert_stays(100);
    assert_false(harness_status(&s).commits_stalled);
    harness_close(&s);
}

/* All entries are persisted, so no write shows that the disk hangs. */
static void test_handover_leader_whose_read_hangs_is_replaced(void **state)
{
    (void)state;
    lead();
    assert_stays(6 * SECOND);
    s.r->apply.reading = true;
    assert_stays(SECOND / 2);
    assert_in_range(run(2 * SECOND), 1, SECOND);
    assert_announced(HANDOVER_DISK_STALL, SICKNESS_NONE, false);
    s.r->apply.reading = false;
    harness_close(&s);
}

static void
test_handover_follower_learns_of_a_stall_from_its_leader(void **state)
{
    const uint8_t stalled = 2;
    struct wire_message m = harness_message(WIRE_FITNESS);
    (void)state;
    harness_follow(&s, 3);
    m.as.fitness.links = (struct bytes){&stalled, 1};
    m.from = 3;
    diagnosis_received(s.r, &m);
    assert_false(harness_status(&s).commits_stalled);
    m.from = 2;
    diagnosis_received(s.r, &m);
    assert_true(harness_status(&s).commits_stalled);
    m.as.fitness.links.size = 0;
    diagnosis_received(s.r, &m);
    assert_false(harness_status(&s).commits_stalled);
    harness_close(&s);
}

static void test_handover_follower_campaigns_after_a_resignation(void **state)
{
    struct wire_message m = harness_message(WIRE_HANDOVER);
    (void)state;
    harness_follow(&s, 3);
    m.as.handover.term = 2;
    m.as.handover.reason = HANDOVER_STUCK;
    m.as.handover.has_resigned = true;
    harness_receive(&s, 2, &m);
    /* Entries that were still queued neither count nor delay the election. */
    harness_append(&s, 2, 2, 3, 2, 3, "c", 2, 3);
    assert_int_equal(raftlog_last_index(s.r->log), 3);
    harness_leader_lost(&s, 3, 3);
    harness_settle(&s);
    harness_vote(&s, 3, 3, false);
    harness_settle(&s);
    assert_true(replica_is_leader(s.r));
    assert_int_equal(replica_leader_changes(s.r)->last.reason, HANDOVER_STUCK);
    assert_int_equal(replica_leader_changes(s.r)->last.from, 2);
    harness_close(&s);
}

/* A loading voter would ignore TimeoutNow, while the leader refuses writes. */
static void test_handover_stop_waits_for_a_voter_that_has_loaded(void **state)
{
    (void)state;
    lead();
    followers[2].fitness.is_loading = followers[3].fitness.is_loading = true;
    assert_stays(SECOND);
    replica_drain(s.r, 0);
    assert_stays(2 * s.options.election_timeout_ms);
    assert_true(replica_accepts(s.r));
    followers[3].fitness.is_loading = false;
    run(SECOND);
    assert_int_equal(timeout_now_to, 3);
    harness_close(&s);
}

static void test_handover_slow_leader_stays_while_the_others_load(void **state)
{
    (void)state;
    lead();
    followers[2].fitness.is_loading = followers[3].fitness.is_loading = true;
    followers[2].trip_ms = followers[3].trip_ms = 30;
    assert_stays(10 * SECOND);
    followers[2].fitness.is_loading = followers[3].fitness.is_loading = false;
    run(MINUTE);
    assert_announced(HANDOVER_SLOW, SICKNESS_LINK, false);
    harness_close(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_handover_rules_give_their_verdicts),
        cmocka_unit_test(test_handover_every_tenth_probe_fills_a_packet),
        cmocka_unit_test(
            test_handover_far_leader_transfers_to_the_highest_priority),
        cmocka_unit_test(test_handover_one_slow_second_is_ignored),
        cmocka_unit_test(test_handover_slowness_after_large_work_is_ignored),
        cmocka_unit_test(test_handover_steady_large_work_keeps_no_slow_leader),
        cmocka_unit_test(test_handover_priority_counts_during_large_work),
        cmocka_unit_test(test_handover_only_a_long_gap_restarts_the_count),
        cmocka_unit_test(test_handover_slow_leader_stays_while_a_voter_asks),
        cmocka_unit_test(
            test_handover_slow_leader_resigns_if_the_transfer_fails),
        cmocka_unit_test(test_handover_stuck_leader_resigns_and_abstains),
        cmocka_unit_test(test_handover_back_to_an_abstaining_node_succeeds),
        cmocka_unit_test(
            test_handover_stuck_leader_without_fresh_reports_stays),
        cmocka_unit_test(
            test_handover_leader_whose_links_break_together_resigns),
        cmocka_unit_test(test_handover_stuck_leader_resigns_on_request),
        cmocka_unit_test(
            test_handover_priority_of_a_restarted_voter_is_ignored),
        cmocka_unit_test(test_handover_with_the_option_off_stays),
        cmocka_unit_test(
            test_handover_priority_waits_until_the_voter_has_settled),
        cmocka_unit_test(test_handover_every_reason_skips_an_unfit_voter),
        cmocka_unit_test(
            test_handover_priority_waits_for_a_voter_that_reaches_all),
        cmocka_unit_test(test_handover_restarted_voter_ranks_above_priority_0),
        cmocka_unit_test(test_handover_request_for_the_leader_places_it),
        cmocka_unit_test(test_handover_leader_that_commits_nothing_is_stalled),
        cmocka_unit_test(test_handover_leader_whose_read_hangs_is_replaced),
        cmocka_unit_test(
            test_handover_follower_learns_of_a_stall_from_its_leader),
        cmocka_unit_test(test_handover_follower_campaigns_after_a_resignation),
        cmocka_unit_test(test_handover_stop_waits_for_a_voter_that_has_loaded),
        cmocka_unit_test(test_handover_slow_leader_stays_while_the_others_load),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
