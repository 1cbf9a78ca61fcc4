#include "node/replica/state.h"

#include "node/command/notify.h"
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
    if (r->apply.clock_ms >= clock_ms) {
        return true;
    }
    return !is_on_its_way && !propose_sweep(r);
}

void expiry_tick(struct replica *r)
{
    uint64_t next_ms = store_next_expiry(r->store);

    if (next_ms != 0 && !r->expiry.sweeping && replica_accepts(r) &&
        next_ms <= expiry_clock(r)) {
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

struct sweep {
    struct replica *replica;
    struct command_env *env;
};

static void key_expires(void *ctx, unsigned db, struct bytes key)
{
    struct sweep *sweep = ctx;
    struct replica *r = sweep->replica;

    r->expiry.n_expired++;
    sweep->env->db = db;
    command_notify(sweep->env, NOTIFY_EXPIRED, "expired", key);
}

void expiry_apply(struct replica *r, uint64_t term, const struct proposal *p,
                  struct command_env *env)
{
    size_t n;
    int rv = store_expire_each(env->store, env->now_ms, p->sweep_max, &n,
                               key_expires, &(struct sweep){r, env});

    env->error = rv != 0 ? rv : env->error;
    if (term == raft_current_term(&r->raft) &&
        p->clock_ms == r->expiry.sweep_clock_ms) {
        r->expiry.sweeping = false;
    }
    r->expiry.more = n == p->sweep_max;
}

void expiry_reset(struct replica *r)
{
    r->expiry.sweeping = false;
    r->expiry.more = false;
}
