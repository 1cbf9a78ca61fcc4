/* Random programs of the embedded library, compared with a map in memory.
 *
 *   programs [-s FIRST_SEED] [-n SEEDS] [-f] [-v] CONCORDCTL
 *
 * -f also fills the disk, which needs the right to mount; -v prints each step.
 * A seed fixes the kind of program and its steps, but not the timing of the
 * library's threads. Only kv_persist.h is used; define PROGRAMS_0_9 to link
 * with that release.
 *
 * A program has several lives. Each is a process that starts in one of the
 * allowed ways and takes random steps. It closes, crashes or leaves a copy of
 * its directory, on which the next life starts. The checks:
 *
 *   - a start gives the state after wal_last_seq operations, which include all
 *     that were durable
 *   - the snapshot is the last one that was created
 *   - the directory is bounded by the live data (is_bounded)
 *   - a program with little data continues on a full disk */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/wait.h>

#include "tests/crash/program_host.h"
#include "tests/crash/program_map.h"
#include "tests/lib/small_disk.h"
#include "tests/sim/sim_random.h"

#define N_OF(array) (sizeof(array) / sizeof *(array))
#define ONE_OF(...)                                                            \
    ((const unsigned[]){                                                       \
        __VA_ARGS__}[draw(N_OF(((const unsigned[]){__VA_ARGS__})))])

enum { KIB = 1024, MIB = KIB * KIB, BLOCK = 4 * KIB, DISK_MIB = 512 };
enum { LIVES = 6, STEPS_MAX = 10, OPS_MAX = 1 << 19 };
enum { WAIT_S = 30, LIFE_S = 240 };

#define EVENTS(X)                                                              \
    X(crashes)                                                                 \
    X(lost_tails)                                                              \
    X(snapshot_starts)                                                         \
    X(increments)                                                              \
    X(queues)                                                                  \
    X(short_lives) X(bounds) X(copies) X(salvages) X(backups) X(full_disks)

/* What outlasts a life. */
static struct world {
    struct {
#define FIELD(name) unsigned name;
        EVENTS(FIELD)
    } seen;
    struct program {
        bool is_joint; /* it uses persist_init */
        bool is_strict;
        bool has_threads; /* they work during callbacks */
        unsigned file_bytes, threshold, value_bytes, n_keys;
        uint32_t serial;
        uint64_t durable, last;   /* the log ends in this range */
        struct map saved, saving; /* the snapshot is one of these */
        /* The directory is a copy of files; its snapshot may be of any time. */
        bool is_copy, needs_snapshot;
    } p;
    struct {
        unsigned key;
        uint64_t stamp;
    } ops[OPS_MAX]; /* by sequence */
} *world;
static struct program *p;

static struct small_disk disk;
static bool fills_disk, is_verbose;
static char *concordctl;
static struct sim_random steps, values;
static persist_state_t state;
static wal_t *const wal = &state.wal;
static struct map store;
static bool is_joint; /* in this life */

static unsigned draw(size_t n)
{
    return (unsigned)sim_random_below(&steps, n);
}

static void trace(const char *step)
{
    if (is_verbose) {
        printf("%8" PRIu64 " %s\n", p->last, step);
    }
}

static void set_option(wal_t *w, enum wal_option option, uint64_t value)
{
    uint64_t found;
    EXPECT(wal_set_option(w, option, value) == 0);
    EXPECT(wal_get_option(w, option, &found) == 0 && found == value);
}

static persist_stats_t get_stats(void)
{
    persist_stats_t stats;
    EXPECT((is_joint ? persist_get_stats(&state, &stats)
                     : wal_get_stats(wal, &stats)) == 0);
    return stats;
}

/* ---- appends ---- */

/* The stamp 0 deletes the key. Returns false if the disk is full. */
static bool try_append(unsigned key, uint64_t stamp)
{
    uint8_t op = stamp == 0 ? WAL_OP_DEL : key % 4 ? WAL_OP_SET : WAL_OP_MOD;
    uint64_t policy;
    EXPECT(p->last + 1 < OPS_MAX);
    world->ops[p->last + 1].key = key;
    world->ops[p->last + 1].stamp = stamp;
    __atomic_add_fetch(&p->last, 1, __ATOMIC_RELEASE);
    if (wal_append(wal, op, map_key(key), map_value(stamp)) != 0) {
        EXPECT(errno == ENOSPC);
        p->last--;
        return false;
    }
    store.stamps[key] = stamp;
    EXPECT(wal_get_option(wal, WAL_OPTION_SYNC_POLICY, &policy) == 0);
    p->durable = policy == WAL_SYNC_ALWAYS ? p->last : wal_durable_seq(wal);
    return true;
}

static uint64_t new_value(unsigned bytes)
{
    return map_stamp(++p->serial,
                     (uint32_t)sim_random_range(&values, bytes / 2, bytes));
}

static void change_keys(unsigned n, unsigned deleted_permille)
{
    while (n-- > 0) {
        unsigned key = (unsigned)sim_random_below(&values, p->n_keys);
        EXPECT(try_append(key, sim_random_chance(&values, deleted_permille)
                                   ? 0
                                   : new_value(p->value_bytes)));
    }
}

static void step_write(void)
{
    unsigned n = ONE_OF(1, 10, 60, 300);
    trace("write");
    change_keys(n, ONE_OF(0, 200, 900));
}

static void step_sync(void)
{
    trace("sync");
    EXPECT(wal_incremental_sync(wal, NULL) == 0 && wal_force_sync(wal) == 0);
    EXPECT(wal_durable_seq(wal) == p->last);
    p->durable = p->last;
}

/* ---- the size of the directory ---- */

/* No compaction is due for the last `threshold` operations. So they count, and
 * so do the values that they have replaced. Each operation can take a block of
 * the log; each key of the snapshot can leave a deletion. */
static bool is_bounded(bool prints)
{
    static struct map old;
    uint64_t bytes = 0, n = 0;
    memset(&old, 0, sizeof old);
    for (uint64_t seq = 1; seq <= p->last; seq++) {
        if (seq + p->threshold <= p->last) {
            old.stamps[world->ops[seq].key] = world->ops[seq].stamp;
        } else {
            bytes += map_stamp_bytes(world->ops[seq].stamp);
            n++;
        }
    }
    for (unsigned k = 0; k < MAP_KEYS; k++) {
        bytes += map_stamp_bytes(old.stamps[k]);
        bytes += p->saved.stamps[k] != 0 ? MAP_KEY_BYTES : 0;
        n += old.stamps[k] != 0;
    }
    uint64_t chain = host_bytes("data/snapshots"), log = host_bytes("data/log");
    uint64_t chain_max = 3 * bytes + 3 * MIB / 2;
    uint64_t log_max = 2 * (bytes + n * BLOCK) + MIB +
                       6 * (p->file_bytes < MIB ? p->file_bytes : MIB);
    if (prints) {
        printf("base and deltas: %" PRIu64 " of %" PRIu64
               " bytes; log: %" PRIu64 " of %" PRIu64 "\n",
               chain, chain_max, log, log_max);
    }
    return chain <= chain_max && log <= log_max &&
           host_bytes("data/reserve") <= 16 * MIB;
}

static void start_compaction(void)
{
    set_option(wal, WAL_OPTION_RETAIN_BYTES, 0);
    set_option(wal, WAL_OPTION_RETAIN_SECONDS, 0);
    if (!wal->compact_running) {
        EXPECT(wal_start_compaction(wal, &store, map_keys) == 0);
    }
}

static void step_idle(void)
{
    time_t end = time(NULL) + WAIT_S;
    trace("idle");
    start_compaction();
    for (unsigned i = 0; i < 5 || !is_bounded(false); i++) {
        EXPECT(time(NULL) < end || is_bounded(true));
        host_skip_ms(i < 20 ? 500 : 10000);
    }
    world->seen.bounds++;
}

static void *thread_main(void *step)
{
    (*(void (**)(void))step)();
    return NULL;
}

/* For a callback: sometimes wait while another thread takes a step. */
static void in_other_thread(void (*step)(void))
{
    pthread_t thread;
    if (p->has_threads && draw(2) == 0) {
        trace("thread {");
        EXPECT(pthread_create(&thread, NULL, thread_main, &step) == 0);
        pthread_join(thread, NULL);
        trace("}");
    }
}

static int list_keys(void *map, char ***keys, int *count)
{
    in_other_thread(step_write);
    int rv = map_keys(map, keys, count);
    in_other_thread(step_write);
    return rv;
}

static void step_compact(void)
{
    trace("compact");
    if (p->last == 0) { /* it takes a sequence number in an empty log */
        memset(&world->ops[++p->last], 0, sizeof *world->ops);
    } else if (draw(8) == 0) {
        store.manner = MAP_FAILS;
    }
    int rv = wal_compact_logs(wal, &store, list_keys, map_get);
    EXPECT(store.manner == MAP_WORKS ? rv == 0 : rv != 0 && errno == ECANCELED);
    store.manner = MAP_WORKS;
}

/* ---- snapshots ---- */

static void write_and_compact(void)
{
    step_write();
    draw(2) ? step_compact() : step_idle();
}

/* Copy the store, as a callback does under the program's lock. */
static struct map *freeze(void)
{
    in_other_thread(write_and_compact);
    for (unsigned k = 0; k < MAP_KEYS; k++) {
        store.changed[k] = store.stamps[k] != p->saved.stamps[k];
    }
    p->saving = store;
    in_other_thread(write_and_compact);
    return &p->saving;
}

static int save(void *unused, FILE *f)
{
    (void)unused;
    return map_save(freeze(), f);
}

static int save_changes(void *unused, FILE *f, uint64_t from, uint64_t to)
{
    (void)unused;
    return map_save_changes(freeze(), f, from, to);
}

/* The sequences are those of the log, or the program's own. Returns false if
 * the disk is full. */
static bool try_snapshot(void)
{
    snapshot_t *s = &state.snap;
    unsigned kind = draw(p->saved.position == 0 || p->needs_snapshot ? 2 : 4);
    uint64_t from = p->saved.position;
    uint64_t to = draw(4) != 0 && p->last > from ? p->last : from + 1;
    trace(kind < 2 ? "snapshot" : "increment");
    store.position = to;
    int rv = kind == 0 ? snapshot_create(s, NULL, save)
             : kind == 1
                 ? snapshot_create_at(s, NULL, to, save)
                 : snapshot_create_incremental(s, NULL, from, to, save_changes);
    if (rv != 0) {
        EXPECT(errno == ENOSPC);
        p->saving = p->saved;
        return false;
    }
    p->saved = p->saving;
    p->needs_snapshot = false;
    world->seen.increments += kind >= 2;
    return true;
}

/* A tool that opens only the log of a program leaves its snapshot alone. */
static bool has_snapshots(void)
{
    return is_joint == p->is_joint;
}

static void step_snapshot(void)
{
    EXPECT(!has_snapshots() || try_snapshot());
}

static void step_failed_snapshot(void)
{
    trace("failed snapshot");
    store.manner = draw(2) ? MAP_FAILS : MAP_SEEKS;
#ifdef PROGRAMS_0_9
    store.manner = MAP_FAILS;
#endif
    EXPECT(!has_snapshots() ||
           (snapshot_create(&state.snap, &store, map_save) != 0 &&
            errno == ECANCELED));
    store.manner = MAP_WORKS;
}

static void load_snapshot(struct map *m, bool with_increments)
{
    if (snapshot_load(&state.snap, m, map_load) != 0) {
        EXPECT(errno == ENOENT);
    } else if (with_increments) {
        EXPECT(snapshot_apply_incremental(&state.snap, m, map_load) == 0);
    }
}

static void step_check_snapshot(void)
{
    struct map found = {.position = 0};
    if (has_snapshots() && !p->needs_snapshot) {
        trace("check the snapshot");
        load_snapshot(&found, true);
        if (found.position == p->saving.position &&
            memcmp(found.stamps, p->saving.stamps, sizeof found.stamps) == 0) {
            p->saved = p->saving;
        }
        EXPECT(found.position == p->saved.position);
        EXPECT(map_equals(&found, &p->saved));
        p->saving = p->saved;
    }
}

/* ---- starts ---- */

static void step_recover(void)
{
    struct map found = {.position = 0};
    unsigned way = draw(4);
    if (is_joint && way > 0) {
        trace(way > 1 ? "load with increments" : "load");
        load_snapshot(&found, way > 1);
        world->seen.snapshot_starts +=
            found.position != 0 && get_stats().compact_seq > found.position;
    }
    trace("recover");
    EXPECT(wal_recover(wal, &found, map_apply) == 0);
    EXPECT(map_equals(&found, &store));
}

static int open_log(int sync)
{
    struct map ignored;
    int rv = is_joint ? persist_init(&state, "data", sync)
                      : wal_init(wal, "data", sync);
    if (rv == 0 && is_joint && p->is_copy) { /* its snapshot may not fit */
        load_snapshot(&ignored, true);
        rv = wal_recover(wal, &ignored, map_apply);
    }
    return rv;
}

/* Returns false if the files have no state at all. */
static bool salvage(void)
{
    char said[4096] = "";
    int status, ends[2];
    EXPECT(errno == EBADMSG && strstr(persist_errmsg(), "concordctl salvage"));
    trace(persist_errmsg());
    persist_destroy(&state);
    p->needs_snapshot = p->is_joint;
    EXPECT(pipe(ends) == 0);
    if (fork() == 0) {
        dup2(ends[1], STDOUT_FILENO);
        dup2(ends[1], STDERR_FILENO);
        _exit(execl(concordctl, concordctl, "salvage", "data", (char *)NULL));
    }
    close(ends[1]);
    EXPECT(wait(&status) > 0 && read(ends[0], said, sizeof said - 1) > 0);
    close(ends[0]);
    trace(said);
    bool is_done = status == 0;
    EXPECT(is_done || strstr(said, "no state"));
    world->seen.salvages += is_done;
    return is_done;
}

static void open_handles(void)
{
    int sync = draw(4) == 0;
    trace(is_joint ? "persist_init" : "wal_init");
    set_option(NULL, WAL_OPTION_FILE_SIZE, p->file_bytes);
    set_option(NULL, WAL_OPTION_COMPACT_THRESHOLD, p->threshold);
    set_option(NULL, WAL_OPTION_COMPRESSION, draw(4) == 0);
    set_option(NULL, WAL_OPTION_SYNC_POLICY,
               ONE_OF(WAL_SYNC_BATCH, WAL_SYNC_INTERVAL));
#ifndef PROGRAMS_0_9
    set_option(NULL, WAL_OPTION_STRICT_END, p->is_strict);
#endif
    if (open_log(sync) != 0) {
        EXPECT(p->is_copy);
        if (!salvage()) {
            temp_dir_remove_path("data");
        }
        EXPECT(open_log(sync) == 0);
    }
    p->is_copy = false;
    EXPECT(p->is_joint || snapshot_init(&state.snap, "separate") == 0);
    uint64_t last = wal_last_seq(wal);
    EXPECT(p->durable <= last && last <= p->last);
    world->seen.lost_tails += last < p->last;
    p->last = last;
    memset(&store, 0, sizeof store);
    for (uint64_t seq = 1; seq <= last; seq++) {
        store.stamps[world->ops[seq].key] = world->ops[seq].stamp;
    }
}

static void close_handles(void)
{
    trace("close");
    if (is_joint) {
        persist_destroy(&state);
    } else {
        snapshot_destroy(&state.snap);
        wal_destroy(wal);
    }
    p->durable = p->last;
}

/* ---- other steps ---- */

static void step_options(void)
{
    trace("options");
    set_option(wal, WAL_OPTION_SYNC_POLICY, 1 + draw(3));
    set_option(wal, WAL_OPTION_BATCH_SIZE, ONE_OF(1, 100, 10000));
    set_option(wal, WAL_OPTION_SYNC_INTERVAL_MS, ONE_OF(1, 5000));
    set_option(wal, WAL_OPTION_COMPACT_RATIO, ONE_OF(0, 30));
    set_option(wal, WAL_OPTION_COMPACT_LOG_BYTES, ONE_OF(0, 100 * KIB));
    set_option(wal, WAL_OPTION_COMPACT_RATE, ONE_OF(0, MIB, 32 * MIB));
    set_option(wal, WAL_OPTION_RETAIN_BYTES, ONE_OF(0, 0, MIB));
    set_option(wal, WAL_OPTION_RETAIN_SECONDS, ONE_OF(0, 0, 3600));
    wal->compact_running &= draw(3) != 0;
    wal->incremental_running = 0;
    EXPECT(draw(3) == 0 || wal_start_incremental_sync(wal, NULL) == 0);
}

static void step_housekeeping(void)
{
    wal_file_info_t oldest;
    size_t n_files;
    trace("housekeeping");
    wal_cleanup_old_logs(wal, draw(p->last + 9));
    EXPECT(wal_list_files(wal, &oldest, 1, &n_files) == 0);
    EXPECT(n_files > 0 && oldest.first_seq <= p->last + 1);
    is_joint ? persist_reset_stats(&state) : wal_reset_stats(wal);
    persist_stats_t stats = get_stats();
    EXPECT(stats.write_ops == 0 && stats.last_seq == p->last);
}

/* The steps that can bring deleted keys back, in their order. */
static void step_outdate_snapshot(void)
{
    step_write();
    step_snapshot();
    trace("delete");
    change_keys(100, 700);
    if (draw(2) == 0) {
        step_snapshot();
        step_write();
    }
    draw(2) ? step_compact() : step_idle();
}

/* Spool 4 MiB of messages, and delete them later. */
static void step_queue(void)
{
    static void (*const between[])(void) = {step_idle, step_compact,
                                            step_snapshot};
    unsigned n = ONE_OF(100, 400, 1200), notes_position = draw(2);
    for (int drains = 0; drains <= 1; drains++) {
        trace(drains ? "drain a queue" : "fill a queue");
        for (unsigned i = 1; i <= n; i++) {
            EXPECT(
                try_append(MAP_KEYS - i, drains ? 0 : new_value(5 * MIB / n)));
            EXPECT(!notes_position || try_append(0, new_value(8)));
        }
        for (unsigned i = 0; !drains && i < 2; i++) {
            between[draw(N_OF(between))]();
        }
    }
    step_idle();
    world->seen.queues++;
}

/* A tool that opens, overwrites ten keys and closes. It is never idle, so the
 * test is whether the log after the base stays bounded. */
static void step_short_lives(void)
{
    unsigned recovers = draw(2), n = p->threshold / 4 + 20, n_live = 0;
    step_compact();
    for (unsigned k = 0; k < MAP_KEYS; k++) {
        n_live += store.stamps[k] != 0;
    }
    uint64_t allowed =
        2 * (p->last - get_stats().compact_seq + n) + p->threshold;
    for (unsigned life = 0; life < 12; life++) {
        close_handles();
        open_handles();
        if (recovers && n_live < 100) {
            step_recover();
        }
        start_compaction();
        for (unsigned i = 0; i < n; i++) {
            EXPECT(try_append(i % 10, new_value(200 * KIB / n)));
        }
        EXPECT(p->last - get_stats().compact_seq <= allowed);
    }
    world->seen.short_lives++;
}

static void resize_disk(uint64_t bytes)
{
    char options[32];
    snprintf(options, sizeof options, "size=%" PRIu64, bytes);
    (void)mount(NULL, disk.dir.path, NULL, MS_REMOUNT, options);
}

static void relieve_disk(void)
{
    small_disk_relieve(&disk);
    resize_disk((uint64_t)DISK_MIB * MIB);
}

static void append_with_retries(unsigned key, uint64_t stamp)
{
    for (time_t end = time(NULL) + WAIT_S; !try_append(key, stamp);) {
        EXPECT(time(NULL) < end);
        host_skip_ms(200);
    }
}

/* Another program fills the disk. With much data, any call may then fail. */
static void step_full_disk(void)
{
    if (!fills_disk) {
        return;
    }
    step_compact();
    step_idle();
    bool is_small = host_bytes("data/snapshots") < 100 * KIB;
    trace(is_small ? "full disk, little data" : "full disk");
    /* A compaction during the filling would lose the reserve that it frees. */
    wal->compact_running = 0;
    step_recover();
    resize_disk(host_bytes(".") + MIB); /* less to fill */
    small_disk_leave(&disk, ONE_OF(0, 0, 64 * KIB, MIB));
    start_compaction();
    if (draw(3) == 0 && has_snapshots() && !p->has_threads) {
        (void)try_snapshot();
    }
    if (draw(2) == 0) {
        close_handles();
        open_handles();
        start_compaction();
    }
    /* The data stay below a quarter of the reserve. */
    unsigned n_keys = p->file_bytes < MIB ? 10 : 200;
    for (unsigned i = 0; i < 1000; i++) {
        if (is_small) {
            append_with_retries(i % n_keys, new_value(8 * KIB));
        } else if (!try_append(i % p->n_keys, new_value(8 * KIB))) {
            break;
        }
    }
    step_sync();
    step_recover();
    trace("free the disk");
    relieve_disk();
    for (time_t end = time(NULL) + WAIT_S; get_stats().no_space;) {
        EXPECT(time(NULL) < end);
        host_skip_ms(200);
    }
    world->seen.full_disks++;
}

/* ---- ends ---- */

#ifndef PROGRAMS_0_9
static void continue_on_copy(uint64_t durable)
{
    host_crash_at(0);
    close_handles();
    temp_dir_remove_path("data");
    EXPECT(rename("copy", "data") == 0);
    p->durable = durable;
}

/* Copy the files in any order, while the program continues. Only a compaction
 * can cost the copy what was durable before. */
static void end_with_copy(void)
{
    const char *names[] = {"identity", "hardstate.0", "hardstate.1",
                           "log",      "snapshots",   "streams"};
    static void (*const between[])(void) = {step_write,   step_write,
                                            step_sync,    step_idle,
                                            step_compact, step_snapshot};
    /* A base that threads have overtaken is a valid state only with its log. */
    bool is_calm = draw(2) || p->has_threads;
    if (is_calm) {
        wal->compact_running = 0;
        step_recover(); /* waits for a compaction in progress */
        step_sync();
    }
    uint64_t durable = is_calm ? p->durable : 0;
    EXPECT(mkdir("copy", 0700) == 0);
    for (size_t n = N_OF(names); n > 0; n--) {
        unsigned i = draw(n);
        trace(names[i]);
        host_copy("data", "copy", names[i]);
        names[i] = names[n - 1];
        between[draw(is_calm ? 3 : N_OF(between))]();
        host_skip_ms(1000);
    }
    EXPECT(draw(2) == 0 || unlink("copy/identity") == 0);
    continue_on_copy(durable);
    p->is_copy = true;
    p->needs_snapshot |= p->is_joint && !is_calm;
    world->seen.copies++;
}

static void *back_up(void *unused)
{
    EXPECT(wal_backup(wal, "copy") == 0);
    return unused;
}

static void end_with_backup(void)
{
    uint64_t before = p->last;
    pthread_t thread;
    trace("backup");
    EXPECT(pthread_create(&thread, NULL, back_up, NULL) == 0);
    step_write();
    if (draw(2) == 0) {
        step_compact();
    }
    pthread_join(thread, NULL);
    continue_on_copy(before);
    world->seen.backups++;
}
#else
#define end_with_copy close_handles
#define end_with_backup close_handles
#endif

static void end_with_crash(void)
{
    trace("crash");
    raise(SIGKILL);
}

/* ---- programs ---- */

static void live(bool is_last)
{
    static void (*const usual[])(void) = {step_write,
                                          step_write,
                                          step_write,
                                          step_write,
                                          step_snapshot,
                                          step_snapshot,
                                          step_check_snapshot,
                                          step_sync,
                                          step_idle,
                                          step_idle,
                                          step_compact,
                                          step_recover,
                                          step_options,
                                          step_housekeeping,
                                          step_failed_snapshot,
                                          step_outdate_snapshot,
                                          step_outdate_snapshot};
    static void (*const costly[])(void) = {step_queue, step_short_lives,
                                           step_full_disk};
    static void (*const ends[])(void) = {close_handles, close_handles,
                                         end_with_crash, end_with_copy,
                                         end_with_backup};
    alarm(LIFE_S);
    is_joint = p->is_joint && (draw(6) != 0 || p->is_copy || is_last);
    if (!is_last && draw(8) == 0) {
        host_crash_at(1 + draw(20));
    }
    open_handles();
    if (draw(4) != 0 || is_last) {
        step_recover();
    }
    if (memcmp(p->saved.stamps, p->saving.stamps, sizeof store.stamps) != 0 ||
        p->saved.position != p->saving.position || is_last) {
        step_check_snapshot();
    }
    if (is_last) {
        step_idle();
        close_handles();
        return;
    }
    for (unsigned n = draw(STEPS_MAX + 1); n > 0; n--) {
        if (draw(14) == 0) {
            trace("crash soon");
            host_crash_at(1 + draw(ONE_OF(12, 30, 300)));
        }
        draw(16) ? usual[draw(N_OF(usual))]() : costly[draw(N_OF(costly))]();
        EXPECT(wal_last_seq(wal) == p->last);
    }
    ends[draw(N_OF(ends))]();
}

static bool run_program(uint64_t seed)
{
    struct sim_random root;
    int status = 0;
    sim_random_init(&root, seed);
    sim_random_fork(&root, "program", 0, &steps);
    memset(p, 0, sizeof *p);
    p->is_joint = draw(4) != 0;
    p->has_threads = draw(3) == 0;
    p->file_bytes = ONE_OF(64 * KIB, 256 * KIB, WAL_MAX_FILE_SIZE);
    p->threshold = ONE_OF(1, 20, 100, WAL_COMPACT_THRESHOLD);
    p->value_bytes = ONE_OF(0, 100, 3000);
    p->n_keys = ONE_OF(5, 100, 1000);
    p->is_strict = draw(2);
    for (unsigned life = 1; status == 0 && life <= LIVES; life++) {
        sim_random_fork(&root, "steps", life, &steps);
        sim_random_fork(&root, "values", life, &values);
        pid_t child = fork();
        if (child == 0) {
            live(life == LIVES);
            _exit(0);
        }
        EXPECT(child > 0 && waitpid(child, &status, 0) == child);
        if (WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL) {
            world->seen.crashes++;
            status = 0;
        }
        if (fills_disk) {
            relieve_disk();
        }
        temp_dir_remove_path("copy");
    }
    if (status != 0) {
        printf("FAILED with status %#x: programs -s %" PRIu64 "%s -v %s\n",
               status, seed, fills_disk ? " -f" : "", concordctl);
    }
    temp_dir_remove_path("data");
    temp_dir_remove_path("separate");
    return status == 0;
}

int main(int argc, char **argv)
{
    enum { COVERING_SEEDS = 20 };
    uint64_t first = 1, n = 1, n_failed = 0;
    bool has_seen_all = true;
    int c;
    while ((c = getopt(argc, argv, "s:n:fv")) != -1 && c != '?') {
        first = c == 's' ? strtoull(optarg, NULL, 10) : first;
        n = c == 'n' ? strtoull(optarg, NULL, 10) : n;
        fills_disk |= c == 'f';
        is_verbose |= c == 'v';
    }
    if (c == '?' || n == 0 || optind + 1 != argc ||
        (concordctl = realpath(argv[optind], NULL)) == NULL) {
        puts("usage: programs [-s FIRST_SEED] [-n SEEDS] [-f] [-v] CONCORDCTL");
        return 2;
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    if (fills_disk) {
        small_disk_open(&disk, DISK_MIB);
    } else {
        temp_dir_make_in(&disk.dir, temp_dir_memory(128));
    }
    world = mmap(NULL, sizeof *world, PROT_READ | PROT_WRITE,
                 MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    EXPECT(world != MAP_FAILED && chdir(disk.dir.path) == 0);
    p = &world->p;
    (void)map_value(0); /* prepares its text once for all lives */
    for (uint64_t i = 0; i < n; i++) {
        n_failed += !run_program(first + i);
    }
    small_disk_close(&disk);
    printf("library %s: %" PRIu64 " of %" PRIu64 " programs failed;",
           persist_version(), n_failed, n);
#define REPORT(name)                                                           \
    printf(" " #name "=%u", world->seen.name);                                 \
    has_seen_all &= world->seen.name > 0 || n < COVERING_SEEDS ||              \
                    (!fills_disk && strcmp(#name, "full_disks") == 0);
    EVENTS(REPORT)
    puts(has_seen_all ? "" : "; FAILED: one of these never occurred");
    return n_failed > 0 || !has_seen_all;
}
