/*
 * Reads the requests of many clients with one system call, and writes their
 * replies with another (io_uring; see ring.h).
 *
 * Only the common case takes this path: an open connection without TLS, and
 * fewer than CONN_BULK_BYTES. Everything else is left to libuv, as are all
 * connections if the server has no ring.
 *
 * When libuv finds such a socket readable, the server gives libuv no buffer, so
 * libuv does not read. The connection is added to server->readable instead.
 * These sockets are read together when that array is full, and after libuv has
 * handled the last event.
 */
#include "node/net/conn.h"

static bool is_plain(const struct conn *c)
{
    return c->server->ring != NULL && c->state == CONN_OPEN &&
           c->stream.ssl == NULL;
}

/* ---- reading ---- */

/* sends_little: the last read was below CONN_BULK_BYTES. anonymous: the client
 * has not logged in. */
bool conn_reads_in_batch(const struct conn *c)
{
    return is_plain(c) && c->sends_little && !c->anonymous &&
           buffer_size(&c->in) == 0;
}

/* Read all sockets in server->readable. The array may have a connection that
 * was closed in this iteration. That is safe, because libuv runs this check
 * handle before the close callbacks that free connections. */
static void read_batch(uv_check_t *check)
{
    struct server *s = check->data;
    struct ring_transfer transfers[RING_TRANSFERS_MAX];
    unsigned n = 0;

    for (unsigned i = 0; i < s->n_readable; i++) {
        struct conn *c = s->readable[i];

        c->readable = false;
        if (c->reading && conn_reads_in_batch(c)) {
            transfers[n] =
                stream_transfer(&c->stream, s->inputs[n], CONN_BULK_BYTES);
            s->readable[n++] = c;
        }
    }
    s->n_readable = 0;
    uv_check_stop(check);
    ring_run(s->ring, RING_RECEIVE, transfers, n);
    for (unsigned i = 0; i < n; i++) {
        ssize_t result = transfers[i].result;

        if (result != UV_EAGAIN && result != UV_EINTR) {
            conn_received(s->readable[i], s->inputs[i],
                          result == 0 ? UV_EOF : result);
        }
    }
}

void conn_read_in_batch(struct conn *c)
{
    struct server *s = c->server;

    if (c->readable) {
        /* Already listed: with very many events, libuv polls twice in one
         * iteration. */
        return;
    }
    c->readable = true;
    s->readable[s->n_readable++] = c;
    uv_check_start(&s->batch, read_batch);
    if (s->n_readable == RING_TRANSFERS_MAX) {
        read_batch(&s->batch);
    }
}

/* ---- writing ---- */

/* Whether a connection's output can be sent in the batch: conn_flush would have
 * nothing to do but to write that output. It would end a stranded session,
 * whose client must try another node. */
static bool writes_in_batch(const struct conn *c)
{
    const struct buffer *out;

    if (!is_plain(c) || c->chunk != NULL || c->server->finishing ||
        session_is_stranded(c->session) || session_failed(c->session)) {
        return false;
    }
    out = session_output(c->session);
    return !out->failed && buffer_size(out) > 0 &&
           buffer_size(out) < CONN_BULK_BYTES;
}

void conn_write_batch(struct conn *const *conns, unsigned n_conns)
{
    struct ring_transfer transfers[RING_TRANSFERS_MAX];
    struct conn *writers[RING_TRANSFERS_MAX];
    unsigned n = 0;

    for (unsigned i = 0; i < n_conns; i++) {
        if (writes_in_batch(conns[i])) {
            const struct buffer *out = session_output(conns[i]->session);

            transfers[n] = stream_transfer(&conns[i]->stream, buffer_data(out),
                                           buffer_size(out));
            writers[n++] = conns[i];
        }
    }
    if (n == 0) {
        return;
    }
    ring_run(conns[0]->server->ring, RING_SEND, transfers, n);
    /* Account for the sent bytes of all connections before any session resumes,
     * because a session that resumes may affect the other connections. */
    for (unsigned i = 0; i < n; i++) {
        if (transfers[i].result > 0) {
            conn_count_sent(writers[i], (size_t)transfers[i].result);
        }
    }
    for (unsigned i = 0; i < n; i++) {
        if (writers[i]->session != NULL &&
            transfers[i].result == (ssize_t)transfers[i].size) {
            session_resume(writers[i]->session);
        }
    }
}
