/* Writes wait in their sessions while the node has begun enough work. */
#include "tests/unit/node/service/service_fixture.h"

#define OVERLOADED                                                             \
    "-BUSY the node is overloaded, so this request was not executed; retry "   \
    "later\r\n"

enum { WINDOW = MACHINE_WINDOW_MIN, N_OTHERS = 100, PATIENT_MS = 5000 };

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

/* A node whose requests outlast the beginning of an overload. Node 1 leads. */
static struct node *open_patient(void **state, uint64_t id)
{
    return open_node(state, id, OPTIONS(with.request_timeout_ms = PATIENT_MS));
}

/* A leader that applies slowly, and whose window client `a` has filled. */
static struct node *open_full(void **state)
{
    struct node *n = open_patient(state, 1);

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
    pass(n, PATIENT_MS - 1);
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
    pass(n, PATIENT_MS);
    expect_prefix(n->b, "-CLUSTERDOWN");
}

static void test_intake_closed_session_frees_its_place(void **state)
{
    struct node *n = open_full(state);

    submit(n->b, "SET b 1");
    hang_up(n->b);
    settle(n);
    assert_int_equal(n->replica.n_applied, WINDOW);
}

/* ---- overload ---- */

static void
test_intake_clients_that_gave_up_before_overload_succeed(void **state)
{
    struct node *n = open_full(state);

    for (unsigned i = 0; i < N_OTHERS; i++) {
        session_give_up(other(n, i, "SET c 1")->session);
    }
    pass(n, INTAKE_OVERLOAD_MS - 1);
    settle(n);
    for (unsigned i = 0; i < N_OTHERS; i++) {
        expect(&others[i], OK);
    }
}

/* Each client waits for seconds, but only for its commit. */
static void test_intake_slow_commits_are_no_overload(void **state)
{
    struct node *n = open_patient(state, 1);

    for (unsigned i = 0; i < N_OTHERS; i++) {
        (void)other(n, i, "SET c 1");
        pass(n, 3 * INTAKE_OVERLOAD_MS / N_OTHERS);
        session_give_up(others[i].session);
    }
    assert_false(service_loses_clients(n->service));
    settle(n);
    for (unsigned i = 0; i < N_OTHERS; i++) {
        expect(&others[i], OK);
    }
}

static void test_intake_wait_for_leader_is_no_overload(void **state)
{
    struct node *n = open_patient(state, 2);

    changed(n, 5, 0);
    session_give_up(other(n, 0, "SET c 1")->session);
    pass(n, INTAKE_OVERLOAD_MS);
    pass(n, INTAKE_OVERLOAD_MS);
    changed(n, 6, 1);
    assert_false(has_reply(&others[0]));
    (void)last_frame(n, 1, WIRE_FORWARD);
}

static void test_intake_many_writes_without_leader_are_overload(void **state)
{
    struct node *n = open_patient(state, 2);

    changed(n, 5, 0);
    repeat(n->a, INTAKE_OUTAGE_REQUESTS, "SET a 1");
    session_give_up(other(n, 0, "SET c 1")->session);
    pass(n, INTAKE_OVERLOAD_MS);
    submit(n->b, "SET b 1");
    expect(&others[0], OVERLOADED);
}

static void test_intake_queued_writes_without_leader_count(void **state)
{
    struct node *n = open_patient(state, 2);

    changed(n, 5, 0);
    repeat(n->a, INTAKE_OUTAGE_REQUESTS - N_OTHERS + 1, "SET a 1");
    machine_count_work(n->replica.machine, MACHINE_WINDOW_US, 1);
    machine_count_work(n->replica.machine, MACHINE_WINDOW_US, 1);
    for (unsigned i = 0; i < N_OTHERS; i++) {
        session_give_up(other(n, i, "SET c 1")->session);
    }
    pass(n, INTAKE_OVERLOAD_MS);
    submit(n->b, "SET b 1");
    expect(&others[0], OVERLOADED);
}

static void test_intake_overload_drops_only_clients_that_gave_up(void **state)
{
    struct node *n = open_full(state);

    session_give_up(other(n, 0, "SET c 1")->session);
    session_end(other(n, 1, "INCR pipe")->session);
    pipeline(n->b, "INCR b", "GET b", "INCR b");
    pass(n, INTAKE_OVERLOAD_MS);
    expect(&others[0], OVERLOADED);
    session_give_up(n->b->session);
    expect(n->b, OVERLOADED OVERLOADED OVERLOADED);
    (void)other(n, 2, "INCR b"); /* a retry */
    settle(n);
    expect(&others[1], ":1\r\n");
    expect(&others[2], ":1\r\n");
}

/* The leader accepts the first write, and refuses the next two for now. */
static void test_intake_overload_keeps_accepted_writes(void **state)
{
    struct node *n = open_patient(state, 2);

    pipeline(n->a, "SET a 1", "SET a 2");
    pipeline(n->b, "SET b 1", "SET b 2");
    answer(n, frame_id(n, 1), 5, ERR_BUSY, "");
    answer(n, frame_id(n, 2), 5, ERR_BUSY, "");
    session_give_up(n->a->session);
    session_give_up(n->b->session);
    n->now_ms += INTAKE_OVERLOAD_MS - 1;
    service_refuse_clients(n->service, "it sends nothing");
    pass(n, 1);
    assert_true(service_loses_clients(n->service));
    assert_int_equal(n->replica.n_frames, 4); /* nothing is recalled */
    expect(n->b, "");                         /* its second write may run */
    apply_forwarded(n, 0, 5);
    expect(n->a, OK OVERLOADED);
}

static void test_intake_overload_ends_when_nothing_waits(void **state)
{
    struct node *n = open_full(state);

    session_give_up(other(n, 0, "SET c 1")->session);
    pass(n, INTAKE_OVERLOAD_MS);
    expect(&others[0], OVERLOADED);
    session_give_up(other(n, 1, "SET c 1")->session);
    assert_true(service_loses_clients(n->service));
    settle(n);
    expect(&others[1], OK);
    pass(n, INTAKE_OVERLOAD_MS);
    assert_false(service_loses_clients(n->service));
}

static void test_intake_newest_goes_first_while_clients_give_up(void **state)
{
    enum { N = 2 * INTAKE_OLDEST_TURN };
    struct node *n = open_full(state);

    submit(n->b, "SET b 1");
    for (unsigned i = 0; i < N; i++) {
        (void)other(n, i, "SET c 1");
    }
    pass(n, INTAKE_OVERLOAD_MS);
    session_give_up(n->b->session);
    expect(n->b, OVERLOADED);
    apply(n, WINDOW + 1);
    expect(&others[N - 1], OK);
    assert_false(has_reply(&others[0]));
    apply(n, INTAKE_OLDEST_TURN - 1);
    expect(&others[0], OK);
    assert_false(has_reply(&others[1]));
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
        CASE(test_intake_clients_that_gave_up_before_overload_succeed),
        CASE(test_intake_slow_commits_are_no_overload),
        CASE(test_intake_wait_for_leader_is_no_overload),
        CASE(test_intake_many_writes_without_leader_are_overload),
        CASE(test_intake_queued_writes_without_leader_count),
        CASE(test_intake_overload_drops_only_clients_that_gave_up),
        CASE(test_intake_overload_keeps_accepted_writes),
        CASE(test_intake_overload_ends_when_nothing_waits),
        CASE(test_intake_newest_goes_first_while_clients_give_up),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
