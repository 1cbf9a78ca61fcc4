#include "node/client/blocked.h"

#include <stdio.h>
#include <stdlib.h>

#include "node/client/client.h"
#include "node/client/groups.h"
#include "node/command/once.h"
#include "node/resp/resp.h"
#include "node/session/long_read.h"
#include "node/session/reply.h"

/* The cost of checking one key and one waiter, in the steps of
 * SERVICE_STEP_BUDGET. */
enum { KEY_STEPS = 4 * SERVICE_ARGUMENT_STEPS, PLACE_STEPS = 4 };
enum { LATE_MS = 50 }; /* see is_about_to_wake */

/* The state of one blocking command. It is freed with its request, not when the
 * request is answered, so a queue does not change while it is being served. */
struct blocked {
    struct request *request;
    struct blocking_call call;
    struct waiter *waiter;   /* NULL: it has left its queues */
    struct attempt *attempt; /* or NULL */
    uint64_t reserved;       /* reply space reserved for that attempt */
    struct turn turn;
    struct table_link token_link;   /* while has_token */
    struct list_link answered_link; /* while is_answered */
    bool has_token, is_answered;
    uint64_t due_ms; /* 0: no timeout */
    /* Replaces call.undo_code when the client has left its gateway. Until then
     * nothing is put back, because the gateway can fetch the stored reply. */
    uint16_t undo_code;
    bool is_counted; /* in blocked_clients.n */
    /* The client has had to wait, so each attempt names only the key that woke
     * it. */
    bool has_waited;
    /* Whether a timeout (null) or CLIENT UNBLOCK has ended the wait. The reply
     * is sent once no attempt is in progress. */
    enum { END_NONE, END_NULL, END_ERROR } end;
};

static struct waiter_index *waiters_of(const struct core *s)
{
    return &s->clients->blocked.waiters;
}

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

static bool has_client(const struct blocked *b)
{
    return b->request->state == REQUEST_BLOCKED &&
           !b->request->session->failed && !b->request->session->cut;
}

static bool is_idle(const struct blocked *b)
{
    return b->attempt == NULL && has_client(b);
}

static struct command_env env_for(struct core *s, unsigned db)
{
    return (struct command_env){.store = machine_store(s->machine),
                                .db = db,
                                .now_ms = machine_clock(s->machine)};
}

static struct blocking_supply supply_of(struct core *s,
                                        const struct waiter_queue *q)
{
    struct command_env env = env_for(s, q->key->db);

    core_spend(s, KEY_STEPS);
    return blocking_supply(&env, q->kind, q->key->name, q->group);
}

/* Estimate the size of the reply that b would get from a key with n
 * elements. */
static uint64_t estimate_reply(const struct blocked *b,
                               const struct waiter_queue *q, uint64_t n)
{
    return reply_space_estimate(b->request->core, q->key->db, q->key->name,
                                n < b->call.count ? n : b->call.count);
}

static void end_attempt(struct blocked *b)
{
    reply_space_release(b->request->core, b->reserved);
    b->reserved = 0;
    b->attempt = NULL;
}

static bool may_claim(const struct waiter_queue *q, uint64_t n_elements)
{
    return n_elements > q->n_claimed && q->n_claims < BLOCKED_CLAIMS_MAX;
}

static bool has_turn(struct blocked *b, const struct waiter_queue *q,
                     uint64_t n_elements)
{
    return turn_has_come(b->request->core, &b->turn, q,
                         n_elements - q->n_claimed);
}

/* ---- waiters with a token ---- */

static uint64_t token_hash(struct bytes key)
{
    return checksum(key.data, key.size, 0);
}

/* False: out of memory. */
static bool add_token(struct blocked *b)
{
    const struct proposal_trial *t = b->request->trial;
    uint8_t space[ONCE_KEY_MAX];

    b->has_token =
        table_add(&b->request->core->clients->blocked.by_token, &b->token_link,
                  token_hash(once_key(t->user, t->token, space)));
    return b->has_token;
}

static void set_answered(struct blocked *b, bool is_answered)
{
    struct list *list = &b->request->core->clients->blocked.answered;

    if (b->is_answered != is_answered) {
        b->is_answered = is_answered;
        (is_answered ? list_append : list_remove)(list, &b->answered_link);
    }
}

/* Record that a reply was stored under the ONCE token `key`, so that the
 * waiters with that token fetch the reply. If key is NULL, this applies to all
 * waiters with a token. */
static void token_stored(struct core *s, const struct bytes *key)
{
    const struct table *table = &s->clients->blocked.by_token;
    uint64_t hash = key != NULL ? token_hash(*key) : 0;

    for (uint64_t i = 0; i < (key != NULL ? 1 : table->n_chains); i++) {
        LIST_FOR_EACH (struct blocked, b, table_chain(table, hash + i),
                       token_link.chain) {
            if (key == NULL || b->token_link.hash == hash) {
                set_answered(b, true);
            }
        }
    }
}

/* ---- the end ---- */

static void leave(struct blocked *b)
{
    struct core *s = b->request->core;

    if (b->attempt != NULL) {
        attempt_abandon(b->attempt);
        end_attempt(b);
    }
    if (b->waiter != NULL) {
        turn_leave(s, &b->turn, false);
        waiter_free(waiters_of(s), b->waiter);
        b->waiter = NULL;
        core_remove_listener(s);
    }
    if (b->has_token) {
        set_answered(b, false);
        table_remove(&s->clients->blocked.by_token, &b->token_link);
        b->has_token = false;
    }
    s->clients->blocked.n -= b->is_counted;
    b->is_counted = false;
}

static void release(struct request *r)
{
    leave(r->ctx);
    free(r->ctx);
}

/* End a waiter that has timed out or was unblocked, or whose node is shutting
 * down. A waiter with an attempt in progress is left alone until the attempt
 * ends. */
static void end_if_due(struct blocked *b)
{
    struct request *r = b->request;

    if (!is_idle(b)) {
        return;
    }
    if (b->end == END_ERROR) {
        request_error(r, BLOCKED_ERROR_UNBLOCKED);
    } else if (b->end == END_NULL) {
        resp_null_array(&r->reply);
        request_done(r);
    } else if (r->core->drained) {
        session_cut(r->session);
    }
}

bool blocked_unblock(struct session *session, bool with_error)
{
    struct blocked *b = blocked_of(session);

    if (b == NULL || !has_client(b) || b->end != END_NONE) {
        return false;
    }
    b->end = with_error ? END_ERROR : END_NULL;
    end_if_due(b);
    return true;
}

void blocked_end_session(struct session *session)
{
    struct request *r = session_first(session);
    struct blocked *b =
        r != NULL && r->handler == &blocked_handler ? r->ctx : NULL;

    if (b == NULL) {
        return;
    }
    if (session->relay != NULL && session->relay->has_left) {
        b->call.undo_code = b->undo_code;
        if (b->attempt != NULL) {
            attempt_set_undo(b->attempt, b->undo_code);
        }
    }
    leave(b);
    if (r->state != REQUEST_DONE || attempt_undo(r, b->call.undo_code)) {
        session_cut(session);
    }
}

void blocked_drained(struct core *s)
{
    LIST_FOR_EACH (struct session, at, &s->sessions.all, link) {
        if (blocked_of(at) != NULL) {
            end_if_due(blocked_of(at));
        }
    }
}

/* ---- attempts ---- */

/* Whether an attempt failed only because the key changed after the attempt was
 * sent, for example to another type. The client does not get that error, but
 * keeps waiting as if the attempt had found nothing. */
static bool has_missed(const struct blocked *b, struct bytes reply)
{
    static const char *const codes[] = {"-WRONGTYPE ", "-NOGROUP "};

    for (size_t i = 0; b->has_waited && i < sizeof codes / sizeof *codes; i++) {
        if (reply.size > strlen(codes[i]) &&
            memcmp(reply.data, codes[i], strlen(codes[i])) == 0) {
            return supply_of(b->request->core, b->waiter->claim).n == 0;
        }
    }
    return false;
}

/* Handle the reply of an attempt (an attempt_cb): deliver the elements or the
 * error, or keep waiting if the attempt found nothing. */
static void attempted(void *ctx, struct buffer *reply)
{
    struct blocked *b = ctx;
    struct request *r = b->request;
    struct core *s = r->core;
    struct bytes text = {buffer_data(reply), buffer_size(reply)};
    bool is_empty = attempt_is_empty(text) || has_missed(b, text);

    end_attempt(b);
    if (!is_empty) {
        turn_leave(s, &b->turn, attempt_has_elements(text));
    }
    waiter_unclaim(waiters_of(s), b->waiter);
    if (!has_client(b)) {
        return;
    }
    if (is_empty) {
        b->has_waited = true;
        turn_announce(s, &b->turn);
        core_spend(s, (uint64_t)b->call.n_keys * PLACE_STEPS);
        waiter_mark_own(waiters_of(s), b->waiter);
        end_if_due(b);
        return;
    }
    if (!attempt_has_elements(text) && !core_can_serve(s)) {
        session_set_stranded(r->session);
    }
    session_note_error(r->session, text);
    reply_space_add(s, text.size);
    buffer_move(&r->reply, reply);
    request_done(r);
}

/* Send an attempt for b, and claim elements of q for it. `bytes` is the
 * estimated size of the reply, which is reserved until the attempt ends. */
static void send_attempt(struct blocked *b, struct waiter_queue *q,
                         uint64_t bytes, uint32_t argc,
                         const struct bytes *argv)
{
    struct request *r = b->request;
    int rv = attempt_send(r, argc, argv, b->call.undo_code, attempted, b,
                          &b->attempt);

    session_count_work(r, 0);
    if (rv == 0) {
        r->core->stats.n_writes++;
        b->reserved = bytes;
        reply_space_reserve(r->core, bytes);
        waiter_claim(b->waiter, q,
                     b->call.count < UINT32_MAX ? b->call.count : UINT32_MAX);
    } else if (rv == ERR_AGAIN) {
        waiter_mark_own(waiters_of(r->core), b->waiter);
    } else {
        request_error(r, "ERR the write was not taken: %s", err_text(rv));
    }
}

/* ---- serving ---- */

static void narrow(const struct waiter_place *place,
                   struct blocking_narrowed *call)
{
    struct blocked *b = place->waiter->ctx;

    blocking_narrow(&b->call, b->request->argc, b->request->argv,
                    place->queue->key->name, place->after, call);
    b->has_waited = true;
}

/* Wake a waiter that takes elements: send its attempt, for the key of this
 * place only. `bytes` is the estimated size of the reply. */
static void wake_taker(const struct waiter_place *place, uint64_t bytes)
{
    struct blocking_narrowed call;

    narrow(place, &call);
    send_attempt(place->waiter->ctx, place->queue, bytes, call.argc, call.argv);
}

/* Answer a waiting XREAD from the local store. Returns false if there is no
 * memory for the reply; the client then keeps waiting. */
static bool wake_reader(const struct waiter_place *place)
{
    struct request *r = ((struct blocked *)place->waiter->ctx)->request;
    struct blocking_narrowed call;

    narrow(place, &call);
    (void)session_run_command(r->core, r->command, call.argc, call.argv, r->db,
                              0, r->resp3, &r->reply);
    session_count_work(r, buffer_size(&r->reply));
    if (!reply_space_admits(r->core, buffer_size(&r->reply))) {
        buffer_close(&r->reply);
        return false;
    }
    reply_space_add(r->core, buffer_size(&r->reply));
    request_done(r);
    return true;
}

enum outcome {
    SERVED,
    INTERRUPTED, /* the work budget of this loop iteration is used up */
    DELAYED      /* there is no memory for a reply yet */
};

static enum outcome serve_readers(struct core *s, struct waiter_queue *q)
{
    struct stream_id last = supply_of(s, q).last_id, lowest = STREAM_ID_MAX;

    if (stream_id_compare(last, q->lowest) <= 0) {
        return SERVED;
    }
    if (q->is_delayed && !reply_space_is_open(s)) {
        return DELAYED;
    }
    LIST_FOR_EACH (struct waiter_place, place, &q->places, link) {
        core_spend(s, PLACE_STEPS);
        if (!is_idle(place->waiter->ctx)) {
            continue;
        }
        if (stream_id_compare(last, place->after) > 0) {
            if (!wake_reader(place)) {
                return DELAYED;
            }
            if (core_budget_spent(s)) {
                return INTERRUPTED;
            }
        } else if (stream_id_compare(place->after, lowest) < 0) {
            lowest = place->after;
        }
    }
    waiter_set_lowest(q, lowest);
    return SERVED;
}

static void end_with_group(struct request *r, bool has_key)
{
    request_error(r, has_key ? "NOGROUP the consumer group this client was "
                               "blocked on no longer exists"
                             : "UNBLOCKED the stream key no longer exists");
}

static enum outcome serve_takers(struct core *s, struct waiter_queue *q)
{
    struct blocking_supply supply = supply_of(s, q);
    bool is_gone =
        q->kind == BLOCKING_GROUP && supply.state != BLOCKING_PRESENT;

    if (q->kind == BLOCKING_GROUP && !is_gone) {
        waiter_set_served(q, &supply);
    }
    if (supply.n == 0) {
        turn_rest(s, q);
    }
    LIST_FOR_EACH (struct waiter_place, place, &q->places, link) {
        struct blocked *b = place->waiter->ctx;
        uint64_t bytes;

        if (!is_gone && !may_claim(q, supply.n)) {
            break;
        }
        core_spend(s, PLACE_STEPS);
        if (!is_idle(b)) {
            continue;
        }
        if (is_gone) {
            end_with_group(b->request, supply.state == BLOCKING_NO_GROUP);
        } else if (has_turn(b, q, supply.n)) {
            bytes = estimate_reply(b, q, supply.n);
            if (!reply_space_admits(s, bytes)) {
                return DELAYED;
            }
            wake_taker(place, bytes);
        } else {
            break;
        }
        if (core_budget_spent(s)) {
            return INTERRUPTED;
        }
    }
    return SERVED;
}

static void serve_queue(struct core *s, struct waiter_queue *q)
{
    enum outcome outcome =
        q->kind == BLOCKING_READ ? serve_readers(s, q) : serve_takers(s, q);

    if (outcome == INTERRUPTED) {
        waiter_mark_queue(waiters_of(s), q);
    }
    waiter_set_delayed(waiters_of(s), q, outcome == DELAYED);
}

/* The queue that has waited longest for reply memory, if it is time to try
 * again; else NULL. */
static struct waiter_queue *next_delayed(const struct core *s)
{
    return reply_space_is_open(s) ? LIST_ITEM(waiters_of(s)->delayed.first,
                                              struct waiter_queue, delayed_link)
                                  : NULL;
}

static bool may_serve(const struct core *s)
{
    return !s->stopping && machine_is_committed(s->machine) &&
           forward_has_ids(s);
}

static bool has_work(const struct core *s)
{
    return (waiter_any_marked(waiters_of(s)) || next_delayed(s) != NULL ||
            !list_is_empty(&s->clients->blocked.answered)) &&
           may_serve(s);
}

/* Send an attempt for each waiter whose ONCE token may have a stored reply; the
 * attempt returns that reply. A waiter whose attempt is already in progress
 * needs no other: that attempt runs after the token was stored. */
static void serve_answered(struct core *s)
{
    const struct list *answered = &s->clients->blocked.answered;

    while (!list_is_empty(answered) && may_serve(s) && !core_budget_spent(s)) {
        struct blocked *b =
            LIST_ITEM(answered->first, struct blocked, answered_link);

        set_answered(b, false);
        if (is_idle(b)) {
            wake_taker(&b->waiter->places[0], 0);
        }
    }
}

void blocked_serve(struct core *s)
{
    struct waiter_index *x = waiters_of(s);

    attempt_flush(s);
    serve_answered(s);
    while (has_work(s) && reply_space_may_wake(s)) {
        struct waiter_key *k = waiter_take_marked_key(x);
        struct waiter_queue *q = next_delayed(s);

        if (k != NULL) {
            groups_check(s, k);
        } else if (q != NULL) {
            /* If the queue is delayed again, it goes to the end of the list. */
            waiter_set_delayed(x, q, false);
            serve_queue(s, q);
        } else if ((q = waiter_take_marked(x)) != NULL) {
            serve_queue(s, q);
        } else {
            break;
        }
    }
}

void blocked_touched(struct core *s, unsigned db, const struct bytes *key,
                     bool present)
{
    if (s->clients->blocked.by_token.n > 0 &&
        (db == STORE_TOKENS || key == NULL)) {
        token_stored(s, key);
    }
    waiter_mark(waiters_of(s), db, key, present);
}

/* ---- the beginning ---- */

static void block(struct blocked *b)
{
    struct core *s = b->request->core;
    struct blocked_clients *all = &s->clients->blocked;

    request_block(b->request);
    b->is_counted = true;
    all->n++;
    if (b->due_ms != 0) {
        waiter_time(&all->waiters, b->waiter, b->due_ms);
    }
}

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
        supply = supply_of(r->core, q);
        is_gone = q->kind == BLOCKING_GROUP && supply.state != BLOCKING_PRESENT;
        if (q->kind == BLOCKING_GROUP && !is_gone) {
            waiter_set_served(q, &supply);
        }
        /* With ONCE, always send an attempt: an earlier try may have stored a
         * reply under the token. */
        is_due =
            r->trial != NULL || is_gone || supply.state == BLOCKING_OTHER_TYPE;
        if (!is_due && !(may_claim(q, supply.n) && has_turn(b, q, supply.n))) {
            continue;
        }
        bytes = estimate_reply(b, q, supply.n);
        if (!is_due && (q->is_delayed || !reply_space_admits(r->core, bytes))) {
            waiter_mark_own(waiters_of(r->core), b->waiter);
            return false;
        }
        block(b);
        send_attempt(b, q, bytes, r->argc, r->argv);
        return true;
    }
    return false;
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
    struct command_env env = env_for(r->core, r->db);

    if (!session_run_command(r->core, r->command, r->argc, r->argv, r->db,
                             r->clock_ms, r->resp3, &r->reply)) {
        buffer_clear(&r->reply);
        request_ask_to_advance(r);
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
    }
    block(b);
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
        block(b);
    }
    end_if_due(b);
    return true;
}

/* Allocate the state of the blocking command r, and add it to the queues of its
 * keys. Returns NULL after answering r with an error. */
static struct blocked *join(struct request *r, const struct blocking_call *call)
{
    struct core *s = r->core;
    uint64_t size = sizeof(struct blocked) + waiter_size(call);
    struct blocked *b;

    if (!core_may_hold(r->bytes, size, s->stats.pending_bytes,
                       s->options.total_pending_bytes)) {
        request_error(r, "BUSY too many keys are waited for in this node; "
                         "retry" LIMIT_MARK_CLIENTS);
        return NULL;
    }
    core_spend(s, (uint64_t)call->n_keys * KEY_STEPS);
    b = malloc(sizeof *b);
    if (b != NULL) {
        *b = (struct blocked){.request = r, .call = *call};
        /* With a ONCE token or a gateway's stamp, do not put popped elements
         * back: the reply is stored, and a retry returns it. */
        b->undo_code = r->trial != NULL ? 0 : call->undo_code;
        b->call.undo_code = r->stamp.session != 0 ? 0 : b->undo_code;
        b->waiter = waiter_new(waiters_of(s), r->db, call, b);
    }
    if (b == NULL || b->waiter == NULL) {
        free(b);
        request_error(r, "ERR out of memory");
        return NULL;
    }
    if (call->timeout_ms > 0) {
        /* Add 1 ms, because the clock is rounded down and the timeout must not
         * end early. Subtract the time already waited on other nodes. */
        b->due_ms =
            core_now_ms(s) + 1 +
            (call->timeout_ms > r->waited_ms ? call->timeout_ms - r->waited_ms
                                             : 0);
    }
    turn_init(s, &b->turn, b->waiter, call->count);
    request_set_ctx(r, b, false);
    request_count(r, size);
    core_add_listener(s);
    if (r->trial != NULL && !add_token(b)) {
        request_error(r, "ERR out of memory");
        return NULL;
    }
    return b;
}

static void begin(struct request *r)
{
    struct blocking_call call;
    struct blocked *b;

    (void)blocking_describe(r->command, r->argc, r->argv, &call);
    if (r->session->input_ended) {
        session_cut(r->session);
        return;
    }
    request_time(r);
    b = join(r, &call);
    if (b != NULL && call.kind == BLOCKING_READ) {
        request_ask(r);
    } else if (b != NULL && !attempt_at_once(b)) {
        turn_announce(r->core, &b->turn);
        request_ask(r);
    }
}

const struct handler blocked_handler = {
    .begin = begin,
    .confirmed = confirmed,
    .read = read_again,
    .release = release,
};

bool blocked_may_wait(const struct command *command, uint32_t argc,
                      const struct bytes *argv)
{
    struct blocking_call call;

    return blocking_describe(command, argc, argv, &call);
}

bool blocked_is_waiting(const struct session *session)
{
    return blocked_of(session) != NULL && !session->cut;
}

/* ---- time ---- */

void blocked_give_up(struct core *s)
{
    LIST_FOR_EACH (struct session, at, &s->sessions.all, link) {
        if (blocked_of(at) != NULL && is_idle(blocked_of(at))) {
            s->stats.n_clusterdown++;
            session_set_stranded(at);
            request_error(session_first(at), SERVICE_ERROR_NOT_FOLLOWING,
                          s->options.request_timeout_ms);
        }
    }
}

uint64_t blocked_deadline_ms(const struct core *s)
{
    const struct blocked_clients *all = &s->clients->blocked;
    uint64_t deadline = has_work(s) ? 0 : waiter_due_ms(&all->waiters);

    if (reply_space_deadline_ms(s) < deadline) {
        deadline = reply_space_deadline_ms(s);
    }
    return attempt_deadline_ms(s) < deadline ? attempt_deadline_ms(s)
                                             : deadline;
}

/* Whether the key already has data for this waiter, which has not been woken
 * only for lack of reply memory or of time in the loop. Such a waiter must not
 * time out: after a null reply, the next XREAD with "$" would skip those
 * entries. */
static bool is_about_to_wake(struct core *s, const struct waiter_place *place)
{
    const struct waiter_queue *q = place->queue;

    if (q == NULL || !(q->is_delayed || q->is_marked)) {
        return false;
    }
    if (!may_serve(s)) {
        return q->is_delayed;
    }
    if (q->kind != BLOCKING_READ) {
        return may_claim(q, supply_of(s, q).n);
    }
    return stream_id_compare(supply_of(s, q).last_id, place->after) > 0;
}

/* At the timeout, send an attempt even if an older waiter of another node has
 * the turn. A client must not get null while its key has an unclaimed
 * element. */
static void attempt_out_of_turn(struct blocked *b)
{
    for (uint32_t i = 0; i < b->waiter->n_places && is_idle(b); i++) {
        const struct waiter_place *place = &b->waiter->places[i];
        const struct waiter_queue *q = place->queue;
        uint64_t n = q != NULL ? supply_of(b->request->core, q).n : 0;

        if (q != NULL && may_claim(q, n)) {
            wake_taker(place, estimate_reply(b, q, n));
        }
    }
}

static void time_out(struct core *s, struct blocked *b)
{
    for (uint32_t i = 0; i < b->waiter->n_places && is_idle(b); i++) {
        if (is_about_to_wake(s, &b->waiter->places[i])) {
            waiter_time(waiters_of(s), b->waiter, core_now_ms(s) + LATE_MS);
            return;
        }
    }
    b->end = b->end == END_NONE ? END_NULL : b->end;
    if (turn_is_awaited(s) && may_serve(s)) {
        attempt_out_of_turn(b);
    }
    end_if_due(b);
}

void blocked_timer(struct core *s)
{
    uint64_t now_ms = core_now_ms(s);

    reply_space_timer(s);
    blocked_serve(s); /* deliver available elements before timing out */
    while (waiter_due_ms(waiters_of(s)) <= now_ms) {
        time_out(s, waiter_take_due(waiters_of(s))->ctx);
    }
}
