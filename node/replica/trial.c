#include "node/replica/state.h"

#include "node/command/notify.h"
#include "util/block.h"
#include "util/number.h"

enum {
    /* A trial begins no further request once it has run for BATCH_US, or the
     * queue has grown by BATCH_BYTES. */
    BATCH_US = 10000,
    BATCH_BYTES = 4 * 1024 * 1024,
    RETRY_MS = 5,
    /* A write with a larger reply is logged, so that the leader need not keep
     * the reply until a majority confirms it. */
    POLL_REPLY_MAX = 64 * 1024,
    /* redis.log may write a burst of 100 lines, and then 10 lines a second. */
    LOG_LINE_MS = 100,
    LOG_BURST_MS = 100 * LOG_LINE_MS,
    LOG_TEXT_MAX = 300
};

#define ERROR_KILLED COMMAND_ERROR_KILLED "\r\n"

typedef char stack_fits_lua[(int)MACHINE_STACK_BYTES >= (int)SCRIPT_STACK_BYTES
                                ? 1
                                : -1];

/* ---- on the second stack ---- */

static bool pace_script(void *ctx)
{
    struct replica *r = ctx;
    struct trial *t = &r->trial;
    bool is_late = machine_pace(r->machine) >= t->end_us;
    t->is_stopped = t->cancelled || t->is_killed;
    return !is_late && !t->is_stopped;
}

static void caught(void *ctx, struct bytes error)
{
    struct replica *r = ctx;
    if (r->events.caught != NULL) {
        r->events.caught(r->events.ctx, error);
    }
}

/* Warn the followers before a command that cannot pause for long. If they are
 * warned already, only extend the warning. Otherwise pause the trial, which
 * lets the event loop send the warning. */
static void expect_stall(void *ctx)
{
    struct replica *r = ctx;
    if (replica_now(r) < r->pulse.stall_until_ms) {
        replica_expect_stall(r);
    } else {
        (void)machine_pause(r->machine);
    }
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
    if (event > r->io.event_level_max) {
        return;
    }
    if (t->logged_until_ms > now + LOG_BURST_MS) {
        return;
    }
    t->logged_until_ms =
        (t->logged_until_ms > now ? t->logged_until_ms : now) + LOG_LINE_MS;
    err_escape(escaped, sizeof escaped, text.data, text.size);
    for (char *at = escaped; *at != '\0'; at++) {
        /* A double quote would end the field text="...". */
        *at = (char)(*at == '"' ? '\'' : *at);
    }
    node_io_event(&r->io, event, "script_log text=\"%s\"", escaped);
}

/* Replace request i of the queue by a proposal with its recorded effects and
 * reply. Returns whether the trial may continue. */
static bool replace(struct replica *r, size_t i, const struct proposal *request,
                    const struct effects *effects, bool skips_log)
{
    struct proposal p = {.kind = PROPOSAL_EFFECTS,
                         .level = request->level,
                         .holds_job = request->holds_job,
                         .origin = request->origin,
                         .request_id = request->request_id,
                         .clock_ms = request->clock_ms,
                         .effects = *effects};
    struct pending_proposal result = {
        .skips_log = skips_log, .origin = p.origin, .request_id = p.request_id};
    int rv = skips_log && p.origin == r->options.id
                 ? 0
                 : proposals_space_for(r, i, effects_size(effects));
    if (rv == ERR_NOSPACE) {
        p.effects = (struct effects){
            .reply = bytes_of("-" REPLICA_ERROR_NOSPACE "\r\n")};
    }
    result.block = rv != ERR_BUSY ? proposal_encode(&p, &result.size) : NULL;
    if (result.block == NULL) {
        r->trial.retry_ms = replica_now(r) + RETRY_MS;
        return false;
    }
    proposals_replace(r, i, result);
    return rv == 0;
}

/* Mark request i of the queue as checked, so that it is logged unchanged. */
static void pass(struct replica *r, size_t i)
{
    struct pending_proposal passed = r->proposals.pending[i];

    passed.block = block_ref(passed.block);
    passed.is_untried = false;
    proposals_replace(r, i, passed);
}

/* Whether a request may be answered without a log entry if it changes nothing.
 */
static bool may_skip_log(const struct replica *r, const struct proposal *p)
{
    return r->events.may_skip_log != NULL &&
           r->events.may_skip_log(r->events.ctx, p);
}

/* Call eval_run, and let SCRIPT KILL end the request. A killed request gets the
 * error even if its script finished before it noticed the kill. */
static bool run_killable(struct replica *r, const struct proposal *p,
                         struct command_env *env, const struct eval_host *host,
                         struct effects *effects)
{
    struct trial *t = &r->trial;
    uint64_t from_us = node_io_now_us(&r->io);
    bool more;
    t->is_killed = false;
    t->runs_script = proposal_calls(p, COMMAND_TRIAL);
    more = eval_run(t->eval, p, env, host, effects);
    if (t->runs_script && r->events.tried != NULL) {
        r->events.tried(r->events.ctx, p, node_io_now_us(&r->io) - from_us);
    }
    t->runs_script = false;
    if (!t->is_killed) {
        return more;
    }
    *effects = (struct effects){
        .reply = bytes_of(p->kind == PROPOSAL_TRANSACTION
                              ? "-EXECABORT Transaction discarded because "
                                "of: " ERROR_KILLED
                              : "-" ERROR_KILLED)};
    return false;
}

static bool try_and_replace(struct replica *r, size_t i,
                            const struct proposal *p, struct command_env *env,
                            bool skips_log)
{
    struct trial *t = &r->trial;
    const struct eval_host host = {
        .ctx = r,
        .pace = pace_script,
        .log = log_script,
        .expect_stall = expect_stall,
        .caught = caught,
        .memory = memory_in_trial(r),
        .lua_bytes_max = r->options.script_memory_max,
        .token_bytes_max = r->options.token_memory_max,
        .is_cancelled = &t->is_stopped,
        .entry_may_grow = r->options.entry_may_grow,
        .lua_may_grow = r->options.lua_may_grow};
    const struct command_limits limits = memory_request_limits(r, &host.memory);
    struct effects effects;
    bool more;
    env->limits = p->level > LEVEL_MIN ? &limits : env->version->limits;
    env->events = r->events.listeners != NULL
                      ? r->events.listeners(r->events.ctx, true)
                      : NULL;
    t->end_us = machine_pace(r->machine) +
                (uint64_t)r->options.script_timeout_ms * 1000;
    more = run_killable(r, p, env, &host, &effects);
    env->limits = env->version->limits;
    if (!p->needs_trial && !eval_has_refused(t->eval)) {
        eval_end(t->eval);
        if (env->error != 0 || t->cancelled) {
            return false;
        }
        pass(r, i);
        return more;
    }
    skips_log = skips_log && effects.list.size == 0 && !env->shows_clock;
    more = env->error == 0 && !t->cancelled &&
           replace(r, i, p, &effects, skips_log) && more;
    if (!p->needs_trial && !t->cancelled &&
        !r->proposals.pending[i].is_untried) {
        memory_dropped(r, p);
    }
    if (more && !skips_log) {
        t->last = (struct trial_result){raft_current_term(&r->raft), p->origin,
                                        p->request_id, store_hash(env->store)};
    }
    eval_end(t->eval);
    return more;
}

/* Run a write that will probably change nothing. If it does change nothing,
 * replace it by its reply, which needs no log entry. Returns whether the trial
 * may continue. */
static bool try_poll(struct replica *r, size_t i, const struct proposal *p,
                     struct command_env *env)
{
    struct trial *t = &r->trial;
    uint64_t before = store_n_changes(env->store);
    struct notify_probe probe;
    bool more = true;

    env->events = notify_probe_init(&probe, env->store);
    proposal_run(p, env, &t->reply);
    env->events = NULL;
    if (env->error != 0 || t->cancelled) {
        more = false;
    } else if (probe.has_notified) {
        polls_note(&r->polls, p, true);
        pass(r, i);
    } else if (store_n_changes(env->store) != before || env->shows_clock ||
               t->reply.failed || buffer_size(&t->reply) > POLL_REPLY_MAX) {
        pass(r, i);
    } else {
        more = replace(
            r, i, p, &(struct effects){.reply = buffer_bytes(&t->reply)}, true);
        polls_note(&r->polls, p, false);
        if (r->proposals.pending[i].skips_log) {
            memory_dropped(r, p);
        }
    }
    buffer_clear(&t->reply);
    return more;
}

/* Run request i of the queue. Returns whether the trial may continue. */
static bool try_request(struct replica *r, size_t i, const struct proposal *p)
{
    struct trial *t = &r->trial;
    struct command_env env = command_env_for(machine_store(r->machine),
                                             proposal_version(p)->level, 0);
    bool is_poll = r->proposals.pending[i].poll != POLL_UNLIKELY;
    bool may_skip = (p->needs_trial || is_poll) && may_skip_log(r, p);
    bool more = true;
    if (p->rewinds || (!r->proposals.pending[i].is_untried &&
                       proposal_calls(p, COMMAND_NO_TRIAL))) {
        return false;
    }
    env.now_ms = p->clock_ms > t->clock_ms ? p->clock_ms : t->clock_ms;
    if (r->proposals.pending[i].is_untried) {
        uint64_t before = store_memory(env.store);

        more = try_and_replace(r, i, p, &env, may_skip);
        if (!t->cancelled && r->proposals.pending[i].was_tried &&
            !r->proposals.pending[i].skips_log) {
            memory_tried(r, number_excess(store_memory(env.store), before));
        }
    } else if (may_skip) {
        more = try_poll(r, i, p, &env);
    } else if (r->proposals.n_untried == 0) {
        /* No later request needs a trial, so nothing depends on the changes of
         * this write. */
        more = false;
    } else if (p->kind == PROPOSAL_SWEEP) {
        size_t n;
        env.error = store_expire(env.store, env.now_ms, p->sweep_max, &n);
    } else {
        proposal_run(p, &env, &t->reply);
        buffer_clear(&t->reply);
    }
    if (!t->cancelled && !r->proposals.pending[i].skips_log) {
        t->clock_ms = env.now_ms;
    }
    t->error = env.error;
    return more && env.error == 0;
}

/* Whether the trial must run request i of the queue. A write that will probably
 * change nothing is not worth a trial if the request before it needs a log
 * entry: logging both takes only one sync. */
static bool must_try(struct replica *r, size_t i)
{
    const struct proposals *queue = &r->proposals;

    /* Decide about request i, and about later ones until one needs the trial.
     */
    for (size_t k = i; queue->n_undecided > 0 && k < queue->n_pending &&
                       (k == i || queue->n_untried == 0);
         k++) {
        if (queue->pending[k].is_undecided) {
            proposals_decide(r, k);
        }
    }
    return queue->n_untried > 0 ||
           (i < queue->n_pending && queue->pending[i].poll != POLL_UNLIKELY &&
            (i == 0 || queue->pending[i - 1].skips_log));
}

/* Execute the queued requests in order on the leader, before they are logged,
 * and record their effects. Long work is interrupted to let the event loop run;
 * requests that are queued during such a pause may be executed too. */
static void try_queue(void *ctx)
{
    struct replica *r = ctx;
    struct trial *t = &r->trial;
    const struct proposals *queue = &r->proposals;
    uint64_t bytes_max = queue->pending_bytes + BATCH_BYTES;
    bool more = true;
    for (size_t i = 0; more && must_try(r, i); i++) {
        void *block = block_ref(queue->pending[i].block);
        struct proposal p;
        t->n_begun = i + 1;
        t->error = proposal_decode(block, queue->pending[i].size, &p);
        more = t->error == 0;
        if (more) {
            more = try_request(r, i, &p);
            proposal_clear(&p);
        }
        block_unref(block);
        more = more && machine_pace(r->machine) < BATCH_US && !t->cancelled &&
               queue->pending_bytes < bytes_max;
    }
}

/* ---- on the loop's stack ---- */

static void tried(void *ctx, int error)
{
    struct replica *r = ctx;
    error = r->trial.error != 0 ? r->trial.error : error;
    if (error != 0) {
        driver_fatal(r, error, "cannot try a script: %s", err_text(error));
    }
}

/* No trial begins while the replies that wait in unlogged.h take BATCH_BYTES.
 * The limit on the size of the queue does not bound them, because a reply can
 * be far larger than its request. */
static bool may_begin(const struct replica *r)
{
    return machine_is_committed(r->machine) && r->trial.retry_ms == 0 &&
           r->unlogged.bytes < BATCH_BYTES;
}

bool trial_is_active(const struct replica *r)
{
    return machine_state(r->machine) == MACHINE_TRIAL;
}

bool trial_is_possible(const struct replica *r)
{
    return may_begin(r) && r->apply.index == raftlog_last_index(r->log);
}

void trial_begin(struct replica *r)
{
    struct trial *t = &r->trial;
    t->eval = t->eval != NULL ? t->eval : eval_new();
    t->cancelled = false;
    t->clock_ms = machine_clock(r->machine);
    if (t->eval != NULL) {
        machine_try(r->machine, &(struct machine_task){r, try_queue, tried});
    } else {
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
        !checksum128_equal(store_hash(machine_store(r->machine)), last->hash)) {
        driver_fatal(r, ERR_CORRUPT,
                     "the effects of a script differ from its trial; start "
                     "this node again, and report the script");
    }
}

void trial_cancel(struct replica *r)
{
    r->trial.cancelled = true;
}

int replica_kill_script(struct replica *r)
{
    struct trial *t = &r->trial;
    if (!t->runs_script || t->cancelled) {
        return ERR_NOTFOUND;
    }
    t->is_killed = true;
    return 0;
}

void trial_close(struct replica *r)
{
    eval_free(r->trial.eval);
    buffer_close(&r->trial.reply);
}
