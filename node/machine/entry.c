/* Applies one committed entry to the store. */
#include <assert.h>

#include "node/command/notify.h"
#include "node/machine/private.h"
#include "util/err.h"

enum { SWEEP_ELEMENTS = 2048 }; /* of deleted collections, freed at once */

/* store_expired_cb */
static void key_expires(void *ctx, unsigned db, struct bytes key,
                        enum store_expired what)
{
    struct machine_entry *e = ctx;

    e->outcome.n_expired_keys += what == STORE_EXPIRED_KEY;
    e->env.db = db;
    notify_expired(&e->env, key, what);
}

static void sweep(struct machine_entry *e)
{
    size_t n;
    int rv = store_expire_each(e->env.store, e->env.now_ms,
                               e->proposal->sweep_max, &n, key_expires, e);

    e->env.error = rv != 0 ? rv : e->env.error;
    e->outcome.n_expired = n;
    store_reclaim_elements(e->env.store, SWEEP_ELEMENTS);
}

/* Free two elements of deleted collections for each element that the entry has
 * created. Otherwise a node that is never idle would never free them. */
static void clean_up(struct machine *m)
{
    const struct store_counts *before = &m->entry.outcome.before;
    struct store_counts *after = &m->entry.outcome.after;

    store_get_counts(m->store, after);
    if (after->n_elements > before->n_elements) {
        store_reclaim_elements(m->store,
                               2 * (after->n_elements - before->n_elements));
    }
    defrag_keep_up(&m->defrag, m->store,
                   store_n_changes(m->store) - before->n_changes);
}

static void run(void *ctx)
{
    struct machine *m = ctx;
    struct machine_entry *e = &m->entry;

    if (e->proposal->kind == PROPOSAL_SWEEP) {
        sweep(e);
        return; /* it adds no data for clean_up to keep up with */
    }
    proposal_run(e->proposal, &e->env, &e->reply);
    if (e->env.error == 0) {
        clean_up(m);
    }
}

static void end(struct machine *m)
{
    struct machine_entry *e = &m->entry;

    e->outcome.error =
        m->state == MACHINE_COMMITTED ? e->env.error : ERR_STOPPED;
    if (e->proposal->rewinds && e->outcome.error == 0) {
        m->clock_ms = e->proposal->clock_ms;
    }
    e->outcome.hit_new_limit = e->env.hit_new_limit;
    store_get_counts(m->store, &e->outcome.after);
    e->done(e->ctx, &e->outcome);
}

/* Whether the entry may take so long that it must be able to pause. Even a
 * short command takes long if it copies a large element, or notifies thousands
 * of subscribers. */
static bool may_take_long(const struct proposal *p,
                          const struct command_env *env)
{
    return proposal_is_long(p) ||
           ((proposal_version(p)->level >= LEVEL_3 ||
             p->kind == PROPOSAL_SWEEP) &&
            store_has_large_elements(env->store)) ||
           (env->events != NULL && env->events->flags != 0);
}

void machine_advance_clock(struct machine *m, uint64_t clock_ms)
{
    assert(m->state == MACHINE_COMMITTED);
    if (clock_ms > m->clock_ms) {
        m->clock_ms = clock_ms;
    }
}

void machine_apply(struct machine *m, const struct proposal *p,
                   const struct command_events *events,
                   machine_applied_cb *done, void *ctx)
{
    struct machine_entry *e = &m->entry;

    machine_advance_clock(m, p->clock_ms);
    e->proposal = p;
    e->env = (struct command_env){.store = m->store,
                                  .events = events,
                                  .laps = m->laps,
                                  .now_ms = m->clock_ms};
    e->outcome.reply = &e->reply;
    e->outcome.n_expired = e->outcome.n_expired_keys = 0;
    store_get_counts(m->store, &e->outcome.before);
    e->done = done;
    e->ctx = ctx;
    buffer_clear(&e->reply);
    if (may_take_long(p, &e->env)) {
        work_begin(m, MACHINE_APPLYING, run, end);
    } else {
        work_at_once(m, MACHINE_APPLYING, run, end);
    }
}

void machine_set_laps(struct machine *m, struct laps *laps)
{
    m->laps = laps;
}

const struct command_env *machine_applied_env(const struct machine *m)
{
    return &m->entry.env;
}
