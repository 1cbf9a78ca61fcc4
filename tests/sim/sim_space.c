/* The table of steps, and those that change volumes, nodes and the load. */
#include "tests/sim/sim_space_private.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "tests/lib/defaults.h"
#include "util/number.h"

static const uint64_t large_volume_bytes = 65536 * MIB;

void sim_space_options(struct sim_options *o)
{
    struct replica_options d = defaults_replica();

    o->election_timeout_ms = d.election_timeout_ms;
    o->election_timeout_min_ms = d.election_timeout_min_ms;
    o->segment_bytes = d.segment_bytes;
    o->cache_bytes = d.cache_bytes;
    o->snapshot_log_bytes = d.snapshots.snapshot_log_bytes;
    o->snapshot_entries = d.snapshots.snapshot_entries;
    o->trailing_entries = d.snapshots.trailing_entries;
    o->bounds_trailing = d.snapshots.bounds_trailing;
    o->inflight_entries = 0;
    o->request_timeout_ms = defaults_service().request_timeout_ms;
    o->skew_ms_max = 0;
    o->health_ms = 250; /* as the daemon */
}

static bool is_before_start(struct sim *sim)
{
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        if (sim->nodes[id].lifetime > 0) {
            sim_fail(sim, "this step must come before the first start");
        }
    }
    return !sim->failed;
}

static void open_space(struct sim *sim)
{
    struct sim_space *s = calloc(1, sizeof *s);

    assert(s != NULL);
    s->sim = sim;
    s->n_nodes = sim->options.n_nodes;
    s->value_bytes = 16 * KIB;
    s->pipeline = 1;
    sim_random_fork(&sim->random, "load", 0, &s->random);
    for (unsigned id = 1; id <= s->n_nodes; id++) {
        s->nodes[id].volume.size_bytes = large_volume_bytes;
        sim->nodes[id].disk.volume = &s->nodes[id].volume;
    }
    sim->space = s;
}

void sim_space_close(struct sim *sim)
{
    free(sim->space);
}

/* ---- volumes ---- */

static struct sim_volume *volume_of(const struct sim_space *s, unsigned id)
{
    return s->sim->nodes[id].disk.volume;
}

static void do_volume(struct sim_space *s, unsigned id, uint64_t bytes)
{
    volume_of(s, id)->size_bytes = bytes;
}

static void do_user_quota(struct sim_space *s, unsigned id, uint64_t bytes)
{
    volume_of(s, id)->quota_bytes = bytes;
    volume_of(s, id)->is_quota_unknown = true;
}

static void do_quota(struct sim_space *s, unsigned id, uint64_t bytes)
{
    volume_of(s, id)->quota_bytes = bytes;
    s->sim->nodes[id].expects_quota = true;
}

static void do_share(struct sim_space *s, unsigned id, uint64_t unused)
{
    (void)unused;
    if (is_before_start(s->sim)) {
        s->sim->nodes[id].disk.volume = volume_of(s, 1);
    }
}

static void do_fill(struct sim_space *s, unsigned id, uint64_t left)
{
    volume_of(s, id)->foreign_bytes +=
        number_excess(sim_volume_free_bytes(&s->sim->nodes[id].disk), left);
    for (unsigned other = 1; other <= s->n_nodes; other++) {
        s->nodes[other].is_strained |= volume_of(s, other) == volume_of(s, id);
    }
    volume_of(s, id)->taken_us = s->sim->clock.now_us;
    s->sim->faults.n_faults++;
}

static void do_hog(struct sim_space *s, unsigned id, uint64_t unused)
{
    (void)unused;
    do_fill(s, id, 0);
    volume_of(s, id)->is_hogged = true;
}

static void do_free(struct sim_space *s, uint64_t unused)
{
    (void)unused;
    for (unsigned id = 1; id <= s->n_nodes; id++) {
        volume_of(s, id)->foreign_bytes = 0;
        volume_of(s, id)->is_hogged = false;
    }
}

/* ---- nodes ---- */

static struct sim_node *take_away(struct sim_space *s, unsigned id)
{
    struct space_node *node = &s->nodes[id];
    struct sim_node *n = &s->sim->nodes[id];

    if (!node->is_away && n->up) {
        node->is_away = true;
        node->left_us = s->sim->clock.now_us;
        node->left_index = replica_applied(n->replica);
        s->sim->faults.n_faults++;
    }
    return n;
}

static void do_stop(struct sim_space *s, unsigned id, uint64_t unused)
{
    (void)unused;
    sim_node_stop(take_away(s, id));
}

static void do_crash(struct sim_space *s, unsigned id, uint64_t unused)
{
    (void)unused;
    sim_node_crash(take_away(s, id), false, "step");
}

static void do_power(struct sim_space *s, unsigned id, uint64_t unused)
{
    (void)unused;
    sim_node_crash(take_away(s, id), true, "step");
}

static void do_isolate(struct sim_space *s, unsigned id, uint64_t unused)
{
    (void)unused;
    (void)take_away(s, id);
    s->sim->faults.n_partitions++;
    for (unsigned other = 1; other <= s->n_nodes; other++) {
        if (other != id) {
            sim_net_cut(&s->sim->net, id, other, true);
            sim_net_cut(&s->sim->net, other, id, true);
        }
    }
}

static void do_start(struct sim_space *s, uint64_t unused)
{
    (void)unused;
    sim_net_heal(&s->sim->net);
    for (unsigned id = 1; id <= s->n_nodes; id++) {
        if (s->nodes[id].is_away) {
            space_note_return(s, id);
        }
        s->nodes[id].is_away = false;
        (void)sim_node_start(&s->sim->nodes[id]);
    }
    (void)space_leader(s);
}

static void do_compact(struct sim_space *s, unsigned id, uint64_t unused)
{
    (void)unused;
    (void)space_ask(s, &s->sim->nodes[id], "CONCORDKV COMPACT");
}

static void do_slow(struct sim_space *s, unsigned id, uint64_t us)
{
    s->sim->nodes[id].job_us_max = us;
}

static void do_retain(struct sim_space *s, uint64_t ms)
{
    if (is_before_start(s->sim)) {
        s->sim->options.log_retention_ms = ms;
    }
}

static void do_timeout(struct sim_space *s, uint64_t ms)
{
    if (is_before_start(s->sim)) {
        s->sim->options.election_timeout_ms = (unsigned)ms;
    }
}

/* ---- the load ---- */

static void do_values(struct sim_space *s, uint64_t bytes)
{
    s->value_bytes = number_max(bytes, 16);
}

static void do_zeroes(struct sim_space *s, uint64_t percent)
{
    s->zero_percent = number_min(percent, 100);
}

static void do_pipeline(struct sim_space *s, uint64_t n)
{
    s->pipeline = number_min(number_max(n, 1), SPACE_PIPELINE_MAX);
}

static void do_pace(struct sim_space *s, uint64_t us)
{
    s->pace_us = us;
}

static void do_via(struct sim_space *s, unsigned id, uint64_t unused)
{
    (void)unused;
    s->via = id;
}

static void do_backup(struct sim_space *s, uint64_t period_us)
{
    s->backup.period_us = period_us;
    space_wait(s, 0);
}

/* ---- the table ---- */

static const struct step {
    const char *name;
    uint64_t unit; /* of its amount; 0: it has none */
    void (*run)(struct sim_space *s, uint64_t amount);
    void (*run_at)(struct sim_space *s, unsigned id, uint64_t amount);
} steps[] = {
    {"volume", KIB, NULL, do_volume},
    {"quota", KIB, NULL, do_quota},
    {"user-quota", KIB, NULL, do_user_quota},
    {"share", 0, NULL, do_share},
    {"fill", KIB, NULL, do_fill},
    {"hog", 0, NULL, do_hog},
    {"free", 0, do_free, NULL},
    {"stop", 0, NULL, do_stop},
    {"crash", 0, NULL, do_crash},
    {"power", 0, NULL, do_power},
    {"isolate", 0, NULL, do_isolate},
    {"start", 0, do_start, NULL},
    {"compact", 0, NULL, do_compact},
    {"slow", MS, NULL, do_slow},
    {"retain", 1, do_retain, NULL},
    {"timeout", 1, do_timeout, NULL},
    {"values", 1, do_values, NULL},
    {"zeroes", 1, do_zeroes, NULL},
    {"pipeline", 1, do_pipeline, NULL},
    {"pace", MS, do_pace, NULL},
    {"via", 0, NULL, do_via},
    {"backup", MS, do_backup, NULL},
    {"wait", MS, space_wait, NULL},
    {"grow", KIB, space_grow, NULL},
    {"churn", KIB, space_churn, NULL},
    {"large", KIB, space_large, NULL},
    {"shrink", KIB, space_shrink, NULL},
    {"approach", KIB, space_approach, NULL},
    {"delete-each", 0, space_delete_each, NULL},
    {"flush", 0, space_flush, NULL},
    {"recovered", 0, space_recovered, NULL},
    {"caught-up", 0, space_caught_up, NULL},
    {"readable", 0, space_readable, NULL},
    {"resting", 0, space_resting, NULL},
    {"small", KIB, space_small, NULL},
    {"undo", 0, NULL, space_undo},
};

static const struct step *find_step(const char *name)
{
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        if (strcmp(steps[i].name, name) == 0) {
            return &steps[i];
        }
    }
    return NULL;
}

bool sim_space_step_takes_node(const char *name)
{
    const struct step *step = find_step(name);

    return step != NULL && step->run_at != NULL;
}

static void trace_step(struct sim *sim, const struct step *step, unsigned id,
                       uint64_t amount)
{
    char sizes[SIM_FAILURE_MAX], node[16] = "", number[24] = "";

    if (step->run_at != NULL) {
        (void)snprintf(node, sizeof node, " %u", id);
    }
    if (step->unit != 0) {
        (void)snprintf(number, sizeof number, " %" PRIu64, amount);
    }
    space_describe(sim->space, sizes, sizeof sizes);
    sim_trace(sim, "%s", sizes);
    sim_trace(sim, "step: space %s%s%s", step->name, node, number);
}

void sim_space_step(struct sim *sim, const char *name, unsigned id,
                    uint64_t amount)
{
    const struct step *step = find_step(name);

    if (step == NULL || (step->run_at != NULL) != (id != 0)) {
        sim_fail(sim, "the step \"%s\" is unknown, or lacks its node", name);
        return;
    }
    if (sim->space == NULL && is_before_start(sim)) {
        open_space(sim);
    }
    if (sim->space == NULL || sim->failed) {
        return;
    }
    trace_step(sim, step, id, amount);
    if (step->run_at != NULL) {
        step->run_at(sim->space, id, amount * step->unit);
    } else {
        step->run(sim->space, amount * step->unit);
    }
}
