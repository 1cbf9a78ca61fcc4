/* Commands that try one thing at each place. Each is tried in a copy of the
 * process, so that all begin with the same cluster.
 *
 * damage NODE STEP: stop a node, damage one place of its log or its snapshots,
 * and start it again. It must get everything back from the others: never wrong
 * data, never a refusal. Damaged are one bit in each STEP-th byte, then its
 * whole sector; and each file is deleted.
 *
 * damage-chain NODE STEP: the same for the snapshots alone, fast enough for
 * STEP 1, and always for each sector. A start depends on the damage only
 * through two results: that of loading the chain, and that of the check which
 * decides where it is cut. Both are computed for each place; the cluster runs
 * wherever they differ from those of the place before.
 *
 * crash-each NODE FAILPOINT [power] [after]: start all nodes that are down, and
 * crash this one at the first, second, ... occurrence of a step, until it does
 * not occur any more. All nodes must agree at the end. */
#include <inttypes.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/replica/inspect.h"
#include "node/snapshots/private.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_disk_private.h"
#include "tests/sim/sim_scenario.h"

enum damage { DAMAGED_BIT, DAMAGED_SECTOR, MISSING_FILE };
enum { TRIED_MAX = 1000, NOTHING_HAPPENED = 3 };

struct attempt {
    struct sim_node *node;
    enum damage damage;
    const char *path;
    uint64_t offset;
    const char *failpoint;
    bool power, after;
    unsigned skip;
};

/* Returns the exit code of the copy, which is that of `run`. */
static int try_in_copy(struct scenario *s,
                       int (*run)(struct scenario *s, const struct attempt *a),
                       const struct attempt *a)
{
    int status = 0;
    pid_t child;

    fflush(NULL);
    child = fork();
    if (child == 0) {
        int code = run(s, a);
        if (s->sim->failed) {
            scenario_fail(s, "%s", s->sim->failure);
        }
        fflush(NULL);
        _exit(s->failed ? 1 : code);
    }
    if (child < 0 || waitpid(child, &status, 0) != child ||
        !WIFEXITED(status)) {
        return 1;
    }
    return WEXITSTATUS(status);
}

/* ---- damage ---- */

static bool is_repaired(struct sim *sim)
{
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        const struct sim_node *n = &sim->nodes[id];
        if (!n->up || replica_inspect(n->replica).voting_suspended) {
            return false;
        }
    }
    return sim_check_converged(sim);
}

/* Flip the bits of a damage; a second call undoes it. */
static void flip(const struct attempt *a)
{
    uint64_t n = a->damage == DAMAGED_SECTOR ? SIM_SECTOR : 1;
    uint64_t first = a->offset - a->offset % n;

    for (uint64_t i = first; i < first + n; i++) {
        (void)sim_disk_flip_bit(&a->node->disk, a->path, i, (unsigned)(i % 8));
    }
}

static int try_damage(struct scenario *s, const struct attempt *a)
{
    struct sim_node *n = a->node;
    uint64_t at = a->offset;
    uint64_t sector = at - at % SIM_SECTOR;

    if (!sim_node_rot(n, a->path, at, (unsigned)(at % 8))) {
        return 1;
    }
    for (uint64_t i = sector;
         a->damage == DAMAGED_SECTOR && i < sector + SIM_SECTOR; i++) {
        if (i != at) {
            (void)sim_disk_flip_bit(&n->disk, a->path, i, (unsigned)(i % 8));
        }
    }
    if (a->damage == MISSING_FILE) {
        sim_disk_unlink(&n->disk, a->path);
    }
    if (!sim_node_start(n)) {
        scenario_fail(s, "node %u refuses to start", n->id);
        return 1;
    }
    scenario_wait_for(s, is_repaired, "damage repaired");
    sim_check_final(s->sim);
    return 0;
}

static void damage_at(struct scenario *s, struct attempt *a, enum damage damage)
{
    static const char *const names[] = {"a flipped bit", "a damaged sector",
                                        "the loss"};
    a->damage = damage;
    if (!s->failed && try_in_copy(s, try_damage, a) != 0) {
        scenario_fail(s, "%s of %s at offset %" PRIu64 " is not repaired",
                      names[damage], a->path, a->offset);
    }
}

/* The end of the data in a file; zeroes follow. */
static uint64_t used_bytes(const struct sim_node *n, const char *path,
                           uint64_t size)
{
    while (size > 0 && sim_disk_byte(&n->disk, path, size - 1) == 0) {
        size--;
    }
    return size;
}

void scenario_damage(struct scenario *s, unsigned n_words, char **w)
{
    struct attempt a = {.node = scenario_node(s, w[1])};
    struct sim_disk *disk = &a.node->disk;
    uint64_t step = scenario_number(s, w[2]);
    unsigned n_tried = 0;
    uint64_t size;

    (void)n_words;
    sim_node_stop(a.node);
    for (size_t i = 0; !s->failed && i < sim_disk_n_files(disk); i++) {
        a.path = sim_disk_file(disk, i, &size);
        a.offset = 0;
        if (a.path == NULL || (strstr(a.path, ".seg") == NULL &&
                               strstr(a.path, "/snapshots/") == NULL)) {
            continue;
        }
        damage_at(s, &a, MISSING_FILE);
        size = used_bytes(a.node, a.path, size);
        for (; !s->failed && a.offset < size; a.offset += step) {
            damage_at(s, &a, DAMAGED_BIT);
            n_tried++;
            if (a.offset % SIM_SECTOR < step) {
                damage_at(s, &a, DAMAGED_SECTOR);
                n_tried++;
            }
        }
    }
    if (!s->failed) {
        printf("%u damaged places were repaired\n", n_tried);
    }
    if (n_tried < 20 || !sim_node_start(a.node)) {
        scenario_fail(s, "too little was tried, or the node does not start");
    }
}

/* ---- damage at every offset ---- */

struct chain {
    char dir[FILE_PATH_MAX];
    struct snapshot_manifest manifest;
    unsigned n_tried, n_repaired;
};

struct outcome {
    struct err_info load, check;
};

/* As snapshots_open and snapshot_chain_cut. file: NULL for the manifest. */
static void find_outcome(const struct chain *c,
                         const struct snapshot_file *file,
                         const struct attempt *a, struct outcome *out)
{
    const uint8_t *id = c->manifest.cluster_id;
    struct snapshot_manifest m = {.n_files = 0};
    struct snapshot_meta meta;
    struct store *store;

    memset(out, 0, sizeof *out);
    flip(a);
    if (snapshot_chain_open(c->dir, id, &m, &out->load) == 0 &&
        restore_chain(c->dir, &m, &store, &meta, &out->load) == 0) {
        store_free(store);
    }
    snapshot_manifest_clear(&m);
    if (file != NULL) {
        (void)snapshot_file_verify(a->path, file, id, &out->check);
    } else if (snapshot_manifest_read(c->dir, id, &m, &out->check) == 0) {
        snapshot_manifest_clear(&m);
    }
    flip(a);
}

static void damage_file(struct scenario *s, struct chain *c,
                        const struct snapshot_file *file, struct attempt a,
                        uint64_t step)
{
    struct outcome now, before = {0};
    char path[FILE_PATH_MAX];
    uint64_t size;

    (void)file_path(path, c->dir, file != NULL ? file->name : "MANIFEST");
    a.path = path;
    size = sim_disk_find(&a.node->disk, path)->size;
    for (a.offset = 0; !s->failed && a.offset < size; a.offset += step) {
        find_outcome(c, file, &a, &now);
        c->n_tried++;
        if (now.load.code == 0 || now.check.code == 0) {
            scenario_fail(s, "damage of %s at offset %" PRIu64 " is not found",
                          path, a.offset);
        } else if (memcmp(&now, &before, sizeof now) != 0) {
            damage_at(s, &a, a.damage);
            c->n_repaired++;
            before = now;
        }
    }
}

void scenario_damage_chain(struct scenario *s, unsigned n_words, char **w)
{
    struct attempt a = {.node = scenario_node(s, w[1])};
    const struct snapshots *snapshots = replica_snapshots(a.node->replica);
    struct chain c = {.n_tried = 0};
    uint8_t id[SNAPSHOT_CLUSTER_ID_SIZE];

    (void)n_words;
    snprintf(c.dir, sizeof c.dir, "%s", snapshots->dir);
    memcpy(id, snapshots->chain.cluster_id, sizeof id);
    sim_node_stop(a.node);
    if (snapshot_manifest_read(c.dir, id, &c.manifest, NULL) != 0 ||
        c.manifest.n_files < 2) {
        scenario_fail(s, "node %s has no base with deltas", w[1]);
    }
    for (unsigned i = 0; !s->failed && i <= c.manifest.n_files; i++) {
        const struct snapshot_file *file =
            i < c.manifest.n_files ? &c.manifest.files[i] : NULL;
        a.damage = DAMAGED_BIT;
        damage_file(s, &c, file, a, scenario_number(s, w[2]));
        a.damage = DAMAGED_SECTOR;
        damage_file(s, &c, file, a, SIM_SECTOR);
    }
    printf("%u damaged places in %" PRIu64 " bytes had %u outcomes\n",
           c.n_tried, snapshot_chain_bytes(&c.manifest, 0), c.n_repaired);
    snapshot_manifest_clear(&c.manifest);
    if (!sim_node_start(a.node)) {
        scenario_fail(s, "the node does not start");
    }
}

/* ---- crashes ---- */

static int try_crash(struct scenario *s, const struct attempt *a)
{
    struct sim *sim = s->sim;
    uint64_t limit_us = sim->clock.now_us + SCENARIO_WAIT_US_MAX;
    uint64_t n_crashes = sim->n_crashes;

    if (!sim_failpoint_set(a->node, a->failpoint, a->power)) {
        scenario_fail(s, "unknown failpoint \"%s\"", a->failpoint);
        return 1;
    }
    a->node->failpoint.after = a->after;
    a->node->failpoint.countdown = a->skip;
    do {
        for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
            (void)sim_node_start(&sim->nodes[id]);
        }
        sim_advance(sim, 10 * 1000);
        if (sim->clock.now_us > limit_us) {
            scenario_fail(s, "the nodes do not agree");
        }
    } while (!sim->failed && !s->failed && !is_repaired(sim));
    sim_check_final(sim);
    return sim->n_crashes > n_crashes ? 0 : NOTHING_HAPPENED;
}

void scenario_crash_each(struct scenario *s, unsigned n_words, char **w)
{
    struct attempt a = {.node = scenario_node(s, w[1]), .failpoint = w[2]};
    int code = 0;

    for (unsigned i = 3; i < n_words; i++) {
        a.power = a.power || strcmp(w[i], "power") == 0;
        a.after = a.after || strcmp(w[i], "after") == 0;
    }
    while (code == 0 && a.skip < TRIED_MAX) {
        code = try_in_copy(s, try_crash, &a);
        a.skip += code == 0;
    }
    if (code != NOTHING_HAPPENED || a.skip < 2) {
        scenario_fail(s, "%s: fails when %u such steps are skipped", w[2],
                      a.skip);
    } else {
        printf("%u crashes at %s\n", a.skip, w[2]);
    }
}
