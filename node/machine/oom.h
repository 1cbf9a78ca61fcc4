/* Decides which requests get -OOM. Only the leader asks, before a request
 * reaches the log, so all nodes apply the same entries. Pure: no state. */
#ifndef NODE_MACHINE_OOM_H
#define NODE_MACHINE_OOM_H

#include <stdbool.h>
#include <stdint.h>

#include "node/command/proposal.h"

#define OOM_WORKER_FLAGS (COMMAND_TAKES | COMMAND_MOVES)

/* The memory of the cluster, as the leader counts it. */
struct oom_memory {
    uint64_t max;  /* the limit of the smallest voter; 0: none */
    uint64_t used; /* by the data without tokens, and by unapplied entries */
    /* What requests have added above the limit, less what was freed since. */
    uint64_t borrowed_by_groups;  /* those with COMMAND_DRAINS */
    uint64_t borrowed_by_records; /* those with oom_is_record_of_worker */
    uint64_t borrowed_by_workers; /* others for which oom_is_of_worker holds */
    bool has_queues;              /* the store has held a list */
};

/* What a request is about to do, and the fields that describe it. */
struct oom_demand {
    enum {
        OOM_PROPOSE, /* proposal, bytes: enter the queue of the leader */
        OOM_TRY,     /* proposal: run in a trial */
        OOM_QUEUE,   /* flags: add a command to a transaction */
        OOM_SCRIPT,  /* allows_oom: begin a script that declares its writes */
        OOM_CALL,    /* flags, allows_oom, has_written: a command of a script */
        OOM_PUSHED,  /* flags: end a trial that had to take an element */
        OOM_KEEP     /* flags, bytes, is_record: keep what a trial has added */
    } step;
    const struct proposal *proposal; /* borrowed; its argv may be changed */
    uint64_t flags;                  /* of the commands */
    uint64_t bytes;
    bool allows_oom, has_written, is_record;
};

bool oom_refuses(const struct oom_memory *memory,
                 const struct oom_demand *demand);

/* Whether a request writes a key that only the workers of RQ, Celery or Sidekiq
 * write. They pop a job and record it with a second request, so they lose it if
 * that one is refused. Such requests have a reserve of their own. */
bool oom_is_record_of_worker(const struct proposal *p);

/* Whether another request uses the reserve of workers above the limit: it takes
 * an element, or it has the form of a record. */
bool oom_is_of_worker(const struct oom_memory *memory,
                      const struct proposal *p);

/* The bytes that one request may add: up to the limit, and a reserve. */
uint64_t oom_free_bytes(const struct oom_memory *memory);

/* Whether a refused command may run anyway, because a move can add an element
 * before it removes one. OOM_PUSHED then decides about the whole request. */
static inline bool oom_may_begin_move(const struct oom_demand *demand)
{
    return demand->step == OOM_CALL &&
           (demand->flags & COMMAND_ADDS_ELEMENTS) != 0;
}

/* Whether the data would exceed the limit with more_bytes. */
static inline bool oom_exceeds(const struct oom_memory *memory,
                               uint64_t more_bytes)
{
    return memory->max > 0 && memory->used + more_bytes > memory->max;
}

#endif
