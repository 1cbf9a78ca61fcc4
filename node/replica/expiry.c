#include "node/replica/state.h"

#include "util/block.h"

static void raise_clock(struct replica *r, uint64_t clock_ms)
{
    if (clock_ms > r->expiry.clock_ms) {
        r->expiry.clock_ms = clock_ms;
        r->expiry.returned_ms = replica_now(r);
    }
}

/* Whether the log may have a rewind that is not applied. An entry after it must
 * not get the clock of the present state, which would undo the rewind. */
static bool may_await_rewind(const struct replica *r)
{
    return r->expiry.rewinding || r->apply.term != replica_term(r);
}

uint64_t expiry_clock(struct replica *r)
{
    struct expiry *e = &r->expiry;
    uint64_t time_ms = cluster_time_now(r), gain;

    if (!may_await_rewind(r)) {
        raise_clock(r, machine_clock(r->machine));
    }
    gain = (replica_now(r) - e->returned_ms) / 2;
    if (e->clock_ms == 0 || time_ms > e->clock_ms + gain) {
        raise_clock(r, time_ms);
    } else {
        e->clock_ms += gain;
        e->returned_ms += 2 * gain; /* an odd millisecond counts next time */
    }
    return e->clock_ms;
}

static bool propose_sweep(struct replica *r, bool rewinds)
{
    const struct proposal p = {
        .kind = PROPOSAL_SWEEP,
        .rewinds = rewinds,
        .level = rewinds ? LEVEL_5 : 0,
        .clock_ms = rewinds ? cluster_time_now(r) : expiry_clock(r),
        .sweep_max = rewinds ? UINT64_MAX : EXPIRY_KEYS_MAX};
    uint32_t size;
    void *payload = replica_accepts(r) ? proposal_encode(&p, &size) : NULL;
    int rv;

    if (payload == NULL) {
        return false;
    }
    rv = replica_propose(r, raft_current_term(&r->raft), payload, size);
    block_unref(payload);
    if (rv != 0) {
        return false;
    }
    r->expiry.sweeping = true;
    r->expiry.sweep_clock_ms = p.clock_ms;
    return true;
}

bool expiry_advance_clock(struct replica *r, uint64_t clock_ms)
{
    bool is_on_its_way =
        r->expiry.sweeping && r->expiry.sweep_clock_ms >= clock_ms;
    /* A read from before a rewind has a clock that no entry will reach. */
    if (machine_clock(r->machine) >= clock_ms ||
        clock_ms > r->expiry.clock_ms) {
        return true;
    }
    return !is_on_its_way && !propose_sweep(r, false);
}

static void sweep_if_due(struct replica *r)
{
    struct store_stats stats;

    machine_get_stats(r->machine, &stats);
    if (stats.next_expiry_ms != 0 && !r->expiry.sweeping &&
        replica_accepts(r) && stats.next_expiry_ms <= expiry_clock(r)) {
        (void)propose_sweep(r, false);
    }
}

/* A rewind deletes all expired keys in one entry. So it waits for the sweeps of
 * a backlog, between which clients are served. */
static void rewind_if_ahead(struct replica *r)
{
    struct expiry *e = &r->expiry;

    if (replica_accepts(r) && !may_await_rewind(r) && !e->sweeping &&
        !e->more && machine_is_committed(r->machine) &&
        cluster_time_is_far_before(r, expiry_clock(r)) &&
        level_get(machine_store(r->machine)) >= LEVEL_5 &&
        propose_sweep(r, true)) {
        node_io_event(&r->io, EVENT_WARN, "clock_rewound by_ms=%lld",
                      (long long)(e->clock_ms - e->sweep_clock_ms));
        e->rewinding = true;
        e->clock_ms = 0;
    }
}

void expiry_tick(struct replica *r)
{
    rewind_if_ahead(r);
    sweep_if_due(r);
}

void expiry_flush(struct replica *r)
{
    if (r->expiry.more) {
        r->expiry.more = false;
        sweep_if_due(r);
    }
}

void expiry_applied(struct replica *r, uint64_t term, const struct proposal *p,
                    const struct machine_outcome *outcome)
{
    r->expiry.n_expired += outcome->n_expired_keys;
    if (term == raft_current_term(&r->raft) &&
        p->clock_ms == r->expiry.sweep_clock_ms) {
        r->expiry.sweeping = false;
    }
    r->expiry.rewinding &= !p->rewinds;
    r->expiry.more = outcome->n_expired == p->sweep_max;
}

void expiry_reset(struct replica *r)
{
    r->expiry.clock_ms = 0;
    r->expiry.rewinding = false;
    r->expiry.sweeping = false;
    r->expiry.more = false;
}
