/* Keeps the requests and replies of all clients within memory_max.
 *
 * A reply can be the only copy of a job. So large replies have a separate
 * allowance, and the node delays them while half of it is used; see LINK_OPEN.
 * Above the limit, requests that have had no effect are dropped first. */
#include "gateway/logic/private.h"

#include "util/number.h"

#define REFUSAL                                                                \
    "ERR the requests in the gateway take too much memory; retry "             \
    "(limit gateway: --memory-max)"

enum {
    /* Small replies never fill the output of a client beyond this size. */
    SMALL_OUTPUT_BYTES = 3 * LINK_WINDOW_BYTES,
    /* Dropping less than this is not worth the error of a client. */
    DROP_BYTES_MIN = 1024 * 1024,
    WRITE_STALL_MS = 60000,
    LOG_MS = 10000
};

uint64_t memory_window(const struct gateway *g)
{
    return g->options.memory_max / 2;
}

void memory_count(struct caller *c)
{
    struct gateway *g = c->gateway;
    struct caller_memory *m = &c->memory;
    uint64_t large = number_excess(buffer_size(&c->out), SMALL_OUTPUT_BYTES);
    uint64_t size = c->call_bytes + c->settings.memory + buffer_size(&c->in) +
                    resp_memory(&c->parser) + buffer_size(&c->out);

    g->stats.memory += size - m->bytes;
    g->large_reply_bytes += large - m->large_reply_bytes;
    m->changed_ms = size != m->bytes ? g->tick_ms : m->changed_ms;
    m->bytes = size;
    m->large_reply_bytes = large;
}

/* One reply may exceed the window. Replies of earlier links and of finished
 * clients are outside of it. */
static bool has_too_many_replies(const struct gateway *g)
{
    return g->large_reply_bytes > g->options.memory_max + g->request_max;
}

static bool has_write_at_stake(const struct caller *c)
{
    return c->n_sent_writes > 0 || c->n_in_doubt > 0 ||
           (c->has_write_reply && buffer_size(&c->out) > 0);
}

/* The bytes of a client that count toward the exceeded limit. */
static uint64_t excess_bytes(const struct caller *c)
{
    return has_too_many_replies(c->gateway)
               ? c->memory.large_reply_bytes
               : c->memory.bytes - c->memory.large_reply_bytes;
}

static bool has_mostly_input(const struct caller *c)
{
    return buffer_size(&c->in) + resp_memory(&c->parser) >
               excess_bytes(c) / 2 &&
           !has_too_many_replies(c->gateway);
}

static bool is_cheap_to_drop(const struct caller *c)
{
    return excess_bytes(c) >= DROP_BYTES_MIN &&
           (has_mostly_input(c) || !has_write_at_stake(c));
}

static struct caller *find_victim(struct caller *victim)
{
    LIST_FOR_EACH (struct caller, c, &victim->gateway->callers, link) {
        if (is_cheap_to_drop(c) != is_cheap_to_drop(victim)
                ? is_cheap_to_drop(c)
                : excess_bytes(c) > excess_bytes(victim)) {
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

/* Close a client, with an error if its unanswered calls have had no effect. */
static void evict(struct caller *c)
{
    bool gets_error = buffer_size(&c->out) == 0 && !c->out.failed &&
                      !c->is_finished && !has_write_at_stake(c);

    caller_finish(c, "memory");
    caller_drop_buffers(c);
    c->is_evicted = !gets_error;
    if (gets_error) {
        buffer_printf(&c->out, "-" REFUSAL "\r\n");
    }
    memory_count(c);
}

void memory_enforce(struct caller *c)
{
    struct gateway *g = c->gateway;

    if (c->in.failed || c->out.failed) {
        count_refusal(g);
        evict(c);
    }
    memory_count(c);
    while (g->stats.memory - g->large_reply_bytes > g->options.memory_max ||
           has_too_many_replies(g)) {
        c = find_victim(c);
        count_refusal(g);
        if (!has_mostly_input(c) || !caller_refuse_input(c, REFUSAL)) {
            evict(c);
        }
    }
}

/* While a client reads a reply, all of that reply stays in memory. */
static uint64_t held_bytes(const struct caller *c)
{
    uint64_t unread = link_large_unread(c->n_unreported);

    return unread > c->memory.bytes ? unread : c->memory.bytes;
}

static bool has_stalled(const struct caller *c)
{
    const struct gateway *g = c->gateway;
    uint64_t ms = g->tick_ms - c->memory.changed_ms;

    return buffer_size(&c->out) > 0 && held_bytes(c) > LINK_WINDOW_BYTES &&
           ms >= g->options.wait_ms &&
           (ms >= WRITE_STALL_MS || !has_write_at_stake(c));
}

void memory_close_stalled(struct gateway *g)
{
    uint64_t held = 0;

    LIST_FOR_EACH (struct caller, c, &g->callers, link) {
        held += held_bytes(c);
    }
    LIST_FOR_EACH (struct caller, c, &g->callers, link) {
        if (held >= memory_window(g) && has_stalled(c)) {
            held -= held_bytes(c);
            count_refusal(g);
            evict(c);
        }
    }
}
