/* The time after a lost link, until all clients have their settings on the next
 * node. choice.h says when the gateway leaves a node. */
#ifndef GATEWAY_LOGIC_FAILOVER_H
#define GATEWAY_LOGIC_FAILOVER_H

#include "gateway/logic/gateway.h"

struct failover {
    /* Writes wait until all clients are restored, at most
     * until this time. So the oldest write is sent first. 0: none waits. */
    uint64_t resume_ms;
    /* 1 plus the Raft term in which all subscribers were last on a node;
     * LINK_UNSETTLED: they are on none; 0: there were none. Pings report it. */
    uint64_t settled;
};

/* The active link is lost. */
void failover_begin(struct gateway *g);
/* The gateway has renewed its session in the cluster (lease.h), so writes could
 * be sent again. Delay them until resume_ms. */
void failover_hold_writes(struct gateway *g);
/* A client is about to subscribe. */
void failover_note_subscriber(struct gateway *g);
/* Call it when each client with pending work has had its dispatch_run. */
void failover_end_if_due(struct gateway *g);

#endif
