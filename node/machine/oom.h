/*
 * Decides which requests get -OOM. Only the leader calls this, before a request
 * reaches the log, so all nodes apply the same entries.
 *
 * Above the memory limit, requests that drain a queue may still add data, from
 * six reserves: for the consumer groups of streams, for records, for holders,
 * for long ids, for short ids, and for other requests of workers. A record is
 * the write with which a worker notes the job that it has taken (workers.h). A
 * holder is a connection that has just popped a job (node/session/holder.h).
 * Ids identify taken and due jobs (job_ids.h). README.md lists the rules.
 *
 * The functions have no state.
 */
#ifndef NODE_MACHINE_OOM_H
#define NODE_MACHINE_OOM_H

#include <stdbool.h>
#include <stdint.h>

#include "node/command/proposal.h"
#include "node/machine/due_jobs.h"
#include "node/machine/taken_jobs.h"
#include "node/machine/workers.h"

#define OOM_WORKER_FLAGS (COMMAND_TAKES | COMMAND_MOVES)

/* The use of the reserves above the memory limit: the bytes that their
 * requests have added, minus the bytes that were freed since. */
struct oom_reserves {
    uint64_t groups;    /* by requests with COMMAND_DRAINS */
    uint64_t records;   /* by requests with WORKER_RECORDS */
    uint64_t holders;   /* see oom_is_of_holder */
    uint64_t ids;       /* by writes with a long id, and by due jobs */
    uint64_t short_ids; /* by writes with a short id */
    uint64_t workers;   /* see oom_is_of_worker */
};

/* The memory of the cluster in bytes, as the leader counts it. */
struct oom_memory {
    uint64_t max; /* the lowest memory limit of all voters; 0: no limit */
    /* Bytes of the data (not counting tokens) and of the unapplied entries. */
    uint64_t used;
    struct oom_reserves borrowed;
    /* The store has held a list at some time, so workers may be in use. */
    bool has_queues;
    /* The patterns for the keys of workers, borrowed; NULL: none. */
    const struct worker_keys *keys;
    /* Borrowed; they may be NULL. */
    const struct job_ids *due_jobs;
    const struct taken_jobs *taken_jobs;
};

/* The step that a request is about to take, which oom_refuses allows or
 * refuses. The comment of each step names the fields below that must be set for
 * it. */
struct oom_demand {
    enum {
        /* Enter the queue of the leader; uses proposal and bytes. */
        OOM_PROPOSE,
        OOM_TRY,   /* begin to run in a trial; uses proposal and actions */
        OOM_QUEUE, /* add a command to a transaction; uses flags and actions */
        /* Begin a script whose first line declares that it writes; uses
         * allows_oom. */
        OOM_SCRIPT,
        /* Run a command of a script; uses flags, actions, allows_oom and
         * has_written. */
        OOM_CALL,
        /* Keep the data that a trial has added so far; uses flags, actions and
         * bytes. */
        OOM_KEEP,
        /* End a trial; uses flags, actions, has_pushed and has_script. */
        OOM_END
    } step;
    const struct proposal *proposal; /* borrowed; its argv may be changed */
    uint64_t flags;   /* the COMMAND_* flags of the request's commands */
    uint64_t bytes;   /* that the request adds */
    unsigned actions; /* the worker_action bits of the request's commands */
    bool allows_oom;  /* the script has the flag allow-oom */
    bool has_written, has_script;
    bool holds_job; /* oom_holds_job or oom_names_job; used in trials */
    /* By what every node will recognize the jobs in the reply; used by
     * OOM_END. */
    enum due_reply due_reply;
    /* The request was allowed to add data above the limit, on condition that it
     * also removes or records a job. */
    bool has_pushed;
};

bool oom_refuses(const struct oom_memory *memory,
                 const struct oom_demand *demand);

/* Whether the data are above the limit, or so close to it that the next request
 * of a client may get -OOM. */
bool oom_is_near(const struct oom_memory *memory);

/* The key patterns to pass to worker_actions. Returns NULL while the data are
 * so far below the limit that no decision depends on the keys, which saves the
 * time to match them. */
const struct worker_keys *oom_worker_keys(const struct oom_memory *memory);

/* Whether a request without WORKER_RECORDS uses the reserve of holders above
 * the memory limit. Once that is used up, the rules for other requests apply.
 */
bool oom_is_of_holder(const struct oom_memory *memory,
                      const struct proposal *p);

/* Whether a request is that of a holder, or pushes a due job. A due job needs
 * no reserve, because its removal from the schedule has freed memory for it. */
bool oom_holds_job(const struct oom_memory *memory, const struct proposal *p);

/* Whether a request may use a reserve above the memory limit, because it names
 * a taken job (taken_jobs.h). TAKEN_NONE: it may not. */
enum taken_match oom_names_job(const struct oom_memory *memory,
                               const struct proposal *p);

/* Whether a request without WORKER_RECORDS uses the reserve of workers above
 * the memory limit. It does if it removes an element, or if its commands look
 * like those with which a worker records a job. */
bool oom_is_of_worker(const struct oom_memory *memory,
                      const struct proposal *p);

/* Whether the reserve of workers has room for a request or entry. */
bool oom_admits_worker(const struct oom_memory *memory,
                       const struct proposal *p);

/* The size of each reserve. */
uint64_t oom_reserve_bytes(const struct oom_memory *memory);

/* The bytes that one request may add: the rest of the limit, plus a reserve. */
uint64_t oom_free_bytes(const struct oom_memory *memory);

/* Whether a script's command that oom_refuses has refused may run anyway. A
 * script that moves a job may add it to one key before it removes it from
 * another. The caller then sets has_pushed, and the step OOM_END decides about
 * the complete request. */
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
