/* Requests that wait too long, and clients that leave during the wait. */
#include "tests/unit/gateway/logic/link_fixture.h"

static void test_gateway_write_without_a_leader_fails_in_time(void **state)
{
    struct caller *c = open_client("INCR n\n");
    uint64_t begin_ms = now_ms;

    (void)state;
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    while (caller_first(c) != NULL && now_ms < begin_ms + 2 * WAIT_MS) {
        put_status(0, LINK_TRUSTED, 1);
        tick();
    }
    assert_in_range(now_ms - begin_ms, WAIT_MS, WAIT_MS + 100);
    assert_true(
        bytes_starts(buffer_bytes(caller_output(c)), bytes_of("-UNKNOWN ")));
}

static void test_gateway_overdue_select_and_watch_succeed(void **state)
{
    struct caller *c = open_client("SELECT 3\nWATCH k\nMULTI\n");

    (void)state;
    wait_until(now_ms + WAIT_MS + 100);
    expect(c, "+OK\r\n+OK\r\n+OK\r\n");
    assert_true(c->settings.is_watching);
    put_status(0, LEADS, 1);
    assert_int_equal(take_requests("SELECT"), 1);
}

static void test_gateway_write_after_an_overdue_login_fails(void **state)
{
    struct caller *c = open_client("AUTH user password\n");

    (void)state;
    wait_until(now_ms + WAIT_MS / 2);
    caller_input(c, bytes_of("SET k v\n"));
    wait_until(now_ms + WAIT_MS / 2 + 200);
    assert_int_equal(gateway_get_stats(gateway).n_clusterdown, 2);
}

static void test_gateway_its_own_pause_fails_no_request(void **state)
{
    struct caller *c = open_client("GET k\n");

    (void)state;
    put_status(0, LEADS, 1);
    now_ms += (uint64_t)10 * WAIT_MS;
    gateway_timer(gateway);
    tick();
    put_to(c, LINK_REPLY, "$-1\r\n");
    expect(c, "$-1\r\n");
}

/* The active node answers pings for longer than WAIT_MS, and then fails. */
static void serve_and_fail_over(uint64_t term)
{
    for (uint64_t end_ms = now_ms + WAIT_MS + 100; now_ms < end_ms; tick()) {
        put_status(active(), LEADS, term);
    }
    put_status(1 - active(), LEADS, term + 1);
}

static void
test_gateway_slow_reader_survives_any_number_of_failovers(void **state)
{
    struct caller *slow = open_client("GET a\nGET b\n"),
                  *stuck = open_client("GET c\n");

    (void)state;
    put_status(0, LEADS, 1);
    put_to(slow, LINK_REPLY, "+a\r\n");
    for (uint64_t term = 1; term <= 5; term++) {
        serve_and_fail_over(term);
        assert_int_equal(caller_first(stuck) == NULL, term >= 3);
    }
    expect(slow, "+a\r\n");
}

static void test_gateway_overdue_client_is_closed_by_default(void **state)
{
    struct caller *idle = open_client(""), *c = open_client("BLPOP q 0\n");

    (void)state;
    gateway->closes_overdue = true;
    wait_until(now_ms + WAIT_MS + 100);
    assert_true(caller_is_finished(c));
    assert_false(caller_is_finished(idle));
    expect(c, "");
}

static void test_gateway_retry_of_a_write_in_doubt_is_rejected(void **state)
{
    struct caller *c = open_client("INCR n\n"),
                  *worker = open_client("BRPOP q 0\n"), *patient;

    (void)state;
    gateway->closes_overdue = true;
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    put_status(0, LINK_TRUSTED, 1);
    wait_until(now_ms + 100);
    caller_end_input(worker);
    patient = open_client("GET n\n");
    wait_until(now_ms + 100);
    caller_end_input(c);
    assert_true(caller_is_finished(open_client("INCR n\n")));
    wait_until(now_ms + 200);
    assert_false(caller_is_finished(patient));
    put_status(1, LEADS, 2);
    assert_false(caller_is_finished(open_client("INCR n\n")));
}

static void test_gateway_write_just_before_a_timeout_is_delayed(void **state)
{
    struct caller *first = open_client("SET k v\n"), *retry;

    (void)state;
    wait_until(now_ms + 1000);
    caller_end_input(first);
    retry = open_client("INCR impatient\n");
    (void)open_client("INCR patient\n");
    wait_until(now_ms + 500);
    (void)open_client("INCR young\n");
    wait_until(now_ms + 475);
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    assert_int_equal(take_requests("INCR"), 1);
    tick();
    caller_end_input(retry);
    for (unsigned i = 0; i < 30; i++) {
        tick();
        put_status(0, LEADS, 1);
    }
    assert_int_equal(take_requests("INCR"), 1);
    assert_true(caller_is_finished(retry));
}

/* Returns whether a write is sent although its client has ended its input after
 * this long. */
static bool is_sent_after_silence(const char *requests, uint64_t silence_ms)
{
    struct caller *c = open_unbatched(requests);

    for (uint64_t end_ms = now_ms + silence_ms; now_ms < end_ms;) {
        tick();
        put_status(0, LEADS, 1);
    }
    caller_end_input(c);
    assert_int_equal(take_requests("RPUSH"), 0);
    put_to(c, LINK_REPLY, ":0\r\n");
    return take_requests("RPUSH") == 1;
}

static void test_gateway_pipe_that_ends_during_a_slow_commit_runs(void **state)
{
    (void)state;
    (void)open_client("INCR n\n");
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    assert_true(is_sent_after_silence("LLEN q\nRPUSH q job\n", 150));
    assert_true(is_sent_after_silence("LLEN q\nRPUSH q job\n", 500));
    assert_false(is_sent_after_silence("LLEN q\nRPUSH q job\n", 550));
    assert_false(is_sent_after_silence("LLEN q\nRPUSH q job\nLPOP q\n", 150));
}

static void test_gateway_read_before_a_lost_admin_command_succeeds(void **state)
{
    struct caller *c = open_client("INCR n\n");

    (void)state;
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    put_to(c, LINK_REPLY, ":1\r\n");
    caller_input(c, bytes_of("EXISTS n\nCONFIG SET max-clients 9\n"));
    gateway_check_flush(gateway);
    gateway_node_failed(gateway, 0, "closed");
    put_status(1, LEADS, 2);
    put_changed("+OK\r\n");
    put_to(c, LINK_REPLY, ":1\r\n");
    expect(c, ":1\r\n:1\r\n-UNKNOWN the write may or may not have been "
              "applied: the node failed before it replied\r\n");
    assert_int_equal(take_requests("CONFIG"), 0);
}

/* Libraries send it when they connect, although it needs an operator's right.
 */
static void test_gateway_lost_client_no_evict_is_repeated(void **state)
{
    struct caller *c = open_client("INCR n\n");

    (void)state;
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    put_to(c, LINK_REPLY, ":1\r\n");
    caller_input(c, bytes_of("CLIENT NO-EVICT ON\n"));
    gateway_check_flush(gateway);
    assert_int_equal(take_requests("CLIENT"), 1);
    gateway_node_failed(gateway, 0, "closed");
    put_status(1, LEADS, 2);
    put_changed("+OK\r\n");
    assert_int_equal(take_requests("CLIENT"), 1);
    put_to(c, LINK_REPLY, "+OK\r\n");
    expect(c, ":1\r\n+OK\r\n");
}

static void test_gateway_silent_node_gets_no_request(void **state)
{
    (void)state;
    (void)open_client("");
    put_status(0, LEADS, 1);
    wait_until(now_ms + 500);
    (void)open_client("GET k\n");
    assert_int_equal(take_requests("GET"), 0);
    put_status(0, LEADS, 1);
    assert_int_equal(take_requests("GET"), 1);
}

static void
test_gateway_busy_client_that_closes_in_an_outage_is_dropped(void **state)
{
    struct caller *c = open_client("");

    (void)state;
    for (unsigned i = 0; i < 30; i++) {
        tick();
        caller_input(c, bytes_of("GET k\n"));
    }
    caller_input(c, bytes_of("QUIT\n"));
    assert_true(caller_wants_input(c));
    caller_end_input(c);
    put_status(0, LEADS, 1);
    assert_int_equal(take_requests("GET"), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_gateway_write_without_a_leader_fails_in_time),
        TEST(test_gateway_overdue_select_and_watch_succeed),
        TEST(test_gateway_write_after_an_overdue_login_fails),
        TEST(test_gateway_its_own_pause_fails_no_request),
        TEST(test_gateway_slow_reader_survives_any_number_of_failovers),
        TEST(test_gateway_overdue_client_is_closed_by_default),
        TEST(test_gateway_retry_of_a_write_in_doubt_is_rejected),
        TEST(test_gateway_write_just_before_a_timeout_is_delayed),
        TEST(test_gateway_pipe_that_ends_during_a_slow_commit_runs),
        TEST(test_gateway_read_before_a_lost_admin_command_succeeds),
        TEST(test_gateway_lost_client_no_evict_is_repeated),
        TEST(test_gateway_silent_node_gets_no_request),
        TEST(test_gateway_busy_client_that_closes_in_an_outage_is_dropped),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
