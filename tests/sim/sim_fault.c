/* Random faults.
 *
 * Each run draws which kinds of faults it uses, and how often. A run with few
 * kinds reaches states that a mixture of all kinds never lets develop. */
#include "tests/sim/sim.h"

#include <inttypes.h>
#include <string.h>

#include "node/replica/state.h"
#include "tests/sim/sim_damage.h"

/* ---- random faults ---- */

enum fault_kind {
    FAULT_CRASH,
    FAULT_AIM,
    FAULT_CRASH_ALL,
    FAULT_CLEAN_STOP,
    FAULT_PAUSE,
    FAULT_PARTITION,
    FAULT_BREAK,
    FAULT_HOSTILE,
    FAULT_DISK_STALL,
    FAULT_DISK_FULL,
    FAULT_DISK_ERROR,
    FAULT_CLOCK,
    FAULT_DRAIN,
    FAULT_SNAPSHOT,
    FAULT_SLOW_NET,
    FAULT_SLOW_DISK,
    FAULT_CORRUPTION,
    FAULT_MEMBER,
    FAULT_SYNC,
    FAULT_MEMORY,
    FAULT_TIME,
    FAULT_SICK,
    FAULT_N,
    FAULT_DAMAGE /* only with sim_options.damages */
};

static void stop_node(struct sim_node *n);

static struct sim_node *any_node(struct sim *sim)
{
    struct sim_random *random = &sim->faults.random;
    struct sim_node *leader = sim_leader(sim);
    unsigned id;

    /* The leader is the interesting one. */
    if (leader != NULL && sim_random_chance(random, 400)) {
        return leader;
    }
    id = 1 + (unsigned)sim_random_below(random, sim->options.n_nodes);
    while (id > 1 && sim->nodes[id].life.is_off) {
        id--;
    }
    return &sim->nodes[id];
}

static bool is_leader(const struct sim_node *n)
{
    return n->up && replica_is_leader(n->replica);
}

enum { DISK_ERRORS = 1u << FAULT_DISK_ERROR };

/* An error while the node recovers: it must refuse to start, and must not take
 * what it could not read for the end of its log. */
static void fail_in_open(struct sim_node *n)
{
    struct sim_random *random = &n->sim->faults.random;

    if (sim_random_chance(random, 600)) {
        n->disk.fail_reads = 1;
        n->disk.fail_reads_after = (unsigned)sim_random_delay(random, 0, 100);
    } else {
        n->disk.fail_syncs = 1;
    }
}

/* A node that is down starts again; false: it did not, try later. */
static void restart_due(void *ctx, uint64_t unused_a, uint64_t unused_b)
{
    struct sim_node *n = ctx;
    struct sim_random *random = &n->sim->faults.random;

    (void)unused_a;
    (void)unused_b;
    if (n->up || n->keeps_faults || n->sim->failed ||
        n->sim->clock.now_us < n->off_until_us) {
        return;
    }
    /* Now and then the recovery itself is hit. */
    if (n->sim->faults.active && sim_random_chance(random, 100)) {
        n->failpoint = (struct sim_failpoint){
            .kind = SIM_AIM_DISK,
            .operations = SIM_DISK_ANY,
            .text = "/",
            .countdown = (unsigned)sim_random_below(random, 12),
            .power_failure = sim_random_chance(random, 500),
            .cover = SIM_COVER_crash_in_open,
        };
    }
    if (n->sim->faults.active && (n->sim->faults.weights & DISK_ERRORS) &&
        sim_random_chance(random, 100)) {
        fail_in_open(n);
    }
    if (!sim_node_start(n) && n->corruption.path[0] != '\0') {
        /* Refused, as it must be: the operator puts the file back. */
        sim_node_unrot(n);
    }
}

/* Restart every node that is down after a while. This chain of events is
 * separate, because nodes also go down at failpoints and by errors. */
static void watch_due(void *ctx, uint64_t round, uint64_t unused_b)
{
    struct sim *sim = ctx;
    struct sim_random *random = &sim->faults.random;

    (void)unused_b;
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        struct sim_node *n = &sim->nodes[id];
        if (!n->up && sim_random_chance(random, 150)) {
            sim_clock_after(&sim->clock, sim_random_below(random, 100000),
                            restart_due, n, 0, 0);
        }
    }
    if (sim->faults.active && round == sim->faults.round) {
        sim_clock_after(&sim->clock, sim_random_range(random, 20000, 200000),
                        watch_due, sim, round, 0);
    }
}

static void resume_due(void *ctx, uint64_t lifetime, uint64_t unused)
{
    struct sim_node *n = ctx;

    (void)unused;
    if (n->lifetime == lifetime && !n->keeps_faults) {
        sim_node_pause(n, false);
    }
}

static void heal_due(void *ctx, uint64_t unused_a, uint64_t unused_b)
{
    struct sim *sim = ctx;

    (void)unused_a;
    (void)unused_b;
    if (!sim->faults.lingers) {
        sim_trace(sim, "the network is healed");
        sim_net_heal(&sim->net);
    }
}

static void calm_due(void *ctx, uint64_t unused_a, uint64_t unused_b)
{
    struct sim *sim = ctx;

    (void)unused_a;
    (void)unused_b;
    sim->net.options.drop_permille = 0;
    sim->net.options.double_permille = 0;
    sim->net.options.reorder_permille = 0;
    sim->net.options.latency_us_max = 2000;
    sim->net.options.bytes_per_second = 100 * 1000 * 1000;
}

static void space_due(void *ctx, uint64_t unused_a, uint64_t unused_b)
{
    struct sim_node *n = ctx;

    (void)unused_a;
    (void)unused_b;
    if (n->keeps_faults) {
        return;
    }
    sim_trace(n->sim, "n%u has free disk space", n->id);
    n->disk.capacity_bytes = UINT64_MAX / 2;
}

static void memory_due(void *ctx, uint64_t unused_a, uint64_t unused_b)
{
    struct sim_node *n = ctx;

    (void)unused_a;
    (void)unused_b;
    if (n->up) {
        n->leader->options.memory_max = 0;
        n->leader->options.request_bytes_max = COMMAND_OLD_REPLY_MAX;
    }
}

/* A limit close to the size of the data or of a request, so that some pass. */
static void fault_memory(struct sim *sim, struct sim_node *n)
{
    struct sim_random *random = &sim->faults.random;

    if (n->up && sim_random_chance(random, 400)) {
        n->sim->faults.n_refusing++;
        n->leader->options.request_bytes_max =
            sim_random_range(random, 5, 1U << sim_random_range(random, 3, 9));
        sim_trace(sim, "n%u limits requests to %" PRIu64 " bytes", n->id,
                  n->leader->options.request_bytes_max);
        sim_clock_after(&sim->clock, sim_random_delay(random, 100000, 3000000),
                        memory_due, n, 0, 0);
    } else if (n->up) {
        sim_trace(sim, "n%u reaches its memory limit", n->id);
        n->sim->faults.n_refusing++;
        n->leader->options.memory_max =
            machine_allocated_bytes(replica_machine(n->replica)) +
            sim_random_range(random, 1, 500);
        sim_clock_after(&sim->clock, sim_random_delay(random, 100000, 3000000),
                        memory_due, n, 0, 0);
    }
}

static void fault_crash_all(struct sim *sim)
{
    bool power_failure = sim_random_chance(&sim->faults.random, 700);
    unsigned first =
        (unsigned)sim_random_below(&sim->faults.random, sim->options.n_nodes);
    unsigned spared = 0;
    bool forgetful = false;

    COVER(crash_of_all);
    /* Of a majority, if allowed: the others continue. */
    if (sim->options.majority_cuts &&
        sim_random_chance(&sim->faults.random, 500)) {
        spared = (unsigned)sim_random_below(&sim->faults.random,
                                            (sim->options.n_nodes + 1) / 2);
    }
    if (sim->options.majority_cuts) {
        forgetful = sim_random_chance(&sim->faults.random, 500);
    }
    for (unsigned i = spared; i < sim->options.n_nodes; i++) {
        unsigned id = 1 + (first + i) % sim->options.n_nodes;
        sim->nodes[id].disk.lose_all = forgetful;
        sim_node_crash(&sim->nodes[id], power_failure, "all at once");
    }
}

static void fault_pause(struct sim *sim, struct sim_node *n)
{
    sim_node_pause(n, true);
    sim_clock_after(&sim->clock,
                    sim_random_delay(&sim->faults.random, 10000, 5000000),
                    resume_due, n, n->lifetime, 0);
}

static void fault_partition(struct sim *sim)
{
    struct sim_random *random = &sim->faults.random;
    struct sim_node *leader = sim_leader(sim);
    unsigned n_nodes = sim->options.n_nodes;
    unsigned group = (unsigned)sim_random_below(random, 1u << n_nodes);
    uint64_t way = sim_random_below(random, 3); /* both, out, in */

    if (n_nodes < 2) {
        return;
    }
    if (sim_random_chance(random, 500)) {
        unsigned id = leader != NULL && sim_random_chance(random, 600)
                          ? leader->id
                          : 1 + (unsigned)sim_random_below(random, n_nodes);
        group = 1u << (id - 1);
    }
    for (unsigned a = 1; a <= n_nodes; a++) {
        for (unsigned b = 1; b <= n_nodes; b++) {
            bool out = (group >> (a - 1) & 1) && !(group >> (b - 1) & 1);
            bool in = (group >> (b - 1) & 1) && !(group >> (a - 1) & 1);
            if ((out && way != 2) || (in && way != 1)) {
                sim_net_cut(&sim->net, a, b, true);
            }
        }
    }
    sim_trace(sim, "partition group=%u way=%u", group, (unsigned)way);
    COVER(partition);
    if (way != 0) {
        COVER(partition_one_way);
    }
    if (leader != NULL && group == 1u << (leader->id - 1)) {
        COVER(partition_leader);
    }
    sim->faults.n_partitions++;
    sim_clock_after(&sim->clock, sim_random_delay(random, 50000, 8000000),
                    heal_due, sim, 0, 0);
}

static void fault_break(struct sim *sim)
{
    unsigned n_nodes = sim->options.n_nodes;
    unsigned a = 1 + (unsigned)sim_random_below(&sim->faults.random, n_nodes);
    unsigned b = 1 + (unsigned)sim_random_below(&sim->faults.random, n_nodes);

    if (a != b) {
        COVER(link_break);
        sim_trace(sim, "connection n%u n%u breaks", a, b);
        sim_net_break(&sim->net, a, b);
    }
}

static void fault_hostile(struct sim *sim)
{
    struct sim_random *random = &sim->faults.random;
    struct sim_net_options *o = &sim->net.options;

    if (sim_random_chance(random, 500)) {
        o->drop_permille = (unsigned)sim_random_below(random, 200);
    }
    if (sim_random_chance(random, 500)) {
        o->double_permille = (unsigned)sim_random_below(random, 200);
    }
    if (sim_random_chance(random, 500)) {
        o->reorder_permille = (unsigned)sim_random_below(random, 200);
    }
    sim_clock_after(&sim->clock, sim_random_delay(random, 100000, 5000000),
                    calm_due, sim, 0, 0);
}

static void fault_slow_net(struct sim *sim)
{
    struct sim_random *random = &sim->faults.random;

    sim->net.options.latency_us_max = sim_random_range(random, 5000, 400000);
    /* What was sent before the end of the fault stays slow. */
    sim->net.options.bytes_per_second = sim_random_range(
        random, (sim->options.large_values ? 4000 : 200) * 1000,
        10 * 1000 * 1000);
    sim_clock_after(&sim->clock, sim_random_delay(random, 100000, 5000000),
                    calm_due, sim, 0, 0);
}

static void cure_due(void *ctx, uint64_t number, uint64_t unused)
{
    struct sim_node *n = ctx;

    (void)unused;
    if (n->sick.number == number && !n->keeps_faults) {
        sim_sick_cure(n);
    }
}

static void fault_sick(struct sim *sim, struct sim_node *n)
{
    struct sim_sickness sickness = sim_sick_draw(&sim->faults.random);

    if (sim_random_chance(&sim->faults.random, 200)) {
        sim_node_set_priority(
            n, (unsigned)sim_random_below(&sim->faults.random, 300));
    }
    sim_sick_set(n, &sickness);
    sim_clock_after(&sim->clock,
                    sim_random_range(&sim->faults.random, 500000, 8000000),
                    cure_due, n, n->sick.number, 0);
}

static void fault_failpoint(struct sim *sim, struct sim_node *n)
{
    struct sim_random *random = &sim->faults.random;
    const char *name = sim_failpoint_draw(random);

    (void)sim_failpoint_set(n, name, sim_random_chance(random, 600));
    n->failpoint.after = sim_random_chance(random, 500);
    n->failpoint.countdown = (unsigned)sim_random_delay(random, 0, 12);
    sim_trace(sim, "n%u failpoint %s countdown=%u", n->id, name,
              n->failpoint.countdown);
    sim->faults.n_faults--; /* Counts when it strikes. */
}

static void fault_disk(struct sim *sim, struct sim_node *n,
                       enum fault_kind kind)
{
    struct sim_random *random = &sim->faults.random;

    if (kind == FAULT_DISK_STALL) {
        COVER(disk_stall);
        n->disk.stall_until_us =
            sim->clock.now_us + sim_random_delay(random, 10000, 5000000);
    } else if (kind == FAULT_SLOW_DISK && sim->options.relaxed_syncs &&
               sim_random_chance(random, 500)) {
        n->disk.sync_us = sim_random_delay(random, 2000, 3000000);
    } else if (kind == FAULT_SLOW_DISK) {
        n->disk.write_us_max = sim_random_delay(random, 2000, 300000);
    } else if (kind == FAULT_DISK_FULL) {
        COVER(disk_full);
        n->was_full = true;
        n->sim->faults.n_refusing++;
        n->disk.capacity_bytes =
            n->disk.used_bytes + sim_random_below(random, 100000);
        sim_clock_after(&sim->clock, sim_random_delay(random, 100000, 5000000),
                        space_due, n, 0, 0);
    } else if (kind == FAULT_DISK_ERROR && n->up) {
        COVER(disk_error);
        if (sim_random_chance(random, 500)) {
            n->disk.fail_writes = 1;
        } else {
            n->disk.fail_syncs = 1;
        }
    }
    sim_trace(sim, "n%u disk fault %d", n->id, (int)kind);
}

/* Whether all other nodes have what they acknowledged. */
static bool others_are_intact(const struct sim *sim, const struct sim_node *n)
{
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        const struct sim_node *other = &sim->nodes[id];
        if (other != n &&
            (other->lossy || other->was_damaged || other->began_damaged ||
             (other->up && replica_inspect(other->replica).voting_suspended))) {
            return false;
        }
    }
    return true;
}

static const char *draw_file(struct sim_node *n, const char *part,
                             uint64_t *size)
{
    size_t n_files = sim_disk_n_files(&n->disk);
    size_t first = sim_random_below(&n->sim->faults.random, n_files);

    for (size_t i = 0; i < n_files; i++) {
        const char *path = sim_disk_file(&n->disk, (first + i) % n_files, size);
        if (path != NULL && strstr(path, part) != NULL) {
            return path;
        }
    }
    return NULL;
}

/* Corruption of a bit in a node that was stopped cleanly: the log then knows
 * its durable end, so damage cannot look like a torn tail. The node must get
 * the data from the others, or refuse to start, or the damage must not matter.
 */
void sim_fault_rot(struct sim_node *n, const char *part)
{
    struct sim *sim = n->sim;
    struct sim_random *random = &sim->faults.random;
    const char *path;
    uint64_t size = 0;

    if (!n->up || n->paused || !others_are_intact(sim, n)) {
        return;
    }
    n->failpoint.kind = SIM_AIM_NONE; /* The stop must be clean. */
    sim_node_stop(n);
    sim_node_unrot(n);
    path = draw_file(n, part, &size);
    if (path == NULL || size == 0 ||
        !sim_node_rot(n, path,
                      sim_random_chance(random, 500)
                          ? sim_random_below(random, size)
                          : sim_random_below(random, size < 8192 ? size : 8192),
                      (unsigned)sim_random_below(random, 8))) {
        return;
    }
    if (sim_node_start(n)) {
        COVER(corruption_harmless);
    } else {
        sim_node_unrot(n);
    }
}

static void fault_clock(struct sim *sim, struct sim_node *n)
{
    struct sim_random *random = &sim->faults.random;
    int64_t ms = (int64_t)sim_random_below(random, 20001) - 10000;

    COVER(clock_jump);
    if (sim->options.n_wrong_clocks > 0) {
        /* Up to ten years from the true time. */
        n = &sim->nodes[1 + n->id % sim->options.n_wrong_clocks];
        ms = ms * (1 << sim_random_below(random, 26)) - n->clock_skew_ms;
    }
    sim_node_set_wall(n, ms);
}

/* The wrong clocks stand still during an outage. Their machines boot first,
 * with just enough others for a majority. */
static void start_in_turn(struct sim *sim, uint64_t outage_ms)
{
    fault_crash_all(sim);
    sim_time_suspend(sim, outage_ms);
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        struct sim_node *n = &sim->nodes[id];

        if (id <= sim->options.n_wrong_clocks) {
            sim_node_set_wall(n, -(int64_t)outage_ms - n->clock_skew_ms);
        } else if (id > sim->options.n_nodes / 2 + 1) {
            n->off_until_us =
                sim->clock.now_us +
                sim_random_range(&sim->faults.random, 2000000, 5000000);
        }
    }
}

static void fault_time(struct sim *sim)
{
    struct sim_random *random = &sim->faults.random;
    uint64_t ms = sim_random_delay(random, 1000, 1800000);

    if (sim->options.scripts && sim_random_chance(random, 500)) {
        sim_trace(sim, "scripts are slow");
        sim->faults.slow_until_us =
            sim->clock.now_us + sim_random_range(random, 1000000, 3000000);
    } else if (sim->options.n_wrong_clocks > 0 &&
               sim_random_chance(random, 400)) {
        start_in_turn(sim, ms);
    } else {
        sim_time_suspend(sim, ms);
    }
}

/* A clean stop, sometimes interrupted by a crash. */
static void stop_node(struct sim_node *n)
{
    struct sim_random *random = &n->sim->faults.random;

    if (n->up && sim_random_chance(random, 200)) {
        n->failpoint = (struct sim_failpoint){
            .kind = SIM_AIM_DISK,
            .operations = SIM_DISK_ANY,
            .text = "/",
            .after = sim_random_chance(random, 500),
            .countdown = (unsigned)sim_random_below(random, 3),
            .power_failure = sim_random_chance(random, 700),
            .cover = SIM_COVER_crash_in_stop,
        };
    }
    sim_node_stop(n);
}

/* SIGTERM's end: the process leaves when it has handed over, or anyway. */
static void stop_due(void *ctx, uint64_t lifetime, uint64_t unused)
{
    struct sim_node *n = ctx;

    (void)unused;
    if (n->lifetime == lifetime && n->paused) { /* it leaves when it resumes */
        sim_clock_after(&n->sim->clock, 200000, stop_due, n, lifetime, 0);
    } else if (n->lifetime == lifetime) {
        sim_node_stop(n);
        if (!n->sim->faults.active && !n->keeps_faults) {
            (void)sim_node_start(n);
        }
    }
}

void sim_node_drained(struct sim_node *n)
{
    sim_clock_after(&n->sim->clock,
                    sim_random_delay(&n->sim->faults.random, 0, 200000),
                    stop_due, n, n->lifetime, 0);
}

static void fault_ask(struct sim *sim, struct sim_node *n, enum fault_kind kind)
{
    if (n->paused || !sim_node_enter(n)) {
        return;
    }
    if (kind == FAULT_DRAIN) {
        sim_trace(sim, "n%u is asked to transfer leadership", n->id);
        n->drained_lifetime = n->lifetime;
        sim_failpoint_provoke(n, 50, "timeout-now", 0);
        replica_drain(n->replica, 0);
        sim_clock_after(&sim->clock, 3000000, stop_due, n, n->lifetime, 0);
    } else {
        sim_trace(sim, "n%u is asked for a snapshot", n->id);
        (void)replica_snapshot(n->replica);
    }
    sim_node_leave(n);
}

/* Change the configuration; refusals are fine. Never below three voters. */
static void fault_member(struct sim *sim)
{
    struct sim_random *random = &sim->faults.random;
    unsigned id = 1 + (unsigned)sim_random_below(random, sim->options.n_nodes);
    struct sim_node *leader = sim_leader(sim);
    struct err_info info;
    char address[16];
    int rv;

    if (sim->options.n_members == sim->options.n_nodes || leader == NULL ||
        leader->paused || !sim_node_enter(leader)) {
        return;
    }
    snprintf(address, sizeof address, "n%u:1", id);
    if (!sim_check_is_member(sim, id)) {
        rv = replica_member_add(leader->replica, id, address, &info);
        sim_cover_counts[SIM_COVER_member_added] += rv == 0;
    } else if (!replica_is_voter(leader->replica, id)) {
        rv = replica_member_promote(leader->replica, id, &info);
        sim_cover_counts[SIM_COVER_member_promoted] += rv == 0;
    } else if (replica_n_voters(leader->replica) > 3 &&
               sim_random_chance(random, 300)) {
        rv = replica_member_demote(leader->replica, id, &info);
        sim_cover_counts[SIM_COVER_member_demoted] += rv == 0;
    } else if (replica_n_voters(leader->replica) > 3) {
        rv = replica_member_remove(leader->replica, id, &info);
        sim_cover_counts[SIM_COVER_member_removed] += rv == 0;
    } else {
        rv = ERR_INVALID;
    }
    sim_trace(sim, "n%u change of member %u: %s", leader->id, id, err_text(rv));
    sim_node_leave(leader);
}

static void inject(struct sim *sim, enum fault_kind kind)
{
    struct sim_node *n = any_node(sim);

    sim->faults.n_faults++;
    switch (kind) {
    case FAULT_CRASH:
        sim_node_crash(n, sim_random_chance(&sim->faults.random, 600),
                       is_leader(n) ? "leader" : "node");
        break;
    case FAULT_AIM:
        fault_failpoint(sim, n);
        break;
    case FAULT_CRASH_ALL:
        fault_crash_all(sim);
        break;
    case FAULT_CLEAN_STOP:
        stop_node(n);
        break;
    case FAULT_PAUSE:
        fault_pause(sim, n);
        break;
    case FAULT_PARTITION:
        fault_partition(sim);
        break;
    case FAULT_BREAK:
        fault_break(sim);
        break;
    case FAULT_HOSTILE:
        fault_hostile(sim);
        break;
    case FAULT_SLOW_NET:
        fault_slow_net(sim);
        break;
    case FAULT_SICK:
        fault_sick(sim, n);
        break;
    case FAULT_MEMORY:
        fault_memory(sim, n);
        break;
    case FAULT_CLOCK:
        fault_clock(sim, n);
        break;
    case FAULT_TIME:
        fault_time(sim);
        break;
    case FAULT_MEMBER:
        fault_member(sim);
        break;
    case FAULT_CORRUPTION:
        sim_fault_rot(n, "/");
        break;
    case FAULT_DAMAGE:
        if (n->up && !n->paused && others_are_intact(sim, n)) {
            sim_damage_inject(n);
        }
        break;
    case FAULT_SYNC:
        if (sim->options.relaxed_syncs) {
            struct raftlog_sync_policy policy =
                sim_sync_draw(sim, &sim->faults.random);
            sim_node_set_sync(n, &policy);
        }
        break;
    case FAULT_DRAIN:
    case FAULT_SNAPSHOT:
        fault_ask(sim, n, kind);
        break;
    default:
        fault_disk(sim, n, kind);
        break;
    }
}

static bool may_hold(const struct sim_node *n)
{
    const struct sim *sim = n->sim;

    return sim->options.n_nodes >= 3 && sim->faults.held_until_us == 0 &&
           (sim_node_is_in_trial(n) ||
            (sim->options.step_us != 0 && !is_leader(n)));
}

/* A node that is away for long needs a snapshot, which may then arrive before
 * its entry is complete. A leader is replaced before its trial is. */
static void entry_due(void *ctx, uint64_t unused_a, uint64_t unused_b)
{
    struct sim_node *n = ctx;
    struct sim *sim = n->sim;
    struct sim_random *random = &sim->faults.random;
    uint64_t away_us = sim_random_range(random, 1000000, 3000000);

    (void)unused_a;
    (void)unused_b;
    if (!sim->faults.active || !sim_node_is_in_entry(n) || n->paused) {
        return;
    }
    sim->faults.n_faults++;
    if (!may_hold(n)) {
        sim_node_crash(n, sim_random_chance(random, 500), "in an entry");
        return;
    }
    sim_trace(sim, "n%u is cut off in an entry", n->id);
    sim_node_pause(n, true);
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        if (id != n->id) {
            sim_net_break(&sim->net, n->id, id);
        }
    }
    sim_clock_after(&sim->clock, away_us, resume_due, n, n->lifetime, 0);
    n->step_at_us = sim->clock.now_us + away_us + 500000;
    sim->faults.held_until_us = n->step_at_us;
}

void sim_fault_in_entry(struct sim_node *n)
{
    struct sim *sim = n->sim;

    if ((sim->options.collection_types != 0 || sim->options.scripts) &&
        sim_random_chance(&sim->faults.random, may_hold(n) ? 50 : 2)) {
        sim_clock_after(&sim->clock, 0, entry_due, n, 0, 0);
    }
}

void sim_fault_after_pop(struct sim_node *n, unsigned origin)
{
    struct sim *sim = n->sim;
    struct sim_random *random = &sim->faults.random;

    if (!sim->faults.active || !sim_random_chance(random, 40)) {
        return;
    }
    sim->faults.n_faults++;
    if (origin == n->id || sim_random_chance(random, 400)) {
        COVER(crash_after_pop);
        sim_node_crash(n, sim_random_chance(random, 500), "after a pop");
        return;
    }
    COVER(cut_after_pop);
    sim_trace(sim, "n%u is cut off after its pop", origin);
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        if (id != origin) {
            sim_net_cut(&sim->net, id, origin, true);
        }
    }
    sim_clock_after(&sim->clock, sim_random_range(random, 100000, 4000000),
                    heal_due, sim, 0, 0);
}

static void fault_due(void *ctx, uint64_t round, uint64_t unused_b)
{
    struct sim *sim = ctx;
    struct sim_random *random = &sim->faults.random;
    unsigned kind = (unsigned)sim_random_below(random, FAULT_N);

    (void)unused_b;
    if (!sim->faults.active || round != sim->faults.round || sim->failed) {
        return;
    }
    while (!(sim->faults.weights >> kind & 1)) {
        kind = (kind + 1) % FAULT_N;
    }
    /* Joining takes three successful steps and leaving a fourth. */
    if (sim->faults.changes_members && sim_random_chance(random, 250)) {
        kind = FAULT_MEMBER;
    }
    /* Faults that must coincide have to occur often enough. */
    if (sim->options.majority_cuts && sim_random_chance(random, 100)) {
        kind = FAULT_CRASH_ALL;
    }
    if (sim->options.damages && sim_random_chance(random, 200)) {
        kind = FAULT_DAMAGE;
    }
    if (sim->options.stresses_sick && sim_random_chance(random, 200)) {
        kind = FAULT_SICK;
    }
    /* Rare ones stay rare. */
    if ((kind != FAULT_CRASH_ALL && kind != FAULT_DISK_ERROR) ||
        sim_random_chance(random, 400)) {
        inject(sim, kind);
    }
    sim_clock_after(&sim->clock,
                    sim_random_delay(random, sim->faults.mean_gap_us / 4,
                                     sim->faults.mean_gap_us * 4),
                    fault_due, sim, round, 0);
}

void sim_faults_start(struct sim *sim)
{
    struct sim_faults *f = &sim->faults;

    f->active = true;
    f->round++;
    f->weights = (unsigned)sim_random_below(&f->random, 1u << FAULT_N);
    if (sim_random_chance(&f->random, 300)) {
        f->weights = (1u << FAULT_N) - 1;
    }
    if (sim->options.n_wrong_clocks > 0) {
        f->weights |= 1u << FAULT_CLOCK | 1u << FAULT_TIME;
    }
    f->changes_members =
        !sim->options.lives && sim->options.n_members < sim->options.n_nodes;
    if (f->changes_members) {
        f->weights |= 1u << FAULT_MEMBER;
    }
    if (sim->options.lives) { /* the operator decides when these are safe */
        f->weights &= ~(1u << FAULT_MEMBER | 1u << FAULT_CORRUPTION);
    }
    if (sim->options.lives && sim->options.relaxed_syncs) {
        f->weights &= ~(unsigned)DISK_ERRORS; /* they too suspend voting */
    }
    f->weights |=
        1u << (sim_random_chance(&f->random, 500) ? FAULT_CRASH : FAULT_AIM);
    f->mean_gap_us = sim_random_delay(&f->random, 100000, 2000000);
    sim_clock_after(&sim->clock, f->mean_gap_us, fault_due, sim, f->round, 0);
    sim_clock_after(&sim->clock, 100000, watch_due, sim, f->round, 0);
}

void sim_faults_heal(struct sim_node *n)
{
    struct sim *sim = n->sim;

    n->keeps_faults = false;
    for (unsigned id = 1; id <= sim->options.n_nodes; id++) {
        if (!sim->nodes[id].keeps_faults) {
            sim_net_cut(&sim->net, n->id, id, false);
            sim_net_cut(&sim->net, id, n->id, false);
        }
    }
    n->failpoint.kind = SIM_AIM_NONE;
    n->disk.capacity_bytes = UINT64_MAX / 2;
    n->disk.stall_until_us = 0;
    n->disk.hangs = false;
    n->disk.fail_writes = 0;
    n->disk.fail_syncs = 0;
    n->disk.fail_reads = 0;
    n->disk.write_us_min = 60;
    n->disk.write_us_max = 2000;
    n->disk.sync_us = 0;
    n->step_at_us = n->off_until_us = 0;
    memory_due(n, 0, 0);
    sim_node_unrot(n);
    sim_sick_cure(n);
    sim_node_pause(n, false);
    if (!n->up) {
        (void)sim_node_start(n);
    }
}

void sim_faults_linger(struct sim *sim)
{
    sim->faults.active = false;
    sim->faults.lingers = true;
    calm_due(sim, 0, 0);
    for (unsigned id = 1; id <= sim->options.n_nodes && !sim->failed; id++) {
        struct sim_node *n = &sim->nodes[id];

        if (n->keeps_faults) {
            sim_trace(sim, "n%u keeps its faults", id);
            n->disk.hangs = n->disk.stall_until_us > sim->clock.now_us;
            memory_due(n, 0, 0); /* a leader refuses writes at its limits */
        } else {
            sim_faults_heal(n);
        }
    }
}

void sim_faults_stop(struct sim *sim)
{
    sim->faults.active = sim->faults.lingers = false;
    sim->faults.ended_us = sim->clock.now_us;
    sim_trace(sim, "faults end");
    calm_due(sim, 0, 0);
    sim_net_heal(&sim->net);
    for (unsigned id = 1; id <= sim->options.n_nodes && !sim->failed; id++) {
        sim_faults_heal(&sim->nodes[id]);
    }
}
