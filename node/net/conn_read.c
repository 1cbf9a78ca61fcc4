/* Reads requests from a socket, submits them to the session, and pauses a
 * client that is over a limit. */
#include "node/net/conn.h"

#include <netinet/tcp.h>
#include <sys/socket.h>

#include "node/net/listen.h"
#include "node/net/run_clock.h"
#include "node/resp/limit.h"
#include "util/number.h"

/* A gateway carries many clients over one connection. The replies to some of
 * them must not stop the reading of the others' requests, or of its pings. */
static bool has_much_output(const struct conn *c)
{
    return conn_waiting_bytes(c) > SESSION_OUTPUT_BYTES &&
           !session_is_gateway(c->session);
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
        if (has_much_output(c) ||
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

void conn_fail(struct conn *c, const char *error)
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
        "held in this node; retry later" LIMIT_SUFFIX_CLIENTS;

    c->server->stats.n_query_refused++;
    c->server->stats.query_bytes -= c->in_counted;
    c->in_counted = 0;
    if (c->anonymous || c->paused || session_is_gateway(c->session) ||
        !resp_discard(&c->parser)) {
        conn_fail(c, error);
        return;
    }
    session_refuse(c->session, error);
    buffer_consume(&c->in,
                   take_requests(c, buffer_data(&c->in), buffer_size(&c->in)));
    release_input(c);
}

void conn_count_input(struct conn *c)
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
    conn_count_input(c);
}

static void take_from_scratch(struct conn *c, const uint8_t *data, size_t size)
{
    size_t done = take_requests(c, data, size);
    size_t wanted;

    if (done == size) {
        if (session_is_gateway(c->session)) {
            conn_count_input(c);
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
    conn_count_input(c);
}

static unsigned io_size(size_t size)
{
    return size < (1U << 30) ? (unsigned)size : 1U << 30;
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
    /* With size 0 the read fails with UV_ENOBUFS, which ends the input. */
    *buf = uv_buf_init((char *)at, at != NULL ? io_size(space) : 0);
}

/* Whether the client has waited for a reply before it ended its input. */
static bool has_given_up(const struct conn *c)
{
    uint64_t quiet_ms;

    if (c->state != CONN_OPEN || session_is_idle(c->session) ||
        session_is_blocked(c->session) || session_is_gateway(c->session)) {
        return false;
    }
    /* The kernel does not time a reset, and TLS ends with data. */
    if (c->is_reset || c->stream.ssl != NULL ||
        !listen_quiet_before_end(&c->stream.tcp, &quiet_ms)) {
        quiet_ms = run_clock_loop_ms(c->server->loop) -
                   number_max(c->read_ms, c->sent_ms);
    }
    return quiet_ms >= CONN_PATIENCE_MS;
}

/* The client has shut down its side, as a pipe into a socket does at its end.
 * Answer its requests before the connection closes. */
static void half_closed(struct conn *c)
{
    c->state = CONN_FINISHING;
    c->read_ms = run_clock_loop_ms(c->server->loop);
    buffer_clear(&c->in);
    conn_count_input(c);
    session_end(c->session);
    conn_output_added(c);
}

static void end_input(struct conn *c)
{
    c->eof = true;
    conn_update_reading(c);
    if (has_given_up(c)) {
        session_give_up(c->session);
    }
    if (!c->paused || session_is_blocked(c->session)) {
        half_closed(c);
    }
}

void conn_reset(struct conn *c)
{
    if (!c->is_reset) {
        c->is_reset = true;
        TAILQ_INSERT_TAIL(&c->server->resets, c, reset_entry);
    }
    if (c->state < CONN_LINGER && !c->eof) {
        end_input(c);
    }
    if (c->state >= CONN_LINGER || c->chunk != NULL ||
        session_finished(c->session) || !session_has_writes(c->session)) {
        conn_close(c);
        return;
    }
    buffer_clear(session_output(c->session));
    session_resume(c->session);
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
        end_input(c);
        return;
    }
    if (n == UV_ENOBUFS &&
        (c->next_read == CONN_READ_DEFERRED || conn_has_sent_too_much(c))) {
        if (c->state == CONN_OPEN && conn_has_sent_too_much(c)) {
            conn_fail(c, "NOAUTH too many bytes without a login");
            conn_count_input(c);
        }
        conn_update_reading(c);
        return;
    }
    if (n < 0) {
        conn_reset(c);
        return;
    }
    if (c->state != CONN_OPEN) {
        return; /* Discarded, see conn.h. */
    }
    s->stats.input_bytes += (uint64_t)n;
    c->answered = false;
    c->read_ms = run_clock_loop_ms(s->loop);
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
        struct conn *c = stream->data;

        ring_batch_read(&c->server->batch, &c->stream);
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
            run_clock_loop_ms(s->loop) - c->progress_ms >= CONN_SWEEP_MS);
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
    if (!c->paused || c->state != CONN_OPEN || !session_ready(c->session) ||
        has_much_output(c)) {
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
