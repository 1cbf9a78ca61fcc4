/* Gives a reply to the first call of a client, whether a node has sent it or
 * the gateway has made it. Replies are borrowed. Afterwards, the client may be
 * marked for closing. */
#ifndef GATEWAY_LOGIC_ANSWER_H
#define GATEWAY_LOGIC_ANSWER_H

#include "gateway/logic/gateway.h"

/* This answers the parts of a batch that have run; the others wait again. */
void answer_first(struct caller *c, struct bytes reply);
/* The same. owner: NULL, or the buffer that holds exactly the reply. The output
 * may take its memory, so the caller may only close it afterwards. */
void answer_first_from(struct caller *c, struct bytes reply,
                       struct buffer *owner);
/* If the first call is a SELECT, let it succeed without a node. Call it for
 * each part of a batch that fails, because the later requests rely on their
 * database. No call may be on the link. */
bool answer_select(struct caller *c);

#endif
