/* Decides which requests get -OOM. Only the leader asks, before a request
 * reaches the log, so all nodes apply the same entries. The functions have no
 * state. README.md lists the rules. */
#ifndef NODE_MACHINE_OOM_H
#define NODE_MACHINE_OOM_H

#include <stdbool.h>
#include <stdint.h>

#include "node/command/proposal.h"
#include "node/machine/workers.h"

#define OOM_WORKER_FLAGS (COMMAND_TAKES | COMMAND_MOVES)

/* The memory of the cluster in bytes, as the leader counts it. */
struct oom_memory {
    uint64_t max;  /* the limit of the smallest voter; 0: no limit */
    uint64_t used; /* by the data without tokens, and by unapplied entries */
    /* The use of the three reserves: the bytes that requests have added above
     * the limit, minus the bytes that were freed since. */
    uint64_t borrowed_by_groups;  /* requests with COMMAND_DRAINS */
    uint64_t borrowed_by_records; /* requests with WORKER_RECORDS */
    uint64_t
        borrowed_by_workers; /* requests for which oom_is_of_worker holds */
    bool has_queues;         /* the store has held a list */
    const struct worker_keys *keys; /* borrowed; NULL: no key is a worker's */
};

/* The step that a request is about to take. The comment of each step names the
 * fields that it reads. */
struct oom_demand {
    enum {
        OOM_PROPOSE, /* proposal, bytes: enter the queue of the leader */
        OOM_TRY,     /* proposal, actions: run in a trial */
        OOM_QUEUE,   /* flags, actions: add a command to a transaction */
        OOM_SCRIPT,  /* allows_oom: begin a script that declares its writes */
        /* flags, actions, allows_oom, has_written: run a command of a script */
        OOM_CALL,
        OOM_KEEP, /* flags, actions, bytes: keep the data that a trial added */
        OOM_END   /* flags, actions, has_pushed, has_script: end a trial */
    } step;
    const struct proposal *proposal; /* borrowed; its argv may be changed */
    uint64_t flags;                  /* of the commands */
    uint64_t bytes;                  /* that the request adds */
    unsigned actions;                /* enum worker_action, of the commands */
    bool allows_oom;                 /* the script has the flag allow-oom */
    bool has_written, has_script;
    bool has_pushed; /* it has added data on condition that it removes some */
};

bool oom_refuses(const struct oom_memory *memory,
                 const struct oom_demand *demand);

/* The keys for worker_actions. NULL while the data are so far below the limit
 * that no decision depends on the keys, which saves the time to match them. */
const struct worker_keys *oom_worker_keys(const struct oom_memory *memory);

/* Whether a request without WORKER_RECORDS uses the reserve of workers above
 * the limit: it removes an element, or its commands look like a record. */
bool oom_is_of_worker(const struct oom_memory *memory,
                      const struct proposal *p);

/* The bytes that one request may add: the rest of the limit, plus a reserve. */
uint64_t oom_free_bytes(const struct oom_memory *memory);

/* Whether a refused command of a script may run anyway, because a script that
 * moves a job can add it before it removes it. The caller then sets has_pushed,
 * and OOM_END decides about the complete request. */
static inline bool oom_may_begin_move(const struct oom_demand *demand)
{
    return demand->step == OOM_CALL &&
           (demand->flags & COMMAND_ADDS_ELEMENTS) != 0;
}

/* Whether the data would exceed the limit if more_bytes were added. */
static inline bool oom_exceeds(const struct oom_memory *memory,
                               uint64_t more_bytes)
{
    return memory->max > 0 && memory->used + more_bytes > memory->max;
}

#endif
