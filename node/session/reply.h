/* Runs the first request of a session, and delivers its reply.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_REPLY_H
#define NODE_SESSION_REPLY_H

#include "node/session/request.h"

/* Execute a command and append its reply. Returns false if a read found a key
 * that has expired by clock_ms, but not by the state's clock: the reply is then
 * invalid. */
bool session_run_command(struct core *s, const struct command *command,
                         uint32_t argc, const struct bytes *argv, unsigned db,
                         uint64_t clock_ms, bool resp3, struct buffer *reply);
/* Add the steps that the command itself has not counted. */
void session_count_work(const struct request *r, size_t reply_bytes);
/* Whether the output accepts a further value, and the store can be read. If
 * not, the session is advanced again soon. */
bool session_has_space(struct session *session);
/* Record that r has to wait, with a time limit unless the client is slow. */
void session_time_waiting(struct request *r);
/* Deliver the first reply in order. Returns false if there is none yet. */
bool session_emit_first(struct session *session);

/* Let the owner of the service answer a request of a session; see
 * service_local_cb. */
void session_run_local(const struct request *r, struct buffer *reply);

#endif
