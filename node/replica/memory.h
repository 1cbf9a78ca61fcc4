/* Counts the memory of the data for node/machine/oom.h: the limit that all
 * voters can hold, and what proposals will add before they are applied.
 *
 * Thread: the loop. */
#ifndef NODE_REPLICA_MEMORY_H
#define NODE_REPLICA_MEMORY_H

#include <stdint.h>

#include "node/machine/oom.h"

struct replica;

struct memory {
    /* proposal_growth of the proposals that are not applied. */
    uint64_t growth, n_copies;
    uint64_t voters_max;    /* the lowest limit of the others; 0: none */
    uint64_t fitting_bytes; /* see replica_set_free_memory; 0: unknown */
    uint64_t data_bytes;    /* after the last entry; 0: unknown */
    /* See oom_memory. */
    uint64_t borrowed_by_groups, borrowed_by_records, borrowed_by_workers;
    uint64_t borrower_index; /* of the last entry that may use a reserve */
    uint64_t report_ms;      /* earliest time of the next memory_full */
    uint64_t shared_ms;      /* when this node sent its own limit */
};

/* The limit that applies; 0: none. */
uint64_t memory_shared_max(const struct replica *r);
/* A peer has sent its limit. */
void memory_peer_limit(struct replica *r, uint64_t id, uint64_t memory_max);
/* The limits of a request that is tried now. */
struct command_limits memory_request_limits(const struct replica *r,
                                            const struct oom_memory *memory);
/* As leader: count a proposal that enters the queue. *needs_check: it may reach
 * a limit (node/command/bound.h). Errors: ERR_MEMORY; ERR_BUSY it must wait
 * until earlier ones are applied. */
int memory_admit(struct replica *r, const struct proposal *p, uint32_t size,
                 bool *needs_check);
/* A counted proposal leaves the queue without an entry. */
void memory_dropped(struct replica *r, const struct proposal *p);
/* A command of this term is applied. */
void memory_applied(struct replica *r, uint64_t term, const struct proposal *p);
/* A snapshot has replaced the store. */
void memory_store_replaced(struct replica *r);
/* Role or term has changed, so the proposals are dropped. */
void memory_reset(struct replica *r);

#endif
