/* The replicated state machine. It owns the store and its clock, and runs all
 * work that changes the store or takes long. It does not use Raft.
 *
 * Long work runs on a second stack and pauses, so that heartbeats continue.
 * During a pause, the store may hold changes that no client may see. So the
 * machine has a state, and machine_store asserts that the state allows access.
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
    MACHINE_APPLYING,  /* the store has a part of the next entry */
    MACHINE_TRIAL,     /* the store has changes that will be undone */
    MACHINE_READING,   /* a read has paused; the store must not change */
    MACHINE_LOADING    /* a snapshot is loading; only the users are here */
};

struct machine;

struct machine_host {
    void *ctx;
    uint64_t (*now_us)(void *ctx); /* monotonic */
    /* Called after each pause. The next step may run long without a pause. */
    void (*paused)(void *ctx);
    uint64_t step_us; /* work pauses after this time */
};

/* Create a machine in MACHINE_LOADING. host is copied. Errors: ERR_NOMEM. */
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

/* The other functions of this section work in every state. */

/* The replicated clock in ms: the latest time of all entries so far. It decides
 * which keys have expired. */
uint64_t machine_clock(const struct machine *m);
/* Get the statistics of the last committed state. */
void machine_get_stats(const struct machine *m, struct store_stats *out);
/* Get only the sizes, which is cheap enough for each request. If the running
 * work calls this, the sizes include its own changes. */
void machine_get_size(const struct machine *m, struct store_size *out);
/* store_memory, including uncommitted changes; 0 while a snapshot loads. */
uint64_t machine_allocated_bytes(const struct machine *m);
/* Find a user; NULL: there is none. The item is borrowed until the caller
 * returns to the loop. Users and settings are always committed, because the
 * entries that change them do nothing else and never pause. */
struct store_item *machine_find_user(struct machine *m, struct bytes name);
unsigned machine_notify_flags(struct machine *m); /* notify_setting */

/* The size of a key, to estimate work and replies. The numbers may include
 * uncommitted changes, so no client may see them. */
struct machine_estimate {
    bool is_collection;
    uint64_t n_elements;
    uint64_t bytes, element_bytes_max;
};
struct machine_estimate machine_estimate(struct machine *m, unsigned db,
                                         struct bytes key);
/* An upper bound on the size of any key, with the same restriction. */
struct store_largest machine_estimate_largest(const struct machine *m);

/* Call store_on_touch for this store, and for the stores of later snapshots. */
void machine_on_touch(struct machine *m, store_touch_cb cb, void *ctx);

/* Continue to defragment the committed store for at most a few milliseconds.
 * is_short: see defrag_check. Returns whether to call it again. */
bool machine_defragment(struct machine *m, bool is_short);

/* ---- entries ---- */

struct machine_outcome {
    /* ERR_STOPPED: the entry was abandoned, because the store is being replaced
     * or freed. After any other error, the store can only be freed. */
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

/* Run a task. machine_try undoes all changes of `run`; with machine_read, `run`
 * must change nothing. task is copied. `done` may be called before the return.
 */
void machine_try(struct machine *m, const struct machine_task *task);
void machine_read(struct machine *m, const struct machine_task *task);

/* Only the running work calls these. machine_pace pauses if the step has used
 * its time, and machine_pause always does. Both return the microseconds that
 * the work has run, without its pauses. */
uint64_t machine_pace(struct machine *m);
uint64_t machine_pause(struct machine *m);

/* The time that the paused work has run so far; 0: no work is paused. */
uint64_t machine_work_us(const struct machine *m);
/* Run the next step of work that has paused. */
void machine_continue(struct machine *m);

/* ---- snapshots ---- */

/* Give the store to the caller, who frees it or returns it by machine_loaded. A
 * paused task first runs to its end. A paused entry ends after its current
 * command, so the store may hold a part of that entry.
 * Errors: ERR_NOMEM; the machine keeps the store. */
int machine_unload(struct machine *m, struct store **out);
/* Takes ownership of a store with the state of a snapshot. */
void machine_loaded(struct machine *m, struct store *store, uint64_t clock_ms);

#endif
