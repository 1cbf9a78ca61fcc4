/* The subcommands of CLIENT that concern the clients of other nodes too: LIST,
 * KILL and UNBLOCK in the scope of the caller (scope.h); PAUSE and UNPAUSE on
 * all nodes. It passes the others on to local_handler.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_ROSTER_H
#define NODE_CLIENT_ROSTER_H

#include "node/client/survey.h"

extern const struct handler roster_handler;

/* Answer a checked CLIENT of a peer. */
void roster_answer(struct core *s, uint32_t argc, const struct bytes *argv,
                   struct buffer *answer);

#endif
