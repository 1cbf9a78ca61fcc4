/* Sends the calls of a client over the active link.
 *
 * Invariant: while a write is on the link, each unanswered call before it has a
 * stamp of the same session, or a reply that the gateway knows: it belongs to a
 * transaction with such a stamp, or is CLIENT CACHING. The write runs only
 * after the replies to those stamps are stored, or have arrived
 * (node/link/stored_read.h). recovery.c relies on that. */
#ifndef GATEWAY_LOGIC_DISPATCH_H
#define GATEWAY_LOGIC_DISPATCH_H

#include "gateway/logic/gateway.h"

/* Send the calls that may be sent, and answer the calls that need no node. */
void dispatch_run(struct caller *c);

#endif
