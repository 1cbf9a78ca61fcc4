/* The window counts the requests and bytes that the gateway has sent to its
 * node, and that are still unanswered. */
#include "gateway/logic/window.h"

#include <assert.h>

#include "gateway/logic/state.h"

void window_take(struct gateway *g, uint64_t n, uint64_t bytes)
{
    g->window.n_sent += n;
    g->window.sent_bytes += bytes;
}

void window_release(struct gateway *g, uint64_t n, uint64_t bytes)
{
    struct window *w = &g->window;

    assert(w->n_sent >= n && w->sent_bytes >= bytes);
    w->n_sent -= n;
    w->sent_bytes -= bytes;
    if (w->has_waiter && bytes > 0) {
        w->has_waiter = false;
        callers_wake_all(g);
    }
}

void window_count_unrepeatable(struct gateway *g, bool enters)
{
    assert(enters || g->window.n_unrepeatable > 0);
    g->window.n_unrepeatable += enters;
    g->window.n_unrepeatable -= !enters;
}

bool window_is_below(struct gateway *g, uint64_t bytes)
{
    g->window.has_waiter |= g->window.sent_bytes >= bytes;
    return g->window.sent_bytes < bytes;
}
