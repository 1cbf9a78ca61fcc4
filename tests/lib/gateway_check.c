#include "tests/lib/gateway_check.h"

#include <assert.h>

#include "gateway/logic/state.h"

/* Over all callers. */
struct sums {
    uint64_t n_clients, n_push_back_clients, n_dirty, n_attached, n_uploads,
        n_waiting;
    uint64_t n_sent, sent_bytes, n_restoring, n_slots, n_unrepeatable;
    uint64_t memory, write_reply_bytes, subscription_bytes;
    bool has_downloader;
};

static uint64_t length(const struct list *list)
{
    uint64_t n = 0;

    for (const struct list_link *at = list->first; at != NULL; at = at->next) {
        n++;
    }
    return n;
}

/* queue.h and gather.h */
static void check_counts(const struct caller *c)
{
    const struct queue *q = &c->queue;
    const struct call *first = caller_first(c);
    struct queue sum = {0};
    uint64_t n_nonblocking = 0;

    LIST_FOR_EACH (struct call, call, &q->calls, link) {
        assert(call == first ||
               (call->role != CALL_BATCH && call->n_folded == 0));
        sum.bytes += call_memory(call);
        sum.pubsub_bytes += call->changes_subscriptions ? call_memory(call) : 0;
        sum.reserved += call->queued.reserved;
        sum.n_in_doubt += call->queued.state == CALL_IN_DOUBT;
        if (call->queued.state != CALL_SENT) {
            sum.unsent = sum.unsent != NULL ? sum.unsent : call;
            continue;
        }
        assert(sum.unsent == NULL);
        sum.n_sent++;
        sum.n_sent_writes += call->is_write;
        sum.n_sent_stamps += call->stamp.sequence != 0;
        sum.n_holding += call->holds_writes && !call_is_passed(call);
        sum.sent_bytes += call->size;
        n_nonblocking += !call->is_blocking;
    }
    LIST_FOR_EACH (struct call, part, &q->batched, link) {
        assert(part->queued.state == CALL_WAITING && part->stamp.sequence == 0);
        sum.bytes += call_memory(part);
    }
    assert(list_is_empty(&q->batched) ==
           (first == NULL || first->role != CALL_BATCH));
    assert(q->bytes == sum.bytes && q->unsent == sum.unsent);
    assert(q->pubsub_bytes == sum.pubsub_bytes && q->reserved == sum.reserved);
    assert(q->n_sent == sum.n_sent && q->sent_bytes == sum.sent_bytes);
    assert(q->n_sent_writes == sum.n_sent_writes &&
           q->n_holding == sum.n_holding);
    assert(q->n_in_doubt == sum.n_in_doubt &&
           q->n_sent_stamps == sum.n_sent_stamps);
    assert(c->gather.n_nonblocking == n_nonblocking);
}

/* dispatch.h: recovery.c can answer each call before a write on the link,
 * without repeating it. */
static void check_order(const struct caller *c)
{
    bool is_recoverable = true;
    uint64_t sequence = 0;

    for (const struct call *call = caller_first(c); call != c->queue.unsent;
         call = call_after(call)) {
        if (call->stamp.sequence != 0) {
            assert(is_recoverable);
            assert(call->stamp.session == c->queue.session &&
                   call->stamp.sequence > sequence);
            sequence = call->stamp.sequence;
        }
        is_recoverable &= call_is_passed(call) ||
                          (!call->holds_writes &&
                           (call->is_write || call->role == CALL_MULTI ||
                            call->role == CALL_QUEUED || call->sets_caching));
        assert(!call->is_blocking || call_after(call) == c->queue.unsent);
        assert(call->role != CALL_BATCH || c->queue.n_sent == 1);
    }
}

/* slots.h; returns the number of the client's slots. */
static uint64_t check_stamps(const struct caller *c)
{
    const struct slots *s = &c->gateway->slots;
    uint64_t n = 0;

    LIST_FOR_EACH (struct call, call, &c->queue.calls, link) {
        assert(buffer_size(&call->stamp.stored) == 0 ||
               call->queued.state == CALL_IN_DOUBT);
        if (call->stamp.sequence != 0) {
            assert((call->is_write || call->may_be_passed) &&
                   call->queued.state != CALL_WAITING);
            assert(s->calls[call->stamp.slot] == call &&
                   call->stamp.sequence <= s->last_sequence);
            assert(call->queued.state == CALL_SENT || c->queue.n_sent == 0);
            n++;
        } else {
            assert(call->queued.state != CALL_IN_DOUBT ||
                   call->is_unrepeatable);
        }
    }
    return n;
}

/* attachment.h and pieces.h */
static void check_attachment(const struct caller *c)
{
    const struct attachment *a = &c->attachment;

    assert(c->queue.n_sent == 0 || caller_is_attached(c));
    assert(a->n_restoring > 0 || a->restoring_bytes == 0);
    if (a->stage == CALLER_DETACHED) {
        assert(a->n_restoring == 0 && a->n_unreported == 0);
        assert(buffer_size(&c->pieces.upload) +
                   buffer_size(&c->pieces.download) + c->pieces.n_unconfirmed ==
               0);
    } else {
        assert(c->gateway->choice.active != NULL);
        assert(attachment_find(c->gateway, a->by_id.hash) == c);
    }
}

/* ending.h and returns.h */
static void check_ending(const struct caller *c)
{
    if (c->ending.gateway == ENDING_SERVING) {
        assert(c->ending.client == CLIENT_OPEN && !c->is_push_back_client);
    }
    if (caller_has_ended(c)) {
        assert(caller_first(c) == NULL && c->cached == NULL);
        assert(c->attachment.stage == CALLER_DETACHED);
    }
    if (c->ending.gateway == ENDING_EVICTED) {
        assert(buffer_size(&c->output.buffer) == 0 && c->returns.bytes == 0);
    }
    /* Else nothing would ever ask for the stored reply of its pop. */
    if (c->is_push_back_client && c->queue.n_in_doubt > 0) {
        assert(c->gateway->returns.awaits_stored_replies ||
               !c->gateway->lease.is_current);
    }
    assert(list_is_empty(&c->returns.taken) == (c->returns.bytes == 0));
}

static void check_caller(const struct caller *c, struct sums *sum)
{
    check_counts(c);
    check_order(c);
    check_attachment(c);
    check_ending(c);
    assert(!c->is_push_back_client || sum->n_clients == 0);
    sum->n_clients += !c->is_push_back_client;
    sum->n_push_back_clients += c->is_push_back_client;
    sum->n_dirty += c->entry.is_dirty;
    sum->n_attached += c->attachment.stage != CALLER_DETACHED;
    sum->n_uploads += buffer_size(&c->pieces.upload) > 0;
    sum->n_waiting += c->gather.n_nonblocking > 0;
    sum->n_sent += c->queue.n_sent + c->attachment.n_restoring;
    sum->sent_bytes += c->queue.sent_bytes + c->attachment.restoring_bytes;
    sum->n_restoring += c->attachment.n_restoring;
    for (const struct call *call = caller_first(c); call != c->queue.unsent;
         call = call_after(call)) {
        sum->n_unrepeatable += call->is_unrepeatable;
    }
    sum->n_slots += check_stamps(c);
    sum->memory += c->memory.bytes;
    sum->write_reply_bytes += c->memory.write_reply_bytes;
    sum->subscription_bytes += c->memory.subscription_bytes;
    sum->has_downloader |= c->gateway->pieces.downloader == c;
}

static void check_free_slots(const struct slots *s, uint64_t n_taken)
{
    uint8_t seen[STAMP_SLOTS / 8] = {0};

    assert(n_taken + s->n_free == s->n_used);
    for (unsigned i = 0; i < s->n_free; i++) {
        unsigned slot = s->free[i];

        assert(slot < s->n_used && s->calls[slot] == NULL);
        assert(!stamp_bit_is_set((struct bytes){seen, sizeof seen}, slot));
        seen[slot / 8] |= (uint8_t)(1U << slot % 8);
    }
}

/* nodes.h, choice.h and lease.h */
static void check_links(const struct gateway *g)
{
    for (const struct node *node = g->nodes;
         node < g->nodes + GATEWAY_NODES_MAX; node++) {
        assert(node->state != NODE_DOWN
                   ? node->has_socket
                   : node->flags == 0 && node->frames.n_frames == 0);
    }
    assert(!g->lease.is_current || (g->lease.session != 0 && g->lease.is_open));
    if (g->choice.active == NULL) {
        assert(!g->lease.is_current && g->lease.change == 0 &&
               g->pieces.sent_bytes == 0);
    } else {
        assert(g->choice.active->state == NODE_UP);
    }
}

static void check(const struct gateway *g)
{
    struct sums sum = {0};

    LIST_FOR_EACH (struct caller, c, &g->callers.all, entry.link) {
        check_caller(c, &sum);
    }
    assert(g->stats.n_clients == sum.n_clients &&
           g->stats.n_returning == sum.n_push_back_clients);
    assert(length(&g->callers.dirty) == sum.n_dirty);
    assert(g->attachments.by_id.n == sum.n_attached &&
           g->attachments.n_restoring == sum.n_restoring);
    assert(g->window.n_sent == sum.n_sent &&
           g->window.sent_bytes == sum.sent_bytes);
    assert(g->window.n_unrepeatable == sum.n_unrepeatable);
    assert(g->gather.n_waiting == sum.n_waiting);
    assert(length(&g->pieces.uploads) == sum.n_uploads &&
           (g->pieces.downloader != NULL) == sum.has_downloader);
    assert(g->memory.bytes == sum.memory &&
           g->memory.write_reply_bytes == sum.write_reply_bytes);
    assert(g->memory.subscription_bytes == sum.subscription_bytes &&
           sum.subscription_bytes <= g->options.memory_max);
    check_free_slots(&g->slots, sum.n_slots);
    check_links(g);
}

void gateway_check_flush(struct gateway *g)
{
    check(g);
    gateway_flush(g);
    check(g);
}
