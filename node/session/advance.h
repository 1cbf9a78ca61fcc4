/* Begins the requests of sessions in program order.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_ADVANCE_H
#define NODE_SESSION_ADVANCE_H

#include "node/session/request.h"

/* Begin a read or a write. Returns false if it must wait. */
bool session_start(struct session *session, struct request *r, uint32_t argc,
                   const struct bytes *argv);
/* Do all work that has become possible, then call the owners of sessions with
 * new output. Must be the last call of a function, because a session may be
 * closed when it returns. */
void advance_all(struct core *s);
/* Remove all requests of a session that is being closed. Writes that may be
 * executed are completed and their replies dropped. */
void session_drop_requests(struct session *session);

#endif
