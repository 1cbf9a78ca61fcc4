/* Client writes on their way into the log.
 *
 * Proposals that arrive while a batch is being committed are submitted together
 * afterwards, because each submit costs a message and a wake-up per follower.
 * How much may be uncommitted is limited. */
#ifndef NODE_REPLICA_PROPOSALS_H
#define NODE_REPLICA_PROPOSALS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/replica/batch_delay.h"
#include "node/replica/polls.h"

struct replica;
struct wire_message;

struct pending_proposal {
    void *block;
    uint32_t size;
    bool is_untried;       /* it needs a trial, or a check in one */
    bool is_undecided;     /* see MEMORY_UNDECIDED */
    bool skips_log;        /* a result for unlogged.h */
    bool was_tried;        /* after all proposals before it */
    enum poll_chance poll; /* POLL_UNLIKELY once it was tried */
    uint64_t origin, request_id;
};

struct proposals {
    struct pending_proposal *pending; /* not submitted yet */
    size_t n_pending, capacity;
    size_t n_untried, n_undecided; /* of them, those with these flags */
    uint64_t pending_bytes;
    uint64_t pending_since_ms; /* of the first one */
    struct batch_delay delay;
    uint64_t uncommitted_bytes;
    bool refused; /* since events.room */
};

/* Submit what is pending, if a batch is due or `force`, up to the first request
 * that still needs a trial. Without `force`, a trial comes first. */
void proposals_submit(struct replica *r, bool force);
/* Whether the disks have space if pending proposal i grows to about this size.
 * Errors: ERR_NOSPACE; ERR_BUSY not now. */
int proposals_space_for(struct replica *r, size_t i, uint64_t size);
/* Decide whether pending proposal i, which is_undecided, needs a trial. No
 * proposal before it may still need one. */
void proposals_decide(struct replica *r, size_t i);
/* Replace a request that was tried. Takes ownership of the block. */
void proposals_replace(struct replica *r, size_t i,
                       struct pending_proposal result);
uint64_t proposals_deadline_ms(const struct replica *r);
/* A proposal of this term with `size` bytes is applied. */
void proposals_committed(struct replica *r, uint32_t size);
/* Role or term has changed: drop what is pending. The service learns it from
 * the next leader's first entry, which has a higher term. */
void proposals_reset(struct replica *r);
/* Call events.room if a proposal was refused. */
void proposals_report_space(struct replica *r);
void proposals_close(struct replica *r);

#endif
