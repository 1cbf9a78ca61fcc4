/* Commit notices: messages that report each commit to a follower at once. A
 * follower needs them while its clients wait for the writes of other clients,
 * as with BLPOP or SUBSCRIBE.
 *
 * Without notices, a follower of a quiet cluster learns of a commit only at the
 * next heartbeat. A follower with waiting clients asks the leader for notices
 * every NOTICE_RENEW_MS. For NOTICE_LEASE_MS after each request, the leader
 * sends it every new commit index that no message with entries has carried, and
 * does not delay its entries (spare.h).
 *
 * The request is a WIRE_READ_INDEX and the notice is its result, both with the
 * id WIRE_NOTICE_ID. Raft does not depend on notices: if one is lost, the
 * follower learns of the commit at the next heartbeat.
 *
 * Thread: the loop. */
#ifndef NODE_REPLICA_NOTICE_H
#define NODE_REPLICA_NOTICE_H

#include <stdbool.h>
#include <stdint.h>

struct replica;

enum { NOTICE_LEASE_MS = 1000, NOTICE_RENEW_MS = 250 };

/* The state of a follower that receives commit notices. */
struct notice {
    bool listening;
    /* Term and time of the last request for notices. */
    uint64_t asked_term, asked_ms;
    /* The commit that the last result in this loop iteration has reported;
     * index 0: none. */
    uint64_t result_term, result_index;
};

/* Handle a follower's request for notices: send it each commit for the next
 * NOTICE_LEASE_MS. */
void notice_requested(struct replica *r, uint64_t from);
/* The leader's result for a forwarded write also reports a commit index.
 * notice_result only records that index, because results arrive in batches.
 * notice_apply_results passes it to Raft at the end of the loop iteration, so
 * that the entries are applied together. */
void notice_result(struct replica *r, uint64_t term, uint64_t index);
void notice_apply_results(struct replica *r);
/* Send what is due: a follower's request for notices, or the leader's notices.
 * Call at the end of each loop iteration, after the entries were sent. */
void notice_flush(struct replica *r);

#endif
