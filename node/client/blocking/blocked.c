/* Begins and ends blocking commands such as BLPOP. */
#include "node/client/blocking/blocked.h"

#include <stdio.h>

#include "node/client/client.h"
#include "node/resp/resp.h"
#include "node/session/long_read.h"
#include "node/session/reply.h"
#include "util/number.h"

/* The state of the session's first request, if that is an unanswered blocking
 * command; else NULL. */
static struct blocked *blocked_of(const struct session *session)
{
    const struct request *r = session_first(session);

    return r != NULL && r->handler == &blocked_handler &&
                   r->state != REQUEST_DONE
               ? r->ctx
               : NULL;
}

/* ---- the beginning ---- */

/* Send the client's unchanged command as an attempt, if the local store shows
 * that it would return elements or an error. Returns false if the client must
 * wait, which includes having no memory for the reply. */
static bool attempt_at_once(struct blocked *b)
{
    struct request *r = b->request;

    for (uint32_t i = 0; i < b->waiter->n_places; i++) {
        struct waiter_queue *q = b->waiter->places[i].queue;
        struct blocking_supply supply;
        bool is_gone, is_due;
        uint64_t bytes;

        if (q == NULL) {
            continue;
        }
        supply = blocked_supply_of(r->core, q);
        is_gone = q->kind == BLOCKING_GROUP && supply.state != BLOCKING_PRESENT;
        if (q->kind == BLOCKING_GROUP && !is_gone) {
            waiter_set_served(q, &supply);
        }
        /* With ONCE, always send an attempt: an earlier try may have stored a
         * reply under the token. */
        is_due =
            r->trial != NULL || is_gone || supply.state == BLOCKING_OTHER_TYPE;
        if (!is_due && !(blocked_may_claim(q, supply.n) &&
                         blocked_has_turn(b, q, supply.n))) {
            continue;
        }
        bytes = blocked_estimate_reply(b, q, supply.n);
        if (!is_due && (q->is_delayed || !reply_space_admits(r->core, bytes))) {
            waiter_mark_own(waiters_of(r->core), b->waiter);
            return false;
        }
        blocked_start_waiting(b);
        blocked_send_attempt(b, q, bytes, r->argc, r->argv);
        return true;
    }
    return false;
}

static bool has_rivals(const struct blocked *b)
{
    const struct request *r = b->request;

    for (uint32_t i = 0; i < b->call.n_keys; i++) {
        if ((waiters_of(r->core)->n > 0 &&
             waiter_find_key(waiters_of(r->core), r->db, b->call.keys[i])) ||
            turn_peers(r->core, r->db, &b->call.keys[i]) != 0) {
            return true;
        }
    }
    return false;
}

/* How many equal pops of a pipeline share the attempt of b, at most n_max. Once
 * one of them finds nothing, so do the others, which then begin in their turn.
 */
static uint32_t count_pops(const struct blocked *b, uint64_t n_max,
                           uint64_t element_bytes)
{
    enum { BYTES_MAX = 64 * 1024 }; /* of the commands, and of the elements */
    const struct request *r = b->request, *next = request_after(r);
    uint32_t n = 1;

    if (next == NULL || b->call.undo_code == 0 || b->call.count != 1) {
        return 1;
    }
    n_max = number_min(
        n_max, BYTES_MAX / number_max(element_bytes,
                                      request_args_size(r->argc, r->argv)));
    for (; n < n_max && next != NULL && next->repeats_previous &&
           next->state == REQUEST_WAITING;
         n++) {
        next = request_after(next);
    }
    return n;
}

/* Send the command as an attempt without joining a queue. Returns false unless
 * its keys have no waiter on any node, and an element that nobody claims. */
static bool pop_unqueued(struct blocked *b)
{
    struct request *r = b->request;
    struct core *s = r->core;
    /* The other such attempts may all take from the same key. */
    uint64_t n_claimed = s->clients->blocked.n_unqueued_elements, n, bytes;
    struct machine_estimate found = {0};
    const struct bytes *key = NULL;
    uint32_t n_pops;

    if ((b->call.kind != BLOCKING_LIST && b->call.kind != BLOCKING_ZSET) ||
        r->trial != NULL || blocked_has_many_keys(&b->call) ||
        !forward_has_ids(s) || has_rivals(b)) {
        return false;
    }
    for (uint32_t i = 0; i < b->call.n_keys && found.n_elements == 0; i++) {
        key = &b->call.keys[i];
        found = machine_estimate(s->machine, r->db, *key);
    }
    n = number_excess(number_min(found.n_elements, BLOCKED_CLAIMS_MAX),
                      n_claimed);
    if (n == 0) {
        return false;
    }
    n_pops = count_pops(b, n, found.element_bytes_max);
    bytes = reply_space_estimate(
        s, found, number_min(found.n_elements, b->call.count) * n_pops);
    if (!reply_space_admits(s, bytes)) {
        return false;
    }
    blocked_send_unqueued(b, key, n_pops, bytes);
    return true;
}

/* Send the client's gateway this XREAD with each "$" replaced by the stream id
 * that it means now. If the gateway repeats the command on another node, no
 * entry is then skipped. The ids are the last arguments of XREAD. */
static void report_positions(const struct blocked *b, struct command_env *env)
{
    const struct request *r = b->request;
    uint32_t first = r->argc - b->call.n_keys;
    struct buffer text = {0};

    resp_array(&text, r->argc);
    for (uint32_t i = 0; i < first; i++) {
        resp_bulk(&text, r->argv[i].data, r->argv[i].size);
    }
    for (uint32_t i = 0; i < b->call.n_keys; i++) {
        struct stream_id after = blocking_position(env, &b->call, i);
        char id[2 * NUMBER_TEXT_MAX];

        (void)snprintf(id, sizeof id, "%llu-%llu", (unsigned long long)after.ms,
                       (unsigned long long)after.seq);
        resp_text(&text, id);
    }
    if (text.failed) {
        session_kill(r->session);
    } else {
        r->session->relay->rewrite(r->session, buffer_bytes(&text));
    }
    buffer_close(&text);
}

static void read_at_once(struct blocked *b)
{
    struct request *r = b->request;
    struct command_env env = blocked_env_for(r->core, r->db);

    if (!session_run_read(r, r->argc, r->argv, r->clock_ms)) {
        buffer_clear(&r->reply);
        request_await_newer_clock(r);
        return;
    }
    session_count_work(r, buffer_size(&r->reply));
    if (buffer_size(&r->reply) > 0 && buffer_data(&r->reply)[0] == '-') {
        buffer_clear(&r->reply);
        return; /* r stays REQUEST_READY, so read_again runs next */
    }
    if (!attempt_is_empty(buffer_bytes(&r->reply))) {
        request_done(r);
        return;
    }
    buffer_clear(&r->reply);
    for (uint32_t i = 0; i < b->waiter->n_places; i++) {
        if (b->waiter->places[i].queue != NULL) {
            waiter_set_after(&b->waiter->places[i],
                             blocking_position(&env, &b->call, i));
        }
    }
    if (r->session->relay != NULL) {
        report_positions(b, &env);
        turn_announce(r->core, &b->turn);
    }
    blocked_start_waiting(b);
}

/* Run an XREAD again after its first run returned an error. If the error was
 * that the read is too long, continue it as a long read; otherwise the client
 * gets the error. */
static bool read_again(struct request *r, struct command_env *env)
{
    command_run(r->command, env, r->argc, r->argv, &r->session->output);
    return long_read_begin(r, env, NULL);
}

static bool confirmed(struct request *r)
{
    struct blocked *b = r->ctx;

    if (!session_has_space(r->session)) {
        return false;
    }
    if (b->call.kind == BLOCKING_READ) {
        r->core->stats.n_reads++;
        read_at_once(b);
    } else if (!attempt_at_once(b)) {
        r->core->stats.n_hits += /* as command_xread would count */
            b->call.kind == BLOCKING_GROUP ? 2 * b->call.n_keys : 0;
        blocked_start_waiting(b);
    }
    blocked_end_if_due(b);
    return true;
}

/* A call with many keys blocks the loop, so ask the followers to extend their
 * election timeout. Returns false until that message has been sent, in a later
 * iteration of the loop. */
static bool has_warned_followers(struct request *r,
                                 const struct blocking_call *call)
{
    if (r->arrived_ms == 0) {
        blocked_warn_followers(r->core, call);
        request_time(r);
    } else if (r->core->n_budgets >= r->core->clients->blocked.notice_budget) {
        return true;
    }
    session_set_stalled(r->session, true);
    core_arm_retry(r->core);
    return false;
}

static void begin(struct request *r)
{
    struct blocking_call call;
    struct blocked *b;

    (void)blocking_describe(r->command, r->argc, r->argv, &call);
    if (r->session->input_ended) {
        session_stop_requests(r->session);
        return;
    }
    if (blocked_has_many_keys(&call) && !has_warned_followers(r, &call)) {
        return;
    }
    request_time(r);
    b = blocked_new(r, &call);
    if (b == NULL || pop_unqueued(b) || !blocked_join_queues(b)) {
        return;
    }
    if (call.kind == BLOCKING_READ) {
        request_await_read_barrier(r);
    } else if (!attempt_at_once(b)) {
        turn_announce(r->core, &b->turn);
        request_await_read_barrier(r);
    }
}

const struct handler blocked_handler = {
    .begin = begin,
    .confirmed = confirmed,
    .read = read_again,
    .release = blocked_release,
    .counts_at_reply = true,
};

bool blocked_may_wait(const struct command *command, uint32_t argc,
                      const struct bytes *argv)
{
    struct blocking_call call;

    return blocking_describe(command, argc, argv, &call);
}

bool blocked_is_waiting(const struct session *session)
{
    return blocked_of(session) != NULL && !session->runs_no_more;
}

/* ---- the end ---- */

bool blocked_unblock(struct session *session, bool with_error)
{
    struct blocked *b = blocked_of(session);

    return b != NULL && blocked_interrupt(b, with_error);
}

bool blocked_end_after_attempt(struct session *session)
{
    struct blocked *b = blocked_of(session);

    if (b == NULL || b->attempt == NULL) {
        return false;
    }
    blocked_set_timed_out(b);
    return true;
}

void blocked_end_session(struct session *session)
{
    struct request *r = session_first(session);
    struct blocked *b =
        r != NULL && r->handler == &blocked_handler ? r->ctx : NULL;

    if (b != NULL) {
        blocked_disconnect(b);
    }
}

void blocked_drained(struct core *s)
{
    LIST_FOR_EACH (struct session, at, &s->sessions.all, link) {
        if (blocked_of(at) != NULL) {
            blocked_end_if_due(blocked_of(at));
        }
    }
}

void blocked_give_up(struct core *s)
{
    LIST_FOR_EACH (struct session, at, &s->sessions.all, link) {
        if (blocked_of(at) != NULL && blocked_is_idle(blocked_of(at))) {
            s->stats.n_clusterdown++;
            session_advise_reconnect(at);
            request_error(session_first(at), SERVICE_ERROR_NOT_FOLLOWING,
                          s->options.request_timeout_ms);
        }
    }
}
