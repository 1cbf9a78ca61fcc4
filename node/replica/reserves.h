/*
 * Counts the use of the reserves, and keeps the ids of taken and due jobs, for
 * node/machine/oom.h. A reserve is memory above the limit that only requests
 * which drain a queue may use.
 *
 * Every node counts, so that a new leader does not begin with unused reserves.
 * No snapshot has these counts. Thread: the loop.
 */
#ifndef NODE_REPLICA_RESERVES_H
#define NODE_REPLICA_RESERVES_H

#include <stdint.h>

#include "node/machine/oom.h"

struct replica;

struct reserves {
    uint64_t data_bytes; /* size of the data when last counted; 0: unknown */
    struct oom_reserves borrowed;
    /* The bytes that due jobs have freed above the limit, and that their pushes
     * have not used yet. */
    uint64_t due_bytes;
    /* At most this much memory of taken jobs is still to be freed. */
    uint64_t taken_bytes;
    /* What the last entry that removed data has ended: a message of a stream,
     * or any job. Its memory may be freed after the entry. */
    bool has_ended_message, has_ended_job;
    struct job_ids due_jobs;
    struct taken_jobs taken_jobs;
    uint64_t jobs_end_ms; /* when their ids are deleted; 0: there are none */
};

/* Refill the reserves with memory that was freed without a command: that of
 * expired keys, and of the elements of deleted collections. Call before an
 * entry is applied, so that this memory is not attributed to the entry. */
void reserves_count_freed(struct replica *r);
/* Call after an entry was applied. Adds what the entry has stored above the
 * memory limit to the use of its reserve. */
void reserves_applied(struct replica *r, const struct proposal *p,
                      struct bytes reply);
/* Call when a snapshot has replaced the store, so that the change in the size
 * of the data does not count as the use of a reserve. */
void reserves_store_replaced(struct replica *r);
void reserves_close(struct replica *r);

#endif
