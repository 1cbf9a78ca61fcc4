/* Opens, renews and closes the gateway's session in the cluster; see lease.h.
 * These three are called its changes. */
#include "gateway/logic/lease.h"

#include <stdio.h>

#include "gateway/logic/recovery.h"
#include "gateway/logic/state.h"

/* A renewal deletes the stored replies that have arrived. Renew early, at
 * most every RELEASE_MS, once those above LARGE_BYTES total RELEASE_BYTES. */
enum { LARGE_BYTES = 1024, RELEASE_BYTES = 1024 * 1024 };

bool lease_is_ready(struct gateway *g)
{
    struct lease *l = &g->lease;

    l->is_wanted = true;
    return l->is_current && g->failover.resume_ms == 0;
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

/* Settle the writes whose reply was lost, now that it is known which have
 * run. */
static void resolve_all(struct gateway *g)
{
    returns_note_renewal(g);
    LIST_FOR_EACH (struct caller, c, &g->callers.all, entry.link) {
        if (!returns_needs_renewal(c)) {
            recovery_resolve(c);
        }
    }
    callers_wake_all(g);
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

    if (reply.size > LARGE_BYTES) {
        slots_count_large(g, reply.size);
    }
    if (reply.size > 0 && !says_ended(reply, call->stamp.session)) {
        return false;
    }
    if (call->stamp.session == l->session && l->change == 0) {
        drop_session(g);
    } else if (call->stamp.session == l->session) {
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
    buffer_close(&l->refusal);
}

void lease_changed(struct gateway *g, struct bytes reply)
{
    struct lease *l = &g->lease;
    int change = l->change;

    if (change == 0) {
        return;
    }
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
        if (!l->is_current) {
            failover_hold_writes(g);
        }
        if (!l->is_current || g->returns.awaits_stored_replies) {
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
            callers_wake_all(g);
        }
    }
}

/* The change that is due; 0: none. */
static int next_change(const struct gateway *g)
{
    const struct lease *l = &g->lease;
    uint64_t age_ms = gateway_real_ms(g) - l->renewed_ms;

    if (g->ending.is_stopping && list_is_empty(&g->callers.all)) {
        return l->session != 0 ? STAMP_CLOSE : 0;
    }
    if (l->session == 0) {
        return l->is_wanted ? STAMP_OPEN : 0;
    }
    return !l->is_current || g->returns.awaits_stored_replies ||
                   age_ms >= RENEW_MS ||
                   (g->slots.large_bytes >= RELEASE_BYTES &&
                    age_ms >= RELEASE_MS)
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
    size = slots_list_used(g, in_use);
    frames_put_text(
        node,
        &(struct link_head){.kind = LINK_SESSION,
                            .flags = l->is_current &&
                                             !g->returns.awaits_stored_replies
                                         ? 0
                                         : LINK_RESUMES,
                            .slot = (uint16_t)l->change,
                            .small = l->epoch,
                            .client = l->session,
                            .number = g->slots.last_sequence + 1},
        (struct bytes){in_use, l->change == STAMP_RENEW ? size : 0});
}
