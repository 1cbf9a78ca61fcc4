/* SCRIPT KILL on the leader and through a follower. */
#include "tests/unit/node/service/service_fixture.h"

#define NOT_BUSY "-NOTBUSY No scripts in execution right now."

static struct node *open_upgraded_follower(void **state)
{
    struct node *n = open_follower(state);

    return n;
}

static void test_script_kill_on_the_leader_is_answered_at_once(void **state)
{
    struct node *n = open_leader(state);

    fake_pause_trial(&n->replica, 10);
    n->replica.runs_script = true;
    say(n->a, "script kill", OK);
    say(n->a, "SCRIPT KILL", NOT_BUSY "\r\n");
    assert_int_equal(n->replica.n_entries, 0);
}

static void test_script_kill_through_a_follower_succeeds(void **state)
{
    struct node *leader = open_leader(state);
    struct node *n = open_upgraded_follower(state);

    leader->replica.runs_script = true;
    submit(n->a, "SCRIPT KILL");
    submit(n->b, "SCRIPT KILL");
    deliver(n, 0, leader);
    deliver(n, 1, leader);
    deliver(leader, 1, n);
    deliver(leader, 0, n);
    expect(n->a, OK);
    expect(n->b, NOT_BUSY "\r\n");
}

static void test_script_kill_is_sent_once_in_each_term(void **state)
{
    struct node *n = open_upgraded_follower(state);

    submit(n->a, "SCRIPT KILL");
    pass(n, TIMEOUT_MS / 2);
    assert_int_equal(n->replica.n_frames, 1);
    elect(n, 3);
    (void)last_frame(n, 3, WIRE_KILL);
    pass(n, TIMEOUT_MS / 2);
    expect_prefix(n->a, "-UNKNOWN");
}

static void test_script_kill_without_a_leader_fails(void **state)
{
    struct node *n = open_upgraded_follower(state);

    changed(n, 6, 0);
    submit(n->a, "SCRIPT KILL");
    pass(n, TIMEOUT_MS);
    expect_prefix(n->a, "-CLUSTERDOWN");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_script_kill_on_the_leader_is_answered_at_once),
        TEST(test_script_kill_through_a_follower_succeeds),
        TEST(test_script_kill_is_sent_once_in_each_term),
        TEST(test_script_kill_without_a_leader_fails),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
