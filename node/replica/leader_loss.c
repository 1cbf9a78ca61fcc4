#include "node/replica/state.h"

#include <string.h>

enum { CAMPAIGN_INTERVAL_MS = 2, LATE_REPORTS_MS = 10 };

/* ---- is it confirmed ---- */

/* Whether a peer has lost the same leader. A report expires after two election
 * timeouts: its sender has campaigned since, or is connected again. */
static bool lost_same_leader(const struct replica *r,
                             const struct replica_peer *peer)
{
    return peer->id != 0 && peer->loss.term == r->loss.term &&
           peer->loss.leader == r->loss.leader && peer->id != r->loss.leader &&
           r->driver.now_ms - peer->loss.received_ms <=
               2 * (uint64_t)r->options.election_timeout_ms &&
           replica_is_voter(r, peer->id);
}

/* Voters that have lost the leader, including this one. */
static unsigned n_reports(const struct replica *r)
{
    unsigned n = 1;
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        n += lost_same_leader(r, &r->peers[i]);
    }
    return n;
}

static void reported_log_end(const struct replica *r, uint64_t *index,
                             uint64_t *term)
{
    replica_log_end(r, index, term);
    *index -= r->loss.is_unfit && *index > 0;
}

/* Whether this node has the longest log of those that lost the leader. */
static bool is_best_candidate(const struct replica *r)
{
    uint64_t index;
    uint64_t term;
    reported_log_end(r, &index, &term);
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        const struct replica_peer *peer = &r->peers[i];
        const struct leader_loss_report *other = &peer->loss;
        if (lost_same_leader(r, peer) &&
            (other->last_term > term ||
             (other->last_term == term &&
              (other->last_index > index ||
               (other->last_index == index && peer->id < r->options.id))))) {
            return false;
        }
    }
    return true;
}

/* ---- shorter timeouts ---- */

/* They start now, so that the best candidate is not disturbed. A third of the
 * timeout has to suffice for a vote and two durable writes. */
static void fast_election_start(struct replica *r, uint64_t now)
{
    unsigned timeout = r->options.election_timeout_ms / 3;
    if (r->loss.fast_until_ms == 0) {
        r->loss.fast_until_ms = now + r->options.election_timeout_ms;
        libraft_set_timer_start(&r->raft, now);
        raft_set_election_timeout(&r->raft, timeout < 10 ? 10 : timeout);
    }
}

static void fast_election_end(struct replica *r)
{
    if (r->loss.fast_until_ms != 0) {
        r->loss.fast_until_ms = 0;
        raft_set_election_timeout(&r->raft, r->options.election_timeout_ms);
    }
}

bool leader_loss_is_confirmed(const struct replica *r, uint64_t leader)
{
    return r->loss.fast_until_ms != 0 && r->loss.leader == leader;
}

/* ---- silence ---- */

bool leader_loss_is_silent(const struct replica *r)
{
    return r->raft.state == RAFT_FOLLOWER && replica_leader(r) != 0 &&
           (pulse_is_overdue(r) ||
            r->driver.now_ms - r->raft.election_timer_start >=
                r->options.election_timeout_ms);
}

/* When the silence of the leader is to be reported. */
static uint64_t silence_deadline_ms(const struct replica *r)
{
    if (r->raft.state != RAFT_FOLLOWER || replica_leader(r) == 0 ||
        r->loss.silent_ms == r->raft.election_timer_start ||
        r->loss.fast_until_ms != 0) {
        return UINT64_MAX;
    }
    return pulse_is_overdue(r)
               ? 0
               : r->raft.election_timer_start + r->options.election_timeout_ms;
}

/* ---- campaign ---- */

/* libraft would start its timer again if it could not campaign yet. */
static void request_pre_votes(struct replica *r)
{
    struct raft_event event;
    if (r->raft.last_stored < raft_last_index(&r->raft) || r->install.active) {
        return;
    }
    memset(&event, 0, sizeof event);
    event.type = RAFT_TIMEOUT;
    libraft_expire_timer(&r->raft);
    driver_step(r, &event);
}

static void campaign(struct replica *r, uint64_t now)
{
    struct raft_message m;
    uint64_t index;
    uint64_t term;
    if (now >= r->loss.deadline_ms || raft_state(&r->raft) != RAFT_FOLLOWER ||
        raft_current_term(&r->raft) != r->loss.term ||
        replica_leader(r) != r->loss.leader ||
        (r->loss.silent &&
         (!leader_loss_is_silent(r) || !is_best_candidate(r)))) {
        r->loss.campaigning = false;
        return;
    }
    r->loss.next_ms = now + CAMPAIGN_INTERVAL_MS;
    if (r->loss.silent) {
        request_pre_votes(r);
        return;
    }
    replica_log_end(r, &index, &term);
    memset(&m, 0, sizeof m);
    m.type = RAFT_TIMEOUT_NOW;
    m.server_id = r->loss.leader;
    m.server_address = "";
    m.timeout_now.term = r->loss.term;
    m.timeout_now.last_log_index = index;
    m.timeout_now.last_log_term = term;
    driver_receive(r, &m);
}

static void consider_campaign(struct replica *r)
{
    uint64_t now = replica_now(r);
    if (r->loss.term == 0 || r->loss.term != raft_current_term(&r->raft) ||
        raft_state(&r->raft) != RAFT_FOLLOWER ||
        replica_leader(r) != r->loss.leader ||
        (r->loss.silent && !leader_loss_is_silent(r)) ||
        !replica_is_voter(r, r->options.id) ||
        n_reports(r) <= replica_n_voters(r) / 2 || !voting_may_campaign(r)) {
        return;
    }
    if (!r->loss.silent) {
        fast_election_start(r, now);
    }
    if (r->loss.campaigning || !is_best_candidate(r)) {
        return;
    }
    node_io_event(
        &r->io, EVENT_INFO, "leader_%s_confirmed leader=%llu term=%llu",
        r->loss.silent ? "silence" : "loss", member_number(r->loss.leader),
        (unsigned long long)r->loss.term);
    r->loss.campaigning = true;
    r->loss.deadline_ms = now + r->options.election_timeout_ms;
    if (r->loss.silent && n_reports(r) + 1 < replica_n_voters(r)) {
        /* Another majority may have another best candidate: a split vote. */
        r->loss.next_ms = now + LATE_REPORTS_MS;
        return;
    }
    campaign(r, now);
}

void leader_loss_persisted(struct replica *r)
{
    if (r->loss.campaigning &&
        r->loss.next_ms <= replica_now(r) + CAMPAIGN_INTERVAL_MS) {
        campaign(r, replica_now(r));
    }
}

void leader_loss_end_campaign(struct replica *r)
{
    r->loss.campaigning = false;
}

uint64_t leader_loss_deadline_ms(const struct replica *r)
{
    uint64_t silence = silence_deadline_ms(r);
    uint64_t deadline = UINT64_MAX;
    if (r->loss.campaigning) {
        deadline = r->loss.next_ms;
    }
    if (r->loss.fast_until_ms != 0 && r->loss.fast_until_ms < deadline) {
        deadline = r->loss.fast_until_ms;
    }
    return silence < deadline ? silence : deadline;
}

/* ---- reports ---- */

static void send_report(struct replica *r)
{
    struct wire_message m;
    memset(&m, 0, sizeof m);
    m.type = WIRE_LEADER_LOST;
    m.as.leader_lost.term = r->loss.term;
    m.as.leader_lost.leader_id = r->loss.leader;
    if (voting_may_campaign(r)) { /* otherwise report an empty log */
        reported_log_end(r, &m.as.leader_lost.last_index,
                         &m.as.leader_lost.last_term);
    }
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        if (r->peers[i].id != 0 && r->peers[i].id != r->loss.leader) {
            outbound_send_message(r, r->peers[i].id, &m);
        }
    }
}

static void report_loss(struct replica *r, bool silent)
{
    r->loss.term = raft_current_term(&r->raft);
    r->loss.leader = replica_leader(r);
    r->loss.silent = silent;
    r->loss.is_unfit = !successor_is_fit(r);
    send_report(r);
    consider_campaign(r);
}

static void withdraw_report(struct replica *r)
{
    r->loss.term = 0;
    r->loss.leader = 0;
    r->loss.campaigning = false;
    send_report(r);
}

void leader_loss_stepped(struct replica *r)
{
    uint64_t leader = replica_leader(r);
    if (leader != 0 && leader != r->loss.leader) {
        fast_election_end(r);
    } else if (leader != 0 && r->loss.silent && !leader_loss_is_silent(r)) {
        withdraw_report(r);
    }
}

void leader_loss_timer(struct replica *r)
{
    uint64_t now = replica_now(r);
    if (now >= silence_deadline_ms(r)) {
        r->loss.silent_ms = r->raft.election_timer_start;
        report_loss(r, true);
    }
    if (r->loss.campaigning && now >= r->loss.next_ms) {
        campaign(r, now);
    }
    if (now >= r->loss.fast_until_ms) {
        fast_election_end(r);
    }
}

void leader_loss_peer_lost(struct replica *r, uint64_t id)
{
    struct replica_peer *peer = replica_find_peer(r, id);
    if (peer != NULL) {
        peer->loss.term = 0; /* a withdrawal of its report could be lost */
    }
    if (raft_state(&r->raft) == RAFT_FOLLOWER && replica_leader(r) == id &&
        id != 0) {
        report_loss(r, false);
    }
}

void leader_loss_resigned(struct replica *r, uint64_t id)
{
    if (raft_state(&r->raft) == RAFT_FOLLOWER && replica_leader(r) == id) {
        r->loss.resigned_term = replica_term(r);
        report_loss(r, false);
    }
}

void leader_loss_peer_found(struct replica *r, uint64_t id)
{
    if (r->loss.leader == id && r->loss.term != r->loss.resigned_term) {
        fast_election_end(r);
        withdraw_report(r);
    } else if (r->loss.term != 0 && !r->loss.silent &&
               r->loss.term == raft_current_term(&r->raft)) {
        send_report(r); /* again, for the peer that has missed it */
    }
}

void leader_loss_reported(struct replica *r, const struct wire_message *m)
{
    struct replica_peer *peer = replica_find_peer(r, m->from);
    if (peer == NULL) {
        return;
    }
    peer->loss.term = m->as.leader_lost.term;
    peer->loss.leader = m->as.leader_lost.leader_id;
    peer->loss.last_index = m->as.leader_lost.last_index;
    peer->loss.last_term = m->as.leader_lost.last_term;
    peer->loss.received_ms = replica_now(r);
    consider_campaign(r);
}
