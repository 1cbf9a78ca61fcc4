/* Opens and closes a log directory.
 *
 * Order at open: the directory, its lock, its identity, the log, the chain of
 * base and deltas, then threads. Log segments that the chain covers are
 * released, which completes a release that a crash interrupted. Each step of
 * creation is durable before the next one starts, so the next open can continue
 * it. */
#include "persist/internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "persist/compact.h"
#include "persist/error.h"
#include "persist/loaded.h"
#include "util/checksum.h"
#include "raftlog/identity.h"
#include "raftlog/record.h"
#include "raftlog/recover.h"
#include "util/mounts.h"
#include "util/number.h"

enum {
    NODE_ID = 1,
    POOLED_MAX = 2,
    FIRST_FILE_BYTES = 1024 * 1024,
    CACHE_BYTES = 4096,
    FRAME_BYTES = 4 * 1024 * 1024
};

/* ---- the directory --------------------------------------------------------*/

/* Generate a unique id for the directory. */
static void draw_id(const struct wal_private *w, struct identity *id)
{
    struct {
        uint64_t now_ns;
        int64_t seconds;
        const void *here;
        const void *heap;
        char boot[FILE_BOOT_ID_SIZE];
    } seed;
    struct checksum128 sum;
    struct byte_writer out = byte_writer(id->cluster_id, sizeof id->cluster_id);

    memset(&seed, 0, sizeof seed);
    seed.now_ns = wal_now_ns(w);
    seed.seconds = (int64_t)time(NULL);
    seed.here = &seed;
    seed.heap = w;
    (void)file_boot_id(seed.boot);
    sum = checksum128(&seed, sizeof seed, checksum(w->dir, strlen(w->dir), 0));
    byte_put_u64(&out, sum.low);
    byte_put_u64(&out, sum.high | 1);
    memcpy(id->instance_id, id->cluster_id, sizeof id->instance_id);
}

static int has_file(const struct wal_private *w, const char *name, bool *there,
                    struct err_info *info)
{
    char path[FILE_PATH_MAX];

    (void)file_path(path, w->dir, name);
    return error_about(info, file_exists(path, there), "read", path);
}

static int check_salvage(const struct wal_private *w, struct err_info *info)
{
    bool there = false;
    int rv = has_file(w, IDENTITY_SALVAGE_FOLDER, &there, info);

    return there ? err_set(info, ERR_CORRUPT,
                           "a salvage was interrupted: run `concordctl salvage "
                           "%s` again",
                           w->dir)
                 : rv;
}

static int open_identity(struct wal_private *w, struct err_info *info)
{
    struct identity *id = calloc(1, sizeof *id);
    bool created = false;
    bool there = false;
    int rv;

    if (id == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    rv = has_file(w, "identity", &there, info);
    if (rv == 0 && !there) {
        id->node_id = NODE_ID;
        draw_id(w, id);
        memcpy(id->membership, WAL_IDENTITY_TEXT, sizeof WAL_IDENTITY_TEXT);
    }
    rv = rv == 0 ? identity_open(w->dir, id, id, &created, info) : rv;
    if (rv == 0 && strcmp(id->membership, WAL_IDENTITY_TEXT) != 0) {
        rv = err_set(info, ERR_CLUSTER,
                     "%s is the data directory of a cluster node: choose "
                     "another directory",
                     w->dir);
    }
    if (rv == 0) {
        memcpy(w->cluster_id, id->cluster_id, sizeof w->cluster_id);
        w->has_batches = id->has_batches;
        w->has_large_frames = id->has_large_frames;
    }
    free(id);
    return rv;
}

/* ---- log and chain --------------------------------------------------------*/

static int on_recovered(void *ctx, uint64_t seq,
                        const struct raftlog_entry *stored)
{
    struct estimate *estimate = &((struct wal_private *)ctx)->estimate;
    struct entry e;

    if (seq > estimate->covered_seq &&
        entry_decode(stored->kind, stored->data, stored->size, &e) == 0) {
        estimate_append(estimate, &e);
    }
    return 0;
}

static bool is_strict(const struct wal_private *w)
{
    return wal_option_get(w, WAL_OPTION_STRICT_END) != 0;
}

/* is_copy: the log may be created although there is a chain. */
static int open_log(struct wal_private *w, bool is_copy, struct err_info *info)
{
    struct snapshot_manifest *chain = &w->compaction.chain;
    struct recover_cover cover = {0, false};
    struct raftlog_options options = {0};
    struct raftlog_report report;
    struct raftlog_io io;
    int rv;

    (void)snprintf(w->snapshot_dir, sizeof w->snapshot_dir, "%s/snapshots",
                   w->dir);
    rv = snapshot_manifest_read(w->snapshot_dir, w->cluster_id, chain, info);
    if (rv != 0) {
        return rv;
    }
    cover.index = compact_chain_to(w);
    estimate_init(&w->estimate, chain);
    w->compaction.live = w->estimate.live;
    snapshot_manifest_clear(chain);
    memcpy(options.cluster_id, w->cluster_id, sizeof options.cluster_id);
    options.node_id = NODE_ID;
    options.segment_bytes = wal_option_get(w, WAL_OPTION_FILE_SIZE);
    options.segment_bytes_min = FIRST_FILE_BYTES;
    options.batch_bytes_max = FRAME_BYTES;
    options.cache_bytes = CACHE_BYTES;
    options.n_pooled_max = POOLED_MAX;
    options.write_delay_ms = WAL_WRITE_DELAY_MS;
    options.compresses = wal_option_get(w, WAL_OPTION_COMPRESSION) != 0;
    options.compressed_bytes_max =
        w->has_large_frames ? FRAME_RAW_BYTES_MAX : FRAME_RAW_BYTES_PORTABLE;
    options.cover = &cover;
    options.must_exist = cover.index > 0 && !is_copy;
    options.accepts_short = !is_strict(w);
    service_policy(w, &options.sync);
    w->service.policy = options.sync;
    service_io(w, &io);
    io.recovered = on_recovered;
    rv = raftlog_open(w->dir, &options, &io, &w->log, &report, info);
    w->was_short = rv == 0 && report.was_short;
    return rv;
}

/* Fail if the manifest is missing although the log has released entries. */
static int check_manifest(const struct wal_private *w, struct err_info *info)
{
    uint64_t first = raftlog_first_index(w->log);
    bool there = true;
    int rv = first > 1 ? has_file(w, "snapshots/MANIFEST", &there, info) : 0;

    return rv != 0 || there ? rv
                            : err_set(info, ERR_CORRUPT,
                                      "%s/MANIFEST is missing but the log "
                                      "begins at entry %" PRIu64,
                                      w->snapshot_dir, first);
}

/* Compare the log with the chain, which can be newer in a copy. */
static int check_ends(struct wal_private *w, struct err_info *info)
{
    uint64_t first = raftlog_first_index(w->log);
    uint64_t last = raftlog_last_index(w->log);
    uint64_t to = compact_chain_to(w);

    if (to + 1 < first || (to > last && is_strict(w))) {
        return err_set(info, ERR_CORRUPT,
                       "%s: the snapshots cover entries through %" PRIu64
                       ", the log holds %" PRIu64 "..%" PRIu64
                       ": entries are missing",
                       w->dir, to, first, last);
    }
    w->was_short = w->was_short || to > last;
    if (to > last) {
        (void)raftlog_reset(w->log, to, 1); /* it is not stopped */
    }
    return 0;
}

static int open_chain(struct wal_private *w, struct err_info *info)
{
    int rv = check_manifest(w, info);

    if (rv == 0) {
        rv = snapshot_chain_load(w->snapshot_dir, w->cluster_id,
                                 &w->compaction.chain, info);
    }
    rv = rv == 0 ? check_ends(w, info) : rv;
    /* Only now, so that a refused open deletes nothing. */
    rv = rv == 0
             ? snapshot_chain_clean(w->snapshot_dir, &w->compaction.chain, info)
             : rv;
    if (rv != 0) {
        return rv;
    }
    w->estimate.opened_seq = raftlog_last_index(w->log);
    for (unsigned i = 0; i < w->compaction.chain.n_files; i++) {
        compact_measure_file(w, i);
    }
    estimate_follow_chain(w);
    compact_space_measure(w);
    if (compact_space_is_in_use(w)) {
        compact_space_keep(w); /* finds a quota before the log takes a file */
    }
    compact_space_check_small(w);
    compact_release(w);
    return 0;
}

/* ---- the handle -----------------------------------------------------------*/

void wal_cond_init(pthread_cond_t *cond)
{
    pthread_condattr_t monotonic;

    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(cond, &monotonic);
    pthread_condattr_destroy(&monotonic);
}

static struct wal_private *handle_new(const wal_t *shown, bool sync,
                                      const struct wal_environment *environment)
{
    struct wal_private *w = calloc(1, sizeof *w);

    if (w == NULL) {
        return NULL;
    }
    w->incremental_running = shown->incremental_running != 0;
    w->environment = *environment;
    wal_option_defaults(w);
    if (sync) {
        w->options[WAL_OPTION_SYNC_POLICY] = WAL_SYNC_ALWAYS;
    }
    w->streams.period = loaded_period();
    pthread_mutex_init(&w->identity_lock, NULL);
    pthread_mutex_init(&w->lock, NULL);
    commit_init(&w->commit);
    service_init(&w->service);
    compact_init(&w->compaction);
    counters_reset(&w->counters, wal_now_ns(w));
    return w;
}

static void handle_free(struct wal_private *w)
{
    compact_close(&w->compaction);
    service_close(&w->service);
    commit_close(&w->commit);
    pthread_mutex_destroy(&w->lock);
    pthread_mutex_destroy(&w->identity_lock);
    file_close(w->dir_lock);
    file_close(w->dir_pin);
    free(w);
}

int wal_private_open(const wal_t *shown, const char *dir, bool sync,
                     const struct wal_environment *environment,
                     struct wal_private **out, struct err_info *info)
{
    struct wal_private *w = handle_new(shown, sync, environment);
    int rv;

    if (w == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    rv = directory_make(dir, w->dir, info);
    rv = rv == 0 ? directory_pin(w->dir, &w->dir_pin, info) : rv;
    rv = rv == 0 ? identity_lock(w->dir, &w->dir_lock, info) : rv;
    if (rv == ERR_LOCKED) {
        (void)err_set(info, rv,
                      "%s is open in another process or handle: close that "
                      "first",
                      dir);
    }
    rv = rv == 0 ? mounts_check(w->dir, info) : rv;
    rv = rv == 0 ? check_salvage(w, info) : rv;
    rv = rv == 0 ? open_identity(w, info) : rv;
    rv = rv == 0 ? open_log(w, false, info) : rv;
    rv = rv == 0 ? open_chain(w, info) : rv;
    rv = rv == 0 ? service_start(w, info) : rv;
    if (rv != 0) {
        directory_name_in(info->message);
        wal_private_close(w);
        return rv;
    }
    *out = w;
    return 0;
}

int wal_private_open_copy(const struct wal_private *source, const char *dir,
                          struct wal_private **out, struct err_info *info)
{
    static const wal_t shown;
    struct wal_private *w = handle_new(&shown, false, &source->environment);
    int rv;

    if (w == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    (void)snprintf(w->dir, sizeof w->dir, "%s", dir);
    memcpy(w->cluster_id, source->cluster_id, sizeof w->cluster_id);
    w->compaction.stop = true;
    w->options[WAL_OPTION_SYNC_POLICY] = WAL_SYNC_INTERVAL;
    w->options[WAL_OPTION_FILE_SIZE] =
        wal_option_get(source, WAL_OPTION_FILE_SIZE);
    w->options[WAL_OPTION_COMPRESSION] =
        wal_option_get(source, WAL_OPTION_COMPRESSION);
    rv = identity_lock(w->dir, &w->dir_lock, info);
    rv = rv == 0 ? open_log(w, true, info) : rv;
    if (rv == 0 && compact_chain_to(source) > 0) {
        rv = raftlog_reset(w->log, compact_chain_to(source), 1);
    }
    rv = rv == 0 ? service_start(w, info) : rv;
    if (rv != 0) {
        wal_private_close(w);
        return rv;
    }
    *out = w;
    return 0;
}

static void stop(struct wal_private *w)
{
    compact_auto_stop(w);
    service_stop(w);
    pthread_mutex_lock(&w->lock);
    commit_use_spares(&w->commit);
    raftlog_close(w->log); /* writes and syncs all entries */
    w->log = NULL;
    pthread_mutex_unlock(&w->lock);
    service_stop_jobs(w);
}

void wal_private_close(struct wal_private *w)
{
    stop(w);
    handle_free(w);
}

/* The closing thread and the waiting one both call this. Returns true to the
 * second, which frees the handle. */
static bool is_last_to_leave(struct wal_private *w)
{
    return __atomic_exchange_n(&w->is_left, true, __ATOMIC_ACQ_REL);
}

static void *close_main(void *w)
{
    struct err_info ignored;

    /* Unlike raftlog_close, this fails the handle if entries stay unwritten. */
    (void)commit_force(w, &ignored);
    stop(w);
    if (is_last_to_leave(w)) {
        handle_free(w);
    }
    return NULL;
}

static void join_within(pthread_t thread, unsigned timeout_ms)
{
    enum { SLICE_MS = 100 };

    /* In slices, so that a wrong clock or a pause of the process does not use
     * up the time. */
    for (uint64_t ms = 0; ms < timeout_ms;) {
        uint64_t began = service_clock_ns(CLOCK_MONOTONIC);
        uint64_t at = service_clock_ns(CLOCK_REALTIME) + SLICE_MS * NS_PER_MS;
        struct timespec t = {(time_t)(at / NS_PER_S), (long)(at % NS_PER_S)};

        if (pthread_timedjoin_np(thread, NULL, &t) == 0) {
            return;
        }
        (void)nanosleep(&(struct timespec){0, NS_PER_MS}, NULL);
        ms += number_min(SLICE_MS, (service_clock_ns(CLOCK_MONOTONIC) - began) /
                                       NS_PER_MS);
    }
    pthread_detach(thread);
}

int wal_private_close_within(struct wal_private *w, unsigned timeout_ms,
                             struct err_info *info)
{
    pthread_t thread;
    int rv;

    snapshots_detach(w);
    if (w->environment.threads &&
        service_thread(&thread, close_main, w, info) == 0) {
        join_within(thread, timeout_ms);
    } else {
        (void)close_main(w);
    }
    if (!is_last_to_leave(w)) {
        return err_set(info, ERR_IO,
                       "the disk does not answer, so the last appends may not "
                       "be durable; the log is closed when it does");
    }
    rv = commit_failure(w, info);
    directory_name_in(info->message);
    handle_free(w);
    return rv;
}
