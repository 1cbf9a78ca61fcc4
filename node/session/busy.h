/* What happens to requests while long work, such as a script, delays them.
 *
 * A node is busy while a trial has paused, or an entry or read that has run for
 * BUSY_WORK_MS. A busy leader reports this to all members. While this node or
 * its leader is busy, and for request_timeout_ms afterwards, an overdue request
 * does not expire:
 * - The write of a client is recalled from the leader's queue, and gets -BUSY.
 *   So do the later writes of its session.
 * - A write that has begun, and any other request, waits for its reply.
 *
 * When the leader's work has run for BUSY_SLOW_MS, the scripts of clients that
 * have left are recalled at once, with the writes that follow them.
 *
 * Failure cases:
 * - A recall or its reply is lost: the write waits, and is recalled again.
 * - A member may have release 0.3: no messages are sent, so a follower does not
 *   know that its leader is busy, and its writes expire with -UNKNOWN.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_BUSY_H
#define NODE_SESSION_BUSY_H

#include <stdbool.h>
#include <stdint.h>

struct core;
struct request;
struct wire_message;

enum {
    BUSY_WORK_MS = 50, /* also the interval of reports */
    BUSY_SLOW_MS = 500,
    /* A request expires after this time, even if slow work never stops. */
    BUSY_WAIT_MS_MAX = 10 * 60 * 1000
};

/* When this node and its leader were last busy; 0: never. */
struct busy {
    uint64_t own_ms, leader_ms;
};

uint64_t busy_deadline_ms(const struct core *s);
void busy_timer(struct core *s);
/* Refuse or postpone a request whose time limit has passed; it may be freed.
 * False: long work is not the cause, so it must expire. */
bool busy_handle_overdue(struct request *r);
/* Whether its own long work explains that this node is behind its leader. */
bool busy_delays_log(const struct core *s);
/* WIRE_BUSY, WIRE_RECALL or its result. */
void busy_message(struct core *s, const struct wire_message *m);

#endif
