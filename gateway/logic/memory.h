/* Keeps the requests and replies of all clients within memory_max.
 *
 * The reply to a write can be the only copy of a job. So such replies may
 * exceed the limit by half, and their clients are closed last.
 *
 * The confirmations of a SUBSCRIBE or UNSUBSCRIBE arrive all at once, and
 * repeat the names in the request or the settings. Only their bytes beyond
 * those count, so that a full gateway can still confirm the end of all
 * subscriptions.
 *
 * Invariant: the totals are the sums of the shares. A share is that of the
 * client's last memory_count. */
#ifndef GATEWAY_LOGIC_MEMORY_H
#define GATEWAY_LOGIC_MEMORY_H

#include "gateway/logic/gateway.h"

struct memory_share {
    uint64_t bytes;
    uint64_t write_reply_bytes; /* a part of them */
    uint64_t changed_ms;
    bool cannot_shed; /* since that change, no request could be refused */
};

struct memory_total {
    uint64_t bytes, write_reply_bytes;
    uint64_t log_ms; /* no refusal is logged before this time */
};

void memory_count(struct caller *c);
/* Count a client. Above the limit, refuse requests or close any clients. */
void memory_enforce(struct caller *c);

#endif
