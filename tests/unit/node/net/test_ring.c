/* Transfers on several sockets with one system call. Exit code 77: the kernel
 * forbids io_uring. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/net/ring.h"

enum { N = RING_TRANSFERS_MAX, NEAR = 0, FAR = 1 };

static struct ring *ring;
static int pairs[N][2]; /* blocking sockets */
static uint8_t bytes[N];
static struct ring_transfer transfers[N]; /* one byte on each near end */

static int open_pairs(void **state)
{
    (void)state;
    for (unsigned i = 0; i < N; i++) {
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pairs[i]), 0);
        bytes[i] = (uint8_t)i;
        transfers[i] = (struct ring_transfer){pairs[i][NEAR], &bytes[i], 1, 99};
    }
    return 0;
}

static int close_pairs(void **state)
{
    (void)state;
    for (unsigned i = 0; i < N; i++) {
        close(pairs[i][NEAR]);
        close(pairs[i][FAR]);
    }
    return 0;
}

static void test_ring_any_number_of_transfers_succeeds(void **state)
{
    (void)state;
    for (unsigned n = 0; n <= N; n++) {
        ring_run(ring, RING_SEND, transfers, n);
        for (unsigned i = 0; i < n; i++) {
            assert_int_equal(transfers[i].result, 1);
            transfers[i].fd = pairs[i][FAR];
        }
        memset(bytes, 0xff, n);
        ring_run(ring, RING_RECEIVE, transfers, n);
        for (unsigned i = 0; i < n; i++) {
            assert_int_equal(transfers[i].result, 1);
            assert_int_equal(bytes[i], i);
            transfers[i].fd = pairs[i][NEAR];
        }
    }
}

static void test_ring_empty_or_ended_socket_is_reported(void **state)
{
    (void)state;
    assert_int_equal(shutdown(pairs[1][FAR], SHUT_WR), 0);
    assert_int_equal(write(pairs[2][FAR], "x", 1), 1);
    ring_run(ring, RING_RECEIVE, transfers, 3);
    assert_int_equal(transfers[0].result, -EAGAIN);
    assert_int_equal(transfers[1].result, 0);
    assert_int_equal(transfers[2].result, 1);

    /* No request has remained in the kernel that could take later bytes. */
    assert_int_equal(write(pairs[0][FAR], "y", 1), 1);
    ring_run(ring, RING_RECEIVE, transfers, 1);
    assert_int_equal(transfers[0].result, 1);
    assert_int_equal(bytes[0], 'y');
}

static void test_ring_full_or_broken_socket_is_reported(void **state)
{
    static uint8_t large[16 * 1024 * 1024];
    (void)state;
    transfers[0].data = large;
    transfers[0].size = sizeof large;
    assert_int_equal(shutdown(pairs[1][FAR], SHUT_RD), 0);
    ring_run(ring, RING_SEND, transfers, 3);
    assert_in_range(transfers[0].result, 1, sizeof large - 1);
    assert_int_equal(transfers[1].result, -EPIPE); /* and no signal */
    assert_int_equal(transfers[2].result, 1);
    ring_run(ring, RING_SEND, transfers, 3);
    assert_int_equal(transfers[0].result, -EAGAIN);
}

static void test_ring_refusal_of_the_kernel_is_reported(void **state)
{
    struct rlimit before, none;
    struct ring *other;
    (void)state;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    none = (struct rlimit){0, before.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
    other = ring_open();
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    assert_null(other);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, open_pairs, close_pairs)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_ring_any_number_of_transfers_succeeds),
        TEST(test_ring_empty_or_ended_socket_is_reported),
        TEST(test_ring_full_or_broken_socket_is_reported),
        TEST(test_ring_refusal_of_the_kernel_is_reported),
    };
    int n_failed;

    ring = ring_open();
    if (ring == NULL) {
        return 77;
    }
    n_failed = cmocka_run_group_tests(tests, NULL, NULL);
    ring_close(ring);
    return n_failed;
}
