/* Keeps the requests and replies of all clients within memory_max.
 *
 * The reply to a write can be the only copy of a popped element, such as a job
 * from a queue. So such replies may exceed the limit by half, and their clients
 * are closed last.
 *
 * Only closing a client could take a subscription back. So a SUBSCRIBE reserves
 * its memory before it is sent, or is refused, and subscriptions are no reason
 * to close a client that reads. They may fill the limit, but other requests and
 * replies can always use an eighth of it.
 *
 * The requests that change a client's subscriptions repeat their names, and so
 * do the confirmations. Each of the two counts only beyond the size of these
 * subscriptions, so that a full gateway can still end them. Ended subscriptions
 * count until their confirmations are read.
 *
 * A share is the memory of one client.
 *
 * Invariant: the totals are the sums of the shares. A share has the values of
 * the client's last memory_count. */
#ifndef GATEWAY_LOGIC_MEMORY_H
#define GATEWAY_LOGIC_MEMORY_H

#include "gateway/logic/call.h"

struct memory_share {
    uint64_t bytes;
    uint64_t write_reply_bytes, subscription_bytes; /* parts of them */
    uint64_t changed_ms;
    bool cannot_shed; /* since that change, no request could be refused */
};

struct memory_total {
    uint64_t bytes, write_reply_bytes, subscription_bytes;
    uint64_t log_ms; /* no refusal is logged before this time */
};

void memory_count(struct caller *c);
/* Count a client. Above the limit, refuse requests or close any clients. */
void memory_enforce(struct caller *c);
/* Reserve the memory of the subscriptions that the first unsent call adds. For
 * that, stalled clients may be closed. False: the call cannot be sent. If no
 * earlier call can free memory, it has been replaced by a refusal. */
bool memory_reserve(struct caller *c, struct call *call);

#endif
