/* Leadership transfer (Raft thesis, 3.10): on request, before the process ends,
 * when the leader's disk stalls, and when it is far from having applied its
 * log.
 *
 * Proposals are accepted until a target is close: it has just persisted, within
 * an eighth of an election timeout, all that the log had (as in the rounds of
 * the Raft thesis, 4.2.1). After two timeouts, half a timeout suffices: a far
 * node or a slow disk is never closer. Then proposals are refused and the
 * pending ones submitted. When the log of the target is as long as the
 * leader's, RAFT_TRANSFER is stepped (B8: libraft sends TimeoutNow only once,
 * and the target ignores it unless the logs end equally).
 *
 * For the first two timeouts, a voter that reports that it is not ready is no
 * target if another one is ready: it may have a long backlog to apply.
 *
 * If this node still leads after half an election timeout, it accepts proposals
 * for one timeout and tries again. After four timeouts the transfer fails;
 * before the process ends, also as soon as no majority is connected. */
#ifndef NODE_REPLICA_LEADER_TRANSFER_H
#define NODE_REPLICA_LEADER_TRANSFER_H

#include <stdbool.h>
#include <stdint.h>

struct replica;

/* Why leadership was last transferred, or is now. */
enum leader_transfer_reason {
    LEADER_TRANSFER_NONE,
    LEADER_TRANSFER_REQUEST,
    LEADER_TRANSFER_SHUTDOWN,
    LEADER_TRANSFER_DISK_STALL,
    LEADER_TRANSFER_LOADING,
    LEADER_TRANSFER_BACKLOG
};

struct leader_transfer {
    bool active;
    bool draining;  /* the process is about to end */
    bool requested; /* by replica_transfer */
    enum leader_transfer_reason reason;
    uint64_t target;     /* 0: any */
    unsigned first_peer; /* where the search for any target begins */
    uint64_t deadline_ms;
    /* Proposals are refused until then; 0: they are accepted. */
    uint64_t refuse_until_ms;
    uint64_t retry_ms; /* no attempt before */
    /* The last entry of the log at round_ms. */
    uint64_t round_index, round_ms;
    uint64_t stall_retry_ms; /* none for a disk or backlog before */
};

/* Take the next step of a transfer. Called after each event. */
void leader_transfer_poll(struct replica *r);
uint64_t leader_transfer_deadline_ms(const struct replica *r);
const char *leader_transfer_reason_name(enum leader_transfer_reason reason);
/* Start one if another voter would serve better than the leader. */
void leader_transfer_tick(struct replica *r);

#endif
