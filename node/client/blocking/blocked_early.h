/* Lets a push and the pop of the client that it wakes share one commit.
 *
 * When the leader has accepted a small push of its own client to an empty key,
 * the oldest waiters send their attempts (blocked.h) without waiting for its
 * commit. Such an "early" attempt is a guess. If it finds nothing or is
 * refused, the waiter keeps its place, and blocked_serve.c wakes it as usual.
 *
 * Any push can fail, so early attempts keep the order of waiters by two rules:
 * - The attempts of a queue follow all the pushes that they count on. Only in
 * the pipeline of a gateway's client does each directly follow its own push
 * (node/session/wake.h).
 * - No attempt is early if another node has an older waiter.
 *
 * A waiter with several keys must take from the key that gets elements first.
 * So it sends no early attempt while an "unforeseen" write is in progress: a
 * script, or another write whose elements are unknown until it has run.
 *
 * A waiter with ONCE sends none, because an error could be stored as the reply
 * for its token.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_BLOCKING_BLOCKED_EARLY_H
#define NODE_CLIENT_BLOCKING_BLOCKED_EARLY_H

#include "node/session/core.h"

/* Whether a client is blocked, here or on a peer. */
bool blocked_has_waiters(const struct core *s);
/* Whether a command may give elements to an idle waiter of any node. A script
 * may fill any key, so the leader calls this for each write while it runs the
 * script (leader_events.wakes). */
bool blocked_may_wake(void *core, unsigned db, const struct command *c,
                      uint32_t argc, const struct bytes *argv);
/* A forward_wakes_cb: whether the new write w may wake a waiter. */
bool blocked_early_added(struct core *s, const struct write *w,
                         const struct proposal *p);
/* leader_events.recorded: the leader has run a script, and `result` has its
 * writes. If they wake nobody, the next writes of their client begin at once,
 * and so share the commit. */
void blocked_early_recorded(void *core, uint64_t id, struct bytes result);
/* Let the client of an applied entry wait for the peers that it may wake. */
void blocked_early_applied(struct core *s, const struct proposal *p);
/* A forward_proposed_cb: send the early attempts for the write w. */
void blocked_early_proposed(struct core *s, const struct write *w);

#endif
