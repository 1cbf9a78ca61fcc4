/* Writes need a session and a free slot in it. */
#include "tests/unit/gateway/logic/link_fixture.h"

static void test_gateway_write_without_a_free_slot_waits(void **state)
{
    enum { PIPELINE = 1000, HALF = STAMP_SLOTS / 2 };
    struct caller *last = NULL;

    (void)state;
    put_status(0, LEADS, 1);
    for (unsigned i = 0; i <= HALF / PIPELINE; i++) {
        struct caller *c = open_unbatched("");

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
    struct caller *c = open_unbatched("INCR n\nGET n\n");

    (void)state;
    put_status(0, LEADS, 1);
    put_changed("-OOM full\r\n");
    expect(c, "-OOM full\r\n");
    assert_int_equal(take_requests("GET"), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_gateway_write_without_a_free_slot_waits),
        TEST(test_gateway_refused_session_fails_only_writes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
