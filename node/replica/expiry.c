#include "node/replica/state.h"

#include "util/block.h"

void expiry_saw_clock(struct replica *r, uint64_t clock_ms)
{
    if (clock_ms > r->expiry.clock_ms) {
        r->expiry.clock_ms = clock_ms;
        r->expiry.returned_ms = replica_now(r);
    }
}

uint64_t expiry_clock(struct replica *r)
{
    struct expiry *e = &r->expiry;
    uint64_t wall = r->io.clock_ms(r->io.ctx);
    uint64_t gain = (replica_now(r) - e->returned_ms) / 2;

    if (wall > e->clock_ms + gain) {
        expiry_saw_clock(r, wall);
    } else {
        e->clock_ms += gain;
        e->returned_ms += 2 * gain; /* an odd millisecond counts next time */
    }
    return e->clock_ms;
}

static bool propose_sweep(struct replica *r)
{
    uint64_t clock_ms = expiry_clock(r);
    uint32_t size;
    void *payload;
    int rv;

    if (!replica_accepts(r)) {
        return false;
    }
    payload = proposal_encode_sweep(clock_ms, EXPIRY_KEYS_MAX, &size);
    if (payload == NULL) {
        return false;
    }
    rv = replica_propose(r, raft_current_term(&r->raft), payload, size);
    block_unref(payload);
    if (rv != 0) {
        return false;
    }
    r->expiry.sweeping = true;
    r->expiry.sweep_clock_ms = clock_ms;
    return true;
}

bool expiry_advance_clock(struct replica *r, uint64_t clock_ms)
{
    bool is_on_its_way =
        r->expiry.sweeping && r->expiry.sweep_clock_ms >= clock_ms;
    if (machine_clock(r->machine) >= clock_ms) {
        return true;
    }
    return !is_on_its_way && !propose_sweep(r);
}

void expiry_tick(struct replica *r)
{
    struct store_stats stats;

    machine_get_stats(r->machine, &stats);
    if (stats.next_expiry_ms != 0 && !r->expiry.sweeping &&
        replica_accepts(r) && stats.next_expiry_ms <= expiry_clock(r)) {
        (void)propose_sweep(r);
    }
}

void expiry_flush(struct replica *r)
{
    if (r->expiry.more) {
        r->expiry.more = false;
        expiry_tick(r);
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
    r->expiry.more = outcome->n_expired == p->sweep_max;
}

void expiry_reset(struct replica *r)
{
    r->expiry.sweeping = false;
    r->expiry.more = false;
}
