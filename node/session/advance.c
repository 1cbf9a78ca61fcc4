/* Executes the requests of a session in program order and delivers replies in
 * request order.
 *
 * Requests are in one list; from `unstarted` on, none has begun. Consecutive
 * reads begin together, and so do consecutive writes. A request that depends on
 * neither (PING, errors) has its reply at once, which waits for the earlier
 * replies.
 *
 * Each read requests the read barrier after it has arrived (request.c). Once
 * confirmed, it may run at any later time. It runs when it is first in its
 * session, so its reply is written directly to the output, and the reads of a
 * session never go back in time.
 *
 * Failure cases:
 * - The owner does not consume output: reads wait and session_ready returns
 *   false, so the memory of a session is bounded.
 * - The client disconnects: requests that the ring of writes or the read
 *   barrier refers to remain without a session, and are freed by them. */
#include "node/service/private.h"

#include <string.h>

#include "node/resp/resp.h"

/* ---- execution ---- */

/* clock_ms: the leader's clock, for a read; otherwise 0. */
static void make_env(struct service *s, unsigned db, uint64_t clock_ms,
                     struct command_env *env)
{
    memset(env, 0, sizeof *env);
    if (s->replica != NULL) {
        env->store = replica_store(s->replica);
        env->now_ms = replica_clock(s->replica);
    }
    env->db = db;
    env->leader_ms = clock_ms;
    env->reply_max = s->options.reply_bytes_max;
}

/* Add what a command has counted. */
static void count_env(struct service *s, const struct command_env *env)
{
    s->steps_used += env->n_steps;
    if (!env->due) {
        s->stats.n_hits += env->n_hits;
        s->stats.n_misses += env->n_misses;
    }
}

bool session_run_command(struct service *s, const struct command *command,
                         uint32_t argc, const struct bytes *argv, unsigned db,
                         uint64_t clock_ms, bool resp3, struct buffer *reply)
{
    struct command_env env;
    make_env(s, db, clock_ms, &env);
    if ((command->flags & COMMAND_LOCAL) != 0) {
        env.now_ms = s->io.clock_ms(s->io.ctx);
    }
    env.resp3 = resp3;
    if (command->code == COMMAND_CODE_RANDOMKEY) {
        env.random = s->io.random(s->io.ctx);
    }
    command_run(command, &env, argc, argv, reply);
    count_env(s, &env);
    return !env.due;
}

/* Run a confirmed read that is first in its session. Returns as
 * session_run_command. */
static bool run_read(struct session *session, struct request *r)
{
    struct service *s = session->service;
    struct command_env env;
    if ((r->command->flags & COMMAND_TRANSACTION) == 0) {
        return session_run_command(s, r->command, r->argc, r->argv, r->db,
                                   r->clock_ms, r->resp3, &session->output);
    }
    make_env(s, r->db, r->clock_ms, &env);
    if (r->command->code == COMMAND_CODE_WATCH) {
        watch_keys(session, &env, r->argc, r->argv, &session->output);
    } else {
        env.random = s->io.random(s->io.ctx);
        session_exec_read(session, r, &env, &session->output);
    }
    count_env(s, &env);
    return !env.due;
}

/* ---- advancing ---- */

/* Whether a snapshot delays the session, and not its unread output. */
static bool awaits_snapshot(const struct session *session)
{
    const struct replica *replica = session->service->replica;
    return replica != NULL && replica_is_loading(replica) &&
           buffer_size(&session->output) < SESSION_OUTPUT_BYTES;
}

/* r has to wait, with a time limit unless the client is slow. */
static void time_waiting(struct request *r)
{
    if (!awaits_snapshot(r->session)) {
        request_untime(r);
    } else if (r->session->first == r && !r->timed) {
        request_time(r);
    }
}

static int start_write(struct session *session, struct request *r,
                       uint32_t argc, const struct bytes *argv)
{
    struct proposal p;
    if (r->queue != NULL) {
        return session_exec_start(session, r);
    }
    memset(&p, 0, sizeof p);
    p.kind = PROPOSAL_COMMAND;
    p.db = r->db;
    p.code = r->command->code;
    p.argc = argc;
    p.argv = (struct bytes *)(uintptr_t)argv; /* not modified */
    return forward_add(session->service, r, &p);
}

/* Whether a read may use the state without the read barrier. The age of the
 * state is at most the time since the last confirmed read was requested, by the
 * clock of this node only. A leader does not serve stale reads. */
static bool may_be_stale(const struct request *r)
{
    const struct service *s = r->service;
    return r->readonly && s->requests.fresh && !replica_is_leader(s->replica) &&
           service_now_ms(s) - s->requests.fresh_ms <
               s->options.stale_read_max_ms;
}

void session_start_read(struct request *r)
{
    struct service *s = r->service;
    /* A stale read would be older than its bound after the snapshot. */
    if (may_be_stale(r) && !replica_is_loading(s->replica)) {
        r->state = REQUEST_READY;
        /* A key that has expired only by this clock needs the barrier. */
        r->clock_ms = s->requests.fresh_clock_ms;
        request_untime(r);
        s->stats.n_stale++;
    } else {
        request_ask(r);
    }
}

bool session_start(struct session *session, struct request *r, uint32_t argc,
                   const struct bytes *argv)
{
    struct service *s = session->service;
    uint64_t cost;
    int rv;
    if (s->replica == NULL || s->stopping) {
        return false;
    }
    if (r->kind == REQUEST_READ) {
        session->n_reads++;
        if (session->n_writes > 0) {
            session->n_deferred++;
            r->state = REQUEST_DEFERRED;
        } else {
            session_start_read(r);
        }
        return true;
    }
    cost = session_reply_cost(r, argc, argv);
    if (!session_write_may_pass(session, cost > 0)) {
        time_waiting(r);
        return false;
    }
    if (session->first == r && !r->timed) {
        request_time(r);
    }
    rv = start_write(session, r, argc, argv);
    if (rv == ERR_AGAIN) {
        return false;
    }
    if (rv != 0) {
        request_error(r, "ERR the write was not taken: %s", err_text(rv));
    } else {
        r->cost = cost;
        session->replies_cost += cost;
        session->n_writes++;
        if (r->bytes > session->written_max) {
            session->written_max = r->bytes;
        }
        r->state = REQUEST_WRITING;
    }
    return true;
}

static bool start_more(struct session *session)
{
    bool progress = false;
    struct request *r;
    while ((r = session->unstarted) != NULL) {
        if ((r->kind == REQUEST_LATER || r->kind == REQUEST_LOCAL) &&
            r->state != REQUEST_DONE) {
            break; /* begins when it is first in the session */
        }
        if (r->state == REQUEST_WAITING) {
            if (!session_start(session, r, r->argc, r->argv)) {
                break;
            }
            progress = true;
        }
        if (r->locals != NULL) {
            break; /* later requests must see their effect */
        }
        session->unstarted = r->next;
    }
    return progress;
}

void session_count_work(const struct request *r, size_t reply_bytes)
{
    r->service->steps_used += SERVICE_ARGUMENT_STEPS * (r->argc + 2) +
                              (r->bytes + reply_bytes) / SERVICE_STEP_BYTES;
}

/* Begin a request of kind REQUEST_LATER, which is first in its session. */
static void begin_later(struct session *session, struct request *r)
{
    switch (r->command->code) {
    case COMMAND_CODE_EXEC:
        session_exec_begin(session, r);
        break;
    case COMMAND_CODE_AUTH:
    case COMMAND_CODE_HELLO:
        access_login_begin(r);
        break;
    case COMMAND_CODE_ACL:
        acl_begin(r);
        break;
    case COMMAND_CODE_SAVE:
        operator_save(r);
        break;
    case COMMAND_CODE_WAIT:
        wait_begin(r);
        break;
    case COMMAND_CODE_CLUSTER:
        count_begin(r);
        break;
    case COMMAND_CODE_SENTINEL:
        sentinel_begin(r);
        break;
    default:
        operator_begin(r);
        break;
    }
}

/* Continue it after the read barrier. Returns false if it must wait. */
static bool continue_later(struct session *session, struct request *r)
{
    if (r->command->code == COMMAND_CODE_EXEC) {
        return session_exec_confirmed(session, r);
    }
    if (r->command->code == COMMAND_CODE_ACL) {
        acl_show(r);
    } else {
        access_login(r);
    }
    return true;
}

bool session_has_space(struct session *session)
{
    struct service *s = session->service;
    /* A read must not see a part of a transaction. */
    bool applying = s->replica != NULL && replica_is_applying(s->replica);
    if (buffer_size(&session->output) < SESSION_OUTPUT_BYTES && !applying) {
        return true;
    }
    session_set_stalled(session, true);
    service_arm_retry(s);
    return false;
}

/* Append the reply of the first request to the output. Returns false if there
 * is none yet. */
static bool put_reply(struct session *session, struct request *r)
{
    struct buffer *output = &session->output;
    size_t from = buffer_size(output);
    if (r->state == REQUEST_DONE) {
        session->failed |= r->reply.failed;
        buffer_append(output, r->short_reply, r->short_size);
        buffer_move(output, &r->reply);
        return true;
    }
    if (r->state == REQUEST_READY) {
        if (!run_read(session, r)) {
            buffer_truncate(output, from);
            request_ask_to_advance(r);
            return false;
        }
        request_answered(r);
    } else if (r->kind == REQUEST_LOCAL) {
        session_run_local(session, r);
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

/* PING, INFO and logins do not wait while a snapshot is loaded: health checks
 * would end the node. */
static bool passes_snapshot(const struct request *r)
{
    bool is_login =
        r->kind == REQUEST_LATER && (r->command->code == COMMAND_CODE_AUTH ||
                                     r->command->code == COMMAND_CODE_HELLO);
    return (r->kind == REQUEST_LOCAL || is_login) &&
           awaits_snapshot(r->session);
}

bool session_emit_first(struct session *session)
{
    struct service *s = session->service;
    struct request *r = session->first;
    size_t from = buffer_size(&session->output);
    if (makes_output(r) && !passes_snapshot(r) && !session_has_space(session)) {
        time_waiting(r);
        return false;
    }
    if (r->kind == REQUEST_LATER && r->state == REQUEST_WAITING) {
        if (s->replica == NULL || s->stopping) {
            return false;
        }
        if (r->arrived_ms != 0 && !r->timed) {
            request_time(r);
        }
        begin_later(session, r);
    }
    if (r->kind == REQUEST_LATER && r->state == REQUEST_READY &&
        !continue_later(session, r)) {
        return false;
    }
    if (!put_reply(session, r)) {
        return false;
    }
    if (session->gate == r) {
        session->gate = NULL;
        /* The error of a login by certificate answers the first request. */
        session->ending |= session->login.certificate[0] != '\0';
    } else {
        session_transaction_emitted(session, r, from);
    }
    if (r->resp3) {
        resp3_convert(&session->output, from);
    }
    if (session->unstarted == r) {
        session->unstarted = r->next;
    }
    request_next(r);
    session->first = r->next;
    if (session->first == NULL) {
        session->last = &session->first;
    }
    if (session->last_costed == r) {
        session->last_costed = NULL;
    }
    if (session->first_open == r) {
        session->first_open = r->next;
    }
    request_release(r);
    session_output_added(session);
    return true;
}

void session_advance(struct session *session)
{
    bool progress = true;
    if (session->failed) {
        return; /* its user may have lost the rights to its requests */
    }
    if (session->n_writes == 0 && session->n_deferred > 0) {
        session_confirm_deferred(session);
    }
    session_set_stalled(session, false);
    while (progress) {
        progress = false;
        while (session->first != NULL && session_emit_first(session)) {
            progress = true;
            if (service_budget_spent(session->service)) {
                session_activate(session); /* after the other sessions */
                return;
            }
        }
        if (session->stalled) {
            break;
        }
        progress |= start_more(session);
    }
}
