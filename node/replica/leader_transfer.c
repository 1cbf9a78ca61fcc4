#include "node/replica/state.h"

#include <assert.h>
#include <string.h>

#include "util/number.h"

/* The time limits, in eighths of the election timeout. */
enum span {
    /* A target is close if it persists a round of entries within this time. */
    SPAN_CLOSE = 1,
    /* From this time on, any voter is a target, and SPAN_CLOSE_LATE suffices:
     * a far node or a slow disk is never closer. */
    SPAN_LATE = 16,
    SPAN_CLOSE_LATE = 4,
    SPAN_ELECTING = 4,
    SPAN_RESTING = 8,
    SPAN_TRANSFER = 32,
    SPAN_FAILED = 80, /* until the next transfer that nobody has requested */
    /* Twice the longest random timeout of the other voters. */
    SPAN_ABSTAIN = 32
};

static uint64_t span_ms(const struct replica *r, enum span span)
{
    return (uint64_t)r->options.election_timeout_ms * span / 8;
}

/* If this disk is slow, that of the target may be too. Entries that are
 * accepted while the target writes its vote would make it lose the election. A
 * far target needs a round trip for each step. */
static uint64_t slack_ms(struct replica *r, uint64_t target)
{
    enum { N_WRITES = 4, N_TRIPS = 2 };
    const struct replica_peer *peer =
        replica_find_peer(r, target != 0 ? target : successor_find(r, 0, 0).id);
    uint64_t trip_us = peer != NULL ? pulse_trip_us(&peer->link) : 0, ms;
    struct raftlog_stats log;

    raftlog_get_stats(r->log, &log);
    ms = (N_WRITES * log.recent_write_us + N_TRIPS * trip_us) / 1000;
    return ms < span_ms(r, SPAN_ELECTING)
               ? 0
               : number_min(ms, (uint64_t)ELECTION_DELAY_TIMEOUTS *
                                    r->options.election_timeout_ms);
}

static uint64_t transfer_end_ms(const struct replica *r)
{
    return r->transfer.begin_ms + span_ms(r, SPAN_TRANSFER) +
           2 * r->transfer.slack_ms; /* to catch up, and to be elected */
}

/* ---- phases ---- */

static void enter(struct replica *r, enum leader_transfer_phase next)
{
    /* For each phase, the bits of those that may follow. */
    static const unsigned allowed[] = {
        [LEADER_TRANSFER_IDLE] = 1U << LEADER_TRANSFER_CATCHING_UP,
        [LEADER_TRANSFER_CATCHING_UP] =
            1U << LEADER_TRANSFER_ELECTING | 1U << LEADER_TRANSFER_IDLE,
        [LEADER_TRANSFER_ELECTING] =
            1U << LEADER_TRANSFER_RESTING | 1U << LEADER_TRANSFER_IDLE,
        [LEADER_TRANSFER_RESTING] =
            1U << LEADER_TRANSFER_CATCHING_UP | 1U << LEADER_TRANSFER_IDLE};
    struct leader_transfer *t = &r->transfer;

    assert((allowed[t->phase] & 1U << next) != 0);
    if (t->phase == LEADER_TRANSFER_ELECTING && replica_is_leader(r)) {
        /* TimeoutNow may still arrive: then this node loses leadership as to
         * any candidate. */
        libraft_cancel_transfer(&r->raft);
    }
    t->phase = next;
    t->has_started = false;
    t->trip_ms = 0;
    t->phase_ms = replica_now(r);
}

bool leader_transfer_is_active(const struct replica *r)
{
    return r->transfer.phase != LEADER_TRANSFER_IDLE;
}

bool leader_transfer_refuses_proposals(const struct replica *r)
{
    return r->transfer.phase == LEADER_TRANSFER_ELECTING;
}

bool leader_transfer_has_failed(const struct replica *r)
{
    return r->driver.now_ms < r->transfer.failed_until_ms;
}

bool leader_transfer_abstains(const struct replica *r)
{
    return r->driver.now_ms < r->transfer.abstain_until_ms;
}

void leader_transfer_accept(struct replica *r, uint64_t term)
{
    if (term > r->transfer.term) {
        r->transfer.abstain_until_ms = 0;
    }
}

static void begin_round(struct replica *r)
{
    r->transfer.round_index = raft_last_index(&r->raft);
    r->transfer.round_ms = replica_now(r);
}

static void abstain(struct replica *r)
{
    r->transfer.abstain_until_ms = replica_now(r) + span_ms(r, SPAN_ABSTAIN);
}

static void resign(struct replica *r)
{
    node_io_event(&r->io, EVENT_INFO, "leader_resigned term=%llu reason=%s",
                  (unsigned long long)replica_term(r),
                  handover_reason_name(r->transfer.reason));
    abstain(r);
    leader_changes_announce(r, r->transfer.reason, true);
    voting_enter_term(r, replica_term(r) + 1, r->options.id);
}

void leader_transfer_begin(struct replica *r, uint64_t target,
                           enum handover_reason reason)
{
    assert(!leader_transfer_is_active(r));
    r->transfer = (struct leader_transfer){.reason = reason,
                                           .target = target,
                                           .term = replica_term(r),
                                           .begin_ms = replica_now(r),
                                           .slack_ms = slack_ms(r, target)};
    if (reason == HANDOVER_STUCK) {
        resign(r);
        return;
    }
    enter(r, LEADER_TRANSFER_CATCHING_UP);
    begin_round(r);
}

/* Whether a transfer that has ended leaves a sick leader in its term. If that
 * leader has lost its majority, it is a follower by now, but its queued entries
 * would delay the election. */
static bool must_resign(const struct replica *r)
{
    const struct leader_transfer *t = &r->transfer;
    const struct sickness *s = &replica_diagnosis(r, r->options.id)->now;

    if (replica_term(r) != t->term) {
        return false;
    }
    return t->reason == HANDOVER_SLOW
               ? s->is_slow || !replica_is_leader(r)
               : t->reason == HANDOVER_REQUEST && s->is_slow && s->stuck_ms > 0;
}

static void end(struct replica *r, bool done)
{
    struct leader_transfer *t = &r->transfer;
    bool was_draining = t->draining, was_requested = t->requested;

    enter(r, LEADER_TRANSFER_IDLE);
    t->draining = t->requested = false;
    node_io_event(&r->io, EVENT_INFO, "leader_transfer_%s leader=%llu",
                  done ? "done" : "failed", member_number(replica_leader(r)));
    if (must_resign(r)) {
        resign(r);
        done = true;
    } else if (!done) {
        t->failed_until_ms = replica_now(r) + span_ms(r, SPAN_FAILED);
        leader_changes_announce(r, HANDOVER_NONE, false);
    } else if (t->reason == HANDOVER_SLOW) {
        abstain(r); /* the target may still lose its election */
    }
    if (was_draining) {
        r->events.drained(r->events.ctx);
    }
    if (was_requested) {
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

static bool is_late(const struct replica *r)
{
    return r->driver.now_ms >= r->transfer.begin_ms + span_ms(r, SPAN_LATE);
}

/* A connected voter that has persisted the log through `last`; 0: none. At
 * first it must rank as high as any other, apart from its speed. The target of
 * the previous attempt may hang, so another one is preferred. */
static uint64_t find_target(struct replica *r, uint64_t last)
{
    const struct leader_transfer *t = &r->transfer;
    const uint64_t excepted[] = {t->tried, 0};
    struct successor best;

    if (t->target != 0) {
        const struct replica_peer *peer = replica_find_peer(r, t->target);

        return peer != NULL && peer->connected &&
                       replica_is_voter(r, t->target) &&
                       lag_of(r, t->target, last) == 0
                   ? t->target
                   : 0;
    }
    best = successor_find(r, 0, 0);
    for (unsigned i = 0; i < 2; i++) {
        struct successor s = successor_find(r, last, excepted[i]);

        if (s.id != 0 &&
            (is_late(r) || successor_compare(&s, &best, SUCCESSOR_READY,
                                             SUCCESSOR_PRIORITY) == 0)) {
            return s.id;
        }
    }
    return 0;
}

/* Whether proposals can be refused, because a target will have the whole log in
 * a moment. */
static bool target_is_close(struct replica *r, uint64_t now)
{
    struct leader_transfer *t = &r->transfer;
    if (find_target(r, t->round_index) == 0) {
        return false;
    }
    if (now - t->round_ms > (is_late(r)
                                 ? span_ms(r, SPAN_CLOSE_LATE) + t->slack_ms
                                 : span_ms(r, SPAN_CLOSE))) {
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
    if (replica_load_of(r, id) == REPLICA_LOADING) {
        return err_set(info, ERR_AGAIN,
                       "node %llu is loading its data; retry when it is ready",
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
    int rv = 0;
    if (r->failed || raft_state(&r->raft) != RAFT_LEADER) {
        return err_set(info, ERR_NOTLEADER, "node %llu is not the leader",
                       member_number(r->options.id));
    }
    if (target == r->options.id && !leader_transfer_is_active(r)) {
        handover_place(r);
        return err_set(info, ERR_EXISTS, "node %llu is already the leader",
                       member_number(target));
    }
    if (replica_n_voters(r) < 2) {
        return err_set(info, ERR_INVALID,
                       "node %llu is the only voter: no other node can lead",
                       member_number(r->options.id));
    }
    if (target != r->options.id) {
        rv = target == 0 ? check_any_target(r, info)
                         : check_member(r, target, info);
    }
    if (rv != 0) {
        return rv;
    }
    if (leader_transfer_is_active(r)) {
        return err_set(info, ERR_BUSY,
                       "a leadership transfer is already in progress");
    }
    leader_transfer_begin(r, target, HANDOVER_REQUEST);
    r->transfer.requested = true;
    return 0;
}

void replica_drain(struct replica *r, uint64_t target)
{
    if (!leader_transfer_is_active(r)) {
        leader_transfer_begin(r, target, HANDOVER_SHUTDOWN);
    }
    r->transfer.draining = true;
    driver_report_change(r);
}

/* ---- progress ---- */

/* The round trip to a target; 0: unknown. */
static uint64_t trip_ms(struct replica *r, uint64_t id)
{
    uint32_t us = probe_link_result(r, replica_find_peer(r, id)).trip_us;

    return us != SICKNESS_UNKNOWN ? us / 1000 : 0;
}

/* Make the target campaign if it has the whole log. */
static void start_election(struct replica *r)
{
    struct raft_event event;
    uint64_t target;
    if (r->transfer.has_started) {
        return;
    }
    r->writer.calls.submit(r->writer.calls.ctx, true);
    target = find_target(r, raft_last_index(&r->raft));
    if (target == 0) {
        return;
    }
    r->transfer.tried = target;
    leader_changes_announce(r, r->transfer.reason, false);
    memset(&event, 0, sizeof event);
    event.type = RAFT_TRANSFER;
    event.transfer.server_id = target;
    if (driver_step(r, &event) == 0) {
        r->transfer.has_started = true;
        r->transfer.phase_ms = replica_now(r);
        r->transfer.trip_ms = trip_ms(r, target);
        node_io_event(
            &r->io, EVENT_INFO, "leader_transfer_started to=%llu reason=%s",
            member_number(target), handover_reason_name(r->transfer.reason));
    }
}

/* UINT64_MAX: the phase ends only by an event, or with the transfer. */
static uint64_t phase_end_ms(const struct replica *r)
{
    const struct leader_transfer *t = &r->transfer;

    switch (t->phase) {
    case LEADER_TRANSFER_ELECTING:
        return t->phase_ms + span_ms(r, SPAN_ELECTING) + t->slack_ms +
               t->trip_ms;
    case LEADER_TRANSFER_RESTING:
        return t->phase_ms + span_ms(r, SPAN_RESTING);
    default:
        return UINT64_MAX;
    }
}

void leader_transfer_poll(struct replica *r)
{
    struct leader_transfer *t = &r->transfer;
    uint64_t now;
    if (!leader_transfer_is_active(r) || r->failed) {
        return;
    }
    now = replica_now(r);
    if (!replica_is_leader(r) || now >= transfer_end_ms(r) ||
        replica_n_voters(r) < 2 || (t->draining && replica_is_cut_off(r))) {
        end(r, !replica_is_leader(r));
        return;
    }
    if (now >= phase_end_ms(r)) {
        enter(r, t->phase == LEADER_TRANSFER_ELECTING
                     ? LEADER_TRANSFER_RESTING
                     : LEADER_TRANSFER_CATCHING_UP);
    }
    if (t->phase == LEADER_TRANSFER_CATCHING_UP && target_is_close(r, now)) {
        enter(r, LEADER_TRANSFER_ELECTING);
    }
    if (t->phase == LEADER_TRANSFER_ELECTING) {
        start_election(r);
    }
}

uint64_t leader_transfer_deadline_ms(const struct replica *r)
{
    return leader_transfer_is_active(r)
               ? number_min(phase_end_ms(r), transfer_end_ms(r))
               : UINT64_MAX;
}
