/* Runs the first request of a session, and delivers its reply.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_REPLY_H
#define NODE_SESSION_REPLY_H

#include "node/session/request.h"

/* Execute a command and append its reply. clock_ms is the leader's clock.
 * Returns false if a read found a key that has expired by clock_ms, but not yet
 * by the clock in the applied log; the reply must then be discarded. */
bool session_run_command(struct core *s, const struct command *command,
                         uint32_t argc, const struct bytes *argv, unsigned db,
                         uint64_t clock_ms, bool resp3, struct buffer *reply);
/* The same for the command of r, with these arguments and into r->reply. The
 * time counts as that of r. */
bool session_run_read(struct request *r, uint32_t argc,
                      const struct bytes *argv, uint64_t clock_ms);
/* Charge the budget of this loop iteration for the arguments and the reply of
 * r. The command counts only its own work on the store. */
void session_count_work(const struct request *r, size_t reply_bytes);
/* Whether a read may run now: the session's output has space, and no work on
 * the store is paused halfway. If not, the session is tried again soon. */
bool session_has_space(struct session *session);
/* Set the time limit of a request that cannot run yet. The limit runs if r
 * waits for a snapshot to load. It is stopped if r waits for anything else,
 * such as a client that reads its replies slowly. */
void session_time_waiting(struct request *r);
/* Run a plain, untracked read that has just arrived, and deliver its reply, if
 * its session is idle and the barrier passes at once. False: it needs a
 * request. */
bool session_read_at_once(struct session *session,
                          const struct command *command, uint32_t argc,
                          const struct bytes *argv);
/* Run the session's first request if necessary, and move its reply to the
 * output. Returns false if the reply is not available yet. */
bool session_emit_first(struct session *session);

/* Answer r through the daemon's service_local_cb, which runs commands such as
 * INFO and CONFIG. */
void session_run_local(const struct request *r, struct buffer *reply);

#endif
