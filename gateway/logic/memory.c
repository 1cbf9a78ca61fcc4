/* Keeps the memory of the gateway's clients within --memory-max.
 *
 * A confirmation is the reply to SUBSCRIBE or UNSUBSCRIBE. To shed is to free
 * memory of a client without closing it. */
#include "gateway/logic/memory.h"

#include "gateway/logic/state.h"
#include "node/command/channels.h"
#include "util/memory.h"
#include "util/number.h"

#define REFUSAL                                                                \
    "ERR the clients of the gateway take too much memory; retry "              \
    "(limit gateway: --memory-max)"

enum {
    SMALL_BYTES = 32 * 1024,    /* too little to be worth an error */
    SHED_BYTES_MIN = 16 * 1024, /* of a request that is refused */
    PAGE_SHARE = 64,            /* see input_bytes */
    TRAFFIC_SHARE = 8 /* requests and replies keep an eighth of the limit */
};

/* A large buffer also holds the rest of its last large page. That counts only
 * up to a small part of the limit, so that a single request can nearly fill it.
 */
static uint64_t input_bytes(const struct caller *c)
{
    const struct buffer *b = &c->input.buffer;
    uint64_t rest = b->capacity >= MEMORY_LARGE_BYTES
                        ? (0 - b->end) % MEMORY_LARGE_BYTES
                        : 0;

    return buffer_size(b) + resp_memory(&c->input.parser) +
           number_min(rest, c->gateway->options.memory_max / PAGE_SHARE);
}

/* The memory of the requests that change subscriptions. */
static uint64_t pubsub_request_bytes(const struct caller *c)
{
    return c->queue.pubsub_bytes +
           (call_is_about_subscriptions(input_command(c)) ? input_bytes(c) : 0);
}

/* The memory of their replies, also of those that follow a failover. */
static uint64_t confirmation_bytes(const struct caller *c)
{
    bool is_confirming =
        c->attachment.n_restoring > 0 ||
        (c->queue.n_sent > 0 && caller_first(c)->changes_subscriptions);

    return output_confirmation_bytes(c) +
           (is_confirming ? buffer_size(&c->pieces.download) : 0);
}

void memory_count(struct caller *c)
{
    struct gateway *g = c->gateway;
    struct memory_share *m = &c->memory;
    /* The received part of a large reply (pieces.h). */
    uint64_t download = buffer_size(&c->pieces.download);
    uint64_t unsent = buffer_size(&c->output.buffer);
    uint64_t live = c->settings.subscription_bytes + c->queue.reserved;
    uint64_t confirmations =
        live + m->subscription_bytes > 0 ? confirmation_bytes(c) : 0;
    uint64_t subscriptions = number_max(
        live, number_min(m->subscription_bytes, live + confirmations));
    uint64_t output =
        unsent + download - number_min(confirmations, subscriptions);
    uint64_t requests =
        caller_call_bytes(c) + input_bytes(c) -
        (live > 0 ? number_min(pubsub_request_bytes(c), live) : 0);
    uint64_t replies =
        number_min(output, (c->output.has_write_reply ? unsent : 0) +
                               (c->queue.n_sent_writes > 0 ? download : 0));
    uint64_t size = c->settings.memory - c->settings.subscription_bytes +
                    subscriptions + requests + output;

    g->memory.bytes += size - m->bytes;
    g->memory.write_reply_bytes += replies - m->write_reply_bytes;
    g->memory.subscription_bytes += subscriptions - m->subscription_bytes;
    if (size != m->bytes) {
        m->changed_ms = g->ticker.tick_ms;
        m->cannot_shed = false;
    }
    m->bytes = size;
    m->write_reply_bytes = replies;
    m->subscription_bytes = subscriptions;
}

/* The total, without the subscriptions that take the share of other traffic. */
static uint64_t counted_bytes(const struct gateway *g)
{
    uint64_t max = g->options.memory_max;

    return g->memory.bytes - number_excess(g->memory.subscription_bytes,
                                           max - max / TRAFFIC_SHARE);
}

static bool has_too_many_requests(const struct gateway *g)
{
    return counted_bytes(g) - g->memory.write_reply_bytes >
           g->options.memory_max;
}

static bool is_exceeded(const struct gateway *g)
{
    return has_too_many_requests(g) ||
           counted_bytes(g) > g->options.memory_max / 2 * 3;
}

/* The bytes of a client that are to blame for the exceeded limit. */
static uint64_t weight_of(const struct caller *c)
{
    return c->memory.bytes - c->memory.subscription_bytes -
           (has_too_many_requests(c->gateway) ? c->memory.write_reply_bytes
                                              : 0);
}

static bool has_write_in_progress(const struct caller *c)
{
    return c->queue.n_sent_writes > 0 || c->queue.n_in_doubt > 0 ||
           c->is_push_back_client;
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
    if (weight_of(c) + c->memory.subscription_bytes >= SMALL_BYTES &&
        buffer_size(&c->output.buffer) > 0 &&
        c->gateway->ticker.tick_ms - c->memory.changed_ms >= STALL_MS) {
        return RANK_STALLED;
    }
    if (weight_of(c) < SMALL_BYTES) {
        return RANK_SMALL;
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

/* Whether a request of this size can free more than it takes. */
static bool frees_memory(const struct caller *c, const struct command *command,
                         uint64_t size)
{
    return call_is_about_subscriptions(command) &&
           !channels_subscribes(command) &&
           size <= c->memory.subscription_bytes;
}

/* Refuse the newest large call that no node has seen. */
static bool refuse_unsent(struct caller *c)
{
    struct call *old = LIST_ITEM(c->queue.calls.last, struct call, link);

    while (old != NULL && !old->queued.was_sent &&
           (old->size < SHED_BYTES_MIN ||
            frees_memory(c, old->command, old->size) ||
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
    bool has_input =
        input >= SHED_BYTES_MIN && !frees_memory(c, input_command(c), input);

    callers_wake(c);
    return (c->settings.memory >= SHED_BYTES_MIN &&
            settings_trim(&c->settings)) ||
           ((!has_input || input < caller_call_bytes(c)) && refuse_unsent(c)) ||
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

/* ---- new subscriptions ---- */

/* False: the bytes do not fit, and nothing is reserved. */
static bool try_reserve(struct caller *c, struct call *call, uint64_t bytes)
{
    const struct gateway *g = c->gateway;
    uint64_t request, added;

    /* The call's own memory is freed when its subscriptions begin. */
    memory_count(c);
    request = number_excess(pubsub_request_bytes(c),
                            c->settings.subscription_bytes + c->queue.reserved);
    added = bytes - number_min(bytes, request);
    if (bytes > 0 &&
        (g->memory.bytes + added - g->memory.write_reply_bytes >
             g->options.memory_max ||
         g->memory.bytes + added > g->options.memory_max / 2 * 3)) {
        return false;
    }
    queue_reserve(c, call, bytes);
    memory_count(c);
    return true;
}

/* False: no other client has stalled. */
static bool evict_stalled(struct caller *c)
{
    struct caller *victim = find_victim(c);

    if (victim == c || rank_of(victim) != RANK_STALLED) {
        return false;
    }
    evict(victim);
    memory_count(victim);
    return true;
}

/* Whether an earlier call changes the state of the connection, and so may still
 * end subscriptions, as RESET does too. */
static bool follows_setting(const struct caller *c, const struct call *call)
{
    const struct call *at = caller_first(c);

    while (at != call && !at->is_setting) {
        at = call_after(at);
    }
    return at != call;
}

bool memory_reserve(struct caller *c, struct call *call)
{
    uint64_t bytes;

    if (!call->changes_subscriptions || !channels_subscribes(call->command) ||
        call->role != CALL_PLAIN || call->queued.reserved > 0) {
        return true;
    }
    if (follows_setting(c, call)) {
        return try_reserve(c, call, settings_subscribe_bytes(NULL, call));
    }
    bytes = settings_subscribe_bytes(&c->settings, call);
    while (!try_reserve(c, call, bytes)) {
        if (!evict_stalled(c)) {
            count_refusal(c->gateway);
            if (!queue_refuse(c, call, REFUSAL)) {
                ending_finish(c, "memory");
            }
            return false;
        }
    }
    return true;
}
