/* Returns popped elements to their keys when the reply to the pop cannot be
 * delivered. */
#include "gateway/logic/returns.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "gateway/logic/pool.h"
#include "gateway/logic/state.h"

/* A pop whose reply has not left completely. */
struct taken {
    struct list_link link;
    struct call *pop; /* a copy */
    uint8_t db;
    uint32_t n_elements;
    uint64_t reply_begin, reply_end; /* offsets in all output */
};

static void count_lost(struct gateway *g, uint64_t n, const char *reason)
{
    g->stats.n_elements_lost += n;
    g->returns.n_unlogged += n;
    g->returns.loss_reason = n > 0 ? reason : g->returns.loss_reason;
}

void returns_log(struct gateway *g)
{
    if (g->returns.n_unlogged > 0) {
        node_io_event(&g->io.base, EVENT_WARN,
                      "elements_lost count=%" PRIu64 " reason=%s",
                      g->returns.n_unlogged, g->returns.loss_reason);
        g->returns.n_unlogged = 0;
    }
}

static bool is_pop(const struct call *call)
{
    return call->undo_code != 0 && !call->drops_reply;
}

static uint64_t count_pops(const struct list *calls)
{
    uint64_t n = 0;

    LIST_FOR_EACH (struct call, call, calls, link) {
        n += is_pop(call);
    }
    return n;
}

/* The number of pops in the first call. */
static uint64_t n_pops(const struct caller *c)
{
    const struct call *call = caller_first(c);

    return call->role == CALL_BATCH  ? count_pops(&c->queue.batched)
           : call->role == CALL_EXEC ? call->n_elements
                                     : is_pop(call);
}

bool returns_awaits_elements(const struct caller *c)
{
    LIST_FOR_EACH (struct call, call, &c->queue.calls, link) {
        if (is_pop(call) || call->is_blocking || call->n_elements > 0) {
            return true;
        }
    }
    return count_pops(&c->queue.batched) > 0 ||
           !list_is_empty(&c->returns.taken);
}

/* With CLIENT_GAVE_UP, the push-back client never sends its calls. NULL: out of
 * memory.
 */
static struct caller *push_back_client_new(const struct caller *client,
                                           unsigned db, enum ending_client side)
{
    struct caller *c = callers_add(
        &(struct caller){.gateway = client->gateway,
                         .is_push_back_client = true,
                         .opened_ms = client->opened_ms,
                         .ending = {.client = side, .gateway = ENDING_DRAINING},
                         .returns.change = client->gateway->lease.n_changes},
        client->address, client->local);

    /* A caller without calls ends at the next flush. */
    return c != NULL && settings_inherit(&c->settings, &client->settings, db)
               ? c
               : NULL;
}

/* ---- pops whose reply is known ---- */

/* False: out of memory. */
static bool add_pushes(struct caller *push_back_client, struct undo *undo)
{
    struct call *last = NULL, *call;

    while (undo_n_elements(undo) > 0) {
        struct undo_push push = undo_next(undo);

        call = call_new_return(&push);
        free(push.argv);
        if (call == NULL) {
            return false;
        }
        queue_insert(push_back_client, last, call,
                     gateway_now_ms(push_back_client->gateway));
        last = call;
        undo_drop(undo, push.n_elements);
    }
    return true;
}

static void push_back(const struct caller *c, const struct taken *t,
                      struct bytes reply)
{
    const struct call *pop = t->pop;
    struct caller *push_back_client =
        push_back_client_new(c, t->db, CLIENT_OPEN);
    struct bytes rest = call_args(pop), key;
    struct undo undo = {.code = pop->undo_code};

    (void)call_next_arg(&rest, &key);
    (void)call_next_arg(&rest, &key);
    if (push_back_client == NULL ||
        !undo_parse(&undo, undo_names_key(pop->command) ? NULL : &key, reply) ||
        !add_pushes(push_back_client, &undo)) {
        count_lost(c->gateway, t->n_elements, "memory");
    }
    undo_close(&undo);
}

/* The number of elements that the pops of a transaction have taken. */
static uint32_t count_in_exec(const struct settings *s, struct bytes reply)
{
    uint32_t n = 0;

    reply = resp_elements(reply);
    LIST_FOR_EACH (struct call, call, &s->transaction, link) {
        struct bytes part = {reply.data,
                             resp_skip(reply, call->role == CALL_QUEUED)};

        n +=
            is_pop(call) ? undo_count(call->command, call->undo_code, part) : 0;
        reply = bytes_after(reply, part.size);
    }
    return n;
}

void returns_note(struct caller *c, const struct call *call, struct bytes reply)
{
    uint32_t n = call->role == CALL_EXEC && call->n_elements > 0
                     ? count_in_exec(&c->settings, reply)
                 : is_pop(call)
                     ? undo_count(call->command, call->undo_code, reply)
                     : 0;
    struct call *pop = n > 0 ? call_copy(call) : NULL;
    struct taken *t = pop != NULL ? pool_alloc(sizeof *t) : NULL;

    if (t == NULL) {
        call_free(pop);
        return;
    }
    *t = (struct taken){.pop = pop,
                        .db = c->settings.db,
                        .n_elements = n,
                        .reply_begin = c->output.n_written,
                        .reply_end = c->output.n_written + reply.size};
    list_append(&c->returns.taken, &t->link);
    c->returns.bytes += sizeof *t + call_memory(pop);
}

static struct taken *first_taken(const struct caller *c)
{
    return LIST_ITEM(c->returns.taken.first, struct taken, link);
}

/* Returns the next one. */
static struct taken *free_taken(struct caller *c, struct taken *t)
{
    struct taken *next = LIST_ITEM(t->link.next, struct taken, link);

    list_remove(&c->returns.taken, &t->link);
    c->returns.bytes -= sizeof *t + call_memory(t->pop);
    call_free(t->pop);
    pool_free(t, sizeof *t);
    return next;
}

void returns_set_unsent(struct caller *c, size_t n_bytes)
{
    c->returns.n_unsent = n_bytes;
}

void returns_delivered(struct caller *c)
{
    struct taken *t = first_taken(c);

    while (t != NULL && t->reply_end + c->returns.n_unsent <= output_begin(c)) {
        t = free_taken(c, t);
    }
}

/* Undo this pop and the later ones. */
static void undo_from(struct caller *c, struct taken *t, bool has_memory)
{
    uint64_t begin = output_begin(c);

    for (; t != NULL; t = free_taken(c, t)) {
        const char *reason = !has_memory                 ? "memory"
                             : t->pop->role == CALL_EXEC ? "transaction"
                             : t->reply_begin < begin    ? "partial_reply"
                                                         : NULL;

        if (reason != NULL) {
            count_lost(c->gateway, t->n_elements, reason);
        } else {
            assert(t->reply_end <= c->output.n_written);
            push_back(c, t,
                      (struct bytes){buffer_data(&c->output.buffer) +
                                         (t->reply_begin - begin),
                                     t->reply_end - t->reply_begin});
        }
    }
}

void returns_discard(struct caller *c, bool has_memory)
{
    if (!c->output.buffer.failed) {
        returns_delivered(c);
    }
    undo_from(c, first_taken(c), has_memory && !c->output.buffer.failed);
}

bool returns_intercept(struct caller *c, bool only_blocking)
{
    if (c->output.buffer.failed) {
        return false;
    }
    LIST_FOR_EACH (struct taken, t, &c->returns.taken, link) {
        uint64_t end = t->reply_begin;

        if ((!only_blocking || t->pop->is_blocking) && end >= output_begin(c)) {
            undo_from(c, t, true);
            output_truncate(c, end);
            return true;
        }
    }
    return false;
}

void returns_count_push(const struct caller *c, struct bytes reply)
{
    if (bytes_starts(reply, bytes_of("-"))) {
        count_lost(c->gateway, caller_first(c)->n_elements, "refused");
    } else {
        c->gateway->stats.n_elements_returned += caller_first(c)->n_elements;
    }
}

/* ---- pops in doubt ---- */

void returns_await_renewal(struct caller *c)
{
    c->returns.change = c->gateway->lease.n_changes;
    c->gateway->returns.awaits_stored_replies |= c->queue.n_in_doubt > 0;
}

void returns_note_renewal(struct gateway *g)
{
    g->returns.awaits_stored_replies = false;
}

/* A renewal follows the writes of all clients that had been detached from the
 * node when it was sent. A newer push-back client needs the next one. */
bool returns_needs_renewal(struct caller *c)
{
    bool is_newer = c->is_push_back_client && c->queue.n_in_doubt > 0 &&
                    c->returns.change == c->gateway->lease.n_changes;

    c->gateway->returns.awaits_stored_replies |= is_newer;
    return is_newer;
}

void returns_count_unknown(const struct caller *c)
{
    /* BLMOVE and XREADGROUP too may have taken an element for their client. */
    count_lost(c->gateway, caller_first(c)->is_blocking ? 1 : n_pops(c),
               "unknown");
}

/* Give a push-back client a copy of the first call, with its slot. False: out
 * of memory.
 */
static bool hand_over(struct caller *c)
{
    struct caller *push_back_client =
        push_back_client_new(c, c->settings.db, CLIENT_GAVE_UP);
    struct call *copy =
        push_back_client != NULL ? call_copy(caller_first(c)) : NULL;

    if (copy == NULL) {
        return false;
    }
    queue_insert(push_back_client, NULL, copy, copy->queued.waiting_ms);
    LIST_FOR_EACH (struct call, part, &c->queue.batched, link) {
        struct call *part_copy = call_copy(part);

        if (part_copy == NULL) {
            return false;
        }
        queue_add_part(push_back_client, part_copy);
    }
    slots_move(c->gateway, caller_first(c), copy);
    queue_set_state(push_back_client, copy, CALL_IN_DOUBT);
    returns_await_renewal(push_back_client);
    return true;
}

void returns_abandon(struct caller *c)
{
    const struct call *call = caller_first(c);

    if (call->role == CALL_RETURN) {
        count_lost(c->gateway, call->n_elements, "not_pushed");
    } else if (call->queued.state == CALL_IN_DOUBT && n_pops(c) > 0 &&
               (c->is_push_back_client || call->role == CALL_EXEC ||
                !hand_over(c))) {
        returns_count_unknown(c);
    }
}
