#include "node/net/ring_batch.h"

#include <assert.h>

void ring_batch_init(struct ring_batch *b, uv_loop_t *loop, bool uses_io_uring,
                     struct ring_batch_owner owner)
{
    assert(owner.bytes <= RING_BATCH_BYTES_MAX);
    uv_check_init(loop, &b->check);
    b->ring = uses_io_uring ? ring_open() : NULL;
    b->owner = owner;
    b->n_readable = 0;
}

void ring_batch_close(struct ring_batch *b, uv_close_cb closed)
{
    uv_close((uv_handle_t *)&b->check, closed);
    ring_close(b->ring);
    b->ring = NULL;
}

bool ring_batch_takes(const struct ring_batch *b, const struct stream *s)
{
    return b->ring != NULL && s->ssl == NULL &&
           !uv_is_closing((const uv_handle_t *)&s->tcp);
}

static struct ring_transfer transfer_of(const struct stream *s,
                                        const void *data, size_t size)
{
    struct ring_transfer t = {-1, (void *)(uintptr_t)data, size, 0};

    (void)uv_fileno((const uv_handle_t *)&s->tcp, &t.fd);
    return t;
}

/* A stream may have been closed in this iteration. libuv runs this before the
 * close callback that frees it. */
static void read_all(uv_check_t *check)
{
    struct ring_batch *b = (struct ring_batch *)check;
    struct ring_transfer reads[RING_TRANSFERS_MAX];
    unsigned n = 0;

    for (unsigned i = 0; i < b->n_readable; i++) {
        struct stream *s = b->readable[i];

        s->is_in_batch = false;
        if (b->owner.may_read(s->tcp.data)) {
            reads[n] = transfer_of(s, b->inputs[n], b->owner.bytes);
            b->readable[n++] = s;
        }
    }
    b->n_readable = 0;
    uv_check_stop(check);
    ring_run(b->ring, RING_RECEIVE, reads, n);
    for (unsigned i = 0; i < n; i++) {
        ssize_t result = reads[i].result;

        if (result != UV_EAGAIN && result != UV_EINTR) {
            b->owner.received(b->readable[i]->tcp.data, b->inputs[i],
                              result == 0 ? UV_EOF : result);
        }
    }
}

void ring_batch_read(struct ring_batch *b, struct stream *s)
{
    if (s->is_in_batch) {
        return; /* with very many events, libuv polls twice in one iteration */
    }
    s->is_in_batch = true;
    b->readable[b->n_readable++] = s;
    uv_check_start(&b->check, read_all);
    if (b->n_readable == RING_TRANSFERS_MAX) {
        read_all(&b->check);
    }
}

void ring_batch_write(struct ring_batch *b, struct ring_batch_output *outputs,
                      unsigned n)
{
    struct ring_transfer writes[RING_TRANSFERS_MAX];
    struct ring_batch_output *taken[RING_TRANSFERS_MAX];
    unsigned n_taken = 0;

    assert(n <= RING_TRANSFERS_MAX);
    for (struct ring_batch_output *o = outputs; o < outputs + n; o++) {
        o->n_sent = 0;
        if (ring_batch_takes(b, o->stream) && !o->data->failed &&
            buffer_size(o->data) > 0 && buffer_size(o->data) < b->owner.bytes) {
            writes[n_taken] = transfer_of(o->stream, buffer_data(o->data),
                                          buffer_size(o->data));
            taken[n_taken++] = o;
        }
    }
    if (n_taken > 0) {
        ring_run(b->ring, RING_SEND, writes, n_taken);
    }
    for (unsigned i = 0; i < n_taken; i++) {
        taken[i]->n_sent = writes[i].result > 0 ? (size_t)writes[i].result : 0;
    }
}
