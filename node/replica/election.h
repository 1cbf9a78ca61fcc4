/* Gives an election the time that slow disks and links need.
 *
 * The candidate writes its term and vote, and then each voter does. A node that
 * began the next term during those writes would prevent every election. So in a
 * term without a leader, a node delays its election timer:
 *
 *   - until its own term and vote are durable;
 *   - then for twice the time of that write, since the others may be as slow;
 *   - and for a random backoff, which doubles with each term that has failed.
 *
 * Each of the last two is at most ELECTION_DELAY_TIMEOUTS election timeouts. A
 * limit on their sum would cut off the random part, and votes would stay split.
 * A node that has voted also ignores pre-votes, but only for a quarter of the
 * backoff. Otherwise the longest backoff would release all candidates at once.
 *
 * A restart ends the backoff, so a node that keeps restarting would begin every
 * term. The pre-votes of a peer that has connected during the term are
 * therefore ignored for the whole delay.
 *
 * A candidate is silent while it writes its vote. So a node that has granted a
 * pre-vote delays its own next attempt, once, by two writes of its disk.
 *
 * The winner delays the first check of its majority by its backoff, or by the
 * time that its election took. Otherwise it would step down on a slow link.
 *
 * A known leader ends the delay, and its first commit ends the backoff. A
 * failed pre-vote begins no term, so a time without a majority does not slow
 * the next election.
 *
 * Safety depends on none of this (Raft paper, 5.6). Thread: the loop. */
#ifndef NODE_REPLICA_ELECTION_H
#define NODE_REPLICA_ELECTION_H

#include <stdbool.h>
#include <stdint.h>

#include "node/replica/replica.h"

struct replica_peer;

enum { ELECTION_DELAY_TIMEOUTS = 32 };

struct election {
    uint64_t term;    /* the last one that was counted */
    unsigned n_terms; /* entered since a leader has committed an entry */
    bool is_open;     /* no leader of that term is known since opened_ms */
    bool is_writing;  /* the hard state, since write_ms */
    uint64_t opened_ms, write_ms;
    uint64_t backoff_ms; /* of this term */
    /* The election timer starts no earlier. For the winner, that timer is the
     * first check of its majority. */
    uint64_t delayed_until_ms;
    uint64_t pending_until_ms; /* see election_is_pending */
    uint64_t granted_ms;       /* the delay for a granted pre-vote */
    /* By slot of the peers: it has connected since this term began. */
    bool is_new[CLUSTER_MEMBERS_MAX];
};

/* Call after each step of libraft, and when the log has completed a write. */
void election_update(struct replica *r);
/* This node has granted a pre-vote; its election timer has expired. */
void election_granted(struct replica *r);
void election_expired(struct replica *r);
/* As follower or candidate: when to campaign; UINT64_MAX: not yet known. */
uint64_t election_deadline_ms(const struct replica *r);
void election_peer_found(struct replica *r, const struct replica_peer *peer);
/* Whether to ignore a pre-vote of this node, because the election of this term
 * still has time to succeed. */
bool election_is_pending(struct replica *r, uint64_t candidate);
/* How long the hard state has been waiting for the disk; 0: it is durable. */
uint64_t election_write_ms(const struct replica *r);

#endif
