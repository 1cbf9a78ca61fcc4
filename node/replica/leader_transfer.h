/* Carries out a handover; handover.h decides when. Normally that is a
 * leadership transfer (Raft thesis, 3.10), in these phases:
 *
 * CATCHING_UP  Proposals are accepted until a target is close: it has just
 *              persisted all that the log had a moment ago (as in the rounds of
 *              the Raft thesis, 4.2.1). At first, only the best successors
 *              (successor.h) are targets; after two election timeouts, any
 *              voter is.
 * ELECTING     Proposals are refused, and the pending ones submitted. When the
 *              target has the whole log, RAFT_TRANSFER is stepped (B8: libraft
 *              sends TimeoutNow only once, and the target ignores it unless the
 *              logs end equally). The phase then begins again, with time for a
 *              round trip: an entry that is accepted before the target's
 *              request for votes has arrived would make it lose.
 * RESTING      This node still leads. It accepts proposals, and tries again.
 *
 * The transfer fails at its time limit; before a shutdown, also as soon as no
 * majority is connected.
 *
 * A transfer needs entries to arrive. So a stuck leader resigns instead, and so
 * does a slow one whose transfer has failed. It enters the next term, and the
 * voters elect another as if it had died (leader_loss.h). For a while it does
 * not campaign, because its longer log would win. Thread: the loop. */
#ifndef NODE_REPLICA_LEADER_TRANSFER_H
#define NODE_REPLICA_LEADER_TRANSFER_H

#include <stdbool.h>
#include <stdint.h>

#include "node/replica/leader_changes.h"

struct replica;

enum leader_transfer_phase {
    LEADER_TRANSFER_IDLE,
    LEADER_TRANSFER_CATCHING_UP,
    LEADER_TRANSFER_ELECTING,
    LEADER_TRANSFER_RESTING
};

struct leader_transfer {
    enum leader_transfer_phase phase;
    bool draining;               /* the process is about to end */
    bool requested;              /* by replica_transfer */
    bool has_started;            /* the election, in this phase */
    enum handover_reason reason; /* of this or the last one */
    uint64_t term;               /* in which it began */
    uint64_t target;             /* 0: by the ranking */
    uint64_t tried;              /* the target of the last attempt; 0: none */
    uint64_t begin_ms, phase_ms; /* when it and its phase began */
    uint64_t slack_ms;           /* more time for a slow or far target */
    uint64_t trip_ms;            /* and a round trip, once it was told */
    /* The last entry of the log at round_ms. */
    uint64_t round_index, round_ms;
    /* After the last one: see leader_transfer_has_failed and _abstains. */
    uint64_t failed_until_ms, abstain_until_ms;
};

/* As leader without a transfer in progress: hand over to the voter with this
 * id, or to the best successor if it is 0. */
void leader_transfer_begin(struct replica *r, uint64_t target,
                           enum handover_reason reason);
/* Take the next step of a transfer. Called after each event. */
void leader_transfer_poll(struct replica *r);
uint64_t leader_transfer_deadline_ms(const struct replica *r);

bool leader_transfer_is_active(const struct replica *r);
bool leader_transfer_refuses_proposals(const struct replica *r);
/* Whether a transfer has just failed, so that the next one should wait. */
bool leader_transfer_has_failed(const struct replica *r);
/* Whether this node has just given up as a sick leader, and must not campaign.
 */
bool leader_transfer_abstains(const struct replica *r);
/* The leader of `term` hands over to this node, and refuses writes until then.
 * If that leader is a later one, stop abstaining. */
void leader_transfer_accept(struct replica *r, uint64_t term);

#endif
