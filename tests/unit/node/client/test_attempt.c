/* Attempts whose client has gone, or has got an error: their elements stay, or
 * are put back once. */
#include "tests/unit/node/service/service_fixture.h"

#include "node/command/undo.h"
#include "node/client/blocking/attempt.h"
#include "node/resp/resp.h"

#define X_Y "*2\r\n$1\r\nx\r\n$1\r\ny\r\n"

/* On a follower: frame 1 is the attempt of client a, for the element x. */
static struct node *open_attempting(void **state)
{
    struct node *n = open_follower(state);

    run(n->a, "BLPOP l 0", "");
    submit(n->b, "RPUSH l x y");
    apply_forwarded(n, 0, 5);
    expect(n->b, ":2\r\n");
    assert_int_equal(n->replica.n_frames, 2);
    return n;
}

static void assert_nothing_pending(const struct node *n)
{
    assert_int_equal(service_pending(n->service), 0);
    assert_int_equal(stats_of(n).pending_bytes, 0);
}

static void test_attempt_without_client_is_undone(void **state)
{
    static const char *const lines[] = {
        "BLPOP l 0",    "BLMPOP 0 1 l LEFT COUNT 2",
        "BRPOP l 0",    "BLMPOP 0 1 l right COUNT 9",
        "BZPOPMIN z 0", "BZMPOP 0 1 z MAX COUNT 9"};
    struct node *n = open_leader(state);

    run(n->b, "SELECT 3", OK);
    run(n->b, "RPUSH l x \"\" \"*1\\r\\n\"", ":3\r\n");
    run(n->b, "ZADD z 0.1 x inf \"\"", ":2\r\n");
    for (unsigned i = 0; i < 2 * sizeof lines / sizeof *lines; i++) {
        pipeline(n->a, i % 2 ? "HELLO 3" : "PING", "SELECT 3", lines[i / 2]);
        hang_up(n->a);
        settle(n);
        connect_client(n, n->a);
        run(n->b, "LRANGE l 0 -1",
            "*3\r\n$1\r\nx\r\n$0\r\n\r\n$4\r\n*1\r\n\r\n");
        run(n->b, "ZMSCORE z x \"\"",
            "*2\r\n$19\r\n0.10000000000000001\r\n$3\r\ninf\r\n");
    }
    assert_int_equal(stats_of(n).n_returned, 2 * (1 + 2 + 1 + 3 + 1 + 2));
    assert_int_equal(stats_of(n).n_unreturned, 0);
    assert_nothing_pending(n);
}

static void test_attempt_undo_keeps_a_newer_score(void **state)
{
    struct node *n = open_leader(state);

    run(n->b, "ZADD z 1 x", ":1\r\n");
    submit(n->a, "BZPOPMIN z 0");
    hang_up(n->a);
    run(n->b, "ZADD z 2 x", ":1\r\n");
    run(n->b, "ZSCORE z x", "$1\r\n2\r\n");
}

static void test_attempt_element_goes_to_the_next_waiter(void **state)
{
    for (unsigned killed = 0; killed < 2; killed++) {
        struct node *n = open_leader(state);
        struct client c;

        connect_client(n, &c);
        run(n->a, "BLPOP l 0", "");
        run(n->b, "BLPOP l 0", "");
        submit(&c, "RPUSH l x");
        apply(n, 1);
        (killed ? session_kill : session_end)(n->a->session);
        settle(n);
        expect(n->a, "");
        expect(n->b, "*2\r\n$1\r\nl\r\n$1\r\nx\r\n");
        run(&c, "EXISTS l", ":1\r\n:0\r\n");
        hang_up(&c);
    }
}

static void test_attempt_undelivered_reply_is_undone(void **state)
{
    struct node *n = open_leader(state);

    run(n->b, "RPUSH l x y", ":2\r\n");
    submit(n->a, "BLPOP l 0");
    service_hold(n->service);
    apply(n, 1);
    session_end(n->a->session);
    service_release(n->service);
    expect(n->a, "");
    hang_up(n->a);
    settle(n);
    run(n->b, "LRANGE l 0 -1", X_Y);
    assert_nothing_pending(n);
}

static void test_attempt_moved_element_is_not_put_back(void **state)
{
    struct node *n = open_leader(state);

    run(n->b, "RPUSH l x", ":1\r\n");
    submit(n->a, "BLMOVE l m LEFT LEFT 0");
    hang_up(n->a);
    settle(n);
    run(n->b, "EXISTS l", ":0\r\n");
    run(n->b, "LLEN m", ":1\r\n");
}

static void test_attempt_large_undo_takes_several_writes(void **state)
{
    enum { N = UNDO_PUSH_ARGS + 3 };
    static char numbers[N][8], large[UNDO_PUSH_BYTES];
    static struct bytes argv[2 + N];
    struct node *n = open_leader(state);
    struct buffer want;

    argv[0] = bytes_of("RPUSH");
    argv[1] = bytes_of("l");
    buffer_init(&want);
    resp_array(&want, N);
    memset(large, 'x', sizeof large - 1);
    for (unsigned i = 0; i < N; i++) {
        snprintf(numbers[i], sizeof numbers[i], "%u", i);
        argv[2 + i] = bytes_of(i < N - 2 ? numbers[i] : large);
        resp_bulk(&want, argv[2 + i].data, argv[2 + i].size);
    }
    session_submit(n->b->session, 2 + N, argv);
    settle(n);
    expect_prefix(n->b, ":");
    submit(n->a, "BLMPOP 0 1 l LEFT COUNT 9999");
    hang_up(n->a);
    settle(n);
    assert_int_equal(n->replica.n_entries, 2 + 3);
    submit(n->b, "LRANGE l 0 -1");
    settle(n);
    buffer_append(&want, "", 1);
    expect(n->b, (const char *)buffer_data(&want));
    buffer_close(&want);
}

static void test_attempt_without_client_reaches_no_new_leader(void **state)
{
    struct node *n = open_attempting(state);

    hang_up(n->a);
    elect(n, 3);
    apply_barrier(n, 6);
    assert_int_equal(n->replica.n_frames, 2);
    assert_nothing_pending(n);
}

static void test_attempt_unsent_without_client_is_dropped(void **state)
{
    struct node *n = open_leader(state);

    run(n->b, "RPUSH l x", ":1\r\n");
    changed(n, 6, 0);
    submit(n->a, "BLPOP l 0");
    hang_up(n->a);
    assert_nothing_pending(n);
}

static void test_attempt_unsent_at_its_limit_fails(void **state)
{
    struct node *n = open_leader(state);

    run(n->b, "RPUSH l x", ":1\r\n");
    changed(n, 6, 0);
    submit(n->a, "BLPOP l 0");
    pass(n, TIMEOUT_MS);
    expect_prefix(n->a, "-CLUSTERDOWN no leader");
    assert_true(session_is_stranded(n->a->session));
    assert_nothing_pending(n);
}

static void test_attempt_applied_after_its_limit_is_undone(void **state)
{
    struct node *n = open_attempting(state);

    pass(n, TIMEOUT_MS);
    expect_prefix(n->a, "-UNKNOWN");
    pass(n, 100ULL * TIMEOUT_MS);
    apply_forwarded(n, 1, 5);
    pass(n, 100ULL * TIMEOUT_MS);
    apply_forwarded(n, 2, 5);
    run(n->a, "LRANGE l 0 -1", X_Y);
    assert_int_equal(stats_of(n).n_unknown, 1);
    assert_int_equal(stats_of(n).n_unreturned, 0);
    assert_nothing_pending(n);
}

static void test_attempt_without_a_result_is_given_up(void **state)
{
    for (unsigned cause = 0; cause < 3; cause++) {
        struct node *n = open_attempting(state);

        hang_up(n->a);
        if (cause == 0) {
            n->events.snapshot_installed(n->events.ctx, 100, 5);
        } else if (cause == 1) {
            n->events.drained(n->events.ctx);
        }
        pass(n, cause == 2 ? ATTEMPT_GIVE_UP_MS : TIMEOUT_MS);
        assert_int_equal(stats_of(n).n_unreturned, 1);
        assert_int_equal(count_frames(n, WIRE_FORWARD), 2);
        assert_nothing_pending(n);
    }
}

static void test_attempt_refused_undo_is_repeated(void **state)
{
    struct node *n = open_attempting(state);
    struct bytes body;

    hang_up(n->a);
    apply_forwarded(n, 1, 5);
    answer(n, frame_id(n, 2), 5, ERR_NOSPACE, "");
    assert_int_equal(n->replica.n_frames, 3);
    assert_int_equal(service_pending(n->service), 1); /* delays a shutdown */
    pass(n, ATTEMPT_RETRY_MS);
    body = frame(n, 3, 1, WIRE_FORWARD)->as.forward.body;
    {
        struct proposal p;
        assert_int_equal(proposal_decode(body.data, body.size, &p), 0);
        assert_false(proposal_calls(&p, COMMAND_DENYOOM));
        proposal_clear(&p);
    }
    apply_forwarded(n, 3, 5);
    run(n->b, "LRANGE l 0 -1", X_Y);
    assert_nothing_pending(n);
}

static void test_attempt_undo_with_unknown_result_is_not_repeated(void **state)
{
    struct node *n = open_attempting(state);

    hang_up(n->a);
    apply_forwarded(n, 1, 5);
    n->events.snapshot_installed(n->events.ctx, 100, 5);
    pass(n, ATTEMPT_RETRY_MS);
    assert_int_equal(n->replica.n_frames, 3);
    assert_int_equal(stats_of(n).n_unreturned, 1);
    assert_nothing_pending(n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_attempt_without_client_is_undone),
        TEST(test_attempt_undo_keeps_a_newer_score),
        TEST(test_attempt_element_goes_to_the_next_waiter),
        TEST(test_attempt_undelivered_reply_is_undone),
        TEST(test_attempt_moved_element_is_not_put_back),
        TEST(test_attempt_large_undo_takes_several_writes),
        TEST(test_attempt_without_client_reaches_no_new_leader),
        TEST(test_attempt_unsent_without_client_is_dropped),
        TEST(test_attempt_unsent_at_its_limit_fails),
        TEST(test_attempt_applied_after_its_limit_is_undone),
        TEST(test_attempt_without_a_result_is_given_up),
        TEST(test_attempt_refused_undo_is_repeated),
        TEST(test_attempt_undo_with_unknown_result_is_not_repeated),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
