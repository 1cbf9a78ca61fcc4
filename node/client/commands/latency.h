/* LATENCY HISTOGRAM: the times of each command on this node.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_COMMANDS_LATENCY_H
#define NODE_CLIENT_COMMANDS_LATENCY_H

#include "node/session/request.h"

/* Reply to r, which is LATENCY HISTOGRAM [command ...]. Commands that are
 * unknown or were never timed are omitted, as in Redis. */
void latency_histogram(const struct request *r, struct buffer *reply);

#endif
