/* Lets reads and writes with large replies take turns, so that their replies
 * together stay within the limit of reply_space.h.
 *
 * A read can be repeated. If its reply is large and the space is tight, the
 * reply is dropped, and the read waits.
 *
 * The reply to a write must be kept, and estimates of its size can be far too
 * high. So a write is judged by earlier replies of its kind: the same command,
 * or the same script. Few writes of a kind are in progress at first, and more
 * with each small reply. After a large one, they wait while space is tight.
 *
 * Failure cases:
 * - The client closes its input while it waits for large replies: it has
 *   probably timed out. Its requests never run, so that it pops no job.
 * - This node cannot serve: a waiting write has the usual time limit.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_REPLY_TURN_H
#define NODE_SESSION_REPLY_TURN_H

#include "node/command/command.h"

enum { REPLY_TURN_LARGE_BYTES = 1024 * 1024, REPLY_TURN_KINDS = 1024 };

struct core;
struct request;

/* The writes of one kind whose reply may be large. */
struct reply_kind {
    uint32_t n, n_max; /* in progress; n_max is 0 before the first reply */
    bool is_large;     /* the last reply */
    uint64_t key_hash; /* of the first key of the script with that reply */
};

struct reply_turns {
    struct reply_kind kinds[REPLY_TURN_KINDS]; /* scripts can share one */
    bool has_waiters, has_waiting_reads;
};

/* The part of a request that this file owns. */
struct reply_turn {
    struct reply_kind *kind; /* NULL: not a write whose reply may be large */
    uint64_t since_ms; /* when it began to wait as the first of its session */
    bool is_counted;   /* in kind->n */
    bool has_waited;
    bool is_late; /* its client may time out */
};

/* These two return true if r must not continue now. Its session is then
 * activated again later, or closed. Call the first for a read that is large or
 * long, or that has_waited. cost: see session_reply_cost. */
bool reply_turn_delays_read(struct request *r);
bool reply_turn_delays_write(struct request *r, uint64_t cost);
/* Whether a read may have a large reply now. */
bool reply_turn_admits_reads(struct core *s);
/* Whether a write of this command, which is no script, could be delayed now. */
bool reply_turn_may_delay(struct core *s, const struct command *command);

/* A write has been proposed; any request has ended. */
void reply_turn_begin(struct request *r);
void reply_turn_end(struct request *r);
/* Activate all stalled sessions, so that they try again in their order. */
void reply_turn_retry(struct core *s);

#endif
