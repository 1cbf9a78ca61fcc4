/* Keeps the requests and replies of all clients within memory_max.
 *
 * The reply to a write can be the only copy of a job. So such replies may
 * exceed the limit by half, and their clients are closed last. */
#include "gateway/logic/private.h"

#define REFUSAL                                                                \
    "ERR the clients of the gateway take too much memory; retry "              \
    "(limit gateway: --memory-max)"

enum {
    SMALL_BYTES = 32 * 1024, /* too little to be worth an error */
    STALL_MS = 60000, /* after this time without a change, a client has hung */
    LOG_MS = 10000
};

void memory_count(struct caller *c)
{
    struct gateway *g = c->gateway;
    struct caller_memory *m = &c->memory;
    uint64_t download = buffer_size(&c->download);
    uint64_t replies = (c->has_write_reply ? buffer_size(&c->out) : 0) +
                       (c->n_sent_writes > 0 ? download : 0);
    uint64_t size = c->call_bytes + c->settings.memory + buffer_size(&c->in) +
                    resp_memory(&c->parser) + buffer_size(&c->out) + download;

    g->stats.memory += size - m->bytes;
    g->write_reply_bytes += replies - m->write_reply_bytes;
    if (size != m->bytes) {
        m->changed_ms = g->tick_ms;
        m->cannot_shed = false;
    }
    m->bytes = size;
    m->write_reply_bytes = replies;
}

static bool has_too_many_requests(const struct gateway *g)
{
    return g->stats.memory - g->write_reply_bytes > g->options.memory_max;
}

static bool is_exceeded(const struct gateway *g)
{
    return has_too_many_requests(g) ||
           g->stats.memory > g->options.memory_max / 2 * 3;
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
    return c->n_sent_writes > 0 || c->n_in_doubt > 0 || c->is_courier;
}

static bool may_shed(const struct caller *c)
{
    return !c->memory.cannot_shed && buffer_size(&c->out) < c->memory.bytes / 2;
}

/* Clients of a higher rank are dropped first. */
enum rank { RANK_SMALL, RANK_LOSES_REPLY, RANK_LOSES_NOTHING, RANK_STALLED };

static enum rank rank_of(const struct caller *c)
{
    if (weight_of(c) < SMALL_BYTES) {
        return RANK_SMALL;
    }
    if (buffer_size(&c->out) > 0 &&
        c->gateway->tick_ms - c->memory.changed_ms >= STALL_MS) {
        return RANK_STALLED;
    }
    return (has_write_in_progress(c) || c->memory.write_reply_bytes > 0) &&
                   !may_shed(c)
               ? RANK_LOSES_REPLY
               : RANK_LOSES_NOTHING;
}

static struct caller *find_victim(struct caller *victim)
{
    LIST_FOR_EACH (struct caller, c, &victim->gateway->callers, link) {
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
    if (g->tick_ms >= g->refusal_log_ms) {
        g->refusal_log_ms = g->tick_ms + LOG_MS;
        node_io_event(&g->io.base, EVENT_WARN,
                      "request_refused limit=gateway option=--memory-max");
    }
}

/* Close a client. It keeps its replies unless they are most of its memory. An
 * error follows them if its unanswered calls have had no effect. */
static void evict(struct caller *c)
{
    bool has_effect = has_write_in_progress(c);

    c->is_evicted = c->is_finished || c->out.failed ||
                    buffer_size(&c->out) > c->memory.bytes / 2;
    count_refusal(c->gateway);
    if (c->is_evicted) {
        returns_discard(c, false);
    }
    caller_finish(c, "memory");
    caller_drop_input(c);
    if (c->is_evicted) {
        buffer_close(&c->out);
    } else if (!has_effect) {
        caller_write(c, bytes_of("-" REFUSAL "\r\n"));
    }
}

void memory_enforce(struct caller *c)
{
    struct gateway *g = c->gateway;

    if (c->in.failed || c->out.failed || c->upload.failed) {
        evict(c);
    }
    for (memory_count(c); is_exceeded(g); memory_count(c)) {
        c = find_victim(c);
        if (!may_shed(c) || rank_of(c) == RANK_STALLED) {
            evict(c);
        } else if (shed_request(c, REFUSAL)) {
            count_refusal(g);
        } else {
            c->memory.cannot_shed = true;
        }
    }
}
