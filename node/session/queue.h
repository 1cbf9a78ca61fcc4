/* Functions with which the `submit` callback of a handler adds a new command to
 * its session's list of requests. argv is borrowed. If memory runs out, the
 * session is marked as failed and gets closed.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_QUEUE_H
#define NODE_SESSION_QUEUE_H

#include "node/session/request.h"

/* Answer the command that is being submitted with the contents of core.scratch.
 * The reply is delivered after those of earlier requests. */
void session_reply_scratch(struct session *session);
/* Like session_reply_scratch. Returns true if the reply must wait for earlier
 * requests; handler->delivered is then called when it is delivered. Otherwise
 * the handler is not called. */
bool session_reply_scratch_with(struct session *session,
                                const struct handler *handler);
/* Count a new read or write and start its time limit. It begins in request
 * order. */
void session_begin_later(struct request *r);
/* Queue a request with a copy of argv, and without a time limit. */
void session_submit_in_line(struct session *session,
                            const struct command *command,
                            enum request_kind kind,
                            const struct handler *handler, uint32_t argc,
                            const struct bytes *argv);
/* Queue a request with a copy of argv and a time limit. The session accepts no
 * further command until this request is answered (see request_queue.blocking).
 */
void session_submit_exclusive(struct session *session,
                              const struct command *command,
                              enum request_kind kind,
                              const struct handler *handler, uint32_t argc,
                              const struct bytes *argv);

#endif
