/* Runs the first request of a session, and delivers its reply.
 *
 * Replies are delivered in request order, so only the first request writes to
 * the output. A request that is not a plain read is run by its handler. */
#include "node/session/reply.h"

#include <string.h>

#include "node/replica/cluster_time.h"
#include "node/resp/resp.h"
#include "node/session/calls.h"
#include "node/session/holder.h"
#include "node/session/long_read.h"

/* ---- execution ---- */

/* clock_ms: the leader's clock, for a read; otherwise 0. */
static void make_env(struct core *s, bool uses_store, unsigned db,
                     uint64_t clock_ms, struct command_env *env)
{
    *env = command_env_for(NULL, LEVEL_MAX, 0);
    env->limits = &s->read_limits;
    env->reply_max = s->options.reply_bytes_max;
    if (uses_store) {
        env->store = machine_store(s->machine);
        env->now_ms = machine_clock(s->machine);
    }
    /* Raise the reply limit to fit the largest stored value, so that every
     * value can be read. A limit below COMMAND_OLD_REPLY_MAX is left as
     * configured. */
    if (env->store != NULL && env->reply_max >= COMMAND_OLD_REPLY_MAX) {
        uint64_t bytes =
            store_get_largest(env->store).value_bytes + STORE_KEY_MAX;
        env->reply_max = bytes > env->reply_max ? bytes : env->reply_max;
    }
    env->db = db;
    env->is_unlogged = true;
    env->leader_ms = clock_ms;
    env->latest_ms = s->replica != NULL ? cluster_time_latest(s->replica) : 0;
}

/* Add a command's steps to the budget, and its key hits and misses to the
 * statistics. The hits of a read that will be repeated after a key has expired
 * (env->due) do not count. */
static void count_env(struct core *s, const struct command_env *env)
{
    core_charge_work(s, env->n_steps);
    if (!env->due) {
        s->stats.n_hits += env->n_hits;
        s->stats.n_misses += env->n_misses;
    }
}

static void run_command(struct core *s, const struct command *command,
                        struct command_env *env, uint32_t argc,
                        const struct bytes *argv, struct buffer *reply)
{
    if (command->code == COMMAND_CODE_TIME) {
        env->time_us = s->replica != NULL ? cluster_time_shown_us(s->replica)
                                          : node_io_clock_us(&s->io);
        env->now_ms = env->time_us / 1000;
    }
    if ((command->flags & COMMAND_RANDOM) != 0) {
        env->random = s->io.random(s->io.ctx);
    }
    command_run(command, env, argc, argv, reply);
}

bool session_run_command(struct core *s, const struct command *command,
                         uint32_t argc, const struct bytes *argv, unsigned db,
                         uint64_t clock_ms, bool resp3, struct buffer *reply)
{
    struct command_env env;
    make_env(s, (command->flags & COMMAND_LOCAL) == 0, db, clock_ms, &env);
    env.resp3 = resp3;
    run_command(s, command, &env, argc, argv, reply);
    count_env(s, &env);
    return !env.due;
}

bool session_run_read(struct request *r, uint32_t argc,
                      const struct bytes *argv, uint64_t clock_ms)
{
    struct core *s = r->core;
    uint64_t from_us = core_fine_us(s);
    bool is_valid = session_run_command(s, r->command, argc, argv, r->db,
                                        clock_ms, r->resp3, &r->reply);
    request_ran(r, number_excess(core_fine_us(s), from_us));
    return is_valid;
}

void session_run_local(const struct request *r, struct buffer *reply)
{
    struct core *s = r->core;
    s->local(s->local_ctx, r->command, session_audience(r->session, r->resp3),
             r->argc, r->argv, reply);
}

/* Drop the reply at the offset `from` and return false if the read must wait.
 * Only a new buffer frees the memory of the reply. */
static bool keep_reply(struct request *r, size_t from)
{
    struct buffer *output = &r->session->output,
                  earlier = {.failed = output->failed};
    size_t size = buffer_size(output) - from;
    if (size <= REPLY_TURN_LARGE_BYTES || r->turn.has_waited ||
        !reply_turn_delays_read(r)) {
        return true;
    }
    session_count_work(r, size);
    buffer_append(&earlier, buffer_data(output), from);
    buffer_close(output);
    *output = earlier;
    return false;
}

/* Run a confirmed read that is first in its session. Returns false, with the
 * output unchanged, if the read continues as a long read, waits for memory for
 * a large reply (reply_turn.h), or must be repeated after a key has expired.
 * The session is then activated again later. */
static bool run_read(struct session *session, struct request *r)
{
    struct core *s = session->core;
    size_t from = buffer_size(&session->output);
    struct command_env env;
    uint64_t from_us;
    bool is_long;
    if (r->turn.has_waited && reply_turn_delays_read(r)) {
        return false;
    }
    make_env(s, true, r->db, r->clock_ms, &env);
    env.resp3 = r->resp3;
    from_us = core_fine_us(s);
    if (r->handler == NULL) {
        if (!r->prefetched) {
            request_prefetch(r, env.store);
        }
        run_command(s, r->command, &env, r->argc, r->argv, &session->output);
        is_long = env.is_too_long && long_read_begin(r, &env, NULL);
    } else {
        is_long = r->handler->read(r, &env);
    }
    count_env(s, &env);
    if (!is_long && !env.due) {
        request_ran(r, number_excess(core_fine_us(s), from_us));
        return keep_reply(r, from);
    }
    buffer_truncate(&session->output, from);
    if (!is_long) {
        request_await_newer_clock(r);
    }
    return false;
}

/* Each byte of a reply counts as a full step, unlike a byte of the request: it
 * is written to newly allocated memory and then to a socket. */
void session_count_work(const struct request *r, size_t reply_bytes)
{
    core_charge_work(r->core, SERVICE_ARGUMENT_STEPS * (r->argc + 2) +
                                  r->bytes / SERVICE_STEP_BYTES + reply_bytes);
}

/* ---- delivery ---- */

/* Whether the session waits because this node is loading a snapshot, rather
 * than because the client has not read its output. */
static bool awaits_snapshot(const struct session *session)
{
    const struct replica *replica = session->core->replica;
    return replica != NULL && replica_is_loading(replica) &&
           buffer_size(&session->output) < SESSION_OUTPUT_BYTES;
}

void session_time_waiting(struct request *r)
{
    if (!awaits_snapshot(r->session)) {
        request_untime(r);
    } else {
        request_time_if_first(r);
    }
}

bool session_has_space(struct session *session)
{
    struct core *s = session->core;
    /* A read must not see a part of a transaction. */
    bool applying = s->replica != NULL && !machine_is_committed(s->machine);
    if (buffer_size(&session->output) < SESSION_OUTPUT_BYTES && !applying &&
        (session->relay == NULL ||
         buffer_size(&session->relay->carrier->output) <
             RELAY_LINK_OUTPUT_BYTES)) {
        return true;
    }
    if (applying) {
        session_await_store(s);
    }
    session_set_stalled(session, true);
    core_arm_retry(s);
    return false;
}

/* Append the reply of the first request to the output. Returns false if there
 * is none yet. */
static bool put_reply(struct session *session, struct request *r)
{
    struct buffer *output = &session->output;
    size_t from = buffer_size(output);
    if (r->state == REQUEST_DONE) {
        if (r->reply.failed) {
            session_kill(session);
        }
        buffer_append(output, r->short_reply, r->short_size);
        buffer_move(output, &r->reply);
        return true;
    }
    if (r->state == REQUEST_READY) {
        if (!run_read(session, r)) {
            return false;
        }
        request_answered(r);
    } else if (r->kind == REQUEST_LOCAL) {
        r->handler->run(r);
    } else {
        return false;
    }
    session_count_work(r, buffer_size(output) - from);
    return true;
}

/* Whether r can begin or run now and will add to the output. */
static bool makes_output(const struct request *r)
{
    return r->kind == REQUEST_READ
               ? r->state == REQUEST_READY && !r->passed
               : r->kind != REQUEST_WRITE && r->state == REQUEST_WAITING;
}

/* Whether r may run even while a snapshot is loading or work on the store is
 * paused halfway, as its handler declares. */
static bool may_run_without_store(const struct request *r)
{
    const struct replica *replica = r->core->replica;
    if (r->handler == NULL || replica == NULL ||
        buffer_size(&r->session->output) >= SESSION_OUTPUT_BYTES) {
        return false;
    }
    return replica_is_loading(replica) ? r->handler->runs_while_loading
                                       : r->handler->runs_during_long_work;
}

/* ---- reads without a request ---- */

/* What such a read takes from its session, or from the request before it. */
struct read_setting {
    unsigned db;
    bool resp3;
    uint64_t clock_ms, started_us;
};

/* Run a confirmed read whose reply is the next of its session. Returns false,
 * with the output unchanged, if it may have to wait. */
static bool read_now(struct session *session, struct read_setting with,
                     const struct command *command, uint32_t argc,
                     const struct bytes *argv)
{
    struct core *s = session->core;
    struct buffer *output = &session->output;
    size_t from = buffer_size(output);
    uint64_t from_us, to_us;
    struct command_env env;
    if (core_budget_spent(s) || !session_has_space(session) ||
        !reply_turn_admits_reads(s)) {
        return false;
    }
    make_env(s, true, with.db, with.clock_ms, &env);
    env.resp3 = with.resp3;
    from_us = core_fine_us(s);
    run_command(s, command, &env, argc, argv, output);
    if (env.due || env.is_too_long) {
        core_charge_work(s, env.n_steps);
        buffer_truncate(output, from);
        return false;
    }
    to_us = core_fine_us(s);
    count_env(s, &env);
    core_charge_work(s, SERVICE_ARGUMENT_STEPS * (argc + 2ULL) +
                            buffer_size(output) - from);
    session_took(s, session, command, argc, argv,
                 number_excess(to_us, from_us));
    calls_count(s,
                &(struct call_event){
                    command, .reply = bytes_after(buffer_bytes(output), from),
                    .latency = with.started_us != 0 ? &s->read_us : NULL,
                    .waited_us = number_excess(to_us, with.started_us)});
    if (with.resp3) {
        resp3_convert(output, from);
    }
    reply_space_delivered(session, from, false);
    session_reply_added(session);
    return true;
}

static bool run_attached(const struct request *r,
                         const struct attached_read *read)
{
    return read_now(
        r->session,
        (struct read_setting){r->db, r->resp3, r->clock_ms, r->started_us},
        read->command, read->argc, read->argv);
}

bool session_read_at_once(struct session *session,
                          const struct command *command, uint32_t argc,
                          const struct bytes *argv)
{
    struct core *s = session->core;
    struct read_setting with = {.db = session->db, .resp3 = session->resp3};
    if (session_first(session) != NULL || session_drops_reply(session) ||
        !core_read_at_once(s, &with.clock_ms)) {
        return false;
    }
    with.started_us = core_arrival_us(s);
    return read_now(session, with, command, argc, argv);
}

/* ---- the first request ---- */

static bool may_have_written(const struct request *r)
{
    return r->kind == REQUEST_WRITE ||
           (r->kind == REQUEST_LATER && r->session->requests.wrote);
}

static void count_reply(const struct request *r, struct bytes reply)
{
    const struct handler *h = r->handler;

    if (h == NULL || !h->has_parts) {
        calls_count(r->core,
                    &(struct call_event){
                        r->command != NULL ? r->command : r->answered,
                        h != NULL && h->counts_at_reply ? CALL_ACCEPTED
                                                        : CALL_UNCOUNTED,
                        .reply = reply});
    }
}

bool session_emit_first(struct session *session)
{
    struct core *s = session->core;
    struct request *r = session_first(session);
    size_t from = buffer_size(&session->output);
    struct bytes reply;
    enum request_state state;
    if (r->state == REQUEST_WAITING && request_is_held(r)) {
        return false;
    }
    if (makes_output(r) && !may_run_without_store(r) &&
        !session_has_space(session)) {
        session_time_waiting(r);
        return false;
    }
    if (r->kind == REQUEST_LATER && r->state == REQUEST_WAITING) {
        if (s->replica == NULL || s->stopping || wake_delays(r)) {
            return false;
        }
        if (r->arrived_ms != 0 && !r->timed) {
            request_time(r);
        }
        r->handler->begin(r);
    }
    if (r->kind == REQUEST_LATER && r->state == REQUEST_READY &&
        !r->handler->confirmed(r)) {
        return false;
    }
    state = r->state;
    if (!put_reply(session, r)) {
        return false;
    }
    if (r->handler != NULL && r->handler->is_silent) {
        buffer_truncate(&session->output, from);
        session_mark_dirty(session);
        request_delivered(r);
        return true;
    }
    if (r->handler != NULL && r->handler->delivered != NULL) {
        r->handler->delivered(r, from);
    }
    reply = bytes_after(buffer_bytes(&session->output), from);
    count_reply(r, reply);
    /* A client that has popped a job may exceed the memory limit (holder.h). */
    holder_delivered(r, reply);
    if (r->drops_reply && (r->handler == NULL || !r->handler->pushes)) {
        buffer_truncate(&session->output, from);
    } else if (r->resp3) {
        resp3_convert(&session->output, from);
    }
    reply_space_delivered(session, from, may_have_written(r));
    session_reply_added(session);
    if (session->tracking != NULL) {
        session->tracking(r, state == REQUEST_READY);
    }
    if (request_has_attached(r)) {
        if (state == REQUEST_READY) {
            request_run_attached(r, run_attached);
        }
        request_detach(r, state == REQUEST_READY);
    }
    request_delivered(r);
    return true;
}
