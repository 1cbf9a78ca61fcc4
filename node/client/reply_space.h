/* Limits the memory for the replies of woken clients.
 *
 * One write can wake thousands of blocked clients, and each reply may hold a
 * copy of the written value. When unsent replies reach total_output_bytes, the
 * network code disconnects clients, which would then lose their popped
 * elements. So a large reply is built only while unsent replies take less than
 * half of that limit; otherwise the client keeps waiting.
 *
 * Calling sequence, for each woken client:
 *   reply_space_may_wake           before any work
 *   reply_space_admits             false: try again when reply_space_is_open
 *   reply_space_reserve, _release  around a write that will bring the reply
 *   reply_space_add                when the reply is in its request
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_REPLY_SPACE_H
#define NODE_CLIENT_REPLY_SPACE_H

#include <stdbool.h>
#include <stdint.h>

#include "util/byte.h"

enum { REPLY_SPACE_RETRY_MS = 5 };

struct core;

struct reply_space {
    /* The bytes of all unsent replies, as counted at the time counted_ms. */
    uint64_t counted;
    /* The bytes of replies that were built for woken clients since
     * counted_ms. */
    uint64_t added;
    uint64_t reserved; /* estimated replies of pops in progress */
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
uint64_t reply_space_estimate(struct core *s, unsigned db, struct bytes key,
                              uint64_t n);
/* Whether a reply of about this size may be made now. */
bool reply_space_admits(struct core *s, uint64_t bytes);
void reply_space_reserve(struct core *s, uint64_t bytes);
void reply_space_release(struct core *s, uint64_t bytes);
/* Count a reply that was built for a woken client. Call it after the work for
 * the reply was charged with core_spend. */
void reply_space_add(struct core *s, uint64_t bytes);

/* Whether a client that reply_space_admits has refused may try again now. */
bool reply_space_is_open(const struct core *s);
uint64_t reply_space_deadline_ms(const struct core *s);
void reply_space_timer(struct core *s);

#endif
