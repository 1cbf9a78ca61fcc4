/* BLPOP and the other commands that wait for elements.
 *
 * A blocked client, or "waiter", waits in a queue on its own node (waiter.h).
 * Only its "attempts" are logged: writes that try to pop without waiting
 * (attempt.h). The command begins when it is first in its session. If one of
 * its keys has elements on this node, it sends an attempt; otherwise it waits
 * for the read barrier and checks again. After that, each change of a key lets
 * the oldest waiters send attempts, at most one for each element. A waiter
 * whose attempt found nothing keeps its place. Older waiters on other nodes
 * come first (turn.h). XREAD takes nothing, so it reads the local store
 * instead. On the leader, an attempt can directly follow a push that is not
 * committed yet (blocked_early.h).
 *
 * A client that finds elements, and no waiter for its keys, joins no queue. All
 * such clients join theirs, oldest first, as soon as one of their attempts
 * fails or another client joins a queue. So each has the place of its arrival.
 * Equal pops that follow in its pipeline share the attempt of such a client.
 *
 * No wake-up is lost. If a key has elements, and its queue has a waiter without
 * an attempt, then one of these holds, and each leads to the queue being
 * served:
 * - The queue is marked for blocked_serve.
 * - An attempt has claimed the elements. Its end marks the queue; if it found
 *   nothing, it marks all queues of its waiter.
 * - The queue is delayed until there is memory for a reply (reply_space.h).
 * - The waiter's last attempt got -OOM. BLOCKED_RETRY_MS later, its queues are
 *   marked.
 * - The waiter lets an older waiter of another node go first. That ends within
 *   a bounded time, and marks the queue.
 *
 * Failure cases:
 * - A client repeats a command with ONCE while its first try still waits, on
 *   any node: when one try has stored its reply under the token, the other
 *   tries send an attempt, which returns that same reply. So the client gets
 *   the element, and no try takes a second element.
 * - Timeout or CLIENT UNBLOCK during an attempt: the client still gets the
 *   elements that the attempt takes.
 * - Timeout while another node's waiter has the turn: the client sends an
 *   attempt anyway, because that node may have failed.
 * - Timeout while the queue is delayed: the client keeps waiting, and gets its
 *   elements.
 * - An attempt gets -OOM: the client keeps waiting, and gets null at its
 *   timeout. Workers such as those of Celery exit at an error from their pop.
 * - The client closes its input, or the node shuts down: the connection is
 *   closed without a reply, and its later requests never run, as in Redis.
 * - This node cannot keep up with the log for request_timeout_ms: -CLUSTERDOWN.
 *
 * blocked.c begins and ends a command, blocked_serve.c decides which waiters to
 * wake, and blocked_state.c keeps the state of each waiter.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_BLOCKING_BLOCKED_H
#define NODE_CLIENT_BLOCKING_BLOCKED_H

#include "node/client/blocking/blocked_serve.h"
#include "node/client/blocking/blocked_state.h"

extern const struct handler blocked_handler;

/* Whether a command may block, and so needs blocked_handler. Its arguments must
 * have been checked. */
bool blocked_may_wait(const struct command *command, uint32_t argc,
                      const struct bytes *argv);
/* Whether the session's first request is an unanswered blocking command. */
bool blocked_is_waiting(const struct session *session);
/* Execute CLIENT UNBLOCK on a session. Returns false if it is not blocked. */
bool blocked_unblock(struct session *session, bool with_error);
/* If an attempt of the session is in progress, let its result end the wait, and
 * return true. */
bool blocked_end_after_attempt(struct session *session);
/* End the session's blocking command, because the client has closed its input
 * or the session is being closed. Popped elements that were not delivered are
 * put back. */
void blocked_end_session(struct session *session);

/* Answer the waiting clients with -CLUSTERDOWN, because this node has not kept
 * up with the leader's log for too long. */
void blocked_give_up(struct core *s);
/* Close the connections of the waiting clients, because the node is shutting
 * down. */
void blocked_drained(struct core *s);

#endif
