#include "node/net/transport.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/net/listen.h"
#include "node/net/peer.h"
#include "node/net/run_clock.h"
#include "node/net/server_log.h"

enum { PENDING_CHECK_MS = 500 };

/* splitmix64, for the jitter of delays. */
uint64_t transport_random(struct transport *t)
{
    uint64_t z = (t->random += UINT64_C(0x9e3779b97f4a7c15));

    z = (z ^ (z >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    z = (z ^ (z >> 27)) * UINT64_C(0x94d049bb133111eb);
    return z ^ (z >> 31);
}

struct peer *transport_find(const struct transport *t, uint64_t id)
{
    for (unsigned i = 0; i < t->n_peers; i++) {
        if (t->peers[i]->id == id) {
            return t->peers[i];
        }
    }
    return NULL;
}

void transport_handle_closed(struct transport *t)
{
    assert(t->n_handles > 0);
    t->n_handles--;
    if (t->n_handles == 0) {
        assert(t->closing);
        free(t);
    }
}

static void own_handle_closed(uv_handle_t *handle)
{
    transport_handle_closed(handle->data);
}

static void listener_closed(void *ctx)
{
    transport_handle_closed(ctx);
}

static void incoming(void *ctx, uv_tcp_t *socket)
{
    peer_in_accept(ctx, socket, NULL);
}

static void incoming_tls(void *ctx, SSL *ssl)
{
    peer_in_accept(ctx, NULL, ssl);
}

static int start_acceptor(struct transport *t, struct err_info *info)
{
    static const struct welcome refusal = {
        .reason = HANDSHAKE_SECRET,
        .text = "the cluster requires its secret: set --cluster-secret-file"};
    struct acceptor_options o = {.tls = t->tls,
                                 .port = "peer",
                                 .n_max = PEER_PENDING_MAX,
                                 .plain_reply = t->plain_refusal,
                                 .accepted = incoming_tls,
                                 .ctx = t};

    o.plain_reply_size = welcome_encode(&refusal, t->plain_refusal);
    return acceptor_start(&t->listener, &o, &t->acceptor, info);
}

/* Close connections that have not sent their hello in time. */
static void close_silent(uv_timer_t *timer)
{
    struct transport *t = timer->data;
    struct peer_in *in;

    while ((in = LIST_ITEM(t->pending.first, struct peer_in, link)) != NULL &&
           run_clock_loop_ms(t->loop) - in->since_ms > PEER_ATTEMPT_MS) {
        peer_in_close(in);
    }
}

int transport_open(uv_loop_t *loop, const struct transport_options *options,
                   const struct transport_events *events,
                   struct transport **out, struct err_info *info)
{
    struct transport *t = calloc(1, sizeof *t);
    int rc;

    if (t == NULL) {
        return err_set(info, ERR_NOMEM, "cannot start: out of memory");
    }
    t->loop = loop;
    t->tls = options->tls;
    t->events = *events;
    t->silence_ms = options->silence_ms;
    t->random = options->random_seed;
    listen_init(&t->listener, loop, incoming, t);
    uv_timer_init(loop, &t->pending_check);
    t->pending_check.data = t;
    t->n_handles = 2;
    if (options->listen_address[0] == '\0') {
        *out = t;
        return 0;
    }
    rc = listen_start(&t->listener, options->listen_address, "listen-peer",
                      t->tls == NULL, info);
    if (rc == 0 && t->tls != NULL) {
        rc = start_acceptor(t, info);
    } else if (rc == 0 && options->protected_mode &&
               !listen_is_loopback(&t->listener)) {
        rc = err_set(info, ERR_ACCESS,
                     "--listen-peer %s lets any machine join: give all nodes "
                     "one --cluster-secret-file (from 'openssl rand -hex 32'), "
                     "or set --protected-mode no",
                     options->listen_address);
    }
    if (rc != 0) {
        transport_close(t);
        return rc;
    }
    uv_timer_start(&t->pending_check, close_silent, PENDING_CHECK_MS,
                   PENDING_CHECK_MS);
    *out = t;
    return 0;
}

void transport_set_self(struct transport *t, const struct admission_self *self)
{
    const struct founders *now = &self->node.founders;
    const struct founders *before = &t->self.node.founders;
    bool has_news =
        now->n != before->n ||
        memcmp(now->ids, before->ids, now->n * sizeof *now->ids) != 0;
    bool has_new_cap = self->node.levels.allowed != t->self.node.levels.allowed;

    t->self = *self;
    /* Only a hello carries it. This lane is the one that is usually idle. */
    for (unsigned i = 0; has_new_cap && i < t->n_peers; i++) {
        peer_out_redial(&t->peers[i]->out[WIRE_LANE_BULK]);
    }
    for (unsigned i = 0; has_news && i < t->n_peers; i++) {
        peer_out_expedite(&t->peers[i]->out[WIRE_LANE_MAIN]);
    }
}

void transport_close(struct transport *t)
{
    t->closing = true;
    acceptor_stop(t->acceptor);
    while (t->n_peers > 0) {
        peer_close(t->peers[--t->n_peers]);
    }
    while (!list_is_empty(&t->pending)) {
        peer_in_close(LIST_ITEM(t->pending.first, struct peer_in, link));
    }
    resolver_close(&t->resolver);
    uv_close((uv_handle_t *)&t->pending_check, own_handle_closed);
    listen_close(&t->listener, listener_closed);
}

static void insert_peer(struct transport *t, struct peer *p)
{
    unsigned i = t->n_peers++;

    while (i > 0 && t->peers[i - 1]->id > p->id) {
        t->peers[i] = t->peers[i - 1];
        i--;
    }
    t->peers[i] = p;
}

/* Set the configured address. Returns whether the peer must be dialed again. A
 * connection stays: the address may be that of an old configuration. */
static bool move_peer(struct peer *p, const struct address *parsed,
                      const char *text)
{
    const struct peer_address reached = *peer_address(p);
    bool is_other = strcmp(reached.text, text) != 0;
    bool stays = is_other && p->out[WIRE_LANE_MAIN].state == OUT_UP;

    p->address.parsed = *parsed;
    memset(p->address.text, 0, sizeof p->address.text);
    memcpy(p->address.text, text, strlen(text));
    for (int lane = 0; lane < WIRE_N_LANES; lane++) {
        p->out[lane].elsewhere = stays;
    }
    memset(&p->advertised, 0, sizeof p->advertised);
    if (stays) {
        p->advertised = reached;
    } else if (is_other && p->in[WIRE_LANE_MAIN] != NULL) {
        peer_in_close(p->in[WIRE_LANE_MAIN]); /* a new hello has its address */
    }
    return is_other && !stays;
}

int transport_set_peer(struct transport *t, uint64_t id, const char *address)
{
    struct peer *p = transport_find(t, id);
    struct address parsed;
    int rc;

    if (id == t->self.node.id ||
        (p != NULL && strcmp(p->address.text, address) == 0)) {
        return 0;
    }
    rc = address_parse(address, &parsed, NULL);
    if (rc != 0) {
        return rc;
    }
    if (p == NULL) {
        if (t->n_peers == TRANSPORT_PEERS_MAX) {
            return ERR_TOOBIG;
        }
        rc = peer_new(t, id, &p);
        if (rc != 0) {
            return rc;
        }
        insert_peer(t, p);
    }
    if (move_peer(p, &parsed, address)) {
        for (int lane = 0; lane < WIRE_N_LANES; lane++) {
            peer_out_redial(&p->out[lane]);
        }
    }
    return 0;
}

void transport_set_hint(struct transport *t, uint64_t id, const char *address)
{
    struct peer *p = transport_find(t, id);

    if (p != NULL && p->advertised.text[0] == '\0' &&
        strcmp(p->address.text, address) != 0 &&
        address_parse(address, &p->advertised.parsed, NULL) == 0) {
        memcpy(p->advertised.text, address, strlen(address) + 1);
    }
}

const char *transport_refusal(const struct transport *t)
{
    for (unsigned i = 0; i < t->n_peers; i++) {
        if (t->peers[i]->refusal[0] != '\0') {
            return t->peers[i]->refusal;
        }
    }
    return "";
}

void transport_remove_peer(struct transport *t, uint64_t id)
{
    for (unsigned i = 0; i < t->n_peers; i++) {
        struct peer *p = t->peers[i];

        if (p->id != id) {
            continue;
        }
        t->n_peers--;
        memmove(&t->peers[i], &t->peers[i + 1],
                (t->n_peers - i) * sizeof(struct peer *));
        if (p->connected) {
            t->events.peer(t->events.ctx, id, false);
        }
        peer_close(p);
        return;
    }
}

void transport_set_instance(struct transport *t, uint64_t id,
                            const uint8_t *instance)
{
    struct peer *p = transport_find(t, id);

    if (p != NULL) {
        p->has_instance = true;
        memcpy(p->instance, instance, sizeof p->instance);
    }
}

bool transport_send(struct transport *t, uint64_t to,
                    const struct wire_frame *frame)
{
    struct peer *p = transport_find(t, to);
    struct peer_out *o;

    if (p == NULL || !p->connected) {
        return false;
    }
    o = &p->out[frame->lane];
    if (frame->lane == WIRE_LANE_URGENT && o->state != OUT_UP) {
        /* Only the main lane decides whether a peer is connected. */
        o = &p->out[WIRE_LANE_MAIN];
    }
    return peer_out_send(o, frame);
}

uint64_t transport_queued_bytes(const struct transport *t, uint64_t to,
                                enum wire_lane lane)
{
    const struct peer *p = transport_find(t, to);

    return p != NULL ? p->out[lane].queued_bytes : 0;
}

uint32_t transport_packet_bytes(const struct transport *t, uint64_t to)
{
    const struct peer *p = transport_find(t, to);

    return p != NULL ? peer_out_packet_bytes(&p->out[WIRE_LANE_BULK]) : 0;
}

unsigned transport_input_fds(const struct transport *t,
                             int fds[TRANSPORT_PEERS_MAX])
{
    unsigned n = 0;

    for (unsigned i = 0; i < t->n_peers; i++) {
        const struct peer_in *in = t->peers[i]->in[WIRE_LANE_MAIN];

        if (in != NULL &&
            uv_fileno((const uv_handle_t *)&in->stream.tcp, &fds[n]) == 0) {
            n++;
        }
    }
    return n;
}

void transport_flush(struct transport *t)
{
    while (!list_is_empty(&t->dirty)) {
        struct peer_out *o =
            LIST_ITEM(list_pop(&t->dirty), struct peer_out, dirty_link);

        o->dirty = false;
        peer_out_flush(o);
    }
}

bool transport_get_peer(const struct transport *t, unsigned i,
                        struct transport_peer *out)
{
    const struct peer *p;

    if (i >= t->n_peers) {
        return false;
    }
    p = t->peers[i];
    memset(out, 0, sizeof *out);
    out->id = p->id;
    memcpy(out->address, peer_address(p)->text, sizeof out->address);
    out->configuration = p->configuration;
    memcpy(out->client_address, p->client_address, sizeof out->client_address);
    out->connected = p->connected;
    out->levels = p->levels;
    out->n_sent = p->n_sent;
    out->n_received = p->n_received;
    out->n_connects = p->n_connects;
    return true;
}

const char *transport_client_address(const struct transport *t, uint64_t id)
{
    const struct peer *p = transport_find(t, id);

    if (id == t->self.node.id) {
        return t->self.node.client_address;
    }
    return p != NULL ? p->client_address : "";
}
