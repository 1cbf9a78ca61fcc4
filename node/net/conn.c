#include "node/net/conn.h"

#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <openssl/ssl.h>

#include "node/net/listen.h"
#include "node/net/server_log.h"
#include "node/resp/limit.h"

static void closed(uv_handle_t *handle)
{
    struct conn *c = handle->data;
    struct server *s = c->server;

    free(c->chunk);
    resp_parser_close(&c->parser);
    buffer_close(&c->in);
    stream_closed(&c->stream);
    free(c);
    server_handle_closed(s);
}

void conn_close(struct conn *c)
{
    struct server *s = c->server;

    if (c->state == CONN_CLOSED) {
        return;
    }
    c->state = CONN_CLOSED;
    LIST_REMOVE(c, all);
    conn_set_anonymous(c, false);
    conn_unqueue_upload(c);
    if (c->next_read == CONN_READ_DEFERRED) {
        TAILQ_REMOVE(&s->deferred, c, deferred_entry);
    }
    if (c->dirty) {
        LIST_REMOVE(c, dirty_entry);
    }
    if (c->paused) {
        LIST_REMOVE(c, paused_entry);
        s->stats.n_paused--;
    }
    if (c->session != NULL) {
        session_close(c->session);
        c->session = NULL;
        s->stats.n_clients--;
    }
    if (c->refused) {
        s->n_refused_here--;
    }
    s->stats.query_bytes -= c->in_counted;
    uv_close((uv_handle_t *)&c->stream.tcp, closed);
}

/* ---- writing ---- */

/* All output is in the socket. conn_check_time closes the connection if the
 * client does not. */
static void linger(struct conn *c)
{
    uv_os_fd_t fd;

    c->state = CONN_LINGER;
    c->progress_ms = uv_now(c->server->loop);
    buffer_clear(&c->in);
    stream_end(&c->stream);
    if (uv_fileno((const uv_handle_t *)&c->stream.tcp, &fd) != 0 ||
        shutdown(fd, SHUT_WR) != 0) {
        conn_close(c);
        return;
    }
    conn_update_reading(c);
}

size_t conn_waiting_bytes(const struct conn *c)
{
    return c->session == NULL
               ? 0
               : c->chunk_size + buffer_size(session_output(c->session));
}

size_t conn_reply_memory(const struct conn *c)
{
    return c->session == NULL ? 0
                              : c->chunk_size + session_output(c->session)->end;
}

static void written(uv_write_t *req, int status)
{
    struct conn *c = req->data;

    if (c->state == CONN_CLOSED) {
        return;
    }
    free(c->chunk);
    c->chunk = NULL;
    c->server->stats.output_bytes += c->chunk_size;
    c->chunk_size = 0;
    if (status != 0) {
        conn_close(c);
        return;
    }
    c->progress_ms = uv_now(c->server->loop);
    conn_flush(c);
    conn_update_reading(c);
}

/* The socket buffer is full, or this iteration of the loop has written enough:
 * write a copy asynchronously, because the session may move its buffer before
 * the write completes. */
static void write_later(struct conn *c, struct buffer *out)
{
    size_t size = buffer_size(out);
    uv_buf_t buf;

    if (size > CONN_CHUNK_BYTES) {
        size = CONN_CHUNK_BYTES;
    }
    c->chunk = malloc(size);
    if (c->chunk == NULL) {
        conn_close(c);
        return;
    }
    memcpy(c->chunk, buffer_data(out), size);
    c->chunk_size = size;
    buffer_consume(out, size);
    c->answered = true;
    buf = uv_buf_init((char *)c->chunk, (unsigned)size);
    c->write.data = c;
    if (stream_write(&c->stream, &c->write, &buf, 1, written) != 0) {
        conn_close(c);
        return;
    }
    conn_update_reading(c);
}

static unsigned io_size(size_t size)
{
    return size < (1U << 30) ? (unsigned)size : 1U << 30;
}

/* At shutdown, end the session of a client that has sent nothing more. The
 * replies to its last requests and the end of the connection share a packet, so
 * a client that checks its connection before the next request loses none. If
 * some were sent before, the next request may be on its way: wait for it. */
static void end_if_idle(struct conn *c)
{
    bool replies = buffer_size(session_output(c->session)) > 0 &&
                   buffer_size(&c->in) == 0 && !c->answered &&
                   !stream_has_partial_input(&c->stream);
    int unread = 0, on = 1;
    uv_os_fd_t fd;

    if (session_is_idle(c->session) &&
        (replies || uv_now(c->server->loop) - c->read_ms > CONN_REST_MS) &&
        uv_fileno((const uv_handle_t *)&c->stream.tcp, &fd) == 0 &&
        ioctl(fd, FIONREAD, &unread) == 0 && unread == 0) {
        setsockopt(fd, IPPROTO_TCP, TCP_CORK, &on, sizeof on);
        session_end(c->session);
    }
}

/* Answer the requests that were begun, discard the others, and close. As at
 * shutdown, the last reply and the end share a packet. */
static void end_stranded(struct conn *c)
{
    int on = session_is_idle(c->session);
    uv_os_fd_t fd;

    if (uv_fileno((const uv_handle_t *)&c->stream.tcp, &fd) == 0) {
        setsockopt(fd, IPPROTO_TCP, TCP_CORK, &on, sizeof on);
    }
    c->state = CONN_FINISHING;
    session_end(c->session);
    conn_update_reading(c);
}

void conn_count_sent(struct conn *c, size_t n)
{
    buffer_consume(session_output(c->session), n);
    c->answered = true;
    c->server->stats.output_bytes += n;
    c->progress_ms = uv_now(c->server->loop);
}

void conn_flush(struct conn *c)
{
    struct buffer *out;
    size_t done = 0;

    if (c->session != NULL && c->state == CONN_OPEN &&
        session_is_stranded(c->session)) {
        end_stranded(c);
    }
    if (c->session == NULL || c->state >= CONN_LINGER) {
        return;
    }
    if (session_failed(c->session)) {
        conn_close(c); /* Even if replies are pending. */
        return;
    }
    if (c->chunk != NULL) {
        return;
    }
    out = session_output(c->session);
    if (out->failed) {
        conn_close(c); /* A reply is incomplete, so no other can follow. */
        return;
    }
    if (c->server->finishing && c->state == CONN_OPEN) {
        end_if_idle(c);
    }
    while (buffer_size(out) > 0) {
        uv_buf_t buf;
        int n;

        buf.base = (char *)(uintptr_t)buffer_data(out);
        buf.len = buffer_size(out) < CONN_TURN_BYTES ? buffer_size(out)
                                                     : CONN_TURN_BYTES;
        n = done < CONN_TURN_BYTES ? stream_try_write(&c->stream, &buf, 1)
                                   : UV_EAGAIN;
        if (n == UV_EAGAIN) {
            write_later(c, out);
            return;
        }
        if (n < 0) {
            conn_close(c);
            return;
        }
        conn_count_sent(c, (size_t)n);
        done += (size_t)n;
        if (buffer_size(out) == 0) {
            session_resume(c->session); /* It may have more output. */
        }
    }
    buffer_clear(out);
    if (!session_finished(c->session)) {
        return;
    }
    if (c->eof) {
        stream_end(&c->stream);
        conn_close(c); /* No unread input can cause a reset. */
    } else {
        linger(c);
    }
}

static void output_added(void *ctx)
{
    struct conn *c = ctx;

    if (!c->dirty && c->state != CONN_CLOSED) {
        c->dirty = true;
        LIST_INSERT_HEAD(&c->server->dirty, c, dirty_entry);
    }
}

/* ---- reading ---- */

/* The replies to some clients of a gateway must not stop the others, or hide
 * its signs of life. */
static bool may_read(const struct conn *c)
{
    return session_ready(c->session) &&
           (conn_waiting_bytes(c) <= SESSION_OUTPUT_BYTES ||
            session_is_gateway(c->session));
}

void conn_pause(struct conn *c)
{
    if (!c->paused) {
        c->paused = true;
        LIST_INSERT_HEAD(&c->server->paused, c, paused_entry);
        c->server->stats.n_paused++;
    }
    conn_update_reading(c);
}

/* Submit the complete requests at the start of data to the session, until a
 * limit is reached. Returns the number of bytes consumed. */
static size_t submit_requests(struct conn *c, const uint8_t *data, size_t size)
{
    const struct bytes *argv;
    enum resp_status status;
    size_t done = 0;
    uint32_t argc;
    size_t used;

    while (done < size && c->state == CONN_OPEN && !c->paused) {
        status = resp_parse(&c->parser, data + done, size - done, &used, &argc,
                            &argv);
        if (status == RESP_MORE) {
            return done;
        }
        if (status == RESP_REFUSED) {
            session_refuse(c->session, c->parser.error);
            continue;
        }
        /* A login by certificate may raise the limits of the parser. */
        if (status == RESP_ERROR && c->anonymous &&
            !session_admit(c->session, 0, 0, NULL)) {
            resp_parser_close(&c->parser);
            resp_parser_init(&c->parser, &resp_login_limits);
            conn_pause(c);
            return done;
        }
        if (status == RESP_ERROR) {
            c->server->stats.n_protocol_errors++;
            c->state = CONN_FINISHING;
            session_fail(c->session, c->parser.error);
            return size;
        }
        if (c->anonymous && ++c->n_login_requests > CONN_LOGIN_REQUESTS_MAX) {
            c->state = CONN_FINISHING;
            session_fail(c->session,
                         "NOAUTH too many requests without a login");
            return size;
        }
        if (argc > 0 && !session_admit(c->session, used, argc, argv)) {
            conn_pause(c); /* parsed again when the session is ready */
            return done;
        }
        if (argc > 0 && !session_submit(c->session, argc, argv)) {
            conn_pause(c);
        }
        done += used;
        conn_set_anonymous(c, !session_is_authenticated(c->session));
        if (session_finished(c->session)) {
            c->state = CONN_FINISHING;
            return size;
        }
        /* Input that was read ahead continues after the next flush. */
        if (!may_read(c) ||
            (done >= CONN_TURN_BYTES && size - done > CONN_TURN_BYTES)) {
            conn_pause(c);
        }
    }
    return c->state == CONN_OPEN ? done : size;
}

static size_t take_requests(struct conn *c, const uint8_t *data, size_t size)
{
    struct service *service = c->server->service;
    size_t done;

    if (!c->anonymous && c->server->options.request_bytes_max > 0) {
        c->parser.limits.request_max = c->server->options.request_bytes_max;
    }
    service_hold(service);
    done = submit_requests(c, data, size);
    resp_release(&c->parser);
    service_release(service);
    return done;
}

/* End the session with an error after all earlier replies. */
static void fail(struct conn *c, const char *error)
{
    c->state = CONN_FINISHING;
    buffer_clear(&c->in);
    resp_parser_close(&c->parser);
    session_fail(c->session, error);
}

/* Free the memory of consumed input, if it is most of a large buffer. */
static void release_input(struct conn *c)
{
    if (buffer_size(&c->in) == 0) {
        buffer_clear(&c->in);
    } else if (c->in.start >= CONN_RELEASE_BYTES &&
               buffer_size(&c->in) <= CONN_SCRATCH_BYTES) {
        buffer_shrink(&c->in);
    }
}

/* Refuse the unfinished request. A pipeline that was read ahead ends its
 * session, because each of its requests would need a reply. */
static void drop_input(struct conn *c)
{
    static const char error[] =
        "ERR too many bytes of incomplete commands are "
        "held in this node; retry later" LIMIT_MARK_CLIENTS;

    c->server->stats.n_query_refused++;
    c->server->stats.query_bytes -= c->in_counted;
    c->in_counted = 0;
    if (c->anonymous || c->paused || session_is_gateway(c->session) ||
        !resp_discard(&c->parser)) {
        fail(c, error);
        return;
    }
    session_refuse(c->session, error);
    buffer_consume(&c->in,
                   take_requests(c, buffer_data(&c->in), buffer_size(&c->in)));
    release_input(c);
}

/* Update the total size of buffered input, with the memory of its parser. Drop
 * input while that exceeds the limit. */
static void count_in(struct conn *c)
{
    struct server *s = c->server;
    size_t size = buffer_size(&c->in);

    size += size > 0 ? resp_memory(&c->parser) : 0;
    size += c->state == CONN_OPEN ? session_input_bytes(c->session) : 0;
    s->stats.query_bytes += size - c->in_counted;
    c->in_counted = size;
    while ((c = conn_find_excess_input(s)) != NULL) {
        drop_input(c);
    }
}

static void take_from_in(struct conn *c)
{
    service_expect_input(c->server->service, buffer_size(&c->in));
    buffer_consume(&c->in,
                   take_requests(c, buffer_data(&c->in), buffer_size(&c->in)));
    release_input(c);
    count_in(c);
}

static void take_from_scratch(struct conn *c, const uint8_t *data, size_t size)
{
    size_t done = take_requests(c, data, size);
    size_t wanted;

    if (done == size) {
        if (session_is_gateway(c->session)) {
            count_in(c);
        }
        return;
    }
    /* Reserve space for the complete request if its size is known. */
    wanted = resp_wanted(&c->parser);
    if (wanted > size - done) {
        buffer_reserve(&c->in, wanted);
    }
    buffer_append(&c->in, data + done, size - done);
    if (c->in.failed) {
        conn_close(c);
        return;
    }
    count_in(c);
}

static void read_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    struct conn *c = handle->data;
    struct server *s = c->server;
    size_t have = buffer_size(&c->in);
    size_t space =
        c->anonymous ? STREAM_LIMITED_READ_BYTES : CONN_SCRATCH_BYTES;
    size_t wanted;
    uint8_t *at;

    (void)suggested;
    if (have == 0 || c->state != CONN_OPEN) {
        space = conn_reads_in_batch(c) ? 0 : space;
        *buf = uv_buf_init((char *)s->scratch, (unsigned)space);
        return;
    }
    wanted = resp_wanted(&c->parser);
    if (wanted > have && wanted - have > space) {
        space = wanted - have;
    }
    at = buffer_reserve(&c->in, space);
    if (space > CONN_SCRATCH_BYTES && conn_must_queue_upload(c)) {
        space = CONN_SCRATCH_BYTES;
    }
    /* With size 0 the read fails with UV_ENOBUFS, which closes c. */
    *buf = uv_buf_init((char *)at, at != NULL ? io_size(space) : 0);
}

/* The client has shut down its side, as a pipe into a socket does at its end.
 * Answer its requests before the connection closes. */
static void half_closed(struct conn *c)
{
    c->state = CONN_FINISHING;
    c->read_ms = uv_now(c->server->loop);
    buffer_clear(&c->in);
    count_in(c);
    session_end(c->session);
    output_added(c);
}

/* A client writes each TLS record separately. If it uses Nagle's algorithm, the
 * rest of its request would wait 40 ms for a delayed acknowledgement. */
static void acknowledge_now(struct conn *c)
{
    uv_os_fd_t fd;
    int on = 1;

    if (uv_fileno((const uv_handle_t *)&c->stream.tcp, &fd) == 0) {
        setsockopt(fd, IPPROTO_TCP, TCP_QUICKACK, &on, sizeof on);
    }
}

void conn_received(struct conn *c, const uint8_t *data, ssize_t n)
{
    struct server *s = c->server;

    if (n == 0 || c->state == CONN_CLOSED) {
        return;
    }
    if (n == UV_EOF && c->state < CONN_LINGER) {
        c->eof = true;
        conn_update_reading(c);
        if (!c->paused || session_is_blocked(c->session)) {
            half_closed(c);
        }
        return;
    }
    if (n == UV_ENOBUFS &&
        (c->next_read == CONN_READ_DEFERRED || conn_has_sent_too_much(c))) {
        if (c->state == CONN_OPEN && conn_has_sent_too_much(c)) {
            fail(c, "NOAUTH too many bytes without a login");
            count_in(c);
        }
        conn_update_reading(c);
        return;
    }
    if (n < 0) {
        conn_close(c);
        return;
    }
    if (c->state != CONN_OPEN) {
        return; /* Discarded, see conn.h. */
    }
    s->stats.input_bytes += (uint64_t)n;
    c->answered = false;
    c->read_ms = uv_now(s->loop);
    c->sends_little = n < CONN_BULK_BYTES;
    if (buffer_size(&c->in) == 0) {
        take_from_scratch(c, data, (size_t)n);
    } else {
        bool was_small = buffer_size(&c->in) < REPLICA_STALL_BYTES;

        buffer_commit(&c->in, (size_t)n);
        take_from_in(c);
        /* The followers must hear of a large request before its end arrives. */
        if (was_small && c->state == CONN_OPEN &&
            buffer_size(&c->in) >= REPLICA_STALL_BYTES) {
            conn_defer_read(c);
        }
    }
    conn_count_read(c, (size_t)n);
    conn_queue_upload(c, (size_t)n);
    if (c->stream.ssl != NULL && buffer_size(&c->in) > 0) {
        acknowledge_now(c);
    }
    conn_update_reading(c);
}

static void read_done(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    if (n == UV_ENOBUFS && conn_reads_in_batch(stream->data)) {
        conn_read_in_batch(stream->data);
    } else {
        conn_received(stream->data, (const uint8_t *)buf->base, n);
    }
}

/* Whether to read requests that cannot be executed yet. A client that sends a
 * complete pipeline before it reads the first reply would otherwise block. A
 * client that reads its replies is only slowed down. The end of the input of a
 * blocked client is seen only by reading. */
static bool may_read_ahead(const struct conn *c)
{
    const struct server *s = c->server;

    return (c->chunk != NULL || session_is_blocked(c->session)) &&
           !c->anonymous &&
           s->stats.query_bytes < s->options.read_ahead_bytes &&
           (buffer_size(&c->in) < CONN_AHEAD_BYTES ||
            uv_now(s->loop) - c->progress_ms >= CONN_SWEEP_MS);
}

void conn_update_reading(struct conn *c)
{
    bool reading = c->state != CONN_CLOSED && !c->eof &&
                   c->next_read != CONN_READ_DEFERRED &&
                   !conn_awaits_upload_turn(c) &&
                   (c->state == CONN_OPEN || !conn_has_sent_too_much(c)) &&
                   (!c->paused || c->state != CONN_OPEN || may_read_ahead(c));

    if (reading == c->reading || c->state == CONN_CLOSED) {
        return;
    }
    c->reading = reading;
    if (!reading) {
        uv_read_stop((uv_stream_t *)&c->stream.tcp);
    } else if (stream_read_start(&c->stream, read_alloc, read_done) != 0) {
        conn_close(c);
    }
}

void conn_resume(struct conn *c)
{
    if (c->paused && c->state == CONN_OPEN && session_is_blocked(c->session)) {
        (c->eof ? half_closed : conn_update_reading)(c);
    }
    if (!c->paused || c->state != CONN_OPEN || !may_read(c)) {
        return;
    }
    c->paused = false;
    LIST_REMOVE(c, paused_entry);
    c->server->stats.n_paused--;
    conn_set_anonymous(c, !session_is_authenticated(c->session));
    if (buffer_size(&c->in) > 0) {
        c->server->resumed = true;
        take_from_in(c);
    }
    if (c->eof && !c->paused && c->state == CONN_OPEN) {
        half_closed(c);
    }
    conn_update_reading(c);
}

/* ---- opening and closing ---- */

static void refuse(struct conn *c)
{
    static const char text[] = "-ERR max number of clients reached\r\n";
    uv_buf_t buf = uv_buf_init((char *)(uintptr_t)text, sizeof text - 1);

    c->server->stats.n_refused++;
    /* A new socket has space for this message; otherwise it is lost. */
    stream_try_write(&c->stream, &buf, 1);
    if (c->server->n_refused_here >= CONN_REFUSED_MAX) {
        conn_close(c); /* The message may be lost. */
        return;
    }
    c->refused = true;
    c->stream.may_read = conn_may_read_before_login;
    c->server->n_refused_here++;
    linger(c);
}

/* own: the local address of a connection. */
static bool is_external(const struct server *s, const char *own)
{
    const char *port = strrchr(own, ':');

    return port != NULL && strcmp(port + 1, s->external.port) == 0;
}

void conn_accept(struct server *s, SSL *ssl)
{
    struct conn *c = calloc(1, sizeof *c);
    char name[LISTEN_NAME_MAX], own[LISTEN_NAME_MAX], user[TLS_NAME_MAX];

    if (c == NULL) {
        SSL_free(ssl);
        return;
    }
    c->server = s;
    c->read_ms = uv_now(s->loop);
    c->progress_ms = c->read_ms;
    resp_parser_init(&c->parser, &resp_client_limits);
    buffer_init(&c->in);
    uv_tcp_init(s->loop, &c->stream.tcp);
    c->stream.tcp.data = c;
    s->n_handles++;
    LIST_INSERT_HEAD(&s->all, c, all);
    if (stream_accept(&c->stream, s->listener.ready, ssl) != 0) {
        conn_close(c);
        return;
    }
    listen_tune(&c->stream.tcp, 60, 0);
    conn_close_anonymous(s);
    if (s->stats.n_clients >= s->options.max_clients) {
        refuse(c);
        return;
    }
    if (session_open(s->service, output_added, c, &c->session) != 0) {
        c->session = NULL;
        conn_close(c);
        return;
    }
    s->stats.n_clients++;
    listen_peer_name(&c->stream.tcp, name);
    listen_own_name(&c->stream.tcp, own);
    session_set_address(c->session, name, own);
    if (is_external(s, own)) {
        session_set_external(c->session);
    }
    if (ssl != NULL && tls_client_name(ssl, user)) {
        session_login_certificate(c->session, user);
    }
    conn_set_anonymous(c, !session_is_authenticated(c->session));
    conn_update_reading(c);
}

void conn_evict(struct conn *c)
{
    char name[LISTEN_NAME_MAX];

    listen_peer_name(&c->stream.tcp, name);
    server_log_event(EVENT_WARN, "client_too_slow address=%s waiting_bytes=%zu",
                     name, conn_waiting_bytes(c));
    conn_close(c);
}

void conn_check_time(struct conn *c, uint64_t now_ms)
{
    const struct server_options *o = &c->server->options;
    uint64_t stall_ms = o->stall_timeout_ms;

    if (service_buffers(c->server->service).is_short_of_memory &&
        stall_ms > CONN_SHORT_STALL_MS) {
        stall_ms = CONN_SHORT_STALL_MS;
    }
    if (c->state == CONN_LINGER) {
        if (now_ms - c->progress_ms > CONN_LINGER_MS) {
            conn_close(c);
        }
        return;
    }
    if (c->chunk == NULL) {
        c->progress_ms = now_ms;
    } else if (now_ms - c->progress_ms > (session_has_write_reply(c->session)
                                              ? o->stall_timeout_ms
                                              : stall_ms)) {
        service_count_eviction(c->server->service);
        c->server->stats.n_slow++;
        conn_evict(c);
        return;
    }
    if (session_is_blocked(c->session) || conn_awaits_upload_turn(c)) {
        c->read_ms = now_ms; /* It is not idle. */
    }
    conn_update_reading(c);
    if (c->eof && !c->paused && c->chunk == NULL &&
        now_ms - c->read_ms > o->stall_timeout_ms) {
        conn_close(c); /* Only a write would detect a lost client. */
        return;
    }
    if (c->state == CONN_OPEN && !c->paused && buffer_size(&c->in) > 0 &&
        now_ms - c->read_ms > stall_ms) {
        c->server->stats.n_partial++;
        fail(c, "ERR command incomplete for too long; see "
                "--client-stall-timeout-ms");
        count_in(c);
        return;
    }
    if (o->idle_timeout_ms > 0 && !c->paused && c->chunk == NULL &&
        !session_is_subscriber(c->session) &&
        now_ms - c->read_ms > o->idle_timeout_ms) {
        conn_close(c);
    }
}
