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

struct replica;
struct proposal;

struct pending_proposal {
    void *block;
    uint32_t size;
    bool skips_log; /* a result for unlogged.h */
};

struct proposals {
    struct pending_proposal *pending; /* not submitted yet */
    size_t n_pending, capacity;
    size_t n_untried; /* of them, those that need a trial */
    uint64_t pending_bytes;
    uint64_t pending_since_ms; /* of the first one */
    struct batch_delay delay;
    uint64_t uncommitted_bytes;
    uint64_t growth,
        n_copies; /* proposal_growth of those that are not applied */
    uint64_t voters_memory_max; /* the lowest of the others; 0: none */
    uint64_t fitting_bytes;     /* see replica_set_free_memory; 0: unknown */
    uint64_t data_bytes;        /* after the last entry; 0: unknown */
    uint64_t
        borrowed_bytes; /* of them, what COMMAND_DRAINS added above the limit */
    uint64_t report_ms; /* earliest time of the next memory_full */
    uint64_t shared_ms; /* when this node sent its own */
    bool refused;       /* since events.room */
};

/* Submit what is pending, if a batch is due or `force`, up to the first request
 * that still needs a trial. Without `force`, a trial comes first. */
void proposals_submit(struct replica *r, bool force);
/* Whether the disks have space if pending proposal i grows to about this size.
 * Errors: ERR_NOSPACE; ERR_BUSY not now. */
int proposals_space_for(struct replica *r, size_t i, uint64_t size);
/* Replace a request that needs a trial. Takes ownership of the block. */
void proposals_replace(struct replica *r, size_t i,
                       struct pending_proposal result);
/* The bytes by which a script may grow the store. It may exceed the memory
 * limit a little, so that it can take a job from a queue. */
uint64_t proposals_growth_max(const struct replica *r);
uint64_t proposals_deadline_ms(const struct replica *r);
/* An entry of `size` bytes is committed. */
void proposals_committed(struct replica *r, uint32_t size);
/* A command of this term is applied. */
void proposals_applied(struct replica *r, uint64_t term,
                       const struct proposal *p);
/* A snapshot has replaced the store. */
void proposals_store_replaced(struct replica *r);
/* The memory limit that applies; 0: none. */
uint64_t proposals_memory_max(const struct replica *r);
void proposals_peer_limit(struct replica *r, uint64_t id, uint64_t memory_max);
/* Role or term has changed: drop what is pending. The service learns it from
 * the next leader's first entry, which has a higher term. */
void proposals_reset(struct replica *r);
/* Call events.room if a proposal was refused. */
void proposals_report_space(struct replica *r);
void proposals_close(struct replica *r);

#endif
