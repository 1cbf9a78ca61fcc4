/* The subcommands of CLIENT that also affect the clients of other nodes. LIST,
 * KILL and UNBLOCK cover the other nodes if the caller regards this node as the
 * Redis master (scope.h); PAUSE and UNPAUSE apply to all nodes. All other
 * subcommands are passed to local_handler.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_COMMANDS_CLIENT_LIST_H
#define NODE_CLIENT_COMMANDS_CLIENT_LIST_H

#include "node/client/peer_query.h"

extern const struct handler client_list_handler;

/* Run a CLIENT command that a peer has sent, and write this node's answer. The
 * arguments have been checked. */
void client_list_answer(struct core *s, uint32_t argc, const struct bytes *argv,
                        struct buffer *answer);

#endif
