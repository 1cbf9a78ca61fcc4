/* Reads that visit more than COMMAND_READ_WORK_MAX elements.
 *
 * Such a read is stopped, and run again from the start as a task that can
 * pause, under the same limits as a log entry. During the pauses the node sends
 * heartbeats, but it applies no entry until the read has ended.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_LONG_READ_H
#define NODE_SESSION_LONG_READ_H

#include "node/command/transaction.h"
#include "node/session/request.h"

/* If r has just run in `env` and was stopped for visiting too many elements,
 * run it again as a long read. t holds the commands of a transaction, which are
 * copied, or is NULL for a single command. Returns true if the long read will
 * answer r or already has, or if r waits for memory for its reply
 * (reply_turn.h); false if the reply of the first run is to be used. */
bool long_read_begin(struct request *r, const struct command_env *env,
                     const struct transaction *t);
/* Whether the session's first request is a long read that is paused halfway. */
bool long_read_is_running(const struct session *session);

#endif
