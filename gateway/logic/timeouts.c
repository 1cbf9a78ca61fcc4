/* Learns after how long clients time out in an outage, and delays a write that
 * is about to reach such a timeout. Otherwise both the write and the client's
 * retry could run. */
#include "gateway/logic/timeouts.h"

#include "gateway/logic/state.h"

void timeouts_note(struct gateway *g, uint64_t waited_ms)
{
    struct timeout *chosen = g->timeouts;

    for (struct timeout *t = chosen; t < g->timeouts + N_TIMEOUTS; t++) {
        if (waited_ms < t->ms + TIMEOUT_JITTER_MS &&
            t->ms < waited_ms + TIMEOUT_JITTER_MS) {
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
    if (call->queued.waiting_ms >= g->ticker.tick_ms || call->is_blocking) {
        return 0;
    }
    for (unsigned i = 0; i < N_TIMEOUTS; i++) {
        const struct timeout *t = &g->timeouts[i];
        uint64_t due_ms = call->queued.waiting_ms + t->ms;
        uint64_t before_ms =
            t->ms / 4 < TIMEOUT_BEFORE_MS ? t->ms / 4 : TIMEOUT_BEFORE_MS;

        if (g->ticker.tick_ms < t->until_ms &&
            g->ticker.tick_ms + before_ms >= due_ms &&
            g->ticker.tick_ms < due_ms + TIMEOUT_AFTER_MS) {
            return due_ms + TIMEOUT_AFTER_MS - g->ticker.tick_ms;
        }
    }
    return 0;
}
