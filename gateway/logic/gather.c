/* Delays the requests to the node in use for a moment, so that those of many
 * clients share one message. */
#include "gateway/logic/gather.h"

#include <assert.h>

#include "gateway/logic/state.h"

enum {
    CLIENTS_MIN = 24, /* fewer lose more by the delay than the node gains */
    WAITING_PERCENT = 90,
    CALLS_MAX = 256,
    BYTES_MAX = 64 * 1024,
    PEAK_UNIT = 256, /* gather.peak is a fixed-point number of clients */
    PEAK_DECAY = 32, /* each message lowers the peak by this part */
    LONE_DECAY = 4   /* the same if one client has waited for others in vain */
};

void gather_add(struct caller *c, const struct call *call)
{
    struct gather *x = &c->gateway->gather;

    if (!call->is_blocking && c->gather.n_nonblocking++ == 0) {
        x->n_waiting++;
    }
    if (x->n_waiting * PEAK_UNIT > x->peak) {
        x->peak = x->n_waiting * PEAK_UNIT;
    }
    x->held.n_calls++;
}

void gather_remove(struct caller *c, const struct call *call)
{
    assert(call->is_blocking || c->gather.n_nonblocking > 0);
    if (!call->is_blocking && --c->gather.n_nonblocking == 0) {
        c->gateway->gather.n_waiting--;
    }
}

static bool wants_more(const struct gateway *g)
{
    const struct gather *x = &g->gather;
    unsigned n_busy = x->peak / PEAK_UNIT;

    return n_busy >= CLIENTS_MIN &&
           100 * x->n_waiting < WAITING_PERCENT * n_busy &&
           x->held.n_calls < CALLS_MAX &&
           buffer_size(&g->choice.active->frames.out) < BYTES_MAX;
}

bool gateway_gathers(struct gateway *g, unsigned node, uint64_t now_us)
{
    struct gathered *held = &g->gather.held;

    if (g->choice.active != &g->nodes[node] || held->n_calls == 0) {
        return false;
    }
    if (held->n_calls > held->n_seen) {
        held->since_us = held->n_seen == 0 ? now_us : held->since_us;
        held->grown_us = now_us;
        held->n_seen = held->n_calls;
    }
    if (wants_more(g) && now_us - held->grown_us < GATHER_QUIET_US &&
        now_us - held->since_us < GATHER_MAX_US) {
        return true;
    }
    bool is_lone = wants_more(g) && g->gather.n_waiting == 1;

    *held = (struct gathered){0};
    g->gather.peak -= g->gather.peak / (is_lone ? LONE_DECAY : PEAK_DECAY);
    return false;
}
