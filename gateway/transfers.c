/* Reads or writes many clients with one system call of io_uring
 * (node/net/ring.h). Clients with TLS or much data are left to libuv, as are
 * all if there is no ring.
 *
 * A client's outlet is its socket with the pending write, and its caller is its
 * state in the gateway's logic (daemon.h). */
#include "gateway/daemon.h"

#include <assert.h>

void transfers_open(struct daemon *d)
{
    d->transfers.ring = d->options->io_uring ? ring_open() : NULL;
    uv_check_init(&d->loop, &d->transfers.check);
    d->transfers.check.data = &d->transfers;
}

void transfers_close(struct daemon *d)
{
    uv_close((uv_handle_t *)&d->transfers.check, NULL);
    ring_close(d->transfers.ring);
    d->transfers.ring = NULL;
}

static bool is_plain(const struct client *c)
{
    return c->daemon->transfers.ring != NULL && c->outlet.stream.ssl == NULL &&
           !uv_is_closing((const uv_handle_t *)&c->outlet.stream.tcp);
}

bool transfers_may_read(const struct client *c)
{
    return c->sends_little && c->is_reading && is_plain(c);
}

/* A listed client may be closed, but libuv runs this before the callback that
 * frees it. */
static void read_listed(uv_check_t *check)
{
    struct transfers *t = check->data;
    struct ring_transfer reads[RING_TRANSFERS_MAX];
    unsigned n = 0;

    for (unsigned i = 0; i < t->n_readable; i++) {
        struct client *c = t->readable[i];

        c->is_listed = false;
        if (transfers_may_read(c)) {
            reads[n] = stream_transfer(&c->outlet.stream, t->inputs[n],
                                       TRANSFER_BYTES);
            t->readable[n++] = c;
        }
    }
    t->n_readable = 0;
    uv_check_stop(check);
    ring_run(t->ring, RING_RECEIVE, reads, n);
    for (unsigned i = 0; i < n; i++) {
        ssize_t result = reads[i].result;

        if (result != UV_EAGAIN && result != UV_EINTR) {
            t->received(t->readable[i], t->inputs[i],
                        result == 0 ? UV_EOF : result);
        }
    }
}

void transfers_read(struct client *c, transfers_read_cb *received)
{
    struct transfers *t = &c->daemon->transfers;

    if (c->is_listed) {
        return; /* with very many events, libuv polls twice in one iteration */
    }
    c->is_listed = true;
    t->received = received;
    t->readable[t->n_readable++] = c;
    uv_check_start(&t->check, read_listed);
    if (t->n_readable == RING_TRANSFERS_MAX) {
        read_listed(&t->check);
    }
}

void transfers_write(void *const *clients, unsigned n_clients)
{
    struct ring_transfer writes[RING_TRANSFERS_MAX];
    struct client *writers[RING_TRANSFERS_MAX];
    unsigned n = 0;

    assert(n_clients <= RING_TRANSFERS_MAX);
    for (unsigned i = 0; i < n_clients; i++) {
        struct client *c = clients[i];
        const struct buffer *out = c != NULL ? caller_output(c->caller) : NULL;

        if (out != NULL && is_plain(c) && !c->is_broken &&
            c->outlet.chunk == NULL && !out->failed &&
            buffer_size(out) < TRANSFER_BYTES) {
            writes[n] = stream_transfer(&c->outlet.stream, buffer_data(out),
                                        buffer_size(out));
            writers[n++] = c;
        }
    }
    if (n > 0) {
        ring_run(writers[0]->daemon->transfers.ring, RING_SEND, writes, n);
    }
    for (unsigned i = 0; i < n; i++) {
        if (writes[i].result > 0) {
            buffer_consume(caller_output(writers[i]->caller),
                           (size_t)writes[i].result);
        }
    }
}
