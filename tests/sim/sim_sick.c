/* The sicknesses of nodes. sim_path.h has their effects on connections. */
#include "tests/sim/sim.h"
#include "tests/sim/sim_node_private.h"

#include <inttypes.h>

const char *sim_sick_name(enum sim_sick_kind kind)
{
    static const char *const names[SIM_SICK_N] = {
        "none", "mtu", "loss", "thin", "far", "starved", "busy", "disk"};

    return names[kind];
}

static void switch_sickness(struct sim_node *n, bool is_on)
{
    const struct sim_sickness *s = &n->sick.is;
    struct sim_net *net = &n->sim->net;
    uint64_t amount = is_on ? s->amount : 0;
    const struct sim_path_end healthy = {0};
    const struct sim_path_end end = {
        .packet_bytes_max = s->kind == SIM_SICK_MTU ? amount : 0,
        .loss_permille = s->kind == SIM_SICK_LOSS ? amount : 0,
        .bytes_per_second = s->kind == SIM_SICK_THIN ? amount : 0,
        .delay_us = s->kind == SIM_SICK_FAR ? amount * 1000 : 0};

    n->sick.is_on = is_on;
    net->out[n->id] = s->way == SIM_SICK_IN ? healthy : end;
    net->in[n->id] = s->way == SIM_SICK_OUT ? healthy : end;
    net->is_starved[n->id] =
        is_on && (s->kind == SIM_SICK_STARVED || s->kind == SIM_SICK_BUSY);
    n->disk.delay_us = s->kind == SIM_SICK_DISK ? amount * 1000 : 0;
}

static void switch_due(void *ctx, uint64_t number, uint64_t is_on)
{
    struct sim_node *n = ctx;

    if (number == n->sick.number) {
        COVER(sickness_returned);
        sim_trace(n->sim, "n%u sickness %s", n->id, is_on ? "comes" : "goes");
        switch_sickness(n, is_on);
        sim_clock_after(&n->sim->clock,
                        is_on ? n->sick.is.on_us : n->sick.is.off_us,
                        switch_due, n, number, !is_on);
    }
}

static void period_due(void *ctx, uint64_t number, uint64_t unused)
{
    struct sim_node *n = ctx;
    uint64_t us = n->sick.is.amount * 1000;

    (void)unused;
    if (number != n->sick.number) {
        return;
    }
    if (n->sick.is_on && n->up && n->sick.is.kind == SIM_SICK_STARVED) {
        COVER(node_starved);
        n->at_risk.was_paused = true;
        sim_node_block(n, us, false);
    } else if (n->sick.is_on && n->up && replica_is_leader(n->replica)) {
        sim_node_block(n, us, true);
    }
    sim_clock_after(&n->sim->clock, SIM_SICK_PERIOD_MS * 1000, period_due, n,
                    number, 0);
}

void sim_sick_set(struct sim_node *n, const struct sim_sickness *s)
{
    static const char *const ways[] = {"both", "out", "in"};
    struct sim *sim = n->sim;

    sim_trace(sim,
              "n%u sickness %s amount=%" PRIu64 " way=%s on_ms=%" PRIu64
              " off_ms=%" PRIu64,
              n->id, sim_sick_name(s->kind), s->amount, ways[s->way],
              s->on_us / 1000, s->off_us / 1000);
    n->sick.is = *s;
    n->sick.number++;
    switch_sickness(n, true);
    if (s->off_us != 0) {
        sim_clock_after(&sim->clock, s->on_us, switch_due, n, n->sick.number,
                        false);
    }
    if (s->kind == SIM_SICK_STARVED || s->kind == SIM_SICK_BUSY) {
        sim_clock_after(
            &sim->clock,
            sim_random_below(&sim->faults.random, SIM_SICK_PERIOD_MS * 1000),
            period_due, n, n->sick.number, 0);
    }
}

void sim_sick_cure(struct sim_node *n)
{
    if (n->sick.is.kind != SIM_SICK_NONE) {
        sim_sick_set(n, &(struct sim_sickness){.kind = SIM_SICK_NONE});
    }
}

struct sim_sickness sim_sick_draw(struct sim_random *random)
{
    static const uint64_t amounts[][2] = {[SIM_SICK_MTU] = {576, 1400},
                                          [SIM_SICK_LOSS] = {100, 200},
                                          [SIM_SICK_THIN] = {50000, 1000000},
                                          [SIM_SICK_FAR] = {30, 80},
                                          [SIM_SICK_STARVED] = {40, 43}};
    struct sim_sickness s = {0};

    s.kind = (enum sim_sick_kind)sim_random_range(random, SIM_SICK_MTU,
                                                  SIM_SICK_STARVED);
    s.amount = sim_random_range(random, amounts[s.kind][0], amounts[s.kind][1]);
    s.way = (enum sim_sick_way)sim_random_below(random, 3);
    if (sim_random_chance(random, 333)) {
        s.on_us = sim_random_range(random, 100000, 4000000);
        s.off_us = sim_random_range(random, 100000, 3000000);
    }
    return s;
}

/* ---- a run with only these faults ---- */

static struct sim_node *draw_follower(struct sim *sim,
                                      const struct sim_node *leader)
{
    unsigned n = sim->options.n_nodes;
    uint64_t steps = sim_random_below(&sim->faults.random, n - 1);

    return &sim->nodes[1 + (leader->id + steps) % n];
}

static void infect_all(struct sim *sim)
{
    struct sim_sickness s = sim_sick_draw(&sim->faults.random);

    /* No leader could keep its followers. */
    if (s.kind == SIM_SICK_LOSS || s.kind == SIM_SICK_MTU) {
        s.kind = SIM_SICK_BUSY;
        s.amount = 40;
    }
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        sim_sick_set(&sim->nodes[id], &s);
    }
}

static void infect(struct sim *sim, struct sim_node *leader)
{
    struct sim_random *random = &sim->faults.random;
    struct sim_sickness s = sim_sick_draw(random);
    uint64_t shape = sim_random_below(random, 100);

    sim->faults.n_faults++;
    if (shape < 15) {
        infect_all(sim);
        return;
    }
    if (shape < 20) {
        s = (struct sim_sickness){.kind = SIM_SICK_DISK,
                                  .amount = sim_random_range(random, 20, 200)};
    }
    sim_sick_set(shape < 80 ? leader : draw_follower(sim, leader), &s);
    if (sim->options.n_nodes == 5 && sim_random_chance(random, 400)) {
        s = sim_sick_draw(random);
        sim_sick_set(draw_follower(sim, leader), &s);
    } else if (sim->options.n_nodes == 5 && sim_random_chance(random, 300)) {
        sim_node_crash(draw_follower(sim, leader), false, "follower");
    }
}

static void start_all(struct sim *sim)
{
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        sim_sick_cure(&sim->nodes[id]);
        (void)sim_node_start(&sim->nodes[id]);
    }
    sim_advance(sim, sim_random_range(&sim->faults.random, 2000000, 3000000));
}

static void set_priorities(struct sim *sim)
{
    const struct sim_node *leader;
    unsigned highest = 0;

    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        unsigned priority = (unsigned)sim_random_below(&sim->faults.random, 4);

        sim_node_set_priority(&sim->nodes[id], priority);
        highest = priority > highest ? priority : highest;
    }
    sim_advance(sim, 13 * 1000 * 1000);
    leader = sim_leader(sim);
    if (leader == NULL || leader->priority != highest) {
        sim_fail(sim, "no node of the highest priority leads");
    }
}

static void run_episode(struct sim *sim, const struct sim_witness_options *o)
{
    if (sim_leader(sim) != NULL) {
        infect(sim, sim_leader(sim));
    }
    sim_witness_run(sim, o);
}

void sim_sick_run(struct sim *sim)
{
    struct sim_random *random = &sim->faults.random;
    uint64_t n_slow = sim_cover_counts[SIM_COVER_sick_leader_slow];
    struct sim_witness_options o;

    sim_witness_options_init(&o, 0);
    start_all(sim);
    if (sim->options.seed % 8 == 1) {
        sim_witness_write_page(sim, &o);
    }
    if (sim_random_chance(random, 200)) {
        set_priorities(sim);
        o.n_extra = 1; /* an election ignores them */
    }
    run_episode(sim, &o);
    if (!sim->failed && sim_random_chance(random, 200)) {
        start_all(sim);
        /* The cured nodes count as healthy, and their priorities apply. */
        sim_advance(sim, 22 * 1000 * 1000);
        /* Two moves that did not help keep the next slow leader. */
        o.may_be_slow =
            sim_cover_counts[SIM_COVER_sick_leader_slow] >= n_slow + 2;
        run_episode(sim, &o);
    }
}
