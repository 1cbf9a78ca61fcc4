/* MONITOR: shows the commands of this node's clients when they are accepted.
 *
 * As in Redis, commands that operate the node are omitted. Of a command that
 * may have a password, only the name is shown. A monitor is disconnected if it
 * has more than PUBLISH_OUTPUT_MAX of unread output, or loses its right.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_MONITOR_H
#define NODE_CLIENT_MONITOR_H

#include "node/session/request.h"

/* The arguments of a line end after this many bytes. */
enum { MONITOR_LINE_BYTES = 64 * 1024 };

/* Of a session. */
struct monitor {
    struct list_link link;
    const struct command *command; /* MONITOR; NULL: it is no monitor */
};

/* Of the node. */
struct monitor_list {
    struct list all;
};

extern const struct handler monitor_handler;

/* Show a command that has passed all checks. Call it if there are monitors. */
void monitor_show(const struct session *from, const struct command *command,
                  uint32_t argc, const struct bytes *argv);
/* After RESET, or when the session is closed. */
void monitor_end(struct session *session);

#endif
