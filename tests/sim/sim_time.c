#include "tests/sim/sim_time.h"

#include <inttypes.h>
#include <string.h>

#include "node/replica/state.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_gateway.h"
#include "util/number.h"

enum {
    /* An answer counts as heard if its round trip and its age are below these.
     */
    TRIP_MS = 100,
    HEARD_MS = 500,
    SETTLE_US = 10000000, /* after the last fault, all nodes hear each other */
    TOKENS_SLEEP_MS = 10000 /* of the 60 s for which sim_once.c keeps a token */
};

/* ---- the excuse ---- */

static bool has_good_majority(const struct sim_node *n)
{
    const struct sim_options *o = &n->sim->options;
    unsigned n_good = 0;

    for (unsigned id = o->n_wrong_clocks + 1; id <= o->n_nodes; id++) {
        n_good += id == n->id ||
                  n->clock_heard_ms[id] + HEARD_MS > sim_true_ms(n->sim);
    }
    return n_good > o->n_nodes / 2;
}

void __real_cluster_time_received(struct replica *r,
                                  const struct wire_message *m);
void __wrap_cluster_time_received(struct replica *r,
                                  const struct wire_message *m);
void __wrap_cluster_time_received(struct replica *r,
                                  const struct wire_message *m)
{
    struct sim_node *n = r->io.ctx;
    uint64_t trip_ms;

    __real_cluster_time_received(r, m);
    if (m->type != WIRE_CLOCK_RESULT) {
        return;
    }
    trip_ms = node_io_boot_us(&r->io) / 1000 - m->as.clock.asked_ms;
    n->clock_trip_ms = number_max(n->clock_trip_ms, trip_ms);
    if (n->sim->options.n_wrong_clocks > 0 && trip_ms < TRIP_MS) {
        n->clock_heard_ms[m->from] = sim_true_ms(n->sim);
        n->has_heard_clocks |= has_good_majority(n);
    }
}

/* How far the time of a node may be behind the good clocks. */
static int64_t excused_lag_ms(const struct sim_node *n)
{
    const struct sim *sim = n->sim;
    /* A node that has only late answers takes the earliest time that fits. */
    int64_t late_ms = n->replica->time.source == CLUSTER_TIME_DISPUTED
                          ? (int64_t)n->clock_trip_ms
                          : 0;

    if (n->has_heard_clocks ||
        (!sim->faults.active && !sim->faults.lingers &&
         sim->clock.now_us > sim->faults.ended_us + SETTLE_US)) {
        return 0;
    }
    return sim->clock_bound.wrong_lag_ms + late_ms;
}

/* ---- checks ---- */

/* Without a good majority in reach, the time drifts with a monotonic clock: by
 * 0.1 % of the run, and by 1 us for each reading. */
static int64_t slack_ms(const struct sim *sim)
{
    uint64_t n_reads = 0;

    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        n_reads = number_max(n_reads, sim->nodes[id].n_clock_reads);
    }
    return CLUSTER_TIME_TOLERANCE_MS +
           (int64_t)(sim->clock.now_us / 1000000 + n_reads / 1000);
}

/* How far a time is behind the slowest good clock. */
static int64_t lag_ms(const struct sim *sim, uint64_t ms)
{
    return (int64_t)(sim_true_ms(sim) - ms) + sim->clock_bound.skew_ms_min;
}

static void check_not_ahead(struct sim_node *n, uint64_t ms)
{
    int64_t error_ms = (int64_t)(ms - sim_true_ms(n->sim));

    if (error_ms > n->sim->clock_bound.skew_ms_max + slack_ms(n->sim)) {
        sim_fail(n->sim, "the time of leader %u is ahead by %" PRId64 " ms",
                 n->id, error_ms);
    }
}

void sim_time_check(struct sim_node *n, uint64_t ms)
{
    struct sim *sim = n->sim;
    int64_t lag = lag_ms(sim, ms);

    check_not_ahead(n, ms);
    if (lag > slack_ms(sim) + excused_lag_ms(n)) {
        sim_fail(sim, "the time of leader %u is behind by %" PRId64 " ms",
                 n->id, lag);
    }
    sim_once_note_lag(sim, lag);
}

uint64_t sim_time_granted(const struct proposal *p, uint64_t clock_ms)
{
    return number_max(clock_ms, p->latest_ms);
}

/* Check a write that runs now, unless a trial has run it with this clock. Only
 * a sweep has an excuse, because it lacks the latest time. */
static void check_write(struct sim_node *n, const struct proposal *p,
                        bool is_trial)
{
    struct sim *sim = n->sim;
    struct buffer *tried = &sim->clock_bound.tried;
    const uint64_t id[] = {p->origin, p->request_id, p->clock_ms};
    int64_t lag = lag_ms(sim, sim_time_granted(p, p->clock_ms));

    check_not_ahead(n, p->clock_ms);
    if (lag > slack_ms(sim) +
                  (p->kind == PROPOSAL_SWEEP ? excused_lag_ms(n) : 0) &&
        (buffer_size(tried) == 0 ||
         memmem(buffer_data(tried), buffer_size(tried), id, sizeof id) ==
             NULL)) {
        sim_fail(sim, "leader %u shortens times to live by %" PRId64 " ms",
                 n->id, lag);
    }
    if (p->latest_ms != 0 && lag_ms(sim, p->clock_ms) > slack_ms(sim)) {
        COVER(written_in_dispute);
    }
    if (is_trial) {
        buffer_append(tried, id, sizeof id);
    }
}

static void check_block(struct sim_node *n, const void *block, uint32_t size,
                        bool is_trial)
{
    struct proposal p;

    if (proposal_decode(block, size, &p) != 0) {
        sim_fail(n->sim, "leader %u has a malformed write", n->id);
        return;
    }
    check_write(n, &p, is_trial);
    proposal_clear(&p);
}

void __real_replica_stage(struct replica *r, void *block, uint32_t size);
void __wrap_replica_stage(struct replica *r, void *block, uint32_t size);
void __wrap_replica_stage(struct replica *r, void *block, uint32_t size)
{
    check_block(r->io.ctx, block, size, false);
    __real_replica_stage(r, block, size);
}

/* The linker passes only the calls of trials through here. */
void __real_writes_set_time(struct leader *l, size_t i, uint64_t clock_ms,
                            uint64_t latest_ms);
void __wrap_writes_set_time(struct leader *l, size_t i, uint64_t clock_ms,
                            uint64_t latest_ms);
void __wrap_writes_set_time(struct leader *l, size_t i, uint64_t clock_ms,
                            uint64_t latest_ms)
{
    struct sim_node *n = l->io->ctx;

    __real_writes_set_time(l, i, clock_ms, latest_ms);
    check_block(n, l->writes.all[i].block, l->writes.all[i].size, true);
    sim_clock_bound_raise(
        n->sim,
        number_min(clock_ms, sim_clock_bound_ms(n->sim) + EXPIRY_TERM_GAP_MS));
    if (sim_node_now_ms(n) > l->writes.since_ms + CLUSTER_TIME_TOLERANCE_MS) {
        COVER(long_queue);
    }
}

/* ---- suspends ---- */

void sim_time_suspend(struct sim *sim, uint64_t ms)
{
    if (sim_once_is_used(sim)) {
        ms = number_min(ms, (TOKENS_SLEEP_MS - sim->slept_ms) / 2);
    }
    COVER(suspend);
    sim_trace(sim, "all machines sleep for %" PRIu64 " ms", ms);
    sim->slept_ms += ms;
    sim_gateway_note_lag(sim, (int64_t)sim->slept_ms);
}
