/* Runs tasks on the state machine: long work that leaves the store as it was. A
 * task is a read or a trial. */
#include "node/machine/private.h"
#include "util/err.h"

static void run_trial(void *ctx)
{
    struct machine *m = ctx;

    store_trial_begin(m->store);
    m->task.run(m->task.ctx);
    m->task_error = store_trial_undo(m->store);
    if (m->task_error == 0 &&
        !checksum128_equal(store_hash(m->store), m->committed.hash)) {
        m->task_error = ERR_CORRUPT;
    }
}

static void run_read(void *ctx)
{
    const struct machine_task *t = &((struct machine *)ctx)->task;

    t->run(t->ctx);
}

static void end(struct machine *m)
{
    m->task.done(m->task.ctx, m->task_error);
}

void machine_try(struct machine *m, const struct machine_task *task)
{
    m->task = *task;
    m->task_error = 0;
    work_begin(m, MACHINE_TRIAL, run_trial, end);
}

void machine_read(struct machine *m, const struct machine_task *task)
{
    m->task = *task;
    m->task_error = 0;
    work_begin(m, MACHINE_READING, run_read, end);
}
