/* The unanswered requests of a gateway's client, and their states. */
#include "gateway/logic/queue.h"

#include <assert.h>

#include "gateway/logic/state.h"

#define TO(state) (1U << CALL_##state)

/* The states that may follow each state. A call waits again before it is
 * removed. Only one call is in doubt without having been sent: the copy of a
 * pop that a push-back client has taken over from a closed client, to undo it
 * (returns.h). */
static const unsigned transitions[] = {[CALL_WAITING] = TO(WAITING) | TO(SENT) |
                                                        TO(IN_DOUBT),
                                       [CALL_SENT] = TO(WAITING) | TO(IN_DOUBT),
                                       [CALL_IN_DOUBT] = TO(WAITING)};

static void enter_link(struct caller *c, struct call *call)
{
    struct queue *q = &c->queue;

    assert(call == q->unsent && caller_is_attached(c));
    q->unsent = call_after(call);
    q->n_sent++;
    q->n_sent_writes += call->is_write;
    q->n_sent_stamps += call->stamp.sequence != 0;
    q->n_holding += call->holds_writes && !call_is_passed(call);
    q->sent_bytes += call->size;
    if (call->stamp.sequence != 0) {
        q->session = call->stamp.session;
    }
    if (call->is_blocking && !call->queued.was_sent) {
        call->queued.first_ms = gateway_real_ms(c->gateway);
    }
    call->queued.was_sent = true;
    gather_add(c, call);
    window_take(c->gateway, 1, call->size);
    if (call->is_unrepeatable) {
        window_count_unrepeatable(c->gateway, true);
    }
}

/* Calls leave the link in their order: the first with its reply, or all
 * together. */
static void leave_link(struct caller *c, const struct call *call)
{
    struct queue *q = &c->queue;

    assert(q->n_sent > 0 && q->sent_bytes >= call->size);
    q->n_sent--;
    q->n_sent_writes -= call->is_write;
    q->n_sent_stamps -= call->stamp.sequence != 0;
    q->n_holding -= call->holds_writes && !call_is_passed(call);
    q->sent_bytes -= call->size;
    if (q->n_sent == 0) {
        q->unsent = caller_first(c);
    }
    gather_remove(c, call);
    window_release(c->gateway, 1, call->size);
    if (call->is_unrepeatable) {
        window_count_unrepeatable(c->gateway, false);
    }
}

void queue_set_state(struct caller *c, struct call *call, enum call_state to)
{
    enum call_state from = call->queued.state;

    assert((transitions[from] & 1U << to) != 0);
    assert(to != CALL_IN_DOUBT ||
           ((from == CALL_SENT || c->is_push_back_client) &&
            (call->stamp.sequence != 0 || call->is_unrepeatable)));
    if (from == CALL_SENT) {
        leave_link(c, call);
    }
    c->queue.n_in_doubt -= from == CALL_IN_DOUBT;
    c->queue.n_in_doubt += to == CALL_IN_DOUBT;
    call->queued.state = to;
    if (to == CALL_SENT) {
        enter_link(c, call);
    } else if (to == CALL_WAITING) {
        slots_release(c->gateway, call);
    }
}

bool queue_has_write_in_doubt(const struct caller *c)
{
    for (const struct call *call = caller_first(c);
         call != NULL && c->queue.n_in_doubt > 0; call = call_after(call)) {
        if (call->queued.state == CALL_IN_DOUBT && !call->is_unrepeatable) {
            return true;
        }
    }
    return false;
}

/* ---- the order ---- */

static void add_memory(struct queue *q, const struct call *call)
{
    q->n_writes += call->is_write;
    q->bytes += call_memory(call);
    q->pubsub_bytes += call->changes_subscriptions ? call_memory(call) : 0;
    q->reserved += call->queued.reserved;
}

static void remove_memory(struct queue *q, const struct call *call)
{
    q->n_writes -= call->is_write;
    q->bytes -= call_memory(call);
    q->pubsub_bytes -= call->changes_subscriptions ? call_memory(call) : 0;
    q->reserved -= call->queued.reserved;
}

void queue_reserve(struct caller *c, struct call *call, uint64_t bytes)
{
    c->queue.reserved += bytes - call->queued.reserved;
    call->queued.reserved = bytes;
}

void queue_insert(struct caller *c, struct call *after, struct call *call,
                  uint64_t waiting_ms)
{
    call->queued.waiting_ms = waiting_ms;
    list_insert(&c->queue.calls, after != NULL ? &after->link : NULL,
                &call->link);
    assert(call->queued.state == CALL_WAITING &&
           (call_after(call) == NULL ||
            call_after(call)->queued.state != CALL_SENT));
    c->queue.unsent =
        c->queue.unsent == call_after(call) ? call : c->queue.unsent;
    add_memory(&c->queue, call);
}

struct call *queue_pop(struct caller *c)
{
    struct call *call = LIST_ITEM(list_pop(&c->queue.calls), struct call, link);

    queue_set_state(c, call, CALL_WAITING);
    c->queue.unsent =
        c->queue.unsent == call ? caller_first(c) : c->queue.unsent;
    remove_memory(&c->queue, call);
    return call;
}

static void replace(struct caller *c, struct call *old, struct call *call)
{
    struct queue *q = &c->queue;

    list_insert(&q->calls, &old->link, &call->link);
    list_remove(&q->calls, &old->link);
    q->unsent = q->unsent == old ? call : q->unsent;
    remove_memory(q, old);
    add_memory(q, call);
    call_free(old);
}

bool queue_refuse(struct caller *c, struct call *old, const char *error)
{
    struct call *call = call_new_refusal(error, old->drops_reply);

    assert(old->queued.state == CALL_WAITING);
    if (call == NULL) {
        return false;
    }
    call->queued.waiting_ms = old->queued.waiting_ms;
    replace(c, old, call);
    return true;
}

void queue_rewrite(struct caller *c, struct call *call)
{
    struct call *old = caller_first(c);

    assert(old->queued.state == CALL_SENT && call->queued.state == CALL_SENT);
    c->queue.sent_bytes += call->size - old->size;
    window_release(c->gateway, 0, old->size);
    window_take(c->gateway, 0, call->size);
    replace(c, old, call);
}

void queue_unfold(struct caller *c, struct list *parts)
{
    struct call *old = caller_first(c), *last = NULL;
    struct call *exec = LIST_ITEM(parts->last, struct call, link);
    const struct queue_entry entry = old->queued;

    assert(entry.state != CALL_SENT);
    list_remove(parts, &exec->link);
    exec->queued.state = entry.state;
    exec->queued.was_sent = entry.was_sent;
    exec->queued.waiting_ms = entry.waiting_ms;
    if (old->stamp.sequence != 0) {
        slots_move(c->gateway, old, exec);
    }
    replace(c, old, exec);
    while (!list_is_empty(parts)) {
        struct call *part = LIST_ITEM(list_pop(parts), struct call, link);

        part->queued.was_sent = entry.was_sent;
        queue_insert(c, last, part, entry.waiting_ms);
        last = part;
    }
}

void queue_add_part(struct caller *c, struct call *part)
{
    list_append(&c->queue.batched, &part->link);
    add_memory(&c->queue, part);
}

unsigned queue_split_batch(struct caller *c)
{
    struct call *last = NULL;
    unsigned n = 0;

    assert(caller_first(c)->role == CALL_BATCH);
    call_free(queue_pop(c));
    for (; !list_is_empty(&c->queue.batched); n++) {
        struct call *part =
            LIST_ITEM(list_pop(&c->queue.batched), struct call, link);

        remove_memory(&c->queue, part);
        queue_insert(c, last, part, part->queued.waiting_ms);
        last = part;
    }

    callers_wake(c);
    return n;
}

/* ---- the time of waiting ---- */

uint64_t queue_waited_ms(const struct caller *c)
{
    const struct call *first = caller_first(c);

    return first == NULL ? 0
                         : gateway_now_ms(c->gateway) -
                               (first->queued.waiting_ms > c->queue.progress_ms
                                    ? first->queued.waiting_ms
                                    : c->queue.progress_ms);
}

void queue_note_reply(struct caller *c)
{
    c->queue.n_lost_links = 0;
    c->queue.progress_ms = gateway_now_ms(c->gateway);
}

void queue_note_first_begins(struct caller *c)
{
    struct call *first = caller_first(c);

    if (first != NULL && first->is_blocking) {
        first->queued.first_ms = gateway_real_ms(c->gateway);
    }
}

void queue_note_lost_link(struct caller *c, uint64_t served_ms)
{
    struct queue *q = &c->queue;

    if (q->n_sent + c->attachment.n_restoring == 0) {
        return;
    }
    /* A blocked client or a slow reader does not wait for the node. */
    q->n_lost_links += q->n_sent > 0 ? !caller_first(c)->is_blocking &&
                                           buffer_size(&c->output.buffer) == 0
                                     : !list_is_empty(&q->calls);
    if (q->n_lost_links < QUEUE_LOST_LINKS_MAX && served_ms > q->progress_ms) {
        q->progress_ms = served_ms;
    }
}

void queue_delay(struct caller *c, uint64_t until_ms)
{
    c->queue.retry_ms = until_ms;
}
