/* Reads without a request of their own: those that share the barrier of the
 * read before them, and those of an only voter. */
#include "tests/unit/node/service/service_fixture.h"

#define V "$1\r\nv\r\n"
#define W "$1\r\nw\r\n"
#define WRONGTYPE                                                              \
    "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n"

/* The key k is "v". No round of the barrier starts on its own. */
static struct node *open_filled(void **state)
{
    struct node *n = open_leader(state);

    run(n->b, "SET k v", OK);
    n->replica.delays_rounds = true;
    return n;
}

static void assert_nothing_pending(const struct node *n)
{
    assert_int_equal(service_pending(n->service), 0);
    assert_int_equal(stats_of(n).pending_bytes, 0);
}

static void test_attached_reads_share_one_barrier(void **state)
{
    struct node *n = open_filled(state);

    submit(n->a, "HELLO 3");
    expect_prefix(n->a, "%");
    pipeline(n->a, "GET k", "GET none", "LLEN k", "DBSIZE", "SELECT 1", "GET k",
             "GET k");
    assert_int_equal(n->replica.n_reads, 2);
    assert_int_equal(service_pending(n->service), 7);
    settle(n);
    expect(n->a, V "_\r\n" WRONGTYPE ":1\r\n" OK "_\r\n_\r\n");
    assert_int_equal(stats_of(n).n_reads, 6);
    assert_int_equal(stats_of(n).n_misses, 3);
    assert_nothing_pending(n);
}

static void test_attached_read_after_the_round_gets_its_own(void **state)
{
    struct node *n = open_filled(state);

    submit(n->a, "GET k");
    n->replica.round++;
    submit(n->b, "SET k w");
    submit(n->a, "GET k");
    confirm(n, 0);
    expect(n->a, V);
    settle(n);
    expect(n->a, W);
}

static void test_attached_reads_precede_a_later_write(void **state)
{
    struct node *n = open_filled(state);

    pipeline(n->a, "GET k", "GET k", "GET k");
    assert_int_equal(n->replica.n_reads, 1);
    pipeline(n->a, "SET k w", "GET k");
    settle(n);
    expect(n->a, V V V OK W);
    run(n->a, "WATCH k", OK);
    pipeline(n->a, "GET k", "GET k", "MULTI", "SET k v", "EXEC");
    settle(n);
    expect(n->a, W W OK QUEUED EXECUTED);
    assert_nothing_pending(n);
}

static void test_attached_reads_survive_a_failover(void **state)
{
    struct node *n = open_filled(state);

    pipeline(n->a, "GET k", "GET k");
    confirm(n, ERR_NOTLEADER);
    expect(n->a, "");
    elect(n, 2);
    assert_int_equal(n->replica.n_reads, 2);
    confirm(n, 0);
    expect(n->a, V V);
}

static void test_attached_reads_fail_with_the_first(void **state)
{
#define UNCONFIRMED                                                            \
    "-CLUSTERDOWN no leader could confirm a read for 1000 ms; retry\r\n"
#define STOPPING "-" REQUEST_ERROR_STOPPING "\r\n"
    struct node *n = open_filled(state);

    pipeline(n->a, "GET k", "GET k", "GET k");
    pass(n, TIMEOUT_MS);
    pass(n, 0);
    expect(n->a, UNCONFIRMED UNCONFIRMED UNCONFIRMED);
    pipeline(n->a, "GET k", "GET k");
    hang_up(n->a);
    settle(n);
    assert_nothing_pending(n);
    pipeline(n->b, "GET k", "GET k");
    confirm(n, ERR_STOPPED);
    expect(n->b, STOPPING STOPPING);
}

static void test_attached_read_of_an_expired_key_asks_again(void **state)
{
    for (int is_alone = 0; is_alone < 2; is_alone++) {
        struct node *n = open_filled(state);

        run(n->b, "SET e v PX 10", OK);
        n->leader_ms = n->replica.machine->clock_ms + 10;
        n->replica.alone_clock_ms = is_alone ? n->leader_ms : 0;
        pipeline(n->a, "GET k", "GET e", "GET k");
        confirm(n, 0);
        expect(n->a, V);
        assert_true(n->replica.reads[1].settle);
        n->replica.machine->clock_ms = n->leader_ms;
        confirm(n, 0);
        expect(n->a, NONE V);
    }
}

static void test_attached_reads_wait_for_output_space(void **state)
{
    struct node *n = open_filled(state);
    struct buffer *output = session_output(n->a->session);

    run(n->b, "SETRANGE large 1100000 x", ":1100001\r\n");
    pipeline(n->a, "GET k", "GET large", "GET large", "GET k");
    confirm(n, 0);
    for (int i = 0; i < 2; i++) {
        assert_in_range(buffer_size(output), 1100001, 1100100);
        buffer_clear(output);
        pass(n, SERVICE_RETRY_MS);
    }
    expect(n->a, V);
    assert_int_equal(n->replica.n_reads, 1);
    assert_nothing_pending(n);
}

static void test_attached_read_ends_with_its_right(void **state)
{
    struct node *n = open_filled(state);

    run(n->b, "ACL SETUSER app on >abc ~* +@all", OK);
    run(n->a, "AUTH app abc", OK);
    submit(n->b, "ACL SETUSER app -strlen");
    pipeline(n->a, "GET k", "STRLEN k", "GET k");
    assert_true(request_has_attached(session_first(n->a->session)));
    settle(n);
    expect(n->a, V "-NOPERM this user has no permissions to run the 'strlen' "
                   "command\r\n" V);
}

static void test_attached_is_no_tracked_read(void **state)
{
    struct node *n = open_filled(state);

    pipeline(n->a, "HELLO 3", "CLIENT TRACKING ON", "GET other", "GET k");
    settle(n);
    expect_prefix(n->a, "%");
    run(n->b, "SET k w", OK);
    assert_shows(n->a, "invalidate");
}

static void test_attached_only_voter_reads_at_once(void **state)
{
    struct node *n = open_filled(state);

    n->replica.alone_clock_ms = n->replica.machine->clock_ms;
    together(n->a, "GET k", "LLEN k", "SET k w", "GET k");
    expect(n->a, V WRONGTYPE);
    assert_int_equal(n->replica.n_reads, 0);
    settle(n);
    expect(n->a, OK W);
    n->replica.alone_clock_ms = 0; /* a second voter has joined */
    together(n->a, "GET k");
    expect(n->a, "");
    settle(n);
    expect(n->a, W);
}

static void test_attached_only_voter_reads_singly_at_a_limit(void **state)
{
    struct node *n = open_filled(state);
    struct buffer *output = session_output(n->a->session);

    run(n->b, "SETRANGE large 1100000 x", ":1100001\r\n");
    n->replica.alone_clock_ms = n->replica.machine->clock_ms;
    together(n->a, "GET large", "GET k");
    assert_int_equal(n->replica.n_reads, 1);
    confirm(n, 0);
    assert_in_range(buffer_size(output), 1100001, 1100100);
    buffer_clear(output);
    pass(n, SERVICE_RETRY_MS);
    expect(n->a, V);
}

static void test_attached_only_voter_keeps_watches_and_rights(void **state)
{
    struct node *n = open_filled(state);
    unsigned n_reads;

    run(n->b, "ACL SETUSER app on >abc ~* +@all", OK);
    run(n->a, "AUTH app abc", OK);
    run(n->a, "WATCH k", OK);
    n->replica.alone_clock_ms = n->replica.machine->clock_ms;
    n_reads = n->replica.n_reads;
    say(n->a, "GET k", V);
    run(n->b, "SET k w", OK);
    say(n->a, "GET k", W);
    assert_int_equal(n->replica.n_reads, n_reads);
    multi(n->a, "SET k v");
    run(n->a, "EXEC", BROKEN);
    run(n->b, "ACL SETUSER app -get", OK);
    submit(n->a, "GET k");
    expect_prefix(n->a, "-NOPERM ");
}

static void test_attached_is_no_read_with_a_later_time_limit(void **state)
{
    struct node *n = open_filled(state);

    submit(n->a, "GET k");
    pass(n, TIMEOUT_MS - 1);
    submit(n->a, "GET k");
    pass(n, 1);
    pass(n, 0);
    expect(n->a, UNCONFIRMED);
    settle(n);
    expect(n->a, V);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_attached_reads_share_one_barrier),
        TEST(test_attached_read_after_the_round_gets_its_own),
        TEST(test_attached_reads_precede_a_later_write),
        TEST(test_attached_reads_survive_a_failover),
        TEST(test_attached_reads_fail_with_the_first),
        TEST(test_attached_read_of_an_expired_key_asks_again),
        TEST(test_attached_reads_wait_for_output_space),
        TEST(test_attached_read_ends_with_its_right),
        TEST(test_attached_is_no_tracked_read),
        TEST(test_attached_only_voter_reads_at_once),
        TEST(test_attached_only_voter_reads_singly_at_a_limit),
        TEST(test_attached_only_voter_keeps_watches_and_rights),
        TEST(test_attached_is_no_read_with_a_later_time_limit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
