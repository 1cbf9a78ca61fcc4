#include "node/replica/state.h"

#include <string.h>

const char *leader_transfer_reason_name(enum leader_transfer_reason reason)
{
    static const char *const names[] = {"none",       "request", "shutdown",
                                        "disk_stall", "loading", "backlog"};
    return names[reason];
}

static void begin_round(struct replica *r)
{
    r->transfer.round_index = raft_last_index(&r->raft);
    r->transfer.round_ms = replica_now(r);
}

static void begin(struct replica *r, uint64_t target,
                  enum leader_transfer_reason reason)
{
    memset(&r->transfer, 0, sizeof r->transfer);
    r->transfer.active = true;
    r->transfer.reason = reason;
    r->transfer.target = target;
    r->transfer.deadline_ms =
        replica_now(r) + 4 * (uint64_t)r->options.election_timeout_ms;
    begin_round(r);
}

/* Accept proposals again. TimeoutNow may still arrive: then this node loses
 * leadership as to any candidate. */
static void stop_refusing(struct replica *r)
{
    r->transfer.refuse_until_ms = 0;
    if (raft_state(&r->raft) == RAFT_LEADER) {
        libraft_cancel_transfer(&r->raft);
    }
}

static void end(struct replica *r, bool done)
{
    struct leader_transfer old = r->transfer;
    stop_refusing(r);
    node_io_event(&r->io, EVENT_INFO, "leader_transfer_%s leader=%llu",
                  done ? "done" : "failed", member_number(replica_leader(r)));
    memset(&r->transfer, 0, sizeof r->transfer);
    r->transfer.reason = old.reason;
    r->transfer.stall_retry_ms =
        replica_now(r) + 10 * (uint64_t)r->options.election_timeout_ms;
    if (old.draining) {
        r->events.drained(r->events.ctx);
    }
    if (old.requested) {
        r->events.transferred(r->events.ctx, done);
    }
}

/* ---- targets ---- */

/* How many entries through `last` a voter lacks. */
static uint64_t lag_of(struct replica *r, uint64_t id, uint64_t last)
{
    raft_index match = 0;
    raft_match_index(&r->raft, id, &match);
    return last > match ? last - match : 0;
}

static bool is_connected_voter(const struct replica *r,
                               const struct replica_peer *peer)
{
    return peer->id != 0 && peer->connected && replica_is_voter(r, peer->id);
}

static bool is_late(const struct replica *r)
{
    return r->driver.now_ms + 2 * (uint64_t)r->options.election_timeout_ms >=
           r->transfer.deadline_ms;
}

static bool is_wanted(const struct replica *r, const struct replica_peer *peer)
{
    if (r->transfer.target != 0) {
        return r->transfer.target == peer->id;
    }
    if (peer->health.ready || !peer->health.known || is_late(r)) {
        return true;
    }
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        if (r->peers[i].health.ready && is_connected_voter(r, &r->peers[i])) {
            return false;
        }
    }
    return true;
}

/* A connected voter that has persisted the log through `last`; 0: none. Each
 * attempt begins after the target of the previous one, which may hang. */
static uint64_t find_target(struct replica *r, uint64_t last)
{
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        const struct replica_peer *peer =
            &r->peers[(r->transfer.first_peer + i) % CLUSTER_MEMBERS_MAX];
        if (is_connected_voter(r, peer) && is_wanted(r, peer) &&
            lag_of(r, peer->id, last) == 0) {
            return peer->id;
        }
    }
    return 0;
}

/* Whether proposals can be refused, because a target will have the whole log in
 * a moment. */
static bool target_is_close(struct replica *r, uint64_t now)
{
    struct leader_transfer *t = &r->transfer;
    uint64_t timeout = r->options.election_timeout_ms;
    if (now < t->retry_ms || find_target(r, t->round_index) == 0) {
        return false;
    }
    if (now - t->round_ms > (is_late(r) ? timeout / 2 : timeout / 8)) {
        begin_round(r);
    }
    return find_target(r, t->round_index) != 0;
}

static int check_target(struct replica *r, uint64_t id, struct err_info *info)
{
    const struct replica_peer *peer = replica_find_peer(r, id);
    uint64_t lag = lag_of(r, id, raft_last_index(&r->raft));
    if (peer == NULL || !peer->connected) {
        return err_set(info, ERR_AGAIN, "node %llu is not connected",
                       member_number(id));
    }
    if (lag > 2 * r->options.uncommitted_entries_max) {
        return err_set(info, ERR_AGAIN,
                       "node %llu is %llu entries behind; retry when it has "
                       "caught up",
                       member_number(id), (unsigned long long)lag);
    }
    return 0;
}

static int check_any_target(struct replica *r, struct err_info *info)
{
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        uint64_t id = r->peers[i].id;
        if (id != 0 && replica_is_voter(r, id) &&
            check_target(r, id, NULL) == 0) {
            return 0;
        }
    }
    return err_set(info, ERR_AGAIN,
                   "no other voter is connected and has caught up; see INFO "
                   "replication");
}

static int check_member(struct replica *r, uint64_t id, struct err_info *info)
{
    const struct raft_server *server = replica_find_server(r, id);
    if (server == NULL) {
        return err_set(info, ERR_NOTFOUND,
                       "node %llu is not a member of this cluster",
                       member_number(id));
    }
    if (server->role != RAFT_VOTER) {
        return err_set(info, ERR_INVALID,
                       "node %llu is not a voter and cannot lead",
                       member_number(id));
    }
    return check_target(r, id, info);
}

/* ---- requests ---- */

int replica_transfer(struct replica *r, uint64_t number, struct err_info *info)
{
    uint64_t target = replica_member_id(r, number);
    int rv;
    if (r->failed || raft_state(&r->raft) != RAFT_LEADER) {
        return err_set(info, ERR_NOTLEADER, "node %llu is not the leader",
                       member_number(r->options.id));
    }
    if (target == r->options.id) {
        return err_set(info, ERR_EXISTS, "node %llu is already the leader",
                       member_number(target));
    }
    if (replica_n_voters(r) < 2) {
        return err_set(info, ERR_INVALID,
                       "node %llu is the only voter: no other node can lead",
                       member_number(r->options.id));
    }
    rv =
        target == 0 ? check_any_target(r, info) : check_member(r, target, info);
    if (rv != 0) {
        return rv;
    }
    if (r->transfer.active) {
        return err_set(info, ERR_BUSY,
                       "a leadership transfer is already in progress");
    }
    begin(r, target, LEADER_TRANSFER_REQUEST);
    r->transfer.requested = true;
    return 0;
}

void replica_drain(struct replica *r, uint64_t target)
{
    if (!r->transfer.active) {
        begin(r, target, LEADER_TRANSFER_SHUTDOWN);
    }
    r->transfer.draining = true;
    driver_report_change(r);
}

/* ---- progress ---- */

/* Make the target campaign if it has the whole log. */
static void start_election(struct replica *r)
{
    struct raft_event event;
    uint64_t target;
    if (raft_transferee(&r->raft) != 0) {
        return; /* started */
    }
    r->writer.calls.submit(r->writer.calls.ctx, true);
    target = find_target(r, raft_last_index(&r->raft));
    if (target == 0) {
        return;
    }
    r->transfer.first_peer =
        (unsigned)(replica_find_peer(r, target) - r->peers) + 1;
    memset(&event, 0, sizeof event);
    event.type = RAFT_TRANSFER;
    event.transfer.server_id = target;
    if (driver_step(r, &event) == 0) {
        node_io_event(&r->io, EVENT_INFO,
                      "leader_transfer_started to=%llu reason=%s",
                      member_number(target),
                      leader_transfer_reason_name(r->transfer.reason));
    }
}

void leader_transfer_poll(struct replica *r)
{
    struct leader_transfer *t = &r->transfer;
    uint64_t timeout = r->options.election_timeout_ms;
    uint64_t now;
    if (!t->active || r->failed) {
        return;
    }
    now = replica_now(r);
    if (raft_state(&r->raft) != RAFT_LEADER) {
        end(r, true);
    } else if (now >= t->deadline_ms || replica_n_voters(r) < 2 ||
               (t->draining && replica_is_cut_off(r))) {
        end(r, false);
    } else if (t->refuse_until_ms != 0 && now >= t->refuse_until_ms) {
        stop_refusing(r);
        t->retry_ms = now + timeout;
    } else if (t->refuse_until_ms != 0 || target_is_close(r, now)) {
        if (t->refuse_until_ms == 0) {
            t->refuse_until_ms = now + timeout / 2;
        }
        start_election(r);
    }
}

uint64_t leader_transfer_deadline_ms(const struct replica *r)
{
    const struct leader_transfer *t = &r->transfer;
    uint64_t next_ms =
        t->refuse_until_ms != 0 ? t->refuse_until_ms : t->retry_ms;
    if (!t->active) {
        return UINT64_MAX;
    }
    return next_ms > r->driver.now_ms && next_ms < t->deadline_ms
               ? next_ms
               : t->deadline_ms;
}

/* The voter that has applied the most, if this node is far from that; else 0.
 * The other voter is ahead, so it does not give the leadership back. */
static uint64_t find_voter_ahead(const struct replica *r)
{
    uint64_t id = 0, index = 0;
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        const struct replica_peer *peer = &r->peers[i];
        if (peer->hashes.applied_index > index && is_connected_voter(r, peer)) {
            id = peer->id;
            index = peer->hashes.applied_index;
        }
    }
    return apply_is_far_from(r, index) ? id : 0;
}

/* A leader whose disk stalls would stay leader: it sends heartbeats and commits
 * through the other nodes. So would one that loads a snapshot, or that has a
 * long backlog to apply before it can answer. */
void leader_transfer_tick(struct replica *r)
{
    struct raftlog_stats stats;
    uint64_t ahead;
    if (raft_state(&r->raft) != RAFT_LEADER || r->transfer.active ||
        replica_n_voters(r) < 2) {
        return;
    }
    raftlog_get_stats(r->log, &stats);
    ahead = find_voter_ahead(r);
    if (replica_now(r) >= r->transfer.stall_retry_ms &&
        stats.oldest_write_ms >
            3 * (uint64_t)r->options.election_timeout_ms + pulse_grace_ms(r)) {
        node_io_event(&r->io, EVENT_WARN, "disk_stalled write_ms=%llu",
                      (unsigned long long)stats.oldest_write_ms);
        begin(r, 0, LEADER_TRANSFER_DISK_STALL);
    } else if (replica_is_loading(r)) {
        begin(r, 0, LEADER_TRANSFER_LOADING);
    } else if (ahead != 0 && replica_now(r) >= r->transfer.stall_retry_ms) {
        begin(r, ahead, LEADER_TRANSFER_BACKLOG);
    }
}
