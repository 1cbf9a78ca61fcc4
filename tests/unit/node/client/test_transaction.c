/* MULTI, EXEC, DISCARD and WATCH on one node: replies that must match those of
 * Redis, limits, and what ends a transaction. */
#include "tests/lib/transcript.h"
#include "tests/unit/node/service/service_fixture.h"

#include "node/client/changes/watch.h"

/* ---- as Redis ---- */

static void check_transcript(struct node *n, bool resp3)
{
    struct transcript t;
    if (resp3) {
        submit(n->a, "HELLO 3");
        submit(n->b, "HELLO 3");
        expect_prefix(n->a, "%7\r\n");
        expect_prefix(n->b, "%7\r\n");
    }
    transcript_open(&t, "transactions", resp3);
    while (transcript_next(&t)) {
        struct client *c = t.client == 'a' ? n->a : n->b;
        struct buffer *reply = session_output(c->session);
        submit(c, t.command);
        settle(n);
        transcript_check(&t, buffer_data(reply), buffer_size(reply));
        buffer_clear(reply);
    }
    transcript_close(&t);
}

static void test_transaction_resp2_replies_match_redis(void **state)
{
    check_transcript(open_leader(state), false);
}

static void test_transaction_resp3_replies_match_redis(void **state)
{
    check_transcript(open_leader(state), true);
}

static void test_transaction_differences_on_purpose(void **state)
{
    static const char *const refused[] = {
        "SCAN 0",   "KEYS *",      "SAVE",          "HELLO 3",
        "SHUTDOWN", "CLIENT LIST", "COMMAND COUNT", "SCAN x"};
    struct node *n = open_leader(state);
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
        run(n->a, "MULTI", OK);
        run(n->a, refused[i],
            "-ERR Command not allowed inside a transaction\r\n");
        run(n->a, refused[i],
            "-ERR Command not allowed inside a transaction\r\n");
        run(n->a, "EXEC", ABORTED);
    }
}

/* ---- commands about the node ---- */

static void test_transaction_local_replies_keep_their_places(void **state)
{
    struct node *n = open_leader(state);
    pipeline(n->a, "MULTI", "CONFIG GET a", "SET k *1", "MGET k none", "ROLE",
             "CONFIG GET a", "GET k", "EXEC", "PING");
    expect(n->a, OK QUEUED QUEUED QUEUED QUEUED QUEUED QUEUED);
    settle(n);
    expect(n->a, "*6\r\n*2\r\n$1\r\na\r\n$1\r\n1\r\n+OK\r\n"
                 "*2\r\n$2\r\n*1\r\n$-1\r\n-ERR none\r\n"
                 "*2\r\n$1\r\na\r\n$1\r\n1\r\n$2\r\n*1\r\n+PONG\r\n");
}

static void test_transaction_local_replies_have_resp3_types(void **state)
{
    struct node *n = open_leader(state);
    submit(n->a, "HELLO 3");
    expect_prefix(n->a, "%7\r\n");
    pipeline(n->a, "MULTI", "INFO none", "CONFIG GET a", "GET k", "EXEC");
    settle(n);
    expect(n->a, OK QUEUED QUEUED QUEUED
           "*3\r\n=4\r\ntxt:\r\n%1\r\n$1\r\na\r\n$1\r\n1\r\n_\r\n");
}

static void test_transaction_local_after_broken_watch_is_ignored(void **state)
{
    struct node *n = open_leader(state);
    run(n->a, "WATCH k", OK);
    run(n->b, "SET k v", OK);
    pipeline(n->a, "MULTI", "CONFIG GET a", "SET k w", "EXEC");
    settle(n);
    expect(n->a, OK QUEUED QUEUED "*-1\r\n");
}

static void test_transaction_with_locals_delays_later_writes(void **state)
{
    struct node *n = open_leader(state);
    pipeline(n->a, "MULTI", "ROLE", "EXEC", "SET k v");
    assert_int_equal(n->replica.n_entries, 0);
    confirm(n, 0);
    assert_int_equal(n->replica.n_entries, 1);
    settle(n);
    expect(n->a, OK QUEUED "*1\r\n-ERR none\r\n" OK);
}

static void test_transaction_slow_local_ends_the_loop_iteration(void **state)
{
    struct node *n = open_leader(state);
    pipeline(n->a, "MULTI", "CONFIG GET slow", "EXEC", "ROLE");
    service_timer(n->service); /* the check of its limits was slow too */
    confirm(n, 0);
    expect(n->a, OK QUEUED "*1\r\n*2\r\n$1\r\na\r\n$1\r\n1\r\n");
    service_timer(n->service);
    expect(n->a, "-ERR none\r\n");
}

static void test_transaction_too_many_locals_are_rejected(void **state)
{
    struct node *n = open_leader(state);
    run(n->a, "MULTI", OK);
    for (int i = 0; i < 16; i++) {
        run(n->a, "INFO", QUEUED);
    }
    submit(n->a, "INFO");
    expect_prefix(n->a, "-ERR a transaction may have 16 commands");
    run(n->a, "EXEC", ABORTED);
}

/* ---- what it becomes ---- */

static void test_transaction_that_writes_is_one_entry(void **state)
{
    struct node *n = open_leader(state);
    struct proposal p;
    pipeline(n->a, "MULTI", "SET k v", "GET k", "INCR n");
    assert_int_equal(n->replica.n_entries, 0);
    expect(n->a, OK QUEUED QUEUED QUEUED);
    submit(n->a, "EXEC");
    assert_int_equal(n->replica.n_entries, 1);
    expect(n->a, "");
    decode_entry(n, 0, &p);
    assert_int_equal(p.kind, PROPOSAL_TRANSACTION);
    assert_int_equal(p.transaction.n_commands, 3);
    assert_int_equal(p.transaction.n_watches, 0);
    proposal_clear(&p);
    settle(n);
    expect(n->a, "*3\r\n+OK\r\n$1\r\nv\r\n:1\r\n");
}

/* The commands arrive at once. Returns whether output is reported before the
 * reply to EXEC. */
static bool has_early_output(struct node *n, const char *before,
                             const char *command)
{
    bool is_early;

    n->a->n_output = 0;
    service_hold(n->service);
    if (before != NULL) {
        submit(n->a, before);
    }
    submit(n->a, "MULTI");
    submit(n->a, command);
    submit(n->a, "EXEC");
    service_release(n->service);
    is_early = n->a->n_output > 0;
    settle(n);
    assert_true(n->a->n_output > 0);
    return is_early;
}

static void test_transaction_sent_at_once_is_answered_at_once(void **state)
{
    struct node *n = open_leader(state);

    assert_false(has_early_output(n, NULL, "INCR n"));
    expect(n->a, OK QUEUED "*1\r\n:1\r\n");
    run(n->a, "WATCH n", OK);
    assert_false(has_early_output(n, NULL, "INCR n"));
    expect(n->a, OK QUEUED "*1\r\n:2\r\n");
    assert_true(has_early_output(n, "PING", "INCR n"));
    expect(n->a, "+PONG\r\n" OK QUEUED "*1\r\n:3\r\n");
    assert_true(has_early_output(n, NULL, "INCR"));
}

/* The first reply is as long as those to MULTI and one command. */
static void test_transaction_behind_a_wait_delays_no_reply(void **state)
{
    struct node *n = open_leader(state);

    n->a->n_output = 0;
    service_hold(n->service);
    submit(n->a, "ECHO 12345678");
    submit(n->a, "BLPOP q 0");
    submit(n->a, "MULTI");
    submit(n->a, "INCR n");
    submit(n->a, "EXEC");
    service_release(n->service);
    settle(n);
    assert_true(n->a->n_output > 0);
    expect(n->a, "$8\r\n12345678\r\n");
}

static void test_transaction_that_reads_is_one_read(void **state)
{
    struct node *n = open_leader(state);
    run(n->a, "SET k v", OK);
    pipeline(n->a, "MULTI", "GET k", "PING", "GET none", "EXEC");
    assert_int_equal(n->replica.n_entries, 1);
    assert_int_equal(n->replica.n_reads, 1);
    expect(n->a, OK QUEUED QUEUED QUEUED);
    confirm(n, 0);
    expect(n->a, "*3\r\n$1\r\nv\r\n+PONG\r\n$-1\r\n");
}

/* The reply that a node makes of an entry. */
static void reply_of(const struct node *n, const struct proposal *p,
                     uint64_t random, struct buffer *reply)
{
    struct command_env env =
        command_env_for(n->replica.machine->store, LEVEL_3, 1);
    env.random = random;
    buffer_init(reply);
    proposal_run(p, &env, reply);
}

/* The leader sends the other nothing; each makes the reply itself. */
static void test_transaction_random_key_is_the_same_on_each_node(void **state)
{
    struct node *n = open_leader(state), *m = open_follower(state);
    char line[64];
    for (unsigned i = 0; i < 20; i++) {
        snprintf(line, sizeof line, "SET key%u x", i);
        run(n->a, line, OK);
        apply_of(m, n, i);
    }
    for (unsigned i = 0; i < 50; i++) {
        struct proposal p;
        struct buffer one, two;
        multi(n->a, "SET mark 1");
        run(n->a, "RANDOMKEY", QUEUED);
        run(n->a, "RANDOMKEY", QUEUED);
        submit(n->a, "EXEC");
        assert_int_equal(n->replica.n_entries, 21 + i);
        decode_entry(n, 20 + i, &p);
        reply_of(n, &p, 0, &one);
        reply_of(m, &p, 1, &two); /* randomness does not decide */
        assert_int_equal(buffer_size(&one), buffer_size(&two));
        assert_memory_equal(buffer_data(&one), buffer_data(&two),
                            buffer_size(&one));
        buffer_close(&one);
        buffer_close(&two);
        proposal_clear(&p);
        settle(n);
        expect_prefix(n->a, "*3\r\n+OK\r\n");
    }
}

/* ---- what ends it ---- */

static void test_transaction_reset_drops_queue_and_watches(void **state)
{
    struct node *n = open_leader(state);
    run(n->a, "WATCH k", OK);
    multi(n->a, "SET mark 1");
    run(n->a, "RESET", "+RESET\r\n");
    assert_int_equal(stats_of(n).transaction_bytes, 0);
    run(n->a, "EXEC", "-ERR EXEC without MULTI\r\n");
    run(n->b, "SET k 1", OK);
    multi(n->a, "SET mark 2");
    run(n->a, "EXEC", EXECUTED);
}

static void test_transaction_quit_drops_the_queue(void **state)
{
    struct node *n = open_leader(state);
    multi(n->a, "SET k 1");
    run(n->a, "QUIT", OK);
    assert_true(session_finished(n->a->session));
    assert_int_equal(n->replica.n_entries, 0);
}

static void test_transaction_disconnect_drops_queue_and_watches(void **state)
{
    struct node *n = open_leader(state);
    run(n->a, "WATCH k j", OK);
    run(n->b, "WATCH k", OK);
    multi(n->a, "SET k 1");
    assert_true(stats_of(n).transaction_bytes > 0);
    hang_up(n->a);
    assert_int_equal(n->replica.n_entries, 0);
    hang_up(n->b);
}

static void test_transaction_sent_before_disconnect_is_completed(void **state)
{
    struct node *n = open_leader(state);
    multi(n->a, "SET k 1");
    submit(n->a, "EXEC");
    hang_up(n->a);
    settle(n);
    run(n->b, "GET k", "$1\r\n1\r\n");
}

static void test_transaction_beyond_its_time_limit_is_unknown(void **state)
{
    struct node *n = open_leader(state);
    multi(n->a, "SET k 1");
    submit(n->a, "EXEC");
    pass(n, TIMEOUT_MS);
    expect(n->a, "-UNKNOWN the write may or may not have been applied: not "
                 "confirmed within 1000 ms\r\n");
}

static void test_transaction_without_a_leader_is_not_executed(void **state)
{
    struct node *n = open_leader(state);
    changed(n, 6, 0);
    pipeline(n->a, "WATCH k", "MULTI", "SET k 1", "EXEC", "UNWATCH");
    pass(n, TIMEOUT_MS);
    expect(n->a, "-CLUSTERDOWN no leader known for 1000 ms; retry\r\n" OK QUEUED
                 "-CLUSTERDOWN no leader known for 1000 ms; retry\r\n" OK);
    changed(n, 7, 1);
    assert_int_equal(n->replica.n_entries, 0);
    multi(n->a, "SET k 1");
    run(n->a, "EXEC", EXECUTED);
}

static const char *leader_address(void *ctx, uint64_t id, bool external)
{
    (void)ctx;
    (void)external;
    return id == 1 ? "host:1" : "";
}

/* As a node of a Redis cluster that has not the slot. */
static void test_transaction_with_redirection_is_moved(void **state)
{
    struct node *n = open_node(
        state, 2,
        OPTIONS(with.redirect = true, with.client_address = leader_address));
    run(n->a, "WATCH k", "-MOVED 7629 host:1\r\n");
    multi(n->a, "PING");
    run(n->a, "SET k 1", "-MOVED 7629 host:1\r\n");
    run(n->a, "EXEC", ABORTED);
}

/* Stale reads are for single commands. */
static void test_transaction_after_readonly_asks_the_leader(void **state)
{
    struct node *n =
        open_node(state, 2, OPTIONS(with.stale_read_max_ms = 1000));
    run(n->a, "GET k", NONE);
    run(n->a, "READONLY", OK);
    submit(n->a, "GET k");
    expect(n->a, NONE);
    submit(n->a, "WATCH k");
    expect(n->a, "");
    settle(n);
    expect(n->a, OK);
    pipeline(n->a, "MULTI", "GET k", "EXEC");
    expect(n->a, OK QUEUED);
    settle(n);
    expect(n->a, "*1\r\n$-1\r\n");
}

/* ---- limits ---- */

static void test_transaction_with_too_many_keys_is_refused(void **state)
{
    struct node *n = open_node(state, 1, OPTIONS(with.queued_keys_max = 2));
    multi(n->a, "SET k 1");
    run(n->a, "DEL a b",
        "-ERR too many keys in a transaction" LIMIT_SUFFIX_COUNT "\r\n");
    assert_int_equal(stats_of(n).transaction_bytes, 0);
    run(n->a, "SET k 4", QUEUED); /* as Redis: EXEC tells */
    run(n->a, "EXEC", ABORTED);
    run(n->a, "GET k", NONE);
    multi(n->a, "SET k 1");
    run(n->a, "SET k 2", QUEUED);
    run(n->a, "SET k 3",
        "-ERR too many keys in a transaction" LIMIT_SUFFIX_COUNT "\r\n");
    run(n->a, "EXEC", ABORTED);
}

static void test_transaction_above_the_memory_limit_is_refused(void **state)
{
    struct node *n = open_leader(state);
    n->replica.over_memory = true;
    multi(n->a, "DEL k");
    run(n->a, "SET k 1",
        "-OOM command not allowed when used memory > 'maxmemory'.\r\n");
    run(n->a, "EXEC", ABORTED);
    n = open_follower(state);
    n->replica.over_memory = true; /* the limit of the leader counts */
    multi(n->a, "SET k 1");
}

static void
test_transaction_after_a_pending_delete_ignores_the_memory_limit(void **state)
{
    struct node *n = open_leader(state);
    n->replica.over_memory = true;
    pipeline(n->a, "DEL k", "MULTI", "SET k 1", "EXEC");
    settle(n);
    expect(n->a, ":0\r\n" OK QUEUED "*1\r\n" OK);
}

static void test_transaction_with_too_many_bytes_is_refused(void **state)
{
    /* SET k 1: code, count, two sizes, two bytes. */
    struct node *n = open_node(state, 1, OPTIONS(with.queued_bytes_max = 14));
    multi(n->a, "SET k 1");
    run(n->a, "SET k 2", QUEUED);
    run(n->a, "EXEC", "*2\r\n+OK\r\n+OK\r\n");
    multi(n->a, "SET k 1");
    run(n->a, "SET k 12",
        "-ERR too many bytes in a transaction" LIMIT_SUFFIX_REQUEST "\r\n");
    run(n->a, "DISCARD", OK);
}

/* It waits for free bytes, but not for more than there can be. */
static void test_transaction_beyond_pending_bytes_succeeds(void **state)
{
    struct node *n = open_node(state, 1, OPTIONS(with.total_pending_bytes = 1));
    char line[1024 + 16];
    (void)snprintf(line, sizeof line, "SET k %01024d", 1);
    run(n->a, "MULTI", OK);
    for (unsigned i = 0; i <= SERVICE_SMALL_BYTES / 1024; i++) {
        run(n->a, line, QUEUED);
    }
    assert_true(session_ready(n->a->session));
    submit(n->b, "SET j 1");
    assert_false(session_ready(n->a->session));
    settle(n);
    assert_true(session_ready(n->a->session));
}

/* Small amounts always pass, so one client cannot stop others. */
static void test_transaction_memory_of_all_clients_is_bounded(void **state)
{
    struct node *n = open_node(state, 1, OPTIONS(with.total_input_bytes = 1));
    char line[1024 + 16];
    (void)snprintf(line, sizeof line, "SET k %01024d", 1);
    run(n->a, "MULTI", OK);
    for (unsigned i = 1; i < SERVICE_SMALL_BYTES / 1024; i++) {
        run(n->a, line, QUEUED);
    }
    run(n->a, line,
        "-BUSY too many watched keys and queued commands in this node; "
        "retry" LIMIT_SUFFIX_CLIENTS "\r\n");
    run(n->a, "EXEC", ABORTED);
    multi(n->a, line);
    run(n->b, "WATCH j", OK);
    multi(n->b, "SET k 3");
    run(n->b, "EXEC", EXECUTED);
    run(n->a, "EXEC", EXECUTED);
}

static void test_transaction_in_free_memory_is_evicted_when_short(void **state)
{
    struct node *n = open_node(state, 1,
                               OPTIONS(with.total_input_bytes = 40000,
                                       with.writes.memory_max = 1 << 20,
                                       with.input_uses_free_memory = true));
    char line[1024 + 16];
    (void)snprintf(line, sizeof line, "SET k %01024d", 1);
    run(n->b, "MULTI", OK);
    for (unsigned i = 0; i < 20; i++) {
        run(n->b, line, QUEUED);
    }
    run(n->a, "MULTI", OK);
    for (unsigned i = 0; i < 100; i++) {
        run(n->a, line, QUEUED);
    }
    service_set_memory(n->service, 0, true);
    assert_in_range(stats_of(n).transaction_bytes, 20000, 22000);
    run(n->a, "EXEC",
        "-EXECABORT Transaction discarded because of: " WATCH_ERROR_BUSY
        "\r\n");
    run(n->a, "EXISTS k", ":0\r\n");
}

static void test_transaction_large_write_is_rejected_when_short(void **state)
{
    static const uint8_t value[2 << 20];
    const struct bytes argv[] = {
        bytes_of("SET"), bytes_of("k"), {value, sizeof value}};
    struct node *n =
        open_node(state, 1, OPTIONS(with.writes.memory_max = 1 << 20));
    run(n->a, "MULTI", OK);
    service_set_memory(n->service, 2 << 20, false);
    (void)session_submit(n->a->session, 3, argv);
    expect(n->a, QUEUED);
    service_set_memory(n->service, 2 << 20, true);
    run(n->a, "SET k small", QUEUED);
    (void)session_submit(n->a->session, 3, argv);
    expect_prefix(n->a, "-OOM");
    submit(n->a, "EXEC");
    expect_prefix(n->a, "-EXECABORT");
}

static void test_transaction_reply_beyond_the_limit_tells_so(void **state)
{
    struct node *n = open_node(state, 1, OPTIONS(with.reply_bytes_max = 30));
    run(n->a, "SET k 0123456789", OK);
    multi(n->a, "GET k");
    run(n->a, "GET k", QUEUED);
    run(n->a, "EXISTS k", QUEUED);
    run(n->a, "EXEC",
        "-ERR reply is longer than the limit of 30 bytes" LIMIT_SUFFIX_REPLY
        "\r\n");
}

/* ---- reports ---- */

static void test_transaction_shows_in_client_info(void **state)
{
    struct node *n = open_leader(state);
    run(n->b, "WATCH k j", OK);
    multi(n->b, "SET k 1");
    submit(n->a, "CLIENT LIST");
    assert_shows(n->a, "multi=-1 watch=0 ");
    assert_shows(n->a, "multi=1 watch=2 ");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_transaction_resp2_replies_match_redis),
        TEST(test_transaction_resp3_replies_match_redis),
        TEST(test_transaction_differences_on_purpose),
        TEST(test_transaction_local_replies_keep_their_places),
        TEST(test_transaction_local_replies_have_resp3_types),
        TEST(test_transaction_local_after_broken_watch_is_ignored),
        TEST(test_transaction_too_many_locals_are_rejected),
        TEST(test_transaction_with_locals_delays_later_writes),
        TEST(test_transaction_slow_local_ends_the_loop_iteration),
        TEST(test_transaction_that_writes_is_one_entry),
        TEST(test_transaction_sent_at_once_is_answered_at_once),
        TEST(test_transaction_behind_a_wait_delays_no_reply),
        TEST(test_transaction_that_reads_is_one_read),
        TEST(test_transaction_random_key_is_the_same_on_each_node),
        TEST(test_transaction_reset_drops_queue_and_watches),
        TEST(test_transaction_quit_drops_the_queue),
        TEST(test_transaction_disconnect_drops_queue_and_watches),
        TEST(test_transaction_sent_before_disconnect_is_completed),
        TEST(test_transaction_beyond_its_time_limit_is_unknown),
        TEST(test_transaction_without_a_leader_is_not_executed),
        TEST(test_transaction_with_redirection_is_moved),
        TEST(test_transaction_after_readonly_asks_the_leader),
        TEST(test_transaction_with_too_many_keys_is_refused),
        TEST(test_transaction_above_the_memory_limit_is_refused),
        TEST(test_transaction_after_a_pending_delete_ignores_the_memory_limit),
        TEST(test_transaction_with_too_many_bytes_is_refused),
        TEST(test_transaction_beyond_pending_bytes_succeeds),
        TEST(test_transaction_memory_of_all_clients_is_bounded),
        TEST(test_transaction_in_free_memory_is_evicted_when_short),
        TEST(test_transaction_large_write_is_rejected_when_short),
        TEST(test_transaction_reply_beyond_the_limit_tells_so),
        TEST(test_transaction_shows_in_client_info),
    };
    return cmocka_run_group_tests_name("transaction", tests, NULL, NULL);
}
