#include "node/replica/state.h"

#include <assert.h>

uint64_t task_pace(struct replica *r)
{
    struct task *t = &r->task;
    uint64_t us = node_io_now_us(&r->io) - t->slice_us;
    if (us < r->options.transaction_step_us || t->hurried) {
        return t->used_us + us;
    }
    t->used_us += us;
    fiber_pause(t->fiber);
    return t->used_us;
}

void task_expect_stall(struct replica *r)
{
    struct task *t = &r->task;
    if (replica_now(r) < r->pulse.stall_until_ms) {
        replica_expect_stall(r);
    } else if (!t->hurried) {
        t->used_us += node_io_now_us(&r->io) - t->slice_us;
        fiber_pause(t->fiber);
    }
}

static void pace_store(void *ctx)
{
    (void)task_pace(ctx);
}

/* run NULL: continue. */
static void run_slice(struct replica *r, fiber_cb *run)
{
    struct task *t = &r->task;
    t->active = true;
    t->slice_us = node_io_now_us(&r->io);
    store_on_pace(r->store, pace_store, r);
    t->active = run != NULL ? fiber_start(t->fiber, run, t->ctx)
                            : fiber_resume(t->fiber);
    store_on_pace(r->store, NULL, NULL);
    if (t->active) {
        replica_expect_stall(r); /* one operation of Lua can take long */
    } else {
        t->done(t->ctx);
    }
}

int replica_run_task(struct replica *r, void (*run)(void *ctx),
                     void (*done)(void *ctx), void *ctx)
{
    struct task *t = &r->task;
    assert(!replica_is_applying(r));
    if (t->fiber == NULL && (t->fiber = fiber_new(EVAL_STACK_BYTES)) == NULL) {
        return ERR_NOMEM;
    }
    *t = (struct task){.done = done, .ctx = ctx, .fiber = t->fiber};
    run_slice(r, run);
    return 0;
}

/* What has waited for the store gets its turn before the next task. */
void task_continue(struct replica *r)
{
    bool was_trial = r->trial.active;
    if (!r->task.active) {
        return;
    }
    run_slice(r, NULL);
    if (r->task.active || r->failed) {
        return;
    }
    snapshots_tick(r->snapshots);
    install_tick(r);
    apply_committed(r);
    proposals_submit(r, was_trial);
    r->events.room(r->events.ctx);
}

void task_hurry(struct replica *r)
{
    if (r->task.active) {
        trial_cancel(r);
        r->task.hurried = true;
        run_slice(r, NULL);
    }
}

void task_close(struct replica *r)
{
    task_hurry(r);
    fiber_free(r->task.fiber);
}
