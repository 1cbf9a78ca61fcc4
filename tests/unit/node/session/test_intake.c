/* Writes wait in their sessions while the node has begun enough work. */
#include "tests/unit/node/service/service_fixture.h"

#define OVERLOADED                                                             \
    "-BUSY the node is overloaded, so this request was not executed; retry "   \
    "later\r\n"

enum { WINDOW = MACHINE_WINDOW_MIN, N_OTHERS = INTAKE_CROWD };

static struct client others[N_OTHERS];

static int close_all(void **state)
{
    for (unsigned i = 0; i < N_OTHERS; i++) {
        if (others[i].session != NULL) {
            hang_up(&others[i]);
        }
    }
    return close_nodes(state);
}

static struct client *other(struct node *n, unsigned i, const char *line)
{
    connect_client(n, &others[i]);
    submit(&others[i], line);
    return &others[i];
}

static void repeat(struct client *c, unsigned n, const char *line)
{
    for (unsigned i = 0; i < n; i++) {
        submit(c, line);
    }
}

static unsigned n_begun(const struct node *n)
{
    return n->replica.n_entries - n->replica.n_applied;
}

static bool has_reply(const struct client *c)
{
    return buffer_size(session_output(c->session)) > 0;
}

/* A leader that applies slowly, and whose window client `a` has filled. */
static struct node *open_full(void **state)
{
    struct node *n = open_leader(state);

    machine_count_work(n->replica.machine, MACHINE_WINDOW_US, 1);
    machine_count_work(n->replica.machine, MACHINE_WINDOW_US, 1);
    repeat(n->a, WINDOW, "SET a 1");
    assert_int_equal(n_begun(n), WINDOW);
    return n;
}

static void grow_queue(struct node *n, unsigned n_elements)
{
    char line[256] = "RPUSH queue";

    for (size_t i = 0, at = strlen(line); i < 60; i++, at += 2) {
        memcpy(line + at, " x", 3);
    }
    for (unsigned i = 0; i < n_elements / 60; i++) {
        submit(n->a, line);
        apply(n, 1);
        expect_prefix(n->a, ":");
    }
}

static struct node *open_with_queue(void **state)
{
    struct node *n = open_leader(state);

    grow_queue(n, 20000);
    return n;
}

static void test_intake_single_slow_write_is_ignored(void **state)
{
    struct machine *m = open_leader(state)->replica.machine;

    machine_count_work(m, UINT64_C(100) * MACHINE_WINDOW_US, 1);
    assert_int_equal(machine_window(m), MACHINE_WINDOW_MAX);
    machine_count_work(m, MACHINE_WINDOW_US - 1, 50);
    assert_int_equal(machine_window(m), 50);
}

static void test_intake_window_grows_in_steps(void **state)
{
    struct machine *m = open_full(state)->replica.machine;

    machine_count_work(m, 0, WINDOW - 1);
    assert_int_equal(machine_window(m), WINDOW);
    machine_count_work(m, 0, 1);
    assert_int_equal(machine_window(m), 4 * WINDOW);
}

static void test_intake_quick_writes_keep_their_pipeline(void **state)
{
    struct node *n = open_with_queue(state);

    repeat(n->a, 2000, "RPUSH queue y");
    repeat(n->a, 1500, "LREM short 0 y");
    assert_int_equal(n_begun(n), 3500);
}

static void test_intake_pipelines_take_turns(void **state)
{
    struct node *n = open_full(state);

    repeat(n->a, 100, "SET a 2");
    submit(n->b, "SET b 1");
    assert_int_equal(n_begun(n), WINDOW);
    apply(n, WINDOW + INTAKE_TURN_WRITES + 1);
    expect(n->b, OK);
    while (n_begun(n) > 0) {
        assert_in_range(n_begun(n), 1, 2 * WINDOW);
        apply(n, 1);
    }
    assert_int_equal(n->replica.n_applied, WINDOW + 101);
}

static void test_intake_first_burst_of_scans_waits(void **state)
{
    struct node *n = open_with_queue(state);
    unsigned n_scans;

    repeat(n->a, 100, "LREM queue 0 y");
    n_scans = n_begun(n);
    assert_in_range(n_scans, 1, 8);
    submit(n->b, "SET b 1"); /* it does not wait for the scans */
    assert_int_equal(n_begun(n), n_scans + 1);
    pipeline(other(n, 0, "MULTI"), "LPOS queue y", "SET c 1", "EXEC");
    assert_int_equal(n_begun(n), n_scans + 1);
}

static void test_intake_scans_are_limited_by_their_work(void **state)
{
    struct node *n = open_with_queue(state);

    run(n->a, "LREM queue 0 y", ":0\r\n");
    repeat(n->a, 1000, "LREM queue 0 y");
    assert_in_range(n_begun(n), 16, INTAKE_WORK_MAX / 20000 + 1);
}

static void test_intake_trims_keep_their_pipeline(void **state)
{
    struct node *n = open_with_queue(state);

    repeat(n->a, 2000, "LTRIM queue 1 -1");
    assert_int_equal(n_begun(n), 2000);
}

static void test_intake_trims_of_stream_wait_only_with_acked(void **state)
{
    struct node *n = open_leader(state);

    submit(n->a, "MULTI");
    repeat(n->a, 4096, "XADD s * a 1");
    submit(n->a, "EXEC");
    settle(n);
    repeat(n->b, 100, "XADD s MAXLEN 4096 * a 1");
    assert_int_equal(n_begun(n), 100);
    repeat(n->b, 100, "XTRIM s MAXLEN 1 ACKED");
    assert_in_range(n_begun(n), 101, 120);
}

static void test_intake_quick_searches_regain_their_pipeline(void **state)
{
    struct node *n = open_with_queue(state);

    run(n->a, "LREM queue 1 x", ":1\r\n");
    repeat(n->a, 2000, "LREM queue 1 x");
    assert_int_equal(n_begun(n), INTAKE_PREDICTED_MAX);
}

/* The next search may miss, and take far longer. */
static void test_intake_quick_searches_of_huge_key_are_fewer(void **state)
{
    struct node *n = open_leader(state);

    grow_queue(n, 180000);
    run(n->a, "LREM queue 1 x", ":1\r\n");
    repeat(n->a, 2000, "LREM queue 1 y");
    assert_in_range(n_begun(n), 740, 750);
    pass(n, LINK_PATIENCE_MS); /* the fake log has no space for the rest */
}

static void test_intake_watched_transaction_waits(void **state)
{
    struct node *n = open_full(state);

    submit(n->b, "WATCH b");
    confirm(n, 0);
    pipeline(n->b, "MULTI", "SET b 1", "EXEC");
    assert_int_equal(n_begun(n), WINDOW);
    settle(n);
    expect(n->b, OK OK QUEUED EXECUTED);
}

static void test_intake_overdue_write_is_rejected(void **state)
{
    struct node *n = open_full(state);

    repeat(n->a, WINDOW, "SET a 2");
    pipeline(n->b, "SET b 1", "SET b 2");
    pass(n, TIMEOUT_MS - 1);
    apply(n, 1);
    pass(n, 1);
    expect(n->b, OVERLOADED OVERLOADED);
    settle(n);
    run(n->b, "SET b 3 NX", OK);
}

/* A gateway repeats a request after -CLUSTERDOWN, but not after -BUSY. */
static void test_intake_outage_is_reported_as_such(void **state)
{
    struct node *n = open_full(state);

    submit(n->b, "SET b 1");
    pass(n, TIMEOUT_MS);
    expect_prefix(n->b, "-CLUSTERDOWN");
}

static void test_intake_closed_session_frees_its_place(void **state)
{
    struct node *n = open_full(state);

    submit(n->b, "SET b 1");
    pass(n, LINK_PATIENCE_MS);
    hang_up(n->b);
    settle(n);
    assert_int_equal(n->replica.n_applied, WINDOW);
}

/* The connection ends with a reset, or later, when a reply cannot be sent. */
static void test_intake_writes_before_prompt_close_succeed(void **state)
{
    struct node *n = open_full(state);

    repeat(n->b, 100, "INCR b");
    repeat(other(n, 0, "INCR b"), 99, "INCR b");
    session_end(others[0].session);
    assert_int_equal(n_begun(n), WINDOW);
    hang_up(n->b);
    pass(n, LINK_PATIENCE_MS);
    hang_up(&others[0]);
    settle(n);
    assert_int_equal(n->replica.n_applied, WINDOW + 200);
}

/* With a large key in the store, few calls of a script begin at first. */
static void test_intake_scripts_before_prompt_close_succeed(void **state)
{
    struct node *n = open_full(state);
    unsigned n_before;

    submit(n->a, "SETRANGE large 2000000 x");
    settle(n);
    repeat(n->a, 2, "EVAL return 0");
    pass(n, TIMEOUT_MS); /* small replies; the fake log cannot apply scripts */
    n_before = n_begun(n);
    repeat(n->b, 200, "SET c 1");
    repeat(n->b, 100, "EVAL return 0");
    assert_in_range(n_begun(n) - n_before, 1, 199);
    hang_up(n->b);
    assert_int_equal(n_begun(n) - n_before, 300);
}

static void test_intake_burst_of_closing_clients_is_bounded(void **state)
{
    enum { BURST = INTAKE_BURST_WINDOWS * WINDOW };
    struct node *n = open_full(state);

    for (unsigned i = 0; i <= INTAKE_FEW; i++) {
        (void)other(n, i, "SET c 1");
    }
    for (unsigned i = 0; i < 2 * BURST; i++) {
        hang_up(other(n, INTAKE_FEW + 1, "INCR c"));
    }
    assert_int_equal(n_begun(n), BURST);
}

static void test_intake_prompt_close_under_pressure_is_ignored(void **state)
{
    struct node *n = open_full(state);

    for (unsigned i = 0; i <= INTAKE_FEW; i++) {
        (void)other(n, i, "SET c 1");
    }
    session_give_up(others[1].session);
    hang_up(&others[0]);
    hang_up(&others[1]);
    assert_int_equal(n_begun(n), WINDOW);
}

static void test_intake_few_clients_that_gave_up_succeed(void **state)
{
    struct node *n = open_full(state);

    for (unsigned i = 0; i < INTAKE_FEW; i++) {
        session_give_up(other(n, i, "SET c 1")->session);
    }
    settle(n);
    for (unsigned i = 0; i < INTAKE_FEW; i++) {
        expect(&others[i], OK);
    }
}

static void test_intake_retry_does_not_overtake(void **state)
{
    struct node *n = open_full(state);
    struct client *retry;

    session_give_up(other(n, 0, "SET c 1")->session);
    pipeline(n->b, "INCR b", "GET b", "INCR b");
    session_give_up(n->b->session);
    for (unsigned i = 2; i < INTAKE_FEW; i++) {
        (void)other(n, i, "SET c 1");
    }
    assert_false(has_reply(n->b));
    retry = other(n, 1, "INCR b");
    expect(&others[0], OVERLOADED);
    expect(n->b, OVERLOADED OVERLOADED OVERLOADED);
    settle(n);
    expect(retry, ":1\r\n");
}

static void test_intake_newest_goes_first_while_clients_give_up(void **state)
{
    enum { N = 2 * INTAKE_OLDEST_TURN };
    struct node *n = open_full(state);

    submit(n->b, "SET b 1");
    for (unsigned i = 0; i < N; i++) {
        (void)other(n, i, "SET c 1");
    }
    session_give_up(n->b->session);
    expect(n->b, OVERLOADED);
    apply(n, WINDOW + 1);
    expect(&others[N - 1], OK);
    assert_false(has_reply(&others[0]));
    apply(n, INTAKE_OLDEST_TURN - 1);
    expect(&others[0], OK);
    assert_false(has_reply(&others[1]));
}

/* Returns how many of INTAKE_CROWD clients are refused when they give up. */
static unsigned give_up_in_crowd(struct node *n, const char *line)
{
    unsigned n_refused = 0;

    for (unsigned i = 0; i < INTAKE_CROWD; i++) {
        session_give_up(other(n, i, line)->session);
        if (has_reply(&others[i])) {
            expect(&others[i], OVERLOADED);
            n_refused++;
        }
        hang_up(&others[i]);
    }
    return n_refused;
}

static void test_intake_lasting_crowd_is_rejected(void **state)
{
    struct node *n = open_follower(state);

    changed(n, 5, 0);
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(give_up_in_crowd(n, "SET c 1"), 0);
        pass(n, INTAKE_PRESSURE_MS / 2);
        assert_false(service_loses_clients(n->service));
    }
    assert_int_equal(give_up_in_crowd(n, "SET c 1"), 1);
    assert_int_equal(give_up_in_crowd(n, "GET c"), INTAKE_CROWD);
    assert_true(service_loses_clients(n->service));
    pass(n, INTAKE_PRESSURE_MS);
    assert_false(service_loses_clients(n->service));
    assert_int_equal(give_up_in_crowd(n, "SET c 1"), 0);
}

int main(void)
{
#define CASE(name) cmocka_unit_test_teardown(name, close_all)
    const struct CMUnitTest tests[] = {
        CASE(test_intake_single_slow_write_is_ignored),
        CASE(test_intake_window_grows_in_steps),
        CASE(test_intake_quick_writes_keep_their_pipeline),
        CASE(test_intake_pipelines_take_turns),
        CASE(test_intake_first_burst_of_scans_waits),
        CASE(test_intake_scans_are_limited_by_their_work),
        CASE(test_intake_trims_keep_their_pipeline),
        CASE(test_intake_trims_of_stream_wait_only_with_acked),
        CASE(test_intake_quick_searches_regain_their_pipeline),
        CASE(test_intake_quick_searches_of_huge_key_are_fewer),
        CASE(test_intake_watched_transaction_waits),
        CASE(test_intake_overdue_write_is_rejected),
        CASE(test_intake_outage_is_reported_as_such),
        CASE(test_intake_closed_session_frees_its_place),
        CASE(test_intake_writes_before_prompt_close_succeed),
        CASE(test_intake_scripts_before_prompt_close_succeed),
        CASE(test_intake_burst_of_closing_clients_is_bounded),
        CASE(test_intake_prompt_close_under_pressure_is_ignored),
        CASE(test_intake_few_clients_that_gave_up_succeed),
        CASE(test_intake_retry_does_not_overtake),
        CASE(test_intake_newest_goes_first_while_clients_give_up),
        CASE(test_intake_lasting_crowd_is_rejected),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
