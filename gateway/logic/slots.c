/* Assigns slots to writes. */
#include "gateway/logic/slots.h"

#include <assert.h>

#include "gateway/logic/state.h"

bool slots_take(struct gateway *g, struct call *call, bool is_pipelined)
{
    struct slots *s = &g->slots;

    assert(g->lease.is_current && g->lease.session != 0 &&
           call->stamp.sequence == 0);
    /* A node sends no replies for a client that has much unread output, so its
     * writes stay unanswered. Pipelines may therefore use only half of the
     * slots, and the others serve one write of each client. */
    if (is_pipelined && s->n_used - s->n_free >= STAMP_SLOTS / 2) {
        return false;
    }
    if (s->n_free == 0 && s->n_used == STAMP_SLOTS) {
        s->has_waiter = true;
        return false;
    }
    call->stamp.slot =
        s->n_free > 0 ? s->free[--s->n_free] : (uint16_t)s->n_used++;
    call->stamp.session = g->lease.session;
    call->stamp.sequence = ++s->last_sequence;
    assert(s->calls[call->stamp.slot] == NULL);
    s->calls[call->stamp.slot] = call;
    return true;
}

/* A new write may take the slot at once, even if the old write may still run.
 * The old one cannot overwrite the new reply: either it precedes the new write
 * in the log, or its epoch has ended. */
void slots_release(struct gateway *g, struct call *call)
{
    struct slots *s = &g->slots;

    if (call->stamp.stored.capacity > 0 || call->stamp.stored.failed) {
        buffer_close(&call->stamp.stored);
    }
    if (call->stamp.sequence == 0) {
        return;
    }
    assert(s->calls[call->stamp.slot] == call && s->n_free < s->n_used);
    call->stamp.sequence = 0;
    call->stamp.has_undeclared_keys = false;
    s->calls[call->stamp.slot] = NULL;
    s->free[s->n_free++] = call->stamp.slot;
    if (s->has_waiter) {
        s->has_waiter = false;
        callers_wake_all(g);
    }
}

void slots_move(struct gateway *g, struct call *from, struct call *to)
{
    assert(from->stamp.sequence != 0 &&
           g->slots.calls[from->stamp.slot] == from);
    to->stamp.session = from->stamp.session;
    to->stamp.sequence = from->stamp.sequence;
    to->stamp.slot = from->stamp.slot;
    to->stamp.has_undeclared_keys = from->stamp.has_undeclared_keys;
    to->stamp.stored = slots_take_stored(from);
    from->stamp.sequence = 0;
    g->slots.calls[to->stamp.slot] = to;
}

void slots_store(struct gateway *g, const struct link_head *head,
                 struct bytes reply)
{
    uint64_t slot = head->client;
    struct call *call = slot < STAMP_SLOTS ? g->slots.calls[slot] : NULL;

    /* Only a call in doubt needs the stored one. */
    if (call != NULL && call->queued.state == CALL_IN_DOUBT &&
        call->stamp.sequence == head->number) {
        call->stamp.has_undeclared_keys = (head->flags & LINK_UNDECLARED) != 0;
        buffer_clear(&call->stamp.stored);
        buffer_append(&call->stamp.stored, reply.data, reply.size);
    }
}

struct buffer slots_take_stored(struct call *call)
{
    struct buffer reply = call->stamp.stored;

    buffer_init(&call->stamp.stored);
    return reply;
}

void slots_count_large(struct gateway *g, uint64_t bytes)
{
    g->slots.large_bytes += bytes;
}

size_t slots_list_used(struct gateway *g, uint8_t bits[STAMP_SLOTS / 8])
{
    struct slots *s = &g->slots;

    s->large_bytes = 0;
    memset(bits, 0, STAMP_SLOTS / 8);
    for (unsigned slot = 0; slot < s->n_used; slot++) {
        bits[slot / 8] |= (uint8_t)((s->calls[slot] != NULL) << slot % 8);
    }
    return (s->n_used + 7) / 8;
}
