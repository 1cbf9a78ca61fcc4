/* Events, time limits and the order of work.
 *
 * An event first changes state and activates the sessions that it affects.
 * service_run_ready then does all work that has become possible, and calls the
 * owners of sessions last. So no function here is reentered while it works. */
#include "node/service/private.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/info.h"

static void set_defaults(struct service_options *o)
{
    if (o->cluster_name == NULL) {
        o->cluster_name = "";
    }
    if (o->request_timeout_ms == 0) {
        o->request_timeout_ms = 5000;
    }
    if (o->session_pending_max == 0) {
        o->session_pending_max = 16384;
    }
    if (o->session_bytes_max == 0) {
        o->session_bytes_max = 96 * 1024 * 1024;
    }
    if (o->total_pending_bytes == 0) {
        o->total_pending_bytes = 256 * 1024 * 1024;
    }
    if (o->reply_bytes_max == 0) {
        o->reply_bytes_max = 32 * 1024 * 1024;
    }
    if (o->queued_bytes_max == 0) {
        o->queued_bytes_max = COMMAND_BYTES_MAX;
    }
    if (o->queued_keys_max == 0) {
        o->queued_keys_max = TRANSACTION_KEYS_MAX;
    }
    if (o->watched_max == 0) {
        o->watched_max = 1024;
    }
    if (o->total_transaction_bytes == 0) {
        o->total_transaction_bytes = 256 * 1024 * 1024;
    }
}

void service_configure(struct service *s, const struct service_options *o)
{
    s->options = *o;
    set_defaults(&s->options);
    request_limit_all(s);
    assert(o->slowlog_max <= SERVICE_SLOWLOG_MAX);
    slowlog_trim(s, o->slowlog_max);
}

void service_set_old_node(struct service *s, uint64_t id)
{
    s->old_node = id;
}

void service_refuse_clients(struct service *s, const char *reason)
{
    if (strcmp(s->refusal, reason) != 0) {
        (void)err_escape(s->refusal, sizeof s->refusal, reason, strlen(reason));
    }
}

int service_new(const struct service_options *options, const struct node_io *io,
                service_local_cb local, void *local_ctx, struct service **out)
{
    struct service *s = calloc(1, sizeof *s);
    unsigned n_commands;
    if (s == NULL) {
        return ERR_NOMEM;
    }
    (void)command_table(&n_commands);
    s->calls = calloc(n_commands, sizeof *s->calls);
    if (s->calls == NULL) {
        free(s);
        return ERR_NOMEM;
    }
    s->io = *io;
    service_configure(s, options);
    s->local = local;
    s->local_ctx = local_ctx;
    s->retry_ms = UINT64_MAX;
    access_init(s);
    session_init(s);
    operation_init(s);
    transfer_init(s);
    wait_init(s);
    buffer_init(&s->scratch);
    forward_init(s);
    *out = s;
    return 0;
}

void service_free(struct service *s)
{
    if (s == NULL) {
        return;
    }
    assert(s->sessions.first == NULL);
    forward_close(s);
    request_close(s);
    slowlog_trim(s, 0);
    assert(s->requests.n == 0);
    buffer_close(&s->scratch);
    free(s->calls);
    free(s);
}

void service_attach(struct service *s, struct replica *r)
{
    struct replica_status status;
    replica_status(r, &status);
    s->replica = r;
    s->self_id = status.id;
    for (struct session *at = s->sessions.first; at != NULL; at = at->next) {
        session_activate(at);
    }
    service_run_ready(s);
}

uint64_t service_now_ms(const struct service *s)
{
    return s->io.now_ms(s->io.ctx);
}

void service_arm_retry(struct service *s)
{
    if (s->retry_ms == UINT64_MAX) {
        s->retry_ms = service_now_ms(s) + SERVICE_RETRY_MS;
    }
}

bool service_send(struct service *s, uint64_t to, const struct wire_message *m,
                  void *body, uint32_t body_size)
{
    struct wire_frame frame;
    wire_encode(m, &frame);
    frame.body = body;
    frame.body_at = body;
    frame.body_size = body_size;
    return replica_send(s->replica, to, &frame);
}

void service_hold(struct service *s)
{
    assert(!s->held);
    s->held = true;
}

void service_release(struct service *s)
{
    s->held = false;
    service_run_ready(s);
}

bool service_may_hold(uint64_t held, uint64_t more, uint64_t used,
                      uint64_t total)
{
    return held + more <= SERVICE_SMALL_BYTES ||
           (used < total && held <= total - used);
}

bool service_budget_spent(const struct service *s)
{
    return s->steps_used >= SERVICE_STEP_BUDGET;
}

void service_run_ready(struct service *s)
{
    struct session *session;
    if (s->held) {
        return;
    }
    do {
        while (!service_budget_spent(s) &&
               (session = session_pop_active(s)) != NULL) {
            session_advance(session);
        }
        if (forward_ids_returned(s)) {
            for (session = s->sessions.first; session != NULL;
                 session = session->next) {
                session_activate(session);
            }
        }
        forward_dispatch(s); /* may refuse writes, which activates sessions */
    } while (s->sessions.active != NULL && !service_budget_spent(s));
    while ((session = session_pop_dirty(s)) != NULL) {
        session->output_cb(session->ctx);
    }
}

/* ---- events ---- */

static void on_applying(void *ctx, const struct proposal *p)
{
    struct service *s = ctx;
    if (s->replica != NULL && !s->stopping) {
        forward_applying(s, p);
    }
}

static void on_applied(void *ctx, uint64_t index, uint64_t term,
                       const struct proposal *p, struct buffer *reply)
{
    struct service *s = ctx;
    if (s->replica != NULL && !s->stopping) {
        forward_applied(s, index, term, p, reply);
        if (p != NULL && proposal_changes_users(p)) {
            access_users_changed(s, false);
        }
        service_run_ready(s);
    }
}

static void on_snapshot_installed(void *ctx, uint64_t index, uint64_t term)
{
    struct service *s = ctx;
    (void)index;
    if (s->replica == NULL || s->stopping) {
        return;
    }
    watch_snapshot_installed(s);
    access_users_changed(s, true);
    forward_snapshot_installed(s, term);
    service_run_ready(s);
}

static void on_changed(void *ctx)
{
    struct service *s = ctx;
    sentinel_leader_changed(s);
    forward_resume(s);
    request_retry_all(s);
    operations_poll(s, true);
    service_run_ready(s);
}

static void on_space(void *ctx)
{
    struct service *s = ctx;
    forward_resume(s);
    service_run_ready(s);
}

static void on_message(void *ctx, const struct wire_message *m,
                       void *payload_block)
{
    struct service *s = ctx;
    (void)payload_block; /* a proposal must start its block, so it is copied */
    if (m->type == WIRE_TRANSFER || m->type == WIRE_TRANSFER_RESULT) {
        transfer_message(s, m);
    } else if (m->type == WIRE_MATCH || m->type == WIRE_MATCH_RESULT) {
        wait_message(s, m);
    } else if (m->type == WIRE_MEMBER || m->type == WIRE_MEMBER_RESULT) {
        member_message(s, m);
    } else {
        forward_message(s, m);
    }
    service_run_ready(s);
}

static void on_peer(void *ctx, uint64_t id, bool connected)
{
    struct service *s = ctx;
    (void)connected; /* unanswered writes are sent again in both cases */
    sentinel_leader_changed(s);
    forward_peer(s, id);
    service_run_ready(s);
}

static void on_drained(void *ctx)
{
    struct service *s = ctx;
    s->drained = true;
    operations_poll(s, true);
    service_run_ready(s);
}

static void on_transferred(void *ctx, bool done)
{
    struct service *s = ctx;
    transfer_ended(s, done);
    service_run_ready(s);
}

void service_events(struct service *s, struct replica_events *out)
{
    memset(out, 0, sizeof *out);
    out->ctx = s;
    out->applying = on_applying;
    out->applied = on_applied;
    out->snapshot_installed = on_snapshot_installed;
    out->changed = on_changed;
    out->room = on_space;
    out->message = on_message;
    out->peer = on_peer;
    out->drained = on_drained;
    out->transferred = on_transferred;
}

/* ---- time ---- */

uint64_t service_deadline_ms(const struct service *s)
{
    uint64_t deadline = service_budget_spent(s) ? 0 : s->retry_ms;
    if (s->requests.oldest != NULL &&
        s->requests.oldest->deadline_ms < deadline) {
        deadline = s->requests.oldest->deadline_ms;
    }
    if (s->operations.due_ms < deadline) {
        deadline = s->operations.due_ms;
    }
    return deadline;
}

void service_timer(struct service *s)
{
    uint64_t now = service_now_ms(s);
    s->steps_used = 0;
    s->n_budgets++;
    request_expire_due(s);
    if (now >= s->operations.due_ms) {
        operations_poll(s, false);
    }
    if (now >= s->retry_ms) {
        /* Requests that must still wait set it again. */
        s->retry_ms = UINT64_MAX;
        request_retry_all(s);
        for (struct session *at = s->sessions.first;
             at != NULL && s->sessions.n_stalled > 0; at = at->next) {
            if (at->stalled) {
                session_activate(at);
            }
        }
    }
    service_run_ready(s);
}

bool service_drained(const struct service *s)
{
    return s->drained;
}

uint64_t service_pending(const struct service *s)
{
    return s->requests.n;
}

void service_get_stats(const struct service *s, struct service_stats *out)
{
    *out = s->stats;
    out->transaction_bytes = s->transaction_bytes;
    out->n_watching = s->watches.n_sessions;
    out->n_watched = s->watches.n_watches;
    out->n_operating = operations_count(s);
}

void service_reset_stats(struct service *s)
{
    struct service_stats old = s->stats;
    unsigned n;
    (void)command_table(&n);
    memset(&s->stats, 0, sizeof s->stats);
    memset(s->calls, 0, n * sizeof *s->calls);
    memset(&s->read_us, 0, sizeof s->read_us);
    memset(&s->write_us, 0, sizeof s->write_us);
    if (s->replica != NULL) {
        replica_reset_stats(s->replica);
    }
    s->rate_from = 0;
    s->stats.n_sessions = old.n_sessions;
    s->stats.pending_bytes = old.pending_bytes;
}

struct service_calls *service_calls(struct service *s,
                                    const struct command *command)
{
    unsigned n;
    return &s->calls[command - command_table(&n)];
}

/* Write INFO, or the metrics if argv is NULL. */
static void describe(struct service *s, const struct info_process *process,
                     uint32_t argc, const struct bytes *argv,
                     struct buffer *reply)
{
    struct service_stats stats;
    struct replica_status status;
    struct raftlog_stats log;
    struct compaction_stats compaction;
    struct info_facts facts;
    memset(&facts, 0, sizeof facts);
    facts.process = process;
    service_get_stats(s, &stats);
    facts.service = &stats;
    facts.calls = s->calls;
    facts.n_pending = s->requests.n;
    if (s->replica != NULL) {
        struct store *store = replica_store(s->replica);
        replica_status(s->replica, &status);
        replica_log_stats(s->replica, &log);
        facts.status = &status;
        replica_compaction(s->replica, &compaction);
        facts.log = &log;
        facts.latency = replica_log_latency(s->replica);
        facts.compaction = &compaction;
        facts.compactions = replica_compactions(s->replica);
        facts.read_us = &s->read_us;
        facts.write_us = &s->write_us;
        /* The clock of the state advances only with writes. */
        for (unsigned i = 0; i < STORE_DATABASES; i++) {
            store_get_keyspace(store, i, s->io.clock_ms(s->io.ctx),
                               &facts.keyspace[i]);
        }
        facts.state_hash = store_hash(store);
        facts.loading = replica_is_loading(s->replica);
        facts.store_bytes = store_memory(store);
    }
    if (argv != NULL) {
        info_reply(&facts, argc, argv, reply);
    } else {
        info_metrics(&facts, reply);
    }
}

void service_info(struct service *s, const struct info_process *process,
                  uint32_t argc, const struct bytes *argv, struct buffer *reply)
{
    describe(s, process, argc, argv, reply);
}

void service_metrics(struct service *s, const struct info_process *process,
                     struct buffer *text)
{
    describe(s, process, 0, NULL, text);
}
