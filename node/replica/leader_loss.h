/* Election after the loss of a leader, by one candidate and without a random
 * delay.
 *
 * A follower has lost its leader when their connection closes, as it does when
 * the leader's process dies, or when the leader is silent for too long
 * (pulse.h). It reports that, with the end of its log, to the other nodes. The
 * loss is confirmed when a majority of voters has reported the same leader and
 * term. The voter with the longest log (at equal logs, the lowest id) then
 * campaigns at once, or when its whole log is persisted. A follower that is
 * connected again, or hears the leader, withdraws its report, by one of leader
 * 0: at the next loss, the old end of its log would make a second voter
 * campaign.
 *
 * A voter that is not fit to lead (successor.h) reports one entry less than it
 * has. So of equal logs, another is preferred.
 *
 * Connection closed, or the leader has resigned: it steps the TimeoutNow that
 * the leader can no longer send. It may fail, or lose because a report was
 * outdated. Therefore, for one election timeout or until a leader is known,
 * every voter uses a third of the timeout and does not refuse votes for the
 * sake of the lost leader.
 *
 * Silence: the leader may live, so the candidate asks by a pre-vote, which a
 * voter refuses if it has heard the leader (Raft thesis, 9.6). If a voter has
 * not reported yet, it first waits a moment for a better candidate. If it
 * fails, the random timeouts of libraft, up to twice as long, elect another.
 *
 * Election safety does not depend on timing (Raft paper, 5.2): a leader that is
 * wrongly taken for dead costs messages, not data. */
#ifndef NODE_REPLICA_LEADER_LOSS_H
#define NODE_REPLICA_LEADER_LOSS_H

#include <stdbool.h>
#include <stdint.h>

#include "node/wire/wire.h"

struct replica;

struct leader_loss {
    uint64_t term, leader;  /* lost by this node; 0: none */
    bool silent;            /* lost by silence */
    uint64_t silent_ms;     /* start of the silence that was reported last */
    bool is_unfit;          /* to lead, when the loss was reported */
    uint64_t resigned_term; /* the last one whose leader has resigned */
    bool campaigning;
    uint64_t next_ms, deadline_ms; /* of the campaign */
    uint64_t fast_until_ms;        /* shorter timeouts until then; 0: normal */
};

/* What a peer has reported. */
struct leader_loss_report {
    uint64_t term, leader;
    uint64_t last_index, last_term;
    uint64_t received_ms;
};

void leader_loss_peer_lost(struct replica *r, uint64_t id);
/* This node has given up the current term (leader_transfer.h). */
void leader_loss_resigned(struct replica *r, uint64_t id);
void leader_loss_peer_found(struct replica *r, uint64_t id);
void leader_loss_reported(struct replica *r, const struct wire_message *m);
/* After each step: a leader may be known. */
void leader_loss_stepped(struct replica *r);
/* Role or term has changed. */
void leader_loss_end_campaign(struct replica *r);
/* Whether the leader has been silent for pulse_timeout_ms. */
bool leader_loss_is_silent(const struct replica *r);
/* Whether a majority has lost the connection to this leader. */
bool leader_loss_is_confirmed(const struct replica *r, uint64_t leader);
uint64_t leader_loss_deadline_ms(const struct replica *r);
void leader_loss_timer(struct replica *r);
/* More of the log is persisted. */
void leader_loss_persisted(struct replica *r);

#endif
