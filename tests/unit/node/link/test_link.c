/* The node's side of a link. */
#include "tests/unit/node/link/link_fixture.h"

#include "node/client/commands/connection.h"
#include "node/resp/resp.h"
#include "tests/lib/golden.h"

static unsigned n_forwarded(const struct node *n)
{
    unsigned count = 0;

    for (unsigned i = 0; i < n->replica.n_frames; i++) {
        count += n->replica.frames[i].m.type == WIRE_FORWARD;
    }
    return count;
}

/* ---- no write runs without the one before it ---- */

static void test_link_overdue_write_stays_before_the_next(void **state)
{
    struct node *n = open_link(open_leader(state));

    put_write(n, 0, "SET k 1");
    pass(n, TIMEOUT_MS / 2);
    put_write(n, 1, "SET k 2");
    n->replica.n_queued = 2;
    pass(n, TIMEOUT_MS / 2);
    assert_true(session_failed(n->a->session));
    assert_int_equal(n->replica.n_entries, 3);
}

static void test_link_write_after_a_snapshot_is_not_sent(void **state)
{
    struct node *n = open_link(open_follower(state));

    put_write(n, 0, "SET k 1");
    n->replica.cut = UINT64_MAX;
    put_write(n, 1, "SET k 2");
    n->replica.cut = 0;
    n->events.snapshot_installed(n->events.ctx, 100, 5);
    assert_true(session_failed(n->a->session));
    assert_int_equal(n_forwarded(n), 2);
}

static void test_link_write_of_a_closed_link_is_not_repeated(void **state)
{
    struct node *n = open_link(open_follower(state));

    put_write(n, 0, "SET k 1");
    put_write(n, 1, "SET k 2");
    answer(n, frame_id(n, 1), 5, ERR_BUSY, "");
    hang_up(n->a);
    n->events.peer(n->events.ctx, 1, true);
    pass(n, SERVICE_RETRY_MS);
    assert_int_equal(n_forwarded(n), 3);
}

static void test_link_write_with_a_lost_refusal_is_repeated(void **state)
{
    struct node *n = open_link(open_follower(state));

    put_write(n, 0, "SET k 1");
    submit(n->b, "SET direct 1");
    put_write(n, 1, "SET k 2");
    answer(n, frame_id(n, 2), 5, ERR_BUSY, "");
    pass(n, SERVICE_RETRY_MS);
    for (unsigned i = 1; i <= 3; i++) {
        assert_int_equal(frame_id(n, 3 + i), frame_id(n, i));
    }
}

/* ---- the end of a client's input in an overload ---- */

/* A write waits for its turn on an overloaded node. Its client closes
 * after `ms`. Returns whether the write runs. */
static bool runs_after_closing(void **state, unsigned ms)
{
    struct node *n = open_link(open_node(
        state, 1, OPTIONS(with.request_timeout_ms = 5 * INTAKE_OVERLOAD_MS)));
    unsigned n_entries;

    machine_count_work(n->replica.machine, MACHINE_WINDOW_US, 1);
    machine_count_work(n->replica.machine, MACHINE_WINDOW_US, 1);
    for (unsigned i = 0; i < MACHINE_WINDOW_MIN; i++) {
        submit(n->b, "SET b 1");
    }
    n_entries = n->replica.n_entries;
    submit(n->b, "SET b 2");
    pass(n, INTAKE_OVERLOAD_MS);
    put_write(n, 0, "SET k 1");
    pass(n, ms);
    put_kind(n, LINK_EOF, LINK_INPUT_COMPLETE, "");
    return n->replica.n_entries > n_entries + 1;
}

static void test_link_pipe_in_an_overload_succeeds(void **state)
{
    assert_true(runs_after_closing(state, 499));
}

static void test_link_late_end_in_an_overload_is_rejected(void **state)
{
    assert_false(runs_after_closing(state, 500));
}

/* ---- a follower answers as the leader would ---- */

/* The follower has applied the first of two changes of its client's user. */
static struct node *open_behind(void **state, struct node *leader,
                                const char *first, const char *second)
{
    struct node *n = open_link(open_follower(state));

    run(leader->a, first, OK);
    run(leader->a, second, OK);
    apply_of(n, leader, 0);
    put_request(n, "AUTH app abc");
    confirm_all(n);
    expect_frame(n->a, LINK_REPLY, OK);
    return n;
}

static void test_link_right_that_the_follower_lacks_counts(void **state)
{
    struct node *leader = open_leader(state);
    struct node *n = open_behind(state, leader, "ACL SETUSER app on >abc ~*",
                                 "ACL SETUSER app +get");
    unsigned n_reads;

    put_request(n, "GET k");
    expect(n->a, "");
    apply_of(n, leader, 1);
    confirm_all(n);
    expect_frame(n->a, LINK_REPLY, NONE);
    put_request(n, "ONCE t STRLEN k");
    expect(n->a, "");
    confirm_all(n);
    expect_frame(n->a, LINK_REPLY, "-NOPERM");
    n_reads = n->replica.n_reads;
    put_request(n, "GET k");
    confirm_all(n);
    assert_int_equal(n->replica.n_reads, n_reads + 1); /* only its own */
}

static void test_link_administering_with_a_lost_right_fails(void **state)
{
    struct node *leader = open_leader(state);
    struct node *n = open_behind(state, leader, "ACL SETUSER app on >abc +@all",
                                 "ACL SETUSER app -client");

    put_request(n, "CLIENT KILL TYPE normal");
    apply_of(n, leader, 1);
    confirm_all(n);
    expect_frame(n->a, LINK_REPLY, "-NOPERM");
    assert_false(session_failed(n->b->session));
}

static void test_link_readonly_is_ignored(void **state)
{
    struct node *n = open_link(
        open_node(state, 2, OPTIONS(with.stale_read_max_ms = TIMEOUT_MS)));

    run(n->b, "READONLY", OK);
    run(n->b, "GET k", NONE);
    say(n->b, "GET k", NONE); /* a direct client needs no barrier now */
    put_request(n, "READONLY");
    expect_frame(n->a, LINK_REPLY, OK);
    put_request(n, "GET k");
    expect(n->a, "");
    confirm(n, 0);
    expect_frame(n->a, LINK_REPLY, NONE);
}

/* ---- the memory of stored replies ---- */

static void expect_write(struct node *n, uint16_t slot, const char *command,
                         const char *want)
{
    put_write(n, slot, command);
    settle(n);
    expect_frame(n->a, LINK_REPLY, want);
}

/* Also deletes the replies in all other slots. */
static void expect_slot_0(struct node *n, const char *want)
{
    put_change(n->a, SESSION, STAMP_RENEW, "\"\\x01\"");
    settle(n);
    expect_frame(n->a, LINK_STORED, want);
    pass(n, LINK_KEPT_COUNT_MS);
}

static void test_link_above_the_limit_stores_only_short_replies(void **state)
{
    struct node *n = open_link(open_leader(state));

    expect_write(n, 0, "SETRANGE k 99 x", ":100");
    fill_slots(n, 1, LINK_KEPT_BYTES_MIN / MIB - 1);
    expect_write(n, 0, "GETEX k PERSIST", "$100");
    expect_slot_0(n, "$100");
    fill_slots(n, 1, LINK_KEPT_BYTES_MIN / MIB);
    expect_write(n, 0, "GETEX k PERSIST", "$100");
    expect_slot_0(n, "-UNKNOWN the write was applied");
    fill_slots(n, 1, LINK_KEPT_BYTES_MIN / MIB);
    expect_write(n, 0, "INCR n", ":1");
    expect_slot_0(n, ":1");
}

static void test_link_replies_of_another_session_are_ignored(void **state)
{
    struct node *n = open_link(open_leader(state));

    fill_slots(n, 0, LINK_KEPT_EXCESS * (LINK_KEPT_BYTES_MIN / MIB));
    put_change(n->a, SESSION + 1, STAMP_OPEN, "\"\"");
    settle(n);
    expect_frame(n->a, LINK_CHANGED, OK);
    expect_write(n, LINK_KEPT_SLOTS, "SETRANGE k 99 x", ":100");
    expect_write(n, 0, "GETEX k PERSIST", "$100");
    put_change(n->a, SESSION + 1, STAMP_RENEW, "\"\\x01\"");
    settle(n);
    expect_frame(n->a, LINK_STORED, "$100");
}

static void test_link_high_slot_far_above_the_limit_is_rejected(void **state)
{
    struct node *n = open_link(open_leader(state));

    fill_slots(n, 1000, LINK_KEPT_EXCESS * (LINK_KEPT_BYTES_MIN / MIB) - 1);
    expect_write(n, LINK_KEPT_SLOTS, "INCR n", ":1");
    fill_slots(n, 2000, 1);
    expect_write(n, LINK_KEPT_SLOTS, "INCR n", "-OOM ");
    expect_write(n, LINK_KEPT_SLOTS - 1, "INCR n", ":2");
}

/* ---- a transaction in one frame ---- */

#define SMALL_TRANSACTION "\"\\x01\\x00\\x02\\x00\\x01\\x00\" MULTI INCR n EXEC"
#define READ_TRANSACTION "\"\\x01\\x00\\x02\\x00\\x01\\x00\" MULTI GET n EXEC"

static void put_transaction(struct node *n, uint16_t slot, const char *words)
{
    put(n->a,
        (struct link_head){.kind = LINK_TRANSACTION,
                           .client = CLIENT,
                           .slot = slot,
                           .number = ++last_sequence},
        words);
}

static void expect_transaction(struct node *n, const char *want)
{
    put_transaction(n, 0, SMALL_TRANSACTION);
    confirm_all(n);
    expect_frame(n->a, LINK_REPLY, want);
}

static void test_link_transaction_gets_one_reply(void **state)
{
    struct node *n = open_link(open_leader(state));

    buffer_clear(session_output(n->a->session));
    put_transaction(n, 0, SMALL_TRANSACTION);
    put_request(n, "PING");
    expect(n->a, "");
    settle(n);
    expect_frame(n->a, LINK_REPLY, OK QUEUED "*1\r\n:1\r\n");
    expect_frame(n->a, LINK_REPLY, "+PONG");
    expect_slot_0(n, "*1\r\n:1\r\n");
    golden_check(__FILE__, "link_up-v1-transaction", buffer_data(&sent),
                 buffer_size(&sent));
}

static void test_link_transaction_checks_its_watches(void **state)
{
    struct node *n = open_link(open_leader(state));

    put_kind(n, LINK_REQUEST, 0, "WATCH n");
    expect_frame(n->a, LINK_REPLY, OK);
    run(n->b, "SET n 5", OK);
    expect_transaction(n, OK QUEUED BROKEN);
    expect_transaction(n, OK QUEUED "*1\r\n:6\r\n");
}

static void test_link_transaction_without_a_right_is_rejected(void **state)
{
    struct node *n = open_link(open_leader(state));

    run(n->b, "ACL SETUSER app on >abc ~* +@all", OK);
    put_kind(n, LINK_REQUEST, 0, "AUTH app abc");
    expect_frame(n->a, LINK_REPLY, OK);
    expect_transaction(n, OK QUEUED "*1\r\n:1\r\n");
    run(n->b, "ACL SETUSER app -incr", OK);
    expect_transaction(n, OK "-NOPERM");
    run(n->b, "ACL SETUSER app +incr -multi", OK);
    expect_transaction(n, "-NOPERM");
    run(n->b, "GET n", "$1\r\n1\r\n");
}

static void test_link_transaction_whose_right_ends_is_aborted(void **state)
{
    struct node *leader = open_leader(state);
    struct node *n =
        open_behind(state, leader, "ACL SETUSER app on >abc ~* +@all",
                    "ACL SETUSER app -get");

    put_transaction(n, 0, READ_TRANSACTION);
    expect(n->a, "");
    apply_of(n, leader, 1);
    confirm_all(n);
    expect_frame(n->a, LINK_REPLY, OK QUEUED "-EXECABORT ");
}

static void test_link_transaction_is_shown_like_its_commands(void **state)
{
    struct node *n = open_link(open_leader(state));
    const struct buffer *lines = session_output(n->b->session);

    put_kind(n, LINK_REQUEST, 0, "HELLO 3");
    expect_frame(n->a, LINK_REPLY, "%");
    run(n->b, "MONITOR", OK);
    put_transaction(n, 0, READ_TRANSACTION);
    confirm_all(n);
    expect_frame(n->a, LINK_REPLY, OK QUEUED "*1\r\n_\r\n");
    assert_non_null(memmem(buffer_data(lines), buffer_size(lines),
                           "\"GET\" \"n\"", strlen("\"GET\" \"n\"")));
    assert_int_equal(resp_skip(buffer_bytes(lines), 3), buffer_size(lines));
}

static void test_link_transaction_waits_during_a_pause(void **state)
{
    struct node *n = open_link(open_leader(state));

    run(n->b, "CLIENT PAUSE 100 WRITE", OK);
    buffer_clear(session_output(n->a->session));
    put_transaction(n, 0, SMALL_TRANSACTION);
    settle(n);
    expect(n->a, "");
    pass(n, 101);
    confirm_all(n);
    expect_frame(n->a, LINK_REPLY, OK QUEUED "*1\r\n:1\r\n");
}

static void test_link_exec_far_above_the_limit_ends_its_multi(void **state)
{
    struct node *n = open_link(open_leader(state));

    fill_slots(n, 1000, LINK_KEPT_EXCESS * (LINK_KEPT_BYTES_MIN / MIB));
    put_transaction(n, LINK_KEPT_SLOTS, SMALL_TRANSACTION);
    expect_frame(n->a, LINK_REPLY, OK QUEUED "-OOM ");
    expect_write(n, 0, "INCR n", ":1");
}

static void test_link_malformed_transaction_ends_the_link(void **state)
{
    struct node *n = open_link(open_leader(state));

    put_transaction(n, 0, "\"\\x01\\x00\\x00\\x00\" MULTI");
    assert_true(session_failed(n->a->session));
}

/* ---- the format ---- */

/* A full disk refuses the session of a gateway, which then attaches its client
 * again after each refused write. */
static void test_link_watch_without_a_session_is_restored(void **state)
{
    struct node *n = open_leader(state);

    put_kind(n, LINK_OPEN, 0, "127.0.0.1:5000");
    put_kind(n, LINK_REQUEST, 0, "WATCH k");
    expect_frame(n->a, LINK_REPLY, OK);
    put_kind(n, LINK_LOSE_WATCH, 1, "\"\"");
    expect_frame(n->a, LINK_REPLY, "");
    put_kind(n, LINK_REQUEST, 0, "MULTI");
    expect_frame(n->a, LINK_REPLY, OK);
    put_kind(n, LINK_REQUEST, 0, "EXEC");
    expect_frame(n->a, LINK_REPLY, "*0\r\n");
}

/* The file has each kind of frame except LINK_EOF, and is the seed of
 * fuzz_link_up. */
static void test_link_golden_frames_are_answered(void **state)
{
    struct node *n = open_link(open_leader(state));

    put_kind(n, LINK_PING, 0, "");
    expect_frame(n->a, LINK_STATUS, "");
    expect_write(n, 0, "RPUSH q job", ":1");
    expect_write(n, 1, "BLPOP q 0", "*2\r\n");
    expect_slot_0(n, ":1");
    put_kind(n, LINK_LOSE_WATCH, 0, "\"\"");
    expect_frame(n->a, LINK_REPLY, "");
    put_kind(n, LINK_REQUEST, 0, "MULTI");
    expect_frame(n->a, LINK_REPLY, OK);
    put_kind(n, LINK_REQUEST, 0, "INCR n");
    expect_frame(n->a, LINK_REPLY, QUEUED);
    expect_write(n, 1, "EXEC", BROKEN);
    put_kind(n, LINK_REFUSE, 0, "\"ERR no\"");
    expect_frame(n->a, LINK_REPLY, "-ERR no\r\n");
    put_kind(n, LINK_REQUEST, 0, "SUBSCRIBE news");
    run(n->b, "PUBLISH news hello", ":1\r\n");
    expect_frame(n->a, LINK_MESSAGES, "*3\r\n");
    put_kind(n, LINK_RESUME, n->replica.index - 1, "\"\"");
    expect_frame(n->a, LINK_MESSAGES, "*3\r\n");
    put_kind(n, LINK_READ, 100, "");
    put_kind(n, LINK_END, 0, "");
    expect_frame(n->a, LINK_CLOSED, "");
    put_kind(n, LINK_CLOSE, 0, "");
    assert_false(session_failed(n->a->session));
    golden_check(__FILE__, "link_up-v1", buffer_data(&sent),
                 buffer_size(&sent));
}

/* ---- the extended link ---- */

static void test_link_late_write_of_an_ended_session_is_not_run(void **state)
{
    struct node *n = open_link(open_leader(state));

    put_ping(n->a, 0);
    last_sequence++;
    put_change(n->a, SESSION + 1, STAMP_OPEN, "\"\"");
    put_kind(n, LINK_REQUEST, last_sequence, "INCR n");
    expect_frame(n->a, LINK_REPLY, "");
    expect_write(n, 0, "INCR n", ":1");
}

static void test_link_golden_extended_frames_are_answered(void **state)
{
    struct node *n = open_link(open_leader(state));

    n->replica.memory_max = 0; /* near a limit, batches are declined */
    put(n->a, (struct link_head){.kind = LINK_PING, .flags = 64}, "");
    put_kind(n, LINK_BATCH, ++last_sequence,
             "\"\\x02\\x00\\x02\\x00\\x01\\x00\" GET n INCR n SAVE");
    expect_frame(n->a, LINK_REPLY, "+DECLINED");
    put_kind(n, LINK_PIECE_UP, 0,
             "\"*2\\r\\n$26\\r\\n\\x00\\x01\\x03\\x00-client-\"");
    expect_frame(n->a, LINK_PIECE_TAKEN, "");
    put_kind(n, LINK_PIECE_UP, 0, "\"sequence-rest-\\r\\n$4\\r\\nPING\\r\\n\"");
    expect_frame(n->a, LINK_REPLY, "+PONG");
    put_kind(n, LINK_PIECE_READ, 1, "");
    assert_false(session_failed(n->a->session));
    golden_check(__FILE__, "link_up-v1-extended", buffer_data(&sent),
                 buffer_size(&sent));
}

/* ---- detailed links ---- */

/* Open a client with the age of 9 s, behind a gateway at this address. */
static void open_detailed(struct node *n, const char *gateway,
                          const char *addresses)
{
    session_set_address(n->a->session, gateway, "192.0.2.1:6379");
    put(n->a, (struct link_head){.kind = LINK_PING, .flags = LINK_MARK}, "");
    put_kind(n, LINK_CLOSE, 0, "");
    put_kind(n, LINK_OPEN, 9000, addresses);
}

static void expect_listed(struct node *n, const char *fields)
{
    struct buffer text = {0};

    connection_list(service_core(n->service), n->b->session, 2, NULL, &text);
    assert_non_null(
        memmem(buffer_data(&text), buffer_size(&text), fields, strlen(fields)));
    buffer_close(&text);
}

static void test_link_golden_detailed_frames_describe_each_client(void **state)
{
    struct node *n = open_node(state, 1, OPTIONS(with.protected_mode = false));

    buffer_close(&sent);
    open_detailed(n, "192.0.2.2:1", "192.0.2.3:5 192.0.2.2:6");
    assert_int_equal(buffer_data(session_output(n->a->session))[0],
                     LINK_OPTIONS);
    put(n->a,
        (struct link_head){.kind = LINK_MOVED, .client = CLIENT, .small = 7},
        "\"\"");
    expect_frame(n->a, LINK_REPLY, "");
    expect_listed(
        n, "addr=192.0.2.3:5 laddr=192.0.2.2:6 fd=-1 name= age=9 idle=7 ");
    golden_check(__FILE__, "link_up-v1-detailed", buffer_data(&sent),
                 buffer_size(&sent));
    open_detailed(n, "[2001:db8::2]:1", "127.0.0.1:5 127.0.0.1:6");
    expect_listed(n, "addr=[2001:db8::2]:5 laddr=[2001:db8::2]:6 ");
    open_detailed(n, "192.0.2.2:1", "\"\" \"1:2 user=x\"");
    expect_listed(n, "addr=192.0.2.2:0 laddr=192.0.2.2:0 ");
}

static void test_link_protected_mode_needs_two_local_connections(void **state)
{
    static const char *const cases[][3] = {
        {"127.0.0.1:1", "127.0.0.1:5", "+PONG"},
        {"127.0.0.1:1", "\"\"", "+PONG"},
        {"127.0.0.1:1", "192.0.2.3:5", "-DENIED"},
        {"192.0.2.2:1", "127.0.0.1:5", "-DENIED"},
        {"192.0.2.2:1", "[::1]:5", "-DENIED"},
        {"192.0.2.2:1", "\"\"", "-DENIED"}};
    struct node *n = open_node(state, 1, OPTIONS(with.protected_mode = true));

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        open_detailed(n, cases[i][0], cases[i][1]);
        put_kind(n, LINK_REQUEST, 0, "PING");
        expect_frame(n->a, LINK_REPLY, cases[i][2]);
    }
}

/* Otherwise many caches stall a new leader until it is replaced. */
static void test_link_long_replay_ends_the_loop_iteration(void **state)
{
    static const uint8_t key[STORE_KEY_MAX];
    const struct bytes incr[] = {bytes_of("INCR"), {key, sizeof key}};
    struct node *n = open_link(open_leader(state));
    struct core *s = service_core(n->service);

    for (size_t i = 0; i <= SERVICE_STEP_BUDGET / sizeof key; i++) {
        (void)session_submit(n->b->session, 2, incr);
        settle(n);
    }
    open_detailed(n, "127.0.0.1:1", "127.0.0.1:5");
    put_kind(n, LINK_REQUEST, 0, "HELLO 3");
    put_kind(n, LINK_REQUEST, 0, "CLIENT TRACKING ON BCAST");
    core_new_budget(s);
    put(n->a, (struct link_head){.kind = LINK_MOVED, .client = CLIENT}, "\"\"");
    assert_true(core_budget_spent(s));
}

/* Otherwise the gateways that move to a new leader cause the next election. */
static void test_link_new_leader_of_many_gateways_warns_followers(void **state)
{
    struct node *n = open_link(open_follower(state));
    struct client crowd[100];

    elect(n, 2);
    assert_int_equal(n->replica.n_stalls, 0);
    for (size_t i = 0; i < sizeof crowd / sizeof *crowd; i++) {
        connect_client(n, &crowd[i]);
        put_ping(&crowd[i], 0);
    }
    elect(n, 1);
    assert_int_equal(n->replica.n_stalls, 0);
    elect(n, 2);
    assert_int_equal(n->replica.n_stalls, 1);
    for (size_t i = 0; i < sizeof crowd / sizeof *crowd; i++) {
        hang_up(&crowd[i]);
    }
}

static void test_link_old_gateway_is_rejected(void **state)
{
    struct node *n = open_leader(state);

    put(n->a, (struct link_head){.kind = LINK_PING, .flags = 64}, "");
    expect(n->a, "-ERR the gateway is too old; upgrade it\r\n");
    assert_null(n->a->session->gateway_link);
}

static void test_link_node_is_ready_once_the_level_is_served(void **state)
{
    struct node *n = open_below_level(state, 1);

    put_ping(n->a, 0);
    assert_int_equal(n->a->session->gateway_link->flags & LINK_READY, 0);
    apply_barrier(n, 5);
    apply(n, 1);
    assert_int_equal(n->a->session->gateway_link->flags & LINK_READY,
                     LINK_READY);
}

/* An older gateway takes a write that it does not know for a read. */
static void test_link_unstamped_exec_with_a_write_is_rejected(void **state)
{
    static const char *const calls[][2] = {
        {"MULTI", OK},
        {"INCR k", "+QUEUED"},
        {"EXEC", "-ERR the command was not executed"},
        {"MULTI", OK},
        {"EXISTS k", "+QUEUED"},
        {"EXEC", "*1\r\n:0"}};
    struct node *n = open_link(open_leader(state));

    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++) {
        put(n->a, (struct link_head){.kind = LINK_REQUEST, .client = CLIENT},
            calls[i][0]);
        settle(n);
        expect_frame(n->a, LINK_REPLY, calls[i][1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_link_old_gateway_is_rejected),
        TEST(test_link_node_is_ready_once_the_level_is_served),
        TEST(test_link_unstamped_exec_with_a_write_is_rejected),
        TEST(test_link_overdue_write_stays_before_the_next),
        TEST(test_link_write_after_a_snapshot_is_not_sent),
        TEST(test_link_write_of_a_closed_link_is_not_repeated),
        TEST(test_link_write_with_a_lost_refusal_is_repeated),
        TEST(test_link_pipe_in_an_overload_succeeds),
        TEST(test_link_late_end_in_an_overload_is_rejected),
        TEST(test_link_right_that_the_follower_lacks_counts),
        TEST(test_link_administering_with_a_lost_right_fails),
        TEST(test_link_readonly_is_ignored),
        TEST(test_link_above_the_limit_stores_only_short_replies),
        TEST(test_link_replies_of_another_session_are_ignored),
        TEST(test_link_high_slot_far_above_the_limit_is_rejected),
        TEST(test_link_late_write_of_an_ended_session_is_not_run),
        TEST(test_link_golden_extended_frames_are_answered),
        TEST(test_link_golden_detailed_frames_describe_each_client),
        TEST(test_link_protected_mode_needs_two_local_connections),
        TEST(test_link_watch_without_a_session_is_restored),
        TEST(test_link_long_replay_ends_the_loop_iteration),
        TEST(test_link_new_leader_of_many_gateways_warns_followers),
        TEST(test_link_golden_frames_are_answered),
        TEST(test_link_transaction_gets_one_reply),
        TEST(test_link_transaction_checks_its_watches),
        TEST(test_link_transaction_without_a_right_is_rejected),
        TEST(test_link_transaction_whose_right_ends_is_aborted),
        TEST(test_link_transaction_is_shown_like_its_commands),
        TEST(test_link_transaction_waits_during_a_pause),
        TEST(test_link_exec_far_above_the_limit_ends_its_multi),
        TEST(test_link_malformed_transaction_ends_the_link),
    };
    int n_failed = cmocka_run_group_tests(tests, NULL, NULL);

    buffer_close(&sent);
    return n_failed;
}
