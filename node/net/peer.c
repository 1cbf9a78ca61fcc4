/* Whether a peer is connected, from the state of its connections.
 *
 * If the outgoing main connection breaks, the last bytes of a dead peer may
 * still be in the incoming socket. So the loss is reported when the incoming
 * connection has ended too, or after PEER_GRACE_MS. An incoming connection that
 * ends has delivered everything, so its loss is reported at once. */
#include "node/net/peer.h"

#include <stdlib.h>
#include <string.h>

#include "node/net/server_log.h"

static void grace_over(uv_timer_t *timer)
{
    peer_update(timer->data);
}

int peer_new(struct transport *t, uint64_t id, struct peer **out)
{
    struct peer *p = calloc(1, sizeof *p);

    if (p == NULL) {
        return ERR_NOMEM;
    }
    p->transport = t;
    p->id = id;
    uv_timer_init(t->loop, &p->grace);
    p->grace.data = p;
    p->n_handles = 1;
    for (int lane = 0; lane < WIRE_N_LANES; lane++) {
        peer_out_init(&p->out[lane], p, (enum wire_lane)lane);
    }
    t->n_handles++;
    *out = p;
    return 0;
}

static void grace_closed(uv_handle_t *handle)
{
    peer_handle_closed(handle->data);
}

void peer_handle_closed(struct peer *p)
{
    struct transport *t = p->transport;

    p->n_handles--;
    if (p->n_handles == 0) {
        free(p);
        transport_handle_closed(t);
    }
}

void peer_close(struct peer *p)
{
    p->closing = true;
    for (int lane = 0; lane < WIRE_N_LANES; lane++) {
        peer_out_close(&p->out[lane]);
        if (p->in[lane] != NULL) {
            peer_in_close(p->in[lane]);
        }
    }
    uv_close((uv_handle_t *)&p->grace, grace_closed);
}

const struct peer_address *peer_address(const struct peer *p)
{
    return p->out[WIRE_LANE_MAIN].elsewhere ? &p->advertised : &p->address;
}

static void report(struct peer *p, bool connected)
{
    struct transport *t = p->transport;

    p->connected = connected;
    if (connected) {
        p->n_connects++;
    }
    server_log_event(EVENT_INFO, "%s peer=%llu address=%s client_address=%s",
                     connected ? "peer_connected" : "peer_disconnected",
                     member_number(p->id), peer_address(p)->text,
                     p->client_address);
    t->events.peer(t->events.ctx, p->id, connected);
}

void peer_update(struct peer *p)
{
    bool up =
        p->out[WIRE_LANE_MAIN].state == OUT_UP && p->in[WIRE_LANE_MAIN] != NULL;

    if (p->closing) {
        return;
    }
    if (p->connected && (p->broken || !up)) {
        if (uv_is_active((uv_handle_t *)&p->grace)) {
            return;
        }
        p->broken = false;
        report(p, false);
    }
    if (!p->connected && up) {
        p->broken = false;
        report(p, true);
    }
}

void peer_broken(struct peer *p, enum wire_lane lane)
{
    if (lane != WIRE_LANE_MAIN || p->closing) {
        return;
    }
    p->broken = p->connected;
    if (p->connected && p->out[WIRE_LANE_MAIN].state != OUT_UP &&
        p->in[WIRE_LANE_MAIN] != NULL) {
        if (!uv_is_active((uv_handle_t *)&p->grace)) {
            uv_timer_start(&p->grace, grace_over, PEER_GRACE_MS, 0);
        }
        return;
    }
    uv_timer_stop(&p->grace);
    peer_update(p);
}

/* A connection to the old address is left to fail. */
static void learn_address(struct peer *p, const char *text)
{
    struct address parsed;

    if (strcmp(text, p->advertised.text) == 0 ||
        strcmp(text, p->address.text) == 0 ||
        address_parse(text, &parsed, NULL) != 0 ||
        address_is_wildcard(&parsed)) {
        return;
    }
    p->advertised.parsed = parsed;
    memcpy(p->advertised.text, text, sizeof p->advertised.text);
}

void peer_learn(struct peer *p, const struct handshake_node *node)
{
    p->configuration = node->configuration;
    p->levels = node->levels;
    learn_address(p, node->peer_address);

    memcpy(p->client_address, node->client_address, sizeof p->client_address);
}

struct admission_known peer_known(const struct transport *t,
                                  const struct peer *p,
                                  const struct handshake_node *node)
{
    struct admission_known known = {.member = p != NULL};

    if (p != NULL && p->has_instance) {
        known.instance = p->instance;
    }
    for (unsigned i = 0; i < t->n_peers; i++) {
        uint64_t id = t->peers[i]->id;
        bool is_there =
            strcmp(t->peers[i]->address.text, node->peer_address) == 0;

        if (member_has_number(id, member_number(node->id)) ||
            (is_there && admission_is_own_number(node, id))) {
            known.with_number = id;
        } else if (is_there && !member_is_seat(id)) {
            known.at_address = id;
        }
    }
    return known;
}

bool peer_refusal_is_normal(unsigned reason)
{
    return reason == HANDSHAKE_EMPTY || reason == HANDSHAKE_AGAIN;
}

bool peer_may_log(struct peer_log_limit *limit, uint64_t now_ms,
                  uint64_t interval_ms, unsigned reason)
{
    if (limit->reason == reason && limit->last_ms != 0 &&
        now_ms - limit->last_ms < interval_ms) {
        return false;
    }
    limit->reason = reason;
    limit->last_ms = now_ms;
    return true;
}
