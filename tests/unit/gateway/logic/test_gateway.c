/* The gateway's side of a link, with nodes that the test plays. The simulator
 * tests it with real nodes. */
#include "tests/lib/golden.h"

#include "tests/unit/gateway/logic/gateway_fixture.h"

enum { FOLLOWS = LINK_READY | LINK_TRUSTED, LEADS = FOLLOWS | LINK_LEADS };

static struct buffer received;         /* by the gateway, from all nodes */
static uint64_t cluster, cluster_name; /* in each status */

static int set_up(void **state)
{
    (void)state;
    cluster = 42;
    cluster_name = 7;
    open_gateway();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    buffer_close(&received);
    return close_gateway() ? 0 : -1;
}

/* ---- the nodes ---- */

static void put(unsigned node, struct link_head head, struct bytes body)
{
    size_t from = buffer_size(&received);
    uint8_t encoded[LINK_DOWN_BYTES];

    head.small = (uint32_t)body.size;
    link_encode_down(&head, encoded);
    buffer_append(&received, encoded, sizeof encoded);
    buffer_append(&received, body.data, body.size);
    gateway_node_input(gateway, node,
                       bytes_after(buffer_bytes(&received), from));
    gateway_check_flush(gateway);
}

/* members: addresses, each followed by a space. */
static void put_status_with(unsigned node, uint8_t flags, uint64_t term,
                            const char *members)
{
    uint8_t body[64];
    struct byte_writer w = byte_writer(body, sizeof body);

    byte_put_u64(&w, cluster);
    byte_put_u64(&w, cluster_name);
    for (; *members != '\0'; members++) {
        byte_put_u8(&w, *members != ' ' ? (uint8_t)*members : 0);
    }
    put(node,
        (struct link_head){.kind = LINK_STATUS,
                           .flags = flags,
                           .client = term,
                           .number = 1 << 20},
        (struct bytes){body, (size_t)(w.at - body)});
}

static void put_status(unsigned node, uint8_t flags, uint64_t term)
{
    put_status_with(node, flags, term, "");
}

static unsigned active(void)
{
    assert_non_null(gateway->choice.active);
    return (unsigned)(gateway->choice.active - gateway->nodes);
}

static void put_to(const struct caller *c, enum link_down_kind kind,
                   const char *text)
{
    put(active(),
        (struct link_head){.kind = (uint8_t)kind,
                           .client = c->attachment.by_id.hash,
                           .number = 1},
        bytes_of(text));
}

static void put_changed(const char *reply)
{
    put(active(), (struct link_head){.kind = LINK_CHANGED}, bytes_of(reply));
}

static void put_stored(uint16_t slot, uint64_t sequence, const char *reply)
{
    put(active(),
        (struct link_head){
            .kind = LINK_STORED, .client = slot, .number = sequence},
        bytes_of(reply));
}

/* Consume the frames for the active node. Returns the number of requests with
 * this command. */
static unsigned take_requests(const char *command)
{
    struct buffer *output = gateway_node_output(gateway, active());
    const struct bytes *argv;
    struct resp_parser parser;
    unsigned n = 0;
    uint32_t argc;
    size_t used;

    resp_parser_init(&parser, &resp_client_limits);
    while (buffer_size(output) > 0) {
        assert_int_equal(resp_parse(&parser, buffer_data(output),
                                    buffer_size(output), &used, &argc, &argv),
                         RESP_REQUEST);
        n += link_decode_up(argv[0].data).kind == LINK_REQUEST &&
             bytes_is(argv[1], command);
        buffer_consume(output, used);
    }
    resp_parser_close(&parser);
    return n;
}

/* The whole output of a client is `want`. Consumes it. */
static void expect(struct caller *c, const char *want)
{
    struct buffer *output = caller_output(c);

    buffer_append(output, "", 1);
    assert_string_equal((const char *)buffer_data(output), want);
    buffer_clear(output);
}

/* ---- slots ---- */

static void test_gateway_write_without_a_free_slot_waits(void **state)
{
    enum { PIPELINE = 1000, HALF = STAMP_SLOTS / 2 };
    struct caller *last = NULL;

    (void)state;
    put_status(0, LEADS, 1);
    for (unsigned i = 0; i <= HALF / PIPELINE; i++) {
        struct caller *c = open_client("");

        for (unsigned j = 0; j < PIPELINE; j++) {
            caller_input(c, bytes_of("INCR n\n"));
        }
    }
    gateway_check_flush(gateway);
    put_changed("+OK\r\n");
    assert_int_equal(take_requests("INCR"), HALF);
    /* The other slots serve the first write of each client. */
    for (unsigned i = 0; i < HALF; i++) {
        last = open_client("DECR n\n");
    }
    assert_int_equal(take_requests("DECR"), HALF);
    (void)open_client("SET k v\n");
    assert_int_equal(take_requests("SET"), 0);
    (void)open_client("GET n\n");
    assert_int_equal(take_requests("GET"), 1);
    put_to(last, LINK_REPLY, ":-1\r\n");
    assert_int_equal(take_requests("SET"), 1);
    /* A failover frees the slots of the writes that have not run. */
    put_status(1, LEADS, 2);
    put_changed("+OK\r\n");
    assert_int_equal(take_requests("INCR"), HALF);
}

static void test_gateway_refused_session_fails_only_writes(void **state)
{
    struct caller *c = open_client("INCR n\nGET n\n");

    (void)state;
    put_status(0, LEADS, 1);
    put_changed("-OOM full\r\n");
    expect(c, "-OOM full\r\n");
    assert_int_equal(take_requests("GET"), 1);
}

/* ---- stored replies ---- */

/* The client has sent a transaction. Node 1 takes over, and has its reply. */
static void recover(const char *reply)
{
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    put_status(1, LEADS, 2);
    put_stored(0, 1, reply);
    put_changed("+OK\r\n");
}

static void test_gateway_info_in_a_recovered_exec_is_repeated(void **state)
{
    struct caller *c =
        open_client("MULTI\nINFO\nINCR n\nROLE\nEXEC\nSET k v\n");

    (void)state;
    recover("*3\r\n+PONG\r\n:1\r\n+PONG\r\n");
    expect(c, "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n");
    assert_int_equal(take_requests("INFO"), 1);
    put_to(c, LINK_REPLY, "$4\r\ninfo\r\n");
    assert_int_equal(take_requests("ROLE"), 1);
    put_to(c, LINK_REPLY, "*0\r\n");
    expect(c, "$4\r\ninfo\r\n:1\r\n*0\r\n");
    assert_int_equal(take_requests("SET"), 1);
}

static void test_gateway_config_set_in_a_recovered_exec_is_unknown(void **state)
{
    struct caller *c = open_client("MULTI\nCONFIG SET a 1\nINCR n\nEXEC\n");

    (void)state;
    recover("*2\r\n+PONG\r\n:1\r\n");
    expect(c, "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n-UNKNOWN the transaction was "
              "applied, but the reply of this command is lost\r\n:1\r\n");
    assert_int_equal(take_requests("CONFIG"), 0);
}

static void test_gateway_write_waits_for_a_certain_error(void **state)
{
    struct caller *invalid = open_client("SET k v EX x\nINCR n\n");
    struct caller *aborted =
        open_client("MULTI\nSET k v\nSAVE\nEXEC\nDECR n\n");

    (void)state;
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    assert_int_equal(take_requests("INCR"), 0);
    put_to(invalid, LINK_REPLY, "-ERR not a number\r\n");
    assert_int_equal(take_requests("INCR"), 1);
    put_to(aborted, LINK_REPLY, "+OK\r\n");
    put_to(aborted, LINK_REPLY, "+QUEUED\r\n");
    put_to(aborted, LINK_REPLY, "-ERR not allowed\r\n");
    assert_int_equal(take_requests("DECR"), 0);
    put_to(aborted, LINK_REPLY, "-EXECABORT\r\n");
    assert_int_equal(take_requests("DECR"), 1);
}

/* ---- the state of a client ---- */

static void test_gateway_refused_multi_opens_no_transaction(void **state)
{
    struct caller *c = open_client("MULTI\n");

    (void)state;
    put_status(0, LEADS, 1);
    put_to(c, LINK_REPLY, "-NOPERM\r\n");
    caller_input(c, bytes_of("PING\n"));
    assert_int_equal(caller_first(c)->role, CALL_PLAIN);
}

static void test_gateway_blocked_client_is_read_until_it_closes(void **state)
{
    struct caller *blocked = open_client("BLPOP q 0\n");
    struct caller *busy = open_client("LPOP q\n");

    (void)state;
    while (caller_wants_input(busy)) {
        caller_input(busy, bytes_of("INCR n\n"));
        caller_input(blocked, bytes_of("INCR n\n"));
    }
    assert_true(caller_wants_input(blocked));
}

static void test_gateway_blocked_clients_keep_their_order(void **state)
{
    struct caller *second = open_client(""),
                  *first = open_client("BLPOP q 0\n");

    (void)state;
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    caller_input(second, bytes_of("BLPOP q 0\n"));
    gateway_check_flush(gateway);
    put_status(1, LEADS, 2);
    put_changed("+OK\r\n");
    assert_in_range(caller_first(first)->stamp.sequence, 3,
                    caller_first(second)->stamp.sequence - 1);
}

static void test_gateway_stop_ends_a_stream_after_its_transaction(void **state)
{
    struct caller *c = open_client("MULTI\nINCR n\n");

    (void)state;
    gateway_stop(gateway);
    assert_true(caller_wants_input(c));
    caller_input(c, bytes_of("EXEC\nMULTI\nINCR"));
    caller_input(c, bytes_of(" n\nEXEC\n"));
    assert_int_equal(gateway_get_stats(gateway).n_requests, 3);
}

/* ---- time ---- */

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
    struct caller *c = open_client(requests);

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
    put_status(1, LEADS, 2);
    put_changed("+OK\r\n");
    put_to(c, LINK_REPLY, ":1\r\n");
    expect(c, ":1\r\n:1\r\n-UNKNOWN the write may or may not have been "
              "applied: the node failed before it replied\r\n");
    assert_int_equal(take_requests("CONFIG"), 0);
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

/* ---- elements ---- */

static void
test_gateway_unsent_elements_are_pushed_back_or_counted(void **state)
{
    struct caller *c = open_client("LPOP q\nLPOP q\nRPOP q 2\n"), *courier;

    (void)state;
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    put_to(c, LINK_REPLY, "$1\r\na\r\n");
    put_to(c, LINK_REPLY, "$1\r\nb\r\n");
    put_to(c, LINK_REPLY, "*2\r\n$1\r\nc\r\n$1\r\nd\r\n");
    buffer_consume(caller_output(c), strlen("$1\r\na\r\n$1"));
    caller_close(c);
    gateway_check_flush(gateway);
    assert_int_equal(gateway->stats.n_elements_lost, 1);
    assert_int_equal(take_requests("RPUSH"), 1);
    courier = LIST_ITEM(gateway->callers.all.first, struct caller, entry.link);
    put_to(courier, LINK_REPLY, "-NOSPACE \r\n");
    put_status(0, LEADS, 1);
    assert_int_equal(take_requests("RPUSH"), 0);
    wait_until(now_ms + 200);
    assert_int_equal(take_requests("RPUSH"), 1);
    put_to(courier, LINK_REPLY, ":2\r\n");
    assert_int_equal(gateway->stats.n_elements_returned, 2);
    assert_int_equal(gateway->stats.n_returning, 0);
}

static void test_gateway_element_that_awaits_the_socket_is_counted(void **state)
{
    struct caller *c = open_client("LPOP q\nLPOP q\n");

    (void)state;
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    put_to(c, LINK_REPLY, "$1\r\na\r\n");
    put_to(c, LINK_REPLY, "$1\r\nb\r\n");
    buffer_clear(caller_output(c));
    caller_set_unsent(c, 1);
    caller_consumed(c);
    caller_close(c);
    gateway_check_flush(gateway);
    assert_int_equal(gateway->stats.n_elements_lost, 1);
    assert_int_equal(take_requests("LPUSH"), 0);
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

static void test_gateway_pop_that_an_old_node_undoes_is_not_pushed(void **state)
{
    struct caller *c = open_client("BLPOP q 0\n");

    (void)state;
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    caller_end_input(c);
    gateway_check_flush(gateway);
    put_status(1, LEADS, 2);
    put_stored(0, 1, "*2\r\n$1\r\nq\r\n$3\r\njob\r\n");
    put_changed("+OK\r\n");
    assert_int_equal(take_requests("LPUSH"), 0);
    assert_true(caller_is_finished(c));
    assert_int_equal(gateway->stats.n_elements_lost, 1);
}

static void test_gateway_declined_batches_are_tried_less_often(void **state)
{
    struct caller *c = open_client("");

    (void)state;
    for (unsigned i = 0; i < 300; i++) {
        caller_input(c, bytes_of("GET k\nINCR n\n"));
    }
    put_status(0, LEADS | LINK_EXTENDED | LINK_TAKES_BATCHES, 1);
    put_changed("+OK\r\n");
    for (unsigned i = 0; i < 610 && caller_first(c) != NULL; i++) {
        put_to(c, LINK_REPLY, "*0\r\n");
    }
    assert_null(caller_first(c));
}

/* ---- memory ---- */

/* A client that has sent the request, and has not read its reply of 2 MiB. */
static struct caller *open_stalled(const char *request)
{
    static char reply[2 << 20];
    struct caller *c = open_client(request);

    memset(reply, '+', sizeof reply - 1);
    put_changed("+OK\r\n");
    put_to(c, LINK_REPLY, reply);
    return c;
}

static void test_gateway_worker_is_closed_only_after_a_long_stall(void **state)
{
    struct caller *worker, *c;

    (void)state;
    gateway->options.memory_max = 3 << 19;
    put_status(0, LEADS, 1);
    worker = open_stalled("LPOP q\n");
    assert_true(caller_is_evicted(open_stalled("GET k\n")));
    assert_false(caller_is_evicted(worker));
    wait_until(now_ms + 60000);
    c = open_client("");
    for (unsigned i = 0; i < 5000; i++) {
        caller_input(c, bytes_of("GET k\n"));
    }
    assert_true(caller_is_evicted(worker));
    assert_false(caller_is_finished(c));
}

static void
test_gateway_small_producers_are_refused_before_a_worker(void **state)
{
    static const uint8_t part[20000];
    struct caller *worker;

    (void)state;
    gateway->options.memory_max = 5 << 20;
    put_status(0, LEADS, 1);
    worker = open_stalled("LPOP q\n");
    for (unsigned i = 0; i < 400; i++) {
        caller_input(open_client("*2\r\n$4\r\nECHO\r\n$30000\r\n"),
                     (struct bytes){part, sizeof part});
    }
    assert_false(caller_is_finished(worker));
    assert_int_equal(gateway->stats.n_closed, 0);
    assert_in_range(gateway->stats.n_memory_refusals, 100, 200);
}

static void test_gateway_unsent_call_above_the_limit_is_rejected(void **state)
{
    static const uint8_t value[2 << 20];
    struct caller *c =
        open_client("CLIENT REPLY SKIP\n*2\r\n$4\r\nECHO\r\n$2097152\r\n");

    (void)state;
    caller_input(c, (struct bytes){value, sizeof value});
    caller_input(c, bytes_of("\r\nGET"));
    gateway->options.memory_max = 1 << 20;
    gateway_check_flush(gateway);
    assert_int_equal(caller_first(c)->role, CALL_REFUSED);
    assert_true(caller_first(c)->drops_reply);
    caller_input(c, bytes_of(" k\n"));
    put_status(0, LEADS, 1);
    assert_int_equal(take_requests("GET"), 1);
}

static void test_gateway_memory_limit_spares_writes_in_progress(void **state)
{
    struct caller *writer = open_client("INCR n\n"),
                  *c = open_client("MULTI\n");

    (void)state;
    gateway->options.memory_max = 5 << 20;
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    while (writer->memory.bytes < 3 << 20) {
        caller_input(writer, bytes_of("INCR n\n"));
    }
    for (unsigned i = 0; i < 100000 && !caller_is_finished(c); i++) {
        caller_input(c, bytes_of("INCR n\n"));
    }
    assert_false(caller_is_finished(writer) || caller_is_evicted(c));
    expect(c, "-ERR the clients of the gateway take too much memory; retry "
              "(limit gateway: --memory-max)\r\n");
}

static void test_gateway_large_transactions_are_restored_in_turn(void **state)
{
    struct caller *first = open_client("MULTI\n"),
                  *second = open_client("MULTI\n");

    (void)state;
    put_status(0, LEADS, 1);
    put_to(first, LINK_REPLY, "+OK\r\n");
    put_to(second, LINK_REPLY, "+OK\r\n");
    first->settings.memory += 128 << 20;
    second->settings.memory += 1 << 20;
    put_status(1, LEADS, 2);
    assert_int_equal(take_requests("MULTI"), 1);
    put_to(first, LINK_REPLY, "+OK\r\n");
    assert_int_equal(take_requests("MULTI"), 1);
    first->settings.memory -= 128 << 20;
    second->settings.memory -= 1 << 20;
}

/* ---- the choice of a node ---- */

static void test_gateway_cluster_with_another_name_is_ignored(void **state)
{
    (void)state;
    put_status(0, LEADS, 1);
    gateway_node_failed(gateway, 0, "closed");
    wait_until(now_ms + WAIT_MS);
    cluster++;
    cluster_name++;
    put_status(1, LEADS, 1);
    assert_null(gateway->choice.active);
    cluster_name--;
    put_status(1, LEADS, 1);
    assert_int_equal(active(), 1);
}

static void
test_gateway_stays_while_an_endpoint_leads_to_its_cluster(void **state)
{
    unsigned n_redials = 0;

    (void)state;
    put_status(0, LEADS, 1);
    gateway_node_failed(gateway, 0, "closed");
    for (uint64_t end_ms = now_ms + WAIT_MS; now_ms < end_ms; tick()) {
        n_redials += gateway->nodes[1].state == NODE_CONNECTING;
        put_status(0, LINK_TRUSTED, 1);
        cluster++;
        put_status(1, LEADS, 1);
        cluster--;
        assert_null(gateway->choice.active);
    }
    assert_true(n_redials > 10);
}

/* Node 0 leads and stays silent. Node 1 answers each ping. Returns the time
 * until the gateway moves to node 1. stall_ms: for this time, node 1 does not
 * hear from the leader either. */
static uint64_t measure_patience_ms(uint64_t stall_ms)
{
    uint64_t begin_ms = now_ms;

    (void)open_client("GET k\n");
    put_status(0, LEADS, 1);
    put_status(0, LEADS, 1);
    while (gateway->choice.active != &gateway->nodes[1] &&
           now_ms < begin_ms + 60000) {
        tick();
        if (gateway->nodes[1].is_asked) {
            put_status(
                1,
                FOLLOWS |
                    (now_ms < begin_ms + stall_ms ? LINK_LEADER_SILENT : 0),
                1);
        }
    }
    assert_int_equal(active(), 1);
    return now_ms - begin_ms;
}

static void test_gateway_unreachable_leader_is_left(void **state)
{
    (void)state;
    assert_in_range(measure_patience_ms(0), 200, 350);
}

static void test_gateway_stall_of_the_leader_is_ignored(void **state)
{
    (void)state;
    assert_in_range(measure_patience_ms(2000), 2100, 2300);
}

static void test_gateway_leader_with_an_endless_stall_is_left(void **state)
{
    (void)state;
    assert_in_range(measure_patience_ms(60000), 3000, 3300);
}

/* ---- the format ---- */

/* The file has each kind of frame, and is the seed of fuzz_link_down. */
static void test_gateway_golden_frames_are_understood(void **state)
{
    struct caller *c[3];

    (void)state;
    open_golden_clients(c);
    put_status(0, LEADS, 1);
    put_status_with(0, LEADS, 1, "n0:1 n2:1 ");
    assert_int_equal(gateway_get_stats(gateway).n_nodes, 3);
    put_changed("+OK\r\n");
    put_to(c[0], LINK_REPLY, ":1\r\n");
    put_to(c[1], LINK_REPLY, "+subscribed\r\n");
    put_to(c[1], LINK_MESSAGES, "+one\r\n");
    put_to(c[2], LINK_REWRITE, "XREAD BLOCK 0 STREAMS s 5-1\r\n");
    put_status(1, LEADS, 2);
    put_stored(1, 2, "*3\r\n+PONG\r\n:2\r\n+OK\r\n");
    put_changed("+OK\r\n");
    put_to(c[0], LINK_REPLY, "+OK\r\n"); /* of SELECT */
    put_to(c[0], LINK_REPLY, "+info\r\n");
    expect(c[0], ":1\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n"
                 "*3\r\n+info\r\n:2\r\n+OK\r\n");
    put_to(c[1], LINK_REPLY, "+subscribed\r\n");
    put_to(c[1], LINK_MESSAGES, "+two\r\n");
    expect(c[1], "+subscribed\r\n+one\r\n+two\r\n");
    assert_non_null(
        memmem(caller_first(c[2])->args, caller_first(c[2])->size, "5-1", 3));
    put_to(c[2], LINK_CLOSED, "");
    assert_true(caller_is_finished(c[2]));
    golden_check(__FILE__, "link_down-v1", buffer_data(&received),
                 buffer_size(&received));
}

static void test_gateway_golden_extended_frames_are_understood(void **state)
{
    struct caller *c[3];

    (void)state;
    open_golden_clients(c);
    put_status(0, LEADS | LINK_EXTENDED | LINK_TAKES_BATCHES, 1);
    put_changed("+OK\r\n");
    put_to(c[0], LINK_PIECE_DOWN, ":12");
    put_to(c[0], LINK_PIECE_TAKEN, "");
    expect(c[0], "");
    put_to(c[0], LINK_REPLY, "3\r\n");
    expect(c[0], ":123\r\n");
    golden_check(__FILE__, "link_down-v1-extended", buffer_data(&received),
                 buffer_size(&received));
}

/* ---- client-side caching ---- */

#define STALE(key) ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\n" key "\r\n"

static void put_replies(struct caller *c, unsigned n)
{
    for (; n > 0; n--) {
        put_to(c, LINK_REPLY, "+OK\r\n");
    }
    buffer_clear(caller_output(c));
}

static void test_gateway_failover_names_the_cached_keys(void **state)
{
    struct caller *c = open_client(
        "HELLO 3\nCLIENT TRACKING ON OPTIN\nCLIENT CACHING YES\nMULTI\n"
        "PTTL k\nGET k\nEXEC\nGET x\nCLIENT CACHING YES\n");

    (void)state;
    put_status(0, LEADS, 1);
    put_replies(c, 9);
    put_status(1, LEADS, 2);
    expect(c, STALE("k"));
    assert_int_equal(take_requests("CLIENT"), 2);
    put_replies(c, 1);
    put_to(c, LINK_REPLY, "-ERR CLIENT TRACKING is not supported\r\n");
    assert_true(caller_is_finished(c));
}

#define ALL_STALE ">2\r\n$10\r\ninvalidate\r\n_\r\n"

/* A client with these settings sends a write, whose reply node 1 recovers. */
static struct caller *recover_tracked(const char *settings, unsigned n_settings,
                                      const char *requests, const char *reply)
{
    struct caller *c = open_client(settings);

    put_status(0, LEADS, 1);
    put_replies(c, n_settings);
    caller_input(c, bytes_of(requests));
    gateway_check_flush(gateway);
    recover(reply);
    return c;
}

static void test_gateway_recovered_script_invalidates_all(void **state)
{
    (void)state;
    expect(recover_tracked("HELLO 3\nCLIENT TRACKING ON\n", 2,
                           "ONCE t EVAL s 1 k\n", ":1\r\n"),
           ":1\r\n" ALL_STALE STALE("k"));
}

static void test_gateway_recovered_uncached_script_keeps_the_cache(void **state)
{
    (void)state;
    expect(recover_tracked("HELLO 3\nCLIENT TRACKING ON OPTIN\n", 2,
                           "EVAL s 1 k\n", ":1\r\n"),
           ":1\r\n");
}

static void test_gateway_recovered_exec_precedes_its_invalidations(void **state)
{
    (void)state;
    expect(recover_tracked("HELLO 3\nCLIENT TRACKING ON\n", 2,
                           "MULTI\nEVAL s 1 k\nINFO\nEXEC\n",
                           "*2\r\n:1\r\n+PONG\r\n"),
           "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n-UNKNOWN the transaction "
           "was applied, but the reply of this command is lost\r\n" ALL_STALE
               STALE("k"));
}

static void test_gateway_oldest_cached_key_is_evicted(void **state)
{
    struct caller *c =
        open_client("HELLO 3\nCLIENT TRACKING ON\nMGET i j i k\n");

    (void)state;
    put_status(0, LEADS, 1);
    put_replies(c, 2);
    gateway->options.memory_max = UINT64_C(8) * 2 * (TRACKED_KEY_BYTES + 1);
    put_to(c, LINK_REPLY, "+OK\r\n");
    expect(c, "+OK\r\n" STALE("j"));
}

/* ---- REDIRECT ---- */

#define REDIRECTED(keys)                                                       \
    "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n" keys

/* A subscriber with the id 7, and a source that has read k. */
static struct caller *open_source(struct caller **target)
{
    struct caller *source;

    put_status(0, LEADS, 1);
    *target = open_client("CLIENT ID\n");
    put_to(*target, LINK_REPLY, ":7\r\n");
    caller_input(*target, bytes_of("SUBSCRIBE c\n"));
    gateway_check_flush(gateway);
    put_changed("+OK\r\n");
    put_replies(*target, 1);
    source = open_client("CLIENT TRACKING ON REDIRECT 7\nGET k\n");
    put_replies(source, 2);
    assert_ptr_equal(source->redirect.to, *target);
    return source;
}

static void test_gateway_failover_names_cached_keys_to_the_target(void **state)
{
    struct caller *target, *source = open_source(&target);

    (void)state;
    put_status(1, LEADS, 2);
    expect(source, "");
    expect(target, REDIRECTED("*1\r\n$1\r\nk\r\n"));
}

static void test_gateway_slow_target_gets_one_invalidation_of_all(void **state)
{
    static const char all[] = REDIRECTED("$-1\r\n");
    struct caller *target, *source = open_source(&target);
    const struct buffer *output = caller_output(target);
    size_t size;

    (void)state;
    do {
        size = buffer_size(output);
        assert_true(size < 2 * 1024 * 1024);
        put_to(source, LINK_MESSAGES, STALE("k") STALE("j"));
    } while (buffer_size(output) > size);
    assert_true(
        bytes_is(bytes_after(buffer_bytes(output), size - strlen(all)), all));
    buffer_clear(caller_output(target));
    put_to(source, LINK_MESSAGES, STALE("j"));
    expect(target, REDIRECTED("*1\r\n$1\r\nj\r\n"));
}

static void test_gateway_old_node_refuses_redirect_as_unknown_id(void **state)
{
    struct caller *c = open_client("CLIENT TRACKING ON REDIRECT 7\n");

    (void)state;
    put_status(0, LEADS, 1);
    put_to(c, LINK_REPLY,
           "-ERR CLIENT TRACKING does not support REDIRECT; use RESP3 and one "
           "connection\r\n");
    expect(c, "-ERR The client ID you want redirect to does not exist; "
              "REDIRECT needs nodes newer than release 0.6\r\n");
}

/* ---- gathering ---- */

enum { CROWD = 40 };

static bool gathers(uint64_t now_us)
{
    return gateway_gathers(gateway, active(), now_us);
}

/* Let n clients wait together, and answer them. */
static void serve_crowd(struct caller **crowd, unsigned n, const char *request)
{
    put_status(0, LEADS, 1);
    for (unsigned i = 0; i < n; i++) {
        crowd[i] = open_client(request);
    }
    put_changed("+OK\r\n");
    assert_false(gathers(0));
    for (unsigned i = 0; i < n; i++) {
        put_to(crowd[i], LINK_REPLY, "$-1\r\n");
    }
}

/* Returns how many clients send before the requests leave, and answers them. */
static unsigned n_gathered(struct caller **crowd, const char *request,
                           uint64_t gap_us)
{
    unsigned n = 0;

    do {
        caller_input(crowd[n++], bytes_of(request));
        gateway_check_flush(gateway);
    } while (gathers(n * gap_us) && n < CROWD);
    for (unsigned i = 0; i < n; i++) {
        put_to(crowd[i], LINK_REPLY, "$-1\r\n");
    }
    return n;
}

static void test_gateway_requests_of_many_clients_wait_briefly(void **state)
{
    struct caller *crowd[CROWD];

    (void)state;
    serve_crowd(crowd, CROWD, "GETDEL k\n");
    assert_in_range(n_gathered(crowd, "GETDEL k\n", 1), CROWD * 8 / 10,
                    CROWD * 9 / 10);
    assert_int_equal(n_gathered(crowd, "GET k\n", 100), 11); /* for 1 ms */
    (void)open_client("GET k\n");
    assert_true(gathers(0));
    assert_false(gateway_gathers(gateway, 1, 0));
    assert_false(gathers(500)); /* no other has followed */
    for (unsigned i = 0; i < CROWD; i++) {
        (void)n_gathered(crowd, "GET k\n", 1000);
    }
    assert_int_equal(n_gathered(crowd, "GET k\n", 1),
                     1); /* the load has ended */
}

static void
test_gateway_request_does_not_wait_for_unanswered_clients(void **state)
{
    struct caller *crowd[CROWD];

    (void)state;
    serve_crowd(crowd, CROWD, "GETDEL k\n");
    for (unsigned i = 1; i < CROWD; i++) {
        caller_input(crowd[i], bytes_of("GETDEL k\n"));
    }
    gateway_check_flush(gateway);
    assert_false(gathers(0));
    assert_int_equal(n_gathered(crowd, "GET k\n", 1), 1);
}

static void test_gateway_blocked_clients_delay_no_request(void **state)
{
    struct caller *crowd[CROWD];

    (void)state;
    serve_crowd(crowd, CROWD, "BLPOP k 1\n");
    assert_int_equal(n_gathered(crowd, "GET k\n", 1), 1);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_gateway_failover_names_the_cached_keys),
        TEST(test_gateway_recovered_script_invalidates_all),
        TEST(test_gateway_recovered_uncached_script_keeps_the_cache),
        TEST(test_gateway_recovered_exec_precedes_its_invalidations),
        TEST(test_gateway_oldest_cached_key_is_evicted),
        TEST(test_gateway_failover_names_cached_keys_to_the_target),
        TEST(test_gateway_slow_target_gets_one_invalidation_of_all),
        TEST(test_gateway_old_node_refuses_redirect_as_unknown_id),
        TEST(test_gateway_write_without_a_free_slot_waits),
        TEST(test_gateway_refused_session_fails_only_writes),
        TEST(test_gateway_info_in_a_recovered_exec_is_repeated),
        TEST(test_gateway_config_set_in_a_recovered_exec_is_unknown),
        TEST(test_gateway_write_waits_for_a_certain_error),
        TEST(test_gateway_refused_multi_opens_no_transaction),
        TEST(test_gateway_blocked_client_is_read_until_it_closes),
        TEST(test_gateway_blocked_clients_keep_their_order),
        TEST(test_gateway_stop_ends_a_stream_after_its_transaction),
        TEST(test_gateway_write_without_a_leader_fails_in_time),
        TEST(test_gateway_overdue_select_and_watch_succeed),
        TEST(test_gateway_write_after_an_overdue_login_fails),
        TEST(test_gateway_worker_is_closed_only_after_a_long_stall),
        TEST(test_gateway_small_producers_are_refused_before_a_worker),
        TEST(test_gateway_unsent_call_above_the_limit_is_rejected),
        TEST(test_gateway_memory_limit_spares_writes_in_progress),
        TEST(test_gateway_large_transactions_are_restored_in_turn),
        TEST(test_gateway_cluster_with_another_name_is_ignored),
        TEST(test_gateway_unreachable_leader_is_left),
        TEST(test_gateway_stall_of_the_leader_is_ignored),
        TEST(test_gateway_leader_with_an_endless_stall_is_left),
        TEST(test_gateway_its_own_pause_fails_no_request),
        TEST(test_gateway_slow_reader_survives_any_number_of_failovers),
        TEST(test_gateway_overdue_client_is_closed_by_default),
        TEST(test_gateway_retry_of_a_write_in_doubt_is_rejected),
        TEST(test_gateway_write_just_before_a_timeout_is_delayed),
        TEST(test_gateway_busy_client_that_closes_in_an_outage_is_dropped),
        TEST(test_gateway_pop_that_an_old_node_undoes_is_not_pushed),
        TEST(test_gateway_declined_batches_are_tried_less_often),
        TEST(test_gateway_pipe_that_ends_during_a_slow_commit_runs),
        TEST(test_gateway_read_before_a_lost_admin_command_succeeds),
        TEST(test_gateway_silent_node_gets_no_request),
        TEST(test_gateway_unsent_elements_are_pushed_back_or_counted),
        TEST(test_gateway_element_that_awaits_the_socket_is_counted),
        TEST(test_gateway_stays_while_an_endpoint_leads_to_its_cluster),
        TEST(test_gateway_golden_frames_are_understood),
        TEST(test_gateway_golden_extended_frames_are_understood),
        TEST(test_gateway_requests_of_many_clients_wait_briefly),
        TEST(test_gateway_request_does_not_wait_for_unanswered_clients),
        TEST(test_gateway_blocked_clients_delay_no_request),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
