/* Adds the receivers on other nodes to the reply of PUBLISH and SPUBLISH.
 *
 * A node with subscribers tells its peers so, and repeats this within
 * TALLY_LEASE_MS. When it has applied messages of a peer, it sends that peer
 * the numbers of their receivers, in one note for each loop iteration. The
 * reply waits until all such nodes have reported its entry. Later writes of the
 * client do not wait, and nothing is sent while no node has subscribers.
 *
 * Failure cases, in which the count is too low:
 * - A peer needs longer than peers_patience_ms: it is not awaited until it
 *   reports in time again.
 * - The reply is delivered TALLY_WRITES writes of this node after a report.
 * - The client's pipeline has a read and then a write after the message, and
 *   that write is applied before the reports arrive.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_TALLY_H
#define NODE_CLIENT_TALLY_H

#include "node/client/peers.h"
#include "node/command/proposal.h"

struct request;
struct tally_write;

enum { TALLY_LEASE_MS = 1000, TALLY_RENEW_MS = 250, TALLY_WRITES = 64 * 1024 };

struct tally_peer {
    uint64_t until_ms; /* it has subscribers; 0: none */
    uint64_t index;    /* through which it has reported */
    /* One entry at a time measures its delay; index 0: none. */
    uint64_t awaited_index, awaited_ms;
    bool is_late;
    struct buffer report; /* for it */
};

/* A zeroed one is empty. */
struct tally {
    struct tally_peer peers[PEERS_MAX];
    struct tally_write *writes; /* by write id; NULL before the first report */
    uint32_t due;               /* peers that get a report */
    bool has_subscribers;       /* as last reported */
    uint64_t renew_ms;
};

/* An entry was applied; the arguments are those of replica_events.applied. */
void tally_applied(struct core *s, uint64_t index, const struct proposal *p,
                   const struct buffer *reply);
/* As forward_settle_cb. */
bool tally_settle(struct request *r, bool may_wait);
/* Send the reports that are due: at tally_deadline_ms, and before the reply to
 * a subscription. */
void tally_flush(struct core *s);
uint64_t tally_deadline_ms(const struct core *s);
/* A PEERS_RECEIVERS. */
void tally_note(struct core *s, unsigned slot, const struct wire_message *m);
/* The connection of this slot was opened or has closed. */
void tally_peer(struct core *s, unsigned slot);
void tally_close(struct core *s);

#endif
