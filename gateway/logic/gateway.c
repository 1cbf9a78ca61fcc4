/* Creates, stops and frees the gateway, and runs its flush and its timer. */
#include "gateway/logic/private.h"

#include <assert.h>
#include <stdlib.h>

enum { TICK_MS = 25, IDLE_TICK_MS = 500, EXPIRY_MS = 100 };

struct gateway *gateway_new(const struct gateway_options *options,
                            const struct gateway_io *io)
{
    struct gateway *g = calloc(1, sizeof *g);

    if (g != NULL) {
        g->options = *options;
        g->io = *io;
        g->served_ms = g->tick_ms = gateway_now_ms(g);
    }
    return g;
}

void gateway_free(struct gateway *g)
{
    assert(list_is_empty(&g->callers));
    for (unsigned i = 0; i < GATEWAY_NODES_MAX; i++) {
        if (g->nodes[i].has_socket) {
            g->io.disconnect(g->io.base.ctx, i);
        }
        buffer_close(&g->nodes[i].in);
        buffer_close(&g->nodes[i].out);
    }
    buffer_close(&g->lease.refusal);
    free(g);
}

/* Send the requests before the replies, so that the nodes work in the meantime.
 * A client stays in g->dirty until it is served, so none is added twice. */
static void flush_once(struct gateway *g)
{
    if (g->wakes_all) {
        g->wakes_all = false;
        LIST_FOR_EACH (struct caller, c, &g->callers, link) {
            caller_wake(c);
        }
    }
    LIST_FOR_EACH (struct caller, c, &g->dirty, dirty_link) {
        dispatch_run(c);
        memory_enforce(c);
    }
    lease_flush(g);
    nodes_flush(g);
    while (!list_is_empty(&g->dirty)) {
        struct caller *c =
            LIST_ITEM(list_pop(&g->dirty), struct caller, dirty_link);

        c->is_dirty = false;
        g->io.serve(c->ctx);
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

uint64_t gateway_deadline_ms(const struct gateway *g)
{
    bool is_idle = g->stats.n_clients == 0 && gateway_serving(g) != NULL &&
                   !g->is_stopping;

    return g->tick_ms + (is_idle ? IDLE_TICK_MS : TICK_MS);
}

void gateway_timer(struct gateway *g)
{
    g->tick_ms = gateway_now_ms(g);
    nodes_timer(g);
    if (g->tick_ms >= g->expiry_ms) {
        g->expiry_ms = g->tick_ms + EXPIRY_MS;
        LIST_FOR_EACH (struct caller, c, &g->callers, link) {
            dispatch_expire(c);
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
