/* Creates, stops and frees the gateway, and runs its flush and its timer. */
#include "gateway/logic/private.h"

#include <assert.h>
#include <stdlib.h>

enum {
    TICK_MS = 25,
    IDLE_TICK_MS = 500,
    EXPIRY_MS = 100,
    LATE_MS = 100 /* a later timer shows a pause of the gateway */
};

struct gateway *gateway_new(const struct gateway_options *options,
                            const struct gateway_io *io)
{
    struct gateway *g = calloc(1, sizeof *g);

    if (g != NULL) {
        g->options = *options;
        g->closes_overdue = options->wait_ms == 0;
        g->options.wait_ms =
            g->closes_overdue ? GATEWAY_WAIT_MS : options->wait_ms;
        g->io = *io;
        g->served_ms = g->tick_ms = gateway_real_ms(g);
        g->limit_ms = g->tick_ms + TICK_MS + LATE_MS;
    }
    return g;
}

void gateway_free(struct gateway *g)
{
    assert(g->stats.n_clients == 0);
    while (!list_is_empty(&g->callers)) {
        caller_close(LIST_ITEM(g->callers.first, struct caller, link));
    }
    for (unsigned i = 0; i < GATEWAY_NODES_MAX; i++) {
        if (g->nodes[i].has_socket) {
            g->io.disconnect(g->io.base.ctx, i);
        }
        buffer_close(&g->nodes[i].in);
        buffer_close(&g->nodes[i].out);
    }
    returns_log(g);
    buffer_close(&g->lease.refusal);
    free(g);
}

/* End the failover once all clients have their settings on the active node.
 * Call it when each has had its dispatch_run. */
static void resume_if_due(struct gateway *g)
{
    bool is_restored = gateway_serving(g) != NULL && g->lease.is_current &&
                       g->n_restoring == 0;

    if (g->resume_ms != 0 &&
        (is_restored || gateway_now_ms(g) >= g->resume_ms)) {
        g->resume_ms = 0;
        g->wakes_all = true;
    }
    if (is_restored && g->settled != 0) {
        g->settled = g->active->term + 1;
    }
}

static void serve(struct caller *c)
{
    if (!c->is_courier) {
        c->gateway->io.serve(c->ctx);
    } else if (c->is_finished) {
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

    LIST_FOR_EACH (struct caller, c, &g->dirty, dirty_link) {
        if (!c->is_courier && buffer_size(&c->out) > 0) {
            clients[n++] = c->ctx;
        }
        if (n == GATEWAY_WRITES_MAX || (n > 1 && c->dirty_link.next == NULL)) {
            g->io.write(clients, n);
            n = 0;
        }
    }
}

/* Send the requests before the replies, so that the nodes work in the meantime.
 * A client stays in g->dirty until it is served, so none is added twice. */
static void flush_once(struct gateway *g)
{
    if (g->wakes_all) {
        g->wakes_all = false;
        g->dirty = (struct list){NULL, NULL};
        LIST_FOR_EACH (struct caller, c, &g->callers, link) {
            c->is_dirty = false;
            caller_wake(c);
        }
    }
    LIST_FOR_EACH (struct caller, c, &g->dirty, dirty_link) {
        dispatch_run(c);
        memory_enforce(c);
    }
    resume_if_due(g);
    pieces_flush(g);
    lease_flush(g);
    nodes_flush(g);
    if (g->io.write != NULL) {
        write_together(g);
    }
    while (!list_is_empty(&g->dirty)) {
        struct caller *c =
            LIST_ITEM(list_pop(&g->dirty), struct caller, dirty_link);

        c->is_dirty = false;
        serve(c);
    }
}

void gateway_flush(struct gateway *g)
{
    do {
        flush_once(g);
        lease_flush(g);
        nodes_flush(g);
    } while (g->wakes_all || !list_is_empty(&g->dirty));
}

static uint64_t next_tick_ms(const struct gateway *g)
{
    bool is_idle = list_is_empty(&g->callers) && gateway_serving(g) != NULL &&
                   !g->is_stopping;

    return g->tick_ms + (is_idle ? IDLE_TICK_MS : TICK_MS);
}

uint64_t gateway_deadline_ms(const struct gateway *g)
{
    uint64_t planned_ms = g->limit_ms - LATE_MS;

    return g->paused_ms +
           (next_tick_ms(g) < planned_ms ? next_tick_ms(g) : planned_ms);
}

static void check_caller(struct caller *c)
{
    if (c->retry_ms != 0 && c->gateway->tick_ms >= c->retry_ms) {
        c->retry_ms = 0;
        caller_wake(c);
    }
    if (c->has_given_up && c->n_sent_writes > 0) {
        nodes_leave_unready(c->gateway);
    }
    if (c->is_paused && caller_wants_input(c) && buffer_size(&c->out) == 0) {
        caller_wake(c);
    }
    recovery_answer(c);
}

void gateway_timer(struct gateway *g)
{
    g->tick_ms = gateway_now_ms(g);
    g->paused_ms = gateway_real_ms(g) - g->tick_ms;
    g->limit_ms = next_tick_ms(g) + LATE_MS;
    g->n_ticks++;
    nodes_timer(g);
    if (g->tick_ms >= g->expiry_ms) {
        g->expiry_ms = g->tick_ms + EXPIRY_MS;
        returns_log(g);
        LIST_FOR_EACH (struct caller, c, &g->callers, link) {
            check_caller(c);
        }
    }
}

void gateway_stop(struct gateway *g)
{
    g->is_stopping = g->wakes_all = true;
}

bool gateway_has_stopped(const struct gateway *g)
{
    const struct node *node = gateway_serving(g);

    return g->is_stopping && list_is_empty(&g->callers) &&
           (g->lease.session == 0 || node == NULL ||
            (node->flags & LINK_TRUSTED) == 0);
}

const char *gateway_unready(const struct gateway *g)
{
    const char *reason = "no_node: no node answers";

    if (gateway_serving(g) != NULL) {
        return NULL;
    }
    for (unsigned i = 0; i < GATEWAY_NODES_MAX; i++) {
        if ((g->nodes[i].flags & LINK_OLD_LEVEL) != 0) {
            return "old_level: the cluster is below feature level 4";
        }
        if (g->nodes[i].state == NODE_UP) {
            reason = "no_leader: no node has a leader";
        }
    }
    return reason;
}

struct gateway_stats gateway_get_stats(const struct gateway *g)
{
    struct gateway_stats stats = g->stats;

    for (unsigned i = 0; i < GATEWAY_NODES_MAX; i++) {
        stats.n_nodes += g->nodes[i].address[0] != '\0';
        stats.n_connected += g->nodes[i].state == NODE_UP;
    }
    return stats;
}
