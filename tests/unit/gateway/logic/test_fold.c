/* A transaction that has arrived at once is one call. */
#include "tests/unit/gateway/logic/link_fixture.h"

#define MULTI "*1\r\n$5\r\nMULTI\r\n"
#define INCR "*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n"
#define GET "*2\r\n$3\r\nGET\r\n$1\r\nn\r\n"
#define EXEC "*1\r\n$4\r\nexec\r\n"
#define BEGUN "+OK\r\n+QUEUED\r\n"
#define RESULT "*1\r\n:1\r\n"

static void lead(unsigned node)
{
    put_status(node, LEADS, 1 + node);
}

static void send_text(struct caller *c, const char *requests)
{
    caller_input(c, bytes_of(requests));
    gateway_check_flush(gateway);
}

/* A client whose folded call is on the link. */
static struct caller *open_folded(void)
{
    struct caller *c;

    lead(0);
    c = open_client(MULTI INCR EXEC);
    put_changed("+OK\r\n");
    assert_int_equal(take_requests(FOLDED), 1);
    return c;
}

static void test_fold_transaction_has_one_frame_and_reply(void **state)
{
    struct caller *c = open_folded();

    (void)state;
    assert_int_equal(gateway->stats.n_requests, 3);
    send_text(c, INCR);
    put_to(c, LINK_REPLY, BEGUN RESULT);
    put_to(c, LINK_REPLY, ":2\r\n");
    expect(c, BEGUN RESULT ":2\r\n");
    assert_true(c->settings.has_written);
}

static void test_fold_unusual_transaction_is_not_folded(void **state)
{
    static const char *const cases[] = {
        MULTI INCR,
        MULTI INCR "*1\r\n$4\r\nPING\r\n",
        MULTI INCR EXEC MULTI INCR EXEC,
        MULTI MULTI INCR EXEC,
        MULTI "INCR n\r\n" EXEC,
        MULTI "*0\r\n" EXEC,
        MULTI "*1\r\n$4\r\nINCR\r\n" EXEC,
        MULTI "*1\r\n$4\r\nNONE\r\n" EXEC,
        MULTI "*1\r\n$4\r\nINFO\r\n" EXEC,
        MULTI "*1\r\n$4\r\nQUIT\r\n" EXEC,
        MULTI "*1\r\n$5\r\nRESET\r\n" EXEC,
        MULTI "*1\r\n$7\r\nDISCARD\r\n" EXEC,
        MULTI "*2\r\n$6\r\nSELECT\r\n$1\r\n1\r\n" EXEC,
        MULTI "*2\r\n$4\r\nLPOP\r\n$1\r\nq\r\n" EXEC,
        MULTI "*2\r\n$4\r\nECHO\r\n$99\r\n" EXEC,
        MULTI "*1\r\nx\r\n" EXEC};

    (void)state;
    (void)open_folded();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct caller *c = open_client(cases[i]);

        assert_int_equal(caller_first(c)->role, CALL_MULTI);
    }
    assert_int_equal(gateway->stats.n_folded, 1);
}

static void test_fold_transaction_above_the_limit_is_not_folded(void **state)
{
    (void)state;
    lead(0);
    for (unsigned n = 255; n >= 254; n--) {
        struct buffer text = {0};

        assert_int_equal(gateway->stats.n_folded, 0);
        buffer_printf(&text, MULTI);
        for (unsigned i = 0; i < n; i++) {
            buffer_printf(&text, INCR);
        }
        buffer_printf(&text, EXEC "%c", 0);
        (void)open_client((const char *)buffer_data(&text));
        buffer_close(&text);
    }
    assert_int_equal(gateway->stats.n_folded, 1);
}

static void test_fold_split_transaction_is_not_folded(void **state)
{
    const struct bytes all = bytes_of(MULTI INCR EXEC);

    (void)state;
    (void)open_folded();
    for (size_t i = 1; i < all.size; i++) {
        struct caller *c = open_client("");

        caller_input(c, (struct bytes){all.data, i});
        caller_input(c, bytes_after(all, i));
        gateway_check_flush(gateway);
        assert_int_equal(take_requests("exec"), 1);
    }
    assert_int_equal(gateway->stats.n_folded, 1);
}

/* The node would end the link for the large frame. */
static void test_fold_call_above_the_request_limit_is_unfolded(void **state)
{
    struct caller *c = open_folded();

    (void)state;
    put_to(c, LINK_REPLY, BEGUN RESULT);
    gateway->choice.request_max = 100;
    send_text(c, MULTI INCR EXEC);
    assert_int_equal(gateway->stats.n_folded, 2);
    assert_int_equal(take_requests("exec"), 1);
}

/* The node would join the replies to the watches with those of the call. */
static void test_fold_call_waits_for_its_restored_watches(void **state)
{
    struct caller *c = open_folded();

    (void)state;
    put_to(c, LINK_REPLY, BEGUN RESULT);
    send_text(c, "WATCH n\n");
    put_to(c, LINK_REPLY, "+OK\r\n");
    expect(c, BEGUN RESULT "+OK\r\n");
    send_text(c, MULTI GET EXEC);
    lead(1);
    put_to(c, LINK_REPLY, "+OK\r\n");
    assert_int_equal(take_requests(FOLDED), 0);
    put_to(c, LINK_REPLY, "+OK\r\n");
    assert_int_equal(take_requests(FOLDED), 1);
    put_to(c, LINK_REPLY, BEGUN "*-1\r\n");
    expect(c, BEGUN "*-1\r\n");
}

static void test_fold_transaction_ends_the_watches(void **state)
{
    struct caller *c = open_folded();

    (void)state;
    put_to(c, LINK_REPLY, BEGUN RESULT);
    send_text(c, "WATCH n\n");
    put_to(c, LINK_REPLY, "+OK\r\n");
    send_text(c, MULTI INCR EXEC);
    put_to(c, LINK_REPLY, "-NOPERM\r\n-ERR\r\n-ERR EXEC without MULTI\r\n");
    assert_true(c->settings.is_watching);
    send_text(c, MULTI INCR EXEC);
    put_to(c, LINK_REPLY, BEGUN "*-1\r\n");
    assert_false(c->settings.is_watching);
    assert_int_equal(take_requests(FOLDED), 2);
}

static void test_fold_stored_reply_is_recovered(void **state)
{
    struct caller *c = open_folded();

    (void)state;
    lead(1);
    put_stored(0, 1, RESULT);
    put_changed("+OK\r\n");
    expect(c, BEGUN RESULT);
    assert_int_equal(take_requests("exec"), 0);
}

static void test_fold_lost_transaction_is_repeated_singly(void **state)
{
    struct caller *c = open_folded();

    (void)state;
    lead(1);
    put_changed("+OK\r\n");
    assert_int_equal(take_requests("INCR"), 1);
    put_to(c, LINK_REPLY, "+OK\r\n");
    put_to(c, LINK_REPLY, "+QUEUED\r\n");
    put_to(c, LINK_REPLY, RESULT);
    expect(c, BEGUN RESULT);
}

static void test_fold_call_of_an_ended_session_is_repeated(void **state)
{
    struct caller *c = open_folded();

    (void)state;
    put_to(c, LINK_REPLY, BEGUN);
    put_changed("+OK\r\n");
    expect(c, "");
    assert_int_equal(take_requests(FOLDED), 1);
}

static void test_fold_overdue_call_in_doubt_is_unknown(void **state)
{
    struct caller *c = open_folded();

    (void)state;
    gateway_node_failed(gateway, 0, "closed");
    wait_until(now_ms + 2 * WAIT_MS);
    assert_null(caller_first(c));
    assert_true(bytes_starts(buffer_bytes(caller_output(c)),
                             bytes_of(BEGUN "-UNKNOWN ")));
}

static void test_fold_overdue_unsent_call_fails_in_each_part(void **state)
{
    struct caller *c;
    struct bytes out;

    (void)state;
    lead(0);
    c = open_client(MULTI INCR EXEC);
    gateway_node_failed(gateway, 0, "closed");
    wait_until(now_ms + 2 * WAIT_MS);
    out = buffer_bytes(caller_output(c));
    assert_true(bytes_starts(out, bytes_of("+OK\r\n-CLUSTERDOWN ")));
    assert_true(bytes_starts(bytes_after(out, resp_skip(out, 2)),
                             bytes_of("-CLUSTERDOWN ")));
    assert_int_equal(resp_skip(out, 3), out.size);
    assert_true(list_is_empty(&c->settings.transaction));
    assert_int_equal(gateway->stats.n_folded, 1);
}

static void test_fold_stopping_gateway_answers_the_call(void **state)
{
    struct caller *c = open_folded();

    (void)state;
    gateway_stop(gateway);
    gateway_check_flush(gateway);
    put_to(c, LINK_REPLY, BEGUN RESULT);
    send_text(c, MULTI INCR EXEC);
    expect(c, BEGUN RESULT);
    assert_true(caller_has_ended(c));
    assert_int_equal(gateway->stats.n_folded, 1);
}

static void test_fold_call_with_later_ones_joins_their_batch(void **state)
{
    struct caller *c = open_folded();

    (void)state;
    put_to(c, LINK_REPLY, BEGUN RESULT);
    caller_input(c, bytes_of(MULTI INCR EXEC));
    send_text(c, "GET n\nINCR n\n");
    assert_int_equal(gateway->stats.n_folded, 2);
    assert_int_equal(caller_first(c)->role, CALL_BATCH);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_fold_transaction_has_one_frame_and_reply),
        TEST(test_fold_unusual_transaction_is_not_folded),
        TEST(test_fold_transaction_above_the_limit_is_not_folded),
        TEST(test_fold_split_transaction_is_not_folded),
        TEST(test_fold_call_above_the_request_limit_is_unfolded),
        TEST(test_fold_call_waits_for_its_restored_watches),
        TEST(test_fold_transaction_ends_the_watches),
        TEST(test_fold_stored_reply_is_recovered),
        TEST(test_fold_lost_transaction_is_repeated_singly),
        TEST(test_fold_call_of_an_ended_session_is_repeated),
        TEST(test_fold_overdue_call_in_doubt_is_unknown),
        TEST(test_fold_overdue_unsent_call_fails_in_each_part),
        TEST(test_fold_stopping_gateway_answers_the_call),
        TEST(test_fold_call_with_later_ones_joins_their_batch),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
