/* The condition of the voters, and its fields and metrics. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/report/info_private.h"

static struct diagnosis_voter diagnosis;
static struct summary summary;
static struct condition_evidence evidence;

/* A healthy follower. */
static int setup(void **state)
{
    (void)state;
    diagnosis =
        (struct diagnosis_voter){.is_known = true,
                                 .now.commit_us = 700,
                                 .report = {.can_help = true, .priority = 100}};
    summary = (struct summary){0};
    evidence = (struct condition_evidence){.id = 1,
                                           .is_connected = true,
                                           .load = REPLICA_LOADED,
                                           .summary = &summary,
                                           .diagnosis = &diagnosis};
    return 0;
}

static void expect(const char *state, const char *cause)
{
    struct condition c = {0};

    condition_add(&c, &evidence);
    assert_string_equal(condition_state_name(c.voters[0].state), state);
    assert_string_equal(sickness_cause_name(c.voters[0].cause), cause);
    assert_int_equal(c.n_healthy, strcmp(state, "healthy") == 0);
}

static void test_condition_worst_evidence_is_reported(void **state)
{
    (void)state;
    evidence.is_silent = true; /* but its reports arrive */
    expect("healthy", "none");
    evidence.load = REPLICA_LOAD_UNKNOWN;
    expect("recovering", "none");
    evidence.load = REPLICA_LOADED;
    diagnosis.report.can_help = false;
    expect("recovering", "none");
    summary.numbers[SUMMARY_log_no_space] = 1;
    expect("full", "none");
    evidence.load = REPLICA_LOADING;
    expect("loading", "none");
    evidence.is_connected = false;
    expect("absent", "none");
    diagnosis.cause = SICKNESS_LARGE_PACKETS;
    expect("sick", "large_packets");
}

/* As on a learner. */
static void test_condition_without_diagnosis_uses_the_summary(void **state)
{
    (void)state;
    diagnosis = (struct diagnosis_voter){0};
    expect("healthy", "none");
    summary.numbers[SUMMARY_sickness_code] = SICKNESS_DISK;
    expect("sick", "disk");
    evidence.is_self = true; /* or its sickness would never end */
    expect("healthy", "none");
    evidence.is_self = false;
    evidence.is_silent = true;
    expect("absent", "none");
}

static void test_condition_priority_0_excuses_only_distance(void **state)
{
    (void)state;
    diagnosis.cause = SICKNESS_LINK;
    diagnosis.now.is_slow = true;
    expect("sick", "link");
    diagnosis.report.priority = 0;
    expect("healthy", "none");
    evidence.is_leader = true;
    expect("sick", "link");
    evidence.is_leader = false;
    diagnosis.now.stuck_ms = 3000;
    expect("sick", "link");
    diagnosis.now.stuck_ms = 0;
    diagnosis.cause = SICKNESS_PROCESSOR;
    expect("sick", "processor");
}

static void test_condition_far_leader_by_design_is_healthy(void **state)
{
    (void)state;
    diagnosis.cause = SICKNESS_LINK;
    diagnosis.report.priority = 101;
    evidence.is_leader = true;
    expect("sick", "link");
    evidence.keeps_sick_leader = true;
    expect("healthy", "none");
    diagnosis.report.priority = 100;
    expect("sick", "link");
}

static void test_condition_is_stuck_only_if_others_work(void **state)
{
    (void)state;
    diagnosis.now.stuck_ms = 3000;
    assert_false(condition_is_stuck(&diagnosis));
    diagnosis.cause = SICKNESS_LARGE_PACKETS;
    diagnosis.now.is_slow = true;
    assert_true(condition_is_stuck(&diagnosis));
    diagnosis.now.stuck_ms = 2999;
    assert_false(condition_is_stuck(&diagnosis));
}

static void expect_report(const struct condition *c, bool metrics,
                          const char *text)
{
    struct buffer out = {0};
    struct report r = {.text = &out, .metrics = metrics};

    info_put_condition(&r, c);
    buffer_append(&out, "", 1);
    if (strstr((const char *)buffer_data(&out), text) == NULL) {
        fail_msg("no '%s' in %s", text, (const char *)buffer_data(&out));
    }
    buffer_close(&out);
}

static void test_condition_of_five_voters_is_reported(void **state)
{
    const struct leader_changes changes = {
        .last = {7, 5, HANDOVER_SLOW, SICKNESS_PROCESSOR},
        .n_moves[HANDOVER_SLOW] = 2};
    struct condition c = {.changes = &changes, .led_ms = 9500};

    (void)state;
    for (; evidence.id <= 5; evidence.id++) {
        diagnosis.cause = evidence.id == 5 ? SICKNESS_PROCESSOR : SICKNESS_NONE;
        condition_add(&c, &evidence);
    }
    expect_report(&c, false,
                  "raft_voters_healthy:4\r\nraft_failures_tolerated:1\r\n");
    expect_report(&c, false,
                  "raft_voter4:id=5,state=sick,sickness=processor,"
                  "commit_us=700,priority=100\r\n"
                  "raft_leader_change_reason:slow\r\n"
                  "raft_leader_change_sickness:processor\r\n"
                  "raft_leader_change_from:5\r\n"
                  "raft_leader_change_age_s:9\r\n");
    expect_report(&c, true, "voter_sick{voter=\"5\",cause=\"processor\"} 1\n");
    expect_report(&c, true, "voter_sick{voter=\"5\",cause=\"disk\"} 0\n");
    expect_report(&c, true, "voter_commit_seconds{voter=\"1\"} 0.000700\n");
    expect_report(&c, true, "leader_changes_total{reason=\"slow\"} 2\n");
    c.n_healthy = 2;
    assert_int_equal(condition_failures_tolerated(&c), 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup(name, setup)
    const struct CMUnitTest tests[] = {
        TEST(test_condition_worst_evidence_is_reported),
        TEST(test_condition_without_diagnosis_uses_the_summary),
        TEST(test_condition_priority_0_excuses_only_distance),
        TEST(test_condition_far_leader_by_design_is_healthy),
        TEST(test_condition_is_stuck_only_if_others_work),
        TEST(test_condition_of_five_voters_is_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
