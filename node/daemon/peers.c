/* The peers of the transport: the members in the replica's configuration; the
 * first members while there is none; and nodes with a newer configuration,
 * which this one lacks. Their instance ids are saved (node/daemon/peer_book.h).
 */
#include "node/daemon/private.h"

#include <stdlib.h>
#include <string.h>

#include "node/net/server_log.h"

void daemon_peers_load(struct daemon *d)
{
    int rc = peer_book_load(d->config->data_dir, &d->book);

    if (rc != 0) {
        server_log_event(EVENT_WARN, "peer_book_ignored reason=%s",
                         err_name(rc));
    }
}

static void set_peer(struct daemon *d, const struct cluster_member *server)
{
    const uint8_t *instance;
    int rc;

    if (strcmp(server->address, d->self.peer_address) == 0) {
        return; /* this node has taken its place */
    }
    rc = transport_set_peer(d->transport, server->id, server->address);
    if (rc != 0) {
        server_log_event(
            EVENT_ERROR, "peer_address_rejected peer=%llu address=%s reason=%s",
            (unsigned long long)server->id, server->address, err_name(rc));
        return;
    }
    instance = peer_book_find(&d->book, server->id);
    if (instance != NULL) {
        transport_set_instance(d->transport, server->id, instance);
    }
}

static bool is_listed(const struct cluster_member *members, unsigned n,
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
                        const struct transport_peer *peer)
{
    struct err_info info;

    for (unsigned i = 0; i < s->n_servers; i++) {
        if (s->role == REPLICA_LEADER && peer->connected &&
            s->servers[i].id == peer->id &&
            strcmp(s->servers[i].address, peer->address) != 0 &&
            replica_member_move(d->replica, peer->id, peer->address, &info) ==
                0) {
            server_log_event(EVENT_INFO, "member_moved peer=%llu address=%s",
                             (unsigned long long)peer->id, peer->address);
        }
    }
}

void daemon_peers_sync(struct daemon *d)
{
    const struct cluster_member *members;
    struct transport_peer peer;
    struct replica_status s;
    unsigned n;

    replica_status(d->replica, &s);
    daemon_standing_sync(d, &s);
    members = s.n_servers > 0 ? s.servers : d->config->initial;
    n = s.n_servers > 0 ? s.n_servers : d->config->n_initial;
    for (unsigned i = 0; i < n; i++) {
        set_peer(d, &members[i]);
    }
    for (unsigned i = 0; i < d->config->n_moved; i++) {
        transport_set_hint(d->transport, d->config->moved[i].id,
                           d->config->moved[i].address);
    }
    for (unsigned i = 0; transport_get_peer(d->transport, i, &peer);) {
        if (is_listed(members, n, peer.id) ||
            peer.configuration > s.configuration_index) {
            record_move(d, &s, &peer);
            i++;
        } else {
            transport_remove_peer(d->transport, peer.id);
        }
    }
    service_set_old_node(d->service, transport_old_peer(d->transport));
    if (transport_old_peer(d->transport) == 0) {
        replica_share_memory_max(d->replica);
    } else {
        replica_use_own_memory_max(d->replica);
    }
}

/* ---- saving the peer book ---- */

struct save {
    struct daemon *daemon;
    struct peer_book book;
    int status;
};

static void save_start(struct daemon *d);

static void save_run(void *arg)
{
    struct save *save = arg;

    save->status = peer_book_save(save->daemon->config->data_dir, &save->book);
}

static void save_done(void *arg)
{
    struct save *save = arg;
    struct daemon *d = save->daemon;

    if (save->status != 0) {
        server_log_event(EVENT_WARN, "peer_book_not_saved reason=%s",
                         err_name(save->status));
    }
    free(save);
    d->book_saving = false;
    if (d->book_changed) {
        save_start(d);
    }
}

static void save_start(struct daemon *d)
{
    struct save *save;

    if (d->book_saving) {
        return;
    }
    save = malloc(sizeof *save);
    if (save == NULL) {
        return; /* the next change saves it */
    }
    save->daemon = d;
    save->book = d->book;
    d->book_changed = false;
    d->book_saving = true;
    d->io.work(d->io.ctx, save_run, save_done, save);
}

void daemon_peer_learned(void *ctx, uint64_t id, const uint8_t *instance)
{
    struct daemon *d = ctx;

    if (peer_book_set(&d->book, id, instance) == 0) {
        d->book_changed = true;
        save_start(d);
    }
}
