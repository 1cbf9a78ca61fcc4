/* Requests that wait while the leader runs a slow script. */
#include "tests/unit/node/service/service_fixture.h"

#define SCRIPT "EVAL \"return 1\" 0"
#define BUSY                                                                   \
    "-BUSY a script or a large request is running, so this write was not "     \
    "executed; retry, or call SCRIPT KILL\r\n"

enum { TERM = 5 }; /* of the fixture */

static void pass_in_steps(struct node *n, uint64_t ms)
{
    for (uint64_t i = 0; i < ms; i += BUSY_WORK_MS) {
        pass(n, BUSY_WORK_MS);
    }
}

/* Time passes on a follower whose leader reports this much work. */
static void hear_busy(struct node *n, uint64_t ms, uint64_t work_ms)
{
    const struct wire_message m = {
        .type = WIRE_BUSY, .from = 1, .as.busy = {TERM, work_ms}};

    for (uint64_t i = 0; i < ms; i += BUSY_WORK_MS) {
        receive(n, &m);
        pass(n, BUSY_WORK_MS);
    }
}

static void hear_recalled(struct node *n, uint64_t id, uint64_t term)
{
    receive(n, &(struct wire_message){.type = WIRE_RECALL_RESULT,
                                      .from = 1,
                                      .as.stop = {id, term, 0}});
}

static void test_busy_begun_write_gets_its_reply(void **state)
{
    struct node *n = open_leader(state);

    submit(n->a, "SET k v");
    fake_pause_trial(&n->replica, 10);
    pass_in_steps(n, 3 * (uint64_t)TIMEOUT_MS);
    fake_finish_task(&n->replica, &n->events);
    pass(n, TIMEOUT_MS - 1);
    expect(n->a, "");
    apply(n, 1);
    expect(n->a, OK);
}

static void test_busy_time_limit_returns_after_the_work(void **state)
{
    struct node *n = open_leader(state);

    submit(n->a, "SET k v");
    fake_pause_trial(&n->replica, 10);
    pass_in_steps(n, 2 * (uint64_t)TIMEOUT_MS);
    fake_finish_task(&n->replica, &n->events);
    pass(n, TIMEOUT_MS);
    expect_prefix(n->a, "-UNKNOWN");
}

static void test_busy_large_result_gets_more_time(void **state)
{
    struct node *n = open_leader(state);

    submit(n->a, "SET k v");
    fake_pause_trial(&n->replica, 10);
    pass_in_steps(n, 2 * (uint64_t)TIMEOUT_MS);
    fake_finish_task(&n->replica, &n->events);
    n->replica.grace_ms = TIMEOUT_MS;
    pass_in_steps(n, 4 * (uint64_t)TIMEOUT_MS);
    expect(n->a, "");
    pass(n, TIMEOUT_MS);
    expect_prefix(n->a, "-UNKNOWN");
}

static void test_busy_wait_is_limited(void **state)
{
    struct node *n = open_leader(state);

    submit(n->a, "SET k v");
    fake_pause_trial(&n->replica, 10);
    pass(n, BUSY_WAIT_MS_MAX - 1);
    expect(n->a, "");
    pass(n, TIMEOUT_MS);
    expect_prefix(n->a, "-UNKNOWN");
}

static void test_busy_queued_write_is_refused_with_later_ones(void **state)
{
    struct node *n = open_leader(state);

    fake_pause_trial(&n->replica, 10);
    submit(n->a, "SET k v");
    pass_in_steps(n, TIMEOUT_MS - BUSY_WORK_MS);
    submit(n->a, "DEL old");
    submit(n->b, "SET other v");
    n->replica.n_queued = 3;
    pass(n, BUSY_WORK_MS);
    expect(n->a, BUSY BUSY);
    assert_int_equal(n->replica.n_entries, 1);
    fake_finish_task(&n->replica, &n->events);
    apply(n, 1);
    expect(n->b, OK);
}

static void test_busy_queued_write_is_never_unknown(void **state)
{
    struct node *n = open_leader(state);

    submit(n->a, SCRIPT);
    n->replica.n_queued = 1;
    pass(n, TIMEOUT_MS);
    expect_prefix(n->a, "-CLUSTERDOWN");
    assert_int_equal(n->replica.n_entries, 0);
}

static void test_busy_scripts_of_gone_clients_are_dropped(void **state)
{
    struct node *n = open_leader(state);

    pipeline(n->a, "SET before v", SCRIPT, "DEL after");
    pipeline(n->b, "SET before v", SCRIPT, "DEL after");
    n->replica.n_queued = 6;
    hang_up(n->a);
    session_end(n->b->session);
    fake_pause_trial(&n->replica, BUSY_SLOW_MS - 1);
    pass(n, BUSY_WORK_MS);
    assert_int_equal(n->replica.n_entries, 6);
    n->replica.machine->work.used_us += 1000;
    pass(n, BUSY_WORK_MS);
    assert_int_equal(n->replica.n_entries, 2);
    fake_finish_task(&n->replica, &n->events);
    apply(n, 2);
    expect(n->b, OK BUSY BUSY);
}

static void test_busy_leader_reports_its_work(void **state)
{
    struct node *n = open_leader(state);

    n->replica.members[0] = 1;
    n->replica.members[1] = 2;
    n->replica.n_members = 2;
    fake_pause_trial(&n->replica, 70);
    pass(n, BUSY_WORK_MS);
    assert_int_equal(n->replica.n_frames, 1);
    assert_int_equal(last_frame(n, 2, WIRE_BUSY)->as.busy.work_ms, 70);
}

static void test_busy_follower_refuses_what_the_leader_drops(void **state)
{
    struct node *leader = open_leader(state);
    struct node *n = open_follower(state);

    submit(n->a, SCRIPT);
    submit(n->b, "SET k v");
    deliver(n, 0, leader);
    deliver(n, 1, leader);
    leader->replica.n_queued = 1;
    hear_busy(n, TIMEOUT_MS, 10);
    expect(n->b, "");
    deliver(n, 2, leader);
    deliver(n, 3, leader);
    assert_int_equal(leader->replica.n_frames, 1);
    deliver(leader, 0, n);
    expect(n->b, BUSY);
    deliver(n, 1, leader); /* as after a reconnect */
    assert_int_equal(leader->replica.n_entries, 1);
    hear_busy(n, 3 * (uint64_t)TIMEOUT_MS, 10);
    answer(n, frame_id(n, 0), TERM, 0, ":1\r\n");
    expect(n->a, ":1\r\n");
}

static void test_busy_recall_of_an_earlier_term_is_ignored(void **state)
{
    struct node *n = open_follower(state);

    submit(n->a, "SET k v");
    elect(n, 3);
    apply_barrier(n, TERM + 1);
    (void)last_frame(n, 3, WIRE_FORWARD);
    hear_recalled(n, frame_id(n, 0), TERM);
    expect(n->a, "");
}

static void test_busy_follower_recalls_for_a_gone_client_once(void **state)
{
    struct node *n = open_follower(state);

    submit(n->a, SCRIPT);
    hang_up(n->a);
    hear_busy(n, TIMEOUT_MS / 2, BUSY_SLOW_MS);
    assert_int_equal(n->replica.n_frames, 2);
    assert_int_equal(last_frame(n, 1, WIRE_RECALL)->as.stop.request_id,
                     frame_id(n, 0));
    hear_recalled(n, frame_id(n, 0), TERM);
    assert_int_equal(service_pending(n->service), 0);
}

static void test_busy_read_of_a_follower_waits(void **state)
{
    struct node *n = open_follower(state);

    submit(n->a, "GET k");
    hear_busy(n, 3 * (uint64_t)TIMEOUT_MS, 10);
    confirm(n, 0);
    expect(n->a, NONE);
}

static void test_busy_node_answers_what_needs_no_store(void **state)
{
    struct node *n = open_with_password(state, 1, "secret");

    fake_pause_trial(&n->replica, 10);
    say(n->a, "AUTH secret", OK);
    say(n->a, "PING", PONG);
    submit(n->a, "CLIENT LIST");
    expect_prefix(n->a, "$");
    run(n->a, "GET k", "");
    fake_finish_task(&n->replica, &n->events);
    expect(n->a, NONE);
}

static void test_busy_follower_keeps_its_subscribers(void **state)
{
    struct node *n = open_follower(state);

    run(n->a, "SUBSCRIBE c", "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n");
    n->replica.behind = true;
    fake_pause_trial(&n->replica, 10);
    pass_in_steps(n, 3 * (uint64_t)TIMEOUT_MS);
    assert_false(n->a->session->failed);
    fake_finish_task(&n->replica, &n->events);
    pass_in_steps(n, 2 * (uint64_t)TIMEOUT_MS);
    assert_true(n->a->session->failed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_busy_begun_write_gets_its_reply),
        TEST(test_busy_time_limit_returns_after_the_work),
        TEST(test_busy_large_result_gets_more_time),
        TEST(test_busy_wait_is_limited),
        TEST(test_busy_queued_write_is_refused_with_later_ones),
        TEST(test_busy_queued_write_is_never_unknown),
        TEST(test_busy_scripts_of_gone_clients_are_dropped),
        TEST(test_busy_leader_reports_its_work),
        TEST(test_busy_follower_refuses_what_the_leader_drops),
        TEST(test_busy_recall_of_an_earlier_term_is_ignored),
        TEST(test_busy_follower_recalls_for_a_gone_client_once),
        TEST(test_busy_read_of_a_follower_waits),
        TEST(test_busy_node_answers_what_needs_no_store),
        TEST(test_busy_follower_keeps_its_subscribers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
