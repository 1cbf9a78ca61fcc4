/* Power failures on a real file system while a process writes a log and takes
 * snapshots.
 *
 *     test_power [CYCLES [ext4|xfs|kill [SEED]]]      12 cycles, ext4, seed 1
 *
 * With `kill`, the child gets SIGKILL instead, on any file system.
 *
 * In each cycle a child opens the directory, checks that all data reported as
 * durable to earlier children exists, and continues. It records reports in
 * memory shared with its parent, which cuts the power after a random time. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "util/block.h"
#include "raftlog/raftlog.h"
#include "snapshot/snapshot.h"
#include "tests/crash/power_child.h"
#include "tests/lib/log_owner.h"
#include "tests/sim/sim_random.h"

enum {
    DISK_MB = 96,
    SEGMENT = 1 << 20,
    KEPT = 3000, /* entries after the last snapshot */
    CUT_US_MIN = 30000,
    CUT_US_MAX = 250000,
    CYCLE_ENTRIES_MIN = 40,
    START_POLL_US = 1000,
    START_POLLS_MAX = 20000
};

/* Shared with the parent: what the log and the chain reported as durable.
 * Written by the child, except `child`; read by the parent after the child has
 * ended. */
struct reported {
    uint64_t durable;
    uint64_t term;
    uint64_t released;
    uint64_t snapshot; /* the chain reaches at least here */
    uint64_t n_starts;
    uint64_t n_torn;
    struct power_child child;
};

struct writer {
    struct reported *reported;
    struct log_owner owner;
    char snapshots[TEMP_DIR_MAX + 32];
    struct snapshot_manifest chain;
    struct sim_random random;
    uint64_t term;
};

static const uint8_t cluster[16] = "power cut";

static uint64_t now_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

static uint32_t size_of(uint64_t index)
{
    return (uint32_t)(8 + index * 2654435761u % 700);
}

static uint8_t byte_at(uint64_t index, uint32_t at)
{
    return (uint8_t)(index * 31 + at * 7 + (index >> 8));
}

static int on_scan(void *ctx, uint64_t index, const struct raftlog_entry *e)
{
    struct reported *t = ctx;
    const uint8_t *data = e->data;
    bool same = e->size == size_of(index);
    for (uint32_t i = 0; same && i < e->size; i++) {
        same = data[i] == byte_at(index, i);
    }
    if (!same) {
        power_child_fail(&t->child, "a recovered entry has wrong bytes", "");
    }
    return 0;
}

/* ---- snapshots ------------------------------------------------------------*/

static uint64_t chain_end(const struct snapshot_manifest *m)
{
    return m->n_files == 0 ? 0 : m->files[m->n_files - 1].to;
}

static void open_chain(struct writer *w)
{
    struct err_info info = {0};
    char path[TEMP_DIR_MAX + 160];
    int rv = snapshot_chain_open(w->snapshots, cluster, &w->chain, &info);
    power_child_check(&w->reported->child, rv, "the chain does not open",
                      &info);
    if (chain_end(&w->chain) < w->reported->snapshot) {
        power_child_fail(&w->reported->child, "a snapshot is lost", "");
    }
    for (unsigned i = 0; i < w->chain.n_files; i++) {
        snprintf(path, sizeof path, "%s/%s", w->snapshots,
                 w->chain.files[i].name);
        rv = snapshot_file_verify(path, &w->chain.files[i], cluster, &info);
        power_child_check(&w->reported->child, rv, "a snapshot is damaged",
                          &info);
    }
}

/* Write a delta up to `to`, or a new base if the chain is long. Returns false
 * if the disk has failed. */
static bool take_snapshot(struct writer *w, uint64_t to)
{
    bool base = w->chain.n_files % 6 == 0;
    struct snapshot_meta meta = {
        .from = base ? 0 : chain_end(&w->chain), .to = to, .to_term = 1};
    struct snapshot_manifest next = w->chain;
    struct snapshot_writer *writer = NULL;
    struct snapshot_file file;
    struct err_info info = {0};
    memcpy(meta.cluster_id, cluster, sizeof cluster);
    if (snapshot_writer_new(w->snapshots, &meta, &writer, &info) != 0) {
        return false;
    }
    for (unsigned i = 0; i < 200; i++) {
        char key[32];
        struct snapshot_record r = {.kind = SNAPSHOT_KEY};
        snprintf(key, sizeof key, "k%08u-%llu", i, (unsigned long long)to);
        r.key = bytes_of(key);
        r.value = r.key;
        if (snapshot_writer_add(writer, &r) != 0) {
            snapshot_writer_abort(writer);
            return false;
        }
    }
    if (snapshot_writer_finish(writer, &file, &info) != 0) {
        return false;
    }
    next.n_files = base ? 0 : next.n_files;
    next.files[next.n_files++] = file;
    if (snapshot_chain_adopt(w->snapshots, &w->chain, &next, &info) != 0) {
        return false;
    }
    w->chain = next;
    w->reported->snapshot = to;
    return true;
}

/* ---- the child ------------------------------------------------------------*/

static void open_all(struct writer *w, const char *dir)
{
    const struct raftlog_report *report = &w->owner.report;
    struct reported *t = w->reported;
    int rv;
    snprintf(w->snapshots, sizeof w->snapshots, "%s/snapshots", dir);
    open_chain(w);
    log_owner_init(&w->owner, dir);
    w->owner.now_ms = now_ms();
    w->owner.options.segment_bytes = SEGMENT;
    memcpy(w->owner.options.cluster_id, cluster, sizeof cluster);
    rv = log_owner_open(&w->owner);
    power_child_check(&t->child, rv, "the log does not open", &w->owner.info);
    if (report->last_index < t->durable ||
        report->first_index > t->released + 1) {
        power_child_fail(&t->child, "durable entries are lost", "");
    }
    if (report->current_term < t->term) {
        power_child_fail(&t->child, "a durable term is lost", "");
    }
    rv = log_owner_scan(&w->owner, report->first_index, report->last_index,
                        on_scan, t);
    power_child_check(&t->child, rv, "the log cannot be read", &w->owner.fatal);
    if (chain_end(&w->chain) + 1 < report->first_index) {
        power_child_fail(&t->child,
                         "the log begins after the end of the snapshots", "");
    }
    t->n_torn += report->torn_bytes > 0;
    w->term = report->current_term;
    __atomic_add_fetch(&t->n_starts, 1, __ATOMIC_RELEASE);
}

static void append_some(struct writer *w)
{
    struct raftlog_entry entries[8];
    size_t n = (size_t)sim_random_range(&w->random, 1, 8);
    uint64_t first = raftlog_last_index(w->owner.log) + 1;
    for (size_t i = 0; i < n; i++) {
        uint32_t size = size_of(first + i);
        uint8_t *data = block_new(size);
        if (data == NULL) {
            power_child_fail(&w->reported->child, "no memory", "");
        }
        for (uint32_t k = 0; k < size; k++) {
            data[k] = byte_at(first + i, k);
        }
        memset(&entries[i], 0, sizeof entries[i]);
        entries[i].term = 1;
        entries[i].kind = 1;
        entries[i].size = size;
        entries[i].data = data;
        entries[i].block = data;
    }
    (void)raftlog_append(w->owner.log, first, entries, n);
    for (size_t i = 0; i < n; i++) {
        block_unref(entries[i].block);
    }
}

/* Write until the disk fails. */
static void write_on(struct writer *w)
{
    while (w->owner.n_fatal == 0) {
        struct pollfd p = {.fd = raftlog_fd(w->owner.log), .events = POLLIN};
        uint64_t durable;
        if (raftlog_has_space(w->owner.log, 8 * 1024)) {
            append_some(w);
        }
        if (sim_random_chance(&w->random, 20)) {
            (void)raftlog_set_hard_state(w->owner.log, ++w->term, 1);
        }
        w->owner.now_ms = now_ms();
        job_list_run_all(&w->owner.jobs);
        (void)poll(&p, 1, 5);
        raftlog_poll(w->owner.log);
        if (w->owner.n_fatal > 0) {
            return;
        }
        durable = raftlog_durable_index(w->owner.log);
        w->reported->durable = durable;
        if (raftlog_hard_state_durable(w->owner.log)) {
            w->reported->term = w->term;
        }
        if (durable > chain_end(&w->chain) + KEPT) {
            if (!take_snapshot(w, durable)) {
                return;
            }
            w->reported->released = durable - KEPT / 2;
            raftlog_release(w->owner.log, durable - KEPT / 2);
        }
        if (sim_random_chance(&w->random, 50)) {
            raftlog_tick(w->owner.log);
        }
    }
}

static void run_child(struct reported *reported, const char *dir, uint64_t seed)
{
    static struct writer w;
    w.reported = reported;
    sim_random_init(&w.random, seed);
    open_all(&w, dir);
    write_on(&w);
    _exit(0); /* as a node does when its log has failed */
}

/* ---- the parent -----------------------------------------------------------*/

/* Returns false if the child reported an error. */
static bool cycle(struct power_disk *disk, const char *dir,
                  struct reported *reported, uint64_t n)
{
    struct sim_random random;
    uint64_t n_starts = reported->n_starts;
    uint64_t durable = reported->durable;
    pid_t pid = fork();
    if (pid == 0) {
        run_child(reported, dir, n);
    }
    /* Wait until the child writes; in every fourth cycle do not, so that the
     * power can fail during recovery. */
    for (unsigned i = 0; n % 4 != 0 && i < START_POLLS_MAX; i++) {
        if (__atomic_load_n(&reported->n_starts, __ATOMIC_ACQUIRE) > n_starts &&
            __atomic_load_n(&reported->durable, __ATOMIC_RELAXED) >=
                durable + CYCLE_ENTRIES_MIN) {
            break;
        }
        usleep(START_POLL_US);
    }
    sim_random_init(&random, n * 77);
    usleep((useconds_t)sim_random_range(&random, CUT_US_MIN, CUT_US_MAX));
    return power_child_end(&reported->child, disk, pid, "log and snapshots", n);
}

int main(int argc, char **argv)
{
    uint64_t n_cycles = argc > 1 ? strtoull(argv[1], NULL, 10) : 12;
    const char *filesystem = argc > 2 ? argv[2] : "ext4";
    uint64_t seed = argc > 3 ? strtoull(argv[3], NULL, 10) : 1;
    bool killed = strcmp(filesystem, "kill") == 0;
    struct power_disk disk;
    struct temp_dir temp;
    struct reported *reported;
    char why[200] = "";
    bool ok = true;
    if (killed) {
        temp_dir_make(&temp);
    } else if (!power_disk_open(&disk, filesystem, DISK_MB, why, sizeof why)) {
        printf("not run: no file system whose power can be cut: %s\n", why);
        return POWER_DISK_EXIT_NOT_RUN;
    }
    reported = mmap(NULL, sizeof *reported, PROT_READ | PROT_WRITE,
                    MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ok = reported != MAP_FAILED;
    for (uint64_t n = 0; ok && n < n_cycles; n++) {
        ok = cycle(killed ? NULL : &disk,
                   killed ? temp.path : disk.mounted.path, reported, seed + n);
    }
    if (!killed) {
        power_disk_close(&disk);
    } else if (ok) {
        temp_dir_remove(&temp);
    } else {
        fprintf(stderr, "the directory is kept: %s\n", temp.path);
    }
    if (ok) {
        printf("%llu ends by %s: %llu entries, snapshots to %llu, %llu "
               "terms, no durable data lost; %llu torn tails\n",
               (unsigned long long)n_cycles,
               killed ? "kill -9" : "a power failure",
               (unsigned long long)reported->durable,
               (unsigned long long)reported->snapshot,
               (unsigned long long)reported->term,
               (unsigned long long)reported->n_torn);
        /* A run that did too little is invalid. */
        ok = reported->n_starts * 2 >= n_cycles &&
             reported->durable > n_cycles * 20;
    }
    return ok ? 0 : 1;
}
