/* CLIENT PAUSE: holds back all commands of this node's clients, or only their
 * writes. client_list.h sends the command to all nodes, because every node
 * accepts writes.
 *
 * A held command stays in the input buffer of its connection, so it has no time
 * limit, and is dropped if the client disconnects. Logins, CLIENT and SCRIPT
 * KILL are never held. A request that was accepted before the pause is held too
 * if it has not begun, as behind BLPOP. One that has begun is completed.
 *
 * Commands that wait for the end of a disputed time (dispute.h) are held in the
 * same way.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_COMMANDS_PAUSE_H
#define NODE_CLIENT_COMMANDS_PAUSE_H

#include "node/client/commands/dispute.h"
#include "node/session/request.h"

/* The pause that is in effect on this node. */
struct pause {
    uint64_t until_ms; /* when CLIENT PAUSE ends; 0: there is no pause */
    uint64_t retry_ms; /* when to check for the end of a dispute; 0: never */
    bool holds_reads;
};

/* Whether the pause holds back one session. */
struct pause_hold {
    bool is_held; /* the session accepts no commands until the pause ends */
    struct dispute_wait dispute;
};

/* Execute CLIENT PAUSE or UNPAUSE, already checked. */
void pause_command(struct core *s, uint32_t argc, const struct bytes *argv);
/* Set is_held if the session's next command, argv, must wait for the pause to
 * end. The command has not been checked yet. */
void pause_check(struct session *session, uint32_t argc,
                 const struct bytes *argv);
/* The client has ended its input: drop its requests if they are held. */
void pause_end_session(struct session *session);
/* The number of sessions that are held. */
uint64_t pause_count(const struct core *s);
/* What the pause holds back, in the words of Valkey: none, write or all. */
const char *pause_actions(const struct core *s);
void pause_timer(struct core *s);
uint64_t pause_deadline_ms(const struct core *s);

#endif
