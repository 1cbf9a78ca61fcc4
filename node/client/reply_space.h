/* Limits the memory for the replies of woken clients.
 *
 * One write can wake thousands of clients, and each gets a copy of it. At
 * total_output_bytes, the owner of the sessions closes clients, which would
 * lose their elements. So a large reply is made only while unsent replies take
 * less than half of that, and the other clients go on waiting.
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
    uint64_t counted;  /* bytes of all unsent replies, at counted_ms */
    uint64_t added;    /* bytes for woken clients since then */
    uint64_t reserved; /* estimated bytes of replies on their way */
    uint64_t counted_ms;
    uint64_t retry_ms;    /* after a refusal; 0: there was none */
    uint64_t owed_budget; /* in which sessions come first; 0: none */
};

/* Whether the step budget allows it. If waking has spent a budget, the next one
 * first delivers those replies. */
bool reply_space_may_wake(const struct core *s);
/* About the most bytes that a reply with n elements of a key can have. */
uint64_t reply_space_estimate(struct core *s, unsigned db, struct bytes key,
                              uint64_t n);
/* Whether a reply of about this size may be made now. */
bool reply_space_admits(struct core *s, uint64_t bytes);
void reply_space_reserve(struct core *s, uint64_t bytes);
void reply_space_release(struct core *s, uint64_t bytes);
/* Call it after the work for that reply was added to the step budget. */
void reply_space_add(struct core *s, uint64_t bytes);

/* Whether a client that was refused should try again now. */
bool reply_space_is_open(const struct core *s);
uint64_t reply_space_deadline_ms(const struct core *s);
void reply_space_timer(struct core *s);

#endif
