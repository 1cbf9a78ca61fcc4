/* Sends the calls of a client over the active link.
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
