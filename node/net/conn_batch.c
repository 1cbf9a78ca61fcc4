/* Decides which clients of the node take the path of ring_batch.h. */
#include "node/net/conn.h"

static bool is_plain(const struct conn *c)
{
    return c->state == CONN_OPEN &&
           ring_batch_takes(&c->server->batch, &c->stream);
}

/* ---- reading ---- */

bool conn_reads_in_batch(const struct conn *c)
{
    return is_plain(c) && c->sends_little && !c->anonymous &&
           buffer_size(&c->in) == 0;
}

static bool may_read(const void *conn)
{
    const struct conn *c = conn;

    return c->reading && conn_reads_in_batch(c);
}

static void received(void *conn, const void *data, ssize_t n)
{
    conn_received(conn, data, n);
}

const struct ring_batch_owner conn_batch_owner = {CONN_BULK_BYTES, may_read,
                                                  received};

/* ---- writing ---- */

/* Whether a connection's output can be sent in the batch: conn_flush would have
 * nothing to do but to write that output. It would end a stranded session. */
static bool writes_in_batch(const struct conn *c)
{
    return is_plain(c) && c->chunk == NULL && !c->server->finishing &&
           !session_is_stranded(c->session) && !session_failed(c->session);
}

void conn_write_batch(struct conn *const *conns, unsigned n_conns)
{
    struct ring_batch_output outputs[RING_TRANSFERS_MAX];
    bool is_complete[RING_TRANSFERS_MAX];
    unsigned n = 0;

    for (unsigned i = 0; i < n_conns; i++) {
        if (writes_in_batch(conns[i])) {
            outputs[n++] = (struct ring_batch_output){
                &conns[i]->stream, session_output(conns[i]->session), 0};
        }
    }
    if (n == 0) {
        return;
    }
    ring_batch_write(&conns[0]->server->batch, outputs, n);
    /* Account for the sent bytes of all connections before any session resumes,
     * because a session that resumes may affect the other connections. */
    for (unsigned i = 0; i < n; i++) {
        const struct ring_batch_output *o = &outputs[i];

        is_complete[i] = o->n_sent > 0 && o->n_sent == buffer_size(o->data);
        if (o->n_sent > 0) {
            conn_count_sent(o->stream->tcp.data, o->n_sent);
        }
    }
    for (unsigned i = 0; i < n; i++) {
        const struct conn *c = outputs[i].stream->tcp.data;

        if (is_complete[i] && c->session != NULL) {
            session_resume(c->session);
        }
    }
}
