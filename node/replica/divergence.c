/* Compares the hash of this node's store with those of the voters, to find out
 * whether it has applied the log differently; see divergence.h. */
#include "node/replica/state.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* ---- hashes of this node ---- */

static size_t checkpoint_place(uint64_t index)
{
    return (size_t)(index / DIVERGENCE_INTERVAL % DIVERGENCE_CHECKPOINTS);
}

static struct wire_state_hash applied_hash(const struct replica *r)
{
    struct store_stats stats;
    machine_get_stats(r->machine, &stats);
    return (struct wire_state_hash){r->apply.index, r->apply.term, stats.hash};
}

/* Return this node's hash at a log index. The result has index 0 if the node
 * has not kept that hash. */
static struct wire_state_hash own_hash(const struct replica *r, uint64_t index)
{
    const struct divergence *d = &r->divergence;
    const struct wire_state_hash *checkpoint =
        &d->checkpoints[checkpoint_place(index)];
    const struct wire_state_hash unknown = {0, 0, {0, 0}};
    if (index == 0 || index < d->installed_index) {
        return unknown;
    }
    if (index == r->apply.index) {
        return applied_hash(r);
    }
    if (index == d->asked.index) {
        return d->asked;
    }
    return index == checkpoint->index ? *checkpoint : unknown;
}

void divergence_applied(struct replica *r)
{
    if (r->apply.index % DIVERGENCE_INTERVAL == 0) {
        r->divergence.checkpoints[checkpoint_place(r->apply.index)] =
            applied_hash(r);
    }
}

void divergence_installed(struct replica *r)
{
    r->divergence.installed_index = r->apply.index;
    divergence_applied(r);
}

/* ---- judging ---- */

static bool is_same_entry(const struct wire_state_hash *a,
                          const struct wire_state_hash *b)
{
    return a->index != 0 && a->index == b->index && a->term == b->term;
}

static bool is_same_state(const struct wire_state_hash *a,
                          const struct wire_state_hash *b)
{
    return is_same_entry(a, b) && a->hash.low == b->hash.low &&
           a->hash.high == b->hash.high;
}

static bool is_voting_peer(const struct replica *r,
                           const struct replica_peer *peer)
{
    return peer->connected && replica_is_voter(r, peer->id);
}

static unsigned majority(const struct replica *r)
{
    return replica_n_voters(r) / 2 + 1;
}

static unsigned n_peers_with(const struct replica *r,
                             const struct wire_state_hash *state)
{
    unsigned n = 0;
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        const struct replica_peer *peer = &r->peers[i];
        bool has = false;
        for (unsigned k = 0; k < WIRE_STATE_HASHES; k++) {
            has = has || is_same_state(&peer->hashes.answers[k], state);
        }
        n += has && is_voting_peer(r, peer);
    }
    return n;
}

static void check_verified(struct replica *r, const struct wire_state_hash *own)
{
    unsigned n = n_peers_with(r, own) + replica_is_voter(r, r->options.id);
    if (own->index > r->divergence.verified_index && n >= majority(r)) {
        r->divergence.verified_index = own->index;
    }
}

static void report(struct replica *r, uint64_t index)
{
    char text[ERR_MESSAGE_MAX];
    if (r->divergence.has_diverged) {
        return;
    }
    r->divergence.has_diverged = true;
    (void)snprintf(text, sizeof text,
                   "a majority of the voters has other data at index %" PRIu64,
                   index);
    r->events.diverged(r->events.diverged_ctx, text);
}

static void compare(struct replica *r, struct replica_peer *peer,
                    const struct wire_state_hash *answer)
{
    struct wire_state_hash own = own_hash(r, answer->index);
    bool differs = !is_same_state(&own, answer);
    if (!is_same_entry(&own, answer)) {
        return;
    }
    if (own.index >= peer->hashes.compared_index) {
        if (differs && !peer->hashes.differs) {
            node_io_event(&r->io, EVENT_WARN,
                          "state_diverged peer=%llu index=%" PRIu64,
                          member_number(peer->id), own.index);
        }
        peer->hashes.compared_index = own.index;
        peer->hashes.differs = differs;
    }
    if (!differs) {
        check_verified(r, &own);
    } else if (n_peers_with(r, answer) >= majority(r)) {
        report(r, own.index);
    }
}

enum replica_divergence divergence_state(const struct replica *r)
{
    if (r->divergence.has_diverged) {
        return REPLICA_DIVERGED;
    }
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        const struct replica_peer *peer = &r->peers[i];
        if (peer->hashes.differs &&
            peer->hashes.compared_index > r->divergence.verified_index &&
            is_voting_peer(r, peer) && !health_is_silent(r, &peer->health)) {
            return REPLICA_UNDECIDED;
        }
    }
    return REPLICA_AGREES;
}

/* ---- messages ---- */

/* Choose the checkpoint to compare: the newest that a majority of the voters
 * has reached, not counting this node. If fewer are connected and not loading,
 * all of those must have reached it. This node's newest checkpoint would not
 * do, because the others might never have it yet. Neither would that of the
 * slowest voter, which might stay before the entry at which the states differ.
 */
static uint64_t common_checkpoint(struct replica *r)
{
    unsigned n_needed = 0;
    uint64_t index = 0;
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        n_needed += is_voting_peer(r, &r->peers[i]) &&
                    replica_load_of(r, r->peers[i].id) != REPLICA_LOADING;
    }
    n_needed = n_needed < majority(r) ? n_needed : majority(r);
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        uint64_t at = r->peers[i].hashes.applied_index;
        unsigned n = 0;
        for (unsigned k = 0; k < CLUSTER_MEMBERS_MAX && at > index; k++) {
            n += r->peers[k].hashes.applied_index >= at &&
                 is_voting_peer(r, &r->peers[k]);
        }
        index = at > index && n >= n_needed ? at : index;
    }
    index = n_needed > 0 && index < r->apply.index ? index : r->apply.index;
    return index - index % DIVERGENCE_INTERVAL;
}

static void send_hashes(struct replica *r, uint64_t to, enum wire_type type,
                        const struct wire_state_hash *hashes)
{
    struct wire_message m;
    struct wire_frame frame;
    memset(&m, 0, sizeof m);
    m.type = type;
    m.as.state.configuration_index =
        configuration_latest(&r->configurations)->index;
    m.as.state.applied_index = r->apply.index;
    memcpy(m.as.state.hashes, hashes, sizeof m.as.state.hashes);
    wire_encode(&m, &frame);
    frame.lane = outbound_fastest_lane(r, to);
    (void)outbound_send(r, to, &frame);
}

void replica_compare_states(struct replica *r)
{
    struct wire_state_hash hashes[WIRE_STATE_HASHES];
    if (r->failed || replica_now(r) < r->divergence.ask_ms) {
        return;
    }
    r->divergence.ask_ms = replica_now(r) + DIVERGENCE_ASK_MS;
    hashes[0] = own_hash(r, common_checkpoint(r));
    hashes[1] = own_hash(r, r->apply.index);
    r->divergence.asked = hashes[1];
    /* A cluster with one voter verifies its hash without any answer. */
    check_verified(r, &hashes[1]);
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        if (is_voting_peer(r, &r->peers[i])) {
            send_hashes(r, r->peers[i].id, WIRE_STATE_HASH, hashes);
        }
    }
}

void divergence_asked(struct replica *r, const struct wire_message *m)
{
    struct wire_state_hash hashes[WIRE_STATE_HASHES];
    for (unsigned i = 0; i < WIRE_STATE_HASHES; i++) {
        hashes[i] = own_hash(r, m->as.state.hashes[i].index);
    }
    send_hashes(r, m->from, WIRE_STATE_HASH_RESULT, hashes);
}

void divergence_answered(struct replica *r, const struct wire_message *m)
{
    struct replica_peer *peer = replica_find_peer(r, m->from);
    /* Ignore the answer of a node that has a newer configuration. The voters
     * that this node knows may then not be a majority of the cluster. */
    if (peer == NULL || !is_voting_peer(r, peer) ||
        m->as.state.configuration_index >
            configuration_latest(&r->configurations)->index) {
        return;
    }
    peer->hashes.applied_index = m->as.state.applied_index;
    memcpy(peer->hashes.answers, m->as.state.hashes,
           sizeof peer->hashes.answers);
    for (unsigned i = 0; i < WIRE_STATE_HASHES; i++) {
        compare(r, peer, &m->as.state.hashes[i]);
    }
}

void divergence_peer_lost(struct divergence_peer *peer)
{
    memset(peer, 0, sizeof *peer);
}
