/* Learns the timeouts of the clients during an outage, and delays the writes
 * that are about to reach one.
 *
 * A write that is sent just before its client times out runs, and so does the
 * client's retry. A Redis that is down has no such writes, because none waits.
 * So a write that has waited about as long as one that was given up waits a
 * little longer. By then its client has left, or has a longer timeout. */
#include "gateway/logic/private.h"

enum {
    BEFORE_MAX_MS = 1000, /* or a quarter of the timeout: time for a commit */
    AFTER_MS = 500,       /* for a busy client to close its connection */
    JITTER_MS = 100       /* between two clients with the same timeout */
};

void timeouts_note(struct gateway *g, uint64_t waited_ms)
{
    struct timeout *chosen = g->timeouts;

    for (struct timeout *t = chosen; t < g->timeouts + N_TIMEOUTS; t++) {
        if (waited_ms < t->ms + JITTER_MS && t->ms < waited_ms + JITTER_MS) {
            chosen = t;
            break;
        }
        chosen = t->until_ms < chosen->until_ms ? t : chosen;
    }
    /* If the outage lasts, a retry times out before until_ms. */
    *chosen = (struct timeout){waited_ms, gateway_now_ms(g) + 2 * waited_ms};
}

uint64_t timeouts_delay_ms(const struct gateway *g, const struct call *call)
{
    if (call->waiting_ms >= g->tick_ms || call->is_blocking) {
        return 0;
    }
    for (unsigned i = 0; i < N_TIMEOUTS; i++) {
        const struct timeout *t = &g->timeouts[i];
        uint64_t due_ms = call->waiting_ms + t->ms;
        uint64_t before_ms =
            t->ms / 4 < BEFORE_MAX_MS ? t->ms / 4 : BEFORE_MAX_MS;

        if (g->tick_ms < t->until_ms && g->tick_ms + before_ms >= due_ms &&
            g->tick_ms < due_ms + AFTER_MS) {
            return due_ms + AFTER_MS - g->tick_ms;
        }
    }
    return 0;
}
