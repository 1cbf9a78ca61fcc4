/* Handles requests that time out because long work, such as a Lua script,
 * delays them.
 *
 * A node is "busy" while it is in the middle of a trial, or of an entry or read
 * that has run for BUSY_WORK_MS. A busy leader reports this to all members. To
 * "recall" a write is to remove it from the leader's queue, so that it is never
 * executed.
 *
 * While this node or its leader is busy, and for request_timeout_ms afterwards,
 * a request that reaches its time limit does not get the usual timeout error:
 * - A client's write that is still queued is recalled and gets -BUSY. So do the
 *   later writes of the same session.
 * - A write that the leader has begun, and any other request, keeps waiting.
 *
 * When the leader's work has run for BUSY_SLOW_MS, the queued scripts of
 * clients that have disconnected are recalled at once, with the writes that
 * follow them.
 *
 * Failure cases:
 * - A recall or its reply is lost: the write waits, and is recalled again.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_BUSY_H
#define NODE_SESSION_BUSY_H

#include <stdbool.h>
#include <stdint.h>

struct core;
struct request;
struct session;
struct wire_message;

struct busy_session {
    bool refuses_scripts;
    bool refuses_writes; /* they may depend on a refused script */
    bool is_overloaded;  /* the cause of its refusals; see intake.h */
};

enum {
    /* Work that has run this long makes a node busy. A busy leader also repeats
     * its report at this interval. */
    BUSY_WORK_MS = 50,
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
/* Handle a request whose time limit has passed, if long work delayed it: refuse
 * it with -BUSY, which may free r, or extend its limit. Returns false if long
 * work is not the cause; the caller must then expire the request. */
bool busy_handle_overdue(struct request *r);
/* Answer the unsent write r with -BUSY if the scripts of its closed client were
 * recalled. A gateway may still send the rest of the client's pipeline after
 * that recall. */
bool busy_refuses(struct request *r);
/* In an overload, answer with -BUSY: the reads of a session, and its writes
 * after the last one that a leader may execute, also those that arrive later.
 */
void busy_refuse_waiting(struct session *session);
/* In an overload, answer an unsent write with -BUSY, and recall the present
 * writes after it. */
void busy_refuse_overdue(struct request *r);
/* Whether this node's own recent long work explains why it has not yet applied
 * the leader's latest entries. */
bool busy_delays_log(const struct core *s);
/* Handle a peer's WIRE_BUSY, WIRE_RECALL or WIRE_RECALL_RESULT. */
void busy_message(struct core *s, const struct wire_message *m);

#endif
