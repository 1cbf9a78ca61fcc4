/* The command PUBSUB across nodes: it counts the channels and subscribers of
 * all nodes, if the client regards this node as the Redis master (scope.h), and
 * otherwise those of this node.
 *
 * NUMSUB asks all nodes about CHANNEL_STEP channels at a time. The nodes' lists
 * of channels and patterns are also merged in steps, so that the event loop is
 * not blocked.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_COMMANDS_PUBSUB_COUNTS_H
#define NODE_CLIENT_COMMANDS_PUBSUB_COUNTS_H

#include "node/client/peer_query.h"

extern const struct handler pubsub_counts_handler;

/* Write this node's part of the answer to a PUBSUB command that a peer has
 * sent. The arguments have been checked. */
void pubsub_counts_answer(struct core *s, uint32_t argc,
                          const struct bytes *argv, struct buffer *answer);

#endif
