/* A connection that a peer has opened: handshake, then frames.
 *
 * After an accepted hello, the connection replaces an older one of the same
 * peer and lane, and frames are delivered as they complete. After a rejected
 * one, the welcome names the reason and the connection closes. It also closes
 * without a hello for PEER_ATTEMPT_MS, as the oldest of more than
 * PEER_PENDING_MAX without a hello, and on malformed frames. */
#include "node/net/peer.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/ssl.h>

#include "node/net/listen.h"
#include "node/net/run_clock.h"
#include "node/net/server_log.h"
#include "util/block.h"

static void closed(uv_handle_t *handle)
{
    struct peer_in *in = handle->data;
    struct transport *t = in->transport;

    frame_reader_close(&in->reader);
    stream_closed(&in->stream);
    free(in);
    transport_handle_closed(t);
}

static void leave_pending(struct peer_in *in)
{
    if (in->is_pending) {
        in->is_pending = false;
        list_remove(&in->transport->pending, &in->link);
        in->transport->n_pending--;
    }
}

void peer_in_close(struct peer_in *in)
{
    struct peer *p = in->peer;

    if (in->closing) {
        return;
    }
    in->closing = true;
    leave_pending(in);
    uv_close((uv_handle_t *)&in->stream.tcp, closed);
    if (p != NULL && p->in[in->lane] == in) {
        p->in[in->lane] = NULL;
        in->peer = NULL;
        peer_broken(p, in->lane);
    }
}

static void welcome_written(uv_write_t *req, int status)
{
    struct peer_in *in = req->data;

    if (status != 0 || in->refused) {
        peer_in_close(in);
    }
}

static void send_welcome(struct peer_in *in, struct welcome *w)
{
    uv_buf_t buf;

    if (w->reason == HANDSHAKE_ACCEPTED || w->reason == HANDSHAKE_EMPTY) {
        w->from = in->transport->self.node; /* else the peer learns nothing */
    }
    buf = uv_buf_init((char *)in->buffer,
                      (unsigned)welcome_encode(w, in->buffer));
    in->refused = w->reason != HANDSHAKE_ACCEPTED;
    in->welcome.data = in;
    if (stream_write(&in->stream, &in->welcome, &buf, 1, welcome_written) !=
        0) {
        peer_in_close(in);
    }
}

static void refuse(struct peer_in *in, struct peer *p, uint64_t from,
                   struct welcome *w)
{
    struct transport *t = in->transport;
    struct peer_log_limit *limit =
        p != NULL ? &p->refused_them : &t->refused_unknown;
    char quoted[HANDSHAKE_TEXT_MAX + 8];
    char name[LISTEN_NAME_MAX];

    if (!peer_refusal_is_normal(w->reason) &&
        peer_may_log(limit, uv_now(t->loop), PEER_REFUSAL_LOG_MS, w->reason)) {
        listen_peer_name(&in->stream.tcp, name);
        server_log_event(EVENT_WARN,
                         "peer_refused peer=%llu address=%s by=self reason=%s "
                         "error=%s",
                         member_number(from), name,
                         handshake_reason_name(w->reason),
                         server_log_quote(quoted, sizeof quoted, w->text));
    }
    uv_read_stop((uv_stream_t *)&in->stream.tcp);
    send_welcome(in, w);
}

static void refuse_bytes(struct peer_in *in, int rc,
                         const struct err_info *info)
{
    struct welcome w;

    memset(&w, 0, sizeof w);
    w.reason = rc == ERR_VERSION ? HANDSHAKE_VERSION : HANDSHAKE_MALFORMED;
    err_escape(w.text, sizeof w.text, info->message, strlen(info->message));
    refuse(in, NULL, 0, &w);
}

/* Assign the connection to the peer; close an older one with its bytes. */
static void take_place(struct peer_in *in, struct peer *p, enum wire_lane lane)
{
    struct peer_in *old = p->in[lane];

    leave_pending(in);
    in->peer = p;
    in->lane = lane;
    in->n_buffer = 0;
    listen_tune(&in->stream.tcp, PEER_KEEPALIVE_S, 0);
    if (old != NULL) {
        peer_in_close(old);
    }
    p->in[lane] = in;
    p->refused_them.reason = HANDSHAKE_ACCEPTED;
    p->refused_them.last_ms = 0;
}

/* Refuse a second process with the id of a connected peer; see peer.h. */
static void check_rival(struct peer *p, const struct handshake_node *node,
                        struct welcome *w)
{
    if (p->out[WIRE_LANE_MAIN].state != OUT_UP || node->run == p->run ||
        p->run == 0) {
        return;
    }
    if (node->run != p->rival) {
        p->rival = node->run;
        p->rival_is_clone = false;
        peer_out_dial_home(&p->out[WIRE_LANE_URGENT]);
    }
    w->reason = p->rival_is_clone ? HANDSHAKE_CLONE : HANDSHAKE_AGAIN;
    snprintf(w->text, sizeof w->text,
             "node %llu runs at %.100s; this is a copy of its data directory",
             member_number(p->id), peer_address(p)->text);
}

/* The peer was added by a change that this node lacks. */
static struct peer *add_unknown(struct transport *t,
                                const struct handshake_node *node,
                                struct welcome *w)
{
    if (transport_set_peer(t, node->id, node->peer_address) != 0) {
        w->reason = HANDSHAKE_UNKNOWN;
        snprintf(w->text, sizeof w->text,
                 "node %llu advertises no usable address: set "
                 "--advertise-peer",
                 member_number(node->id));
    }
    return transport_find(t, node->id);
}

static void greeted(struct peer_in *in, const struct hello *hello)
{
    struct transport *t = in->transport;
    struct peer *p = transport_find(t, hello->from.id);
    struct admission_known known = peer_known(t, p, &hello->from);
    struct welcome w;

    memset(&w, 0, sizeof w);
    w.reason =
        admission_check(&t->self, &hello->from, hello->to, &known, w.text);
    if (w.reason == HANDSHAKE_ACCEPTED && p == NULL) {
        p = add_unknown(t, &hello->from, &w);
    } else if (w.reason == HANDSHAKE_ACCEPTED) {
        check_rival(p, &hello->from, &w);
    } else if (w.reason == HANDSHAKE_AGAIN && known.with_number != 0 &&
               handshake_is_empty(&hello->from)) {
        /* It is being added, which needs a hello of this node. */
        peer_out_expedite(
            &transport_find(t, known.with_number)->out[WIRE_LANE_MAIN]);
    }
    if (w.reason != HANDSHAKE_ACCEPTED) {
        const struct transport_refused refused = {
            (enum handshake_reason)w.reason, w.text, &hello->from, hello->to,
            NULL};

        t->events.refused(t->events.ctx, &refused);
        refuse(in, p, hello->from.id, &w);
        return;
    }
    in->run = hello->from.run;
    take_place(in, p, hello->lane);
    send_welcome(in, &w);
    peer_learn(p, &hello->from);
    peer_update(p);
    peer_out_expedite(&p->out[hello->lane]);
}

static void close_malformed(struct peer_in *in, const struct err_info *info)
{
    char quoted[256];

    server_log_event(EVENT_WARN,
                     "peer_frame_malformed peer=%llu lane=%d error=%s",
                     member_number(in->peer->id), (int)in->lane,
                     server_log_quote(quoted, sizeof quoted, info->message));
    peer_in_close(in);
}

static void deliver(struct peer_in *in, void *block, uint32_t size)
{
    struct transport *t = in->transport;

    in->peer->n_received++;
    /* No heartbeat may arrive after a dead leader was reported as disconnected:
     * the election would wait. */
    if (in->lane != WIRE_LANE_URGENT || in->peer->connected) {
        t->events.receive(t->events.ctx, in->peer->id, block, size);
    }
    block_unref(block);
}

static void take_frames(struct peer_in *in, const uint8_t *data, size_t size)
{
    struct err_info info;
    uint32_t block_size;
    void *block;
    size_t used;
    int rc;

    /* The receiver of a frame may close this connection. */
    while (size > 0 && !in->closing) {
        rc = frame_reader_feed(&in->reader, data, size, &used, &block,
                               &block_size, &info);
        if (rc < 0) {
            close_malformed(in, &info);
            return;
        }
        data += used;
        size -= used;
        if (rc == FRAME_READY) {
            deliver(in, block, block_size);
        }
    }
}

static void take_direct(struct peer_in *in, size_t n)
{
    const struct transport_events *events = &in->transport->events;
    struct err_info info;
    uint32_t block_size;
    void *block;
    int rc;

    rc = frame_reader_feed_space(&in->reader, n, &block, &block_size, &info);
    if (rc < 0) {
        close_malformed(in, &info);
    } else if (rc == FRAME_READY) {
        deliver(in, block, block_size);
    } else if (events->receiving != NULL) {
        events->receiving(events->ctx, in->reader.size);
    }
}

static void take_hello(struct peer_in *in, size_t n)
{
    struct err_info info;
    struct hello hello;
    size_t used;
    int rc;

    in->n_buffer += n;
    rc = hello_decode(in->buffer, in->n_buffer, &hello, &used, &info);
    if (rc == ERR_AGAIN && in->n_buffer < sizeof in->buffer) {
        return;
    }
    if (rc == 0 && used != in->n_buffer) {
        rc = err_set(&info, ERR_PROTOCOL, "data after the hello");
    }
    if (rc == ERR_AGAIN) {
        err_set(&info, rc, "hello too long");
    }
    if (rc != 0 && in->buffer[0] == SSL3_RT_HANDSHAKE) {
        err_set(
            &info, rc,
            "the peer uses TLS, but this node has no --cluster-secret-file");
    }
    if (rc != 0) {
        refuse_bytes(in, rc, &info);
        return;
    }
    greeted(in, &hello);
}

static void read_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    struct peer_in *in = handle->data;
    size_t size;
    uint8_t *space;

    (void)suggested;
    if (in->peer == NULL) {
        *buf = uv_buf_init((char *)in->buffer + in->n_buffer,
                           (unsigned)(sizeof in->buffer - in->n_buffer));
        return;
    }
    space = frame_reader_space(&in->reader, &size);
    if (space == NULL) {
        space = in->transport->scratch;
        size = sizeof in->transport->scratch;
    }
    *buf = uv_buf_init((char *)space, (unsigned)size);
}

static void read_done(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct peer_in *in = stream->data;

    if (n == 0 || in->closing || in->refused) {
        return;
    }
    if (n < 0) {
        peer_in_close(in);
        return;
    }
    if (in->peer == NULL) {
        take_hello(in, (size_t)n);
    } else if ((uint8_t *)buf->base == in->transport->scratch) {
        take_frames(in, (const uint8_t *)buf->base, (size_t)n);
    } else {
        take_direct(in, (size_t)n);
    }
}

/* If too many connections have sent no hello, close the oldest: a node sends it
 * at once. */
void peer_in_accept(struct transport *t, uv_tcp_t *socket, SSL *ssl)
{
    struct peer_in *in = calloc(1, sizeof *in);

    if (in == NULL) {
        SSL_free(ssl);
        return; /* the peer tries again */
    }
    in->transport = t;
    in->since_ms = run_clock_loop_ms(t->loop);
    frame_reader_init(&in->reader);
    uv_tcp_init(t->loop, &in->stream.tcp);
    in->stream.tcp.data = in;
    t->n_handles++;
    in->is_pending = true;
    list_append(&t->pending, &in->link);
    t->n_pending++;
    if (t->n_pending > PEER_PENDING_MAX) {
        peer_in_close(LIST_ITEM(t->pending.first, struct peer_in, link));
    }
    if (stream_accept(&in->stream, socket, ssl) != 0 ||
        stream_read_start(&in->stream, read_alloc, read_done) != 0) {
        peer_in_close(in);
    }
}
