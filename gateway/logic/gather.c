/* Decides whether the requests for the active link wait for more.
 *
 * Each message wakes the node, which costs it more than ten requests do.
 * Clients that were answered together send their next requests one after the
 * other. So while requests keep arriving, the gateway collects them until most
 * of the recently busy clients wait for a reply again. */
#include "gateway/logic/private.h"

#include <assert.h>

enum {
    CLIENTS_MIN = 24, /* fewer lose more by the delay than the node gains */
    WAITING_PERCENT = 90,
    CALLS_MAX = 256,
    BYTES_MAX = 64 * 1024,
    QUIET_US = 200,
    DELAY_US_MAX = 1000,
    PEAK_UNIT = 256,
    PEAK_DECAY = 32 /* each message lowers the peak by this part */
};

void gather_add(struct caller *c, const struct call *call)
{
    struct gather *x = &c->gateway->gather;

    if (!call->is_blocking && c->n_prompt++ == 0) {
        x->n_waiting++;
    }
    if (x->n_waiting * PEAK_UNIT > x->peak) {
        x->peak = x->n_waiting * PEAK_UNIT;
    }
    x->held.n_calls++;
}

void gather_remove(struct caller *c, const struct call *call)
{
    assert(call->is_blocking || c->n_prompt > 0);
    if (!call->is_blocking && --c->n_prompt == 0) {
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
           buffer_size(&g->active->out) < BYTES_MAX;
}

bool gateway_gathers(struct gateway *g, unsigned node, uint64_t now_us)
{
    struct gathered *held = &g->gather.held;

    if (g->active != &g->nodes[node] || held->n_calls == 0) {
        return false;
    }
    if (held->n_calls > held->n_seen) {
        held->since_us = held->n_seen == 0 ? now_us : held->since_us;
        held->grown_us = now_us;
        held->n_seen = held->n_calls;
    }
    if (wants_more(g) && now_us - held->grown_us < QUIET_US &&
        now_us - held->since_us < DELAY_US_MAX) {
        return true;
    }
    *held = (struct gathered){0};
    g->gather.peak -= g->gather.peak / PEAK_DECAY;
    return false;
}
