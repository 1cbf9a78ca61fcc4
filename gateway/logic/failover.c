/* Tracks the time after the gateway has lost its node, until all clients are
 * restored on the next one. */
#include "gateway/logic/failover.h"

#include "gateway/logic/state.h"

void failover_begin(struct gateway *g)
{
    if (g->failover.settled != 0) {
        g->failover.settled = LINK_UNSETTLED;
    }
}

void failover_hold_writes(struct gateway *g)
{
    g->failover.resume_ms = gateway_now_ms(g) + RESUME_MS;
}

void failover_note_subscriber(struct gateway *g)
{
    if (g->failover.settled == 0) {
        g->failover.settled = LINK_UNSETTLED;
    }
}

void failover_end_if_due(struct gateway *g)
{
    bool is_restored = gateway_serving(g) != NULL && g->lease.is_current &&
                       g->attachments.n_restoring == 0;

    if (g->failover.resume_ms != 0 &&
        (is_restored || gateway_now_ms(g) >= g->failover.resume_ms)) {
        g->failover.resume_ms = 0;
        callers_wake_all(g);
    }
    if (is_restored && g->failover.settled != 0) {
        g->failover.settled = g->choice.active->term + 1;
    }
}
