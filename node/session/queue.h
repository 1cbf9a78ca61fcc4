/* Adds a command that has arrived to the requests of its session. For the
 * `submit` of a handler. argv is borrowed. If memory is short, the session
 * fails.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_QUEUE_H
#define NODE_SESSION_QUEUE_H

#include "node/session/request.h"

/* Use core.scratch as the reply to the newest request. */
void session_reply_scratch(struct session *session);
/* Likewise, with a handler for `delivered`. Returns whether a request holds the
 * reply until earlier ones are answered; only then is the handler called. */
bool session_reply_scratch_with(struct session *session,
                                const struct handler *handler);
/* Count a new read or write and start its time limit. It begins in request
 * order. */
void session_begin_later(struct request *r);
/* Queue a copy of a request that has no time limit. */
void session_submit_in_line(struct session *session,
                            const struct command *command,
                            enum request_kind kind,
                            const struct handler *handler, uint32_t argc,
                            const struct bytes *argv);
/* Queue a copy of a request, with a time limit, as the gate of the session. */
void session_submit_gate(struct session *session, const struct command *command,
                         enum request_kind kind, const struct handler *handler,
                         uint32_t argc, const struct bytes *argv);

#endif
