/* SCRIPT KILL. Any node accepts it; a follower passes it to the leader.
 *
 * Failure cases:
 * - No leader, or the message cannot be sent: retried until the time limit,
 *   then -CLUSTERDOWN.
 * - The message or its result is lost: -UNKNOWN at the time limit. The message
 *   is not repeated in the same term, because a second kill could stop a
 *   different script.
 * - The leader changes: the new leader is asked, as it runs the script again.
 *
 * Thread: the loop. */
#ifndef NODE_ADMIN_SCRIPT_KILL_H
#define NODE_ADMIN_SCRIPT_KILL_H

#include "node/session/handler.h"

struct core;
struct wire_message;

extern const struct handler script_kill_handler;

/* Whether the command is SCRIPT KILL. Its arguments must have been checked. */
static inline bool script_kill_is_called(const struct command *command,
                                         const struct bytes *argv)
{
    return command->code == COMMAND_CODE_SCRIPT && command_is(argv[1], "KILL");
}

/* Handle a peer's WIRE_KILL or WIRE_KILL_RESULT. */
void script_kill_message(struct core *s, const struct wire_message *m);

#endif
