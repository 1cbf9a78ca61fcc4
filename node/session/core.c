/* The state that all sessions share. */
#include "node/session/core.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/session/errors.h"
#include "util/number.h"

void core_configure(struct core *s, const struct service_options *o)
{
    assert(o->request_timeout_ms > 0 && o->session_pending_max > 0);
    assert(o->slowlog_max <= SERVICE_SLOWLOG_MAX);
    s->options = *o;
    leader_configure(s->leader, &s->options.writes);
    s->read_limits = command_limits_for(s->options.reply_bytes_max,
                                        s->options.writes.script_timeout_ms,
                                        s->options.writes.request_bytes_max);
}

static uint64_t no_time(void *ctx)
{
    (void)ctx;
    return 0;
}

int core_init(struct core *s, const struct node_io *io,
              const struct leader_events *events, service_local_cb local,
              void *local_ctx)
{
    unsigned n_commands;
    s->commands = command_table(&n_commands);
    s->calls = calloc(n_commands, sizeof *s->calls);
    s->leader = leader_new(events);
    if (s->calls == NULL || s->leader == NULL) {
        core_close(s);
        return ERR_NOMEM;
    }
    s->io = *io;
    if (io->fine_us == NULL) {
        s->io.fine_us = io->now_us != NULL ? io->now_us : no_time;
    }
    s->local = local;
    s->local_ctx = local_ctx;
    s->retry_ms = UINT64_MAX;
    buffer_init(&s->scratch);
    return 0;
}

void core_bind(struct core *s, void (*advance)(struct core *s),
               void (*serve)(struct core *s), struct clients *clients,
               struct admin *admin, struct links *links)
{
    s->advance = advance;
    s->serve = serve;
    s->clients = clients;
    s->admin = admin;
    s->links = links;
}

static void clear_calls(struct core *s)
{
    unsigned n;
    (void)command_table(&n);
    for (unsigned i = 0; s->calls != NULL && i < n; i++) {
        free(s->calls[i].times_us);
        s->calls[i] = (struct service_calls){0};
    }
}

void core_close(struct core *s)
{
    buffer_close(&s->scratch);
    clear_calls(s);
    free(s->calls);
    leader_free(s->leader);
}

void core_detach(struct core *s)
{
    s->replica = NULL;
}

void core_attach(struct core *s, struct replica *r)
{
    struct replica_status status;
    replica_status(r, &status);
    s->replica = r;
    leader_attach(s->leader, r);
    s->machine = replica_machine(r);
    s->self_id = status.id;
    replica_listen(r, s->n_listeners > 0);
}

void core_refuse_clients(struct core *s, const char *reason)
{
    if (strcmp(s->refusal, reason) != 0) {
        (void)err_escape(s->refusal, sizeof s->refusal, reason, strlen(reason));
    }
}

void core_set_monitor(struct core *s, core_monitor_cb *monitor)
{
    s->monitor = monitor;
}

void core_set_holds(struct core *s, core_holds_cb *holds)
{
    s->holds = holds;
}

void core_set_submitted(struct core *s, const struct command *command)
{
    s->submitted = command;
}

void core_set_held(struct core *s, bool held)
{
    assert(!held || !s->held);
    s->held = held;
    s->arrival_us = s->read_clock_ms = 0;
}

uint64_t core_arrival_us(struct core *s)
{
    if (!s->held || s->arrival_us == 0) {
        s->arrival_us = node_io_now_us(&s->io);
    }
    return s->arrival_us;
}

bool core_read_at_once(struct core *s, uint64_t *clock_ms)
{
    *clock_ms = s->read_clock_ms;
    if (*clock_ms == 0 && !replica_read_at_once(s->replica, clock_ms)) {
        return false;
    }
    s->read_clock_ms = s->held ? *clock_ms : 0;
    return true;
}

/* This node is about to exit. */
void core_set_drained(struct core *s)
{
    s->drained = true;
}

void core_set_stopping(struct core *s)
{
    s->stopping = true;
}

uint64_t core_real_ms(const struct core *s)
{
    return core_now_ms(s) + node_io_paused_ms(&s->io);
}

uint64_t core_due_ms(const struct core *s, uint64_t real_ms)
{
    return real_ms != UINT64_MAX
               ? number_excess(real_ms, node_io_paused_ms(&s->io))
               : UINT64_MAX;
}

bool core_can_serve(const struct core *s)
{
    return s->replica != NULL && !replica_is_loading(s->replica) &&
           (replica_is_leader(s->replica) || replica_leader(s->replica) != 0);
}

void core_add_listener(struct core *s)
{
    if (s->n_listeners++ == 0 && s->replica != NULL) {
        s->following_ms = core_now_ms(s);
        s->follow_check_ms = s->following_ms + SERVICE_FOLLOW_CHECK_MS;
        replica_listen(s->replica, true);
    }
}

void core_remove_listener(struct core *s)
{
    assert(s->n_listeners > 0);
    if (--s->n_listeners == 0 && s->replica != NULL) {
        replica_listen(s->replica, false);
    }
}

bool core_has_lost_log(struct core *s)
{
    uint64_t now_ms = core_now_ms(s);
    if (s->n_listeners == 0 || now_ms < s->follow_check_ms) {
        return false;
    }
    s->follow_check_ms = now_ms + SERVICE_FOLLOW_CHECK_MS;
    if (core_can_serve(s) && !replica_is_behind(s->replica) &&
        s->refusal[0] == '\0') {
        s->following_ms = now_ms;
    }
    return now_ms - s->following_ms >= s->options.request_timeout_ms;
}

void core_arm_retry(struct core *s)
{
    if (s->retry_ms == UINT64_MAX) {
        s->retry_ms = core_now_ms(s) + SERVICE_RETRY_MS;
    }
}

bool core_take_retry(struct core *s, uint64_t now_ms)
{
    if (now_ms < s->retry_ms) {
        return false;
    }
    /* A request that must still wait calls core_arm_retry again. */
    s->retry_ms = UINT64_MAX;
    return true;
}

bool core_send(struct core *s, uint64_t to, const struct wire_message *m,
               void *body, uint32_t body_size)
{
    struct wire_frame frame;
    wire_encode(m, &frame);
    frame.body = body;
    frame.body_at = body;
    frame.body_size = body_size;
    return replica_send(s->replica, to, &frame);
}

bool core_may_hold(uint64_t held, uint64_t more, uint64_t used, uint64_t total)
{
    return held + more <= SERVICE_SMALL_BYTES ||
           (used < total && held <= total - used);
}

void core_set_memory(struct core *s, uint64_t data_bytes, bool is_short)
{
    s->data_bytes = data_bytes;
    s->is_short_of_memory = is_short;
}

uint64_t core_input_max(const struct core *s)
{
    const struct service_options *o = &s->options;
    uint64_t free_bytes =
        o->input_uses_free_memory && !s->is_short_of_memory
            ? number_excess(o->writes.memory_max, s->data_bytes)
            : 0;

    return free_bytes > o->total_input_bytes ? free_bytes
                                             : o->total_input_bytes;
}

void core_new_budget(struct core *s)
{
    s->steps_used = 0;
    s->n_budgets++;
}

/* ---- counters ---- */

uint64_t core_measure_rate(struct core *s)
{
    uint64_t now_ms = core_now_ms(s), ms = now_ms - s->rate_ms;
    if (ms >= 1000) {
        s->stats.commands_per_s =
            (s->stats.n_commands - s->rate_from) * 1000 / ms;
        s->rate_ms = now_ms;
        s->rate_from = s->stats.n_commands;
    }
    return now_ms;
}

void core_count_limit(struct core *s, struct bytes reply)
{
    enum { INTERVAL_MS = 10000, TEXT_MAX = 160 };
    char text[TEXT_MAX];
    enum limit limit = limit_of_reply(reply);
    uint64_t now_ms;

    if (limit == LIMIT_NONE) {
        return;
    }
    s->stats.n_limited[limit]++;
    now_ms = core_now_ms(s);
    if (now_ms >= s->limit_log_ms[limit]) {
        s->limit_log_ms[limit] = now_ms + INTERVAL_MS;
        reply = limit_text(reply, limit);
        err_escape(text, sizeof text, reply.data, reply.size);
        for (char *at = text; *at != '\0'; at++) {
            /* A script can choose the text, and a double quote would end the
             * field error="..." early. */
            *at = (char)(*at == '"' ? '\'' : *at);
        }
        node_io_event(&s->io, EVENT_WARN,
                      "request_refused limit=%s total=%llu error=\"%s\"",
                      limit_label(limit),
                      (unsigned long long)s->stats.n_limited[limit], text);
    }
}

void core_count_eviction(struct core *s)
{
    core_count_limit(s, bytes_of("-ERR a client was disconnected for lack of "
                                 "memory" LIMIT_SUFFIX_CLIENTS "\r\n"));
}

void core_log_missing_command(struct core *s, uint32_t argc,
                              const struct bytes *argv)
{
    char name[COMMAND_FULL_NAME_MAX];

    if (absent_is_first(&s->missing, argc, argv, name)) {
        node_io_event(&s->io, EVENT_WARN, "command_missing name=%s", name);
    }
}

void core_time_call(struct core *s, const struct command *command, uint64_t us)
{
    struct service_calls *calls = core_calls(s, command);
    calls->us += us;
    if (calls->times_us == NULL) {
        calls->times_us = calloc(1, sizeof *calls->times_us);
    }
    if (calls->times_us != NULL) {
        histogram_record(calls->times_us, us);
    }
}

void core_reset_stats(struct core *s)
{
    struct service_stats old = s->stats;
    memset(&s->stats, 0, sizeof s->stats);
    clear_calls(s);
    memset(&s->read_us, 0, sizeof s->read_us);
    memset(&s->write_us, 0, sizeof s->write_us);
    if (s->replica != NULL) {
        replica_reset_stats(s->replica);
    }
    s->rate_from = 0;
    s->stats.n_sessions = old.n_sessions;
    s->stats.backup_ms = old.backup_ms;
    s->stats.is_backup_doubtful = old.is_backup_doubtful;
    s->stats.saved_ms = old.saved_ms;
    s->stats.pending_bytes = old.pending_bytes;
    s->stats.transaction_bytes = old.transaction_bytes;
    s->stats.queued_bytes = old.queued_bytes;
    s->stats.n_batched_writes = old.n_batched_writes;
}
