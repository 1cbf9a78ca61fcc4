/* Counts the memory that node/machine/oom.h needs for its decisions: the limit
 * of the smallest voter, the bytes that proposals will add when they are
 * applied, and the use of the reserves above the limit.
 *
 * Thread: the loop. */
#ifndef NODE_REPLICA_MEMORY_H
#define NODE_REPLICA_MEMORY_H

#include <stdint.h>

#include "node/machine/oom.h"

struct replica;

struct memory {
    /* The sum of proposal_growth over the proposals that are not applied. */
    uint64_t growth, n_copies;
    uint64_t voters_max;    /* lowest limit of the other voters; 0: none */
    uint64_t fitting_bytes; /* see replica_set_free_memory; 0: unknown */
    uint64_t data_bytes;    /* size of the data when last counted; 0: unknown */
    /* The use of the reserves; see struct oom_memory. */
    uint64_t borrowed_by_groups, borrowed_by_records, borrowed_by_workers;
    uint64_t borrower_index; /* of the last entry that may use a reserve */
    uint64_t report_ms;      /* when memory_full may be logged again */
    uint64_t shared_ms;      /* when this node last sent its limit to peers */
};

/* The lowest limit of this node and the connected voters; 0: no limit. */
uint64_t memory_shared_max(const struct replica *r);
/* Store the limit that a peer has sent. */
void memory_peer_limit(struct replica *r, uint64_t id, uint64_t memory_max);
/* The limits for a request that runs in a trial now. */
struct command_limits memory_request_limits(const struct replica *r,
                                            const struct oom_memory *memory);
/* As leader: decide whether a proposal may enter the queue, and count its
 * growth if it may. Sets *needs_check if the proposal could reach a limit, so
 * that it needs a trial (node/command/bound.h).
 * Errors: ERR_MEMORY it gets -OOM; ERR_BUSY propose it again when earlier
 * proposals are applied. */
int memory_admit(struct replica *r, const struct proposal *p, uint32_t size,
                 bool *needs_check);
/* Stop counting a proposal that leaves the queue without becoming an entry. */
void memory_dropped(struct replica *r, const struct proposal *p);
/* Charge an applied entry of the given term to its reserve, and stop counting
 * its growth. Every node calls this. */
void memory_applied(struct replica *r, uint64_t term, const struct proposal *p);
/* Call when a snapshot has replaced the store: no reserve is charged for it. */
void memory_store_replaced(struct replica *r);
/* Stop counting all proposals, after a change of role or term dropped them. */
void memory_reset(struct replica *r);

#endif
