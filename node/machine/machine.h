/* The replicated state machine: owns the store and its clock, and runs all work
 * that changes the store or takes long. It knows nothing of Raft.
 *
 * Such work runs on a second stack and pauses, so that heartbeats continue.
 * During a pause the store may hold changes that no client may see. So the
 * machine has a state, and machine_store asserts that it allows the access.
 *
 * Calling sequence:
 *   machine_new, machine_loaded    with the store of the last snapshot
 *   machine_apply, machine_try or machine_read, if machine_is_committed
 *   machine_continue               in later loop iterations, until `done`
 *   machine_unload, machine_loaded in any state, to install a snapshot
 *   machine_free                   in any state
 *
 * Thread: the loop. */
#ifndef NODE_MACHINE_MACHINE_H
#define NODE_MACHINE_MACHINE_H

#include <stdbool.h>
#include <stdint.h>

#include "node/command/proposal.h"
#include "node/store/store.h"

enum { MACHINE_STACK_BYTES = 1024 * 1024 };

enum machine_state {
    MACHINE_COMMITTED, /* the store has the applied entries, and nothing else */
    MACHINE_APPLYING,  /* it has a part of the next entry */
    MACHINE_TRIAL,     /* it has changes that will be undone */
    MACHINE_READING,   /* a read has paused, so it must not change */
    MACHINE_LOADING    /* a pool thread has it; only the users are here */
};

struct machine;

struct machine_host {
    void *ctx;
    uint64_t (*now_us)(void *ctx); /* monotonic */
    /* Work has paused. Its next step may not be able to pause for long. */
    void (*paused)(void *ctx);
    uint64_t step_us; /* work pauses after this time */
};

/* It begins as MACHINE_LOADING. host is copied. Errors: ERR_NOMEM. */
int machine_new(const struct machine_host *host, struct machine **out);
/* Ends paused work first, as machine_unload does. NULL is allowed. */
void machine_free(struct machine *m);

enum machine_state machine_state(const struct machine *m);

static inline bool machine_is_committed(const struct machine *m)
{
    return machine_state(m) == MACHINE_COMMITTED;
}

/* ---- access ---- */

/* The store, borrowed until the caller returns to the loop. The state must be
 * MACHINE_COMMITTED, unless the running work calls this. */
struct store *machine_store(struct machine *m);

/* The functions of this section below work in every state. */

/* The replicated clock: the highest of all entries so far. It decides which
 * keys have expired. */
uint64_t machine_clock(const struct machine *m);
/* Of the last committed state. */
void machine_get_stats(const struct machine *m, struct store_stats *out);
/* A part of them that is cheap enough for each request. The running work gets
 * that of the store with its own changes. */
void machine_get_size(const struct machine *m, struct store_size *out);
/* store_memory with uncommitted changes; 0 while it loads. */
uint64_t machine_allocated_bytes(const struct machine *m);
/* Users and settings change only in entries of their own, and in one step. The
 * item is borrowed until the caller returns to the loop; NULL: there is none.
 */
struct store_item *machine_find_user(struct machine *m, struct bytes name);
unsigned machine_notify_flags(struct machine *m); /* notify_setting */

/* The size of a key, to estimate work and replies. It may include uncommitted
 * changes, so no client may see it. */
struct machine_estimate {
    bool is_collection;
    uint64_t n_elements;
    uint64_t bytes, element_bytes_max;
};
struct machine_estimate machine_estimate(struct machine *m, unsigned db,
                                         struct bytes key);
/* The same for any key. */
struct store_largest machine_estimate_largest(const struct machine *m);

/* store_on_touch, also for the stores of later snapshots. */
void machine_on_touch(struct machine *m, store_touch_cb cb, void *ctx);

/* Continue to defragment the committed store for at most a few milliseconds.
 * is_short: see defrag_check. True if there is more to do. */
bool machine_defragment(struct machine *m, bool is_short);

/* ---- entries ---- */

struct machine_outcome {
    /* ERR_STOPPED: the entry was abandoned, as its store is replaced or freed.
     * After another error, the store can only be freed. */
    int error;
    struct buffer *reply; /* for the client; the callee may empty it */
    uint64_t n_expired;   /* keys and tokens that a sweep has deleted */
    uint64_t n_expired_keys;
    bool hit_new_limit; /* see struct command_env */
    struct store_counts before, after;
};
/* outcome is borrowed. */
typedef void machine_applied_cb(void *ctx,
                                const struct machine_outcome *outcome);

/* Raise the clock to that of the next entry. Reads that precede the entry may
 * run between this call and machine_apply. */
void machine_advance_clock(struct machine *m, uint64_t clock_ms);
/* Apply a committed entry, and then call `done`, perhaps before this returns.
 * p and events (NULL: nobody listens) are retained until then. */
void machine_apply(struct machine *m, const struct proposal *p,
                   const struct command_events *events,
                   machine_applied_cb *done, void *ctx);

/* ---- tasks: long work outside the log ---- */

struct machine_task {
    void *ctx;
    void (*run)(void *ctx); /* on the second stack; store_pace pauses it */
    /* The store is committed again. error: a trial could not be undone, so the
     * store can only be freed. */
    void (*done)(void *ctx, int error);
};

/* Run a task, whose `done` may be called before this returns. The first undoes
 * all changes of `run`; with the second, it must make none. task is copied. */
void machine_try(struct machine *m, const struct machine_task *task);
void machine_read(struct machine *m, const struct machine_task *task);

/* For the running work: pause if that is due; pause now. Both return the time
 * that it has run, without its pauses. */
uint64_t machine_pace(struct machine *m);
uint64_t machine_pause(struct machine *m);

/* The time that paused work has run; 0: there is none. */
uint64_t machine_work_us(const struct machine *m);
/* Run the next step of work that has paused. */
void machine_continue(struct machine *m);

/* ---- snapshots ---- */

/* Hand the store to the caller, who frees it or returns it by machine_loaded. A
 * task runs to its end first. An entry ends after its present command, so the
 * store may hold a part of it. Errors: ERR_NOMEM; the store stays here. */
int machine_unload(struct machine *m, struct store **out);
/* Takes ownership of a store with the state of a snapshot. */
void machine_loaded(struct machine *m, struct store *store, uint64_t clock_ms);

#endif
