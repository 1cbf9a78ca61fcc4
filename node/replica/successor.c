/* Ranks the voters as candidates for the next leader; see successor.h. */
#include "node/replica/successor.h"

#include "node/replica/state.h"
#include "util/number.h"

enum { FIT_MS = 10000, FORCED_OUT_MS = 10 * 60 * 1000 };
/* On equal disks, an entry takes one to three writes, because it can wait for
 * an earlier frame and for the watermark. */
enum { FASTER_FACTOR = 4 };
/* A stalled leader may take no new sample, so a past outage of a voter counts
 * only this much. */
enum { TOOK_US_MAX = 2000 * 1000 };

/* ---- the ranking ---- */

/* Higher is better. */
static uint64_t score(const struct successor *s, enum successor_criterion by)
{
    const uint64_t scores[] = {
        [SUCCESSOR_READY] = s->is_ready,
        [SUCCESSOR_MAJORITY] = s->reaches_majority,
        [SUCCESSOR_SPACE] = s->has_space,
        [SUCCESSOR_AHEAD] = s->is_ahead,
        [SUCCESSOR_BACKLOG] = !s->has_backlog,
        [SUCCESSOR_HEALTH] = !s->is_sick,
        [SUCCESSOR_REACH] = s->n_reached,
        [SUCCESSOR_PRIORITY] = (uint64_t)(s->priority_counts && s->priority > 0)
                                   << 32 |
                               s->priority,
        [SUCCESSOR_SPEED] = UINT32_MAX - s->commit_us};

    return scores[by];
}

int successor_compare(const struct successor *a, const struct successor *b,
                      enum successor_criterion first,
                      enum successor_criterion last)
{
    for (enum successor_criterion by = first; by <= last; by++) {
        if (score(a, by) != score(b, by)) {
            return score(a, by) > score(b, by) ? 1 : -1;
        }
    }
    return 0;
}

/* ---- the facts ---- */

static bool is_full(struct replica *r, uint64_t id)
{
    const struct replica_peer *peer = replica_find_peer(r, id);

    return id == r->options.id ? snapshots_is_full(r->snapshots)
                               : peer != NULL && peer->health.full;
}

static bool cause_counts(struct replica *r, enum sickness_cause cause)
{
    return cause != SICKNESS_NONE &&
           (cause != SICKNESS_LINK || r->options.replaces_sick_leader);
}

static bool is_sick(struct replica *r, const struct diagnosis_voter *v)
{
    return cause_counts(r, v->now.cause) || cause_counts(r, v->cause);
}

/* A voter whose reports are missing reaches no other. One that cannot have
 * reported yet reaches the same voters as this node. */
static bool reaches(struct replica *r, uint64_t from, uint64_t to)
{
    const struct replica_peer *source = replica_find_peer(r, from);
    const struct replica_peer *target = replica_find_peer(r, to);

    if (replica_diagnosis(r, from)->is_known) {
        return diagnosis_reaches(r, from, to);
    }
    if (source != NULL && diagnosis_misses_report(r, source)) {
        return from == to;
    }
    return to == r->options.id || (target != NULL && target->connected);
}

static struct successor describe(struct replica *r, uint64_t id)
{
    const struct raft_configuration *conf = &r->raft.configuration;
    const struct diagnosis_voter *v = replica_diagnosis(r, id);
    struct successor s = {.id = id,
                          .is_ready = true,
                          .has_backlog = v->report.has_backlog,
                          .is_sick = is_sick(r, v),
                          .priority_counts = v->report.is_settled,
                          .commit_us = v->is_known ? v->now.commit_us
                                                   : SICKNESS_UNKNOWN};
    unsigned half = replica_n_voters(r) / 2, n_with_space = 0;

    for (unsigned i = 0; i < conf->n; i++) {
        const struct raft_server *other = &conf->servers[i];

        if (other->role == RAFT_VOTER && reaches(r, id, other->id)) {
            s.n_reached++;
            n_with_space += !is_full(r, other->id);
        }
    }
    s.reaches_majority = s.n_reached > half;
    s.has_space = n_with_space > half && !is_full(r, id);
    return s;
}

static struct successor describe_peer(struct replica *r,
                                      const struct replica_peer *peer)
{
    struct successor s = describe(r, peer->id);

    s.priority = peer->report.heard_ms != 0 ? peer->report.fitness.priority
                                            : SUCCESSOR_PRIORITY_DEFAULT;
    s.is_ready = peer->health.ready || !peer->health.known;
    s.is_ahead = apply_is_far_from(r, peer->hashes.applied_index) ||
                 (r->successor.is_saturated &&
                  replica_diagnosis(r, peer->id)->report.applies_easily &&
                  peer->hashes.applied_index >= r->apply.index);
    return s;
}

struct successor successor_find(struct replica *r, uint64_t index,
                                uint64_t except)
{
    struct successor best = {0};

    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        const struct replica_peer *peer = &r->peers[i];
        struct successor s;
        raft_index match = 0;

        if (!peer->connected || !replica_is_voter(r, peer->id) ||
            replica_load_of(r, peer->id) == REPLICA_LOADING) {
            continue;
        }
        (void)raft_match_index(&r->raft, peer->id, &match);
        s = describe_peer(r, peer);
        if (match >= index && s.id != except &&
            (best.id == 0 || successor_compare(&s, &best, SUCCESSOR_READY,
                                               SUCCESSOR_SPEED) > 0)) {
            best = s;
        }
    }
    return best;
}

struct successor successor_self(struct replica *r)
{
    struct successor s = describe(r, r->options.id);

    s.priority = r->options.leader_priority;
    return s;
}

/* ---- whether others can do better ---- */

/* libraft may offer the snapshot although the log has the entries. */
static uint64_t snapshot_index(const struct replica *r)
{
    struct snapshots_status status;

    snapshots_get_status(r->snapshots, &status);
    return status.index;
}

/* How long a voter needs to store the entry; UINT64_MAX: it has not done so. A
 * voter that this leader cannot supply is judged by its own report, if any. */
static uint64_t store_ms(struct replica *r, uint64_t id, uint64_t index,
                         bool is_own_disk)
{
    const struct replica_peer *peer = replica_find_peer(r, id);
    const struct diagnosis_voter *v = replica_diagnosis(r, id);
    uint64_t us = v->report.disk_us;
    raft_index match = 0;

    if (peer == NULL) {
        return !is_own_disk && raftlog_persisted_index(r->log) >= index
                   ? us / 1000
                   : UINT64_MAX;
    }
    (void)raft_match_index(&r->raft, id, &match);
    if (!reaches(r, r->options.id, id) ||
        (is_own_disk &&
         (peer->replication.reading || match < snapshot_index(r)))) {
        return !v->is_known || v->report.can_help ? us / 1000 : UINT64_MAX;
    }
    us = number_max(us, number_min(peer->lag_sample.took_us, TOOK_US_MAX));
    if (peer->lag_sample.term == replica_term(r)) {
        us = number_max(us,
                        node_io_now_us(&r->io) - peer->lag_sample.appended_us);
    }
    return match >= index ? us / 1000 : UINT64_MAX;
}

bool successor_is_faster(struct replica *r, uint64_t index, uint64_t wait_ms,
                         bool is_own_disk)
{
    const struct raft_configuration *conf = &r->raft.configuration;
    uint64_t fast[CLUSTER_MEMBERS_MAX];
    unsigned n_fast = 0;

    for (unsigned i = 0; i < conf->n && n_fast < CLUSTER_MEMBERS_MAX; i++) {
        if (conf->servers[i].role == RAFT_VOTER &&
            store_ms(r, conf->servers[i].id, index, is_own_disk) <=
                wait_ms / FASTER_FACTOR) {
            fast[n_fast++] = conf->servers[i].id;
        }
    }
    for (unsigned i = 0; i < n_fast; i++) {
        unsigned n_reached = 0;

        for (unsigned k = 0; k < n_fast; k++) {
            n_reached += reaches(r, fast[i], fast[k]);
        }
        if (fast[i] != r->options.id && n_reached > replica_n_voters(r) / 2 &&
            replica_load_of(r, fast[i]) != REPLICA_LOADING) {
            return true;
        }
    }
    return false;
}

/* ---- this node ---- */

static bool has_backlog(struct replica *r)
{
    return replica_is_loading(r) || r->install.active ||
           r->successor.is_saturated || apply_is_far_from(r, r->apply.commit);
}

bool successor_is_fit(struct replica *r)
{
    return !is_full(r, r->options.id) && !has_backlog(r) &&
           !is_sick(r, replica_diagnosis(r, r->options.id));
}

/* This node's --leader-priority counts only after this delay. Its reports
 * (`fitness`) then have is_settled. */
static void delay_priority(struct replica *r, uint64_t ms)
{
    r->successor.priority_ms =
        number_max(r->successor.priority_ms, replica_now(r) + ms);
}

/* The shares of the time differ by FASTER_FACTOR. A node also serves its
 * subscribers while it applies. They may follow the leader, so a leader that
 * has just replaced a saturated one does not count as saturated. */
static void measure_applying(struct replica *r)
{
    enum { PERIOD_MS = 2000, SATURATED_SHARE = 3, REST_MS = 10 * 60 * 1000 };
    struct successor_state *s = &r->successor;
    uint64_t ms = replica_now(r) - s->period_ms;
    uint64_t work_ms = (r->apply.work_us - s->work_us) / 1000;

    s->has_caught_up |= r->apply.index >= r->apply.commit;
    if (ms >= PERIOD_MS) {
        s->is_saturated = !s->has_caught_up && work_ms > ms / SATURATED_SHARE &&
                          (r->changes.last.reason != HANDOVER_BACKLOG ||
                           replica_now(r) >= r->changes.since_ms + REST_MS);
        s->applies_easily = work_ms < ms / SATURATED_SHARE / FASTER_FACTOR;
        s->period_ms += ms;
        s->work_us = r->apply.work_us;
        s->has_caught_up = false;
    }
}

/* A sickness that is not confirmed yet may be noise, and delays nothing. */
void successor_tick(struct replica *r)
{
    const struct diagnosis_voter *self = replica_diagnosis(r, r->options.id);

    measure_applying(r);
    if (has_backlog(r)) {
        r->successor.backlog_until_ms = replica_now(r) + FIT_MS;
    }
    if (!self->is_known || cause_counts(r, self->cause) ||
        !self->report.can_help || has_backlog(r) ||
        r->successor.priority_ms == 0) {
        delay_priority(r, FIT_MS);
    }
}

void successor_forced_out(struct replica *r)
{
    delay_priority(r, FORCED_OUT_MS);
}

void successor_describe(const struct replica *r, struct wire_fitness *out)
{
    const struct successor_state *s = &r->successor;

    out->priority = r->options.leader_priority;
    out->is_settled = s->priority_ms != 0 && r->driver.now_ms >= s->priority_ms;
    out->has_backlog = r->driver.now_ms < s->backlog_until_ms;
    out->applies_easily = s->applies_easily;
}
