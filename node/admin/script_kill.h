/* SCRIPT KILL. Any node accepts it; a follower passes it to the leader.
 *
 * Failure cases:
 * - No leader, or the message cannot be sent: retried until the time limit,
 *   then -CLUSTERDOWN.
 * - The message or its result is lost: -UNKNOWN at the time limit. It is not
 *   repeated in the same term, because it could end the next script.
 * - The leader changes: the next one is asked, as it runs the script again.
 * - The leader may have release 0.3: a follower replies -NOTBUSY, as that does.
 *
 * Thread: the loop. */
#ifndef NODE_ADMIN_SCRIPT_KILL_H
#define NODE_ADMIN_SCRIPT_KILL_H

#include "node/session/handler.h"

struct core;
struct wire_message;

extern const struct handler script_kill_handler;

/* For a command whose arguments were checked. */
static inline bool script_kill_is_called(const struct command *command,
                                         const struct bytes *argv)
{
    return command->code == COMMAND_CODE_SCRIPT && command_is(argv[1], "KILL");
}

/* WIRE_KILL or its result. */
void script_kill_message(struct core *s, const struct wire_message *m);

#endif
