#include "gateway/logic/memory.h"

#include "gateway/logic/state.h"
#include "util/number.h"

#define REFUSAL                                                                \
    "ERR the clients of the gateway take too much memory; retry "              \
    "(limit gateway: --memory-max)"

enum {
    SMALL_BYTES = 32 * 1024,   /* too little to be worth an error */
    SHED_BYTES_MIN = 16 * 1024 /* of a request that is refused */
};

/* The bytes of confirmations that do not count; see memory.h. */
static uint64_t repeated_bytes(const struct caller *c, uint64_t download)
{
    bool is_confirming = download > 0 && c->queue.n_sent > 0 &&
                         call_changes_subscriptions(caller_first(c));

    return number_min(
        output_confirmation_bytes(c) + (is_confirming ? download : 0),
        c->settings.memory + (is_confirming ? caller_first(c)->size : 0));
}

void memory_count(struct caller *c)
{
    struct gateway *g = c->gateway;
    struct memory_share *m = &c->memory;
    uint64_t download = buffer_size(&c->pieces.download);
    uint64_t unsent = buffer_size(&c->output.buffer);
    uint64_t output = unsent + download - repeated_bytes(c, download);
    uint64_t replies =
        number_min(output, (c->output.has_write_reply ? unsent : 0) +
                               (c->queue.n_sent_writes > 0 ? download : 0));
    uint64_t size = caller_call_bytes(c) + c->settings.memory +
                    buffer_size(&c->input.buffer) +
                    resp_memory(&c->input.parser) + output;

    g->memory.bytes += size - m->bytes;
    g->memory.write_reply_bytes += replies - m->write_reply_bytes;
    if (size != m->bytes) {
        m->changed_ms = g->ticker.tick_ms;
        m->cannot_shed = false;
    }
    m->bytes = size;
    m->write_reply_bytes = replies;
}

static bool has_too_many_requests(const struct gateway *g)
{
    return g->memory.bytes - g->memory.write_reply_bytes >
           g->options.memory_max;
}

static bool is_exceeded(const struct gateway *g)
{
    return has_too_many_requests(g) ||
           g->memory.bytes > g->options.memory_max / 2 * 3;
}

/* The bytes of a client that count toward the exceeded limit. */
static uint64_t weight_of(const struct caller *c)
{
    return c->memory.bytes - (has_too_many_requests(c->gateway)
                                  ? c->memory.write_reply_bytes
                                  : 0);
}

static bool has_write_in_progress(const struct caller *c)
{
    return c->queue.n_sent_writes > 0 || c->queue.n_in_doubt > 0 ||
           c->is_courier;
}

static bool may_shed(const struct caller *c)
{
    return !c->memory.cannot_shed &&
           buffer_size(&c->output.buffer) < c->memory.bytes / 2;
}

/* Clients of a higher rank are dropped first. */
enum rank { RANK_SMALL, RANK_LOSES_REPLY, RANK_LOSES_NOTHING, RANK_STALLED };

static enum rank rank_of(const struct caller *c)
{
    if (weight_of(c) < SMALL_BYTES) {
        return RANK_SMALL;
    }
    if (buffer_size(&c->output.buffer) > 0 &&
        c->gateway->ticker.tick_ms - c->memory.changed_ms >= STALL_MS) {
        return RANK_STALLED;
    }
    return (has_write_in_progress(c) || c->memory.write_reply_bytes > 0) &&
                   !may_shed(c)
               ? RANK_LOSES_REPLY
               : RANK_LOSES_NOTHING;
}

static struct caller *find_victim(struct caller *victim)
{
    LIST_FOR_EACH (struct caller, c, &victim->gateway->callers.all,
                   entry.link) {
        if (rank_of(c) != rank_of(victim) ? rank_of(c) > rank_of(victim)
                                          : weight_of(c) > weight_of(victim)) {
            victim = c;
        }
    }
    return victim;
}

static void count_refusal(struct gateway *g)
{
    g->stats.n_memory_refusals++;
    if (g->ticker.tick_ms >= g->memory.log_ms) {
        g->memory.log_ms = g->ticker.tick_ms + REFUSAL_LOG_MS;
        node_io_event(&g->io.base, EVENT_WARN,
                      "request_refused limit=gateway option=--memory-max");
    }
}

/* Close a client. It keeps its replies unless they are most of its memory. An
 * error follows them if its unanswered calls have had no effect. */
static void evict(struct caller *c)
{
    bool has_effect = has_write_in_progress(c);

    count_refusal(c->gateway);
    if (caller_has_ended(c) || c->output.buffer.failed ||
        buffer_size(&c->output.buffer) > c->memory.bytes / 2) {
        ending_evict(c, "memory", false);
    } else {
        ending_finish(c, "memory");
        if (!has_effect) {
            output_write(c, bytes_of("-" REFUSAL "\r\n"));
        }
    }
    input_drop(c);
}

/* Refuse the newest large call that no node has seen. */
static bool refuse_unsent(struct caller *c)
{
    struct call *old = LIST_ITEM(c->queue.calls.last, struct call, link);

    while (old != NULL && !old->queued.was_sent &&
           (old->size < SHED_BYTES_MIN ||
            (old->role != CALL_PLAIN && old->role != CALL_QUEUED))) {
        old = LIST_ITEM(old->link.previous, struct call, link);
    }
    return old != NULL && !old->queued.was_sent &&
           queue_refuse(c, old, REFUSAL);
}

/* Free the copy of an open transaction, or refuse one large request. False: the
 * client has neither. */
static bool shed(struct caller *c)
{
    uint64_t input = buffer_size(&c->input.buffer);
    bool has_input = input >= SHED_BYTES_MIN;

    callers_wake(c);
    return (c->settings.memory >= SHED_BYTES_MIN &&
            settings_trim(&c->settings)) ||
           (input < caller_call_bytes(c) && refuse_unsent(c)) ||
           (has_input && input_refuse(c, REFUSAL));
}

void memory_enforce(struct caller *c)
{
    struct gateway *g = c->gateway;

    if (c->input.buffer.failed || c->output.buffer.failed ||
        c->pieces.upload.failed) {
        evict(c);
    }
    for (memory_count(c); is_exceeded(g); memory_count(c)) {
        c = find_victim(c);
        if (!may_shed(c) || rank_of(c) == RANK_STALLED) {
            evict(c);
        } else if (shed(c)) {
            count_refusal(g);
        } else {
            c->memory.cannot_shed = true;
        }
    }
}
