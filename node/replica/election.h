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
 * The last two together are at most ELECTION_DELAY_TIMEOUTS election timeouts.
 * A node that has voted also ignores pre-votes, but only for a quarter of the
 * backoff. Otherwise the longest backoff would release all candidates at once.
 *
 * A candidate is silent while it writes its vote. So a node that has granted a
 * pre-vote delays its own next attempt, once, by two writes of its disk.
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

struct replica;

enum { ELECTION_DELAY_TIMEOUTS = 32 };

struct election {
    uint64_t term;    /* the last one that was counted */
    unsigned n_terms; /* entered since a leader has committed an entry */
    bool is_open;     /* no leader of that term is known yet */
    bool is_writing;  /* the hard state, since write_ms */
    uint64_t write_ms;
    uint64_t backoff_ms; /* of this term */
    /* The election timer starts no earlier. For the winner, that timer is the
     * first check of its majority. */
    uint64_t delayed_until_ms;
    uint64_t pending_until_ms; /* see election_is_pending */
    uint64_t granted_ms;       /* the delay for a granted pre-vote */
};

/* Call after each step of libraft, and when the log has completed a write. */
void election_update(struct replica *r);
/* This node has granted a pre-vote; its election timer has expired. */
void election_granted(struct replica *r);
void election_expired(struct replica *r);
/* As follower or candidate: when to campaign; UINT64_MAX: not yet known. */
uint64_t election_deadline_ms(const struct replica *r);
/* Whether this node has voted, and its candidate still has time to win. */
bool election_is_pending(const struct replica *r);
/* How long the hard state has been waiting for the disk; 0: it is durable. */
uint64_t election_write_ms(const struct replica *r);

#endif
