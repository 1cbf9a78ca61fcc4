/* Listening socket, and operations on all connections. */
#include "node/net/server.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/net/conn.h"
#include "node/net/listen.h"
#include "node/net/run_clock.h"
#include "util/number.h"

void server_handle_closed(struct server *s)
{
    assert(s->n_handles > 0);
    s->n_handles--;
    if (s->n_handles == 0) {
        assert(s->closing);
        free(s);
    }
}

static void own_handle_closed(uv_handle_t *handle)
{
    server_handle_closed(handle->data);
}

static void listener_closed(void *ctx)
{
    server_handle_closed(ctx);
}

static void incoming(void *ctx, uv_tcp_t *socket)
{
    conn_accept(ctx, socket, NULL);
}

static void incoming_tls(void *ctx, SSL *ssl)
{
    conn_accept(ctx, NULL, ssl);
}

static int start_acceptor(struct server *s, struct err_info *info)
{
    static const char reply[] =
        "-DENIED this port requires TLS; connect with --tls --cacert FILE\r\n";
    struct acceptor_options o = {.tls = s->options.tls,
                                 .port = "client",
                                 .n_max = s->options.handshakes_max,
                                 .plain_reply = reply,
                                 .plain_reply_size = sizeof reply - 1,
                                 .accepted = incoming_tls,
                                 .ctx = s,
                                 .is_held = s->options.is_held};

    return acceptor_start(&s->listener, &o, &s->acceptor, info);
}

static bool is_set(const char *address)
{
    return address != NULL && address[0] != '\0';
}

/* They are only borrowed. */
static void drop_addresses(struct server_options *o)
{
    o->listen_address = o->external_address = NULL;
    o->unix_socket = o->unix_socket_mode = NULL;
    o->sentinel_address = o->external_sentinel_address = NULL;
}

static int start_listening(struct server *s, struct err_info *info)
{
    const struct server_options *o = &s->options;
    bool is_plain = o->tls == NULL;
    int rc = is_set(o->listen_address)
                 ? listen_start(&s->listener, o->listen_address,
                                "listen-client", is_plain, info)
                 : 0;

    if (rc == 0 && is_set(o->unix_socket)) {
        rc = listen_unix(&s->listener, o->unix_socket, o->unix_socket_mode,
                         info);
    }
    if (rc == 0 && o->external_address != NULL &&
        address_parse(o->external_address, &s->external, NULL) == 0) {
        rc = listen_start(&s->listener, o->external_address, "listen-external",
                          is_plain, info);
    }
    if (rc == 0 && is_set(o->sentinel_address)) {
        rc = listen_start(&s->listener, o->sentinel_address, "listen-sentinel",
                          is_plain, info);
    }
    if (rc == 0 && is_set(o->external_sentinel_address)) {
        rc = listen_start(&s->listener, o->external_sentinel_address,
                          "listen-external-sentinel", is_plain, info);
    }
    return rc == 0 && o->tls != NULL ? start_acceptor(s, info) : rc;
}

/* The pending replies of some clients, and the client to close first. */
struct replies {
    uint64_t bytes;
    struct conn *most;
};

static bool has_stalled(const struct conn *c)
{
    return c->chunk != NULL &&
           run_clock_loop_ms(c->server->loop) - c->progress_ms >=
               CONN_SHORT_STALL_MS;
}

/* Stalled clients come first, then those with more replies. */
static void add_replies(struct replies *r, struct conn *c)
{
    r->bytes += conn_reply_memory(c);
    if (r->most == NULL ||
        (has_stalled(c) != has_stalled(r->most)
             ? has_stalled(c)
             : conn_reply_memory(c) > conn_reply_memory(r->most))) {
        r->most = c;
    }
}

/* The client to close; NULL if the pending replies are within the limit. A read
 * can be repeated, but the reply to a write may have the only copy of a job. */
static struct conn *find_evicted(struct server *s)
{
    struct replies reads = {0, NULL}, writes = {0, NULL};
    uint64_t max = s->options.total_output_bytes, excess;
    struct conn *c;

    s->stats.waiting_bytes = 0;
    LIST_FOREACH(c, &s->all, all)
    {
        if (c->session != NULL) {
            add_replies(session_has_write_reply(c->session) ? &writes : &reads,
                        c);
            s->stats.waiting_bytes += conn_waiting_bytes(c);
        }
    }
    excess = number_excess(writes.bytes,
                           service_buffers(s->service).spare_output_bytes);
    if (excess > max) {
        return writes.most;
    }
    return reads.bytes + excess > max ? reads.most : NULL;
}

static void evict(struct server *s)
{
    for (struct conn *c; (c = find_evicted(s)) != NULL;) {
        s->stats.n_evicted++;
        service_count_eviction(s->service);
        conn_evict(c);
    }
    s->unchecked_bytes = 0;
}

static void sweep(uv_timer_t *timer)
{
    struct server *s = timer->data;
    uint64_t now_ms = run_clock_loop_ms(s->loop);
    struct conn *next;

    for (struct conn *c = LIST_FIRST(&s->all); c != NULL; c = next) {
        next = LIST_NEXT(c, all);
        conn_check_time(c, now_ms);
    }
    /* Otherwise a slow node would accept only clients that are about to give
     * up, and their retries would keep it slow. */
    if (!s->stopped_accepting) {
        listen_set_short_backlog(&s->listener,
                                 service_loses_clients(s->service));
    }
    evict(s);
}

int server_open(uv_loop_t *loop, const struct server_options *options,
                struct service *service, struct server **out,
                struct err_info *info)
{
    struct server *s = calloc(1, sizeof *s);
    int rc;

    if (s == NULL) {
        return err_set(info, ERR_NOMEM, "no memory for the server");
    }
    s->loop = loop;
    s->options = *options;
    s->service = service;
    LIST_INIT(&s->all);
    LIST_INIT(&s->dirty);
    LIST_INIT(&s->paused);
    TAILQ_INIT(&s->anonymous);
    TAILQ_INIT(&s->resets);
    listen_init(&s->listener, loop, incoming, s);
    listen_set_held(&s->listener, options->is_held);
    uv_timer_init(loop, &s->sweep);
    s->sweep.data = s;
    TAILQ_INIT(&s->uploads);
    TAILQ_INIT(&s->deferred);
    uv_idle_init(loop, &s->grant);
    s->grant.data = s;
    ring_batch_init(&s->batch, loop, options->uses_io_uring, conn_batch_owner);
    s->batch.check.data = s;
    s->n_handles = 4;
    rc = start_listening(s, info);
    drop_addresses(&s->options);
    if (rc != 0) {
        server_close(s);
        return rc;
    }
    uv_timer_start(&s->sweep, sweep, CONN_SWEEP_MS, CONN_SWEEP_MS);
    *out = s;
    return 0;
}

void server_release(struct server *s)
{
    if (s->acceptor != NULL) {
        acceptor_release(s->acceptor);
    }
    listen_set_held(&s->listener, false);
}

/* Write the output of the next connections that have some. */
static void flush_some(struct server *s)
{
    struct conn *conns[RING_TRANSFERS_MAX], *c;
    unsigned n = 0;

    while (n < RING_TRANSFERS_MAX && (c = LIST_FIRST(&s->dirty)) != NULL) {
        LIST_REMOVE(c, dirty_entry);
        c->dirty = false;
        conns[n++] = c;
    }
    conn_write_batch(conns, n);
    for (unsigned i = 0; i < n; i++) {
        conn_flush(conns[i]);
        s->unchecked_bytes += conn_reply_memory(conns[i]);
    }
}

bool server_flush(struct server *s)
{
    struct conn *c, *next;

    s->resumed = false;
    s->n_login_reads = 0;
    s->read_bytes = 0;
    while (!LIST_EMPTY(&s->dirty)) {
        flush_some(s);
    }
    if (s->unchecked_bytes >= CONN_EVICT_BYTES ||
        s->unchecked_bytes >= s->options.total_output_bytes / 2) {
        evict(s);
    }
    /* A connection that pauses again moves to the front, so this loop visits it
     * only once. */
    for (c = LIST_FIRST(&s->paused); c != NULL; c = next) {
        next = LIST_NEXT(c, paused_entry);
        conn_resume(c);
    }
    conn_pass_upload_turn(s);
    return s->resumed;
}

void server_stop_accepting(struct server *s)
{
    if (!s->stopped_accepting) {
        s->stopped_accepting = true;
        acceptor_stop(s->acceptor);
        listen_close(&s->listener, listener_closed);
    }
}

bool server_finish(struct server *s)
{
    struct conn *c, *next;
    bool finished = true;

    s->finishing = true;
    for (c = LIST_FIRST(&s->all); c != NULL; c = next) {
        next = LIST_NEXT(c, all);
        conn_flush(c);
        finished &= c->state >= CONN_LINGER;
    }
    return finished;
}

void server_close(struct server *s)
{
    struct conn *c;

    s->closing = true;
    while ((c = LIST_FIRST(&s->all)) != NULL) {
        conn_close(c);
    }
    server_stop_accepting(s);
    ring_batch_close(&s->batch, own_handle_closed);
    uv_close((uv_handle_t *)&s->grant, own_handle_closed);
    uv_close((uv_handle_t *)&s->sweep, own_handle_closed);
}

void server_get_stats(const struct server *s, struct server_stats *out)
{
    *out = s->stats;
}

const char *server_io_uring(const struct server *s)
{
    return ring_state(s->batch.ring, s->options.uses_io_uring);
}

void server_configure(struct server *s, const struct server_options *options)
{
    s->options = *options;
    drop_addresses(&s->options);
}

uint64_t server_buffered_bytes(const struct server *s)
{
    struct service_buffers b = service_buffers(s->service);

    return s->stats.waiting_bytes + s->stats.query_bytes + b.input_bytes +
           b.gateway_client_bytes;
}

void server_reset_stats(struct server *s)
{
    struct server_stats old = s->stats;

    memset(&s->stats, 0, sizeof s->stats);
    s->stats.n_clients = old.n_clients;
    s->stats.n_paused = old.n_paused;
    s->stats.query_bytes = old.query_bytes;
    s->stats.waiting_bytes = old.waiting_bytes;
}
