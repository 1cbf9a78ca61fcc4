/* The clock of the gateway's time limits; state.h has the functions that read
 * it.
 *
 * Invariant: the clock never passes limit_ms. So it stops while the timer is
 * overdue, and a pause of the gateway is not taken for a failure of the nodes.
 */
#ifndef GATEWAY_LOGIC_TICKER_H
#define GATEWAY_LOGIC_TICKER_H

#include "gateway/logic/gateway.h"

struct ticker {
    uint64_t tick_ms; /* of the last tick */
    uint64_t n_ticks;
    uint64_t scan_ms;   /* of the next check of all clients */
    uint64_t paused_ms; /* by how much the clock lags behind the real one */
    uint64_t limit_ms;  /* LATE_MS after the next planned tick */
};

void ticker_init(struct gateway *g);
/* Count a tick. Returns whether the check of all clients is due. */
bool ticker_advance(struct gateway *g);

#endif
