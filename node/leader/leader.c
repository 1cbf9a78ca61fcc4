/* Admits writes, and passes the calls of the replica to the parts of a
 * leader. */
#include "node/leader/private.h"

#include <assert.h>
#include <stdlib.h>

enum { RECORD_BYTES = 64 }; /* of the log, around a write */

/* ---- admission ---- */

int leader_check_space(struct leader *l, uint64_t size, enum write_space use)
{
    return replica_check_space(l->replica, l->writes.bytes + l->receipts.bytes,
                               size + RECORD_BYTES, use);
}

int leader_check_space_at(struct leader *l, size_t i, uint64_t size,
                          enum write_space use)
{
    uint64_t before = l->receipts.bytes;

    while (i > 0) {
        before += l->writes.all[--i].size;
    }
    return replica_check_space(l->replica, before, size + RECORD_BYTES, use);
}

bool leader_lacks_space(struct leader *l)
{
    return replica_is_leader(l->replica) &&
           leader_check_space(l, RECORD_BYTES, WRITE_SPACE_DELETES) ==
               ERR_NOSPACE;
}

/* proposal_visit_cb */
static void detect_flush(void *ctx, const struct command *c, uint32_t argc,
                         const struct bytes *argv)
{
    (void)argc;
    (void)argv;
    *(bool *)ctx |=
        c->code == COMMAND_CODE_FLUSHALL || c->code == COMMAND_CODE_FLUSHDB;
}

/* Decide how much of a filling disk a write may use. A request with a script or
 * a token is judged by its effects, after its trial. It may be a retry, which
 * must get its stored reply. */
enum write_space leader_space_of(const struct leader *l,
                                 const struct proposal *p)
{
    bool flushes = false;

    if (!p->needs_trial && proposal_calls(p, COMMAND_DENYOOM)) {
        return proposal_calls(p, OOM_TAKER_FLAGS) ||
                       (worker_actions_of(&l->options.worker_keys, p) &
                        (WORKER_RECORDS | WORKER_FOLLOWS)) != 0
                   ? WRITE_SPACE_JOB
                   : WRITE_SPACE_GROWS;
    }
    proposal_visit(p, detect_flush, &flushes);
    /* No write runs before the entry that raises the level, not even a
     * flush. */
    return flushes || proposal_changes_users(p) || p->kind == PROPOSAL_LEVEL
               ? WRITE_SPACE_LAST
               : WRITE_SPACE_DELETES;
}

/* Near the limit of memory or disk, the reserves depend on each command. So a
 * batch is declined there. Errors: ERR_BUSY, ERR_NOSPACE, ERR_MEMORY. */
static int check_limits(struct leader *l, const struct proposal *p,
                        uint32_t size)
{
    const struct unlogged *u = &l->unlogged;
    bool is_batch = p->transaction.is_batch;
    int rv = leader_check_space(l, size, WRITE_SPACE_GROWS);

    if (rv != 0) { /* only then is it worth reading the commands */
        rv = leader_check_space(l, size, leader_space_of(l, p));
        if (rv == 0 && is_batch &&
            proposal_calls(p, COMMAND_DENYOOM | COMMAND_TRIAL)) {
            return ERR_NOSPACE;
        }
    }
    if (is_batch && !leader_has_ample_memory(l, proposal_growth(p).bytes)) {
        return ERR_MEMORY;
    }
    /* While a snapshot is loaded, the size of the data is not known. Sweeps
     * have their own limit, so that clients cannot crowd them out. */
    if (rv == 0 &&
        (replica_is_loading(l->replica) || !cluster_time_is_known(l->replica) ||
         (p->kind != PROPOSAL_SWEEP &&
          !replica_has_window(
              l->replica, l->writes.n + u->batched.n + u->reads.n,
              l->writes.bytes + u->bytes, l->memory.growth.n_batched)))) {
        return ERR_BUSY;
    }
    return rv;
}

int leader_propose(struct leader *l, uint64_t term, void *payload,
                   uint32_t size)
{
    struct proposal p;
    int rv = replica_check_term(l->replica, term);

    if (rv != 0) {
        return rv;
    }
    rv = proposal_decode(payload, size, &p);
    if (rv != 0) {
        return rv == ERR_NOMEM ? rv : ERR_INVALID;
    }
    rv = check_limits(l, &p, size);
    rv = rv == 0 ? writes_add(l, &p, payload, size) : rv;
    proposal_clear(&p);
    if (rv == ERR_BUSY || rv == ERR_NOSPACE) {
        replica_await_space(l->replica);
    }
    return rv;
}

/* Remove a write from the queue at the request of its origin, unless a trial
 * has run it. */
bool leader_recall(struct leader *l, uint64_t term, uint64_t origin,
                   uint64_t request_id)
{
    return replica_check_term(l->replica, term) != ERR_NOTLEADER &&
           writes_recall(l, trial_is_active(l) ? l->trial.n_begun : 0, origin,
                         request_id);
}

/* ---- struct replica_writer ---- */

static void on_submit(void *ctx, bool force)
{
    if (force) {
        batcher_submit(ctx, true);
        return;
    }
    expiry_flush(ctx);
    batcher_submit(ctx, false);
    unlogged_flush(ctx);
}

static uint64_t on_deadline_ms(void *ctx)
{
    return batcher_deadline_ms(ctx);
}

static void on_timer(void *ctx)
{
    trial_timer(ctx);
}

static void on_tick(void *ctx)
{
    expiry_tick(ctx);
}

static void on_applying(void *ctx, uint64_t index, uint64_t term)
{
    expiry_applying(ctx, term);
    unlogged_applying(ctx, index, term);
    users_applying(ctx, index);
}

static void on_applied(void *ctx, uint64_t term, const struct proposal *p,
                       const struct machine_outcome *outcome)
{
    struct leader *l = ctx;

    expiry_applied(l, term, p, outcome);
    if (p->kind == PROPOSAL_SWEEP) {
        return;
    }
    users_applied(l, p);
    memory_applied(l, term, p);
    memory_count_jobs(l, p, outcome);
    /* Record whether the write was a poll. */
    polls_record(&l->polls, p,
                 outcome->after.n_changes != outcome->before.n_changes);
    trial_applied(l, term, p);
}

/* The origins of the dropped writes send them again when they apply an entry of
 * a higher term. */
static void on_reset(void *ctx)
{
    struct leader *l = ctx;

    trial_cancel(l);
    writes_reset(l);
    users_reset(l);
    receipts_reset(l);
    memory_reset(l);
    expiry_reset(l);
    l->delay = (struct batch_delay){0};
}

static void on_message(void *ctx, const struct wire_message *m)
{
    if (m->type == WIRE_RECEIPT) {
        receipts_message(ctx, m);
    } else {
        assert(m->type == WIRE_MEMORY_MAX);
        memory_peer_limit(ctx, m->from, m->as.memory_max);
    }
}

static uint64_t on_clock_ms(void *ctx)
{
    return leader_clock(ctx);
}

/* Advance the replicated clock by a log entry, for the read barrier. */
static bool on_settle(void *ctx, uint64_t clock_ms)
{
    return expiry_advance_clock(ctx, clock_ms);
}

/* ---- lifetime ---- */

struct leader *leader_new(const struct leader_events *events)
{
    struct leader *l = calloc(1, sizeof *l);

    if (l != NULL) {
        l->events = *events;
    }
    return l;
}

void leader_configure(struct leader *l, const struct leader_options *options)
{
    l->options = *options;
}

void leader_attach(struct leader *l, struct replica *r)
{
    struct replica_status status;

    assert(l->writes.n == 0);
    replica_status(r, &status);
    l->replica = r;
    l->machine = replica_machine(r);
    l->id = status.id;
    l->io = replica_set_writer(
        r, &(struct replica_writer){.ctx = l,
                                    .submit = on_submit,
                                    .deadline_ms = on_deadline_ms,
                                    .timer = on_timer,
                                    .tick = on_tick,
                                    .applying = on_applying,
                                    .applied = on_applied,
                                    .reset = on_reset,
                                    .message = on_message,
                                    .clock_ms = on_clock_ms,
                                    .settle = on_settle});
}

void leader_free(struct leader *l)
{
    if (l != NULL) {
        assert(l->writes.n == 0 && l->receipts.bytes == 0);
        trial_close(l);
        unlogged_close(l);
        touched_close(l);
        job_ids_clear(&l->memory.job_ids);
        free(l);
    }
}
