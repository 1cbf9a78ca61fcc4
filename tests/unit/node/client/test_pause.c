/* CLIENT PAUSE and CLIENT REPLY. */
#include "tests/unit/node/service/service_fixture.h"

/* Whether a command with this name is accepted now. */
static bool admits(struct client *c, const char *name)
{
    struct bytes argv[] = {bytes_of(name), bytes_of("k")};

    return session_admit(c->session, 0, 2, argv);
}

static void test_pause_holds_writes_on_all_nodes(void **state)
{
    struct node *leader = open_leader(state), *n = open_follower(state);

    meet(leader, n);
    submit(leader->a, "CLIENT PAUSE 5000 WRITE");
    exchange_notes(leader, n);
    expect(leader->a, OK);
    assert_true(admits(n->a, "GET"));
    assert_false(admits(n->a, "DEL"));
    multi(n->b, "DEL k");
    assert_false(admits(n->b, "EXEC"));
    assert_int_equal(stats_of(n).n_blocked, 2);
    n->a->n_output = 0;
    submit(leader->a, "CLIENT UNPAUSE");
    exchange_notes(leader, n);
    assert_int_equal(n->a->n_output, 1);
    assert_true(admits(n->a, "DEL"));
}

/* Client a has sent this line behind a BLPOP, which ends during a pause. */
static struct node *open_held(void **state, const char *line)
{
    struct node *n = open_leader(state);

    pipeline(n->a, "BLPOP l 1", line);
    settle(n);
    run(n->b, "CLIENT PAUSE 60000 ALL", OK);
    for (unsigned i = 0; i < 10; i++) {
        pass(n, TIMEOUT_MS / 2);
        settle(n);
    }
    expect(n->a, "*-1\r\n");
    return n;
}

static void test_pause_holds_a_request_that_has_not_begun(void **state)
{
    static const char *const cases[][2] = {
        {"INCR n", ":1"}, {"GET n", NONE}, {"INFO errorstats", "$"}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct node *n = open_held(state, cases[i][0]);

        run(n->b, "CLIENT UNPAUSE", OK);
        expect_prefix(n->a, cases[i][1]);
    }
}

static void test_pause_held_request_ends_with_its_client_or_node(void **state)
{
    for (unsigned is_drained = 0; is_drained < 2; is_drained++) {
        struct node *n = open_held(state, "INCR n");

        if (is_drained) {
            n->events.drained(n->events.ctx);
        } else {
            session_end(n->a->session);
        }
        assert_true(session_finished(n->a->session));
        run(n->b, "CLIENT UNPAUSE", OK);
        assert_int_equal(n->replica.n_entries, 0);
    }
}

static void test_pause_longest_and_strictest_applies(void **state)
{
    struct node *n = open_leader(state);

    say(n->a, "CLIENT PAUSE 100", OK);
    say(n->a, "CLIENT PAUSE 10 WRITE", OK);
    say(n->a, "CLIENT PAUSE -1", "-ERR timeout is negative\r\n");
    assert_true(admits(n->a, "CLIENT"));
    assert_false(admits(n->a, "GET"));
    pass(n, 100);
    assert_false(session_ready(n->a->session));
    pass(n, 1);
    assert_true(admits(n->a, "GET"));
}

static void test_pause_replies_are_dropped_in_order(void **state)
{
    struct node *n = open_leader(state);

    pipeline(n->a, "INCR k", "CLIENT REPLY SKIP", "INCR k", "INCR k",
             "CLIENT REPLY OFF", "INCR k", "NONE", "GET k", "CLIENT REPLY ON",
             "GET k");
    settle(n);
    expect(n->a, ":1\r\n:3\r\n" OK "$1\r\n4\r\n");
    say(n->a, "CLIENT REPLY OFF", "");
    say(n->a, "PING", "");
    say(n->a, "RESET", "+RESET\r\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_pause_holds_writes_on_all_nodes),
        TEST(test_pause_holds_a_request_that_has_not_begun),
        TEST(test_pause_held_request_ends_with_its_client_or_node),
        TEST(test_pause_longest_and_strictest_applies),
        TEST(test_pause_replies_are_dropped_in_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
