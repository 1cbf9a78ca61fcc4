/* Commit notices, for a follower whose clients wait for the writes of others.
 *
 * Without them, a follower of a quiet cluster learns of a commit at the next
 * heartbeat. A follower that listens asks the leader for notices, and repeats
 * this while it listens. For NOTICE_LEASE_MS the leader then sends it each
 * commit index that no entries carry, and does not treat it as spare.
 *
 * Request and notice are a READ_INDEX and its result with WIRE_NOTICE_ID. Raft
 * does not depend on notices: a lost one costs time until the next heartbeat.
 *
 * Thread: the loop. */
#ifndef NODE_REPLICA_NOTICE_H
#define NODE_REPLICA_NOTICE_H

#include <stdbool.h>
#include <stdint.h>

struct replica;

enum { NOTICE_LEASE_MS = 1000, NOTICE_RENEW_MS = 250 };

/* As follower. */
struct notice {
    bool listening;
    uint64_t asked_term, asked_ms;      /* of the last request that was sent */
    uint64_t result_term, result_index; /* of this iteration; 0: none */
};

/* A follower has asked for notices. */
void notice_requested(struct replica *r, uint64_t from);
/* The result of a forwarded write is a notice too. Results arrive in batches,
 * so the entries are applied together, first at the end of the iteration. */
void notice_result(struct replica *r, uint64_t term, uint64_t index);
void notice_apply_results(struct replica *r);
/* At the end of each loop iteration, after the entries: send the request and
 * the notices that are due. */
void notice_flush(struct replica *r);

#endif
