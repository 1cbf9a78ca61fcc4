#include "node/leader/private.h"

#include "util/block.h"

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

static bool propose_sweep(struct leader *l, bool rewinds)
{
    const struct proposal p = {
        .kind = PROPOSAL_SWEEP,
        .rewinds = rewinds,
        .level = rewinds ? LEVEL_5 : 0,
        .clock_ms = rewinds ? cluster_time_now(l->replica) : leader_clock(l),
        .sweep_max = rewinds ? UINT64_MAX : EXPIRY_KEYS_MAX};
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
    l->expiry.sweeping = true;
    l->expiry.sweep_clock_ms = p.clock_ms;
    return true;
}

bool expiry_advance_clock(struct leader *l, uint64_t clock_ms)
{
    bool is_on_its_way =
        l->expiry.sweeping && l->expiry.sweep_clock_ms >= clock_ms;
    /* A read from before a rewind has a clock that no entry will reach. */
    if (machine_clock(l->machine) >= clock_ms ||
        clock_ms > l->expiry.clock_ms) {
        return true;
    }
    return !is_on_its_way && !propose_sweep(l, false);
}

static void sweep_if_due(struct leader *l)
{
    struct store_stats stats;

    machine_get_stats(l->machine, &stats);
    if (stats.next_expiry_ms != 0 && !l->expiry.sweeping &&
        replica_accepts(l->replica) &&
        stats.next_expiry_ms <= leader_clock(l)) {
        (void)propose_sweep(l, false);
    }
}

/* A rewind deletes all expired keys in one entry. So it waits for the sweeps of
 * a backlog, between which clients are served. */
static void rewind_if_ahead(struct leader *l)
{
    struct expiry *e = &l->expiry;

    if (replica_accepts(l->replica) && !may_await_rewind(l) && !e->sweeping &&
        !e->more && machine_is_committed(l->machine) &&
        cluster_time_is_far_before(l->replica, leader_clock(l)) &&
        level_get(machine_store(l->machine)) >= LEVEL_5 &&
        propose_sweep(l, true)) {
        node_io_event(l->io, EVENT_WARN, "clock_rewound by_ms=%lld",
                      (long long)(e->clock_ms - e->sweep_clock_ms));
        e->rewinding = true;
        e->clock_ms = 0;
    }
}

void expiry_tick(struct leader *l)
{
    rewind_if_ahead(l);
    sweep_if_due(l);
}

void expiry_flush(struct leader *l)
{
    if (l->expiry.more) {
        l->expiry.more = false;
        sweep_if_due(l);
    }
}

void expiry_applied(struct leader *l, uint64_t term, const struct proposal *p,
                    const struct machine_outcome *outcome)
{
    if (term == replica_term(l->replica) &&
        p->clock_ms == l->expiry.sweep_clock_ms) {
        l->expiry.sweeping = false;
    }
    l->expiry.rewinding &= !p->rewinds;
    l->expiry.more = outcome->n_expired == p->sweep_max;
}

void expiry_reset(struct leader *l)
{
    l->expiry.clock_ms = 0;
    l->expiry.rewinding = false;
    l->expiry.sweeping = false;
    l->expiry.more = false;
}
