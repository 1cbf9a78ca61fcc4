/* The connection that this node opens to a peer in one lane.
 *
 * If it breaks, all queued frames are dropped, the first perhaps in part. At
 * the end of a loop iteration, one vectored write sends the queue; a long one
 * takes several iterations. uv_write takes what the kernel does not accept, and
 * nothing else is written until it has completed.
 *
 * A pulse is written at once, because it may announce that this iteration will
 * block. */
#include "node/net/peer.h"

#include <assert.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>

#include "node/net/listen.h"
#include "node/net/server_log.h"
#include "util/block.h"

struct peer_dial {
    struct peer_out *out; /* NULL: closing, waits for its callbacks */
    struct stream stream;
    uv_connect_t connect;
    uv_write_t write;
    uint8_t hello[HANDSHAKE_MAX];
    uint8_t welcome[HANDSHAKE_MAX];
    size_t n_welcome;
};

static struct peer_dial *dial_of(void *stream)
{
    return (struct peer_dial *)((char *)stream -
                                offsetof(struct peer_dial, stream));
}

static void dial_closed(uv_handle_t *handle)
{
    struct peer_dial *d = dial_of(handle);
    struct transport *t = handle->data;

    stream_closed(&d->stream);
    free(d);
    transport_handle_closed(t);
}

/* ---- the queue ---- */

static void pop_frame(struct peer_out *o)
{
    struct peer_frame *f = o->first;

    o->first = f->next;
    if (o->first == NULL) {
        o->last = NULL;
    }
    block_unref(f->body);
    free(f);
}

static void drop_queue(struct peer_out *o)
{
    while (o->first != NULL) {
        pop_frame(o);
    }
    o->queued_bytes = 0;
    o->first_sent = 0;
    o->n_writing = 0;
}

/* The kernel has accepted the first size bytes. */
static void consume(struct peer_out *o, size_t size)
{
    o->queued_bytes -= size;
    while (size > 0) {
        size_t left =
            o->first->front_size + (size_t)o->first->body_size - o->first_sent;

        if (size < left) {
            o->first_sent += size;
            return;
        }
        size -= left;
        o->first_sent = 0;
        o->peer->n_sent += o->first->n_frames;
        pop_frame(o);
    }
}

/* The last part of the queue, with space for size more bytes in its front.
 * Parts grow while small frames follow each other. NULL: out of memory. */
static struct peer_frame *reserve_front(struct peer_out *o, uint32_t size)
{
    struct peer_frame *f = o->last;
    uint32_t capacity = size;

    assert(size <= PEER_FRONT_BYTES);
    if (f != NULL && f->body_size == 0) {
        if (f->front_capacity - f->front_size >= size) {
            return f;
        }
        capacity += 2 * f->front_size;
        capacity = capacity < PEER_FRONT_BYTES ? capacity : PEER_FRONT_BYTES;
    }
    f = malloc(sizeof *f + capacity);
    if (f == NULL) {
        return NULL;
    }
    *f = (struct peer_frame){.front_capacity = capacity};
    *(o->last != NULL ? &o->last->next : &o->first) = f;
    o->last = f;
    return f;
}

static void write_early(struct peer_out *o);

bool peer_out_send(struct peer_out *o, const struct wire_frame *frame)
{
    struct transport *t = o->peer->transport;
    uint32_t head_end = FRAME_HEADER_SIZE + frame->head_size;
    uint32_t n_copied =
        frame->body_size <= PEER_SMALL_BODY_BYTES ? frame->body_size : 0;
    uint64_t size = (uint64_t)head_end + frame->body_size;
    struct peer_frame *f = NULL;
    uint8_t *at;

    /* One frame may exceed the limit, and does not keep others out. */
    if (o->queued_bytes == 0 || size > o->largest_bytes) {
        o->largest_bytes = size;
    }
    if (o->state == OUT_UP &&
        o->queued_bytes + size <= PEER_QUEUE_BYTES + o->largest_bytes) {
        f = reserve_front(o, head_end + n_copied);
    }
    if (f == NULL) {
        return false;
    }
    at = f->front + f->front_size;
    frame_header(at, frame->head, frame->head_size, frame->body_at,
                 frame->body_size);
    memcpy(at + FRAME_HEADER_SIZE, frame->head, frame->head_size);
    if (n_copied > 0) {
        memcpy(at + head_end, frame->body_at, n_copied);
    } else if (frame->body_size > 0) {
        f->body = block_ref(frame->body);
        f->body_at = frame->body_at;
        f->body_size = frame->body_size;
    }
    f->front_size += head_end + n_copied;
    f->n_frames++;
    o->queued_bytes += size;
    if (!o->dirty) {
        o->dirty = true;
        list_prepend(&t->dirty, &o->dirty_link);
    }
    if (frame->head_size > 0 && frame->head[0] == WIRE_PULSE) {
        write_early(o);
    }
    return true;
}

/* ---- delay between attempts ---- */

static const struct peer_address *dialed(const struct peer_out *o)
{
    return o->elsewhere ? &o->peer->advertised : &o->peer->address;
}

static void waited(uv_timer_t *timer)
{
    peer_out_dial(timer->data);
}

/* Close the attempt or the connection and wait before the next one. */
static void lost(struct peer_out *o, bool longest_delay)
{
    struct peer *p = o->peer;
    bool was_up = o->state == OUT_UP;
    struct peer_dial *d = o->dial;
    uint64_t delay;

    if (d != NULL) {
        o->dial = NULL;
        d->out = NULL;
        uv_close((uv_handle_t *)&d->stream.tcp, dial_closed);
    }
    drop_queue(o);
    o->state = OUT_WAITING;
    if (!was_up) {
        o->elsewhere = !o->elsewhere && p->advertised.text[0] != '\0';
    }
    if (p->closing) {
        return;
    }
    if (longest_delay) {
        o->backoff_ms = PEER_BACKOFF_MAX_MS;
    }
    /* With jitter: half of the delay to all of it. */
    delay = o->backoff_ms / 2 +
            transport_random(p->transport) % (o->backoff_ms / 2 + 1);
    o->backoff_ms = o->backoff_ms * 2 < PEER_BACKOFF_MAX_MS
                        ? o->backoff_ms * 2
                        : PEER_BACKOFF_MAX_MS;
    uv_timer_start(&o->timer, waited, delay, 0);
    if (was_up) {
        peer_broken(p, o->lane);
    }
}

/* The process that the main lane leads to no longer answers at its address. */
static void yield_to_rival(struct peer_out *o)
{
    struct peer *p = o->peer;

    if (o->lane == WIRE_LANE_URGENT && p->rival != 0) {
        p->rival = 0;
        peer_out_dial_home(&p->out[WIRE_LANE_MAIN]);
    }
}

static void failed(struct peer_out *o, const char *what, int uv_code)
{
    struct peer *p = o->peer;
    bool was_up = o->state == OUT_UP;
    char text[128];

    if (was_up || peer_may_log(&o->failures, uv_now(p->transport->loop),
                               PEER_FAILURE_LOG_MS, (unsigned)-uv_code)) {
        server_log_event(
            o->lane == WIRE_LANE_MAIN ? EVENT_INFO : EVENT_DEBUG,
            "%s peer=%llu lane=%d address=%s at=%s error=%s",
            was_up ? "peer_connection_lost" : "peer_unreachable",
            member_number(p->id), (int)o->lane, dialed(o)->text, what,
            server_log_quote(text, sizeof text, uv_strerror(uv_code)));
    }
    lost(o, false);
    yield_to_rival(o);
}

/* ---- sending ---- */

/* Add a part of a frame, without the first *skip bytes; both are reduced by
 * what was added or skipped. */
static void add_part(uv_buf_t *bufs, unsigned *n_bufs, const uint8_t *at,
                     size_t size, size_t *skip, size_t *space)
{
    size_t skipped = *skip < size ? *skip : size;

    *skip -= skipped;
    size -= skipped;
    size = size < *space ? size : *space;
    *space -= size;
    if (size > 0) {
        bufs[(*n_bufs)++] =
            uv_buf_init((char *)(uintptr_t)(at + skipped), (unsigned)size);
    }
}

/* The next bytes to write, at most PEER_WRITE_BYTES. Returns their number. */
static size_t collect(struct peer_out *o, uv_buf_t *bufs, unsigned *n_bufs)
{
    size_t skip = o->first_sent;
    size_t space = PEER_WRITE_BYTES;
    unsigned n_frames = 0;

    *n_bufs = 0;
    for (struct peer_frame *f = o->first;
         f != NULL && space > 0 && n_frames < PEER_WRITE_FRAMES; f = f->next) {
        add_part(bufs, n_bufs, f->front, f->front_size, &skip, &space);
        add_part(bufs, n_bufs, f->body_at, f->body_size, &skip, &space);
        n_frames++;
    }
    return PEER_WRITE_BYTES - space;
}

/* Write what the kernel takes now. The sender expects no callback, so the next
 * flush finds an error again, and reports it. */
static void write_early(struct peer_out *o)
{
    uv_buf_t bufs[2 * PEER_WRITE_FRAMES];
    unsigned n_bufs;

    if (o->n_writing == 0) {
        int n;

        (void)collect(o, bufs, &n_bufs);
        n = stream_try_write(&o->dial->stream, bufs, n_bufs);
        consume(o, n > 0 ? (size_t)n : 0);
    }
}

static void written(uv_write_t *req, int status)
{
    struct peer_dial *d = req->data;
    struct peer_out *o = d->out;
    size_t size;

    if (o == NULL) {
        return;
    }
    if (status != 0) {
        failed(o, "write", status);
        return;
    }
    size = o->n_writing;
    o->n_writing = 0;
    consume(o, size);
    peer_out_flush(o);
}

void peer_out_flush(struct peer_out *o)
{
    uv_buf_t bufs[2 * PEER_WRITE_FRAMES];
    size_t done = 0;
    unsigned n_bufs;
    struct stream *stream;
    size_t size;
    int n;

    if (o->state != OUT_UP) {
        return;
    }
    stream = &o->dial->stream;
    while (o->first != NULL && o->n_writing == 0) {
        size = collect(o, bufs, &n_bufs);
        /* uv_write reports its end in the next iteration of the loop. */
        n = done < PEER_WRITE_BYTES ? stream_try_write(stream, bufs, n_bufs)
                                    : UV_EAGAIN;
        if (n < 0 && n != UV_EAGAIN) {
            failed(o, "write", n);
            return;
        }
        if (n > 0) {
            consume(o, (size_t)n);
            done += (size_t)n;
        }
        if (n > 0 && (size_t)n == size) {
            continue;
        }
        size = collect(o, bufs, &n_bufs);
        o->dial->write.data = o->dial;
        n = stream_write(stream, &o->dial->write, bufs, n_bufs, written);
        if (n != 0) {
            failed(o, "write", n);
            return;
        }
        o->n_writing = size;
    }
}

uint32_t peer_out_packet_bytes(const struct peer_out *o)
{
    int bytes = 0;
    socklen_t size = sizeof bytes;
    uv_os_fd_t fd;

    if (o->state != OUT_UP ||
        uv_fileno((const uv_handle_t *)&o->dial->stream.tcp, &fd) != 0 ||
        getsockopt(fd, IPPROTO_TCP, TCP_MAXSEG, &bytes, &size) != 0) {
        return 0;
    }
    return (uint32_t)bytes;
}

/* ---- connecting ---- */

static void refused(struct peer_out *o, enum handshake_reason reason,
                    const char *by, const char *text)
{
    struct peer *p = o->peer;
    char quoted[HANDSHAKE_TEXT_MAX + 8];

    if (peer_refusal_is_normal(reason)) {
        lost(o, false);
        return;
    }
    if (peer_may_log(&p->refused_us, uv_now(p->transport->loop),
                     PEER_REFUSAL_LOG_MS, reason)) {
        server_log_event(
            EVENT_WARN,
            "peer_refused peer=%llu lane=%d address=%s by=%s reason=%s "
            "error=%s",
            member_number(p->id), (int)o->lane, dialed(o)->text, by,
            handshake_reason_name(reason),
            server_log_quote(quoted, sizeof quoted, text));
    }
    lost(o, true);
}

/* Connect again, to the same address. */
static void repeat_attempt(struct peer_out *o)
{
    bool elsewhere = o->elsewhere;

    lost(o, false);
    o->elsewhere = elsewhere;
    o->n_attempts--;
    peer_out_dial(o);
}

static void refused_by_peer(struct peer_out *o, const struct welcome *w)
{
    struct peer *p = o->peer;
    struct transport *t = p->transport;
    bool was_elsewhere = o->elsewhere;
    const struct transport_refused event = {
        (enum handshake_reason)w->reason, w->text,
        w->reason == HANDSHAKE_EMPTY ? &w->from : NULL, p->id, dialed(o)->text};

    if (w->reason == HANDSHAKE_UNKNOWN || w->reason == HANDSHAKE_INSTANCE) {
        memcpy(p->refusal, w->text, sizeof p->refusal);
    } else if (w->reason == HANDSHAKE_AGAIN) {
        p->refusal[0] = '\0';
    }
    refused(o, event.reason, "peer", w->text);
    yield_to_rival(o);
    /* An address that is not the recorded one may belong to any cluster. */
    if (!was_elsewhere || event.reason != HANDSHAKE_SUPERSEDED) {
        t->events.refused(t->events.ctx, &event);
    }
}

/* All connections of a peer lead to one process: that of the main lane. */
static void check_run(struct peer_out *o, uint64_t run)
{
    struct peer *p = o->peer;

    if (o->lane == WIRE_LANE_MAIN) {
        p->run = run;
        p->rival = 0;
        for (int lane = 0; lane < WIRE_N_LANES; lane++) {
            if (p->in[lane] != NULL && p->in[lane]->run != run) {
                peer_in_close(p->in[lane]);
            }
        }
    } else if (run != p->run) {
        yield_to_rival(o);
    } else if (o->lane == WIRE_LANE_URGENT && p->rival != 0) {
        p->rival_is_clone = true;
    }
}

/* The welcome is complete: both nodes must accept each other. */
static void welcomed(struct peer_out *o, const struct welcome *w)
{
    struct peer *p = o->peer;
    const struct admission_self *self = &p->transport->self;
    struct admission_known known = peer_known(p->transport, p, &w->from);
    enum handshake_reason reason;
    char text[HANDSHAKE_TEXT_MAX + 1];

    if (w->reason != HANDSHAKE_ACCEPTED) {
        refused_by_peer(o, w);
        return;
    }
    if (w->from.id != p->id) {
        refused(o, HANDSHAKE_TARGET, "self", "another node has answered");
        return;
    }
    reason = admission_check(self, &w->from, self->node.id, &known, text);
    if (reason != HANDSHAKE_ACCEPTED) {
        const struct transport_refused event = {reason, text, &w->from, p->id,
                                                NULL};

        refused(o, reason, "self", text);
        p->transport->events.refused(p->transport->events.ctx, &event);
        return;
    }
    check_run(o, w->from.run);
    uv_timer_stop(&o->timer);
    p->refused_us.reason = HANDSHAKE_ACCEPTED;
    p->refused_us.last_ms = 0;
    o->failures.last_ms = 0;
    o->state = OUT_UP;
    o->backoff_ms = PEER_BACKOFF_MIN_MS;
    p->refusal[0] = '\0';
    peer_learn(p, &w->from);
    /* The path works again. Without the bulk lane, chunks would be dropped. */
    if (o->lane == WIRE_LANE_MAIN) {
        peer_out_expedite(&p->out[WIRE_LANE_URGENT]);
        peer_out_expedite(&p->out[WIRE_LANE_BULK]);
    }
    peer_update(p);
}

static void read_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    struct peer_dial *d = dial_of(handle);

    (void)suggested;
    *buf = uv_buf_init((char *)d->welcome + d->n_welcome,
                       (unsigned)(sizeof d->welcome - d->n_welcome));
}

/* The peer sends only the welcome; later reads detect the end. */
static void read_done(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct peer_dial *d = dial_of(stream);
    struct peer_out *o = d->out;
    struct err_info info;
    struct welcome w;
    size_t used;
    int rc;

    (void)buf;
    if (o == NULL || n == 0) {
        return;
    }
    if (n == UV_EPROTO && o->state != OUT_UP && d->stream.failure != NULL) {
        err_set(&info, ERR_ACCESS,
                "TLS handshake failed: %s; give all nodes the same "
                "--cluster-secret-file",
                d->stream.failure);
        refused(o, HANDSHAKE_SECRET, "self", info.message);
        return;
    }
    if (n < 0) {
        failed(o, o->state == OUT_UP ? "read" : "handshake", (int)n);
        return;
    }
    if (o->state == OUT_UP) {
        failed(o, "unexpected_bytes", UV_EPROTO);
        return;
    }
    d->n_welcome += (size_t)n;
    rc = welcome_decode(d->welcome, d->n_welcome, &w, &used, &info);
    if (rc == ERR_AGAIN && d->n_welcome < sizeof d->welcome) {
        return;
    }
    if (rc != 0) {
        refused(o, rc == ERR_VERSION ? HANDSHAKE_VERSION : HANDSHAKE_MALFORMED,
                "self", rc == ERR_AGAIN ? "welcome too long" : info.message);
        return;
    }
    d->n_welcome = 0;
    welcomed(o, &w);
}

static void hello_written(uv_write_t *req, int status)
{
    struct peer_dial *d = req->data;

    if (d->out != NULL && status != 0) {
        failed(d->out, "handshake", status);
    }
}

static int send_hello(struct peer_dial *d)
{
    const struct peer_out *o = d->out;
    struct hello hello;
    uv_buf_t buf;

    memset(&hello, 0, sizeof hello);
    hello.from = o->peer->transport->self.node;
    hello.from.leads = hello.from.leads && !o->elsewhere;
    hello.to = o->peer->id;
    hello.lane = o->lane;
    buf =
        uv_buf_init((char *)d->hello, (unsigned)hello_encode(&hello, d->hello));
    d->write.data = d;
    return stream_write(&d->stream, &d->write, &buf, 1, hello_written);
}

static void authenticated(struct stream *stream)
{
    struct peer_dial *d = dial_of(stream);
    int rc = send_hello(d);

    if (rc != 0) {
        failed(d->out, "handshake", rc);
    }
}

static void connected(uv_connect_t *req, int status)
{
    struct peer_dial *d = req->data;
    struct peer_out *o = d->out;
    struct tls *tls;
    int rc;

    if (o == NULL) {
        return;
    }
    if (status != 0) {
        failed(o, "connect", status);
        return;
    }
    o->state = OUT_GREETING;
    listen_tune(&d->stream.tcp, PEER_KEEPALIVE_S,
                o->peer->transport->silence_ms);
    tls = o->peer->transport->tls;
    rc = tls != NULL ? stream_handshake(&d->stream, tls, authenticated)
                     : send_hello(d);
    if (rc == 0) {
        rc = stream_read_start(&d->stream, read_alloc, read_done);
    }
    if (rc != 0) {
        failed(o, "handshake", rc);
    }
}

static void connect_to(struct peer_out *o, const struct sockaddr *address)
{
    struct peer_dial *d = o->dial;
    int rc;

    o->state = OUT_CONNECTING;
    d->connect.data = d;
    rc = uv_tcp_connect(&d->connect, &d->stream.tcp, address, connected);
    if (rc != 0) {
        failed(o, "connect", rc);
    }
}

/* A name has new addresses: the one that is being dialed may be dead. */
static void resolved(void *ctx, const char *host)
{
    if (strcmp(host, dialed(ctx)->parsed.host) == 0) {
        peer_out_expedite(ctx);
    }
}

static void took_too_long(uv_timer_t *timer)
{
    failed(timer->data, "timeout", UV_ETIMEDOUT);
}

void peer_out_dial(struct peer_out *o)
{
    struct transport *t = o->peer->transport;
    union lookup_address address;
    struct peer_dial *d;
    int rc;

    if (o->state != OUT_WAITING || o->peer->closing ||
        (member_is_seat(o->peer->id) && o->lane != WIRE_LANE_MAIN)) {
        return;
    }
    uv_update_time(t->loop); /* stale while the node opens its log */
    /* With two names, each has every second attempt. */
    rc = resolver_get(&t->resolver, t->loop, &dialed(o)->parsed,
                      o->n_attempts++ / (o->peer->advertised.text[0] ? 2 : 1),
                      &address);
    if (rc == UV_EAGAIN) {
        lost(o, false);
        return;
    }
    if (rc != 0) {
        failed(o, "resolve", rc);
        return;
    }
    d = calloc(1, sizeof *d);
    if (d == NULL) {
        lost(o, true);
        return;
    }
    uv_tcp_init(t->loop, &d->stream.tcp);
    d->stream.tcp.data = t;
    t->n_handles++;
    d->out = o;
    o->dial = d;
    uv_timer_start(&o->timer, took_too_long, PEER_ATTEMPT_MS, 0);
    connect_to(o, &address.any);
}

void peer_out_redial(struct peer_out *o)
{
    if (o->state != OUT_WAITING) {
        lost(o, false);
    }
    peer_out_dial(o);
}

void peer_out_dial_home(struct peer_out *o)
{
    lost(o, false);
    o->elsewhere = false;
    peer_out_dial(o);
}

void peer_out_expedite(struct peer_out *o)
{
    o->backoff_ms = PEER_BACKOFF_MIN_MS;
    if (o->state == OUT_CONNECTING) {
        /* TCP repeats a lost SYN only after a second. */
        repeat_attempt(o);
    } else {
        peer_out_dial(o);
    }
}

int peer_out_init(struct peer_out *o, struct peer *p, enum wire_lane lane)
{
    o->peer = p;
    o->lane = lane;
    o->backoff_ms = PEER_BACKOFF_MIN_MS;
    o->timer.data = o;
    o->watch = (struct resolver_watch){.changed = resolved, .ctx = o};
    resolver_watch(&p->transport->resolver, &o->watch);
    p->n_handles++;
    return uv_timer_init(p->transport->loop, &o->timer);
}

static void timer_closed(uv_handle_t *handle)
{
    struct peer_out *o = handle->data;

    peer_handle_closed(o->peer);
}

void peer_out_close(struct peer_out *o)
{
    struct transport *t = o->peer->transport;

    lost(o, false);
    resolver_unwatch(&t->resolver, &o->watch);
    if (o->dirty) {
        list_remove(&t->dirty, &o->dirty_link);
    }
    uv_close((uv_handle_t *)&o->timer, timer_closed);
}
