/* Runs the work of the state machine in steps, between which the event loop
 * runs. Work calls machine_pace regularly, which pauses it once the step has
 * used its time. This file is the only user of the fiber. */
#include <assert.h>

#include "node/machine/private.h"
#include "node/store/large.h"
#include "util/err.h"

static uint64_t now_us(const struct machine *m)
{
    return m->host.now_us(m->host.ctx);
}

/* Pause if the step has run for step_us, unless work_stop is ending the work.
 * is_stopping is kept outside command_env, where a command could overwrite
 * it. */
static uint64_t pause_after(struct machine *m, uint64_t step_us)
{
    struct machine_work *w = &m->work;
    uint64_t us = now_us(m) - w->step_us;

    assert(w->is_running);
    if (us < step_us || w->is_stopping) {
        return w->used_us + us;
    }
    w->used_us += us;
    uint64_t from_us = w->step_us + us;
    fiber_pause(w->fiber);
    m->paused_us += w->step_us - from_us;
    return w->used_us;
}

uint64_t machine_pace(struct machine *m)
{
    return pause_after(m, m->host.step_us);
}

uint64_t machine_pause(struct machine *m)
{
    return pause_after(m, 0);
}

void machine_on_large_step(struct machine *m, machine_large_step_cb *cb)
{
    m->large_step = cb;
}

void work_pace(void *ctx)
{
    struct machine *m = ctx;
    uint64_t n_bytes = store_expected_bytes(m->store);

    if (n_bytes > 0 && m->large_step != NULL) {
        m->large_step(m->host.ctx, n_bytes);
    } else if (n_bytes == 0 && m->work.is_running && m->work.run != NULL) {
        (void)machine_pace(m); /* only the second stack can pause */
    }
}

static void end_work(struct machine *m)
{
    bool is_abandoned = m->work.is_stopping && m->state == MACHINE_APPLYING;

    m->work.is_stopping = false;
    if (!is_abandoned) {
        machine_set_state(m, MACHINE_COMMITTED);
    }
    m->work.end(m);
}

static void step(struct machine *m, bool is_first)
{
    struct machine_work *w = &m->work;
    bool has_paused;

    assert(!w->is_running && w->run != NULL);
    w->step_us = now_us(m);
    w->is_running = true;
    store_on_pace(m->store, work_pace, m); /* count from 0 */
    has_paused =
        is_first ? fiber_start(w->fiber, w->run, m) : fiber_resume(w->fiber);
    w->is_running = false;
    if (has_paused) {
        m->host.paused(m->host.ctx);
    } else {
        w->run = NULL;
        end_work(m);
    }
}

void work_begin(struct machine *m, enum machine_state state, fiber_cb *run,
                void (*end)(struct machine *m))
{
    machine_set_state(m, state);
    store_get_stats(m->store, &m->committed);
    m->work =
        (struct machine_work){.run = run, .end = end, .fiber = m->work.fiber};
    step(m, true);
}

void work_at_once(struct machine *m, enum machine_state state, fiber_cb *run,
                  void (*end)(struct machine *m))
{
    machine_set_state(m, state);
    m->work.is_running = true;
    run(m);
    m->work.is_running = false;
    machine_set_state(m, MACHINE_COMMITTED);
    end(m);
}

uint64_t machine_work_us(const struct machine *m)
{
    return m->work.run != NULL ? m->work.used_us : 0;
}

const uint64_t *machine_paused_us(const struct machine *m)
{
    return &m->paused_us;
}

void machine_continue(struct machine *m)
{
    step(m, false);
}

void work_stop(struct machine *m)
{
    if (m->work.run == NULL) {
        return;
    }
    m->work.is_stopping = true;
    if (m->state == MACHINE_APPLYING) {
        m->entry.env.error = ERR_STOPPED; /* no further command begins */
    }
    step(m, false);
    assert(m->work.run == NULL);
}
