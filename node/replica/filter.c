/* Checks messages against the state of this node before libraft sees them, and
 * rewrites those that would trigger a libraft bug (LIBRAFT.md). wire.c has
 * checked everything that depends on the bytes alone. Dropping a message is
 * always safe: to Raft it is lost by the network. */
#include "node/replica/state.h"

#include <string.h>

/* Whether the leader has an entry of this term where another one is committed
 * here. An entry that was released here is no later than the commit index. */
static bool contradicts(const struct replica *r, uint64_t index, uint64_t term)
{
    uint64_t own = raftlog_term(r->log, index);
    return own != 0 ? own != term
                    : term > raftlog_term(r->log, r->apply.commit);
}

/* B3, B4: make an AppendEntries start after the commit index. Entries up to
 * there are in the log of every leader (Raft paper, 5.4.3), unless a majority
 * lost them, in power failures under a relaxed sync policy or with older copies
 * of data directories: then this node cannot go on. False: that is so. */
static bool skip_committed(struct replica *r, struct raft_append_entries *ae)
{
    uint64_t commit = r->apply.commit;
    uint64_t skip;
    uint64_t term;
    if (ae->prev_log_index >= commit) {
        return true;
    }
    term = raftlog_term(r->log, commit);
    if (term == 0) {
        return true;
    }
    skip = commit - ae->prev_log_index;
    if (skip > ae->n_entries) {
        skip = ae->n_entries;
    }
    if (contradicts(r, ae->prev_log_index + skip,
                    skip > 0 ? ae->entries[skip - 1].term
                             : ae->prev_log_term)) {
        driver_fatal_conflict(r);
        return false;
    }
    ae->n_entries -= (unsigned)skip;
    if (ae->n_entries > 0) {
        memmove(ae->entries, ae->entries + skip,
                ae->n_entries * sizeof *ae->entries);
    }
    ae->prev_log_index = commit;
    ae->prev_log_term = term;
    return true;
}

/* The log asks for no more than a segment ahead of its writes, but the leader's
 * window may be larger, and dropped entries would be sent again. Entries wait
 * in memory while a compaction frees space for them. */
static bool can_append(const struct replica *r, size_t bytes)
{
    struct raftlog_stats log;
    if (!snapshots_takes_entries(r->snapshots)) {
        return false;
    }
    if (raftlog_has_space(r->log, bytes)) {
        return true;
    }
    raftlog_get_stats(r->log, &log);
    return (!log.no_space || snapshots_is_freeing(r->snapshots)) &&
           log.pending_bytes < 2 * REPLICATION_WINDOW_BYTES;
}

static bool filter_append_entries(struct replica *r,
                                  struct raft_append_entries *ae)
{
    size_t bytes = 0;
    bool is_barrier = true;
    if (ae->term < raft_current_term(&r->raft)) {
        return true; /* libraft answers with the current term */
    }
    if (ae->term == raft_current_term(&r->raft) &&
        raft_state(&r->raft) == RAFT_LEADER) {
        /* Never with correct nodes. libraft would write the fields of a
         * follower over those of the leader. */
        node_io_event(&r->io, EVENT_ERROR, "second_leader term=%llu",
                      (unsigned long long)ae->term);
        return false;
    }
    if (ae->term == r->loss.resigned_term) {
        /* Queued before the leader resigned; it would delay the election. */
        return false;
    }
    if (r->install.active) {
        return true;
    }
    if (!skip_committed(r, ae)) {
        return false;
    }
    for (unsigned i = 0; i < ae->n_entries; i++) {
        if (ae->entries[i].term > ae->term) {
            return false; /* never in the log of its leader */
        }
        bytes += ae->entries[i].buf.len + 64;
        is_barrier &= ae->entries[i].type == RAFT_BARRIER;
    }
    /* The log has a reserve for the barrier of a new leader, which reads await.
     */
    if (ae->n_entries > 0 && !is_barrier && !can_append(r, bytes)) {
        /* Full disk: still a heartbeat; the entries are sent again. */
        ae->n_entries = 0;
    }
    return true;
}

/* B20: a follower that was restarted with an older copy of its data directory
 * lacks entries that it acknowledged in this term, and libraft would ignore its
 * rejections until the next election. Notify it, so that it suspends its voting
 * and ends this term. */
static void check_lost_entries(struct replica *r, uint64_t from,
                               const struct raft_append_entries_result *res)
{
    const struct replica_peer *peer = replica_find_peer(r, from);
    struct wire_message m;
    if (peer == NULL || peer->match_term != raft_current_term(&r->raft) ||
        res->last_log_index >= peer->match_before) {
        return;
    }
    memset(&m, 0, sizeof m);
    m.type = WIRE_LOG_END_LOST;
    m.as.log_end.term = raft_current_term(&r->raft);
    m.as.log_end.last_index = peer->match_before;
    m.as.log_end.last_term = raftlog_term(r->log, peer->match_before);
    outbound_send_message(r, from, &m);
}

static bool filter_append_result(struct replica *r, uint64_t from,
                                 const struct raft_append_entries_result *res)
{
    raft_index match;
    if (raft_state(&r->raft) != RAFT_LEADER) {
        return res->term > raft_current_term(&r->raft);
    }
    if (res->term == raft_current_term(&r->raft) && res->rejected != 0) {
        check_lost_entries(r, from, res);
    }
    /* B15: a late rejection of an entry that matches. */
    return res->term != raft_current_term(&r->raft) || res->rejected == 0 ||
           raft_match_index(&r->raft, from, &match) != 0 ||
           res->rejected > match;
}

static bool filter_offer(struct replica *r,
                         const struct raft_install_snapshot *offer)
{
    uint64_t term = raft_current_term(&r->raft);
    if (offer->term >= term && !r->install.active &&
        offer->last_index <= r->apply.commit &&
        contradicts(r, offer->last_index, offer->last_term)) {
        driver_fatal_conflict(r);
        return false;
    }
    return raft_state(&r->raft) != RAFT_LEADER || offer->term > term;
}

/* libraft reads the fields of a candidate in any state. */
static bool filter_vote_result(struct replica *r,
                               const struct raft_request_vote_result *res)
{
    return raft_state(&r->raft) == RAFT_CANDIDATE &&
           !(res->pre_vote && res->vote_granted &&
             res->term > raft_current_term(&r->raft) + 1);
}

/* B12: a follower refuses votes while it has a leader, and libraft clears the
 * leader only when the node's own randomized timeout has expired. The minimum
 * time of silence suffices (Raft thesis, 4.2.3), and so does a loss that a
 * majority has confirmed. */
void filter_silent_leader(struct replica *r)
{
    (void)replica_now(r);
    if (r->raft.state == RAFT_FOLLOWER &&
        (leader_loss_is_silent(r) ||
         leader_loss_is_confirmed(r, replica_leader(r)))) {
        libraft_clear_leader(&r->raft);
    }
}

/* Each election raises the term by one, so no correct peer is this far ahead.
 * libraft would adopt the term, and after the largest one that a message can
 * carry no node can be elected. */
static bool term_is_plausible(struct replica *r, const struct raft_message *m)
{
    static const uint64_t ahead_max = (uint64_t)1 << 32;
    uint64_t term = wire_raft_term(m);

    if (term <= raft_current_term(&r->raft) + ahead_max) {
        return true;
    }
    node_io_event(&r->io, EVENT_WARN, "term_rejected peer=%llu term=%llu",
                  member_number(m->server_id), (unsigned long long)term);
    return false;
}

bool filter_message(struct replica *r, struct raft_message *m)
{
    if (!term_is_plausible(r, m)) {
        return false;
    }
    switch (m->type) {
    case RAFT_APPEND_ENTRIES:
        return filter_append_entries(r, &m->append_entries);
    case RAFT_APPEND_ENTRIES_RESULT:
        return filter_append_result(r, m->server_id, &m->append_entries_result);
    case RAFT_REQUEST_VOTE:
        filter_silent_leader(r);
        if (m->request_vote.pre_vote && election_is_pending(r, m->server_id) &&
            m->request_vote.term >= replica_term(r)) {
            return false;
        }
        return voting_filter_request(r, &m->request_vote);
    case RAFT_REQUEST_VOTE_RESULT:
        return filter_vote_result(r, &m->request_vote_result);
    case RAFT_INSTALL_SNAPSHOT:
        return filter_offer(r, &m->install_snapshot);
    case RAFT_TIMEOUT_NOW:
        leader_transfer_accept(r, m->timeout_now.term);
        /* While loading it would give the leadership back. */
        return voting_may_campaign(r) && !replica_is_loading(r);
    }
    return false;
}

/* B2: libraft must learn that a configuration is committed before it receives
 * the next one. So the message without its entries is stepped first. If a
 * change is still open after that, the new one in the leader's log proves that
 * it is committed: a leader starts no change before the last one is. */
void filter_before_change(struct replica *r, const struct raft_message *m)
{
    const struct raft_append_entries *ae = &m->append_entries;
    struct raft_message before = *m;
    uint64_t open;

    if (ae->n_entries == 0 || ae->entries[0].type != RAFT_CHANGE ||
        ae->term < raft_current_term(&r->raft) || r->install.active) {
        return;
    }
    before.append_entries.n_entries = 0;
    before.append_entries.entries = NULL;
    driver_receive(r, &before);
    open = r->raft.configuration_uncommitted_index;
    if (!r->failed && open != 0 && open <= ae->prev_log_index &&
        raftlog_term(r->log, ae->prev_log_index) == ae->prev_log_term) {
        configuration_deliver(r, open);
    }
}
