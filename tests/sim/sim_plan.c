/* A random run: work under faults, service by a healed majority, end of
 * faults, a check that the cluster recovers, and the check of all histories.
 *
 * A run that did too little fails. The fault phase is extended, up to a limit,
 * until enough was committed and enough faults occurred. */
#include "tests/sim/sim_plan.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "node/replica/inspect.h"
#include "node/replica/state.h"
#include "tests/sim/sim_damage.h"
#include "tests/sim/sim_gateway.h"
#include "tests/sim/sim_liveness.h"

enum {
    COMMITS_MIN = 40,
    FAULTS_MIN = 3,
    COLLECTION_REPLIES_MIN = 20,
    JOBS_MIN = 15,
    FAULT_PHASE_US_MIN = 2 * 1000 * 1000,
    FAULT_PHASE_US_MAX = 18 * 1000 * 1000,
    PROLONG_US_MAX = 300 * 1000 * 1000,
    SETTLE_US_MAX = 40 * 1000 * 1000,
    PROOF_US_MAX = 30 * 1000 * 1000
};

static void draw_workload(struct sim_options *o, struct sim_random *r)
{
    o->large_values = sim_random_chance(r, 250);
    /* The largest value takes up to 50 ms. */
    o->work_ns_per_byte =
        o->large_values ? (unsigned)sim_random_range(r, 1, 6) : 0;
    if (sim_random_chance(r, 333)) {
        o->load_ms = (unsigned)sim_random_range(r, 1, 2000);
        o->start_load_ms = o->load_ms;
    }
    if (sim_random_chance(r, 333)) {
        /* One or two types, so that each key has many writes. */
        o->collection_types = 1u << sim_random_below(r, MODEL_TYPES);
        o->collection_types |= 1u << sim_random_below(r, MODEL_TYPES);
        o->step_us = sim_random_chance(r, 500)
                         ? 0
                         : (unsigned)sim_random_range(r, 1000, 10000);
    } else if (!o->majority_cuts && !o->large_values &&
               sim_random_chance(r, 500)) {
        o->queues =
            sim_random_chance(r, 650) ? SIM_QUEUES_POPS : SIM_QUEUES_STREAM;
    }
    o->scripts = sim_random_chance(r, 250);
    o->tokens = sim_random_chance(r, 200);
}

static void draw_options(struct sim_options *o)
{
    struct sim_random r;
    uint64_t shape;

    sim_random_init(&r, o->seed ^ 0x6f7074696f6e73);
    shape = sim_random_below(&r, 100);
    o->n_nodes = shape < 72 ? 3 : shape < 90 ? 5 : shape < 95 ? 1 : 2;
    o->n_members = o->n_nodes;
    if (o->n_nodes == 3 && sim_random_chance(&r, 250)) {
        o->n_nodes += (unsigned)sim_random_range(&r, 1, 2);
    }
    o->election_timeout_ms = (unsigned)sim_random_range(&r, 150, 600);
    o->segment_bytes = sim_random_chance(&r, 700) ? 64 * 1024 : 256 * 1024;
    o->cache_bytes = sim_random_range(&r, 4, 128) * 1024;
    o->snapshot_log_bytes = sim_random_range(&r, 64, 512) * 1024;
    o->snapshot_entries = sim_random_range(&r, 20, 600);
    if (o->snapshot_entries % 4 == 0) {
        o->snapshot_work_us = o->snapshot_entries * 100;
    }
    o->trailing_entries = sim_random_range(&r, 8, 100);
    o->bounds_trailing = o->trailing_entries % 2 == 0;
    if (o->trailing_entries % 8 == 0) {
        o->segment_bytes = 1024 * 1024; /* they grow and shrink */
    }
    o->inflight_entries = (unsigned)sim_random_range(&r, 4, 64);
    if (o->trailing_entries < o->inflight_entries) {
        o->trailing_entries = o->inflight_entries;
    }
    if (o->inflight_entries % 3 == 0) {
        o->inflight_entries = 0; /* the default: more than the log retains */
    }
    o->request_timeout_ms = (unsigned)sim_random_range(&r, 500, 3000);
    o->skew_ms_max = sim_random_chance(&r, 500)
                         ? 0
                         : (unsigned)sim_random_range(&r, 1, 2000);
    o->flush_late = sim_random_chance(&r, 500);
    o->relaxed_syncs = sim_random_chance(&r, 350);
    if (sim_random_chance(&r, 300)) {
        o->compact_rate_bytes = sim_random_range(&r, 16, 256) * 1024;
    }
    if (sim_random_chance(&r, 300)) {
        o->log_retention_bytes = sim_random_range(&r, 64, 512) * 1024;
    }
    o->stale_read_max_ms =
        sim_random_chance(&r, 500) ? 0 : (unsigned)sim_random_range(&r, 5, 400);
    o->majority_cuts = o->relaxed_syncs && o->n_nodes == o->n_members &&
                       sim_random_chance(&r, 500);
    if (sim_random_chance(&r, 400)) {
        o->log_retention_ms = sim_random_range(&r, 100, 4000);
    }
    draw_workload(o, &r);
    if (sim_random_chance(&r, 500)) {
        o->election_timeout_min_ms = (unsigned)sim_random_range(&r, 30, 150);
    }
    if (o->skew_ms_max == 0 && o->n_nodes == o->n_members) {
        o->n_wrong_clocks = (o->n_nodes - 1) / 2;
    }
}

static void draw_life_options(struct sim_options *o)
{
    o->lives = true;
    o->n_nodes = 6;
    o->n_wrong_clocks = 0;
    o->n_members = o->seed % 2 == 0 ? 1 : 3;
    o->majority_cuts = o->large_values = false;
    o->work_ns_per_byte = 0;
    o->queues = SIM_QUEUES_NONE;
}

/* The users of the gateway take the place of workers, and need all writes. */
static void draw_gateway_options(struct sim_options *o)
{
    o->gateway = true;
    o->majority_cuts = false;
    o->queues = SIM_QUEUES_NONE;
}

/* The bounds of sim_witness.c hold for the default timeouts. */
static void draw_sick_options(struct sim_options *o)
{
    struct sim_options drawn = *o;

    sim_options_init(o, drawn.seed);
    o->n_nodes = o->n_members = o->seed % 3 == 0 ? 5 : 3;
    o->request_timeout_ms = 5000;
    o->inflight_entries = 0;
    o->flush_late = drawn.flush_late;
    o->skew_ms_max = drawn.skew_ms_max;
}

static void draw_volume_options(struct sim_options *o)
{
    sim_options_init(o, o->seed);
    sim_space_options(o);
    o->n_nodes = o->seed % 7 < 2 ? 1 : o->seed % 13 == 0 ? 5 : 3;
    o->n_members = o->n_nodes;
}

static bool has_mode(unsigned modes, enum sim_mode mode)
{
    return (modes >> mode & 1) != 0;
}

const char *sim_plan_conflict(enum sim_mode a, enum sim_mode b)
{
    unsigned modes = 1u << a | 1u << b;

    if (has_mode(modes, SIM_VOLUMES)) {
        return "the model of the space must know each write and each absence";
    }
    if (has_mode(modes, SIM_LEADERS)) {
        return "the model of the best leader knows only its own faults";
    }
    if (has_mode(modes, SIM_LIVES) && has_mode(modes, SIM_GATEWAY)) {
        return "the model of the gateway's clients cannot follow a restore";
    }
    if (has_mode(modes, SIM_LIVES) && has_mode(modes, SIM_DAMAGE)) {
        return "the operator of a life must know each loss of data";
    }
    if (has_mode(modes, SIM_LIVES) && has_mode(modes, SIM_OVERLOAD)) {
        return "a life has no check of liveness";
    }
    return NULL;
}

enum sim_mode sim_plan_mode(unsigned modes)
{
    if (has_mode(modes, SIM_LIVES)) {
        return SIM_LIVES;
    }
    if (has_mode(modes, SIM_GATEWAY)) {
        return SIM_GATEWAY;
    }
    if (has_mode(modes, SIM_OVERLOAD)) {
        return SIM_FAULTS;
    }
    return __builtin_popcount(modes) == 1 ? (enum sim_mode)__builtin_ctz(modes)
                                          : SIM_FAULTS;
}

/* The kinds of a run with random faults: those of `modes`, and drawn ones. */
static void draw_kinds(struct sim_options *o, unsigned modes)
{
    struct sim_random r;

    sim_random_init(&r, o->seed ^ 0x6b696e6473);
    o->term_reads = true;
    o->stresses_sick = sim_random_chance(&r, 100) || has_mode(modes, SIM_SICK);
    if (sim_random_chance(&r, 50) || has_mode(modes, SIM_GATEWAY)) {
        draw_gateway_options(o);
    }
    /* A repair needs a majority of other voters that lose no data. */
    if (has_mode(modes, SIM_DAMAGE)) {
        o->relaxed_syncs = o->majority_cuts = false;
        if (o->n_members < 3) {
            o->n_nodes = o->n_members = 3;
        }
    }
    o->damages = !o->relaxed_syncs && o->n_members >= 3 &&
                 (sim_random_chance(&r, 300) || has_mode(modes, SIM_DAMAGE));
    o->overloads = sim_random_chance(&r, 40) || has_mode(modes, SIM_OVERLOAD);
}

static void run_until(struct sim *sim, uint64_t limit_us)
{
    while (sim_step(sim, limit_us)) {
    }
}

/* ---- work under faults ---- */

static bool did_enough(const struct sim *sim)
{
    return sim->check.n_applied >= COMMITS_MIN &&
           sim->n_acknowledged >= COMMITS_MIN / 2 &&
           sim->faults.n_faults >= FAULTS_MIN &&
           (sim->options.queues == SIM_QUEUES_NONE ||
            sim->queues.n_delivered >= JOBS_MIN) &&
           (sim->options.collection_types == 0 ||
            sim->collections.n_checked >= COLLECTION_REPLIES_MIN);
}

/* The minority of sim_liveness.h then often includes the source. */
static void run_until_fetch(struct sim *sim, uint64_t limit_us)
{
    const uint64_t *n_fetches =
        &sim_cover_counts[SIM_COVER_snapshot_fetch_started];
    uint64_t n_before;

    do {
        n_before = *n_fetches;
    } while (sim_step(sim, limit_us) &&
             (*n_fetches == n_before || !did_enough(sim)));
}

static void work_under_faults(struct sim *sim)
{
    struct sim_random *random = &sim->random;
    uint64_t end_us;

    if (sim->options.n_nodes == 1) {
        COVER(one_node);
    } else if (sim->options.n_members == 5) {
        COVER(five_nodes);
    }
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        if (sim->options.relaxed_syncs) {
            sim->nodes[id].sync = sim_sync_draw(sim, random);
        }
        (void)sim_node_start(&sim->nodes[id]);
        sim_advance(sim, sim_random_below(random, 50000));
    }
    if (sim->options.large_values) {
        sim_net_draw_bandwidth(&sim->net);
    }
    /* Workers take the place of most clients. */
    sim_clients_open(
        sim, (unsigned)sim_random_range(
                 random, 1,
                 sim->options.queues == SIM_QUEUES_NONE && !sim->options.gateway
                     ? 6
                     : 2));
    sim_workers_open(sim);
    sim_gateway_open(sim);
    sim_faults_start(sim);
    end_us = sim->clock.now_us +
             sim_random_delay(random, FAULT_PHASE_US_MIN, FAULT_PHASE_US_MAX);
    if (sim_random_chance(random, 400)) {
        run_until_fetch(sim, end_us);
    } else {
        run_until(sim, end_us);
    }
    if (sim->faults.held_until_us > end_us) {
        run_until(sim, sim->faults.held_until_us);
    }
    while (!sim->failed && !did_enough(sim) &&
           sim->clock.now_us < PROLONG_US_MAX) {
        /* So dense that nothing gets done: thin out. */
        sim->faults.mean_gap_us += sim->faults.mean_gap_us / 8;
        sim_advance(sim, 1000 * 1000);
    }
    if (!sim->failed && !did_enough(sim)) {
        sim_fail(sim,
                 "invalid run: %" PRIu64 " entries applied, %" PRIu64
                 " operations acknowledged (%" PRIu64
                 " on collections), %" PRIu64 " jobs, %" PRIu64
                 " faults in %.0f s",
                 sim->check.n_applied, sim->n_acknowledged,
                 sim->collections.n_checked, sim->queues.n_delivered,
                 sim->faults.n_faults, (double)sim->clock.now_us / 1e6);
    }
}

/* ---- recovery of the cluster ---- */

static bool clients_quiet(const struct sim *sim)
{
    for (unsigned i = 0; i < sim->n_clients; i++) {
        if (sim->clients[i].n_pending > 0) {
            return false;
        }
    }
    return true;
}

/* An error that came before the end of the faults may be seen only now. */
static void restart_all(struct sim *sim)
{
    for (unsigned id = 1; id <= sim->options.n_nodes && !sim->failed; id++) {
        if (!sim->nodes[id].up) {
            (void)sim_node_start(&sim->nodes[id]);
        }
    }
}

static void settle(struct sim *sim)
{
    uint64_t limit_us = sim->clock.now_us + SETTLE_US_MAX;
    char text[SIM_FAILURE_MAX - 200];

    for (unsigned i = 0; i < sim->n_clients; i++) {
        sim->clients[i].session_timeout_us = UINT64_MAX;
    }
    sim_faults_stop(sim);
    sim_advance(sim, 2000 * 1000);
    for (unsigned i = 0; i < sim->n_clients; i++) {
        sim->clients[i].idle = true;
    }
    sim->queues.is_ending = true;
    sim_gateway_finish(sim);
    limit_us =
        sim->options.gateway ? sim->clock.now_us + SETTLE_US_MAX : limit_us;
    while (!sim->failed && sim->clock.now_us < limit_us) {
        if (clients_quiet(sim) && sim_check_converged(sim) &&
            sim_leader(sim) != NULL) {
            return;
        }
        restart_all(sim);
        sim_advance(sim, 50 * 1000);
    }
    if (!sim->failed) {
        sim_describe_nodes(sim, text, sizeof text);
        sim_fail(sim, "not settled %d s after the last fault:%s clients %s",
                 SETTLE_US_MAX / 1000000, text,
                 clients_quiet(sim) ? "quiet" : "waiting");
    }
}

/* ---- recovery ---- */

/* Advance by 1 ms, and note for how long no node has taken writes. */
static void watch_writes(struct sim *sim, uint64_t *since_us, uint64_t *gap_us)
{
    sim_advance(sim, 1000);
    if (sim_takes_writes(sim)) {
        *since_us = sim->clock.now_us;
    } else if (sim->clock.now_us - *since_us > *gap_us) {
        *gap_us = sim->clock.now_us - *since_us;
    }
}

/* One operation through one node, tried until it succeeds. Returns the longest
 * time that nobody took writes. */
static uint64_t do_surely(struct sim *sim, unsigned node, struct sim_op op,
                          uint64_t limit_us)
{
    struct sim_client *c = &sim->clients[sim->n_clients - 1];
    uint64_t since_us = sim->clock.now_us, gap_us = 0;

    while (!sim->failed && sim->clock.now_us < limit_us) {
        if (c->session != NULL && c->node != node) {
            struct sim_node *old = &sim->nodes[c->node];
            if (sim_node_enter(old)) {
                session_close(c->session);
                c->session = NULL;
                sim_node_leave(old);
            }
        }
        c->wanted_node = node;
        if (op.kind == SIM_OP_SET) {
            op.argument = ++sim->n_values;
        }
        if (sim_client_submit(c, op)) {
            while (!sim->failed && c->n_pending > 0 &&
                   sim->clock.now_us < limit_us) {
                watch_writes(sim, &since_us, &gap_us);
            }
            /* An earlier transfer may have had the same target. */
            if (c->n_pending == 0 &&
                (c->last_ok ||
                 (op.kind == SIM_OP_LEADER &&
                  strstr(c->last_error, "already the leader") != NULL))) {
                return gap_us;
            }
        }
        for (int ms = 0; ms < 50; ms++) {
            watch_writes(sim, &since_us, &gap_us);
        }
    }
    if (!sim->failed) {
        sim_fail(sim, "operation %d through node %u does not succeed (%s)",
                 (int)op.kind, node, c->last_error);
    }
    return gap_us;
}

/* When all is quiet WAIT counts everybody; but one that is about to stop
 * answers at once. */
static void prove_wait(struct sim *sim, unsigned node, uint64_t limit_us)
{
    const struct sim_client *c = &sim->clients[sim->n_clients - 1];
    struct sim_op op = {.kind = SIM_OP_WAIT, .ttl_ms = 5000};
    const struct sim_node *leader = sim_leader(sim);

    if (leader != NULL) {
        op.argument =
            (int64_t)replica_inspect(leader->replica).raft->configuration.n - 1;
    }
    do {
        (void)do_surely(sim, node, op, limit_us);
        sim_advance(sim, 1000);
    } while (!sim->failed && c->last_result != op.argument &&
             sim->clock.now_us < limit_us);
    if (!sim->failed && c->last_result != op.argument) {
        sim_fail(sim,
                 "WAIT through node %u counts %" PRId64 ", all %" PRId64
                 " others are there",
                 node, c->last_result, op.argument);
    }
}

static bool has_stopping_node(const struct sim *sim)
{
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        const struct sim_node *n = &sim->nodes[id];
        if (n->up && n->drained_lifetime == n->lifetime) {
            return true;
        }
    }
    return false;
}

/* To one, then to anybody: writes do not wait longer than for an election. */
static void prove_leader_transfer(struct sim *sim, uint64_t limit_us)
{
    struct sim_random *random = &sim->client_random;
    struct sim_op op = {.kind = SIM_OP_LEADER};
    const struct sim_node *leader;

    /* The slow writes of workers that have left as pipes delay a transfer. */
    while (!sim->failed && sim->clock.now_us < limit_us &&
           (!sim_takes_writes(sim) || has_stopping_node(sim) ||
            (sim->long_write_us > 0 && !list_is_empty(&sim->guests)))) {
        sim_advance(sim, 1000);
    }
    leader = sim_leader(sim);
    if (leader == NULL || replica_n_voters(leader->replica) < 2) {
        return;
    }
    for (unsigned i = 0; i < 2 && !sim->failed; i++) {
        unsigned via;
        uint64_t gap_us;
        do {
            via = 1 + (unsigned)sim_random_below(random, sim->options.n_nodes);
        } while (!sim_check_is_member(sim, via));
        while (i == 0 &&
               (op.argument == 0 || op.argument == leader->id ||
                !replica_is_voter(leader->replica,
                                  replica_member_id(leader->replica,
                                                    (uint64_t)op.argument)))) {
            op.argument =
                1 + (int64_t)sim_random_below(random, sim->options.n_nodes);
        }
        gap_us = do_surely(sim, via, op, limit_us);
        if (!sim->failed && gap_us / 1000 > sim->options.election_timeout_ms) {
            sim_fail(sim,
                     "no node accepted writes for %" PRIu64
                     " ms of a transfer to node %" PRId64
                     "; the election timeout is %u ms",
                     gap_us / 1000, op.argument,
                     sim->options.election_timeout_ms);
        }
        op.argument = 0;
    }
}

static void prove_life(struct sim *sim)
{
    uint64_t limit_us = sim->clock.now_us + PROOF_US_MAX;
    struct sim_client *c = &sim->clients[sim->n_clients++];

    memset(c, 0, sizeof *c);
    c->sim = sim;
    c->id = sim->n_clients - 1;
    c->idle = true;
    c->pinned = true;
    c->session_timeout_us = UINT64_MAX;
    prove_leader_transfer(sim, limit_us);
    for (unsigned node = 1; node <= sim->options.n_nodes; node++) {
        struct sim_op op = {.kind = SIM_OP_SET, .n_keys = 1};
        if (!sim_check_is_member(sim, node)) {
            continue;
        }
        (void)do_surely(sim, node, op, limit_us);
        prove_wait(sim, node, limit_us);
        for (unsigned key = 0; key < sim->n_keys; key++) {
            op = (struct sim_op){.kind = SIM_OP_GET, .n_keys = 1};
            op.key[0] = key;
            (void)do_surely(sim, node, op, limit_us);
        }
        for (unsigned key = 0; key < MODEL_KEYS; key++) {
            op = (struct sim_op){.kind = SIM_OP_CONTENTS, .argument = key};
            if (sim_collection_is_used(sim, key)) {
                (void)do_surely(sim, node, op, limit_us);
            }
        }
        op = (struct sim_op){.kind = SIM_OP_AUDIT};
        (void)do_surely(sim, node, op, limit_us);
        sim_accounts_check(sim);
    }
    /* A leader of just now sweeps with its next tick. */
    sim_advance(sim, 1000 * 1000);
    while (!sim->failed && !sim_check_converged(sim) &&
           sim->clock.now_us < limit_us) {
        sim_advance(sim, 10 * 1000);
    }
    if (!sim->failed && !sim_check_converged(sim)) {
        sim_fail(sim, "nodes do not reach the same index");
    }
}

/* ---- the run ---- */

static void add_totals(const struct sim *sim, struct sim_totals *t)
{
    t->n_runs++;
    t->simulated_us += sim->clock.now_us;
    t->n_events += sim->clock.n_fired;
    t->n_crashes += sim->n_crashes;
    t->n_faults += sim->faults.n_faults;
    t->n_partitions += sim->faults.n_partitions;
    t->n_commits += sim->check.n_applied;
    t->n_operations += sim->n_acknowledged;
    t->n_on_collections += sim->collections.n_checked;
    t->n_jobs += sim->queues.n_delivered;
    t->n_elections += sim->check.n_elections;
    for (unsigned i = 0; i < sim->n_clients; i++) {
        t->n_unknown += sim->clients[i].n_unknown;
    }
}

static void cover_disks(const struct sim *sim)
{
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        const struct sim_disk_stats *s = &sim->nodes[id].disk.stats;
        sim_cover_counts[SIM_COVER_write_lost] += s->n_lost;
        sim_cover_counts[SIM_COVER_write_torn] += s->n_torn;
        sim_cover_counts[SIM_COVER_sector_spoiled] += s->n_spoiled;
        sim_cover_counts[SIM_COVER_name_lost] += s->n_names_lost;
    }
    sim_cover_counts[SIM_COVER_hostile_drop] += sim->net.stats.n_dropped;
    sim_cover_counts[SIM_COVER_hostile_double] += sim->net.stats.n_doubled;
    sim_cover_counts[SIM_COVER_hostile_reorder] += sim->net.stats.n_reordered;
}

bool sim_plan_run(uint64_t seed, unsigned modes, FILE *trace, FILE *history,
                  struct sim_totals *totals, char *failure)
{
    struct sim *sim = malloc(sizeof *sim);
    enum sim_mode mode = sim_plan_mode(modes);
    struct sim_options options;
    bool fine, has_majority = true;

    sim_options_init(&options, seed);
    draw_options(&options);
    if (mode == SIM_LIVES) {
        draw_life_options(&options);
        options.stresses_sick = has_mode(modes, SIM_SICK);
    } else if (mode == SIM_VOLUMES) {
        draw_volume_options(&options);
    } else if (mode == SIM_SICK || mode == SIM_LEADERS) {
        draw_sick_options(&options);
    } else if (mode == SIM_DAMAGE) {
        sim_damage_options(&options);
    } else {
        draw_kinds(&options, modes);
    }
    options.trace = trace != NULL;
    options.out = trace;
    sim_open(sim, &options);
    if (options.lives) {
        has_majority = sim_lives_run(sim);
    } else if (mode == SIM_VOLUMES) {
        sim_space_run(sim);
    } else if (mode == SIM_SICK) {
        sim_sick_run(sim);
    } else if (mode == SIM_LEADERS) {
        sim_leadership_run(sim);
    } else if (mode == SIM_DAMAGE) {
        sim_damage_run(sim);
    } else {
        work_under_faults(sim);
        if (!sim->failed) {
            sim_liveness_run(sim);
        }
    }
    if (!sim->failed && has_majority) {
        settle(sim);
    }
    if (!sim->failed && has_majority) {
        prove_life(sim);
    }
    if (!sim->failed && has_majority) {
        sim_check_final(sim);
        (void)sim_history_check(sim);
    }
    if (history != NULL) {
        sim_history_write(sim, history);
    }
    cover_disks(sim);
    add_totals(sim, totals);
    fine = !sim->failed;
    memcpy(failure, sim->failure, SIM_FAILURE_MAX);
    sim_close(sim);
    free(sim);
    return fine;
}
