/* When a key may be expired, and when it must be, as seen by clients.
 *
 * When the entry that sets a TTL is first applied on any node, the clock of the
 * state there gives its expiry. Two checks tie that expiry to the true time:
 *
 * 1. sim_time.h compares each time that a leader uses with the good clocks.
 *    Without n_wrong_clocks, all clocks count as good, wherever they jump.
 * 2. Clients see keys end by these times. A key may be gone once the highest
 *    time so far, continued at half speed, has reached its expiry. A read must
 *    not find the key if all times since its invocation have reached it. */
#include "tests/sim/sim.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/replica/state.h"
#include "tests/sim/sim_cover.h"
#include "util/number.h"

static void set_bound(struct sim *sim, uint64_t ms)
{
    sim->clock_bound.ms = ms;
    sim->clock_bound.at_us = sim->clock.now_us;
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        sim->clock_bound.n_reads[id] = sim->nodes[id].n_clock_reads;
    }
}

/* The time since set_bound on the fastest monotonic clock, without its drift.
 * Each reading advances the clock of a node by 1 us. */
static uint64_t bound_age_us(const struct sim *sim)
{
    const struct sim_clock_bound *b = &sim->clock_bound;
    uint64_t n = 0;

    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        n = number_max(n, sim->nodes[id].n_clock_reads - b->n_reads[id]);
    }
    return sim->clock.now_us - b->at_us + n;
}

uint64_t sim_clock_bound_ms(struct sim *sim)
{
    struct sim_clock_bound *b = &sim->clock_bound;
    /* A little more than half: monotonic clocks drift. */
    uint64_t gain_us = bound_age_us(sim) / 100 * 51;

    if (gain_us >= 1000) {
        set_bound(sim, b->ms + gain_us / 1000 + 1);
    }
    return b->ms + 1;
}

static void update_key(struct sim *sim, struct sim_key *key, uint64_t high_ms,
                       uint64_t low_ms)
{
    for (size_t i = 0; i < key->n_ttls; i++) {
        struct linear_ttl *ttl = &key->ttls[i];
        uint64_t end_ms = key->ttl_facts[i].end_ms;
        if (end_ms == 0) {
            continue; /* Not seen in the log. */
        }
        if (ttl->may == LINEAR_NEVER && high_ms >= end_ms) {
            ttl->may = sim_timestamp_next(sim);
        }
        if (low_ms < end_ms) {
            ttl->must = LINEAR_NEVER;
        } else if (ttl->must == LINEAR_NEVER) {
            ttl->must = sim_timestamp_next(sim);
        }
    }
}

void sim_ttls_update(struct sim *sim)
{
    struct sim_clock_bound *b = &sim->clock_bound;
    uint64_t high_ms = sim_clock_bound_ms(sim);

    b->low_ms = b->last_ms + (sim->clock.now_us - b->last_us) / 1000;
    for (unsigned i = 0; i < sim->n_keys; i++) {
        update_key(sim, &sim->keys[i], high_ms, b->low_ms);
    }
}

void sim_node_set_wall(struct sim_node *n, int64_t by_ms)
{
    struct sim_clock_bound *b = &n->sim->clock_bound;
    int64_t ms = n->clock_skew_ms += by_ms;

    if (n->id > n->sim->options.n_wrong_clocks) {
        b->skew_ms_min = ms < b->skew_ms_min ? ms : b->skew_ms_min;
        b->skew_ms_max = ms > b->skew_ms_max ? ms : b->skew_ms_max;
    }
}

void sim_clock_bound_raise(struct sim *sim, uint64_t ms)
{
    if (ms >= sim_clock_bound_ms(sim)) {
        set_bound(sim, ms);
    }
}

uint64_t __real_cluster_time_now(struct replica *r);
uint64_t __wrap_cluster_time_now(struct replica *r);

uint64_t __wrap_cluster_time_now(struct replica *r)
{
    struct sim_node *n = r->io.ctx;
    struct sim_clock_bound *b = &n->sim->clock_bound;
    uint64_t ms = __real_cluster_time_now(r);

    if (ms == 0) {
        return 0;
    }
    if (n->id <= n->sim->options.n_wrong_clocks && r->time.is_wrong) {
        COVER(leader_clock_outvoted);
    }
    sim_time_check(n, ms);
    b->last_ms = ms;
    b->last_us = n->sim->clock.now_us;
    sim_clock_bound_raise(n->sim, ms);
    if (ms < b->low_ms) {
        sim_ttls_update(n->sim);
    }
    return ms;
}

void sim_ttl_check_rewind(struct sim_node *n, uint64_t before_ms)
{
    uint64_t next_ms = store_next_expiry(machine_store(n->replica->machine));

    COVER(clock_rewound);
    if (!n->replica->apply.proposal.rewinds ||
        n->sim->options.n_wrong_clocks > 0) {
        sim_fail(n->sim, "the clock of node %u goes back without cause", n->id);
    } else if (next_ms != 0 && next_ms <= before_ms) {
        sim_fail(n->sim, "an expired key returns on node %u", n->id);
    }
}

size_t sim_ttl_new(struct sim_key *key, enum sim_op_kind kind, int64_t tag)
{
    if (key->n_ttls == key->ttls_capacity) {
        size_t n = key->ttls_capacity == 0 ? 64 : 2 * key->ttls_capacity;
        key->ttls = realloc(key->ttls, n * sizeof *key->ttls);
        key->ttl_facts = realloc(key->ttl_facts, n * sizeof *key->ttl_facts);
        assert(key->ttls != NULL && key->ttl_facts != NULL);
        key->ttls_capacity = n;
    }
    key->ttls[key->n_ttls] = (struct linear_ttl){LINEAR_NEVER, LINEAR_NEVER};
    key->ttl_facts[key->n_ttls] =
        (struct sim_ttl_fact){.kind = kind, .tag = tag};
    return ++key->n_ttls;
}

static int64_t number_of(struct bytes text)
{
    char copy[32];
    size_t n = text.size < sizeof copy - 1 ? text.size : sizeof copy - 1;

    memcpy(copy, text.data, n);
    copy[n] = '\0';
    return strtoll(copy[0] == 'v' ? copy + 1 : copy, NULL, 10);
}

void sim_ttl_applied(struct sim *sim, const struct proposal *p,
                     uint64_t clock_ms)
{
    bool set = p->code == COMMAND_CODE_SET && p->argc == 5;
    enum sim_op_kind kind = set ? SIM_OP_SETPX : SIM_OP_PEXPIRE;
    int64_t tag;

    if (!set && p->code != COMMAND_CODE_PEXPIRE) {
        return;
    }
    tag = number_of(p->argv[2]);
    for (unsigned i = 0; i < sim->n_keys; i++) {
        struct sim_key *key = &sim->keys[i];
        if (strlen(key->name) != p->argv[1].size ||
            memcmp(key->name, p->argv[1].data, p->argv[1].size) != 0) {
            continue;
        }
        for (size_t k = 0; k < key->n_ttls; k++) {
            struct sim_ttl_fact *fact = &key->ttl_facts[k];
            if (fact->kind == kind && fact->tag == tag) {
                /* Also applied before, and lost: its timestamps are still to
                 * come. */
                if (fact->end_ms != 0 && sim->loss.n_entries > 0) {
                    key->ttls[k].may = LINEAR_NEVER;
                    key->ttls[k].must = LINEAR_NEVER;
                }
                fact->end_ms = sim_time_granted(p, clock_ms) +
                               (uint64_t)number_of(p->argv[set ? 4 : 2]);
            }
        }
    }
}
