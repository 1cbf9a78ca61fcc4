/* Creates, stops and frees the gateway, and runs its flush and its timer. */
#include "gateway/logic/gateway.h"

#include <assert.h>
#include <stdlib.h>

#include "gateway/logic/dispatch.h"
#include "gateway/logic/recovery.h"
#include "gateway/logic/state.h"

struct gateway *gateway_new(const struct gateway_options *options,
                            const struct gateway_io *io)
{
    struct gateway *g = malloc(sizeof *g);
    struct gateway_options used = *options;

    used.wait_ms = used.wait_ms != 0 ? used.wait_ms : WAIT_DEFAULT_MS;
    if (g != NULL) {
        *g = (struct gateway){.options = used,
                              .closes_overdue = options->wait_ms == 0,
                              .io = *io};
        ticker_init(g);
        clusters_init(g);
        choice_init(g);
    }
    return g;
}

void gateway_free(struct gateway *g)
{
    assert(g->stats.n_clients == 0);
    while (!list_is_empty(&g->callers.all)) {
        caller_close(
            LIST_ITEM(g->callers.all.first, struct caller, entry.link));
    }
    nodes_free(g);
    returns_log(g);
    lease_link_lost(g);
    free(g);
}

static void flush_links(struct gateway *g)
{
    lease_flush(g);
    for (struct node *node = g->nodes; node < g->nodes + g->nodes_total.n_used;
         node++) {
        if (node->frames.out.failed) {
            choice_drop(g, node, "out of memory");
        }
        if (node->address[0] != '\0' || node->has_socket) {
            nodes_flush(g, node);
        }
    }
}

static void serve(struct caller *c)
{
    if (!c->is_push_back_client) {
        c->gateway->io.serve(c->ctx);
    } else if (caller_has_ended(c)) {
        caller_close(c);
    } else {
        caller_break(c);
        caller_consumed(c);
    }
}

static void write_together(struct gateway *g)
{
    void *clients[GATEWAY_WRITES_MAX];
    unsigned n = 0;

    LIST_FOR_EACH (struct caller, c, &g->callers.dirty, entry.dirty_link) {
        if (!c->is_push_back_client && buffer_size(&c->output.buffer) > 0) {
            clients[n++] = c->ctx;
        }
        if (n == GATEWAY_WRITES_MAX ||
            (n > 1 && c->entry.dirty_link.next == NULL)) {
            g->io.write(clients, n);
            n = 0;
        }
    }
}

/* Send the requests before the replies, so that the nodes work in the meantime.
 * A client stays in g->callers.dirty until it is served, so none is added
 * twice. */
static void flush_once(struct gateway *g)
{
    callers_collect(g);
    LIST_FOR_EACH (struct caller, c, &g->callers.dirty, entry.dirty_link) {
        dispatch_run(c);
        memory_enforce(c);
        callers_count_busy(c);
    }
    failover_end_if_due(g);
    pieces_flush(g);
    flush_links(g);
    if (g->io.write != NULL) {
        write_together(g);
    }
    for (struct caller *c; (c = callers_pop_dirty(g)) != NULL;) {
        serve(c);
    }
}

/* Many gateways that all tick during a failover can starve the nodes. So skip
 * the ticks that have no work, except right after a client's traffic: ending.c
 * counts those to distinguish a client that closes right after its last request
 * from one that has timed out. */
static void skip_ticks(struct gateway *g)
{
    if (g->ending.is_stopping) {
        return;
    }
    if (choice_is_idle(g)) {
        ticker_sleep(g, choice_deadline_ms(g));
    } else if (g->failover.resume_ms == 0 &&
               g->ticker.n_ticks >=
                   g->ending.heard_tick + SHORT_PATIENCE_MS / TICK_MS) {
        ticker_skip(g, choice_deadline_ms(g));
    }
}

void gateway_flush(struct gateway *g)
{
    ticker_sleep(g, 0);
    do {
        flush_once(g);
        flush_links(g);
    } while (g->callers.wakes_all || !list_is_empty(&g->callers.dirty));
    skip_ticks(g);
}

static void check_caller(struct caller *c)
{
    if (c->queue.retry_ms != 0 &&
        c->gateway->ticker.tick_ms >= c->queue.retry_ms) {
        queue_delay(c, 0);
        callers_wake(c);
    }
    if (ending_has_abandoned_writes(c)) {
        choice_leave_unready(c->gateway);
    }
    if (c->ending.is_paused && caller_wants_input(c) &&
        buffer_size(&c->output.buffer) == 0) {
        callers_wake(c);
    }
    recovery_answer(c);
    ending_check_time(c);
    callers_count_busy(c);
}

void gateway_timer(struct gateway *g)
{
    bool checks_callers = ticker_advance(g);

    choice_timer(g);
    if (checks_callers) {
        returns_log(g);
        LIST_FOR_EACH (struct caller, c, &g->callers.all, entry.link) {
            check_caller(c);
        }
    }
}

void gateway_stop(struct gateway *g)
{
    ending_drain_all(g);
}

bool gateway_has_stopped(const struct gateway *g)
{
    const struct node *node = gateway_serving(g);

    return g->ending.is_stopping && list_is_empty(&g->callers.all) &&
           (g->lease.session == 0 || node == NULL ||
            (node->flags & LINK_TRUSTED) == 0);
}

struct gateway_stats gateway_get_stats(const struct gateway *g)
{
    struct gateway_stats stats = g->stats;

    stats.memory = g->memory.bytes;
    for (unsigned i = 0; i < GATEWAY_NODES_MAX; i++) {
        stats.n_nodes += g->nodes[i].address[0] != '\0';
        stats.n_connected += g->nodes[i].state == NODE_UP;
    }
    return stats;
}
