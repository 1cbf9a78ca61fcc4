/* Decides when a leader gives up its leadership; handover.h has the rules. */
#include "node/replica/handover.h"

#include "node/replica/state.h"
#include "util/number.h"

enum {
    STALL_TIMEOUTS = 3, /* for HANDOVER_STUCK and HANDOVER_DISK_STALL */
    /* A move that did not help counts for this long. */
    SLOW_MOVE_MS = 10 * 60 * 1000,
    /* After this time, the measurements of a former leader show only its time
     * as a follower, even if its queues took some seconds to drain. */
    FOLLOWER_MS = (PROBE_SECONDS + 3) * 1000
};

/* ---- the rules ---- */

static struct handover_verdict verdict(enum handover_reason reason,
                                       uint64_t target)
{
    return (struct handover_verdict){reason, target};
}

static bool takes_priority(const struct successor *next,
                           const struct successor *self)
{
    return next->is_ready && !next->is_sick && next->priority_counts &&
           next->priority > self->priority &&
           next->n_reached >= self->n_reached;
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
    if (f->commit_ms > stall_ms &&
        (f->replaces_sick || f->write_ms > stall_ms)) {
        return verdict(HANDOVER_STUCK, 0);
    }
    if (f->is_loading) {
        return verdict(HANDOVER_LOADING, 0);
    }
    if (f->has_failed ||
        successor_compare(&f->next, &f->self, SUCCESSOR_MAJORITY,
                          SUCCESSOR_BACKLOG) < 0) {
        return verdict(HANDOVER_NONE, 0);
    }
    if (f->full_ms >= DIAGNOSIS_CONFIRM_MS && f->next.has_space) {
        return verdict(HANDOVER_FULL, f->next.id);
    }
    if (f->next.is_ahead && !(f->follows_backlog && f->next.has_backlog)) {
        return verdict(HANDOVER_BACKLOG, f->next.id);
    }
    if (f->led_ms < DIAGNOSIS_CONFIRM_MS) {
        return verdict(HANDOVER_NONE, 0);
    }
    if (is_slow && f->slow_ms >= DIAGNOSIS_CONFIRM_MS &&
        s->commit_us > f->tolerated_us) {
        return verdict(HANDOVER_SLOW, 0);
    }
    if (!is_slow && !f->is_placed && takes_priority(&f->next, &f->self)) {
        return verdict(HANDOVER_PRIORITY, f->next.id);
    }
    return verdict(HANDOVER_NONE, 0);
}

/* ---- moves that did not help ---- */

static bool has_helped(struct replica *r, const struct handover_slow_move *m)
{
    uint64_t age_ms = replica_now(r) - m->at_ms;

    return age_ms >= FOLLOWER_MS && replica_leader(r) != m->from &&
           replica_diagnosis(r, m->from)->slow_ms >= age_ms;
}

static void count_slow_moves(struct replica *r)
{
    const struct leader_change *last = &r->changes.last;
    struct handover *h = &r->handover;
    struct handover_slow_move *oldest = h->slow_moves;

    for (unsigned i = 0; i < HANDOVER_SLOW_MOVES_MAX; i++) {
        struct handover_slow_move *m = &h->slow_moves[i];

        if (replica_now(r) >= m->at_ms + SLOW_MOVE_MS || has_helped(r, m)) {
            *m = (struct handover_slow_move){0};
        }
        oldest = m->at_ms < oldest->at_ms ? m : oldest;
    }
    if (last->reason == HANDOVER_SLOW && last->term != h->counted_term) {
        h->counted_term = last->term;
        *oldest = (struct handover_slow_move){last->from, r->changes.since_ms};
    }
}

uint32_t handover_tolerated_us(const struct replica *r)
{
    for (unsigned i = 0; i < HANDOVER_SLOW_MOVES_MAX; i++) {
        if (r->handover.slow_moves[i].from == 0) {
            return 0;
        }
    }
    return UINT32_MAX;
}

/* ---- an operator's choice ---- */

void handover_place(struct replica *r)
{
    r->handover.placed_term = replica_term(r);
    r->handover.placed_us = SICKNESS_UNKNOWN;
}

static bool is_placed(const struct replica *r)
{
    return r->handover.placed_term == replica_term(r);
}

static void update_placement(struct replica *r)
{
    const struct diagnosis_voter *self = replica_diagnosis(r, r->options.id);

    if (!is_placed(r) && r->changes.last.reason == HANDOVER_REQUEST) {
        handover_place(r);
    }
    if (r->handover.placed_us == SICKNESS_UNKNOWN && self->is_known &&
        self->now.stuck_ms == 0) {
        r->handover.placed_us = self->now.commit_us;
    }
}

/* ---- acting ---- */

/* The commit time up to which a slow leader stays. The other voters are asked
 * too, because they may have seen moves before this process started. */
static uint32_t tolerated_us(const struct replica *r, uint64_t slow_ms)
{
    uint64_t us = handover_tolerated_us(r);

    /* Large work delays the probes, and their results outlast its grace
     * period. Steady large work must not keep a slow leader permanently. */
    if (r->driver.now_ms < r->pulse.grace_until_ms + FOLLOWER_MS &&
        slow_ms < DIAGNOSIS_CONFIRM_MS + FOLLOWER_MS) {
        us = number_max(us, r->pulse.grace_ms * 1000);
    }
    if (is_placed(r) && r->handover.placed_us != SICKNESS_UNKNOWN) {
        us = number_max(us, 2 * (uint64_t)r->handover.placed_us);
    }
    for (unsigned i = 0; i < r->diagnosis.n_voters; i++) {
        us = number_max(us, r->diagnosis.voters[i].report.tolerated_us);
    }
    return (uint32_t)number_min(us, UINT32_MAX);
}

static struct handover_facts collect_facts(struct replica *r,
                                           struct successor self)
{
    const struct diagnosis_voter *own = replica_diagnosis(r, r->options.id);
    uint64_t led_ms = replica_now(r) - r->changes.since_ms;
    uint64_t write_ms, commit_ms = number_min(commit_stall_ms(r), led_ms);
    uint64_t awaited =
        number_max(r->apply.commit + 1, r->driver.own_term_index);
    /* A leader that waits for a read of its disk may append nothing more. */
    uint64_t written = number_min(raftlog_persisted_index(r->log) + 1,
                                  raftlog_last_index(r->log));
    struct raftlog_stats log;

    raftlog_get_stats(r->log, &log);
    write_ms = log.oldest_write_ms;
    if (write_ms == 0) { /* it may wait for a segment, or for a read */
        write_ms = replica_now(r) - number_min(r->handover.persisted.since_ms,
                                               r->handover.read.since_ms);
    }
    if (!successor_is_faster(r, awaited, commit_ms, 2 * write_ms > commit_ms)) {
        commit_ms = 0;
    }
    if (!successor_is_faster(r, written, write_ms, true)) {
        write_ms = 0;
    }
    return (struct handover_facts){
        .replaces_sick = r->options.replaces_sick_leader,
        .is_placed = is_placed(r),
        .follows_backlog = r->changes.last.reason == HANDOVER_BACKLOG,
        .has_failed = leader_transfer_has_failed(r),
        .is_loading = replica_is_loading(r),
        .timeout_ms = r->options.election_timeout_ms,
        .grace_ms = pulse_grace_ms(r),
        .led_ms = led_ms,
        .write_ms = write_ms,
        .commit_ms = commit_ms,
        .full_ms = replica_now(r) - r->handover.space_ms,
        .slow_ms = own->slow_ms,
        .sickness = own->now,
        .tolerated_us = tolerated_us(r, own->slow_ms),
        .self = self,
        .next = successor_find(r, 0, 0)};
}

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
    leader_transfer_begin(r, v.target, v.reason);
}

static void watch_log(struct replica *r)
{
    uint64_t index = raftlog_persisted_index(r->log);
    struct raftlog_stats log;

    raftlog_get_stats(r->log, &log);
    standstill_update(&r->handover.persisted, index,
                      !log.no_space && index < raftlog_last_index(r->log),
                      replica_now(r));
    standstill_update(&r->handover.read, r->apply.index, r->apply.reading,
                      replica_now(r));
}

void handover_tick(struct replica *r)
{
    struct handover_facts facts;
    struct handover_verdict v;
    struct successor self;

    leader_changes_update(r);
    count_slow_moves(r);
    watch_log(r);
    self = successor_self(r);
    if (self.has_space || !self.reaches_majority) {
        r->handover.space_ms = replica_now(r);
    }
    if (!replica_is_leader(r) || leader_transfer_is_active(r) ||
        replica_n_voters(r) < 2) {
        return;
    }
    update_placement(r);
    facts = collect_facts(r, self);
    v = handover_decide(&facts);
    if (v.reason != HANDOVER_NONE) {
        act(r, &facts, v);
    }
}
