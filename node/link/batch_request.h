/* The request of a batch. Both kinds of batches use it: batch.h and
 * direct_batch.h.
 *
 * Thread: the loop. Pointers are borrowed unless a function says otherwise. */
#ifndef NODE_LINK_BATCH_REQUEST_H
#define NODE_LINK_BATCH_REQUEST_H

#include "node/session/calls.h"

/* A command that the batch has taken. */
struct batch_member {
    const struct command *command;
    bool is_read, is_write; /* it ends a valid request of this kind */
    uint8_t db; /* of the session after it; only EXEC applies a queued SELECT */
};

/* The ctx of the request. */
struct batch {
    struct buffer encoded; /* until it is proposed */
    uint64_t cost;         /* of the replies that have values */
    unsigned n;
    unsigned n_writes; /* its share of stats.n_batched_writes */
    struct batch_member members[];
};

/* Add command b->n. db: see struct batch_member. */
void batch_add(struct request *r, const struct command *c, uint8_t db,
               uint32_t argc, const struct bytes *argv);
/* Mark the last command as the end of a read or write. */
void batch_mark_request(struct batch *b, bool writes);
/* Add the writes of a complete batch to stats.n_batched_writes. */
void batch_count_pending(struct request *r);
/* Queue an empty batch for n_max commands, which begins after service_release.
 * cost: of the replies that have values. NULL: the session has failed. */
struct request *batch_line_up(struct session *session,
                              const struct handler *handler, size_t n_max,
                              uint64_t cost);
/* The time since the request began to be timed. */
uint64_t batch_waited_us(const struct request *r);
/* Count a member with the first of these replies. Returns the other replies. */
struct bytes batch_count_reply(struct core *s, const struct batch_member *m,
                               enum call_tally tally, uint64_t waited_us,
                               struct bytes replies);

/* For the handler of the request. */
int batch_propose(struct request *r);
uint64_t batch_reply_cost(const struct request *r, uint64_t written);
void batch_release(struct request *r);

#endif
