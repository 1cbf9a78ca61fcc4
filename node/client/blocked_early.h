/* Lets a push and the pop of the client that it wakes share one commit.
 *
 * When the leader has accepted a small push of its own client to an empty key,
 * the oldest waiters send their attempts (blocked.h) without waiting for its
 * commit. Such an "early" attempt is a guess. If it finds nothing or is
 * refused, the waiter keeps its place, and blocked_serve.c wakes it as usual.
 *
 * Any push can fail, so early attempts keep the order of waiters by two rules:
 * - The attempts of a queue follow all the pushes that they count on.
 * - No attempt is early if another node has an older waiter.
 *
 * A waiter with ONCE sends none, because its token could store an error.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_BLOCKED_EARLY_H
#define NODE_CLIENT_BLOCKED_EARLY_H

#include "node/session/core.h"

/* forward_proposed_cb */
void blocked_early_proposed(struct core *s, const struct write *w);

#endif
