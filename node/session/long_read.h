/* Reads that visit more than COMMAND_READ_WORK_MAX elements.
 *
 * Such a read runs again as a task of the replica, with the limits of a log
 * entry. It pauses for heartbeats, and this node applies nothing until it ends.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_LONG_READ_H
#define NODE_SESSION_LONG_READ_H

#include "node/command/transaction.h"
#include "node/session/request.h"

/* Run r again if `env`, in which it has run, reached that limit. t: its
 * commands, or NULL if it is a plain read; they are copied. True: r will be
 * answered, or has been. False: the first reply stands. */
bool long_read_begin(struct request *r, const struct command_env *env,
                     const struct transaction *t);
/* Whether the first request of the session is such a read, and has paused. */
bool long_read_is_running(const struct session *session);

#endif
