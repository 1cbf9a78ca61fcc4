/* Pushes back the elements that a pop has taken for a client which does not get
 * them.
 *
 * A "courier" does that: a caller without a socket, with the login of the
 * client. Its pushes are ordinary writes, so they run once through any
 * failover. A courier also takes over a pop in doubt. Its stored reply then
 * goes to the courier's output, which is discarded like that of a broken
 * client.
 *
 * Failure cases, which n_elements_lost counts:
 * - The result of a pop or a push stays unknown.
 * - The pop was part of a transaction, which must not be undone in part.
 * - A part of the reply has left, or the gateway has no memory for it.
 * - The push is refused for its user or the type of its key, or for
 * PATIENCE_MS. */
#include "gateway/logic/private.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "node/command/undo.h"

enum { RETRY_MS = 100, PATIENCE_MS = 60 * 60 * 1000 };

static void count_lost(struct gateway *g, uint64_t n, const char *reason)
{
    g->stats.n_elements_lost += n;
    g->loss_reason = n > 0 ? reason : g->loss_reason;
}

void returns_log(struct gateway *g)
{
    if (g->stats.n_elements_lost > g->n_losses_logged) {
        node_io_event(&g->io.base, EVENT_WARN,
                      "elements_lost count=%" PRIu64 " reason=%s",
                      g->stats.n_elements_lost - g->n_losses_logged,
                      g->loss_reason);
        g->n_losses_logged = g->stats.n_elements_lost;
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

    return call->role == CALL_BATCH  ? count_pops(&c->batched)
           : call->role == CALL_EXEC ? call->n_elements
                                     : is_pop(call);
}

bool returns_awaits_elements(const struct caller *c)
{
    LIST_FOR_EACH (struct call, call, &c->calls, link) {
        if (is_pop(call) || call->is_blocking || call->n_elements > 0) {
            return true;
        }
    }
    return count_pops(&c->batched) > 0 || !list_is_empty(&c->taken);
}

/* NULL: out of memory. */
static struct caller *courier_new(const struct caller *client, unsigned db)
{
    struct caller *c = caller_new_courier(client->gateway);

    if (c == NULL || !settings_inherit(&c->settings, &client->settings, db)) {
        return NULL; /* a caller without calls ends at the next flush */
    }
    memcpy(c->address, client->address, sizeof c->address);
    return c;
}

/* ---- pops whose reply is known ---- */

/* False: out of memory. */
static bool add_pushes(struct caller *courier, struct undo *undo)
{
    struct call *last = NULL, *call;

    while (undo_n_elements(undo) > 0) {
        struct undo_push push = undo_next(undo);

        call = push.argv != NULL ? call_new(push.argc, push.argv) : NULL;
        free(push.argv);
        if (call == NULL) {
            return false;
        }
        call->role = CALL_RETURN;
        call->is_write = true;
        call->n_elements = push.n_elements;
        call->waiting_ms = gateway_now_ms(courier->gateway);
        caller_insert(courier, last, call);
        last = call;
        undo_drop(undo, push.n_elements);
    }
    return true;
}

static void push_back(const struct caller *c, const struct call *pop,
                      struct bytes reply)
{
    struct caller *courier = courier_new(c, pop->db);
    struct bytes rest = call_args(pop), key;
    struct undo undo = {.code = pop->undo_code};

    (void)call_next_arg(&rest, &key);
    (void)call_next_arg(&rest, &key);
    if (courier == NULL ||
        !undo_parse(&undo, undo_names_key(pop->command) ? NULL : &key, reply) ||
        !add_pushes(courier, &undo)) {
        count_lost(c->gateway, pop->n_elements, "memory");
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

    if (pop != NULL) {
        pop->n_elements = n;
        pop->db = c->settings.db;
        pop->reply_begin = c->n_output;
        pop->reply_end = c->n_output + reply.size;
        list_append(&c->taken, &pop->link);
        c->call_bytes += call_memory(pop);
    }
}

static void forget(struct caller *c, struct call *pop)
{
    list_remove(&c->taken, &pop->link);
    c->call_bytes -= call_memory(pop);
    call_free(pop);
}

/* The offset of the first byte of `out` in all output. */
static uint64_t output_begin(const struct caller *c)
{
    return c->n_output - buffer_size(&c->out);
}

void returns_delivered(struct caller *c)
{
    struct call *pop;

    while ((pop = LIST_ITEM(c->taken.first, struct call, link)) != NULL &&
           pop->reply_end <= output_begin(c)) {
        forget(c, pop);
    }
}

/* Undo this pop and the later ones. */
static void undo_from(struct caller *c, struct call *pop, bool has_memory)
{
    for (struct call *next; pop != NULL; pop = next) {
        const char *reason = !has_memory              ? "memory"
                             : pop->role == CALL_EXEC ? "transaction"
                             : pop->reply_begin < output_begin(c)
                                 ? "partial_reply"
                                 : NULL;

        if (reason != NULL) {
            count_lost(c->gateway, pop->n_elements, reason);
        } else {
            assert(pop->reply_end <= c->n_output);
            push_back(c, pop,
                      (struct bytes){buffer_data(&c->out) +
                                         (pop->reply_begin - output_begin(c)),
                                     pop->reply_end - pop->reply_begin});
        }
        next = call_after(pop);
        forget(c, pop);
    }
}

void returns_discard(struct caller *c, bool has_memory)
{
    if (!c->out.failed) {
        returns_delivered(c);
    }
    undo_from(c, LIST_ITEM(c->taken.first, struct call, link), has_memory);
}

/* As in Redis, the end of the input ends a blocking call in any case. */
void returns_intercept(struct caller *c)
{
    if (!c->has_eof || c->out.failed) {
        return;
    }
    LIST_FOR_EACH (struct call, pop, &c->taken, link) {
        uint64_t end = pop->reply_begin;

        if ((c->has_given_up || pop->is_blocking) && end >= output_begin(c)) {
            undo_from(c, pop, true);
            buffer_truncate(&c->out, end - output_begin(c));
            c->n_output = end;
            caller_finish(c, NULL);
            return;
        }
    }
}

bool returns_postpone(struct caller *c, bool may_have_run)
{
    struct gateway *g = c->gateway;

    if (caller_first(c) == NULL ||
        gateway_now_ms(g) >= caller_first(c)->waiting_ms + PATIENCE_MS) {
        return false;
    }
    dispatch_detach(c, may_have_run);
    c->retry_ms = gateway_now_ms(g) + RETRY_MS;
    c->change = g->lease.n_changes;
    g->lease.has_orphans |= c->n_in_doubt > 0;
    return true;
}

bool returns_retry(struct caller *c, struct bytes reply)
{
    static const char *const passing[] = {"-OOM ", "-NOSPACE ", "-BUSY ",
                                          "-READONLY "};
    const struct call *call = caller_first(c);
    struct gateway *g = c->gateway;

    for (size_t i = 0; i < sizeof passing / sizeof *passing; i++) {
        if (bytes_starts(reply, bytes_of(passing[i])) &&
            call->state != CALL_IN_DOUBT && returns_postpone(c, false)) {
            return true;
        }
    }
    if (bytes_starts(reply, bytes_of("-"))) {
        count_lost(g, call->n_elements, "refused");
    } else {
        g->stats.n_elements_returned += call->n_elements;
    }
    return false;
}

/* ---- pops in doubt ---- */

void returns_count_unknown(const struct caller *c)
{
    /* BLMOVE and XREADGROUP too may have taken an element for their client. */
    count_lost(c->gateway, caller_first(c)->is_blocking ? 1 : n_pops(c),
               "unknown");
}

/* Give a courier a copy of the first call, with its slot. False: out of memory.
 */
static bool hand_over(struct caller *c)
{
    struct caller *courier = courier_new(c, c->settings.db);
    struct call *copy = courier != NULL ? call_copy(caller_first(c)) : NULL;

    if (copy == NULL) {
        return false;
    }
    courier->has_given_up = true; /* so the copy is never sent */
    caller_insert(courier, NULL, copy);
    LIST_FOR_EACH (struct call, part, &c->batched, link) {
        struct call *part_copy = call_copy(part);

        if (part_copy == NULL) {
            return false;
        }
        batch_add_part(courier, part_copy);
    }
    lease_move_slot(c->gateway, caller_first(c), copy);
    caller_set_state(courier, copy, CALL_IN_DOUBT);
    return true;
}

void returns_abandon(struct caller *c)
{
    const struct call *call = caller_first(c);

    if (call->role == CALL_RETURN) {
        count_lost(c->gateway, call->n_elements, "not_pushed");
    } else if (call->state == CALL_IN_DOUBT && n_pops(c) > 0 &&
               (c->is_courier || call->role == CALL_EXEC || !hand_over(c))) {
        returns_count_unknown(c);
    }
}
