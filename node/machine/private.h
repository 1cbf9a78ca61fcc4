/* The fields of the replicated state machine, for the files of this folder. Its
 * work is either a log entry that is applied, or a task: a long read, or a
 * trial. Work runs in steps, between which it pauses for the event loop. */
#ifndef NODE_MACHINE_PRIVATE_H
#define NODE_MACHINE_PRIVATE_H

#include "node/machine/fiber.h"
#include "node/machine/large.h"
#include "node/machine/machine.h"
#include "node/store/defrag.h"

/* The entry or task that runs or has paused. */
struct machine_work {
    fiber_cb *run; /* gets the machine as its ctx */
    void (*end)(struct machine *m);
    /* The work is executing at this moment, and is not paused. */
    bool is_running;
    bool is_stopping;
    uint64_t step_us; /* when the current step began */
    uint64_t used_us; /* the time of all earlier steps */
    struct fiber *fiber;
};

struct machine_entry {
    const struct proposal *proposal;
    struct command_env env;
    struct machine_outcome outcome;
    struct buffer reply;
    machine_applied_cb *done;
    void *ctx;
};

struct machine_window {
    uint64_t n;      /* see machine_window */
    uint64_t n_last; /* the result of the last sample */
    uint64_t sample_us, n_sampled;
};

struct machine {
    struct machine_host host;
    enum machine_state state;
    /* In MACHINE_LOADING, a store with only a copy of the users. */
    struct store *store;
    uint64_t clock_ms;
    /* The statistics of the last committed state, saved before work that can
     * pause and before a snapshot is loaded. */
    struct store_stats committed;
    /* Called for each key that changes, for WATCH. */
    store_touch_cb touch;
    void *touch_ctx;
    machine_large_step_cb *large_step; /* may be NULL */
    struct laps *laps;                 /* for entries; may be NULL */
    uint64_t paused_us;                /* see machine_paused_us */
    struct machine_work work;
    struct machine_window window;
    struct machine_entry entry;
    struct machine_space space;
    struct defrag defrag;
    struct machine_task task;
    int task_error;
};

/* ---- state.c ---- */
/* The only function that changes the state. */
void machine_set_state(struct machine *m, enum machine_state to);

/* ---- work.c ---- */
/* The store_pace_cb of the store while the machine, which is ctx, owns it. */
void work_pace(void *ctx);
/* Enter `state`, call `run`, return to MACHINE_COMMITTED, and call `end`.
 * work_begin calls `run` on the second stack, where it can pause. work_at_once
 * calls `run` directly, so it cannot pause. */
void work_begin(struct machine *m, enum machine_state state, fiber_cb *run,
                void (*end)(struct machine *m));
void work_at_once(struct machine *m, enum machine_state state, fiber_cb *run,
                  void (*end)(struct machine *m));
/* Run paused work to its end, without another pause. A paused entry is
 * abandoned after its current command, and the state then stays
 * MACHINE_APPLYING. */
void work_stop(struct machine *m);

#endif
