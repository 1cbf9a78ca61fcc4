/* Limits the memory for the replies of all clients.
 *
 * Many clients can ask for a large value at once, and one write can wake
 * thousands of blocked clients. When unsent replies exceed total_output_bytes,
 * the network code disconnects clients. So a large reply is built only while
 * unsent replies take less than core_throttle_bytes; otherwise the client
 * waits.
 *
 * Nobody waits for a stalled client, unless the process is short of memory. The
 * reply to a write may be the only copy of a popped element, so its client
 * counts as stalled only after stall_timeout_ms.
 *
 * Calling sequence, for each woken client:
 *   reply_space_may_wake           before any work
 *   reply_space_admits             false: try again when reply_space_is_open
 *   reply_space_reserve, _release  around a write that will bring the reply
 *   reply_space_add                when the reply is in its request
 *
 * reply_turn.h decides for other reads and writes.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_REPLY_SPACE_H
#define NODE_SESSION_REPLY_SPACE_H

#include <stdbool.h>
#include <stdint.h>

#include "node/machine/machine.h"
#include "util/byte.h"

enum {
    REPLY_SPACE_RETRY_MS = 5,
    REPLY_SPACE_STALL_MS = 2000 /* without progress, a client has stalled */
};

struct core;
struct session;

/* The unsent output of one session. */
struct reply_progress {
    /* Its size at the last count, and since when it has had that size. */
    uint64_t bytes, since_ms;
    bool has_write; /* it may contain the reply to a write */
};

struct reply_space {
    uint64_t counted;  /* unsent replies that others wait for, at counted_ms */
    uint64_t added;    /* replies that were built since counted_ms */
    uint64_t reserved; /* estimated replies of blocking pops in progress */
    uint64_t counted_ms;
    /* When refused clients may try again; 0: none was refused. */
    uint64_t retry_ms;
    /* If waking clients uses up the work budget of a loop iteration, the next
     * iteration must deliver their replies before it wakes more clients. This
     * is the number of that next iteration, as core.n_budgets counts them; 0:
     * none. */
    uint64_t owed_budget;
};

/* Whether another client may be woken in this loop iteration. False if the work
 * budget is used up. If waking used up the previous iteration's budget, also
 * false until those replies are delivered. */
bool reply_space_may_wake(const struct core *s);
/* Estimate the maximum size of a reply with n elements of a key. */
uint64_t reply_space_estimate(struct core *s, struct machine_estimate all,
                              uint64_t n);
/* Whether a reply of about this size may be made now. */
bool reply_space_admits(struct core *s, uint64_t bytes);
void reply_space_reserve(struct core *s, uint64_t bytes);
void reply_space_release(struct core *s, uint64_t bytes);
/* Count a reply that was built for a woken client. Call it after the work for
 * the reply was charged with core_charge_work. */
void reply_space_add(struct core *s, uint64_t bytes);

/* Whether the unsent replies leave space for this many bytes. */
bool reply_space_fits(struct core *s, uint64_t bytes);
/* Count a reply that is still in its request. */
void reply_space_count(struct core *s, uint64_t bytes);
/* Count the reply that begins at the offset `from` of the session's output. */
void reply_space_delivered(struct session *session, size_t from, bool is_write);

/* The bytes by which the replies of writes may exceed the limits of clients.
 * Such a reply can be the only copy of deleted data, and the size of a script's
 * reply is unknown until the script has run. 0 while memory is short. */
uint64_t reply_space_extra_bytes(const struct core *s);

/* Whether a client that reply_space_admits has refused may try again now. */
bool reply_space_is_open(const struct core *s);
uint64_t reply_space_deadline_ms(const struct core *s);
void reply_space_timer(struct core *s);

#endif
