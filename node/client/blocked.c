#include "node/client/blocked.h"

#include <stdlib.h>

#include "node/client/client.h"
#include "node/command/once.h"
#include "node/resp/resp.h"
#include "node/session/long_read.h"
#include "node/session/reply.h"

/* The work of looking at a key and at a waiter, see SERVICE_STEP_BUDGET. */
enum { KEY_STEPS = 4 * SERVICE_ARGUMENT_STEPS, PLACE_STEPS = 4 };

/* The state of a request. Answering it frees nothing, so queues do not change
 * while they are served. */
struct blocked {
    struct request *request;
    struct blocking_call call;
    struct waiter *waiter;   /* NULL: it has left its queues */
    struct attempt *attempt; /* or NULL */
    struct turn turn;
    struct table_link token_link;   /* while has_token */
    struct list_link answered_link; /* while is_answered */
    bool has_token, is_answered;
    uint64_t due_ms;                            /* 0: no timeout */
    bool is_counted;                            /* in blocked_clients.n */
    bool has_waited;                            /* its attempts name one key */
    enum { END_NONE, END_NULL, END_ERROR } end; /* after the attempt */
};

static struct waiter_index *waiters_of(const struct core *s)
{
    return &s->clients->blocked.waiters;
}

/* The state of the first request of a session; NULL: none, or answered. */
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

/* key NULL: any token may have been stored. */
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
        b->attempt = NULL;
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

/* End an idle waiter if there is a reason. */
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

/* Whether an error only says that the key has changed since the attempt was
 * sent. A waiter then goes on as if it had sent none. */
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

/* attempt_cb */
static void attempted(void *ctx, struct buffer *reply)
{
    struct blocked *b = ctx;
    struct request *r = b->request;
    struct core *s = r->core;
    struct bytes text = {buffer_data(reply), buffer_size(reply)};
    bool is_empty = attempt_is_empty(text) || has_missed(b, text);

    b->attempt = NULL;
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
    buffer_move(&r->reply, reply);
    request_done(r);
}

static void send_attempt(struct blocked *b, struct waiter_queue *q,
                         uint32_t argc, const struct bytes *argv)
{
    struct request *r = b->request;
    int rv = attempt_send(r, argc, argv, b->call.undo_code, attempted, b,
                          &b->attempt);

    session_count_work(r, 0);
    if (rv == 0) {
        r->core->stats.n_writes++;
        waiter_claim(b->waiter, q,
                     b->call.count < UINT32_MAX ? b->call.count : UINT32_MAX);
    } else if (rv == ERR_AGAIN) {
        waiter_mark_own(waiters_of(r->core), b->waiter);
    } else {
        request_error(r, "ERR the write was not taken: %s", err_text(rv));
    }
}

/* ---- serving ---- */

/* Read for a waiter, or send its attempt. */
static void wake(const struct waiter_place *place)
{
    struct blocked *b = place->waiter->ctx;
    struct request *r = b->request;
    struct blocking_narrowed call;

    blocking_narrow(&b->call, r->argc, r->argv, place->queue->key->name,
                    place->after, &call);
    b->has_waited = true;
    if (b->call.kind != BLOCKING_READ) {
        send_attempt(b, place->queue, call.argc, call.argv);
        return;
    }
    (void)session_run_command(r->core, r->command, call.argc, call.argv, r->db,
                              0, r->resp3, &r->reply);
    session_count_work(r, buffer_size(&r->reply));
    request_done(r);
}

/* These return false if the step budget has interrupted them. */

static bool serve_readers(struct core *s, struct waiter_queue *q)
{
    struct stream_id last = supply_of(s, q).last_id, lowest = STREAM_ID_MAX;

    if (stream_id_compare(last, q->lowest) <= 0) {
        return true;
    }
    LIST_FOR_EACH (struct waiter_place, place, &q->places, link) {
        core_spend(s, PLACE_STEPS);
        if (!is_idle(place->waiter->ctx)) {
            continue;
        }
        if (stream_id_compare(last, place->after) > 0) {
            wake(place);
            if (core_budget_spent(s)) {
                return false;
            }
        } else if (stream_id_compare(place->after, lowest) < 0) {
            lowest = place->after;
        }
    }
    waiter_set_lowest(q, lowest);
    return true;
}

static bool serve_takers(struct core *s, struct waiter_queue *q)
{
    struct blocking_supply supply = supply_of(s, q);
    bool is_gone =
        q->kind == BLOCKING_GROUP && supply.state != BLOCKING_PRESENT;

    if (supply.n == 0) {
        turn_rest(s, q);
    }
    LIST_FOR_EACH (struct waiter_place, place, &q->places, link) {
        struct blocked *b = place->waiter->ctx;

        if (!is_gone && !may_claim(q, supply.n)) {
            break;
        }
        core_spend(s, PLACE_STEPS);
        if (!is_idle(b)) {
            continue;
        }
        if (!is_gone && !has_turn(b, q, supply.n)) {
            break;
        }
        if (!is_gone) {
            wake(place);
        } else if (supply.state == BLOCKING_NO_GROUP) {
            request_error(b->request, "NOGROUP the consumer group this client "
                                      "was blocked on no longer exists");
        } else {
            request_error(b->request,
                          "UNBLOCKED the stream key no longer exists");
        }
        if (core_budget_spent(s)) {
            return false;
        }
    }
    return true;
}

static bool may_serve(const struct core *s)
{
    return !s->stopping && machine_is_committed(s->machine) &&
           forward_has_ids(s);
}

static bool has_work(const struct core *s)
{
    return (waiter_any_marked(waiters_of(s)) ||
            !list_is_empty(&s->clients->blocked.answered)) &&
           may_serve(s);
}

/* An attempt in progress follows the token in the log, so it gets the reply. */
static void serve_answered(struct core *s)
{
    const struct list *answered = &s->clients->blocked.answered;

    while (!list_is_empty(answered) && may_serve(s) && !core_budget_spent(s)) {
        struct blocked *b =
            LIST_ITEM(answered->first, struct blocked, answered_link);

        set_answered(b, false);
        if (is_idle(b)) {
            wake(&b->waiter->places[0]);
        }
    }
}

void blocked_serve(struct core *s)
{
    struct waiter_key *k;

    attempt_flush(s);
    serve_answered(s);
    while (has_work(s) && !core_budget_spent(s) &&
           (k = waiter_take_marked(waiters_of(s))) != NULL) {
        LIST_FOR_EACH (struct waiter_queue, q, &k->queues, link) {
            if (!(q->kind == BLOCKING_READ ? serve_readers(s, q)
                                           : serve_takers(s, q))) {
                waiter_mark(waiters_of(s), k->db, &k->name);
                break;
            }
        }
    }
}

void blocked_touched(struct core *s, unsigned db, const struct bytes *key)
{
    if (s->clients->blocked.by_token.n > 0 &&
        (db == STORE_TOKENS || key == NULL)) {
        token_stored(s, key);
    }
    waiter_mark(waiters_of(s), db, key);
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

/* Send the command as it is if it would return elements or an error here. */
static bool attempt_at_once(struct blocked *b)
{
    struct request *r = b->request;

    for (uint32_t i = 0; i < b->waiter->n_places; i++) {
        struct waiter_queue *q = b->waiter->places[i].queue;
        struct blocking_supply supply;

        if (q == NULL) {
            continue;
        }
        supply = supply_of(r->core, q);
        /* A token may have a reply already. */
        if (r->trial != NULL ||
            (may_claim(q, supply.n) && has_turn(b, q, supply.n)) ||
            supply.state == BLOCKING_OTHER_TYPE ||
            (q->kind == BLOCKING_GROUP && supply.state != BLOCKING_PRESENT)) {
            block(b);
            send_attempt(b, q, r->argc, r->argv);
            return true;
        }
    }
    return false;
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
        return; /* it stays REQUEST_READY, for read_again */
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
    block(b);
}

/* After an error, which may only say that the read needs pauses. */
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

/* Give r its state and its places. NULL: it has been answered. */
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
        /* With a token, the next try gets the elements. */
        b->call.undo_code = r->trial != NULL ? 0 : call->undo_code;
        b->waiter = waiter_new(waiters_of(s), r->db, call, b);
    }
    if (b == NULL || b->waiter == NULL) {
        free(b);
        request_error(r, "ERR out of memory");
        return NULL;
    }
    if (call->timeout_ms > 0) {
        /* The clock is truncated, and the reply must not be early. */
        b->due_ms = core_now_ms(s) + call->timeout_ms + 1;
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

    return attempt_deadline_ms(s) < deadline ? attempt_deadline_ms(s)
                                             : deadline;
}

/* A client must not get null while its key has an element for it. */
static void attempt_out_of_turn(struct blocked *b)
{
    for (uint32_t i = 0; i < b->waiter->n_places && is_idle(b); i++) {
        const struct waiter_place *place = &b->waiter->places[i];

        if (place->queue != NULL &&
            may_claim(place->queue,
                      supply_of(b->request->core, place->queue).n)) {
            wake(place);
        }
    }
}

void blocked_timer(struct core *s)
{
    struct blocked_clients *all = &s->clients->blocked;
    uint64_t now_ms = core_now_ms(s);

    blocked_serve(s); /* elements that have arrived come first */
    while (waiter_due_ms(&all->waiters) <= now_ms) {
        const struct waiter *w = waiter_take_due(&all->waiters);
        struct blocked *b = w->ctx;

        b->end = b->end == END_NONE ? END_NULL : b->end;
        if (turn_is_awaited(s) && may_serve(s)) {
            attempt_out_of_turn(b);
        }
        end_if_due(b);
    }
}
