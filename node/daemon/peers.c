/* The peers of the transport: the members in the replica's configuration; the
 * founders while there is none; nodes that a change may have added which this
 * one lacks; and seats, at which it looks for empty nodes. */
#include "node/daemon/private.h"

#include <string.h>

#include "node/net/server_log.h"

/* Its operator may expect it to join the others. */
static void warn_if_alone(struct daemon *d)
{
    const struct config *c = d->config;
    struct replica_status s;

    replica_status(d->replica, &s);
    if (s.n_servers == 1 && d->self.restored_ms == 0 &&
        (c->n_contacts > 0 || c->n_moved > 1)) {
        server_log_event(EVENT_WARN,
                         "node_alone error=\"it is the only member of its "
                         "cluster, and joins no other; add members to it\"");
    }
}

void daemon_peers_load(struct daemon *d)
{
    int rc = peer_book_load(d->config->data_dir, &d->book);

    if (rc != 0) {
        server_log_event(EVENT_WARN, "peer_book_ignored reason=%s",
                         err_name(rc));
    }
    warn_if_alone(d);
}

static void set_peer(struct daemon *d, const struct cluster_member *server)
{
    const uint8_t *instance;
    int rc;

    /* Another member at this address has moved, and is found elsewhere. */
    if (strcmp(server->address, d->self.peer_address) == 0 &&
        (member_is_seat(server->id) ||
         admission_is_own_number(&d->self, server->id))) {
        return;
    }
    rc = transport_set_peer(d->transport, server->id, server->address);
    if (rc != 0) {
        server_log_event(
            EVENT_ERROR, "peer_address_rejected peer=%llu address=%s reason=%s",
            member_number(server->id), server->address, err_name(rc));
        return;
    }
    instance = peer_book_find(&d->book, server->id);
    if (instance != NULL) {
        transport_set_instance(d->transport, server->id, instance);
    }
}

bool daemon_is_listed(const struct cluster_member *members, unsigned n,
                      uint64_t id)
{
    for (unsigned i = 0; i < n; i++) {
        if (members[i].id == id) {
            return true;
        }
    }
    return false;
}

/* As leader, record the new address of a member that has moved. Refusals are
 * fine: it is tried again. */
static void record_move(struct daemon *d, const struct replica_status *s,
                        uint64_t id, const char *address)
{
    struct err_info info;

    for (unsigned i = 0; i < s->n_servers; i++) {
        if (s->role == REPLICA_LEADER && s->servers[i].id == id &&
            strcmp(s->servers[i].address, address) != 0 &&
            replica_member_move(d->replica, id, address, &info) == 0) {
            server_log_event(EVENT_INFO, "member_moved peer=%llu address=%s",
                             member_number(id), address);
        }
    }
}

static unsigned list_wanted(const struct daemon *d,
                            const struct replica_status *s,
                            struct cluster_member *out)
{
    const struct cluster_member *searched = daemon_waiting_searched(d);
    const struct cluster_member *former = daemon_former_self(d, s);
    unsigned n = s->n_servers;

    if (d->halt[0] != '\0') {
        return 0;
    }
    if (handshake_is_empty(&d->self)) {
        return daemon_joining_contacts(d, out);
    }
    memcpy(out, s->servers, n * sizeof *out);
    if (n == 0) {
        n = data_dir_founders(&d->dir, d->config, out);
    }
    if (searched != NULL) {
        out[n++] = *searched;
    }
    if (former != NULL) {
        out[n] = *former;
        out[n++].id = member_seat(member_number(former->id));
    }
    return n;
}

static void set_hint(struct daemon *d, uint64_t id)
{
    for (unsigned i = 0; i < d->config->n_moved; i++) {
        if (member_has_number(id, d->config->moved[i].id) &&
            !member_is_seat(id)) {
            transport_set_hint(d->transport, id, d->config->moved[i].address);
        }
    }
}

/* Until a removal is committed it may be rolled back, and the removed node may
 * lead; see admission.c. */
static bool may_be_member(const struct daemon *d, uint64_t settled,
                          const struct transport_peer *peer)
{
    return d->halt[0] == '\0' && !member_is_seat(peer->id) &&
           (settled == 0 || peer->configuration > settled);
}

/* It was accepted before the level rose. As a new peer, it is refused. */
static bool is_outdated(const struct daemon *d,
                        const struct transport_peer *peer)
{
    return peer->levels.supported != 0 &&
           peer->levels.supported < daemon_level_needed(d);
}

void daemon_peers_update(struct daemon *d)
{
    struct cluster_member wanted[CLUSTER_MEMBERS_MAX + 2];
    struct transport_peer peer;
    struct replica_status s;
    unsigned n;

    d->peers_changed = false;
    /* A halted node is about to drop its peers: let their pages show why. */
    if (d->halt[0] != '\0' && transport_get_peer(d->transport, 0, &peer)) {
        daemon_summary_send(d);
        transport_flush(d->transport);
    }
    daemon_joining_sync(d);
    d->peers_version = replica_members_version(d->replica);
    replica_status(d->replica, &s);
    n = list_wanted(d, &s, wanted);
    for (unsigned i = 0; transport_get_peer(d->transport, i, &peer);) {
        if (!is_outdated(d, &peer) &&
            (daemon_is_listed(wanted, n, peer.id) ||
             may_be_member(d, daemon_settled(&s), &peer))) {
            if (peer.connected) {
                record_move(d, &s, peer.id, peer.address);
            }
            i++;
        } else {
            transport_remove_peer(d->transport, peer.id);
        }
    }
    daemon_standing_sync(d, &s);
    for (unsigned i = 0; i < n; i++) {
        set_peer(d, &wanted[i]);
        set_hint(d, wanted[i].id);
    }
    if (d->has_moved && !d->has_alias && d->standing.name == NULL &&
        daemon_has_waited(d)) {
        record_move(d, &s, s.id, d->self.peer_address);
    }
    daemon_waiting_bind(d, &s);
    daemon_level_sync(d);
}

void daemon_peers_send_health(struct daemon *d)
{
    bool ready = daemon_unready(d) == NULL;
    struct transport_peer peer;

    for (unsigned i = 0; transport_get_peer(d->transport, i, &peer); i++) {
        if (peer.connected) {
            replica_send_health(d->replica, peer.id, ready);
        }
    }
}

void daemon_peers_sync(struct daemon *d)
{
    daemon_peers_update(d);
    daemon_peers_send_health(d);
    leader_share_memory_max(service_leader(d->service));
    replica_compare_states(d->replica);
}
