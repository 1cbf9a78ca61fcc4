/* The verdicts are those of sim_check.c, which knows what each node has
 * acknowledged: a node that starts with less must not vote, and a leader has
 * every committed entry. A node that was damaged while it ran gets no such
 * excuse, so it must start with everything. */
#include "tests/sim/sim_damage.h"

#include <string.h>

#include "node/replica/inspect.h"
#include "raftlog/internal.h"
#include "tests/sim/sim_disk_private.h"

enum {
    N_EPISODES = 4,
    STEP_US = 20 * 1000,
    WAIT_US_MAX = 60 * 1000 * 1000,
    /* The loss of younger frames can go unnoticed: a second, and two ticks. */
    RECORDED_US = 1300 * 1000,
    LOOKUP_US = 5500 * 1000 /* after which a missing name is noticed */
};

struct place {
    char path[FILE_PATH_MAX];
    uint64_t offset;
};

void sim_damage_options(struct sim_options *o)
{
    struct sim_options drawn = *o;

    sim_options_init(o, drawn.seed);
    o->n_nodes = o->n_members = o->seed % 4 == 0 ? 1 : o->seed % 9 ? 3 : 5;
    o->term_reads = true;
    o->flush_late = drawn.flush_late;
    o->start_load_ms = drawn.start_load_ms;
    o->segment_bytes = o->seed % 3 ? drawn.segment_bytes : 1024 * 1024;
    o->cache_bytes = 1024 * 1024; /* unapplied entries stay in memory */
    o->snapshot_entries = drawn.snapshot_entries;
    o->snapshot_log_bytes = 8 * drawn.snapshot_log_bytes;
    o->trailing_entries = 4 * drawn.trailing_entries;
    o->compact_rate_bytes = drawn.compact_rate_bytes;
    o->log_retention_ms = drawn.log_retention_ms;
}

static uint64_t draw(struct sim *sim, uint64_t n)
{
    return sim_random_below(&sim->faults.random, n);
}

static struct sim_node *draw_node(struct sim *sim)
{
    return &sim->nodes[1 + draw(sim, sim->options.n_nodes)];
}

static void set_load(struct sim *sim, bool is_on)
{
    for (unsigned i = 0; i < sim->n_clients; i++) {
        sim->clients[i].idle = !is_on;
        sim_client_wake(&sim->clients[i], 0);
    }
}

static void wait_until(struct sim *sim, bool (*holds)(struct sim_node *n),
                       const char *what)
{
    uint64_t limit_us = sim->clock.now_us + WAIT_US_MAX;

    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        while (!sim->failed && sim->nodes[id].up && !holds(&sim->nodes[id])) {
            sim_advance(sim, STEP_US);
            if (sim->clock.now_us > limit_us) {
                sim_fail(sim, "node %u is not %s", id, what);
            }
        }
    }
}

static bool is_serving(struct sim_node *n)
{
    struct replica_inside inside = replica_inspect(n->replica);

    return !inside.voting_suspended && !inside.installing &&
           raftlog_term(inside.log, replica_applied(n->replica)) ==
               replica_term(n->replica) &&
           replica_leader(n->replica) != 0;
}

static bool is_healed(struct sim_node *n)
{
    struct compaction_stats stats;

    replica_compaction(n->replica, &stats);
    return !stats.heal.is_damaged &&
           !snapshots_is_healing(replica_snapshots(n->replica));
}

static void start_all(struct sim *sim)
{
    for (unsigned id = 1; id <= sim->options.n_nodes && !sim->failed; id++) {
        struct sim_node *n = &sim->nodes[id];
        bool may_lack = n->was_damaged;

        if (!n->up && sim_node_start(n) && !may_lack &&
            replica_inspect(n->replica).voting_suspended) {
            sim_fail(sim, "node %u finds damage that it should have healed",
                     id);
        }
    }
}

static void crash_all(struct sim *sim)
{
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        sim_node_crash(&sim->nodes[id], draw(sim, 2), "damage");
    }
}

/* ---- damage ---- */

static void find_end(const struct sim_node *n, struct place *out)
{
    const struct raftlog *log = replica_inspect(n->replica).log;

    (void)file_path(out->path, log->log_dir, log->active->name);
    out->offset = log->active->end;
}

static void delete_file(struct sim_node *n, const char *path)
{
    char dir[FILE_PATH_MAX];

    sim_trace(n->sim, "n%u %s is deleted", n->id, path);
    snprintf(dir, sizeof dir, "%.*s", (int)(strrchr(path, '/') - path), path);
    sim_disk_unlink(&n->disk, path);
    sim_disk_sync_names(&n->disk, dir);
}

static void zero_from(struct sim_node *n, const struct place *p)
{
    struct sim_inode *inode = sim_disk_find(&n->disk, p->path);

    sim_trace(n->sim, "n%u %s is zeroed from %llu", n->id, p->path,
              (unsigned long long)p->offset);
    memset(inode->data + p->offset, 0, inode->size - p->offset);
}

static bool is_read_at_start(const char *path, uint64_t size)
{
    return size > 0 && strstr(path, "/incoming/") == NULL &&
           strstr(path, "/damaged") == NULL && strstr(path, "/torn") == NULL;
}

static bool has_only_hard_state(struct sim_node *n)
{
    for (size_t i = 0; i < sim_disk_n_files(&n->disk); i++) {
        uint64_t size;
        const char *path = sim_disk_file(&n->disk, i, &size);

        if (is_read_at_start(path, size) && strstr(path, "hardstate") == NULL) {
            return false;
        }
    }
    return true;
}

/* A byte of a file that a start reads; early bytes are more likely. */
static void draw_place(struct sim_node *n, struct place *out)
{
    const char *path;
    uint64_t size;

    do {
        path = sim_disk_file(&n->disk, draw(n->sim, sim_disk_n_files(&n->disk)),
                             &size);
    } while (!is_read_at_start(path, size));
    snprintf(out->path, sizeof out->path, "%s", path);
    out->offset =
        draw(n->sim,
             1 + draw(n->sim, strstr(path, "hardstate") != NULL ? HARDSTATE_SIZE
                                                                : size));
}

/* Returns whether the file still exists. */
static bool spoil(struct sim_node *n, const struct place *p)
{
    uint64_t kind = draw(n->sim, 3);

    if (kind == 0) {
        delete_file(n, p->path);
    } else if (kind == 1) {
        zero_from(n, p);
    } else {
        sim_trace(n->sim, "n%u byte %llu of %s is corrupted", n->id,
                  (unsigned long long)p->offset, p->path);
        (void)sim_disk_flip_bit(&n->disk, p->path, p->offset, 1);
    }
    n->sim->faults.n_faults++;
    return kind != 0;
}

/* ---- episodes ---- */

/* The damaged node and a lagging one start first, and could elect a leader. */
static void damage_killed(struct sim *sim, struct sim_node *n)
{
    struct sim_node *lagging = &sim->nodes[1 + n->id % sim->options.n_nodes];
    struct raftlog *log = replica_inspect(n->replica).log;
    uint64_t kind = draw(sim, 3), last;
    struct place old, newest;
    bool has_grown, is_mirrored;

    sim_node_crash(lagging, false, "lag");
    find_end(n, &old);
    last = raftlog_last_index(log);
    sim_advance(sim, 100000 + draw(sim, 500000));
    has_grown = raftlog_durable_index(log) > last;
    if (kind != 0) {
        set_load(sim, kind == 1 && draw(sim, 2));
        sim_advance(sim, RECORDED_US);
    }
    if (sim->failed) {
        return;
    }
    find_end(n, &newest);
    /* Otherwise a lost slot can be a lost vote, which no node repairs. */
    is_mirrored = log->hard.mirrored && !log->hard.in_flight;
    crash_all(sim);
    if (kind == 1 && has_grown && strcmp(old.path, newest.path) == 0) {
        COVER(damage_tail_zeroed);
        zero_from(n, &old);
    } else if (kind == 2 && is_mirrored) {
        draw_place(n, &old);
        /* Its last frames can be young: keys expire without a load. */
        old.offset = strcmp(old.path, newest.path) == 0 ? 0 : old.offset;
        (void)spoil(n, &old);
    } else {
        COVER(damage_newest_deleted);
        delete_file(n, newest.path);
    }
    n->was_damaged = true;
    set_load(sim, true);
    if (sim_node_start(n) && replica_inspect(n->replica).voting_suspended) {
        COVER(damage_voting_suspended);
    }
    (void)sim_node_start(lagging);
    sim_advance(sim, draw(sim, 1500000));
}

static void check_all(struct sim *sim)
{
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        if (sim_node_enter(&sim->nodes[id])) {
            snapshots_check(replica_snapshots(sim->nodes[id].replica));
            sim_node_leave(&sim->nodes[id]);
        }
    }
}

static void cover_healing(struct sim *sim, bool was_asked)
{
    unsigned n_healed = 0;

    for (unsigned id = 1; id <= sim->options.n_nodes && !sim->failed; id++) {
        struct compaction_stats stats;

        replica_compaction(sim->nodes[id].replica, &stats);
        n_healed += stats.heal.n_found > 0;
    }
    if (n_healed > 0 && !was_asked) {
        COVER(damage_deletion_noticed);
    } else if (n_healed == 1 && sim->options.n_nodes == 1) {
        COVER(damage_healed_alone);
    } else if (n_healed == sim->options.n_nodes) {
        COVER(damage_healed_on_all);
    }
}

/* A node that was away may read the damage before any check does. */
static void damage_running(struct sim *sim)
{
    bool needs_check = false;
    struct place p;

    if (sim->options.n_nodes > 1 && draw(sim, 3) == 0) {
        sim_node_crash(draw_node(sim), false, "lag");
        sim_advance(sim, draw(sim, 1500000));
    }
    set_load(sim, draw(sim, 2));
    for (uint64_t i = 1 + draw(sim, 3 * sim->options.n_nodes); i > 0; i--) {
        struct sim_node *n = draw_node(sim);

        if (n->up) {
            draw_place(n, &p);
            needs_check |= spoil(n, &p);
        }
    }
    start_all(sim);
    sim_advance(sim, needs_check ? 100000 + draw(sim, 300000) : LOOKUP_US);
    if (needs_check) {
        check_all(sim); /* instead of six hours */
    }
    wait_until(sim, is_healed, "healed");
    cover_healing(sim, needs_check);
    crash_all(sim);
}

/* The others can repair one node that crashes in the middle of its healing. */
static void interrupt_healing(struct sim *sim, struct sim_node *n)
{
    struct place p;

    do { /* its next vote could go to a deleted slot */
        draw_place(n, &p);
    } while (strstr(p.path, "hardstate") != NULL);
    p.offset = 0;
    (void)spoil(n, &p);
    check_all(sim);
    sim_advance(sim, draw(sim, 700000));
    if (!sim->failed && !is_healed(n)) {
        COVER(damage_healing_interrupted);
    }
    n->was_damaged = true;
    sim_node_crash(n, false, "healing");
}

void sim_damage_run(struct sim *sim)
{
    start_all(sim);
    sim_clients_open(sim, 2);
    for (unsigned i = 0; i < N_EPISODES && !sim->failed; i++) {
        uint64_t kind = sim->options.n_nodes == 1 ? 0 : draw(sim, 5);

        set_load(sim, true);
        wait_until(sim, is_serving, "serving");
        sim_advance(sim, RECORDED_US + draw(sim, 500000));
        if (sim->failed) {
            return;
        }
        if (kind < 2) {
            damage_running(sim);
        } else if (kind < 4) {
            damage_killed(sim, draw_node(sim));
        } else {
            interrupt_healing(sim, draw_node(sim));
        }
        start_all(sim);
    }
    wait_until(sim, is_serving, "serving");
}

/* ---- among the random faults ---- */

static void cover_other_faults(const struct sim_node *n)
{
    const struct sim *sim = n->sim;

    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        sim_cover_counts[SIM_COVER_damaged_in_partition] +=
            sim->net.cut[id][n->id];
    }
    sim_cover_counts[SIM_COVER_damaged_among_changes] +=
        replica_inspect(n->replica).raft->configuration_committed_index > 1;
    sim_cover_counts[SIM_COVER_damaged_with_gateway] += sim->options.gateway;
}

/* The node may crash at any time, so this omits the damage that a start cannot
 * detect: to the newest frames, and to the newest vote. */
void sim_damage_inject(struct sim_node *n)
{
    struct sim *sim = n->sim;
    struct place p;

    if (has_only_hard_state(n)) {
        return; /* earlier damage has deleted the rest */
    }
    cover_other_faults(n);
    do {
        draw_place(n, &p);
    } while (strstr(p.path, "hardstate") != NULL);
    if (draw(sim, 3) == 0) {
        find_end(n, &p);
    }
    p.offset = strstr(p.path, "/log/") != NULL ? 0 : p.offset;
    if (draw(sim, 2) == 0) {
        sim_node_crash(n, draw(sim, 2), "damage");
    }
    if (sim_disk_byte(&n->disk, p.path, p.offset) < 0) {
        return; /* lost in the power failure */
    }
    (void)spoil(n, &p);
    n->was_damaged = true;
    if (draw(sim, 2) == 0 && sim_node_enter(n)) {
        snapshots_check(replica_snapshots(n->replica));
        sim_node_leave(n);
    }
}
