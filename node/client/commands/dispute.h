/* Decides which commands wait for the end of a disputed time (cluster_time.h),
 * instead of getting -TRYAGAIN at once. pause.h holds them back.
 *
 * These are TIME, and scripts whose source has that name in quotes. The guess
 * affects only the waiting: the leader refuses every script that calls TIME.
 *
 * A connection waits at most one request timeout in all, so that a long dispute
 * does not stall its other commands. A node has at most one dispute.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_COMMANDS_DISPUTE_H
#define NODE_CLIENT_COMMANDS_DISPUTE_H

#include "node/session/request.h"

struct dispute_wait {
    uint64_t until_ms; /* 0: the session has not waited yet */
};

/* Whether this node would refuse TIME now. */
bool dispute_is_open(const struct core *s);
/* Whether the session's next command should wait for an open dispute. The
 * command has not been checked yet. */
bool dispute_holds(struct dispute_wait *w, struct core *s, uint32_t argc,
                   const struct bytes *argv);

#endif
