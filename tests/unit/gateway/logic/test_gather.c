/* Requests of many clients wait briefly, to be sent together. */
#include "tests/unit/gateway/logic/link_fixture.h"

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

static void test_gateway_lone_client_soon_stops_waiting(void **state)
{
    struct caller *crowd[CROWD];
    unsigned n_delayed = 0;

    (void)state;
    serve_crowd(crowd, CROWD, "GETDEL k\n");
    for (unsigned i = 0; i < CROWD; i++) {
        caller_input(crowd[0], bytes_of("GET k\n"));
        gateway_check_flush(gateway);
        n_delayed += gathers(0);
        assert_false(gathers(GATHER_QUIET_US));
        put_to(crowd[0], LINK_REPLY, "$-1\r\n");
    }
    assert_int_equal(n_delayed, 2);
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
    const struct CMUnitTest tests[] = {
        TEST(test_gateway_requests_of_many_clients_wait_briefly),
        TEST(test_gateway_request_does_not_wait_for_unanswered_clients),
        TEST(test_gateway_lone_client_soon_stops_waiting),
        TEST(test_gateway_blocked_clients_delay_no_request),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
