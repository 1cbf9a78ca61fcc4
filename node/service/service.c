/* Events, time limits and the order of work.
 *
 * An event first changes state and activates the sessions that it affects.
 * advance_all then does all work that has become possible, and calls the
 * owners of sessions last. So no function here is reentered while it works. */
#include "node/service/service.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/admin/admin.h"
#include "node/client/blocking/blocked_early.h"
#include "node/client/client.h"
#include "node/client/commands/login.h"
#include "node/report/cluster.h"
#include "node/report/info.h"
#include "node/service/features.h"
#include "node/link/gateway_client.h"
#include "node/session/advance.h"
#include "node/session/calls.h"
#include "node/session/timeout.h"
#include "util/number.h"

struct service {
    struct core core;
    struct clients clients;
    struct admin admin;
    struct gateway_clients gateway_clients;
};

struct core *service_core(struct service *service)
{
    return &service->core;
}

struct service *service_of(struct core *core)
{
    return (struct service *)core;
}

struct leader *service_leader(const struct service *service)
{
    return service->core.leader;
}

void service_configure(struct service *service, const struct service_options *o)
{
    struct core *s = &service->core;
    core_configure(s, o);
    request_limit_all(s);
    slowlog_trim(s, o->slowlog_max);
}

void service_set_level_limit(struct service *service,
                             const struct upgrade_limit *l)
{
    upgrade_set_limit(&service->core, l);
}

unsigned service_level(const struct service *service)
{
    return core_level(&service->core);
}

void service_note_running(struct service *service)
{
    freeze_note_running(&service->core.clients->freeze, &service->core.io);
}

void service_expect_input(struct service *service, size_t size)
{
    if (size >= REPLICA_STALL_BYTES && service->core.replica != NULL) {
        replica_expect_bytes(service->core.replica, size);
    }
}

void service_set_memory(struct service *service, uint64_t data_bytes,
                        bool is_short)
{
    core_set_memory(&service->core, data_bytes, is_short);
    if (is_short) {
        transactions_evict(&service->core);
    }
}

struct service_buffers service_buffers(const struct service *service)
{
    const struct core *s = &service->core;

    return (struct service_buffers){
        .input_max = core_input_max(s),
        .input_bytes = s->stats.transaction_bytes,
        .turn_bytes = core_throttle_bytes(s, core_input_max(s)),
        .gateway_client_bytes = service->gateway_clients.unread_bytes,
        .spare_output_bytes = reply_space_extra_bytes(s),
        .is_short_of_memory = s->is_short_of_memory};
}

void service_count_eviction(struct service *service)
{
    core_count_eviction(&service->core);
}

void service_refuse_clients(struct service *service, const char *reason)
{
    core_refuse_clients(&service->core, reason);
}

bool service_set_passwords(struct service *service, const struct passwords *p)
{
    return access_set_passwords(&service->core, p);
}

/* ---- struct leader_events ---- */

static bool on_may_skip_log(void *ctx, const struct proposal *request)
{
    return forward_may_skip_log(ctx, request);
}

static void on_unlogged(void *ctx, const struct proposal *p, bool is_applying)
{
    struct core *s = ctx;
    if (s->replica == NULL || s->stopping) {
        return;
    }
    if (p->origin == s->self_id) {
        forward_unlogged(s, p);
    } else if (!is_applying) {
        forward_send_unlogged(s, p);
    }
    if (!is_applying) {
        advance_all(s);
    }
}

static void on_tried(void *ctx, const struct proposal *request)
{
    trial_times_add(ctx, request);
}

static void on_caught(void *ctx, struct bytes error)
{
    struct core *s = ctx;
    errors_count(&s->stats, error);
}

static void on_called(void *ctx, const struct eval_call *call)
{
    struct core *s = ctx;
    if (call->right != RIGHTS_ALLOWED) {
        denial_add_call(s, call);
        return;
    }
    calls_count(s, &(struct call_event){
                       call->command, CALL_ACCEPTED, .db = call->db,
                       .argc = call->argc, .argv = call->argv,
                       .has_failed = call->has_failed, .run_us = call->us});
}

static void on_looked_up(void *ctx, const struct command_env *env)
{
    struct core *s = ctx;
    s->stats.n_hits += env->n_hits;
    s->stats.n_misses += env->n_misses;
}

static void on_track(void *ctx, uint64_t request_id, struct bytes key)
{
    tracking_script_read(ctx, request_id, key);
}

static const struct command_events *on_trial_listeners(void *ctx)
{
    return publish_events(ctx, true);
}

/* ---- lifetime ---- */

/* forward_settle_cb */
static bool settle(struct request *r, bool may_wait)
{
    return (r->command->flags & COMMAND_USERS) != 0
               ? wait_settle(r, may_wait)
               : publish_count_settle(r, may_wait);
}

int service_new(const struct service_options *options, const struct node_io *io,
                service_local_cb local, void *local_ctx, struct service **out)
{
    struct service *service = calloc(1, sizeof *service);
    struct core *s;
    if (service == NULL ||
        core_init(&service->core, io,
                  &(struct leader_events){
                      &service->core, on_may_skip_log, on_unlogged, on_tried,
                      on_trial_listeners, on_caught, on_called, on_looked_up,
                      on_track, &service->core.timing.trial},
                  local, local_ctx) != 0) {
        free(service);
        return ERR_NOMEM;
    }
    s = &service->core;
    core_bind(s, advance_all, features_serve, &service->clients,
              &service->admin, &service->gateway_clients.links);
    service_configure(service, options);
    (void)access_set_passwords(s, &(const struct passwords){.first = ""});
    upgrade_set_limit(s, &(struct upgrade_limit){.level = LEVEL_SERVED});
    operation_init(s);
    features_init(s);
    forward_init(s, settle, features_proposed, blocked_early_added);
    session_skip_ids(s, options->id_base);
    *out = service;
    return 0;
}

void service_free(struct service *service)
{
    struct core *s;
    if (service == NULL) {
        return;
    }
    s = &service->core;
    assert(list_is_empty(&s->sessions.all));
    core_detach(s);
    while (channel_continue_closed(&s->clients->channels)) {
    }
    forward_close(s);
    attempt_close(s);
    request_close(s);
    slowlog_trim(s, 0);
    timing_close(s);
    assert(s->requests.n == 0);
    features_close(s);
    core_close(s);
    free(service);
}

void service_attach(struct service *service, struct replica *r)
{
    core_attach(&service->core, r);
    timing_attach(&service->core);
    if (!replica_is_loading(r)) { /* else in on_snapshot_installed */
        upgrade_reached(&service->core,
                        level_get(machine_store(service->core.machine)));
        links_store_replaced(&service->core);
    }
    machine_on_touch(service->core.machine, features_touched, &service->core);
    forward_checked(&service->core, replica_applied(r), false);
    session_activate_all(&service->core);
    advance_all(&service->core);
}

void service_set_cluster(struct service *service, const uint8_t *cluster_id)
{
    links_set_cluster(&service->core, cluster_id);
}

void service_observe(struct service *service, const struct cluster_facts *f)
{
    sentinel_observe(&service->core, f);
    links_announce(&service->core);
    advance_all(&service->core);
}

void service_hold(struct service *service)
{
    core_set_held(&service->core, true);
}

void service_release(struct service *service)
{
    core_set_held(&service->core, false);
    advance_all(&service->core);
}

/* ---- events ---- */

static void on_applying(void *ctx, const struct proposal *p)
{
    struct core *s = ctx;
    if (s->replica != NULL && !s->stopping) {
        forward_applying(s, p);
        publish_applying(s, p);
        if (s->clients->tracking.n_clients > 0) {
            tracking_applying(s, p);
        }
        timing_applying(s, p);
    }
}

static void on_applied(void *ctx, uint64_t index, uint64_t term,
                       const struct proposal *p, struct buffer *reply)
{
    struct core *s = ctx;
    bool changes_users = p != NULL && proposal_changes_users(p);
    if (s->replica != NULL && !s->stopping) {
        timing_applied(s, p);
        if (p != NULL && p->kind == PROPOSAL_LEVEL) {
            upgrade_reached(s, p->level);
            p = NULL; /* it has no client */
        }
        if (p != NULL && p->origin == s->self_id &&
            (p->kind == PROPOSAL_TRANSACTION || p->kind == PROPOSAL_COMMAND)) {
            on_looked_up(s, machine_applied_env(s->machine));
        }
        features_applied(s, index, p, reply);
        forward_applied(s, index, term, p, reply);
        upgrade_poll(s);
        if (changes_users) {
            login_users_changed(s, false);
        }
        forward_checked(s, index, changes_users);
        session_store_returned(s);
        /* Waiters see each entry alone, also if several are committed at once.
         */
        if (s->held && waiter_any_marked(waiters_of(s))) {
            blocked_serve(s);
        }
        advance_all(s);
    }
}

static bool on_is_awaited(void *ctx, uint64_t index)
{
    return forward_awaits(ctx, index);
}

static void on_snapshot_installed(void *ctx, uint64_t index, uint64_t term)
{
    struct core *s = ctx;
    if (s->replica == NULL || s->stopping) {
        return;
    }
    upgrade_reached(s, level_get(machine_store(s->machine)));
    features_installed(s);
    forward_snapshot_installed(s, index, term);
    login_users_changed(s, true);
    forward_checked(s, index, true);
    advance_all(s);
}

static void on_changed(void *ctx)
{
    struct core *s = ctx;
    features_changed(s);
    forward_resume(s);
    request_retry_all(s);
    operations_poll(s, true);
    advance_all(s);
}

static void on_space(void *ctx)
{
    struct core *s = ctx;
    operations_poll(s, true);
    session_activate_stalled(s);
    forward_resume(s);
    advance_all(s);
}

static void on_message(void *ctx, const struct wire_message *m,
                       void *payload_block)
{
    struct core *s = ctx;
    (void)payload_block; /* a proposal must start its block, so it is copied */
    if (m->type == WIRE_BUSY || m->type == WIRE_RECALL ||
        m->type == WIRE_RECALL_RESULT) {
        busy_message(s, m);
    } else if (m->type == WIRE_FORWARD || m->type == WIRE_FORWARD_AS_USER ||
               m->type == WIRE_FORWARD_WATCHED ||
               m->type == WIRE_FORWARD_RESULT) {
        if (m->type == WIRE_FORWARD_RESULT && m->as.forward.status == 0 &&
            m->as.forward.index != 0) {
            turn_result(s, m->as.forward.index);
        }
        forward_message(s, m);
    } else {
        features_message(s, m);
    }
    advance_all(s);
}

static void on_peer(void *ctx, uint64_t id, bool connected)
{
    struct core *s = ctx;
    features_peer(s, id, connected);
    forward_peer(s, id); /* unanswered writes are sent again in both cases */
    advance_all(s);
}

static void on_drained(void *ctx)
{
    struct core *s = ctx;
    core_set_drained(s);
    features_drained(s);
    session_activate_all(s); /* CLIENT PAUSE closes those that it holds */
    operations_poll(s, true);
    advance_all(s);
}

static void on_transferred(void *ctx, bool done)
{
    struct core *s = ctx;
    transfer_ended(s, done);
    advance_all(s);
}

static const struct command_events *on_listeners(void *ctx)
{
    return publish_events(ctx, false);
}

void service_events(struct service *service, struct replica_events *out)
{
    memset(out, 0, sizeof *out);
    out->ctx = &service->core;
    out->applying = on_applying;
    out->applied = on_applied;
    out->is_awaited = on_is_awaited;
    out->snapshot_installed = on_snapshot_installed;
    out->changed = on_changed;
    out->room = on_space;
    out->message = on_message;
    out->peer = on_peer;
    out->drained = on_drained;
    out->transferred = on_transferred;
    out->listeners = on_listeners;
}

/* ---- time ---- */

uint64_t service_deadline_ms(const struct service *service)
{
    const struct core *s = &service->core;
    /* An entry that has paused may have added messages to the output. */
    uint64_t deadline =
        core_budget_spent(s) || !list_is_empty(&s->sessions.dirty)
            ? 0
            : s->retry_ms;
    const struct request *r = request_most_urgent(s);
    if (r != NULL && r->deadline_ms < deadline) {
        deadline = r->deadline_ms;
    }
    if (s->n_listeners > 0 && s->follow_check_ms < deadline) {
        deadline = s->follow_check_ms;
    }
    deadline = number_min(deadline, busy_deadline_ms(s));
    deadline = number_min(deadline, s->operations.due_ms);
    return features_deadline_ms(s, deadline);
}

void service_timer(struct service *service)
{
    struct core *s = &service->core;
    uint64_t now = core_now_ms(s);
    core_new_budget(s);
    busy_timer(s);
    request_expire_due(s);
    features_timer(s);
    operations_timer(s);
    if (core_take_retry(s, now)) {
        request_retry_all(s);
        reply_turn_retry(s);
    }
    advance_all(s);
}

bool service_drained(const struct service *service)
{
    return service->core.drained;
}

uint64_t service_n_reads(const struct service *service)
{
    return service->core.stats.n_reads;
}

uint64_t service_n_writes(const struct service *service)
{
    return service->core.stats.n_writes + service->core.stats.n_batched_writes;
}

uint64_t service_pending_writes(const struct service *service)
{
    return service->core.forward.end_id - service->core.forward.first_id;
}

uint64_t service_pending(const struct service *service)
{
    return service->core.requests.n +
           !list_is_empty(&service->clients.attempts.pending);
}

void service_get_stats(const struct service *service, struct service_stats *out)
{
    const struct core *s = &service->core;
    *out = s->stats;
    out->n_watching = s->clients->watches.n_sessions;
    out->n_watched = s->clients->watches.by_key.n;
    out->n_tracking = s->clients->tracking.n_clients;
    out->n_tracked = s->clients->tracking.index.by_hash.n;
    out->n_blocked = s->clients->blocked.n + pause_count(s);
    out->paused_actions = pause_actions(s);
    out->n_subscribers = s->clients->channels.n_subscribers;
    out->n_channels = s->clients->channels.n[CHANNEL_PLAIN];
    out->n_patterns = s->clients->channels.n[CHANNEL_PATTERN];
    out->n_shard_channels = s->clients->channels.n[CHANNEL_SHARD];
    out->n_operating = operations_count(s);
}

void service_reset_stats(struct service *service)
{
    core_reset_stats(&service->core);
}

void service_describe(struct service *service,
                      const struct info_process *process, service_facts_cb use,
                      void *ctx)
{
    struct core *s = &service->core;
    struct service_stats stats;
    struct replica_status status;
    struct raftlog_stats log;
    struct compaction_stats compaction;
    struct info_facts facts;
    memset(&facts, 0, sizeof facts);
    facts.process = process;
    service_get_stats(service, &stats);
    facts.service = &stats;
    facts.calls = s->calls;
    facts.n_pending = s->requests.n;
    if (s->replica != NULL) {
        struct store_stats store;
        machine_get_stats(s->machine, &store);
        replica_status(s->replica, &status);
        replica_log_stats(s->replica, &log);
        facts.status = &status;
        facts.n_replayed_trials = leader_n_replayed_trials(s->leader);
        facts.lua_bytes = leader_lua_bytes(s->leader);
        facts.leader_silence_ms = replica_leader_silence_ms(s->replica);
        facts.memory_max = leader_memory(s->leader).max;
        facts.own_memory_max = leader_own_memory_max(s->leader);
        facts.oom = oom_status(leader_memory(s->leader));
        facts.upgrade = &s->upgrade;
        replica_compaction(s->replica, &compaction);
        facts.log = &log;
        facts.latency = replica_log_latency(s->replica);
        facts.compaction = &compaction;
        facts.compactions = replica_compactions(s->replica);
        facts.read_us = &s->read_us;
        facts.write_us = &s->write_us;
        /* The clock of the state advances only with writes. */
        for (unsigned i = 0; i < STORE_DATABASES; i++) {
            facts.keyspace[i] =
                store_map_keyspace(&store.maps[i], s->io.clock_ms(s->io.ctx));
        }
        facts.state_hash = store.hash;
        facts.loading = replica_is_loading(s->replica);
        facts.store_bytes = store.size.memory;
        facts.n_scripts = store.maps[STORE_SCRIPTS].n_keys;
        facts.scripts_bytes = store.maps[STORE_SCRIPTS].memory;
        facts.n_tokens = store.maps[STORE_TOKENS].n_keys;
        facts.tokens_bytes = store.maps[STORE_TOKENS].memory;
    }
    use(ctx, &facts);
}

struct info_request {
    uint32_t argc;
    const struct bytes *argv;
    struct buffer *reply;
};

static void put_info(void *ctx, const struct info_facts *facts)
{
    const struct info_request *r = ctx;
    info_reply(facts, r->argc, r->argv, r->reply);
}

void service_info(struct service *service, const struct info_process *process,
                  uint32_t argc, const struct bytes *argv, struct buffer *reply)
{
    struct info_request request = {argc, argv, reply};
    service_describe(service, process, put_info, &request);
}

static void put_metrics(void *text, const struct info_facts *facts)
{
    info_metrics(facts, text);
}

void service_metrics(struct service *service,
                     const struct info_process *process, struct buffer *text)
{
    service_describe(service, process, put_metrics, text);
}
