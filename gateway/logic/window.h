/* Counts what is unanswered on the active link, so that its node gets a bounded
 * load.
 *
 * Invariant: the counts are the sums over all callers, of the calls in
 * CALL_SENT and of the frames that restore the state of a client's connection
 * after a failover. */
#ifndef GATEWAY_LOGIC_WINDOW_H
#define GATEWAY_LOGIC_WINDOW_H

#include "gateway/logic/gateway.h"

struct window {
    uint64_t n_sent, sent_bytes;
    uint64_t n_unrepeatable; /* calls that cannot be repeated */
    bool has_waiter;         /* a caller waits until sent_bytes falls */
};

void window_take(struct gateway *g, uint64_t n, uint64_t bytes);
void window_release(struct gateway *g, uint64_t n, uint64_t bytes);
/* Count a call with is_unrepeatable that enters or leaves the link. */
void window_count_unrepeatable(struct gateway *g, bool enters);
/* Whether fewer bytes are unanswered. If not, the next release of bytes wakes
 * all callers. */
bool window_is_below(struct gateway *g, uint64_t bytes);

#endif
