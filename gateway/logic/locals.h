/* Completes the stored reply of a transaction that contains INFO or another
 * command that a node answers from its own state.
 *
 * The stored reply has PONG in the place of such a command
 * (node/client/commands/local.c). The gateway cuts the reply at these places,
 * and sends each command to the next node. The client gets the pieces and the
 * new replies in order, which together are the reply of its EXEC. A client that
 * can get messages gets -UNKNOWN in these places, because none may arrive in
 * between. */
#ifndef GATEWAY_LOGIC_LOCALS_H
#define GATEWAY_LOGIC_LOCALS_H

#include "gateway/logic/gateway.h"

/* Answer the first call, an EXEC, with its stored reply. This may insert calls
 * before the client's other calls, none of which may be on the link. */
void locals_answer(struct caller *c, struct bytes reply);

#endif
