#include "node/leader/private.h"

#include "util/block.h"
#include "util/number.h"

enum {
    ROUND_SWEEPS_MAX = 1024,
    URGENT_SWEEPS = 8, /* more in a round for which writes wait */
    /* If a round frees too little for a write, it waits for no other this long.
     */
    FULL_MS = 2 * REPLICA_TICK_MS
};

/* ---- the clock ---- */

static void raise_clock(struct leader *l, uint64_t clock_ms, uint64_t now_ms)
{
    if (clock_ms > l->expiry.clock_ms) {
        l->expiry.clock_ms = clock_ms;
        l->expiry.returned_ms = now_ms;
    }
}

/* Whether the log may have a rewind that is not applied. An entry after it must
 * not get the clock of the present state, which would undo the rewind. */
static bool may_await_rewind(const struct leader *l)
{
    return l->expiry.rewinding ||
           replica_applied_term(l->replica) != replica_term(l->replica);
}

uint64_t leader_clock(struct leader *l)
{
    struct expiry *e = &l->expiry;
    uint64_t time_ms = cluster_time_now(l->replica), gain;
    /* replica_now stands still during a stall, which would then count twice. */
    uint64_t now_ms = node_io_now_us(l->io) / 1000;

    if (!may_await_rewind(l)) {
        raise_clock(l, machine_clock(l->machine), now_ms);
    }
    gain = (now_ms - e->returned_ms) / 2;
    if (e->clock_ms == 0 || time_ms > e->clock_ms + gain) {
        raise_clock(l, time_ms, now_ms);
    } else {
        e->clock_ms += gain;
        e->returned_ms += 2 * gain; /* an odd millisecond counts next time */
    }
    return e->clock_ms;
}

uint64_t expiry_rewind(struct leader *l)
{
    uint64_t before_ms = l->expiry.clock_ms;

    l->expiry.clock_ms = 0;
    l->expiry.sweep_clock_ms = leader_clock(l);
    node_io_event(l->io, EVENT_WARN, "clock_rewound by_ms=%lld",
                  (long long)(before_ms - l->expiry.clock_ms));
    return l->expiry.clock_ms;
}

/* ---- TIME in scripts ---- */

void expiry_applying(struct leader *l, uint64_t term)
{
    if (term != l->expiry.applied_term) {
        l->expiry.applied_term = term;
        l->expiry.shown_us =
            (machine_clock(l->machine) + EXPIRY_TERM_GAP_MS) * 1000;
    }
}

uint64_t expiry_trial_clock(struct leader *l)
{
    l->expiry.clock_ms = number_max(leader_clock(l), l->expiry.shown_us / 1000);
    return l->expiry.clock_ms;
}

uint64_t expiry_time_us(const struct leader *l, uint64_t clock_ms)
{
    uint64_t wall_us = node_io_clock_us(l->io);

    return number_max(wall_us / 1000 == clock_ms ? wall_us : clock_ms * 1000,
                      l->expiry.shown_us + 1);
}

void expiry_time_shown(struct leader *l, uint64_t us)
{
    l->expiry.shown_us = number_max(l->expiry.shown_us, us);
}

/* ---- sweeps ---- */

static bool propose_sweep(struct leader *l, bool rewinds)
{
    const struct proposal p = {.kind = PROPOSAL_SWEEP,
                               .rewinds = rewinds,
                               .level = rewinds ? LEVEL_5 : LEVEL_2,
                               .sweep_max =
                                   rewinds ? UINT64_MAX : EXPIRY_KEYS_MAX};
    uint32_t size;
    void *payload =
        replica_accepts(l->replica) ? proposal_encode(&p, &size) : NULL;
    int rv;

    if (payload == NULL) {
        return false;
    }
    rv = leader_propose(l, replica_term(l->replica), payload, size);
    block_unref(payload);
    if (rv != 0) {
        return false;
    }
    l->expiry.n_sweeps++;
    l->expiry.sweep_clock_ms = leader_clock(l);
    return true;
}

bool expiry_advance_clock(struct leader *l, uint64_t clock_ms)
{
    bool is_on_its_way =
        l->expiry.n_sweeps > 0 && l->expiry.sweep_clock_ms >= clock_ms;
    /* A read from before a rewind has a clock that no entry will reach. */
    if (machine_clock(l->machine) >= clock_ms ||
        clock_ms > l->expiry.clock_ms) {
        return true;
    }
    return !is_on_its_way && !propose_sweep(l, false);
}

static bool is_due(struct leader *l)
{
    uint64_t next_ms = machine_next_expiry(l->machine);

    return next_ms != 0 && replica_accepts(l->replica) &&
           next_ms <= leader_clock(l);
}

/* Begin a round, unless one is in progress. The sweeps that reads ask for do
 * not delay it. */
static void sweep_if_due(struct leader *l)
{
    struct expiry *e = &l->expiry;
    uint64_t n =
        1 + e->n_owed / EXPIRY_KEYS_MAX + (e->is_urgent ? URGENT_SWEEPS : 0);

    if (e->n_in_round > 0) {
        return;
    }
    e->is_urgent = false;
    if (!is_due(l)) {
        e->more = false;
        e->n_owed = 0;
        return;
    }
    for (n = number_min(n, ROUND_SWEEPS_MAX); n > 0 && propose_sweep(l, false);
         n--) {
        e->n_owed = number_excess(e->n_owed, EXPIRY_KEYS_MAX);
    }
    e->n_in_round = e->n_sweeps;
}

static bool is_reclaiming(struct leader *l)
{
    if (l->expiry.reclaims && machine_is_committed(l->machine)) {
        l->expiry.reclaims = store_has_dropped(machine_store(l->machine));
    }
    return l->expiry.reclaims;
}

bool expiry_frees_memory(struct leader *l, uint64_t bytes)
{
    struct expiry *e = &l->expiry;
    bool may_fit = e->more || bytes <= e->free_bytes ||
                   replica_now(l->replica) >= e->free_until_ms;
    bool frees = may_fit && is_due(l);

    e->is_urgent |= frees;
    return frees || is_reclaiming(l);
}

/* A rewind deletes all expired keys in one entry. So it waits for the sweeps of
 * a backlog, between which clients are served. */
static void rewind_if_ahead(struct leader *l)
{
    struct expiry *e = &l->expiry;

    if (replica_accepts(l->replica) && !may_await_rewind(l) &&
        e->n_sweeps == 0 && !e->more && machine_is_committed(l->machine) &&
        cluster_time_is_far_before(l->replica, leader_clock(l)) &&
        level_get(machine_store(l->machine)) >= LEVEL_5 &&
        propose_sweep(l, true)) {
        e->rewinding = true;
    }
}

void expiry_tick(struct leader *l)
{
    (void)is_reclaiming(l);
    rewind_if_ahead(l);
    sweep_if_due(l);
}

void expiry_flush(struct leader *l)
{
    if (l->expiry.more || l->expiry.is_urgent) {
        sweep_if_due(l);
    }
}

static void sweep_applied(struct leader *l, bool has_left_keys)
{
    struct expiry *e = &l->expiry;
    struct oom_memory memory = leader_memory(l);

    e->n_sweeps -= e->n_sweeps > 0;
    e->n_in_round -= e->n_in_round > 0;
    e->more = has_left_keys;
    e->reclaims = store_has_dropped(machine_store(l->machine));
    if (!has_left_keys) {
        e->n_owed = 0;
        e->free_bytes = oom_is_near(&memory) ? 0 : memory.max - memory.used;
        e->free_until_ms = replica_now(l->replica) + FULL_MS;
    }
}

void expiry_applied(struct leader *l, uint64_t term, const struct proposal *p,
                    const struct machine_outcome *outcome)
{
    struct expiry *e = &l->expiry;

    if (p->kind != PROPOSAL_SWEEP) {
        if (e->more || e->n_sweeps > 0) {
            e->n_owed +=
                2 * (outcome->after.n_expiries - outcome->before.n_expiries);
        }
    } else if (term == replica_term(l->replica)) {
        sweep_applied(l, outcome->n_expired == p->sweep_max);
    }
    if (p->rewinds) {
        e->rewinding = false;
        e->shown_us = 0;
    }
}

void expiry_reset(struct leader *l)
{
    l->expiry = (struct expiry){.shown_us = l->expiry.shown_us,
                                .applied_term = l->expiry.applied_term};
}
