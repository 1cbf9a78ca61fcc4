/* Lets a push and the pop of the client that it wakes share one commit.
 *
 * When the leader has accepted a small push of its own client to an empty key,
 * the oldest waiters send their attempts (blocked.h) without waiting for its
 * commit. Such an "early" attempt is a guess. If it finds nothing or is
 * refused, the waiter keeps its place, and blocked_serve.c wakes it as usual.
 *
 * Any push can fail, so early attempts keep the order of waiters by two rules:
 * - The attempts of a queue follow all the pushes that they count on. Only in
 *   a pipeline of foreseen pushes can one precede the next push.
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

/* Whether a command may give elements to an idle waiter of any node. A script
 * may fill any key. */
bool blocked_may_wake(struct core *core, unsigned db, const struct command *c,
                      uint32_t argc, const struct bytes *argv);
/* Whether a command of the session must follow the pops that earlier requests
 * of that session have caused: it is no push or script, and may use a key of a
 * waiter. */
bool blocked_meets_waiters(const struct session *session, unsigned db,
                           const struct command *c, uint32_t argc,
                           const struct bytes *argv);
/* The same for the next request of the session. It is false at once unless an
 * earlier request may wake a client. */
static inline bool blocked_delays_next(const struct session *session,
                                       unsigned db, const struct command *c,
                                       uint32_t argc, const struct bytes *argv)
{
    return (session->wake.has_woken || session->requests.unstarted != NULL) &&
           blocked_meets_waiters(session, db, c, argc, argv);
}
/* A forward_wakes_cb: whether the new write w may wake a waiter. */
bool blocked_early_added(struct core *s, const struct write *w,
                         const struct proposal *p);
/* A forward_proposed_cb: send the early attempts for the write w. */
void blocked_early_proposed(struct core *s, const struct write *w);

#endif
