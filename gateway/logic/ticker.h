/* The clock of the gateway's time limits; state.h has the functions that read
 * it.
 *
 * The timer ticks every TICK_MS, but sleeps while nothing is due. The ticks
 * that it skips still count.
 *
 * Invariant: the clock never passes due_ms - skipped_ms + LATE_MS. So it stops
 * while the timer is overdue, and a pause of the gateway is not taken for a
 * failure of the nodes.
 */
#ifndef GATEWAY_LOGIC_TICKER_H
#define GATEWAY_LOGIC_TICKER_H

#include "gateway/logic/gateway.h"

struct ticker {
    uint64_t start_ms;
    uint64_t tick_ms; /* of the last tick */
    uint64_t n_ticks;
    uint64_t scan_ms;    /* of the next check of all clients */
    uint64_t paused_ms;  /* by how much the clock lags behind the real one */
    uint64_t due_ms;     /* of the next tick */
    uint64_t woke_ms;    /* when an event last ended an idle sleep */
    uint64_t skipped_ms; /* by how much ticker_skip has delayed due_ms */
    bool is_asleep;
};

void ticker_init(struct gateway *g);
/* Count a tick. Returns whether the check of all clients is due. */
bool ticker_advance(struct gateway *g);
/* Skip the ticks before this time. A past time ends the sleep. */
void ticker_sleep(struct gateway *g, uint64_t until_ms);
/* The same while something waits: the checks of the clients still run. */
void ticker_skip(struct gateway *g, uint64_t until_ms);
/* The next end of a period. All periods begin together, so they share ticks. */
uint64_t ticker_next_ms(const struct gateway *g, uint64_t after_ms,
                        uint64_t period_ms);

#endif
