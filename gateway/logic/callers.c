/* The list of the gateway's clients.
 *
 * To wake a caller is to mark it as dirty, so that the next gateway_flush
 * serves it. */
#include "gateway/logic/callers.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "gateway/logic/state.h"

struct caller *callers_add(const struct caller *initial, const char *address,
                           const char *local)
{
    struct gateway *g = initial->gateway;
    struct caller *c = malloc(sizeof *c);

    if (c == NULL) {
        return NULL;
    }
    *c = *initial;
    (void)snprintf(c->address, sizeof c->address, "%s", address);
    (void)snprintf(c->local, sizeof c->local, "%s", local);
    if (c->is_push_back_client) {
        list_prepend(&g->callers.all, &c->entry.link);
        g->stats.n_returning++;
        callers_wake_all(g);
    } else {
        list_append(&g->callers.all, &c->entry.link);
        g->stats.n_clients++;
        g->stats.n_clients_total++;
        callers_wake(c);
    }
    return c;
}

void callers_remove(struct caller *c)
{
    struct gateway *g = c->gateway;

    assert(caller_has_ended(c) && c->memory.bytes == 0);
    if (c->entry.is_dirty) {
        list_remove(&g->callers.dirty, &c->entry.dirty_link);
    }
    list_remove(&g->callers.all, &c->entry.link);
    g->callers.n_busy -= c->entry.is_busy;
    g->stats.n_clients -= !c->is_push_back_client;
    g->stats.n_returning -= c->is_push_back_client;
    free(c);
}

/* Whether a client has no short time limit, and expects no answer soon. A
 * client with CLIENT TRACKING is never idle: its cache stays stale until the
 * gateway notices a silent node. */
static bool is_idle(const struct caller *c)
{
    const struct gateway *g = c->gateway;
    const struct call *call = caller_first(c);

    return !c->ending.is_paused && buffer_size(&c->input.buffer) == 0 &&
           c->ending.gateway == ENDING_SERVING && c->queue.retry_ms == 0 &&
           list_is_empty(&c->settings.tracking) &&
           (call == NULL ||
            (call->is_blocking && c->queue.n_sent > 0 &&
             call->queued.first_ms <
                 g->choice.active->heard_ms + g->ticker.paused_ms));
}

void callers_count_busy(struct caller *c)
{
    c->gateway->callers.n_busy -= c->entry.is_busy;
    c->entry.is_busy = !is_idle(c);
    c->gateway->callers.n_busy += c->entry.is_busy;
}

void callers_move_last(struct caller *c)
{
    list_remove(&c->gateway->callers.all, &c->entry.link);
    list_append(&c->gateway->callers.all, &c->entry.link);
}

void callers_wake(struct caller *c)
{
    if (!c->entry.is_dirty) {
        c->entry.is_dirty = true;
        list_append(&c->gateway->callers.dirty, &c->entry.dirty_link);
    }
}

void callers_wake_all(struct gateway *g)
{
    g->callers.wakes_all = true;
}

void callers_collect(struct gateway *g)
{
    if (g->callers.wakes_all) {
        g->callers.wakes_all = false;
        g->callers.dirty = (struct list){NULL, NULL};
        LIST_FOR_EACH (struct caller, c, &g->callers.all, entry.link) {
            c->entry.is_dirty = false;
            callers_wake(c);
        }
    }
}

struct caller *callers_pop_dirty(struct gateway *g)
{
    struct caller *c =
        LIST_ITEM(g->callers.dirty.first, struct caller, entry.dirty_link);

    if (c != NULL) {
        list_remove(&g->callers.dirty, &c->entry.dirty_link);
        c->entry.is_dirty = false;
    }
    return c;
}
