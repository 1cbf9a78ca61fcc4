/* Reads that a later write of the same connection confirms. */
#include "tests/unit/node/service/service_fixture.h"

static void test_session_reads_between_writes_need_no_barrier(void **state)
{
    struct node *n = open_leader(state);
    pipeline(n->a, "SET k 1", "GET k", "GET k", "SET k 2", "GET k", "INCR k");
    assert_int_equal(n->replica.n_entries, 3);
    assert_int_equal(n->replica.n_reads, 0);
    apply(n, 1);
    expect(n->a, OK);
    apply(n, 1);
    expect(n->a, "$1\r\n1\r\n$1\r\n1\r\n" OK);
    apply(n, 1);
    expect(n->a, "$1\r\n2\r\n:3\r\n");
}

static void test_session_reads_see_what_others_wrote_before(void **state)
{
    struct node *n = open_leader(state);
    submit(n->a, "SET k 1");
    submit(n->a, "GET k");
    submit(n->b, "SET k 2"); /* may be acknowledged before the read runs */
    submit(n->a, "SET k 3");
    apply(n, 3);
    expect(n->a, OK "$1\r\n2\r\n" OK);
    expect(n->b, OK);
}

static void test_session_reads_without_a_later_write_ask(void **state)
{
    struct node *n = open_leader(state);
    pipeline(n->a, "SET k 1", "GET k", "GET k");
    assert_int_equal(n->replica.n_reads, 0);
    apply(n, 1);
    assert_int_equal(n->replica.n_reads, 2);
    confirm(n, 0);
    confirm(n, 0);
    expect(n->a, OK "$1\r\n1\r\n$1\r\n1\r\n");
}

static void
test_session_reads_in_progress_are_overtaken_by_no_write(void **state)
{
    struct node *n = open_leader(state);
    pipeline(n->a, "GET k", "SET k 1");
    assert_int_equal(n->replica.n_reads, 1);
    assert_int_equal(n->replica.n_entries, 1);
    apply(n, 1);
    expect(n->a, NONE OK);
    confirm(n, 0); /* late: nobody waits for it */
    expect(n->a, "");
}

static void test_session_reads_before_a_refused_write_ask(void **state)
{
    struct node *n = open_leader(state);
    pipeline(n->a, "SET k 1", "GET k");
    n->replica.propose_rv = ERR_NOSPACE;
    n->replica.n_accepted_max = 1;
    submit(n->a, "SET k 2");
    apply(n, 1);
    confirm(n, 0);
    expect_prefix(n->a, OK "$1\r\n1\r\n-NOSPACE");
}

static void test_session_reads_of_unknown_cost_hold_writes(void **state)
{
    struct node *n = open_leader(state);
    pipeline(n->a, "KEYS *", "SET k 1");
    assert_int_equal(n->replica.n_entries, 0);
    confirm(n, 0);
    assert_int_equal(n->replica.n_entries, 1);
    apply(n, 1);
    expect(n->a, "*0\r\n" OK);
}

/* SET key to this many bytes. */
static void submit_large(struct client *c, const char *key, size_t size)
{
    uint8_t *value = calloc(size, 1);
    struct bytes argv[] = {
        {(const uint8_t *)"SET", 3}, {(const uint8_t *)key, 1}, {value, size}};
    assert_non_null(value);
    (void)session_submit(c->session, 3, argv);
    free(value);
}

static void test_session_reads_beyond_the_output_hold_writes(void **state)
{
    struct node *n = open_leader(state);
    submit_large(n->b, "k", SESSION_OUTPUT_BYTES / 2);
    settle(n);
    pipeline(n->a, "GET k", "SET j 1");
    assert_int_equal(n->replica.n_entries, 2);
    pipeline(n->a, "GET k", "GET k", "SET j 2");
    assert_int_equal(n->replica.n_entries, 2);
    settle(n);
    assert_int_equal(n->replica.n_entries, 2);
    buffer_clear(session_output(n->a->session));
    session_resume(n->a->session);
    settle(n);
    assert_int_equal(n->replica.n_entries, 3);
}

static void test_session_reads_of_a_write_before_hold_writes(void **state)
{
    struct node *n = open_leader(state);
    submit_large(n->a, "k", SESSION_OUTPUT_BYTES / 2);
    pipeline(n->a, "GET k", "GET k", "SET j 1");
    assert_int_equal(n->replica.n_entries, 1);
    settle(n);
    assert_int_equal(n->replica.n_entries, 2);
}

/* Another client makes the value large when the write is on its way. */
static void test_session_reads_of_a_grown_value_are_bounded(void **state)
{
    enum { SIZE = 100000, N_READS = 50 };
    struct node *n =
        open_node(state, 1, OPTIONS(with.session_bytes_max = 2 * SIZE));
    submit_large(n->b, "k", SIZE);
    for (unsigned i = 0; i < N_READS; i++) {
        submit(n->a, "GET k");
    }
    submit(n->a, "SET j 1");
    apply(n, 2);
    assert_shows(n->a, "-BUSY");
    assert_in_range(buffer_size(session_output(n->a->session)), 2 * SIZE,
                    4 * SIZE);
}

/* The number of entries after n more requests of a client that never reads. */
static unsigned entries_after(struct node *n, const char *line, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        submit(n->a, line);
    }
    settle(n);
    return n->replica.n_entries;
}

static void test_session_writes_that_return_values_wait_for_output(void **state)
{
    static const char *const lines[] = {"GETEX k PERSIST", "SET k 1 GET",
                                        "GETDEL k", "GETSET k 1"};
    for (unsigned i = 0; i < sizeof lines / sizeof *lines; i++) {
        struct node *n = open_leader(state);
        submit_large(n->b, "k", SESSION_OUTPUT_BYTES);
        settle(n);
        assert_int_equal(entries_after(n, lines[i], 3), 2);
        pass(n, 2 * TIMEOUT_MS); /* which the client takes, not the cluster */
        assert_int_equal(n->replica.n_entries, 2);
        buffer_clear(session_output(n->a->session));
        session_resume(n->a->session);
        settle(n);
        assert_in_range(n->replica.n_entries, 3, 4);
    }
}

static void test_session_scripts_on_large_values_wait_for_output(void **state)
{
    /* Without a total limit, scripts do not also wait for their turn. */
    struct node *n = open_node(state, 1, OPTIONS(with.total_output_bytes = 0));
    submit_large(n->b, "k", (size_t)4 * SESSION_OUTPUT_BYTES);
    settle(n);
    for (unsigned i = 0; i < 20; i++) {
        submit(n->b, "EVAL return 1 small");
    }
    assert_int_equal(n->replica.n_entries, 21);
    for (unsigned i = 0; i < 20; i++) {
        submit(n->a, "EVAL return 1 k");
    }
    assert_in_range(n->replica.n_entries, 21 + 4, 21 + 5);
}

static void test_session_writes_pass_a_full_output(void **state)
{
    struct node *n = open_leader(state);
    submit_large(n->b, "k", SESSION_OUTPUT_BYTES);
    settle(n);
    assert_int_equal(entries_after(n, "GETEX k PERSIST", 1), 2);
    assert_int_equal(entries_after(n, "SET j 1", 3), 5);
}

static void test_session_transactions_wait_for_output(void **state)
{
    struct node *n = open_leader(state);
    submit_large(n->b, "k", SESSION_OUTPUT_BYTES);
    settle(n);
    for (unsigned i = 0; i < 3; i++) {
        pipeline(n->a, "MULTI", "GET k", "SET j 1", "EXEC");
    }
    settle(n);
    assert_int_equal(n->replica.n_entries, 2);
}

static void test_session_watched_transactions_wait_for_output(void **state)
{
    struct node *n = open_leader(state);
    submit_large(n->b, "k", SESSION_OUTPUT_BYTES);
    settle(n);
    for (unsigned i = 0; i < 3; i++) {
        pipeline(n->a, "WATCH j", "MULTI", "GET k", "SET i 1", "EXEC");
    }
    settle(n);
    pass(n, 2 * TIMEOUT_MS);
    assert_int_equal(n->replica.n_entries, 2);
    buffer_clear(session_output(n->a->session));
    session_resume(n->a->session);
    settle(n);
    expect_prefix(n->a, OK OK QUEUED QUEUED "*2\r\n$1048576\r\n");
}

/* Another client makes the value large when the writes are on their way. */
static void test_session_writes_of_a_grown_value_are_bounded(void **state)
{
    enum { SIZE = 100000, N_WRITES = 50 };
    struct node *n =
        open_node(state, 1, OPTIONS(with.session_bytes_max = 2 * SIZE));
    submit_large(n->b, "k", SIZE);
    for (unsigned i = 0; i < N_WRITES; i++) {
        submit(n->a, "GETEX k PERSIST");
    }
    apply(n, 1 + N_WRITES);
    assert_shows(n->a, "-UNKNOWN the write was applied");
    assert_in_range(buffer_size(session_output(n->a->session)), 4 * SIZE,
                    6 * SIZE);
}

static void test_session_reads_before_an_unknown_write_are_refused(void **state)
{
    struct node *n = open_leader(state);
    n->replica.read_rv = ERR_BUSY;
    pipeline(n->a, "GET k", "SET k 1");
    pass(n, TIMEOUT_MS);
    apply(n, 1);
    expect_prefix(n->a, "-CLUSTERDOWN");
}

static void test_session_reads_on_a_follower_wait_for_its_state(void **state)
{
    struct node *n = open_follower(state);
    pipeline(n->a, "GET k", "SET k 1", "GET k");
    answer(n, frame_id(n, 0), 5, 0, OK);
    expect(n->a, ""); /* the write is done, but not here */
    apply_forwarded(n, 0, 5);
    expect(n->a, NONE OK);
    confirm(n, 0);
    confirm(n, 0);
    expect(n->a, "$1\r\n1\r\n");
}

/* The leader had no space for the first write, and its message was lost. */
static void test_session_reads_behind_a_skipped_write_keep_order(void **state)
{
    struct node *n = open_follower(state);
    pipeline(n->a, "SET k 1", "GET k", "SET k 2");
    apply_forwarded(n, 1, 5);
    expect(n->a, "-CLUSTERDOWN the leader has not taken the write; retry"
                 "\r\n" NONE OK);
}

static void test_session_reads_of_watches_keep_their_order(void **state)
{
    struct node *n = open_leader(state);
    pipeline(n->a, "SET k 1", "WATCH k", "SET k 2", "MULTI", "GET k", "EXEC");
    settle(n);
    expect(n->a, OK OK OK OK "+QUEUED\r\n*-1\r\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_session_reads_between_writes_need_no_barrier),
        TEST(test_session_reads_see_what_others_wrote_before),
        TEST(test_session_reads_without_a_later_write_ask),
        TEST(test_session_reads_in_progress_are_overtaken_by_no_write),
        TEST(test_session_reads_before_a_refused_write_ask),
        TEST(test_session_reads_of_unknown_cost_hold_writes),
        TEST(test_session_reads_beyond_the_output_hold_writes),
        TEST(test_session_reads_of_a_write_before_hold_writes),
        TEST(test_session_reads_of_a_grown_value_are_bounded),
        TEST(test_session_writes_that_return_values_wait_for_output),
        TEST(test_session_writes_pass_a_full_output),
        TEST(test_session_scripts_on_large_values_wait_for_output),
        TEST(test_session_transactions_wait_for_output),
        TEST(test_session_watched_transactions_wait_for_output),
        TEST(test_session_writes_of_a_grown_value_are_bounded),
        TEST(test_session_reads_before_an_unknown_write_are_refused),
        TEST(test_session_reads_on_a_follower_wait_for_its_state),
        TEST(test_session_reads_behind_a_skipped_write_keep_order),
        TEST(test_session_reads_of_watches_keep_their_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
