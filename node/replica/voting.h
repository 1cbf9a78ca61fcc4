/* Suspends voting while this node may lack entries that it has acknowledged:
 * after a power failure, or with an older copy of its data directory.
 *
 * Under a relaxed sync policy (raftlog/README.md) entries are acknowledged
 * before they are durable. If the machine then stops without a clean close,
 * some may be missing, all acknowledged in `term` or before. Term and vote are
 * always durable, so no vote is given twice. But a vote also states that the
 * log contains what was acknowledged (Raft paper, 5.4.1), so the node neither
 * votes nor campaigns until that is true again. README.md has the proof.
 *
 * Happy path: the node raises its term when it opens, which makes a leader of
 * the old term step down. Another node is elected and sends its log. Voting
 * resumes when an entry of a later term than `term` is durable here: everything
 * missing that was committed precedes it.
 *
 * If too many nodes are suspended for a majority without them, each asks every
 * voter for the end of its log. With an answer of a later term than `term` from
 * ALL other voters, it may vote for, and be, a candidate whose log is at least
 * as good as each of them. If one voter stays away there is no leader. The only
 * voter of a cluster resumes at once, unless it has discarded its log. */
#ifndef NODE_REPLICA_VOTING_H
#define NODE_REPLICA_VOTING_H

#include <raft.h>
#include <stdbool.h>
#include <stdint.h>

#include "node/wire/wire.h"
#include "raftlog/raftlog.h"

struct replica;

struct voting {
    bool suspended;
    uint64_t term; /* missing entries were acknowledged in it or before */
    /* The log was damaged. A configuration can be missing too, so that it is
     * not known who all other voters are. */
    bool members_unknown;
};

/* End of a peer's log, as reported over the present connection. */
struct voting_log_end {
    uint64_t in_term; /* of the answer; 0: none */
    uint64_t index, term;
};

/* Before START, with what the log has recovered. May raise the term in report.
 * Errors: those of raftlog_set_hard_state. */
int voting_open(struct replica *r, struct raftlog_report *report,
                bool is_only_voter);
/* Resume if the log allows it. */
void voting_check(struct replica *r);
void voting_tick(struct replica *r);
bool voting_may_campaign(const struct replica *r);
/* Become a follower without a vote in this term, if it is a later one. `from`
 * is the node that has reported the term. */
void voting_enter_term(struct replica *r, uint64_t term, uint64_t from);
/* Before a vote request is stepped: may change it to one that is refused.
 * False: drop it. */
bool voting_filter_request(const struct replica *r,
                           struct raft_request_vote *m);
void voting_log_end_request(struct replica *r, const struct wire_message *m);
void voting_log_end_result(struct replica *r, const struct wire_message *m);
/* The leader reports an entry that this node acknowledged in the leader's term
 * and does not have: its data directory is an older copy. */
void voting_log_end_lost(struct replica *r, const struct wire_message *m);
/* A closed connection voids the answer: the peer may have lost entries since.
 */
void voting_peer_lost(struct voting_log_end *log_end);

#endif
