/* The line that describes a client in CLIENT LIST, CLIENT INFO and ACL LOG.
 * Client libraries parse it, and fail if it lacks a field that they expect.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_DESCRIPTION_H
#define NODE_CLIENT_DESCRIPTION_H

#include "node/session/session.h"

/* The steps for one line; see SERVICE_STEP_BUDGET. */
enum { DESCRIPTION_STEPS = 1400 };

/* The line for a client that this node does not know. No client has its id. */
extern const char description_unknown[];

/* Append the line, without a line end. Errors: in b->failed. */
void description_put(struct buffer *b, const struct session *of);

#endif
