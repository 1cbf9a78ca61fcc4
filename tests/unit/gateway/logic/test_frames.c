/* The frames of a node, compared with the golden files. */
#include "tests/lib/golden.h"
#include "tests/unit/gateway/logic/link_fixture.h"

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
    put_status(0, LEADS, 1);
    put_changed("+OK\r\n");
    put_to(c[0], LINK_PIECE_DOWN, ":12");
    put_to(c[0], LINK_PIECE_TAKEN, "");
    expect(c[0], "");
    put_to(c[0], LINK_REPLY, "3\r\n");
    expect(c[0], ":123\r\n");
    golden_check(__FILE__, "link_down-v1-extended", buffer_data(&received),
                 buffer_size(&received));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_gateway_golden_frames_are_understood),
        TEST(test_gateway_golden_extended_frames_are_understood),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
