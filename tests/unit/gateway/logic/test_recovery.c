/* Stored replies after a failover, and writes that wait for an error. */
#include "tests/unit/gateway/logic/link_fixture.h"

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

/* A client with a cache, and so without batches, has sent these requests. */
static struct caller *open_passing(const char *requests)
{
    struct caller *c = open_client("CLIENT TRACKING ON\nSET a 1\n");

    put(0, (struct link_head){.kind = LINK_OPTIONS, .flags = LINK_STORES_READS},
        bytes_of(""));
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    put_to(c, LINK_REPLY, "+OK\r\n");
    put_changed("+OK\r\n");
    put_to(c, LINK_REPLY, "+OK\r\n");
    expect(c, "+OK\r\n+OK\r\n");
    (void)take_requests("");
    caller_input(c, bytes_of(requests));
    gateway_check_flush(gateway);
    return c;
}

/* Node 1 takes over. It has these replies, in the order of the stamps; NULL:
 * none. */
static void recover_stamps(const struct caller *c, const char *const *replies)
{
    put_status(1, LEADS, 2);
    LIST_FOR_EACH (struct call, call, &c->queue.calls, link) {
        if (call->stamp.sequence != 0 && *replies++ != NULL) {
            put_stored(call->stamp.slot, call->stamp.sequence, replies[-1]);
        }
    }
    put_changed("+OK\r\n");
}

static void test_gateway_read_before_a_write_gets_its_stored_reply(void **state)
{
    struct caller *c =
        open_passing("GET n\nCLIENT CACHING NO\nMULTI\nTTL n\nEXEC\nINCR n\n");

    (void)state;
    assert_int_equal(take_requests("INCR"), 1);
    recover_stamps(
        c, (const char *[]){"*1\r\n$-1\r\n", "*1\r\n:-2\r\n", ":1\r\n"});
    expect(c, "$-1\r\n+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n:-2\r\n:1\r\n");
}

static void test_gateway_read_after_the_last_write_is_repeated(void **state)
{
    struct caller *c = open_passing("INCR n\nGET n\nINCR n\n");

    (void)state;
    recover_stamps(c, (const char *[]){":1\r\n", "*1\r\n$1\r\n1\r\n", NULL});
    expect(c, ":1\r\n");
    put_to(c, LINK_REPLY, "+OK\r\n"); /* CLIENT TRACKING is restored */
    assert_int_equal(take_requests("GET"), 1);
}

static void test_gateway_read_never_sees_a_later_write(void **state)
{
    struct caller *c = open_passing("GET n\nINCR n\n");

    (void)state;
    recover_stamps(c, (const char *[]){NULL, ":1\r\n"});
    expect(c, "-CLUSTERDOWN the reply was lost, and a later write has run; "
              "retry\r\n:1\r\n");
}

static uint64_t n_stamped_reads(const struct caller *c)
{
    uint64_t n = 0;

    LIST_FOR_EACH (struct call, call, &c->queue.calls, link) {
        n += call_is_passed(call);
    }
    return n;
}

static void test_gateway_read_has_a_stamp_only_for_a_write(void **state)
{
    static const struct {
        const char *requests;
        uint8_t status, options;
        unsigned n_stamped;
    } rows[] = {{"GET a\nGET b\nINCR n\n", 0, LINK_STORES_READS, 2},
                {"GET a\nGET b\n", 0, LINK_STORES_READS, 0},
                {"INCR n\nGET a\n", 0, LINK_STORES_READS, 1},
                {"TIME\nINCR n\n", 0, LINK_STORES_READS, 0},
                {"TIME\nGET a\nINCR n\n", 0, LINK_STORES_READS, 0},
                {"GET a\nINCR n\n", 0, 0, 0}, /* a node of 1.3 */
                {"GET a\nINCR n\n", LINK_NEEDS_LOGIN, LINK_STORES_READS, 0}};

    (void)state;
    caller_close(open_passing(""));
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct caller *c;

        put(0,
            (struct link_head){.kind = LINK_OPTIONS, .flags = rows[i].options},
            bytes_of(""));
        put_status(0, LEADS | rows[i].status, 1);
        c = open_unbatched(rows[i].requests);
        if (c->queue.n_sent == 0 || n_stamped_reads(c) != rows[i].n_stamped) {
            fail_msg("row %zu", i);
        }
    }
}

static void test_gateway_reads_leave_half_of_the_slots_to_writes(void **state)
{
    struct caller *c = NULL;

    (void)state;
    caller_close(open_passing(""));
    for (unsigned i = 0; i <= STAMP_SLOTS / 2; i++) {
        c = caller_open(gateway, "", "", NULL);
        batch_note_refusal(c, UINT16_MAX);
        caller_input(
            c, bytes_of(i < STAMP_SLOTS / 2 ? "INCR n\n" : "GET a\nINCR n\n"));
    }
    gateway_check_flush(gateway);
    assert_int_equal(c->queue.n_sent, 1);
    assert_int_equal(n_stamped_reads(c), 0);
}

/* Whether INCR is sent before the request in front of it is answered. */
static bool is_pipelined(const char *request)
{
    struct caller *c = open_client("");

    caller_input(c, bytes_of(request));
    caller_input(c, bytes_of("\nINCR n\n"));
    gateway_check_flush(gateway);
    return take_requests("INCR") == 1;
}

static void test_gateway_write_follows_a_request_with_stored_reply(void **state)
{
    (void)state;
    (void)open_client("SET k v\n");
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    assert_true(is_pipelined("ONCE t SET k v"));
    assert_true(is_pipelined("ONCE t PX 9 EVAL s 0"));
    assert_true(is_pipelined("SCRIPT LOAD s"));
    assert_true(is_pipelined("SCRIPT FLUSH"));
    assert_false(is_pipelined("ONCE t GET k"));
    assert_false(is_pipelined("ONCE t BLPOP k 0"));
    assert_false(is_pipelined("ONCE t SET k v EX x"));
    assert_false(is_pipelined("ONCE t PX 0 SET k v"));
    assert_false(is_pipelined("ONCE t ONCE u SET k v"));
    assert_false(is_pipelined("ONCE t SCRIPT KILL"));
    assert_false(is_pipelined("ONCE t"));
    assert_false(is_pipelined("SCRIPT KILL"));
    assert_false(is_pipelined("SCRIPT LOAD"));
    assert_false(is_pipelined("CHANGES p AFTER 1"));
}

static void test_gateway_pipelined_once_is_recovered_or_repeated(void **state)
{
    struct caller *c = open_client("ONCE t INCR n\nONCE u INCR n\n");

    (void)state;
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    assert_int_equal(take_requests("ONCE"), 2);
    put_status(1, LEADS, 2);
    put_stored(0, 1, ":1\r\n");
    put_changed("+OK\r\n");
    expect(c, ":1\r\n");
    assert_int_equal(take_requests("ONCE"), 1);
}

static void test_gateway_changes_hold_reads_only_with_block(void **state)
{
    (void)state;
    (void)open_client("CHANGES BLOCK AFTER 1\nCHANGES p AFTER 1 BLOCK 0\n"
                      "CHANGES p AFTER 2\n");
    put_status(0, LEADS, 1);
    assert_int_equal(take_requests("CHANGES"), 2);
}

/* Its pipeline is on the link, as one batch. */
static struct caller *open_batch(const char *requests)
{
    struct caller *c = open_client(requests);

    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    assert_int_equal(caller_first(c)->role, CALL_BATCH);
    (void)take_requests("");
    return c;
}

static void test_gateway_select_in_a_recovered_batch_is_restored(void **state)
{
    struct caller *c =
        open_batch("INCR n\nSELECT 1\nINCR n\nSELECT 2\nINCR n\n");

    (void)state;
    put_status(1, LEADS, 2);
    put_stored(0, 1, "*3\r\n:5\r\n+OK\r\n:1\r\n"); /* only a part has run */
    put_changed("+OK\r\n");
    expect(c, ":5\r\n+OK\r\n:1\r\n");
    assert_int_equal(c->settings.db, 1);
    assert_int_equal(take_requests("SELECT"), 1);
}

/* The next requests of the client rely on that database. */
static void test_gateway_select_in_an_unknown_batch_succeeds(void **state)
{
    struct caller *c = open_batch("INCR n\nSELECT 1\nINCR n\n");

    (void)state;
    put_to(c, LINK_REPLY, "-UNKNOWN x\r\n");
    expect(c, "-UNKNOWN x\r\n+OK\r\n-UNKNOWN x\r\n");
    caller_input(c, bytes_of("GET n\n"));
    gateway_check_flush(gateway);
    assert_int_equal(take_requests("SELECT"), 1);
}

static void test_gateway_select_in_an_overdue_batch_succeeds(void **state)
{
    struct caller *c = open_batch("INCR n\nSELECT 1\nINCR n\n");

    (void)state;
    gateway_node_failed(gateway, 0, "closed");
    wait_until(now_ms + 2 * WAIT_MS);
    assert_null(caller_first(c));
    assert_int_equal(gateway->stats.n_unknown, 2);
    assert_int_equal(c->settings.db, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_gateway_info_in_a_recovered_exec_is_repeated),
        TEST(test_gateway_config_set_in_a_recovered_exec_is_unknown),
        TEST(test_gateway_write_waits_for_a_certain_error),
        TEST(test_gateway_read_before_a_write_gets_its_stored_reply),
        TEST(test_gateway_read_after_the_last_write_is_repeated),
        TEST(test_gateway_read_never_sees_a_later_write),
        TEST(test_gateway_read_has_a_stamp_only_for_a_write),
        TEST(test_gateway_reads_leave_half_of_the_slots_to_writes),
        TEST(test_gateway_write_follows_a_request_with_stored_reply),
        TEST(test_gateway_pipelined_once_is_recovered_or_repeated),
        TEST(test_gateway_changes_hold_reads_only_with_block),
        TEST(test_gateway_select_in_a_recovered_batch_is_restored),
        TEST(test_gateway_select_in_an_unknown_batch_succeeds),
        TEST(test_gateway_select_in_an_overdue_batch_succeeds),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
