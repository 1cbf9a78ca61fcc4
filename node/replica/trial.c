#include "node/replica/state.h"

#include "util/block.h"

enum {
    /* A trial ends with the request that exceeds one of these. */
    BATCH_US = 10000,
    BATCH_BYTES = 4 * 1024 * 1024,
    RETRY_MS = 5,
    /* redis.log writes 100 lines at once, and then 10 in a second. */
    LOG_LINE_MS = 100,
    LOG_BURST_MS = 100 * LOG_LINE_MS,
    LOG_TEXT_MAX = 300
};

/* ---- on the second stack ---- */

static bool pace_script(void *ctx)
{
    struct replica *r = ctx;
    return task_pace(r) < r->trial.end_us && !r->trial.cancelled;
}

static void expect_stall(void *ctx)
{
    task_expect_stall(ctx);
}

static void log_script(void *ctx, enum script_log_level level,
                       struct bytes text)
{
    struct replica *r = ctx;
    struct trial *t = &r->trial;
    uint64_t now = replica_now(r);
    char escaped[LOG_TEXT_MAX];
    enum event_level event = level == SCRIPT_LOG_WARNING  ? EVENT_WARN
                             : level == SCRIPT_LOG_NOTICE ? EVENT_INFO
                                                          : EVENT_DEBUG;
    if (event > r->io.event_level_max ||
        t->logged_until_ms > now + LOG_BURST_MS) {
        return;
    }
    t->logged_until_ms =
        (t->logged_until_ms > now ? t->logged_until_ms : now) + LOG_LINE_MS;
    err_escape(escaped, sizeof escaped, text.data, text.size);
    for (char *at = escaped; *at != '\0'; at++) {
        *at = (char)(*at == '"' ? '\'' : *at); /* it must not end the field */
    }
    node_io_event(&r->io, event, "script_log text=\"%s\"", escaped);
}

/* Replace request i of the queue by an entry. Returns whether the trial may
 * continue. */
static bool replace(struct replica *r, size_t i, const struct proposal *request,
                    const struct effects *effects)
{
    struct proposal p = {.kind = PROPOSAL_EFFECTS,
                         .origin = request->origin,
                         .request_id = request->request_id,
                         .clock_ms = request->clock_ms,
                         .effects = *effects};
    int rv = proposals_space_for(r, i, effects_size(effects));
    uint32_t size;
    void *block;
    if (rv == ERR_NOSPACE) {
        p.effects = (struct effects){
            .reply = bytes_of("-" REPLICA_ERROR_NOSPACE "\r\n")};
    }
    block = rv != ERR_BUSY ? proposal_encode(&p, &size) : NULL;
    if (block == NULL) {
        r->trial.retry_ms = replica_now(r) + RETRY_MS;
        return false;
    }
    proposals_replace(r, i, block, size);
    return rv == 0;
}

static bool try_and_replace(struct replica *r, size_t i,
                            const struct proposal *p, struct command_env *env)
{
    struct trial *t = &r->trial;
    const struct eval_host host = {.ctx = r,
                                   .pace = pace_script,
                                   .log = log_script,
                                   .expect_stall = expect_stall,
                                   .deadline_ms = expiry_clock(r) +
                                                  r->options.script_timeout_ms,
                                   .memory_max = proposals_memory_max(r),
                                   .is_over_memory = replica_is_over_memory(r),
                                   .growth_max = proposals_growth_max(r),
                                   .is_cancelled = &t->cancelled};
    struct effects effects;
    bool more;
    env->events = r->events.listeners != NULL
                      ? r->events.listeners(r->events.ctx, true)
                      : NULL;
    t->end_us = task_pace(r) + (uint64_t)r->options.script_timeout_ms * 1000;
    more = eval_run(t->eval, p, env, &host, &effects);
    more =
        env->error == 0 && !t->cancelled && replace(r, i, p, &effects) && more;
    if (more) {
        t->last = (struct trial_result){raft_current_term(&r->raft), p->origin,
                                        p->request_id, store_hash(r->store)};
    }
    eval_end(t->eval);
    return more;
}

/* Run request i of the queue. Returns whether the trial may continue. */
static bool try_request(struct replica *r, size_t i, const struct proposal *p)
{
    struct trial *t = &r->trial;
    struct command_env env = {.store = r->store};
    bool more = true;
    if (!p->needs_trial && proposal_calls(p, COMMAND_NO_TRIAL)) {
        return false;
    }
    t->clock_ms = p->clock_ms > t->clock_ms ? p->clock_ms : t->clock_ms;
    env.now_ms = t->clock_ms;
    if (p->needs_trial) {
        more = try_and_replace(r, i, p, &env);
    } else if (p->kind == PROPOSAL_SWEEP) {
        size_t n;
        env.error = store_expire(r->store, t->clock_ms, p->sweep_max, &n);
    } else {
        proposal_run(p, &env, &t->reply);
        buffer_clear(&t->reply);
    }
    t->error = env.error;
    return more && env.error == 0;
}

/* fiber_cb. Requests that arrive meanwhile may be tried too. */
static void try_queue(void *ctx)
{
    struct replica *r = ctx;
    struct trial *t = &r->trial;
    const struct proposals *queue = &r->proposals;
    uint64_t bytes_max = queue->pending_bytes + BATCH_BYTES;
    struct checksum128 hash = store_hash(r->store);
    bool more = true;
    store_trial_begin(r->store);
    for (size_t i = 0; more && queue->n_untried > 0; i++) {
        void *block = block_ref(queue->pending[i].block);
        struct proposal p;
        t->error = proposal_decode(block, queue->pending[i].size, &p);
        more = t->error == 0;
        if (more) {
            more = try_request(r, i, &p);
            proposal_clear(&p);
        }
        block_unref(block);
        more = more && task_pace(r) < BATCH_US && !t->cancelled &&
               queue->pending_bytes < bytes_max;
    }
    if (t->error == 0) {
        t->error = store_trial_undo(r->store);
    }
    if (t->error == 0 && !checksum128_equal(store_hash(r->store), hash)) {
        t->error = ERR_CORRUPT;
    }
}

/* ---- on the loop's stack ---- */

static void tried(void *ctx)
{
    struct replica *r = ctx;
    r->trial.active = false;
    if (r->trial.error != 0) {
        driver_fatal(r, r->trial.error, "cannot try a script: %s",
                     err_text(r->trial.error));
    }
}

bool trial_is_possible(const struct replica *r)
{
    return !replica_is_applying(r) && r->trial.retry_ms == 0 &&
           r->apply.index == raftlog_last_index(r->log);
}

void trial_begin(struct replica *r)
{
    struct trial *t = &r->trial;
    t->eval = t->eval != NULL ? t->eval : eval_new();
    t->active = true;
    t->cancelled = false;
    t->clock_ms = r->apply.clock_ms;
    if (t->eval == NULL || replica_run_task(r, try_queue, tried, r) != 0) {
        t->active = false;
        t->retry_ms = replica_now(r) + REPLICA_TICK_MS;
    }
}

void trial_timer(struct replica *r)
{
    if (r->trial.retry_ms <= replica_now(r)) {
        r->trial.retry_ms = 0;
    }
}

void trial_applied(struct replica *r, uint64_t term, const struct proposal *p)
{
    const struct trial_result *last = &r->trial.last;
    if (p->kind == PROPOSAL_EFFECTS && p->request_id == last->request_id &&
        p->origin == last->origin && term == last->term &&
        !checksum128_equal(store_hash(r->store), last->hash)) {
        driver_fatal(r, ERR_CORRUPT,
                     "the effects of a script differ from its trial; start "
                     "this node again, and report the script");
    }
}

void trial_cancel(struct replica *r)
{
    r->trial.cancelled = true;
}

void trial_close(struct replica *r)
{
    eval_free(r->trial.eval);
    buffer_close(&r->trial.reply);
}
