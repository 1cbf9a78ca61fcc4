/* The table of peers, and which of them vote. A slot is reused but never
 * emptied, so the first slot with id 0 ends the table. */
#include "node/replica/state.h"

#include <stdio.h>
#include <string.h>

void replica_init_peers(struct replica *r)
{
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        r->peers[i].replica = r;
    }
}

struct replica_peer *replica_find_peer(struct replica *r, uint64_t id)
{
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        if (r->peers[i].id == id) {
            return &r->peers[i];
        }
    }
    return NULL;
}

const struct raft_server *replica_find_server(const struct replica *r,
                                              uint64_t id)
{
    for (unsigned i = 0; i < r->raft.configuration.n; i++) {
        if (r->raft.configuration.servers[i].id == id) {
            return &r->raft.configuration.servers[i];
        }
    }
    return NULL;
}

uint64_t replica_member_id(const struct replica *r, uint64_t number)
{
    for (unsigned i = 0; i < r->raft.configuration.n; i++) {
        if (member_has_number(r->raft.configuration.servers[i].id, number)) {
            return r->raft.configuration.servers[i].id;
        }
    }
    return number;
}

uint64_t replica_members_version(const struct replica *r)
{
    return 2 * configuration_latest(&r->configurations)->index +
           (r->raft.configuration_uncommitted_index == 0);
}

bool replica_is_voter(const struct replica *r, uint64_t id)
{
    const struct raft_server *s = replica_find_server(r, id);
    return s != NULL && s->role == RAFT_VOTER;
}

unsigned replica_n_voters(const struct replica *r)
{
    unsigned n = 0;
    for (unsigned i = 0; i < r->raft.configuration.n; i++) {
        n += r->raft.configuration.servers[i].role == RAFT_VOTER;
    }
    return n;
}

unsigned replica_n_voters_connected(const struct replica *r)
{
    unsigned n = replica_is_voter(r, r->options.id) ? 1 : 0;
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        const struct replica_peer *peer = &r->peers[i];
        if (peer->id != 0 && peer->connected && replica_is_voter(r, peer->id)) {
            n++;
        }
    }
    return n;
}

bool replica_is_disconnected(struct replica *r, uint64_t id)
{
    const struct replica_peer *peer = replica_find_peer(r, id);
    return peer != NULL && !peer->connected;
}

/* A free place, or that of a node that is no longer a member and for which no
 * log read is in progress. A connected one is taken last: it may be the leader,
 * while this node copies old configurations. */
static struct replica_peer *free_peer(struct replica *r)
{
    struct replica_peer *peer = replica_find_peer(r, 0);
    if (peer != NULL) {
        return peer;
    }
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        struct replica_peer *old = &r->peers[i];
        if (replica_find_server(r, old->id) == NULL &&
            !old->replication.reading && (peer == NULL || peer->connected)) {
            peer = old;
        }
    }
    if (peer != NULL) {
        memset(peer, 0, sizeof *peer);
        peer->replica = r;
    }
    return peer;
}

void replica_add_peer(struct replica *r, uint64_t id, const char *address)
{
    struct replica_peer *peer;
    if (id == r->options.id || id == 0) {
        return;
    }
    peer = replica_find_peer(r, id);
    if (peer == NULL) {
        peer = free_peer(r);
        if (peer == NULL) {
            return;
        }
        peer->id = id;
    }
    if (strcmp(peer->address, address) != 0) {
        snprintf(peer->address, sizeof peer->address, "%s", address);
    }
}

void replica_sync_peers(struct replica *r)
{
    for (unsigned i = 0; i < r->raft.configuration.n; i++) {
        const struct raft_server *s = &r->raft.configuration.servers[i];
        replica_add_peer(r, s->id, s->address);
    }
}

bool replica_is_cut_off(struct replica *r)
{
    const struct replica_peer *leader = replica_find_peer(r, replica_leader(r));
    return 2 * replica_n_voters_connected(r) <= replica_n_voters(r) &&
           (replica_leader(r) == 0 || leader == NULL || !leader->connected);
}
