/* Two TLS streams on a pair of sockets. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>
#include <openssl/ssl.h>

#include "node/net/stream.h"

enum { DATA_BYTES = 1000000, ITERATIONS_MAX = 10000 };

static struct {
    uv_loop_t loop;
    struct tls *tls;
    struct stream from, to;
    int fds[2];
    char sent[DATA_BYTES], received[DATA_BYTES + 1000];
    size_t n_received;
    int error;
    bool is_ready;
} f;

/* Smaller than a record. */
static void alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    (void)handle;
    (void)suggested;
    *buf = uv_buf_init(f.received + f.n_received, 1000);
}

static void received(uv_stream_t *tcp, ssize_t n, const uv_buf_t *buf)
{
    (void)tcp;
    (void)buf;
    assert_int_equal(f.error, 0);
    f.error = n < 0 ? (int)n : 0;
    f.n_received += n > 0 ? (size_t)n : 0;
}

static void ready(struct stream *s)
{
    f.is_ready = s == &f.from;
}

static void end_after_write(uv_write_t *request, int status)
{
    (void)request;
    assert_int_equal(status, 0);
    assert_int_equal(shutdown(f.fds[0], SHUT_WR), 0);
}

static int run_until_error(void)
{
    for (int i = 0; i < ITERATIONS_MAX && f.error == 0; i++) {
        uv_run(&f.loop, UV_RUN_NOWAIT);
    }
    return f.error;
}

static int set_up(void **state)
{
    static const int small = 50000;
    char path[] = "/tmp/concordkv-secret-XXXXXX";
    struct tls_files files = {.secret = path};
    int fd = mkstemp(path);
    SSL *ssl;

    (void)state;
    memset(&f, 0, sizeof f);
    for (size_t i = 0; i < DATA_BYTES; i++) {
        f.sent[i] = (char)('!' + i % 89);
    }
    assert_int_equal(write(fd, f.sent, TLS_SECRET_MIN), TLS_SECRET_MIN);
    close(fd);
    assert_int_equal(tls_open(&files, &f.tls, NULL), 0);
    unlink(path);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, f.fds),
                     0);
    setsockopt(f.fds[0], SOL_SOCKET, SO_SNDBUF, &small, sizeof small);
    uv_loop_init(&f.loop);
    uv_tcp_init(&f.loop, &f.from.tcp);
    uv_tcp_init(&f.loop, &f.to.tcp);
    assert_int_equal(uv_tcp_open(&f.from.tcp, f.fds[0]), 0);
    assert_int_equal(stream_handshake(&f.from, f.tls, ready), 0);
    assert_int_equal(stream_read_start(&f.from, alloc, received), 0);
    ssl = tls_accept(f.tls);
    SSL_set_fd(ssl, f.fds[1]);
    assert_int_equal(SSL_do_handshake(ssl), -1);
    uv_run(&f.loop, UV_RUN_NOWAIT);
    assert_true(f.is_ready);
    assert_int_equal(SSL_do_handshake(ssl), 1);
    assert_int_equal(stream_accept(&f.to, NULL, ssl), 0);
    return stream_read_start(&f.to, alloc, received);
}

static int tear_down(void **state)
{
    (void)state;
    uv_close((uv_handle_t *)&f.from.tcp, NULL);
    uv_close((uv_handle_t *)&f.to.tcp, NULL);
    uv_run(&f.loop, UV_RUN_DEFAULT);
    stream_closed(&f.from);
    stream_closed(&f.to);
    tls_close(f.tls);
    return uv_loop_close(&f.loop);
}

static void send_byte(void)
{
    uv_buf_t buf = uv_buf_init(f.sent, 1);

    assert_int_equal(stream_try_write(&f.from, &buf, 1), 1);
}

static void test_stream_write_to_full_socket_succeeds(void **state)
{
    uv_buf_t parts[] = {{f.sent, 7}, {f.sent + 7, DATA_BYTES - 7}};
    int n = stream_try_write(&f.from, parts, 2);
    uv_buf_t rest = {f.sent + n, DATA_BYTES - (size_t)n};
    uv_write_t request;

    (void)state;
    assert_in_range(n, 1, DATA_BYTES - 1);
    assert_int_equal(stream_try_write(&f.from, &rest, 1), UV_EAGAIN);
    assert_int_equal(stream_write(&f.from, &request, &rest, 1, end_after_write),
                     0);
    assert_int_equal(run_until_error(), UV_EOF);
    assert_int_equal(f.n_received, DATA_BYTES);
    assert_memory_equal(f.received, f.sent, DATA_BYTES);
}

static void test_stream_key_at_its_limit_is_replaced(void **state)
{
    (void)state;
    f.from.n_records = STREAM_KEY_RECORDS - 2;
    send_byte();
    send_byte();
    stream_end(&f.from);
    assert_int_equal(run_until_error(), UV_EOF);
    assert_int_equal(f.n_received, 2);
    assert_int_equal(f.to.n_controls, 2); /* the update and the end */
}

static void test_stream_flood_of_key_updates_is_rejected(void **state)
{
    (void)state;
    for (int i = 0; i < 20; i++) {
        f.from.n_records = STREAM_KEY_RECORDS;
        send_byte();
    }
    assert_int_equal(run_until_error(), UV_EPROTO);
}

static void test_stream_forged_record_is_rejected(void **state)
{
    static const char record[5 + 32] = {0x17, 3, 3, 0, 32};

    (void)state;
    send_byte();
    assert_int_equal(write(f.fds[0], record, 10), 10);
    uv_run(&f.loop, UV_RUN_NOWAIT);
    assert_true(stream_has_partial_input(&f.to));
    assert_int_equal(write(f.fds[0], record + 10, 27), 27);
    assert_int_equal(run_until_error(), UV_EPROTO);
    assert_int_equal(f.n_received, 1);
}

/* The socket holds less than a turn, so the turn begins near its end. */
static void test_stream_busy_socket_leaves_the_loop_after_a_turn(void **state)
{
    uv_buf_t buf = uv_buf_init(f.sent, STREAM_BATCH_BYTES + 1000);
    int space = 4 * STREAM_BATCH_BYTES;

    (void)state;
    setsockopt(f.fds[0], SOL_SOCKET, SO_SNDBUF, &space, sizeof space);
    assert_int_equal(stream_try_write(&f.from, &buf, 1), buf.len);
    f.to.turn_bytes = STREAM_TURN_BYTES - 1;
    uv_run(&f.loop, UV_RUN_NOWAIT);
    assert_in_range(f.n_received, 1, STREAM_BATCH_BYTES);
    uv_run(&f.loop, UV_RUN_NOWAIT);
    assert_int_equal(f.n_received, buf.len);
    assert_int_equal(f.error, 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_stream_write_to_full_socket_succeeds),
        TEST(test_stream_busy_socket_leaves_the_loop_after_a_turn),
        TEST(test_stream_key_at_its_limit_is_replaced),
        TEST(test_stream_flood_of_key_updates_is_rejected),
        TEST(test_stream_forged_record_is_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
