/* Limits of the HTTP port, over socket pairs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/net/http.h"

enum { HANG_MS = 60000, PAGE_MS = 10 };

static uv_loop_t loop;
static struct http *http;
static unsigned n_pages;

/* Takes PAGE_MS of processor time, and does not fit into a socket. */
static enum http_status page(void *ctx, const char *path, struct http_page *out)
{
    clock_t end = clock() + PAGE_MS * (CLOCKS_PER_SEC / 1000);
    (void)ctx;
    buffer_printf(&out->body, "%1000000s", path);
    while (clock() < end) {
    }
    n_pages++;
    return HTTP_OK;
}

static void open_port(unsigned timeout_ms, unsigned loop_percent)
{
    const struct http_options options = {page, NULL, timeout_ms, loop_percent};
    n_pages = 0;
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(http_open(&loop, &options, &http, NULL), 0);
}

static int close_port(void **state)
{
    (void)state;
    http_close(http);
    uv_run(&loop, UV_RUN_DEFAULT);
    return uv_loop_close(&loop);
}

static int request(const char *text)
{
    int ends[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    assert_int_equal(write(ends[0], text, strlen(text)), strlen(text));
    http_serve(http, ends[1]);
    return ends[0];
}

/* Send a byte each millisecond until the port ends the connection. */
static void expect_deadline(int fd)
{
    for (unsigned i = 0;
         send(fd, "a", 1, MSG_NOSIGNAL | MSG_DONTWAIT) == 1 || errno == EAGAIN;
         i++) {
        uint64_t now_ms = uv_now(&loop);
        assert_true(i < 1000);
        while (uv_now(&loop) == now_ms) {
            uv_run(&loop, UV_RUN_NOWAIT);
        }
    }
    close(fd);
}

static void test_http_request_sent_slowly_is_closed(void **state)
{
    (void)state;
    open_port(30, 100);
    expect_deadline(request("GET /"));
}

static void test_http_page_not_read_is_closed(void **state)
{
    (void)state;
    open_port(30, 100);
    expect_deadline(request("GET / HTTP/1.0\r\n\r\n"));
}

/* A slow machine only makes the pause longer. */
static void test_http_over_its_share_pauses(void **state)
{
    uint64_t from_ms;
    (void)state;
    open_port(HANG_MS, 4);
    from_ms = uv_now(&loop);
    for (unsigned i = 1; i <= 2; i++) {
        int fd = request("GET / HTTP/1.0\r\n\r\n");
        while (n_pages < i) {
            assert_true(uv_now(&loop) < from_ms + HANG_MS);
            uv_run(&loop, UV_RUN_NOWAIT);
        }
        close(fd);
    }
    assert_true(uv_now(&loop) - from_ms >= 10 * PAGE_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_http_request_sent_slowly_is_closed,
                                  close_port),
        cmocka_unit_test_teardown(test_http_page_not_read_is_closed,
                                  close_port),
        cmocka_unit_test_teardown(test_http_over_its_share_pauses, close_port),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
