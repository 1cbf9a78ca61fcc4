/* BLPOP and the other commands that wait for elements.
 *
 * A client waits on its own node (waiter.h), and the log has only its attempts
 * to take elements (attempt.h). The command begins when it is first in its
 * session. If a key has elements here, it sends an attempt; otherwise it passes
 * the read barrier and checks again. After that, each change of a key lets the
 * oldest waiters send attempts, at most one for each element. A waiter whose
 * attempt was empty keeps its place. XREAD reads the local state instead.
 * Older waiters of other nodes come first (turn.h).
 *
 * No wake-up is lost, by this invariant: if a queue has elements and a waiter
 * without an attempt, then it is marked, an attempt has a claim on it, it is
 * delayed by reply_space.h, or the waiter defers to a place of turn.h, which
 * ends in bounded time. The end of a claim or place marks the queue, and an
 * empty attempt marks all queues of its waiter.
 *
 * Failure cases:
 * - A client repeats ONCE while its first try still waits, on any node: when
 *   one try stores the token, the others send an attempt, which returns that
 *   reply. So the client gets the element, and no try takes a second one.
 * - Timeout or CLIENT UNBLOCK during an attempt: its result comes first.
 * - Timeout while it defers: it sends an attempt, as the peer may have failed.
 * - Timeout while its queue is delayed: it waits on, and gets its elements.
 * - The input of the client ends, or the node shuts down: the connection is
 *   closed without a reply, and its later requests never run, as in Redis.
 * - This node cannot follow the log for request_timeout_ms: -CLUSTERDOWN.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_BLOCKED_H
#define NODE_CLIENT_BLOCKED_H

#include "node/client/waiter.h"
#include "node/session/request.h"

#define BLOCKED_ERROR_UNBLOCKED "UNBLOCKED client unblocked via CLIENT UNBLOCK"

enum { BLOCKED_CLAIMS_MAX = 256 }; /* attempts in progress for one queue */

struct blocked_clients {
    struct waiter_index waiters;
    uint64_t n;            /* in REQUEST_BLOCKED */
    struct table by_token; /* the waiters with ONCE */
    struct list answered;  /* those whose token may have got a reply */
};

extern const struct handler blocked_handler;

/* Whether a checked call needs blocked_handler. */
bool blocked_may_wait(const struct command *command, uint32_t argc,
                      const struct bytes *argv);
/* Whether the first request of a session is such a call, and not answered. */
bool blocked_is_waiting(const struct session *session);
/* CLIENT UNBLOCK. False: the session is not blocked. */
bool blocked_unblock(struct session *session, bool with_error);
/* The input of a session has ended, or it is being closed. */
void blocked_end_session(struct session *session);

/* As store_touch_cb. */
void blocked_touched(struct core *s, unsigned db, const struct bytes *key,
                     bool present);
/* This node has not followed the log for too long. */
void blocked_give_up(struct core *s);
/* The node shuts down. */
void blocked_drained(struct core *s);
/* Serve the waiters of changed keys; for core_bind. */
void blocked_serve(struct core *s);
/* Call blocked_timer, and then advance_all, at this time. */
uint64_t blocked_deadline_ms(const struct core *s);
void blocked_timer(struct core *s);

#endif
