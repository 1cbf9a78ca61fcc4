#include "node/replica/handover.h"

#include "node/replica/state.h"
#include "util/number.h"

enum {
    STALL_TIMEOUTS = 3, /* for HANDOVER_STUCK and HANDOVER_DISK_STALL */
    /* A threshold ends this long after the slowness. A leader that was replaced
     * gets no leadership by priority for as long. */
    CALM_MS = 10 * 60 * 1000,
    /* Slowness has ended if no leader was slow for this long. */
    QUIET_MS = 60 * 1000,
    /* A priority counts after the node has been healthy for this long. */
    HEALTHY_MS = 10000,
    /* Then the probes of a former leader show only its time as a follower. */
    FOLLOWER_MS = PROBE_SECONDS * 1000
};

/* ---- the rules ---- */

static struct handover_verdict verdict(enum handover_reason reason,
                                       uint64_t target)
{
    return (struct handover_verdict){reason, target};
}

struct handover_verdict handover_decide(const struct handover_facts *f)
{
    const struct sickness *s = &f->sickness;
    uint64_t stall_ms = STALL_TIMEOUTS * f->timeout_ms + f->grace_ms;
    bool is_slow = f->replaces_sick && s->is_slow;

    if (is_slow && number_min(s->stuck_ms, f->led_ms) >= stall_ms) {
        return verdict(HANDOVER_STUCK, 0);
    }
    if (f->write_ms > stall_ms && !f->has_failed) {
        return verdict(HANDOVER_DISK_STALL, 0);
    }
    if (f->is_loading) {
        return verdict(HANDOVER_LOADING, 0);
    }
    if (f->has_failed) {
        return verdict(HANDOVER_NONE, 0);
    }
    if (f->voter_ahead != 0) {
        return verdict(HANDOVER_BACKLOG, f->voter_ahead);
    }
    if (f->led_ms < DIAGNOSIS_CONFIRM_MS || f->grace_ms > 0) {
        return verdict(HANDOVER_NONE, 0);
    }
    if (is_slow && f->slow_ms >= DIAGNOSIS_CONFIRM_MS &&
        s->commit_us > f->threshold_us) {
        return verdict(HANDOVER_SLOW, f->voter_best);
    }
    if (f->best_takes_priority && !f->is_placed) {
        return verdict(HANDOVER_PRIORITY, f->voter_best);
    }
    return verdict(HANDOVER_NONE, 0);
}

/* ---- the facts ---- */

static bool is_candidate(const struct replica *r,
                         const struct replica_peer *peer)
{
    return peer->connected && replica_is_voter(r, peer->id);
}

/* The voter that has applied the most, if this node is far from that; else 0.
 * The other voter is ahead, so it does not give the leadership back. */
static uint64_t find_voter_ahead(const struct replica *r)
{
    uint64_t id = 0, index = 0;

    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        const struct replica_peer *peer = &r->peers[i];
        if (peer->hashes.applied_index > index && is_candidate(r, peer)) {
            id = peer->id;
            index = peer->hashes.applied_index;
        }
    }
    return apply_is_far_from(r, index) ? id : 0;
}

/* A priority that does not count yet ranks below all others. */
static uint64_t rank_of(const struct diagnosis_voter *v)
{
    return v->report.is_settled ? (uint64_t)v->report.priority + 1 : 0;
}

/* NULL: no other voter is healthy. */
static const struct diagnosis_voter *find_best_voter(const struct replica *r)
{
    const struct diagnosis_voter *best = NULL;

    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        const struct replica_peer *peer = &r->peers[i];
        const struct diagnosis_voter *v = replica_diagnosis(r, peer->id);

        if (is_candidate(r, peer) && peer->health.ready && v->report.can_help &&
            v->now.commit_us != SICKNESS_UNKNOWN &&
            v->now.cause == SICKNESS_NONE &&
            (best == NULL || rank_of(v) > rank_of(best) ||
             (rank_of(v) == rank_of(best) &&
              v->now.commit_us < best->now.commit_us))) {
            best = v;
        }
    }
    return best;
}

static uint32_t highest_threshold_us(const struct replica *r)
{
    uint64_t us = r->handover.threshold_us;

    for (unsigned i = 0; i < r->diagnosis.n_voters; i++) {
        us = number_max(us, r->diagnosis.voters[i].report.threshold_us);
    }
    return (uint32_t)us;
}

static struct handover_facts collect_facts(struct replica *r)
{
    const struct diagnosis_voter *self = replica_diagnosis(r, r->options.id);
    const struct diagnosis_voter *best = find_best_voter(r);
    struct raftlog_stats log;

    raftlog_get_stats(r->log, &log);
    return (struct handover_facts){
        .replaces_sick = r->options.replaces_sick_leader,
        .is_placed = r->handover.last.reason == HANDOVER_REQUEST,
        .has_failed = leader_transfer_has_failed(r),
        .is_loading = replica_is_loading(r),
        .timeout_ms = r->options.election_timeout_ms,
        .grace_ms = pulse_grace_ms(r),
        .led_ms = replica_now(r) - r->handover.since_ms,
        .write_ms = log.oldest_write_ms,
        .sickness = self->now,
        .slow_ms = self->slow_ms,
        .threshold_us = highest_threshold_us(r),
        .voter_ahead = find_voter_ahead(r),
        .voter_best = best != NULL ? best->id : 0,
        .best_takes_priority =
            best != NULL && best->report.is_settled &&
            best->report.priority > r->options.leader_priority};
}

/* ---- threshold and priority ---- */

static void set_threshold(struct replica *r, uint32_t commit_us)
{
    r->handover.threshold_us =
        (uint32_t)number_min(2 * (uint64_t)commit_us, UINT32_MAX);
    r->handover.threshold_until_ms = replica_now(r) + CALM_MS;
}

static void update_threshold(struct replica *r, const struct sickness *own)
{
    struct handover *h = &r->handover;
    uint64_t now = replica_now(r), followed_ms = now - h->led_ms;

    if (h->needs_threshold && own->commit_us != SICKNESS_UNKNOWN &&
        r->diagnosis.n_voters > 0 && own->stuck_ms == 0) {
        h->needs_threshold = false;
        set_threshold(r, own->commit_us);
    }
    if ((replica_is_leader(r) && h->last.reason == HANDOVER_REQUEST) ||
        (replica_diagnosis(r, replica_leader(r))->now.is_slow &&
         now + CALM_MS < h->threshold_until_ms + QUIET_MS)) {
        h->threshold_until_ms = now + CALM_MS;
    }
    /* Unless it was placed, a node's threshold is meant for other leaders. */
    if (now >= h->threshold_until_ms ||
        (replica_is_leader(r) && !leader_transfer_is_active(r) &&
         h->last.reason != HANDOVER_REQUEST) ||
        (own->is_slow && followed_ms >= FOLLOWER_MS &&
         followed_ms < 2 * (uint64_t)FOLLOWER_MS)) {
        h->threshold_us = 0;
    }
}

static void delay_priority(struct replica *r, uint64_t ms)
{
    r->handover.priority_ms =
        number_max(r->handover.priority_ms, replica_now(r) + ms);
}

void handover_describe(const struct replica *r, struct wire_fitness *out)
{
    out->priority = r->options.leader_priority;
    out->is_settled = r->handover.priority_ms != 0 &&
                      r->driver.now_ms >= r->handover.priority_ms;
    out->threshold_us = r->handover.threshold_us;
}

/* ---- acting ---- */

static void act(struct replica *r, const struct handover_facts *f,
                struct handover_verdict v)
{
    if (v.reason == HANDOVER_DISK_STALL) {
        node_io_event(&r->io, EVENT_WARN, "disk_stalled write_ms=%llu",
                      (unsigned long long)f->write_ms);
    }
    if (v.reason == HANDOVER_STUCK || v.reason == HANDOVER_SLOW) {
        node_io_event(&r->io, EVENT_WARN,
                      "leader_%s reason=%s commit_us=%u others_us=%u",
                      handover_reason_name(v.reason),
                      sickness_cause_name(f->sickness.cause),
                      f->sickness.commit_us, f->sickness.others_us);
    }
    if (v.reason == HANDOVER_STUCK || v.reason == HANDOVER_SLOW ||
        v.reason == HANDOVER_DISK_STALL) {
        delay_priority(r, CALM_MS);
    }
    if (v.reason == HANDOVER_SLOW) {
        set_threshold(r, f->sickness.commit_us);
    }
    leader_transfer_begin(r, v.target, v.reason);
}

void handover_tick(struct replica *r)
{
    const struct diagnosis_voter *self = replica_diagnosis(r, r->options.id);
    struct handover_facts facts;
    struct handover_verdict v;

    handover_note_leader(r);
    if (replica_is_leader(r)) {
        r->handover.led_ms = replica_now(r);
    }
    if (!self->is_known || self->cause != SICKNESS_NONE ||
        r->handover.priority_ms == 0) {
        delay_priority(r, HEALTHY_MS);
    }
    update_threshold(r, &self->now);
    if (!replica_is_leader(r) || leader_transfer_is_active(r) ||
        replica_n_voters(r) < 2) {
        return;
    }
    facts = collect_facts(r);
    v = handover_decide(&facts);
    if (v.reason != HANDOVER_NONE) {
        act(r, &facts, v);
    }
}

/* ---- why leadership moved ---- */

const struct handover *replica_handover(const struct replica *r)
{
    return &r->handover;
}

void handover_note_leader(struct replica *r)
{
    struct handover *h = &r->handover;

    if (replica_leader(r) == 0 || replica_term(r) == h->term) {
        return;
    }
    if (h->announced.term >= h->term && h->announced.reason != HANDOVER_NONE) {
        h->last = h->announced;
    } else if (h->leader != 0) {
        h->last = (struct handover_move){h->term, h->leader, HANDOVER_FAILURE,
                                         SICKNESS_NONE};
    }
    h->n_moves[h->last.reason] += h->last.reason != HANDOVER_NONE;
    if (h->leader == r->options.id && h->last.reason == HANDOVER_FAILURE) {
        delay_priority(r, CALM_MS);
    }
    h->term = replica_term(r);
    h->leader = replica_leader(r);
    h->since_ms = replica_now(r);
    h->needs_threshold =
        replica_is_leader(r) && h->last.reason == HANDOVER_REQUEST;
}

/* In the main lane, the announcement of a transfer precedes its TimeoutNow. */
void handover_announce(struct replica *r, enum handover_reason reason,
                       bool has_resigned)
{
    struct handover_move move = {replica_term(r), r->options.id, reason,
                                 SICKNESS_NONE};
    struct wire_message m = {.type = WIRE_HANDOVER};

    if (reason == HANDOVER_STUCK || reason == HANDOVER_SLOW) {
        move.cause = replica_diagnosis(r, r->options.id)->now.cause;
    }
    r->handover.announced = move;
    m.as.handover.term = move.term;
    m.as.handover.reason = (uint8_t)move.reason;
    m.as.handover.cause = (uint8_t)move.cause;
    m.as.handover.has_resigned = has_resigned;
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        struct wire_frame frame;

        if (r->peers[i].connected && r->peers[i].level >= LEVEL_7) {
            wire_encode(&m, &frame);
            frame.lane = has_resigned ? WIRE_LANE_URGENT : WIRE_LANE_MAIN;
            outbound_send(r, r->peers[i].id, &frame);
        }
    }
}

void handover_received(struct replica *r, const struct wire_message *m)
{
    struct handover *h = &r->handover;
    struct handover_move move = {m->as.handover.term, m->from, HANDOVER_FAILURE,
                                 SICKNESS_NONE};

    /* A later release may have more of both. */
    if (m->as.handover.reason < HANDOVER_N_REASONS) {
        move.reason = (enum handover_reason)m->as.handover.reason;
    }
    if (m->as.handover.cause < SICKNESS_N_CAUSES) {
        move.cause = (enum sickness_cause)m->as.handover.cause;
    }
    if (move.term >= h->term) {
        h->announced = move;
    } else if (move.term == h->last.term && move.reason != HANDOVER_NONE &&
               h->last.reason == HANDOVER_FAILURE) {
        /* The new leader's messages were faster. The counters must not fall,
         * so they keep the failure. */
        h->last = move;
    }
    if (m->as.handover.has_resigned && move.term == replica_term(r)) {
        leader_loss_resigned(r, m->from);
    }
}
