/* MONITOR: shows the commands of this node's clients when they are accepted.
 * Queued commands are shown with their EXEC. The leader also shows the commands
 * of all scripts, when they run.
 *
 * As in Redis, administrative commands are omitted. If a command may contain a
 * password, only its name is shown. A monitoring client is disconnected if it
 * has more than PUBLISH_OUTPUT_MAX of unread output, or if its user loses the
 * right to MONITOR.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_PUBSUB_MONITOR_H
#define NODE_CLIENT_PUBSUB_MONITOR_H

#include "node/session/request.h"

/* The arguments in one line of output are truncated after this many bytes. */
enum { MONITOR_LINE_BYTES = 64 * 1024 };

/* The MONITOR state of one session. */
struct monitor {
    struct list_link link;
    /* The command MONITOR, for checks of rights; NULL if the session is not
     * monitoring. */
    const struct command *command;
};

/* The sessions of this node that are monitoring. */
struct monitor_list {
    struct list all;
};

extern const struct handler monitor_handler;

/* Send the lines of the commands that MULTI has queued. */
void monitor_send(struct core *s, struct bytes lines);
/* Stop monitoring, after RESET or when the session is closed. */
void monitor_end(struct session *session);

#endif
