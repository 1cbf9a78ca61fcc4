/* Gives a reply to the first call of a client, whether a node has sent it or
 * the gateway has made it. Replies are borrowed. Afterwards, the client may be
 * marked for closing.
 *
 * A caller is a client, a call is one of its requests, and the link is the
 * connection to a node that carries all clients. A batch is several calls, its
 * parts, that were sent as one write (batch.h). */
#ifndef GATEWAY_LOGIC_ANSWER_H
#define GATEWAY_LOGIC_ANSWER_H

#include "gateway/logic/gateway.h"

/* This answers the parts of a batch that have run; the others wait again. */
void answer_first(struct caller *c, struct bytes reply);
/* If the first call is a SELECT, let it succeed without a node. Call it for
 * each part of a batch that fails, because the later requests rely on their
 * database. No call may be on the link. */
bool answer_select(struct caller *c);

#endif
