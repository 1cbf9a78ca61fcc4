/* The HTTP port with libmicrohttpd, over a socket pair. Whatever a client
 * sends, it gets one page at most, and its connection ends. */
#include <assert.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "node/net/http.h"

#include "tests/fuzz/fuzz.h"

enum { HANG_MS = 60000 };

static uv_loop_t loop;
static struct http *http;
static unsigned n_pages;

static enum http_status page(void *ctx, const char *path, struct http_page *out)
{
    (void)ctx;
    n_pages++;
    buffer_printf(&out->body, "%zu\n", strlen(path));
    return HTTP_OK;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct http_options options = {page, NULL, 100, 100};
    size_t split = size > 0 ? data[size / 2] % size : 0;
    size_t n_read = 0;
    char reply[4096];
    ssize_t n;
    int ends[2];

    if (http == NULL) {
        assert(uv_loop_init(&loop) == 0);
        assert(http_open(&loop, &options, &http, NULL) == 0);
    }
    assert(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends) == 0);
    n_pages = 0;
    http_serve(http, ends[1]);
    (void)send(ends[0], data, split, MSG_NOSIGNAL);
    uv_run(&loop, UV_RUN_NOWAIT);
    (void)send(ends[0], data + split, size - split, MSG_NOSIGNAL);
    uv_run(&loop, UV_RUN_NOWAIT);
    shutdown(ends[0], SHUT_WR);
    for (uint64_t end_ms = uv_now(&loop) + HANG_MS;;) {
        assert(uv_now(&loop) < end_ms && n_read < sizeof reply);
        n = read(ends[0], reply + n_read, sizeof reply - n_read);
        if (n > 0) {
            n_read += (size_t)n;
        } else if (n < 0 && errno == EAGAIN) {
            uv_run(&loop, UV_RUN_NOWAIT);
        } else {
            break;
        }
    }
    assert(n_pages <= 1);
    assert(n_read == 0 || memcmp(reply, "HTTP/1.", 7) == 0);
    close(ends[0]);
    return 0;
}
