/* Counts the memory that node/machine/oom.h needs to decide which requests get
 * -OOM: the limit of the voter with the least memory, and the bytes that
 * proposals will add when they are applied. Thread: the loop. */
#ifndef NODE_LEADER_MEMORY_H
#define NODE_LEADER_MEMORY_H

#include <stdint.h>

#include "node/leader/writes.h"
#include "node/machine/oom.h"
#include "node/wire/address.h"

struct leader;
struct store_size;
struct machine_outcome;

struct memory {
    struct write_growth growth; /* of all writes that are not applied */
    /* The bytes that requests have added in their trials. They count until the
     * entry tried_index is applied; UINT64_MAX: not submitted yet. */
    uint64_t tried_bytes, tried_index;
    struct {
        uint64_t id, max;
    } peers[CLUSTER_MEMBERS_MAX]; /* by replica_peer_in */
    /* The lowest memory limit of the other voters; 0: no limit. */
    uint64_t voters_max;
    /* A lower limit for the data while the process is short of memory (see
     * leader_set_free_memory); 0: unknown. */
    uint64_t fitting_bytes;
    /* As in struct oom_memory: the size from which queue workers may exceed the
     * limit, the most data that the processes can hold, and the bytes of jobs
     * that other jobs have enqueued above the limit. */
    uint64_t base, ceiling, follow_up_bytes;
    /* The ids of the jobs that queue workers have taken. */
    struct job_ids job_ids;

    uint64_t report_ms; /* when memory_full may be logged again */
    uint64_t shared_ms; /* when this node last sent its limit to peers */
};

/* The bytes that count towards the limit. Deleted data and the tokens of ONCE
 * do not count: no command can free them, and they have other limits. */
uint64_t memory_data_bytes(const struct store_size *size);
/* Store the memory limit that a peer has sent. */
void memory_peer_limit(struct leader *l, uint64_t id, uint64_t memory_max);
/* leader_memory for the next request of a trial. Queued requests count only up
 * to the limit: above it, each is measured when the trial runs it. */
struct oom_memory memory_in_trial(const struct leader *l);
/* The limits of size, time and memory for a request that the leader is about to
 * run in a trial (trial.h). */
struct command_limits memory_request_limits(const struct leader *l,
                                            const struct oom_memory *memory);

/* Decide whether a write may enter the queue. If so, set its growth, count
 * that, and set its state: ready, in need of a trial, or undecided until the
 * trials of earlier writes have run. p is its decoded form. Errors: ERR_MEMORY
 * if it must get -OOM; ERR_BUSY if it must be proposed again after earlier
 * writes are applied. */
int memory_admit(struct leader *l, const struct proposal *p,
                 struct queued_write *w);
/* Whether an undecided write with this growth could reach a limit
 * (node/command/bound.h), now that all writes before it have had their trials.
 */
bool memory_needs_trial(struct leader *l, const struct proposal *p,
                        const struct write_growth *counted);
/* Count the bytes that a request has added in its trial. It needs an entry. */
void memory_tried(struct leader *l, uint64_t bytes);
/* A trial has replayed all unapplied entries, which have added these bytes.
 * Trials may overlap without end, so stop counting those that are applied. */
void memory_replayed(struct leader *l, uint64_t bytes);
/* Call when all tried requests are submitted, as entries up to last_index. */
void memory_submitted(struct leader *l, uint64_t last_index);
/* Stop counting the expected growth of a proposal that leaves the queue without
 * becoming an entry. */
void memory_release(struct leader *l, const struct write_growth *growth);
/* Stop counting the expected growth of an applied entry of the given term. */
void memory_applied(struct leader *l, uint64_t term, const struct proposal *p);
/* Count the jobs that an applied entry has popped, or pushed on behalf of
 * another job, and keep their ids. Every node counts, so that a new leader
 * gives the same answers. */
void memory_count_jobs(struct leader *l, const struct proposal *p,
                       const struct machine_outcome *outcome);
/* Stop counting all proposals, after a change of role or term dropped them. */
void memory_reset(struct leader *l);

#endif
