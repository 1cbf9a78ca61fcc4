/* Draws the steps of sim_run --volumes. A seed has one story, and draws its
 * volumes, its load and the details. Sizes are in KiB and times in ms, as in
 * the steps. Nothing but steps acts on the cluster, so a scenario of the same
 * steps repeats the seed. */
#include "tests/sim/sim_space_private.h"

#include <inttypes.h>
#include <string.h>

#include "util/number.h"

/* The least sizes that the manual allows: for a node, and if nodes share it. */
enum { VOLUME_KIB_MIN = 10 * 1024, SHARED_KIB_MIN = 50 * 1024 };

enum layout { LAYOUT_EQUAL, LAYOUT_UNEQUAL, LAYOUT_SHARED, LAYOUT_QUOTA };

struct story {
    struct sim *sim;
    struct sim_random random;
    unsigned n_nodes;
    enum layout layout;
    uint64_t volume_kib; /* the least that a node has */
};

static uint64_t draw(struct story *p, uint64_t low, uint64_t high)
{
    return sim_random_range(&p->random, low, high);
}

static bool chance(struct story *p, unsigned percent)
{
    return sim_random_chance(&p->random, 10 * percent);
}

static void step(struct story *p, const char *name, uint64_t amount)
{
    sim_space_step(p->sim, name, 0, amount);
}

static void step_at(struct story *p, const char *name, unsigned id,
                    uint64_t amount)
{
    sim_space_step(p->sim, name, id, amount);
}

static void step_at_all(struct story *p, const char *name, uint64_t amount)
{
    for (unsigned id = 1; id <= p->n_nodes; id++) {
        step_at(p, name, id, amount);
    }
}

static unsigned draw_node(struct story *p)
{
    return (unsigned)draw(p, 1, p->n_nodes);
}

/* ---- parts of stories ---- */

static void size_volumes(struct story *p, uint64_t kib)
{
    unsigned smallest = draw_node(p);

    p->volume_kib = kib;
    if (p->layout == LAYOUT_SHARED) {
        kib = number_max(p->n_nodes * kib, SHARED_KIB_MIN);
        p->volume_kib = kib / p->n_nodes;
        step_at(p, "volume", 1, kib);
        return;
    }
    for (unsigned id = 1; id <= p->n_nodes; id++) {
        bool is_larger = p->layout == LAYOUT_UNEQUAL && id != smallest;

        step_at(p, p->layout == LAYOUT_QUOTA ? "quota" : "volume", id,
                is_larger ? draw(p, kib, 2 * kib) : kib);
    }
}

/* Most volumes are near the smallest size, because a run costs its bytes. */
static uint64_t draw_volume_kib(struct story *p)
{
    return draw(p, VOLUME_KIB_MIN, (chance(p, 6) ? 64 : 16) * KIB);
}

static void draw_volumes(struct story *p, enum layout last)
{
    p->layout = (enum layout)draw(p, LAYOUT_EQUAL, last);
    for (unsigned id = 2; id <= p->n_nodes && p->layout == LAYOUT_SHARED;
         id++) {
        step_at(p, "share", id, 0);
    }
    size_volumes(p, draw_volume_kib(p));
}

/* A pipeline holds at most a fortieth of the volume. */
static void start_with_load(struct story *p)
{
    uint64_t bytes = draw(p, p->volume_kib / 4, p->volume_kib / 2);

    bytes <<= draw(p, 0, 4);
    step(p, "values", bytes);
    step(
        p, "pipeline",
        draw(p, 1,
             number_min(p->volume_kib * KIB / 40 / bytes, SPACE_PIPELINE_MAX)));
    if (chance(p, 20)) {
        step(p, "zeroes", draw(p, 20, 60));
    }
    if (chance(p, 50)) {
        step(p, "pace", draw(p, 1, 40));
    }
    if (chance(p, 30)) {
        step_at(p, "via", draw_node(p), 0);
    }
    if (chance(p, 50)) { /* snapshots then overlap, as those of more data do */
        step_at_all(p, "slow", draw(p, 5, 60));
    }
    if (chance(p, 15)) {
        step(p, "retain", 3600000);
    }
    step(p, "start", 0);
    step(p, "wait", 1000);
    if (chance(p, 30)) {
        step(p, "backup", 5000);
    }
}

/* Data that are within the sizing of each node, also with a pipeline more. */
static uint64_t sized_kib(struct story *p)
{
    const struct sim_space *s = p->sim->space;
    uint64_t bytes = UINT64_MAX;

    for (unsigned id = 1; id <= p->n_nodes; id++) {
        bytes = number_min(bytes, space_data_max(s, id));
    }
    bytes = number_excess(
        bytes, s->pipeline * (s->value_bytes + SPACE_KEY_BYTES) + KIB);
    return bytes / KIB;
}

static uint64_t draw_sized_kib(struct story *p)
{
    return sized_kib(p) * (chance(p, 50) ? 100 : draw(p, 30, 100)) / 100;
}

static void churn(struct story *p)
{
    step(p, "churn", draw(p, p->volume_kib / 20, p->volume_kib / 2));
}

static const char *draw_end(struct story *p)
{
    static const char *const ends[] = {"stop", "crash", "power"};

    return ends[draw(p, 0, 2)];
}

static void restart_all(struct story *p)
{
    step_at_all(p, draw_end(p), 0);
    step(p, "start", 0);
}

static void take_one_away(struct story *p)
{
    unsigned id = draw_node(p);

    step_at(p, chance(p, 40) ? "isolate" : draw_end(p), id, 0);
}

/* A follower must return with writes and without. */
static void recover(struct story *p)
{
    if (chance(p, 30)) {
        step(p, "caught-up", 0);
    }
    step(p, "recovered", 0);
}

/* Snapshots on request, as for backups, make the chain long. */
static void add_deltas(struct story *p, uint64_t n)
{
    for (; n > 0; n--) {
        step(p, "churn", p->volume_kib / 24);
        step_at_all(p, "compact", 0);
    }
}

/* Little data, on volumes with space to spare. */
static void start_small(struct story *p, uint64_t value_bytes)
{
    if (chance(p, 50)) {
        step_at_all(p, "volume", draw(p, 200, 2000) * KIB);
    }
    step(p, "start", 0);
    step(p, "wait", 1000);
    step(p, "values", value_bytes);
    step(p, "grow", draw(p, 50, 200) * value_bytes / KIB);
}

/* ---- stories ---- */

static void tell_sized(struct story *p)
{
    draw_volumes(p, LAYOUT_QUOTA);
    start_with_load(p);
    step(p, "grow", draw_sized_kib(p));
    for (uint64_t n = draw(p, 2, 3); n > 0; n--) {
        uint64_t kind = draw(p, p->n_nodes > 1 ? 0 : 3, 6);

        if (kind < 3) {
            take_one_away(p);
            churn(p);
            add_deltas(p, draw(p, 0, 4));
            step(p, "start", 0);
        } else if (kind == 3) {
            restart_all(p);
        } else if (kind == 4) {
            step(p, "backup", 1000);
            step(p, "backup", 0);
            step(p, "churn", p->volume_kib);
            step(p, "backup", 1000);
        } else if (kind == 5) {
            step(p, "shrink", draw(p, 0, p->volume_kib / 8));
            step(p, "grow", draw_sized_kib(p));
        }
        if (kind >= 3 || chance(p, 50)) {
            churn(p);
        }
        recover(p);
    }
}

/* A follower returns with a long chain, and the leader has another one. */
static void tell_chains(struct story *p)
{
    draw_volumes(p, LAYOUT_SHARED);
    start_with_load(p);
    step(p, "grow", sized_kib(p) * draw(p, 75, 100) / 100);
    add_deltas(p, draw(p, 4, 7));
    take_one_away(p);
    add_deltas(p, draw(p, 6, 12));
    step(p, "start", 0);
    recover(p);
}

/* The only node reaches a quota that it does not expect, with a snapshot or
 * with its log. No sizing holds there. */
static void tell_user_quota(struct story *p)
{
    p->layout = LAYOUT_QUOTA;
    p->volume_kib = draw_volume_kib(p);
    step_at(p, "user-quota", 1, 4 * p->volume_kib);
    start_with_load(p);
    step(p, "grow", p->volume_kib / 8);
    step(p, "wait", 1000);
    if (chance(p, 70)) {
        step_at(p, "user-quota", 1,
                p->sim->nodes[1].disk.volume->used_bytes / KIB +
                    draw(p, 400, 1000));
        step_at(p, "compact", 1, 0);
    }
    step(p, "grow", 8 * p->volume_kib);
    step(p, "resting", 0);
    if (chance(p, 30)) {
        restart_all(p);
    }
    step(p, "readable", 0);
    if (chance(p, 60)) {
        step(p, "flush", 0);
    } else {
        step_at(p, "user-quota", 1, 0);
    }
}

static void tell_full(struct story *p)
{
    uint64_t remedy = draw(p, 0, 3);

    if (p->n_nodes == 1 && chance(p, 50)) {
        tell_user_quota(p);
        return;
    }
    draw_volumes(p, LAYOUT_QUOTA);
    start_with_load(p);
    step(p, "grow", 4 * p->volume_kib);
    if (chance(p, 50)) {
        step(p, "resting", 0);
    }
    if (chance(p, 30)) {
        restart_all(p);
    }
    step(p, "readable", 0);
    if (remedy == 0) {
        size_volumes(p, number_max(5 * p->sim->space->data_bytes / KIB,
                                   2 * p->volume_kib));
        p->volume_kib /= 4;
    } else if (remedy < 3 && p->layout != LAYOUT_QUOTA) {
        step(p, "shrink", draw_sized_kib(p));
    } else {
        step(p, "flush", 0);
    }
    recover(p);
    if (remedy == 0 && p->layout == LAYOUT_QUOTA) {
        step(p, "wait", 61000); /* a node with space probes once a minute */
    }
    step(p, "grow", draw_sized_kib(p));
    churn(p);
}

/* The data outgrow the volume of one node. */
static void tell_outgrown(struct story *p)
{
    unsigned id = draw_node(p);

    p->volume_kib = draw_volume_kib(p);
    p->layout = chance(p, 30) ? LAYOUT_QUOTA : LAYOUT_UNEQUAL;
    step_at(p, p->layout == LAYOUT_QUOTA ? "quota" : "volume", id,
            p->volume_kib);
    /* A full follower takes a few entries in each election timeout. With the
     * default, it soon has no space at all, as a larger volume has only after
     * hours. */
    if (chance(p, 60)) {
        step(p, "timeout", draw(p, 1500, 3000));
    }
    start_with_load(p);
    step(p, "grow", draw(p, p->volume_kib / 2, p->volume_kib * 3 / 2));
    step(p, "wait", draw(p, 0, 5000));
    if (chance(p, 30)) {
        step_at(p, draw_end(p), id, 0);
        step(p, "start", 0);
    }
    if (chance(p, 25)) {
        step(p, "flush", 0);
    } else {
        step(p, "shrink", draw_sized_kib(p));
    }
    recover(p);
    churn(p);
}

/* Another program fills the volumes of the followers, of all nodes, or of one.
 */
static void fill_some(struct story *p)
{
    const struct sim_node *leader = sim_leader(p->sim);
    uint64_t kind = draw(p, p->n_nodes > 1 ? 0 : 2, 3);
    unsigned one = draw_node(p);
    bool hogs = chance(p, 50);

    for (unsigned id = 1; id <= p->n_nodes; id++) {
        if (kind < 2 ? &p->sim->nodes[id] != leader : kind == 2 || id == one) {
            step_at(p, hogs ? "hog" : "fill", id, draw(p, 0, 2000));
        }
    }
}

static void tell_filled(struct story *p)
{
    bool is_large = chance(p, 40);

    draw_volumes(p, LAYOUT_SHARED);
    if (is_large) {
        step_at_all(p, "volume", draw(p, 400, 4000) * KIB);
    }
    start_with_load(p);
    step(p, "grow", draw(p, p->volume_kib / 20, p->volume_kib / 8));
    churn(p);
    step(p, "wait", draw(p, 0, 1000));
    fill_some(p);
    step(p, "wait", chance(p, 30) ? 500 : 0);
    if (is_large && chance(p, 70)) { /* more than a free segment holds */
        step(p, "large", draw(p, 4000, 8000));
    } else if (chance(p, 40)) {
        step(p, "large", draw(p, 100, p->volume_kib / 10));
    }
    step(p, "churn", p->volume_kib);
    if (chance(p, 20)) {
        step(p, "resting", 0);
    }
    if (chance(p, 30)) {
        restart_all(p);
    }
    step(p, "readable", 0);
    if (chance(p, 40)) {
        step(p, "flush", 0);
    }
    step(p, "free", 0);
    recover(p);
    churn(p);
}

/* Another program fills the volume of the only node once, often just before the
 * log begins its last free file. The deletions exceed all files of the log. */
static void tell_emptied(struct story *p)
{
    step_at(p, "volume", 1, draw(p, 100, 2000) * KIB);
    step_at(p, "slow", 1, draw(p, 0, 20));
    step(p, "start", 0);
    step(p, "wait", 1000);
    step(p, "values", draw(p, 50, 100));
    step(p, "pipeline", SPACE_PIPELINE_MAX);
    step(p, "grow", draw(p, 250, 350));
    step(p, "approach", draw(p, 24, chance(p, 70) ? 60 : 2000));
    step(p, "wait", draw(p, 500, 1000));
    step_at(p, "fill", 1, chance(p, 50) ? 0 : draw(p, 0, 2000));
    if (chance(p, 20)) {
        restart_all(p);
    }
    step(p, "delete-each", 0);
    for (uint64_t n = draw(p, 1, 40); n > 0; n--) {
        step_at(p, "fill", 1, 0);
        restart_all(p);
        step(p, "readable", 0);
    }
    step(p, "free", 0);
}

static void tell_absence(struct story *p)
{
    bool is_backup = p->n_nodes == 1 || chance(p, 40);

    start_small(p, 256);
    step(p, "wait", chance(p, 50) ? 35000 : 0);
    if (is_backup) {
        step(p, "backup", 1000);
        step(p, "backup", 0);
    } else {
        take_one_away(p);
    }
    if (is_backup && chance(p, 70)) {
        restart_all(p);
    }
    if (is_backup && chance(p, 50)) { /* more than --trailing-entries */
        step(p, "pipeline", 12);
        step(p, "churn", 7000);
    }
    step(p, "churn", draw(p, 400, 1000));
    step(p, "wait", draw(p, 0, 24000));
    if (is_backup) {
        step(p, "backup", 1000);
    } else if (chance(p, 30)) {
        restart_all(p); /* the next leader does not know the absent node */
    } else {
        step(p, "start", 0);
    }
    recover(p);
}

static void tell_mistake(struct story *p)
{
    unsigned id = draw_node(p);

    start_small(p, draw(p, 4000, 16000));
    step(p, "grow", draw(p, 2, 8) * KIB);
    if (chance(p, 50)) {
        step_at_all(p, "compact", 0);
        step(p, "churn", draw(p, 1, 2000));
    }
    step(p, "wait", chance(p, 50) ? 35000 : 2000);
    if (chance(p, 60)) {
        step(p, "flush", 0);
    } else {
        step(p, "shrink", draw(p, 0, 500));
    }
    for (uint64_t n = draw(p, 0, 2); n > 0; n--) {
        step(p, "churn", 10);
    }
    step(p, "wait", draw(p, 5000, 25000));
    step_at(p, draw_end(p), id, 0);
    step_at(p, "undo", id, 0);
    step(p, "start", 0);
}

/* "Little data, and small volumes" in BENCHMARKS.md has 17.2 and 7.25 MiB.
 * The moment of the last snapshot can add up to two segments of 2 MiB. */
static void tell_small(struct story *p)
{
    start_small(p, 4000);
    if (chance(p, 30)) {
        restart_all(p);
    }
    if (p->n_nodes > 1 && chance(p, 60)) {
        take_one_away(p);
    }
    if (chance(p, 40)) {
        step(p, "values", 256);
        step(p, "churn", 1500);
        step(p, "small", 21 * KIB);
        step(p, "start", 0);
        return;
    }
    step(p, "pipeline", SPACE_PIPELINE_MAX);
    step(p, "churn", draw(p, 10, 30) * KIB);
    step(p, "start", 0);
    recover(p);
    step_at_all(p, "compact", 0);
    step(p, "small", 10 * KIB);
}

void sim_space_run(struct sim *sim)
{
    static const struct {
        const char *name;
        void (*tell)(struct story *p);
    } stories[] = {{"sized", tell_sized},       {"full", tell_full},
                   {"filled", tell_filled},     {"absence", tell_absence},
                   {"sized", tell_sized},       {"full", tell_full},
                   {"filled", tell_filled},     {"mistake", tell_mistake},
                   {"sized", tell_sized},       {"small", tell_small},
                   {"outgrown", tell_outgrown}, {"chains", tell_chains},
                   {"emptied", tell_emptied}};
    static const char *const layouts[] = {"own", "unequal", "shared", "quota"};
    struct story p = {.sim = sim, .n_nodes = sim->options.n_nodes};
    /* The last story is for one node; the two before it need followers. */
    size_t last = sizeof stories / sizeof *stories - 1;
    uint64_t seed = sim->options.seed;
    size_t i = p.n_nodes > 1  ? seed % last
               : seed % 9 < 2 ? last
                              : seed % (last - 2);

    sim_random_fork(&sim->random, "plan", 0, &p.random);
    sim_trace(sim, "step: option seed %" PRIu64, sim->options.seed);
    sim_trace(sim, "step: nodes %u", p.n_nodes);
    stories[i].tell(&p);
    step(&p, "recovered", 0);
    space_check_end(sim->space);
    if (sim->failed) {
        size_t at = strlen(sim->failure);

        (void)snprintf(sim->failure + at, sizeof sim->failure - at, " [%s, %s]",
                       stories[i].name, layouts[p.layout]);
    }
    (void)sim_key_find(sim, "last"); /* for the checks at the end of each run */
}
