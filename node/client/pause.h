/* CLIENT PAUSE: holds back the commands of this node's clients, or their
 * writes. roster.h passes it to all nodes, because each accepts writes.
 *
 * A held command stays in the input of its connection, so it has no time limit,
 * and is dropped if the client leaves. Logins, CLIENT and SCRIPT KILL always
 * pass. Commands that were accepted before the pause are completed.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_PAUSE_H
#define NODE_CLIENT_PAUSE_H

#include "node/session/request.h"

/* Of the node. */
struct pause {
    uint64_t until_ms; /* 0: none */
    bool holds_reads;
};

/* Of a session. */
struct pause_hold {
    bool is_held; /* it accepts no commands until the pause ends */
};

/* Execute CLIENT PAUSE or UNPAUSE, already checked. */
void pause_command(struct core *s, uint32_t argc, const struct bytes *argv);
/* Hold the session if its next command, which is not checked yet, must wait. */
void pause_check(struct session *session, uint32_t argc,
                 const struct bytes *argv);
/* The number of sessions that are held. */
uint64_t pause_count(const struct core *s);
void pause_timer(struct core *s);
uint64_t pause_deadline_ms(const struct core *s);

#endif
