#include "node/replica/health.h"

#include "node/replica/state.h"

void replica_send_health(struct replica *r, uint64_t id, bool ready)
{
    struct wire_message m = {.type = WIRE_HEALTH,
                             .as.health = {ready, raftlog_space(r->log)}};

    outbound_send_message(r, id, &m);
}

void health_received(struct replica *r, const struct wire_message *m)
{
    struct replica_peer *peer = replica_find_peer(r, m->from);

    if (peer != NULL && peer->connected) {
        peer->health.known = true;
        peer->health.ready = m->as.health.ready;
        peer->health.full = m->as.health.space_bytes != UINT64_MAX;
        peer->health.space_bytes = m->as.health.space_bytes;
        r->has_seen_full_peer |= peer->health.full;
    }
}

bool replica_peer_is_ready(struct replica *r, uint64_t id)
{
    const struct replica_peer *peer = replica_find_peer(r, id);

    return peer != NULL && peer->health.ready;
}

/* Whether a peer has disk space for this many bytes after the commit index. A
 * full peer that lacks committed entries, or entries of earlier leaders, counts
 * as out of space, because the size of those entries is unknown here. */
static bool can_store(const struct replica *r, const struct replica_peer *peer,
                      uint64_t bytes)
{
    raft_index match = 0;

    if (!peer->health.full) {
        return true;
    }
    (void)raft_match_index(&r->raft, peer->id, &match);
    return bytes <= peer->health.space_bytes && match >= r->apply.commit &&
           match >= r->driver.own_term_index;
}

bool health_lacks_space(const struct replica *r, uint64_t bytes)
{
    unsigned half, n_connected, n_full = 0;

    if (!r->has_seen_full_peer) {
        return false;
    }
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        const struct replica_peer *peer = &r->peers[i];
        n_full += !can_store(r, peer, bytes) && replica_is_voter(r, peer->id);
    }
    half = replica_n_voters(r) / 2;
    n_connected = replica_n_voters_connected(r);
    return n_connected > half && n_connected - n_full <= half;
}
