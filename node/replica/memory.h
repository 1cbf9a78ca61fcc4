/*
 * Counts the memory that node/machine/oom.h needs to decide which requests get
 * -OOM: the limit of the voter with the least memory, the bytes that proposals
 * will add when they are applied, and the use of the reserves.
 *
 * A reserve is memory above the limit that only requests which drain a queue
 * may use. Thread: the loop.
 */
#ifndef NODE_REPLICA_MEMORY_H
#define NODE_REPLICA_MEMORY_H

#include <stdint.h>

#include "node/machine/oom.h"

struct replica;

struct memory {
    /* The bytes that the unapplied proposals can add, and how many copies of
     * keys they make: the sums of their proposal_growth. */
    uint64_t growth, n_copies;
    /* The lowest memory limit of the other voters; 0: no limit. */
    uint64_t voters_max;
    /* A lower limit for the data while the machine is short of memory (see
     * replica_set_free_memory); 0: unknown. */
    uint64_t fitting_bytes;
    uint64_t data_bytes; /* size of the data when last counted; 0: unknown */
    /* The bytes that are in use of each reserve above the memory limit; see
     * struct oom_memory. */
    uint64_t borrowed_by_groups, borrowed_by_records, borrowed_by_workers;
    uint64_t borrowed_by_holders, borrowed_by_ids;
    /* The bytes that due jobs have freed above the limit, and that their pushes
     * have not used yet. */
    uint64_t due_bytes;
    /* At most this much memory of taken jobs is still to be freed. */
    uint64_t taken_bytes;
    struct job_ids due_jobs, taken_jobs;
    uint64_t jobs_end_ms; /* when their ids are deleted; 0: there are none */
    /* Log index of the last entry that may add data above the limit. */
    uint64_t borrower_index;
    uint64_t report_ms; /* when memory_full may be logged again */
    uint64_t shared_ms; /* when this node last sent its limit to peers */
};

/* The lowest memory limit of this node and the connected voters; 0: no
 * limit. */
uint64_t memory_shared_max(const struct replica *r);
/* Store the memory limit that a peer has sent. */
void memory_peer_limit(struct replica *r, uint64_t id, uint64_t memory_max);
/* The limits of size, time and memory for a request that the leader is about to
 * run in a trial (trial.h). */
struct command_limits memory_request_limits(const struct replica *r,
                                            const struct oom_memory *memory);
/* As leader: decide whether a proposal may enter the queue, and if so, count
 * the bytes that it can add. Sets *needs_check if the proposal could reach a
 * limit and so needs a trial (node/command/bound.h). Errors: ERR_MEMORY if the
 * proposal must get -OOM; ERR_BUSY if it must be proposed again after earlier
 * proposals are applied. */
int memory_admit(struct replica *r, const struct proposal *p, uint32_t size,
                 bool *needs_check);
/* Stop counting the expected growth of a proposal that leaves the queue without
 * becoming an entry. */
void memory_dropped(struct replica *r, const struct proposal *p);
/* Refill the reserves with memory that was freed without a command: that of
 * expired keys, and of the elements of deleted collections. Call before an
 * entry is applied, so that this memory is not attributed to the entry. */
void memory_count_freed(struct replica *r);
/* Call on every node after an entry of the given term was applied. Adds what
 * the entry has stored above the memory limit to the use of its reserve, and
 * stops counting the growth that was expected of the entry. */
void memory_applied(struct replica *r, uint64_t term, const struct proposal *p,
                    struct bytes reply);
/* Call when a snapshot has replaced the store, so that the change in the size
 * of the data does not count as the use of a reserve. */
void memory_store_replaced(struct replica *r);
/* Stop counting all proposals, after a change of role or term dropped them. */
void memory_reset(struct replica *r);
void memory_close(struct replica *r);

#endif
