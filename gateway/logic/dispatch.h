/* Sends the calls of a client over the active link.
 *
 * A caller is a client, a call is one of its requests, and the link is the
 * connection to a node that carries all clients. The session is the gateway's
 * record in the cluster, which stores the replies to its writes for a failover
 * (lease.h).
 *
 * Invariant: while a write is on the link, each unanswered call before it is a
 * write of the same session whose reply the cluster stores, or belongs to a
 * transaction that is such a write. recovery.c relies on that. */
#ifndef GATEWAY_LOGIC_DISPATCH_H
#define GATEWAY_LOGIC_DISPATCH_H

#include "gateway/logic/gateway.h"

/* Send the calls that may be sent, and answer the calls that need no node. */
void dispatch_run(struct caller *c);

#endif
