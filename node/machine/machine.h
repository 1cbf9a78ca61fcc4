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
    /* The store holds the changes of the applied entries, and no others. */
    MACHINE_COMMITTED,
    /* The store holds some of the changes of the entry that is being
     * applied. */
    MACHINE_APPLYING,
    MACHINE_TRIAL,   /* the store has changes that will be undone */
    MACHINE_READING, /* a read has paused; the store must not change */
    /* A snapshot is being loaded; the machine holds only a copy of the
     * users. */
    MACHINE_LOADING
};

struct machine;

struct machine_host {
    void *ctx;
    uint64_t (*now_us)(void *ctx); /* monotonic */
    /* Called after each pause, so that the host can prepare for a next step
     * that may run long. */
    void (*paused)(void *ctx);
    uint64_t step_us; /* work pauses after this time */
};

/* Create a machine in MACHINE_LOADING. host is copied. Errors: ERR_NOMEM. */
int machine_new(const struct machine_host *host, struct machine **out);
/* Free a machine. Paused work is first ended, as by machine_unload. m may be
 * NULL. */
void machine_free(struct machine *m);

enum machine_state machine_state(const struct machine *m);

static inline bool machine_is_committed(const struct machine *m)
{
    return machine_state(m) == MACHINE_COMMITTED;
}

/* ---- access ---- */

/* Return the store, borrowed until the caller returns to the event loop. The
 * state must be MACHINE_COMMITTED, unless the caller is the running entry or
 * task itself. */
struct store *machine_store(struct machine *m);

/* The other functions of this section work in every state. */

/* The replicated clock in ms: the latest time of all entries since the last
 * rewind. It decides which keys have expired. */
uint64_t machine_clock(const struct machine *m);
/* store_next_expiry of the last committed state. */
uint64_t machine_next_expiry(const struct machine *m);
/* Get the statistics of the last committed state. */
void machine_get_stats(const struct machine *m, struct store_stats *out);
/* Get only the sizes of the last committed state, which is cheap enough to do
 * for each request. If the running entry or task calls this, the sizes include
 * its own changes. */
void machine_get_size(const struct machine *m, struct store_size *out);
/* store_memory, including uncommitted changes; 0 while a snapshot loads. */
uint64_t machine_allocated_bytes(const struct machine *m);
/* Find a user; NULL if there is no such user. The item is borrowed until the
 * caller returns to the loop. Users and settings can be read in every state: an
 * entry that changes them does nothing else and never pauses, so no half-done
 * change is visible. */
struct store_item *machine_find_user(struct machine *m, struct bytes name);
/* The keyspace notifications that are enabled; see notify_setting. */
unsigned machine_notify_flags(struct machine *m);

/* The size of a key, to estimate work and replies. The numbers may include
 * uncommitted changes, so no client may see them. */
struct machine_estimate {
    bool is_collection;
    uint64_t n_elements;
    uint64_t bytes, element_bytes_max;
};
struct machine_estimate machine_estimate(struct machine *m, unsigned db,
                                         struct bytes key);
/* An upper bound on the size of any key. It may include uncommitted changes, so
 * no client may see it. */
struct store_largest machine_estimate_largest(const struct machine *m);

/* Call store_on_touch for this store, and for the stores of later snapshots. */
void machine_on_touch(struct machine *m, store_touch_cb cb, void *ctx);

/* The memory that the process has for the store; 0: unknown. */
struct machine_space {
    uint64_t fitting_bytes; /* for the data */
    /* With deleted data, and all that queue workers may add above the limit. */
    uint64_t allocated_max;
    /* The unit in which they may exceed the limit; see oom.h. */
    uint64_t step_bytes;
};
void machine_set_space(struct machine *m, const struct machine_space *space);
/* A snapshot holds the old version (held_bytes) of each key that changes while
 * it is written. -OOM cannot bound that memory: commands such as EXPIRE are
 * never refused, and each node takes its own snapshots. So as the process fills
 * up, the snapshot first ignores its rate limit, and then the next entry waits
 * for it. */
bool machine_hurries_snapshot(const struct machine *m, uint64_t held_bytes);
bool machine_awaits_snapshot(const struct machine *m, uint64_t held_bytes);

/* Continue to defragment the store for at most a few milliseconds. The state
 * must be MACHINE_COMMITTED. Returns whether to call this function again. */
bool machine_defragment(struct machine *m);

/* ---- entries ---- */

struct machine_outcome {
    /* ERR_STOPPED: the entry was abandoned, because the store is being replaced
     * or freed. After any other error, the store can only be freed. */
    int error;
    /* The reply for the client; the callback may empty the buffer. */
    struct buffer *reply;
    /* The expired keys, fields and tokens that the entry has deleted. */
    uint64_t n_expired;
    uint64_t n_expired_keys;
    bool hit_new_limit; /* see struct command_env */
    struct store_counts before, after;
};
/* Called when an entry has been applied or abandoned. outcome is borrowed. */
typedef void machine_applied_cb(void *ctx,
                                const struct machine_outcome *outcome);

/* Advance the clock to the time of the next entry. Reads that precede the entry
 * may run between this call and machine_apply. */
void machine_advance_clock(struct machine *m, uint64_t clock_ms);
/* Apply a committed entry, and then call `done`, perhaps before this function
 * returns. p and events are retained until `done` is called. events is NULL if
 * no client listens. */
void machine_apply(struct machine *m, const struct proposal *p,
                   const struct command_events *events,
                   machine_applied_cb *done, void *ctx);
/* Set command_env.laps for the next entries. laps is retained, or NULL. */
void machine_set_laps(struct machine *m, struct laps *laps);
/* The environment of the entry that was applied last, for its counters. */
const struct command_env *machine_applied_env(const struct machine *m);

/* ---- the speed of writes ---- */

enum {
    MACHINE_WINDOW_US = 150000,
    MACHINE_WINDOW_MIN = 8,
    MACHINE_WINDOW_MAX = 1 << 20
};

/* Report time spent on entries or trials, and how many writes it completed. */
void machine_count_work(struct machine *m, uint64_t us, uint64_t n_writes);
/* How many writes take MACHINE_WINDOW_US, if they are like the recent ones. */
uint64_t machine_window(const struct machine *m);

/* ---- tasks: long work outside the log ---- */

struct machine_task {
    void *ctx;
    /* Runs on the second stack, and may pause whenever the store reports
     * progress (store_pace). */
    void (*run)(void *ctx);
    /* Called when the task has ended and the store is committed again. If error
     * is not 0, the changes of a trial could not be undone, and the store can
     * only be freed. */
    void (*done)(void *ctx, int error);
};

/* Run a task. machine_try undoes all changes of `run`; with machine_read, `run`
 * must change nothing. task is copied. `done` may be called before these
 * functions return. */
void machine_try(struct machine *m, const struct machine_task *task);
void machine_read(struct machine *m, const struct machine_task *task);

/* Pause the running entry or task, which is the only code that may call these.
 * machine_pace pauses only if the work has run for step_us since its last
 * pause; machine_pause always pauses. Both return the microseconds that the
 * work has run, not counting its pauses. */
uint64_t machine_pace(struct machine *m);
uint64_t machine_pause(struct machine *m);

/* The time that the paused work has run so far; 0: no work is paused. */
uint64_t machine_work_us(const struct machine *m);
/* The sum of all pauses that have ended; valid as long as the machine. */
const uint64_t *machine_paused_us(const struct machine *m);
/* Run the next step of work that has paused. */
void machine_continue(struct machine *m);

/* ---- snapshots ---- */

/* Hand the store to the caller, who frees it or gives it back with
 * machine_loaded. A paused task first runs to its end. A paused entry ends
 * after its current command, so the store may hold only some changes of that
 * entry. Errors: ERR_NOMEM; the machine then keeps the store. */
int machine_unload(struct machine *m, struct store **out);
/* Takes ownership of a store with the state of a snapshot. */
void machine_loaded(struct machine *m, struct store *store, uint64_t clock_ms);

#endif
