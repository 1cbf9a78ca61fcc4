/* The limits that count a pause of the process, which node_io.now_ms skips. */
#include "tests/unit/node/service/service_fixture.h"

static void test_real_time_ends_a_blocking_command(void **state)
{
    struct node *n = open_leader(state);

    n->paused_ms = 7000;
    run(n->a, "BLPOP l 60", "");
    n->paused_ms += 59000;
    pass(n, 1000);
    expect(n->a, "");
    pass(n, 1);
    expect(n->a, "*-1\r\n");
}

static void test_real_time_ends_a_wait_for_changes(void **state)
{
    struct node *n = open_leader(state);
    char line[64];

    n->paused_ms = 7000;
    run(n->a, "REVISION", ":1700000000000000\r\n");
    snprintf(line, sizeof line, "CHANGES p AFTER %llu BLOCK 60000",
             (unsigned long long)CLOCK_MS * 1000);
    run(n->a, line, "");
    n->paused_ms += 59000;
    pass(n, 999);
    expect(n->a, "");
    pass(n, 100);
    expect_prefix(n->a, "*2\r\n");
}

static void test_real_time_ends_client_pause(void **state)
{
    struct node *n = open_leader(state);
    struct bytes get[] = {bytes_of("GET"), bytes_of("k")};

    n->paused_ms = 7000;
    say(n->a, "CLIENT PAUSE 60000", OK);
    n->paused_ms += 59000;
    pass(n, 1000);
    assert_false(session_admit(n->a->session, 0, 2, get));
    pass(n, 1);
    assert_true(session_admit(n->a->session, 0, 2, get));
}

static void test_real_time_bounds_a_stale_read(void **state)
{
    struct node *n =
        open_node(state, 2, OPTIONS(with.stale_read_max_ms = 10000));

    n->paused_ms = 7000;
    say(n->a, "READONLY", OK);
    run(n->a, "GET k", NONE);
    n->paused_ms += 9999;
    say(n->a, "GET k", NONE);
    n->paused_ms += 1;
    say(n->a, "GET k", "");
}

static void test_real_time_refuses_a_token_from_the_socket(void **state)
{
    struct node *n = open_follower(state);

    service_note_running(n->service);
    n->paused_ms += 5001;
    submit(n->a, "ONCE t PX 10000 INCR k");
    expect_prefix(n->a, "-CLUSTERDOWN this node was frozen");
}

static void test_real_time_gives_up_a_token_that_was_not_sent(void **state)
{
    struct node *n = open_follower(state);

    n->paused_ms = 7000;
    elect(n, 0);
    submit(n->a, "ONCE t PX 10000 INCR k");
    submit(n->b, "ONCE u PX 10002 INCR k");
    n->paused_ms += 5001;
    elect(n, 1);
    expect_prefix(n->a, "-UNKNOWN this node was frozen");
    expect(n->b, "");
    assert_int_equal(stats_of(n).n_forwarded, 1);
}

static void test_real_time_ends_wait(void **state)
{
    struct node *n = open_leader(state);

    n->paused_ms = 7000;
    run(n->a, "WAIT 9 60000", "");
    n->paused_ms += 59000;
    pass(n, 999);
    expect(n->a, "");
    pass(n, 1);
    expect_prefix(n->a, ":");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_real_time_ends_a_blocking_command),
        TEST(test_real_time_ends_a_wait_for_changes),
        TEST(test_real_time_ends_client_pause),
        TEST(test_real_time_bounds_a_stale_read),
        TEST(test_real_time_refuses_a_token_from_the_socket),
        TEST(test_real_time_gives_up_a_token_that_was_not_sent),
        TEST(test_real_time_ends_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
