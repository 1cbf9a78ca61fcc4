/* Adds the subscribers on other nodes to the count that PUBLISH and SPUBLISH
 * return.
 *
 * A node that has subscribers tells its peers so, and repeats this before
 * PUBLISH_COUNT_LEASE_MS pass. When it has applied messages that a peer's
 * clients published, it reports to that peer how many subscribers received each
 * message, in one note per loop iteration. The reply to PUBLISH waits until
 * every node with subscribers has reported on that log entry. The client's
 * later writes do not wait, and no notes are sent while no node has
 * subscribers.
 *
 * Failure cases, in which the count is too low:
 * - A peer needs longer than peers_timeout_ms: replies stop waiting for it,
 *   until it reports in time again.
 * - This node accepts PUBLISH_COUNT_WRITES further writes before the reply is
 *   delivered, so the record of the count is overwritten.
 * - The client has pipelined a read and then a write after the PUBLISH, and
 *   that write is applied before the reports arrive.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_PUBLISH_COUNT_H
#define NODE_CLIENT_PUBLISH_COUNT_H

#include "node/client/peers.h"
#include "node/command/proposal.h"

struct request;
struct publish_count_write;

enum {
    PUBLISH_COUNT_LEASE_MS = 1000,
    PUBLISH_COUNT_RENEW_MS = 250,
    PUBLISH_COUNT_WRITES = 64 * 1024
};

struct publish_count_peer {
    /* The peer counts as having subscribers until this time; 0: it has none. */
    uint64_t until_ms;
    uint64_t index; /* the peer has reported through this log index */
    /* To measure the peer's delay: the index of one entry whose report is
     * awaited (0: none), and since when. */
    uint64_t awaited_index, awaited_ms;
    bool is_late;
    struct buffer report; /* the next report to send to this peer */
};

/* A zeroed struct is the initial state. */
struct publish_count {
    struct publish_count_peer peers[PEERS_MAX];
    struct publish_count_write
        *writes;          /* by write id; NULL before the first report */
    uint32_t due;         /* the set of peers to send a report to */
    bool has_subscribers; /* what this node last told its peers */
    uint64_t renew_ms;
};

/* If the applied entry is a PUBLISH from another node, add its local receivers
 * to the next report for that node. If it is from this node, record its index.
 * The arguments are those of replica_events.applied. */
void publish_count_applied(struct core *s, uint64_t index,
                           const struct proposal *p,
                           const struct buffer *reply);
/* Add the receivers on other nodes to the reply of the PUBLISH r. Returns false
 * if reports are missing and may_wait is set (a forward_settle_cb). */
bool publish_count_settle(struct request *r, bool may_wait);
/* Whether the peer in this slot, or any peer, has lately reported subscribers.
 */
bool publish_count_has_peer(const struct core *s, unsigned slot);
bool publish_count_has_peers(const struct core *s);
/* Send the reports that are due. Call it at publish_count_deadline_ms, and
 * before confirming a subscription, so that peers learn of the subscriber
 * early. */
void publish_count_flush(struct core *s);
uint64_t publish_count_deadline_ms(const struct core *s);
/* Handle a peer's report, a note with the topic PEERS_RECEIVERS. */
void publish_count_note(struct core *s, unsigned slot,
                        const struct wire_message *m);
/* Reset the state about the peer in this slot, because its connection was
 * opened or has closed. */
void publish_count_peer(struct core *s, unsigned slot);
void publish_count_close(struct core *s);

#endif
