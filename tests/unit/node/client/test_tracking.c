/* CLIENT TRACKING on one node. Client `a` has the cache, and `b` writes. */
#include "tests/unit/node/service/service_fixture.h"

#include "node/client/changes/tracking.h"

#define STALE(key) ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\n" key "\r\n"
#define ALL_STALE ">2\r\n$10\r\ninvalidate\r\n_\r\n"
#define NIL "_\r\n"

static void turn_on(struct client *c, const char *options)
{
    char line[128];

    submit(c, "HELLO 3");
    buffer_clear(session_output(c->session));
    (void)snprintf(line, sizeof line, "CLIENT TRACKING ON %s", options);
    say(c, line, OK);
}

static struct node *open_tracking(void **state, const char *options)
{
    struct node *n = open_leader(state);

    turn_on(n->a, options);
    return n;
}

static void change(struct node *n, const char *line, const char *pushed)
{
    run(n->b, line, OK);
    expect(n->a, pushed);
}

static void test_tracking_read_key_is_invalidated_once(void **state)
{
    struct node *n = open_tracking(state, "");

    run(n->a, "MGET k k j", "*3\r\n" NIL NIL NIL);
    assert_int_equal(stats_of(n).n_tracked, 2);
    change(n, "MSET k 1 x 1 j 1", STALE("k") STALE("j"));
    change(n, "SET k 2", "");
    run(n->a, "EXISTS k", ":1\r\n");
    run(n->a, "SET k 3", OK STALE("k"));
    run(n->a, "EXISTS k", ":1\r\n");
    say(n->a, "RESET", "+RESET\r\n");
    pass(n, 1);
    assert_int_equal(stats_of(n).n_tracking + stats_of(n).n_tracked, 0);
}

static void test_tracking_caching_covers_one_request(void **state)
{
    struct node *n = open_tracking(state, "OPTIN");

    pipeline(n->a, "GET i", "CLIENT CACHING YES", "CLIENT TRACKING ON OPTIN",
             "MULTI", "PTTL j", "GET k", "EXEC");
    run(n->a, "GET l", NIL OK OK OK QUEUED QUEUED "*2\r\n:-2\r\n" NIL NIL);
    change(n, "MSET i 1 j 1 k 1 l 1", STALE("j") STALE("k"));
    pipeline(n->a, "CLIENT TRACKING OFF", "CLIENT TRACKING ON OPTOUT",
             "CLIENT CACHING NO", "GET x");
    run(n->a, "GET y", OK OK OK NIL NIL);
    change(n, "MSET x 1 y 1", STALE("y"));
}

static void test_tracking_outdated_reply_is_invalidated(void **state)
{
    struct node *n = open_tracking(state, "");

    pipeline(n->a, "MULTI", "GET k", "SET k 1");
    run(n->a, "EXEC", OK QUEUED QUEUED "*2\r\n" NIL OK STALE("k"));
    pipeline(n->a, "MULTI", "GET j", "SET x 1", "EXEC");
    submit(n->b, "SET j 1");
    service_hold(n->service);
    apply(n, 2);
    service_release(n->service);
    expect(n->a, OK QUEUED QUEUED "*2\r\n" NIL OK STALE("j"));
}

static void test_tracking_noloop_on_follower_spares_writer(void **state)
{
    struct node *n = open_follower(state);

    turn_on(n->a, "BCAST NOLOOP");
    submit(n->a, "SET k 1");
    answer(n, frame_id(n, 0), 5, 0, OK);
    apply_forwarded(n, 0, 5);
    expect(n->a, OK);
    submit(n->b, "SET k 2");
    apply_forwarded(n, 1, 5);
    expect(n->a, STALE("k"));
}

static void test_tracking_bcast_names_only_readable_keys(void **state)
{
    struct node *n = open_leader(state);

    run(n->b, "ACL SETUSER u on nopass +@all ~k ~x %W~j", OK);
    run(n->a, "AUTH u any", OK);
    turn_on(n->a, "BCAST PREFIX j PREFIX k");
    change(n, "MSET j 1 k 1 k 2 x 1", STALE("k"));
    change(n, "ACL SETUSER u resetkeys", ALL_STALE);
    change(n, "SET k 3", "");
}

static void test_tracking_unknown_keys_invalidate_all(void **state)
{
    struct node *n = open_tracking(state, "");

    change(n, "FLUSHALL", ALL_STALE);
    change(n, "SWAPDB 0 1", ALL_STALE);
    run(n->a, "GET k", NIL);
    turn_on(n->b, "BCAST");
    n->events.snapshot_installed(n->events.ctx, 100, 5);
    expect(n->a, STALE("k"));
    expect(n->b, ALL_STALE);
}

static void test_tracking_lost_leader_invalidates_all_once(void **state)
{
    struct node *n = open_follower(state);

    turn_on(n->a, "");
    submit(n->a, "GET k");
    confirm(n, 0);
    changed(n, 5, 0);
    pass(n, TIMEOUT_MS / 2);
    expect(n->a, NIL);
    pass(n, TIMEOUT_MS);
    pass(n, TIMEOUT_MS);
    expect(n->a, STALE("k"));
}

static void test_tracking_limit_evicts_the_oldest_key(void **state)
{
    struct node *n = open_node(
        state, 1,
        OPTIONS(with.total_input_bytes =
                    UINT64_C(3) * TRACKING_SHARE * (TRACKED_KEY_BYTES + 1)));

    turn_on(n->a, "");
    turn_on(n->b, "");
    run(n->a, "EXISTS i j", ":0\r\n");
    run(n->b, "EXISTS k l", ":0\r\n");
    expect(n->a, STALE("i"));
    run(n->a, "MSET i 1 l 1", OK);
    expect(n->b, STALE("l"));
}

static void test_tracking_many_invalidations_become_one(void **state)
{
    enum { KEY_BYTES = 1024, N = TRACKING_UNSENT_BYTES_MAX / KEY_BYTES };
    struct node *n = open_tracking(state, "BCAST");
    char line[KEY_BYTES + 16];

    submit(n->b, "MULTI");
    for (int i = 0; i < N; i++) {
        (void)snprintf(line, sizeof line, "INCR %0*d", KEY_BYTES, i);
        submit(n->b, line);
    }
    submit(n->b, "EXEC");
    settle(n);
    expect(n->a, ALL_STALE);
}

static void test_tracking_refused_options_change_nothing(void **state)
{
    static const char *const refused[] = {"", "BCAST OPTIN", "BCAST PREFIX",
                                          "BCAST REDIRECT 99",
                                          "BCAST NOLOOP PREFIX j PREFIX kk"};
    struct node *n = open_tracking(state, "BCAST PREFIX k");
    static const uint8_t large[TRACKING_PREFIX_BYTES_MAX];
    char line[128];

    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        (void)snprintf(line, sizeof line, "CLIENT TRACKING ON %s", refused[i]);
        submit(n->a, line);
        expect_prefix(n->a, "-ERR ");
    }
    (void)session_submit(n->a->session, 6,
                         (struct bytes[]){bytes_of("CLIENT"),
                                          bytes_of("TRACKING"),
                                          bytes_of("ON"),
                                          bytes_of("BCAST"),
                                          bytes_of("PREFIX"),
                                          {large, sizeof large}});
    expect_prefix(n->a, "-ERR the prefixes");
    say(n->a, "CLIENT TRACKINGINFO",
        "%3\r\n$5\r\nflags\r\n~2\r\n$2\r\non\r\n$5\r\nbcast\r\n"
        "$8\r\nredirect\r\n:0\r\n$8\r\nprefixes\r\n*1\r\n$1\r\nk\r\n");
}

static void test_tracking_expired_key_does_not_wait_for_a_sweep(void **state)
{
    struct node *n = open_tracking(state, "");

    for (unsigned i = 0; i < 20000; i++) {
        assert_int_equal(store_set(n->replica.machine->store, 0,
                                   (struct bytes){(uint8_t *)&i, sizeof i},
                                   bytes_of("v"), 0, CLOCK_MS + 20),
                         0);
    }
    change(n, "SET j 1 PX 10", "");
    change(n, "SET k 1 PX 21", "");
    change(n, "SET l 1 PX 22", "");
    run(n->a, "EXISTS j k l", ":3\r\n");
    n->replica.leader_clock_ms = CLOCK_MS + 10;
    change(n, "SET x 1", STALE("j"));
    n->replica.leader_clock_ms = CLOCK_MS + 21;
    run(n->b, "SET x 2", OK);
    for (unsigned i = 0; i < 3; i++) {
        pass(n, 0);
    }
    expect(n->a, STALE("k"));
}

static void test_tracking_sweep_does_not_repeat_an_invalidation(void **state)
{
    struct node *n = open_tracking(state, "BCAST PREFIX k");
    size_t n_deleted;

    change(n, "SET k 1 PX 10", STALE("k"));
    n->replica.leader_clock_ms = CLOCK_MS + 10;
    change(n, "SET x 1", STALE("k"));
    assert_int_equal(
        store_expire(n->replica.machine->store, CLOCK_MS + 10, 9, &n_deleted),
        0);
    assert_int_equal(n_deleted, 1);
    change(n, "SET x 2", "");
}

static void test_tracking_hash_with_expired_field_is_not_cached(void **state)
{
    struct node *n = open_tracking(state, "");

    change(n, "SET x 0", "");
    run(n->b, "HSETEX h PX 10 FIELDS 1 f v", ":1\r\n");
    run(n->b, "HSETEX h PX 20 FIELDS 1 g v", ":1\r\n");
    run(n->a, "HLEN h", ":2\r\n");
    n->replica.leader_clock_ms = CLOCK_MS + 10;
    change(n, "SET x 1", STALE("h"));
    run(n->a, "HLEN h", ":1\r\n" STALE("h"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_tracking_read_key_is_invalidated_once),
        TEST(test_tracking_caching_covers_one_request),
        TEST(test_tracking_outdated_reply_is_invalidated),
        TEST(test_tracking_noloop_on_follower_spares_writer),
        TEST(test_tracking_bcast_names_only_readable_keys),
        TEST(test_tracking_unknown_keys_invalidate_all),
        TEST(test_tracking_lost_leader_invalidates_all_once),
        TEST(test_tracking_limit_evicts_the_oldest_key),
        TEST(test_tracking_many_invalidations_become_one),
        TEST(test_tracking_refused_options_change_nothing),
        TEST(test_tracking_expired_key_does_not_wait_for_a_sweep),
        TEST(test_tracking_sweep_does_not_repeat_an_invalidation),
        TEST(test_tracking_hash_with_expired_field_is_not_cached),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
