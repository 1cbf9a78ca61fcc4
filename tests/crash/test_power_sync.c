/* Power failures on a real file system under a log that does not sync each
 * write.
 *
 *     test_power_sync [RUNS [ext4|xfs [SEED]]]        4 runs, ext4, seed 1
 *
 * A child opens the log, compares it with what earlier runs reported, and
 * appends under `batch` or `interval`; during that the parent cuts the power.
 * Only the child advances the log's clock, so the speed of this machine does
 * not matter: when the clock has passed an interval and the log did what is
 * due, every earlier entry must be durable. So must every entry before a forced
 * sync, and no more of the rest may be lost than the policy allows.
 *
 * The device keeps what it has accepted; names and sizes of files are lost.
 * crash/raftlog and the simulator cover devices that lose writes. */
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/err.h"
#include "util/file.h"
#include "util/block.h"
#include "raftlog/hardstate.h"
#include "raftlog/internal.h"
#include "tests/crash/power_child.h"
#include "tests/lib/log_owner.h"
#include "tests/sim/sim_random.h"

enum {
    DISK_MB = 96,
    SEGMENT = 1 << 18,
    BATCH = 40,
    INTERVAL_MS = 700,
    STEP_MS = 100, /* a log's ticks */
    APPEND_MAX = 8,
    /* While a batch is synced, another one can be written
     * (raftlog/README.md); a frame holds the entries of one step. */
    LOST_MAX = 2 * (BATCH - 1 + APPEND_MAX),
    AT_RISK_US = 500, /* leaves time for a failure before the next sync */
    STEPS_MIN = 30,   /* of a run, before the power failure */
    STEPS_MAX = 150,
    POLL_US = 500,
    POLLS_MAX = 40000
};

/* Shared with the parent. */
struct shared {
    uint64_t safe;    /* last entry that must be there */
    uint64_t written; /* last entry that was acknowledged */
    uint64_t n_starts, n_steps;
    uint64_t n_forced, n_aged;
    uint64_t n_missing; /* acknowledged entries lost by all runs */
    bool limited;       /* by the number of entries */
    struct power_child child;
};

/* Consecutive seeds give one sequence, shifted by a step: fork it for each run.
 */
static void random_of_run(struct sim_random *out, const char *whose,
                          uint64_t seed)
{
    struct sim_random root;
    sim_random_init(&root, seed);
    sim_random_fork(&root, whose, seed, out);
}

/* Compare the end of the recovered log with the reports. */
static void check_end(struct shared *t, uint64_t last)
{
    char more[160];
    snprintf(more, sizeof more, "last %llu, durable %llu, written %llu",
             (unsigned long long)last, (unsigned long long)t->safe,
             (unsigned long long)t->written);
    if (last < t->safe) {
        power_child_fail(&t->child, "a durable entry is lost", more);
    }
    if (t->limited && last + LOST_MAX < t->written) {
        power_child_fail(&t->child,
                         "more entries are lost than the policy allows", more);
    }
    if (last < t->written) {
        t->n_missing += t->written - last;
    }
    t->safe = last;
    t->written = last;
    t->limited = false;
    __atomic_add_fetch(&t->n_starts, 1, __ATOMIC_RELEASE);
}

static uint64_t clock_ms = 1000;

struct node {
    struct shared *shared;
    struct log_owner owner;
    struct sim_random random;
};

static uint8_t byte_at(uint64_t index, uint32_t at)
{
    return (uint8_t)(index * 31 + at * 7 + (index >> 8));
}

static uint32_t size_of(uint64_t index)
{
    return (uint32_t)(8 + index * 2654435761u % 300);
}

static int on_scan(void *ctx, uint64_t index, const struct raftlog_entry *e)
{
    const uint8_t *data = e->data;
    bool same = e->size == size_of(index);
    for (uint32_t i = 0; same && i < e->size; i++) {
        same = data[i] == byte_at(index, i);
    }
    if (!same) {
        power_child_fail(&((struct shared *)ctx)->child,
                         "a recovered entry has wrong bytes", "");
    }
    return 0;
}

/* A real power failure restarts the machine; this one only cuts a disk. */
static void change_boot(struct shared *t, const char *dir,
                        const struct raftlog_options *options)
{
    struct hardstate_loaded loaded;
    struct err_info info = {0};
    int rv = hardstate_load(dir, options, &loaded, &info);
    power_child_check(&t->child, rv, "cannot read the hard state", &info);
    if (loaded.missing || loaded.state.unsynced_boot_id[0] == '\0') {
        return;
    }
    memset(loaded.state.unsynced_boot_id, 0,
           sizeof loaded.state.unsynced_boot_id);
    memcpy(loaded.state.unsynced_boot_id, "another", 7);
    for (unsigned i = 0; i < HARDSTATE_SLOTS && rv == 0; i++) {
        rv = hardstate_create(dir, &loaded.state, i, 4096, &info);
    }
    power_child_check(&t->child, rv, "cannot write the hard state", &info);
}

static void node_open(struct node *n, const char *dir,
                      struct raftlog_sync_policy policy)
{
    struct log_owner *o = &n->owner;
    int rv;
    log_owner_init(o, dir);
    o->now_ms = clock_ms;
    o->options.segment_bytes = SEGMENT;
    o->options.sync = policy;
    rv = file_make_dir_durable(dir);
    power_child_check(&n->shared->child, rv, "cannot create the directory",
                      &o->info);
    change_boot(n->shared, dir, &o->options);
    rv = log_owner_open(o);
    power_child_check(&n->shared->child, rv, "cannot open the log", &o->info);
    if (n->shared->written > n->shared->safe && !o->report.data_loss) {
        power_child_fail(&n->shared->child,
                         "the log does not report possible data loss", "");
    }
    rv = log_owner_scan(o, o->report.first_index, o->report.last_index, on_scan,
                        n->shared);
    power_child_check(&n->shared->child, rv, "cannot read the log", &o->fatal);
    check_end(n->shared, o->report.last_index);
}

static void node_append(struct node *n)
{
    struct raftlog_entry entries[APPEND_MAX];
    size_t many = (size_t)sim_random_range(&n->random, 1, APPEND_MAX);
    uint64_t first = raftlog_last_index(n->owner.log) + 1;
    memset(entries, 0, sizeof entries);
    for (size_t i = 0; i < many; i++) {
        uint32_t size = size_of(first + i);
        uint8_t *data = block_new(size);
        if (data == NULL) {
            power_child_fail(&n->shared->child, "out of memory", "");
        }
        for (uint32_t k = 0; k < size; k++) {
            data[k] = byte_at(first + i, k);
        }
        entries[i] = (struct raftlog_entry){
            .term = 1, .kind = 1, .size = size, .data = data, .block = data};
    }
    (void)raftlog_append(n->owner.log, first, entries, many);
    for (size_t i = 0; i < many; i++) {
        block_unref(entries[i].block);
    }
}

static void node_step(struct node *n)
{
    struct pollfd p = {.fd = raftlog_fd(n->owner.log), .events = POLLIN};
    job_list_run_all(&n->owner.jobs);
    (void)poll(&p, 1, 2);
    raftlog_poll(n->owner.log);
    n->shared->written = raftlog_persisted_index(n->owner.log);
    if (n->owner.n_fatal > 0) {
        _exit(0); /* as a node does when its log has failed */
    }
}

/* Wait until everything is written, not for syncs. */
static void node_wait_written(struct node *n)
{
    while (raftlog_persisted_index(n->owner.log) <
           raftlog_last_index(n->owner.log)) {
        node_step(n);
    }
}

static void node_pass_time(struct node *n, uint64_t ms)
{
    for (uint64_t i = 0; i < ms; i += STEP_MS) {
        clock_ms += STEP_MS;
        n->owner.now_ms = clock_ms;
        raftlog_tick(n->owner.log);
        node_step(n);
    }
    while (n->owner.log->sync.running.active) {
        node_step(n);
    }
}

static void run_child(struct shared *shared, const char *dir, uint64_t seed)
{
    static struct node n;
    struct raftlog_sync_policy policy = {RAFTLOG_SYNC_BATCH, BATCH,
                                         INTERVAL_MS};
    if (seed % 4 >= 2) {
        policy.policy = RAFTLOG_SYNC_INTERVAL;
    }
    n.shared = shared;
    random_of_run(&n.random, "node", seed);
    node_open(&n, dir, policy);
    shared->limited = policy.policy == RAFTLOG_SYNC_BATCH;
    for (;; __atomic_add_fetch(&shared->n_steps, 1, __ATOMIC_RELEASE)) {
        uint64_t what = sim_random_below(&n.random, 100);
        uint64_t before = raftlog_last_index(n.owner.log);
        if (!raftlog_has_space(n.owner.log, APPEND_MAX * 400)) {
            power_child_fail(&shared->child,
                             "the disk is too small for this test", "");
        }
        if (what < 90) {
            node_append(&n);
            node_wait_written(&n);
            usleep(AT_RISK_US);
        } else if (what < 95) {
            raftlog_force_sync(n.owner.log);
            while (raftlog_durable_index(n.owner.log) < before) {
                node_step(&n);
            }
            shared->safe = before;
            shared->n_forced++;
        } else {
            /* Does not ask the log what is durable. */
            node_pass_time(&n, INTERVAL_MS + STEP_MS);
            shared->safe = before;
            shared->n_aged++;
        }
        if (raftlog_last_index(n.owner.log) > 3000) {
            raftlog_release(n.owner.log,
                            raftlog_durable_index(n.owner.log) / 2);
        }
    }
}

/* ---- the parent -----------------------------------------------------------*/

/* False: the child found an error. */
static bool run_once(struct power_disk *disk, struct shared *s, uint64_t seed)
{
    struct sim_random random;
    uint64_t n_steps = s->n_steps;
    char dir[TEMP_DIR_MAX + 16];
    pid_t pid;
    snprintf(dir, sizeof dir, "%s/node", disk->mounted.path);
    pid = fork();
    if (pid == 0) {
        run_child(s, dir, seed);
    }
    random_of_run(&random, "parent", seed);
    n_steps += sim_random_range(&random, STEPS_MIN, STEPS_MAX);
    for (unsigned i = 0; i < POLLS_MAX; i++) {
        if (power_child_ended(pid) ||
            __atomic_load_n(&s->n_steps, __ATOMIC_ACQUIRE) >= n_steps) {
            break;
        }
        usleep(POLL_US);
    }
    return power_child_end(&s->child, disk, pid, "node", seed);
}

int main(int argc, char **argv)
{
    uint64_t n_runs = argc > 1 ? strtoull(argv[1], NULL, 10) : 4;
    const char *filesystem = argc > 2 ? argv[2] : "ext4";
    uint64_t seed = argc > 3 ? strtoull(argv[3], NULL, 10) : 1;
    struct power_disk disk;
    struct shared *s;
    char why[200] = "";
    bool ok;
    if (!power_disk_open(&disk, filesystem, DISK_MB, why, sizeof why)) {
        printf("not run: no file system whose power can be cut: %s\n", why);
        return POWER_DISK_EXIT_NOT_RUN;
    }
    s = mmap(NULL, sizeof *s, PROT_READ | PROT_WRITE,
             MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ok = s != MAP_FAILED;
    for (uint64_t i = 0; ok && i < n_runs; i++) {
        ok = run_once(&disk, s, seed + i);
    }
    power_disk_close(&disk);
    if (!ok) {
        return 1;
    }
    printf("%llu runs, %llu entries, %llu forced syncs, %llu intervals; %llu "
           "acknowledged entries lost\n",
           (unsigned long long)s->n_starts, (unsigned long long)s->written,
           (unsigned long long)s->n_forced, (unsigned long long)s->n_aged,
           (unsigned long long)s->n_missing);
    if (s->n_starts * 2 < n_runs || s->n_forced == 0 || s->n_aged == 0 ||
        s->written <= n_runs) {
        printf("invalid: the runs did too little; run more of them\n");
        return 1;
    }
    return 0;
}
