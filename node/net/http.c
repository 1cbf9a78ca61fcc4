/* libmicrohttpd runs without threads: the loop polls its epoll descriptor. This
 * file accepts the connections, because the library has neither a deadline for
 * a complete request nor a way to replace a connection. */
#include "node/net/http.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <microhttpd.h>

#include "node/net/listen.h"
#include "node/net/run_clock.h"

enum {
    REQUEST_BYTES_MAX = 16 * 1024,
    SHARE_WINDOW_US = 100 * 1000, /* its share may be used at once */
    KEEPALIVE_S = 60
};

struct http {
    struct http_options options;
    struct MHD_Daemon *mhd;
    uv_poll_t listeners[LISTEN_SOCKETS_MAX], events;
    unsigned n_listeners;
    uv_timer_t timer;
    struct listener bound; /* owns the sockets of listeners */
    unsigned n_handles;    /* not closed yet */
    /* The time used so far is within the share from this time on. */
    uint64_t paid_us;
    unsigned n_connections;
    struct {
        int fd; /* the library closes it */
        uint64_t deadline_ms;
    } connections[HTTP_CONNECTIONS_MAX]; /* oldest first */
};

/* ---- requests ---- */

static enum MHD_Result respond(struct MHD_Connection *connection,
                               unsigned status, const struct http_page *page)
{
    const char *const headers[][2] = {
        {"Content-Type", page->type},
        {"Content-Security-Policy", (const char *)buffer_data(&page->policy)},
        {"X-Content-Type-Options", "nosniff"},
        {"Cache-Control", "no-store"},
        {"Allow", "GET, HEAD"},
        {"Connection", "close"},
        {"Access-Control-Allow-Origin", page->is_shared ? "*" : NULL}};
    struct MHD_Response *response = MHD_create_response_from_buffer(
        buffer_size(&page->body), page->body.base, MHD_RESPMEM_MUST_COPY);
    enum MHD_Result result = MHD_YES;

    if (response == NULL) {
        return MHD_NO;
    }
    for (size_t i = 0; i < sizeof headers / sizeof *headers; i++) {
        if (result == MHD_YES && headers[i][1] != NULL) {
            result =
                MHD_add_response_header(response, headers[i][0], headers[i][1]);
        }
    }
    if (result == MHD_YES) {
        result = MHD_queue_response(connection, status, response);
    }
    MHD_destroy_response(response);
    return result;
}

static enum MHD_Result requested(void *ctx, struct MHD_Connection *connection,
                                 const char *path, const char *method,
                                 const char *version, const char *upload,
                                 size_t *upload_size, void **state)
{
    struct http *h = ctx;
    unsigned status = MHD_HTTP_METHOD_NOT_ALLOWED;
    enum MHD_Result result;
    /* The version is that of Prometheus' text format. */
    struct http_page page = {.type =
                                 "text/plain; version=0.0.4; charset=utf-8"};

    (void)version;
    (void)upload;
    (void)upload_size;
    (void)state;
    buffer_init(&page.body);
    buffer_init(&page.policy);
    buffer_printf(&page.policy, "default-src 'none'; base-uri 'none'; "
                                "form-action 'none'; frame-ancestors 'none'");
    if (strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0) {
        status = h->options.page(h->options.ctx, path, &page);
    } else {
        buffer_printf(&page.body, "method not allowed: use GET\n");
    }
    buffer_append(&page.policy, "", 1);
    result = page.body.failed || page.policy.failed
                 ? MHD_NO
                 : respond(connection, status, &page);
    buffer_close(&page.body);
    buffer_close(&page.policy);
    return result;
}

/* ---- connections ---- */

static void remove_connection(struct http *h, unsigned i)
{
    h->n_connections--;
    memmove(&h->connections[i], &h->connections[i + 1],
            (h->n_connections - i) * sizeof *h->connections);
}

/* The library closes the socket when it runs next. */
static void end_oldest(struct http *h)
{
    shutdown(h->connections[0].fd, SHUT_RDWR);
    remove_connection(h, 0);
}

static void notified(void *ctx, struct MHD_Connection *connection, void **state,
                     enum MHD_ConnectionNotificationCode code)
{
    struct http *h = ctx;
    int fd =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)
            ->connect_fd;

    (void)state;
    if (code == MHD_CONNECTION_NOTIFY_STARTED) {
        if (h->n_connections == HTTP_CONNECTIONS_MAX) {
            end_oldest(h);
        }
        h->connections[h->n_connections].fd = fd;
        h->connections[h->n_connections++].deadline_ms =
            run_clock_loop_ms(h->timer.loop) + h->options.timeout_ms;
        return;
    }
    for (unsigned i = 0; i < h->n_connections; i++) {
        if (h->connections[i].fd == fd) {
            remove_connection(h, i);
            break;
        }
    }
}

/* Version 1.0 of the library starts the connection only when it runs next. */
static void add_connection(struct http *h, int fd)
{
    /* Only for limits by address, which are not used. */
    struct sockaddr_in from = {.sin_family = AF_INET};

    /* Closes the socket if it fails. */
    (void)MHD_add_connection(h->mhd, fd, (struct sockaddr *)&from, sizeof from);
}

/* ---- share of the loop ---- */

static void run(struct http *h);

static void readable(uv_poll_t *poll, int status, int events)
{
    (void)status;
    (void)events;
    run(poll->data);
}

static void timer_over(uv_timer_t *timer)
{
    run(timer->data);
}

static void set_polling(uv_poll_t *poll, bool on)
{
    if (poll->data != NULL && on != (uv_is_active((uv_handle_t *)poll) != 0)) {
        (void)(on ? uv_poll_start(poll, UV_READABLE, readable)
                  : uv_poll_stop(poll));
    }
}

/* Processor time: on a busy machine, elapsed time would cause long pauses. */
static uint64_t thread_time_us(void)
{
    struct timespec t = {0, 0};

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

/* Account for used time. Returns how long to pause, in ms. */
static uint64_t charge(struct http *h, uint64_t used_us)
{
    uint64_t now_us = run_clock_loop_ms(h->timer.loop) * 1000;

    if (h->paid_us < now_us) {
        h->paid_us = now_us;
    }
    h->paid_us += used_us * 100 / h->options.loop_percent;
    return h->paid_us > now_us + SHARE_WINDOW_US
               ? (h->paid_us - now_us - SHARE_WINDOW_US) / 1000
               : 0;
}

static void run(struct http *h)
{
    uint64_t from_us = thread_time_us();
    uint64_t now_ms = run_clock_loop_ms(h->timer.loop);
    MHD_UNSIGNED_LONG_LONG library_ms;
    uint64_t pause_ms;

    for (unsigned i = 0; i < h->n_listeners; i++) {
        int fd = accept4(listen_fd(&h->bound, i), NULL, NULL, SOCK_CLOEXEC);

        if (fd >= 0) {
            add_connection(h, fd);
        }
    }
    while (h->n_connections > 0 && h->connections[0].deadline_ms <= now_ms) {
        end_oldest(h);
    }
    (void)MHD_run(h->mhd);
    pause_ms = charge(h, thread_time_us() - from_us);
    for (unsigned i = 0; i < h->n_listeners; i++) {
        set_polling(&h->listeners[i], pause_ms == 0);
    }
    set_polling(&h->events, pause_ms == 0);
    /* The library has no timeouts, so it reports one only for pending work.
     * Not 0 ms: libuv 1.44 would repeat the timer without polling. */
    if (pause_ms > 0 || MHD_get_timeout(h->mhd, &library_ms) == MHD_YES) {
        uv_timer_start(&h->timer, timer_over, pause_ms + 1, 0);
    } else if (h->n_connections > 0) {
        uv_timer_start(&h->timer, timer_over,
                       h->connections[0].deadline_ms - now_ms, 0);
    }
}

void http_serve(struct http *h, int fd)
{
    add_connection(h, fd);
    if (uv_is_active((uv_handle_t *)&h->events)) {
        run(h); /* else after the pause */
    }
}

/* ---- open and close ---- */

int http_open(uv_loop_t *loop, const struct http_options *options,
              struct http **out, struct err_info *info)
{
    struct http *h = calloc(1, sizeof *h);
    const union MHD_DaemonInfo *epoll;

    if (h == NULL) {
        return err_set(info, ERR_NOMEM, "--listen-http: out of memory");
    }
    h->options = *options;
    /* The library also counts connections that end_oldest has ended. */
    h->mhd = MHD_start_daemon(
        MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET, 0, NULL, NULL, requested, h,
        MHD_OPTION_CONNECTION_LIMIT, 2u * HTTP_CONNECTIONS_MAX,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)REQUEST_BYTES_MAX,
        MHD_OPTION_NOTIFY_CONNECTION, notified, h, MHD_OPTION_END);
    if (h->mhd == NULL) {
        goto err_allocated;
    }
    epoll = MHD_get_daemon_info(h->mhd, MHD_DAEMON_INFO_EPOLL_FD);
    if (epoll == NULL || uv_poll_init(loop, &h->events, epoll->epoll_fd) != 0) {
        goto err_started;
    }
    uv_timer_init(loop, &h->timer);
    listen_init(&h->bound, loop, NULL, h);
    h->events.data = h->timer.data = h;
    h->n_handles = 3;
    set_polling(&h->events, true);
    *out = h;
    return 0;

err_started:
    MHD_stop_daemon(h->mhd);
err_allocated:
    free(h);
    return err_set(info, ERR_IO,
                   "--listen-http: cannot start libmicrohttpd; check the limit "
                   "of open files");
}

static void release(void *ctx)
{
    struct http *h = ctx;

    if (--h->n_handles == 0) {
        free(h);
    }
}

static void closed(uv_handle_t *handle)
{
    release(handle->data);
}

int http_listen(struct http *h, const char *address, struct err_info *info)
{
    int rc = listen_start(&h->bound, address, "listen-http", false, info);

    if (rc != 0) {
        return rc;
    }
    for (unsigned i = 0; i < h->bound.n_sockets; i++) {
        /* Connections inherit this: the kernel drops a page that is not read.
         */
        listen_tune(&h->bound.sockets[i], KEEPALIVE_S, h->options.timeout_ms);
        rc = uv_poll_init(h->timer.loop, &h->listeners[i],
                          listen_fd(&h->bound, i));
        if (rc != 0) {
            return err_set(info, ERR_IO,
                           "--listen-http: cannot listen on %s: %s", address,
                           uv_strerror(rc));
        }
        h->listeners[i].data = h;
        h->n_listeners++;
        h->n_handles++;
        set_polling(&h->listeners[i], true);
    }
    return 0;
}

void http_hold(struct http *h, bool is_held)
{
    for (unsigned i = 0; i < h->n_listeners; i++) {
        set_polling(&h->listeners[i], !is_held);
    }
}

void http_close(struct http *h)
{
    for (unsigned i = 0; i < h->n_listeners; i++) {
        uv_close((uv_handle_t *)&h->listeners[i], closed);
    }
    listen_close(&h->bound, release);
    uv_close((uv_handle_t *)&h->events, closed);
    uv_close((uv_handle_t *)&h->timer, closed);
    MHD_stop_daemon(h->mhd);
}
