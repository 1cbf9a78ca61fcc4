/* The gateway's timer, and the clock of its time limits. That clock omits
 * pauses of the process, which gateway_real_ms includes. */
#include "gateway/logic/ticker.h"

#include "gateway/logic/state.h"
#include "util/number.h"

void ticker_init(struct gateway *g)
{
    g->ticker.start_ms = g->ticker.tick_ms = gateway_real_ms(g);
    g->ticker.due_ms = g->ticker.tick_ms + TICK_MS;
}

uint64_t ticker_next_ms(const struct gateway *g, uint64_t after_ms,
                        uint64_t period_ms)
{
    return after_ms + period_ms - (after_ms - g->ticker.start_ms) % period_ms;
}

uint64_t gateway_deadline_ms(const struct gateway *g)
{
    return g->ticker.paused_ms + g->ticker.due_ms;
}

void ticker_sleep(struct gateway *g, uint64_t until_ms)
{
    struct ticker *t = &g->ticker;

    if (until_ms > gateway_now_ms(g)) {
        t->is_asleep = true;
        t->due_ms = until_ms;
    } else if (t->is_asleep) {
        uint64_t n_skipped = gateway_n_ticks(g) - t->n_ticks;

        if (gateway_now_ms(g) >= t->due_ms) {
            t->due_ms -= t->skipped_ms; /* a stopped clock must not jump */
        }
        t->is_asleep = false;
        t->n_ticks += n_skipped;
        t->tick_ms += n_skipped * TICK_MS;
        t->woke_ms = t->skipped_ms == 0 ? t->tick_ms : t->woke_ms;
        t->skipped_ms = 0;
        t->due_ms = number_min(t->due_ms, t->tick_ms + TICK_MS);
    }
}

void ticker_skip(struct gateway *g, uint64_t until_ms)
{
    struct ticker *t = &g->ticker;

    while (t->due_ms < number_min(until_ms, t->scan_ms)) {
        t->is_asleep = true;
        t->skipped_ms += TICK_MS;
        t->due_ms += TICK_MS;
    }
}

bool ticker_advance(struct gateway *g)
{
    struct ticker *t = &g->ticker;

    t->n_ticks = gateway_n_ticks(g) + !t->is_asleep;
    t->is_asleep = false;
    t->tick_ms = gateway_now_ms(g);
    t->paused_ms = gateway_real_ms(g) - t->tick_ms;
    t->due_ms = t->tick_ms + TICK_MS;
    t->skipped_ms = 0;
    if (t->tick_ms < t->scan_ms) {
        return false;
    }
    t->scan_ms = t->tick_ms + SCAN_MS;
    return true;
}
