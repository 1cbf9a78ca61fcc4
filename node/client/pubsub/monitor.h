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

#include "node/eval/eval.h"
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

/* Send a command that its user may call to the monitoring clients. Call it
 * only if there are any. */
void monitor_show(const struct session *from, const struct command *command,
                  uint32_t argc, const struct bytes *argv);
void monitor_show_call(struct core *s, const struct eval_call *call);
/* Send the lines of the commands that MULTI has queued. */
void monitor_send(struct core *s, struct bytes lines);
/* Stop monitoring, after RESET or when the session is closed. */
void monitor_end(struct session *session);

#endif
