/* The gateway's session in the cluster (node/command/stamp.h).
 *
 * The first write or subscription opens the session. After a failover, the
 * gateway renews it with a higher epoch before it sends a write. The node
 * answers that renewal with the stored replies of all calls in doubt.
 *
 * Each try to open a session uses a new id. So a try that arrives late cannot
 * create a session again that has had writes and has ended. If the outcome of
 * a try is unknown, a renewal shows whether it has opened the session. */
#include "gateway/logic/private.h"

#include <assert.h>
#include <stdio.h>

enum {
    RENEW_MS = STAMP_KEEP_MS / 3,
    RETRY_MS = 100,
    RESUME_MS = 100, /* see gateway.resume_ms */
    /* A renewal deletes the stored replies that have arrived. Renew early, at
     * most every RELEASE_MS, once those above LARGE_BYTES total RELEASE_BYTES.
     */
    LARGE_BYTES = 1024,
    RELEASE_BYTES = 1024 * 1024,
    RELEASE_MS = 1000
};

bool lease_is_ready(struct gateway *g)
{
    struct lease *l = &g->lease;

    l->is_wanted = true;
    return l->is_current && g->resume_ms == 0;
}

bool lease_take_slot(struct gateway *g, struct call *call, bool is_pipelined)
{
    struct lease *l = &g->lease;

    assert(l->is_current && l->session != 0 && call->sequence == 0);
    /* A client that reads no replies keeps its slots. So pipelines may use only
     * half of the slots, and the others serve one write of each client. */
    if (is_pipelined && l->n_used - l->n_free >= STAMP_SLOTS / 2) {
        return false;
    }
    if (l->n_free == 0 && l->n_used == STAMP_SLOTS) {
        l->lacks_slots = true;
        return false;
    }
    call->slot = l->n_free > 0 ? l->free[--l->n_free] : (uint16_t)l->n_used++;
    call->session = l->session;
    call->sequence = ++l->last_sequence;
    assert(l->calls[call->slot] == NULL);
    l->calls[call->slot] = call;
    return true;
}

/* Another write may take the slot at once, even if this write may still run.
 * This write is then logged first, or it has an old epoch and cannot run. */
void lease_release_slot(struct gateway *g, struct call *call)
{
    struct lease *l = &g->lease;

    if (call->sequence != 0) {
        assert(l->calls[call->slot] == call && l->n_free < l->n_used);
        call->sequence = 0;
        l->calls[call->slot] = NULL;
        l->free[l->n_free++] = call->slot;
        g->wakes_all |= l->lacks_slots;
        l->lacks_slots = false;
    }
}

void lease_move_slot(struct gateway *g, struct call *from, struct call *to)
{
    assert(from->sequence != 0 && g->lease.calls[to->slot] == from);
    to->sequence = from->sequence;
    from->sequence = 0;
    g->lease.calls[to->slot] = to;
    g->lease.has_orphans = true;
}

static bool says_ended(struct bytes reply, uint64_t session)
{
    char text[sizeof STAMP_ERROR_ENDED + 20];

    if (reply.size == 0 || reply.data[0] != '-') {
        return false;
    }
    (void)snprintf(text, sizeof text, "-" STAMP_ERROR_ENDED,
                   (unsigned long long)session);
    return bytes_starts(reply, bytes_of(text));
}

/* A renewal follows the writes of all clients that had left the link when it
 * was sent. A newer courier needs the next one. */
static void resolve_all(struct gateway *g)
{
    struct lease *l = &g->lease;

    l->has_orphans = false;
    LIST_FOR_EACH (struct caller, c, &g->callers, link) {
        if (c->is_courier && c->n_in_doubt > 0 && c->change == l->n_changes) {
            l->has_orphans = true;
        } else {
            recovery_resolve(c);
        }
    }
    g->wakes_all = true;
}

static void drop_session(struct gateway *g)
{
    if (g->lease.is_open) {
        node_io_event(&g->io.base, EVENT_WARN, "session_ended session=%016llx",
                      (unsigned long long)g->lease.session);
    }
    g->lease.session = 0;
    g->lease.is_current = false;
    resolve_all(g);
}

bool lease_note_reply(struct gateway *g, const struct call *call,
                      struct bytes reply)
{
    struct lease *l = &g->lease;

    l->large_bytes += reply.size > LARGE_BYTES ? reply.size : 0;
    if (reply.size > 0 && !says_ended(reply, call->session)) {
        return false;
    }
    if (call->session == l->session && l->change == 0) {
        drop_session(g);
    } else if (call->session == l->session) {
        l->is_current = false; /* the change in progress will fail too */
    }
    return true;
}

void lease_link_lost(struct gateway *g)
{
    struct lease *l = &g->lease;

    l->change = 0;
    l->is_current = false;
    l->retry_ms = 0;
    buffer_clear(&l->refusal);
}

static void changed(struct gateway *g, struct bytes reply)
{
    struct lease *l = &g->lease;
    int change = l->change;

    l->change = 0;
    buffer_clear(&l->refusal);
    if (change == STAMP_CLOSE) {
        l->session = 0;
        l->is_current = false;
    } else if (bytes_starts(reply, bytes_of("+"))) {
        l->renewed_ms = l->asked_ms;
        if (!l->is_open) {
            l->is_open = true;
            node_io_event(&g->io.base, EVENT_INFO,
                          "session_opened session=%016llx",
                          (unsigned long long)l->session);
        }
        if (!l->is_current || l->has_orphans) {
            g->resume_ms =
                l->is_current ? g->resume_ms : gateway_now_ms(g) + RESUME_MS;
            l->is_current = true;
            resolve_all(g);
        }
    } else if (says_ended(reply, l->session)) {
        drop_session(g);
    } else {
        bool is_unknown = bytes_starts(reply, bytes_of("-UNKNOWN "));

        l->session = change == STAMP_OPEN && !is_unknown ? 0 : l->session;
        l->retry_ms = gateway_now_ms(g) + RETRY_MS;
        if (!is_unknown && !bytes_starts(reply, bytes_of("-CLUSTERDOWN "))) {
            buffer_append(&l->refusal, reply.data, reply.size);
            g->wakes_all = true;
        }
    }
}

void lease_frame(struct gateway *g, const struct link_head *head,
                 struct bytes body)
{
    struct call *call =
        head->client < STAMP_SLOTS ? g->lease.calls[head->client] : NULL;

    if (head->kind == LINK_CHANGED && g->lease.change != 0) {
        changed(g, body);
    } else if (head->kind == LINK_STORED && call != NULL &&
               call->state == CALL_IN_DOUBT && call->sequence == head->number) {
        buffer_clear(&call->stored);
        buffer_append(&call->stored, body.data, body.size);
    }
}

/* The change that is due; 0: none. */
static int next_change(const struct gateway *g)
{
    const struct lease *l = &g->lease;
    uint64_t age_ms = gateway_real_ms(g) - l->renewed_ms;

    if (g->is_stopping && list_is_empty(&g->callers)) {
        return l->session != 0 ? STAMP_CLOSE : 0;
    }
    if (l->session == 0) {
        return l->is_wanted ? STAMP_OPEN : 0;
    }
    return !l->is_current || l->has_orphans || age_ms >= RENEW_MS ||
                   (l->large_bytes >= RELEASE_BYTES && age_ms >= RELEASE_MS)
               ? STAMP_RENEW
               : 0;
}

void lease_flush(struct gateway *g)
{
    struct lease *l = &g->lease;
    struct node *node = gateway_serving(g);
    uint64_t now_ms = gateway_now_ms(g);
    uint8_t in_use[STAMP_SLOTS / 8];
    size_t size;

    if (node == NULL || (node->flags & LINK_TRUSTED) == 0 || l->change != 0 ||
        now_ms < l->retry_ms || (l->change = next_change(g)) == 0) {
        return;
    }
    if (l->change == STAMP_OPEN) {
        l->session = g->io.base.random(g->io.base.ctx) | 1;
        l->is_open = false;
    }
    l->epoch += !l->is_current;
    l->n_changes++;
    l->asked_ms = gateway_real_ms(g);
    l->large_bytes = 0;
    size = l->change == STAMP_RENEW ? (l->n_used + 7) / 8 : 0;
    memset(in_use, 0, sizeof in_use);
    for (unsigned slot = 0; slot < l->n_used; slot++) {
        in_use[slot / 8] |= (uint8_t)((l->calls[slot] != NULL) << slot % 8);
    }
    node_put_text(node,
                  &(struct link_head){.kind = LINK_SESSION,
                                      .flags = l->is_current && !l->has_orphans
                                                   ? 0
                                                   : LINK_RESUMES,
                                      .slot = (uint16_t)l->change,
                                      .small = l->epoch,
                                      .client = l->session,
                                      .number = l->last_sequence + 1},
                  (struct bytes){in_use, size});
}
