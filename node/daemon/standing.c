/* Whether this node belongs to the cluster. A node without data, or one that
 * was removed, is refused by the members; then it refuses its clients and
 * waits. */
#include "node/daemon/private.h"

#include <string.h>

#include "node/net/server_log.h"

/* Whether the node has nothing but the first configuration, so that it has
 * neither voted nor acknowledged anything. */
static bool is_empty(const struct replica_status *s)
{
    return s->term <= 1 && s->last_index <= 1 && s->snapshot_index == 0;
}

/* A learner that was removed still names the last leader. */
static bool has_leader(const struct daemon *d, const struct replica_status *s)
{
    struct transport_peer peer;

    for (unsigned i = 0; transport_get_peer(d->transport, i, &peer); i++) {
        if (peer.id == s->leader_id) {
            return peer.connected;
        }
    }
    return s->leader_id == s->id;
}

const char *daemon_standing(const struct daemon *d,
                            const struct replica_status *s)
{
    if (has_leader(d, s) || transport_refusal(d->transport)[0] == '\0') {
        return NULL;
    }
    return is_empty(s) ? "waiting" : "removed";
}

/* Close the connections to others without data; see would_begin_again in
 * node/net/peer_in.c. */
static void leave_empty_peers(struct daemon *d)
{
    struct transport_peer peer;

    for (unsigned i = 0; transport_get_peer(d->transport, i, &peer);) {
        if (peer.connected && peer.configuration == 0) {
            transport_remove_peer(d->transport, peer.id);
        } else {
            i++;
        }
    }
}

void daemon_standing_sync(struct daemon *d, const struct replica_status *s)
{
    const char *standing = daemon_standing(d, s);
    const char *refusal =
        standing != NULL ? transport_refusal(d->transport) : "";
    char quoted[HANDSHAKE_TEXT_MAX + 8];

    transport_set_configuration(d->transport,
                                is_empty(s) ? 0 : s->configuration_index);
    if (standing != d->standing) {
        d->standing = standing;
        server_log_quote(quoted, sizeof quoted, refusal);
        if (standing != NULL && is_empty(s)) {
            server_log_event(EVENT_WARN, "node_waiting error=%s", quoted);
            leave_empty_peers(d);
        } else if (standing != NULL) {
            server_log_event(EVENT_WARN, "node_removed error=%s", quoted);
        }
    }
    service_refuse_clients(d->service, refusal);
}

bool daemon_renumbered(void *ctx, uint64_t id)
{
    struct daemon *d = ctx;
    struct replica_status s;

    replica_status(d->replica, &s);
    if (d->phase != DAEMON_RUNNING || !is_empty(&s)) {
        return false;
    }
    if (d->next_id == 0) {
        server_log_event(EVENT_INFO, "node_renumbered id=%llu",
                         (unsigned long long)id);
        d->next_id = id;
    }
    return true; /* daemon.c ends the run at the next tick */
}

/* Whether a node that waits cannot have this id, because another had it. */
static bool is_taken(const struct daemon *d, const struct replica_status *s,
                     uint64_t id, const uint8_t *instance)
{
    const uint8_t *known = peer_book_find(&d->book, id);

    for (unsigned i = 0; i < s->n_servers; i++) {
        if (s->servers[i].id == id) {
            return true;
        }
    }
    for (unsigned i = 0; i < d->config->n_initial; i++) {
        if (d->config->initial[i].id == id) {
            return true;
        }
    }
    return known != NULL &&
           memcmp(known, instance, HANDSHAKE_INSTANCE_SIZE) != 0;
}

bool daemon_get_waiting(const struct daemon *d, const struct replica_status *s,
                        unsigned i, struct cluster_member *out)
{
    const struct waiting_node *w = transport_get_waiting(d->transport, i);

    if (w == NULL) {
        return false;
    }
    out->id = w->id;
    while (is_taken(d, s, out->id, w->instance)) {
        out->id += CLUSTER_ID_STEP;
    }
    memcpy(out->address, w->address, sizeof out->address);
    return true;
}
