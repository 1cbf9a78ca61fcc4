/* Lets a follower commit an entry without a second round trip; see
 * early_commit.h. */
#include "node/replica/early_commit.h"

#include <assert.h>

#include "node/replica/state.h"

/* ---- as leader ---- */

void early_commit_forwarded(struct replica *r, uint64_t from)
{
    struct replica_peer *peer = replica_find_peer(r, from);

    if (peer != NULL) {
        peer->early.writes_until_ms = replica_now(r) + EARLY_COMMIT_WRITER_MS;
    }
}

bool early_commit_allows(struct replica *r, uint64_t id)
{
    const struct replica_peer *peer = replica_find_peer(r, id);

    return peer != NULL && peer->health.known &&
           replica_own_term_committed(r) &&
           r->raft.configuration_uncommitted_index == 0 &&
           replica_n_voters(r) <= 3 && replica_is_voter(r, id);
}

uint64_t early_commit_visible(const struct replica *r)
{
    return r->early.term == replica_term(r) && r->early.index > r->apply.commit
               ? r->early.index
               : r->apply.commit;
}

/* Whether offers would make writes faster. They do not if a voter has a short
 * round trip (pulse_trip_us), because the leader then commits just as early.
 * They do harm if the disk of a voter is full: reads could wait for an offered
 * entry that is never committed. */
static bool is_useful(const struct replica *r)
{
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        const struct replica_peer *peer = &r->peers[i];
        if (peer->connected && replica_is_voter(r, peer->id) &&
            (pulse_trip_us(&peer->link) < EARLY_COMMIT_TRIP_US ||
             peer->health.full)) {
            return false;
        }
    }
    return r->writer.unapplied_bytes <= EARLY_COMMIT_BYTES_MAX;
}

static void offer(struct replica *r, struct replica_peer *peer, uint64_t index)
{
    struct wire_message m = {.type = WIRE_PERSISTED};

    /* Conditions 1 to 3 of README.md. */
    assert(index <= raftlog_persisted_index(r->log));
    assert(replica_is_leader(r) &&
           raftlog_term(r->log, index) == replica_term(r));
    assert(r->raft.configuration_uncommitted_index == 0 &&
           replica_n_voters(r) <= 3);
    r->early = peer->early.sent = (struct early_commit){replica_term(r), index};
    /* The message has the fields of a ReadIndex result, with the id that marks
     * it as the answer to no read. */
    m.as.read_index.id = WIRE_NOTICE_ID;
    m.as.read_index.term = replica_term(r);
    m.as.read_index.index = index;
    outbound_send_message(r, peer->id, &m);
}

void early_commit_flush(struct replica *r)
{
    uint64_t index = r->raft.last_stored;

    if (!replica_is_leader(r) || index <= r->apply.commit) {
        return;
    }
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        struct replica_peer *peer = &r->peers[i];
        const struct early_commit *sent = &peer->early.sent;
        if (peer->early.writes_until_ms > r->driver.now_ms &&
            (sent->term != replica_term(r) || sent->index < index) &&
            is_useful(r) && early_commit_allows(r, peer->id)) {
            offer(r, peer, index);
        }
    }
}

/* ---- as follower ---- */

void early_commit_offered(struct replica *r, uint64_t term, uint64_t index)
{
    if (term == replica_term(r) && !replica_is_leader(r) &&
        (term != r->early.term || index > r->early.index)) {
        r->early = (struct early_commit){term, index};
        early_commit_persisted(r);
    }
}

void early_commit_persisted(struct replica *r)
{
    uint64_t own = r->raft.last_stored;
    uint64_t before = r->apply.commit;

    driver_learn_commit(r, r->early.term,
                        own < r->early.index ? own : r->early.index);
    r->n_early_commits += r->apply.commit - before;
}
