/* Implements the steps of a compaction.
 *
 * Entries after the chain are read into a run until its memory limit. The run
 * is sorted, written as a base (the first file) or a delta, verified, and added
 * to the manifest; then the log releases the entries, and files are merged if
 * that is due (snapshot_merge_first), or if most of their data is dead.
 *
 * Crash: before the manifest is replaced, the next open deletes the new file
 * and the log still has the entries. After that, the log may still have entries
 * that the chain covers; the next open releases them. */
#include "persist/compact.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "persist/error.h"
#include "persist/merge.h"
#include "persist/run.h"
#include "util/number.h"

enum {
    SCARCE_BYTES = 2 * 1024 * 1024, /* of free space */
    /* Minimum memory for a run, also on a full disk. */
    RUN_BYTES_MIN = 64 * 1024,
    /* A run reads at most this multiple of its memory, so that even a short
     * process releases a part of a long log. */
    RUN_READ_FACTOR = 3,
    UNMERGED_FILES_MAX = 32, /* a merge needs buffers for each */
    GAIN_PART = 32,   /* of the base; a smaller gain is not worth a new one */
    RETRY_FACTOR = 8, /* the pause after a base did not fit, by its duration */
    /* At rest, this part of the base or the log is worth a compaction. */
    REST_PART = 8,
    REST_BYTES_MIN = 1024 * 1024,
    IDLE_LOG_BYTES = 8 * 1024 * 1024 /* twice the files of a shrunk log */
};

void compact_init(struct compaction *c)
{
    static const struct compact_limits limits = {16 * 1024 * 1024, 1000,
                                                 64 * 1024 * 1024};

    c->limits = limits;
    pthread_mutex_init(&c->lock, NULL);
    wal_cond_init(&c->wake);
}

void compact_close(struct compaction *c)
{
    snapshot_manifest_clear(&c->chain);
    pthread_cond_destroy(&c->wake);
    pthread_mutex_destroy(&c->lock);
}

uint64_t compact_chain_to(const struct wal_private *w)
{
    const struct snapshot_manifest *chain = &w->compaction.chain;

    return chain->n_files == 0 ? 0 : chain->files[chain->n_files - 1].to;
}

uint64_t compact_delta_records(const struct snapshot_manifest *chain)
{
    uint64_t n = 0;

    for (unsigned i = 1; i < chain->n_files; i++) {
        n += chain->files[i].n_records;
    }
    return n;
}

/* A damaged file is reported when its records are needed. */
void compact_measure_file(struct wal_private *w, unsigned i)
{
    struct compaction *c = &w->compaction;
    struct snapshot_reader *reader = NULL;
    struct err_info ignored;
    char path[FILE_PATH_MAX];

    c->plain_bytes[i] = c->chain.files[i].size;
    if (file_path(path, w->snapshot_dir, c->chain.files[i].name) == 0 &&
        snapshot_reader_open(path, &reader, &ignored) == 0) {
        c->plain_bytes[i] =
            number_max(c->plain_bytes[i], snapshot_reader_raw_bytes(reader));
    }
    snapshot_reader_close(reader);
}

uint64_t compact_plain_bytes(const struct compaction *c, unsigned first)
{
    uint64_t bytes = 0;

    for (unsigned i = first; i < c->chain.n_files; i++) {
        bytes += c->plain_bytes[i];
    }
    return bytes;
}

void compact_end(struct wal_private *w, int rv, uint64_t started_ns)
{
    pthread_mutex_lock(&w->lock);
    estimate_covered(w, rv == 0);
    counters_compacted(&w->counters, rv, wal_now_ns(w) - started_ns);
    pthread_mutex_unlock(&w->lock);
}

/* ---- one file -------------------------------------------------------------*/

int compact_begin(struct wal_private *w, uint64_t from, uint64_t to,
                  struct snapshot_writer **out, struct err_info *info)
{
    struct snapshot_meta meta = {.from = from, .to = to, .to_term = 1};

    memcpy(meta.cluster_id, w->cluster_id, sizeof meta.cluster_id);
    w->compaction.next_live = w->compaction.live;
    if (from == 0) {
        live_clear(&w->compaction.next_live);
    }
    return snapshot_writer_new(w->snapshot_dir, &meta, out, info);
}

struct target {
    struct snapshot_writer *writer;
    struct throttle *throttle;
    unsigned n_passes; /* 2 if each record is read too */
    bool is_sampled;   /* false: the sample already has the records */
};

static void set_written(struct wal_private *w, uint64_t bytes)
{
    __atomic_store_n(&w->compaction.plan.written_bytes, bytes,
                     __ATOMIC_RELAXED);
}

static int on_record(void *ctx, const struct snapshot_record *record)
{
    struct target *t = ctx;
    uint64_t bytes = record->key.size + record->value.size;
    int rv = snapshot_writer_add(t->writer, record);

    set_written(t->throttle->w, snapshot_writer_file_bytes(t->writer));
    if (t->is_sampled) {
        live_update(&t->throttle->w->compaction.next_live,
                    checksum(record->key.data, record->key.size, 0),
                    record->kind == SNAPSHOT_KEY, bytes);
    }
    return rv == 0 ? throttle_spend(t->throttle, t->n_passes * bytes) : rv;
}

static int verify(struct wal_private *w, const char *folder,
                  const struct snapshot_file *file, struct err_info *info)
{
    char path[WAL_PATH_MAX + 256];

    (void)snprintf(path, sizeof path, "%s/%s%s", w->snapshot_dir, folder,
                   file->name);
    return snapshot_file_verify(path, file, w->cluster_id, info);
}

/* Add the file to the chain; it replaces the files that it covers. */
static int adopt(struct wal_private *w, const struct snapshot_file *file,
                 struct err_info *info)
{
    struct snapshot_manifest *next = malloc(sizeof *next);
    uint8_t *sample = malloc(LIVE_ENCODED_MAX);
    int rv;

    if (next == NULL || sample == NULL) {
        free(sample);
        free(next);
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    *next = w->compaction.chain;
    while (next->n_files > 0 &&
           next->files[next->n_files - 1].to > file->from) {
        next->n_files--;
    }
    assert(next->n_files < SNAPSHOT_FILES_MAX);
    next->files[next->n_files++] = *file;
    next->configuration = sample;
    next->configuration_size =
        live_encode(&w->compaction.next_live, file, sample);
    rv =
        snapshot_chain_adopt(w->snapshot_dir, &w->compaction.chain, next, info);
    if (rv == 0) {
        file_settle_space(w->dir);
        snapshot_manifest_clear(&w->compaction.chain);
        w->compaction.chain = *next;
        w->compaction.live = w->compaction.next_live;
        compact_measure_file(w, next->n_files - 1);
        pthread_mutex_lock(&w->lock);
        set_written(w, 0);
        estimate_follow_chain(w);
        compact_space_plan(w);
        pthread_mutex_unlock(&w->lock);
    } else {
        free(sample);
    }
    free(next);
    return rv;
}

/* A stored directory can have a list of the keys of each file of the program's
 * snapshot. Nothing reads these lists. */
static int delete_key_list(void *dir, const char *name)
{
    char path[FILE_PATH_MAX];
    int end = 0;

    (void)sscanf(name, "keys-%*16[0-9a-f].lz4%n", &end);
    return end > 0 && name[end] == '\0' && file_path(path, dir, name) == 0
               ? file_unlink(path)
               : 0;
}

int compact_finish(struct wal_private *w, struct snapshot_writer *writer,
                   struct throttle *throttle, struct err_info *info)
{
    struct snapshot_file file;
    int rv = snapshot_writer_finish(writer, &file, info);

    rv = rv == 0 ? verify(w, "incoming/", &file, info) : rv;
    rv = rv == 0 ? adopt(w, &file, info) : rv;
    if (rv != 0) {
        set_written(w, 0);
        return rv;
    }
    pthread_mutex_lock(&w->lock);
    w->counters.compact_written_bytes += file.size;
    w->counters.writing_bytes += file.size;
    pthread_mutex_unlock(&w->lock);
    if (file.from == 0) {
        (void)file_list(w->snapshot_dir, delete_key_list, w->snapshot_dir);
    }
    return throttle_spend(throttle, 2 * file.size);
}

/* Return the free space. If that is less than wanted, the log first returns the
 * files that it does not need. */
static uint64_t find_space(struct wal_private *w, uint64_t wanted_bytes)
{
    uint64_t bytes = compact_space_free(w);

    if (bytes >= wanted_bytes) {
        return bytes;
    }
    compact_release(w);
    compact_shrink(w, UINT64_MAX);
    return compact_space_free(w);
}

/* ---- runs -----------------------------------------------------------------*/

struct collect {
    struct run run;
    struct throttle *throttle;
    size_t bytes_max;
    uint64_t space; /* on the disk */
    uint64_t last;  /* last sequence in the run */
};

enum { RUN_FULL = 1 };

/* Whether the run has used its memory, or its file needs its share of the disk.
 * Tiny entries can take twice their memory in a file, so both sizes count. */
static bool is_full(const struct collect *c)
{
    const struct run *r = &c->run;

    return r->bytes >= c->bytes_max ||
           r->added_bytes / RUN_READ_FACTOR >= c->bytes_max ||
           (r->kept_bytes >= RUN_BYTES_MIN &&
            (r->kept_bytes >= c->space / 2 ||
             run_file_bytes_max(r) >= c->space / 4 * 3));
}

static int on_entry(void *ctx, uint64_t seq, const struct entry *e)
{
    struct collect *c = ctx;
    int rv;

    if (seq != c->last && is_full(c)) { /* never within a batch */
        return RUN_FULL;
    }
    rv = run_add(&c->run, e);
    if (rv == 0) {
        c->last = seq;
        rv = throttle_spend(c->throttle, e->key.size + e->value.size);
    }
    return rv;
}

static void on_announced(void *collect, struct bytes key)
{
    run_announce(&((struct collect *)collect)->run, key);
}

static int write_run(struct wal_private *w, struct run *run, uint64_t to,
                     struct throttle *throttle, struct err_info *info)
{
    struct snapshot_writer *writer = NULL;
    uint64_t from = compact_chain_to(w);
    int rv = compact_space_take(w, run_file_bytes_max(run), info);

    rv = rv == 0 ? compact_begin(w, from, to, &writer, info) : rv;
    if (rv != 0) {
        return rv;
    }
    rv = run_write(run, from == 0, on_record,
                   &(struct target){writer, throttle, 1, true});
    if (rv != 0) {
        snapshot_writer_abort(writer);
        set_written(w, 0);
        return error_about(info, rv, "write a base or delta in",
                           w->snapshot_dir);
    }
    return compact_finish(w, writer, throttle, info);
}

/* Write one run of the entries after the chain, at most through `to`. */
static int step(struct wal_private *w, uint64_t to, struct throttle *throttle,
                struct err_info *info)
{
    struct collect c = {.throttle = throttle,
                        .bytes_max = w->compaction.limits.memory_bytes,
                        .space = find_space(w, SCARCE_BYTES)};
    struct log_reader reader = {on_entry, &c, .announce = on_announced};
    int rv;

    run_init(&c.run, checksum(w->cluster_id, sizeof w->cluster_id, to));
    rv = log_read(w, compact_chain_to(w) + 1, to, &reader, info);
    if (rv == 0 || rv == RUN_FULL) {
        rv = write_run(w, &c.run, c.last, throttle, info);
    }
    if (rv == 0) {
        pthread_mutex_lock(&w->lock);
        w->counters.compact_read_bytes += c.run.added_bytes;
        w->counters.reading_bytes += c.run.added_bytes;
        pthread_mutex_unlock(&w->lock);
        compact_release(w);
    }
    run_close(&c.run);
    return rv;
}

/* ---- merging --------------------------------------------------------------*/

/* Return the most that a merge of the files from index `first` on can take. */
static uint64_t merge_bytes_max(const struct compaction *c, unsigned first)
{
    return compact_space_most(compact_plain_bytes(c, first),
                              first == 0 ? &c->live : NULL);
}

/* Return the space with which that merge is tried. Other programs can have
 * taken the space for it. Then a base, or the last two files of a full chain,
 * are the only way out, and only an attempt shows how well they compress. */
static uint64_t merge_bytes_min(const struct compaction *c, unsigned first)
{
    uint64_t bytes = snapshot_chain_bytes(&c->chain, first);

    if (first == 0 && c->live.unit > 0) {
        return number_min(bytes, live_bytes(&c->live) -
                                     LIVE_SPARE_UNITS * c->live.unit);
    }
    return first == 0 || first + 2 == c->chain.n_files
               ? bytes
               : merge_bytes_max(c, first);
}

static bool may_fit(struct wal_private *w, unsigned first)
{
    const struct compaction *c = &w->compaction;

    return (first > 0 || wal_now_ns(w) >= c->retry_ns) &&
           merge_bytes_min(c, first) <=
               find_space(w, merge_bytes_max(c, first));
}

/* Whether a base would free much, and the space that is left after the last
 * refused append is less than that. */
static bool is_crowded(struct wal_private *w)
{
    const struct compaction *c = &w->compaction;
    uint64_t gain =
        number_max(compact_plain_bytes(c, 1), c->live.dropped_bytes);

    pthread_mutex_lock(&w->lock);
    int64_t wanted = c->plan.wanted_bytes > 0 ? c->plan.wanted_bytes : 0;
    bool is = gain >= c->plain_bytes[0] / GAIN_PART &&
              (int64_t)gain >= c->plan.spare_bytes - wanted;
    pthread_mutex_unlock(&w->lock);
    return is;
}

/* As snapshot_merge_first, which cannot see how much a tombstone frees, that
 * the program is at rest, or the disk. A merge of deltas that are half as large
 * as the base takes the base along, or the next one would write them again. */
static unsigned merge_first(struct wal_private *w, bool has_more_steps)
{
    const struct compaction *c = &w->compaction;
    uint64_t deltas = snapshot_chain_bytes(&c->chain, 1);
    uint64_t base = c->chain.files[0].size;
    unsigned n = c->chain.n_files;

    if (n < 2) {
        return n;
    }
    unsigned first = snapshot_merge_first(&c->chain);
    bool pays =
        estimate_is_mostly_dead(&c->live, base + deltas,
                                c->chain.files[0].n_records,
                                compact_delta_records(&c->chain)) ||
        (first < n && snapshot_chain_bytes(&c->chain, first) >= base / 2) ||
        (c->is_resting && deltas >= REST_BYTES_MIN &&
         deltas >= base / REST_PART) ||
        (!has_more_steps && is_crowded(w));

    if (pays && may_fit(w, 0)) {
        return 0;
    }
    /* A full chain would stop the deletions too, so merge whatever fits. */
    while (first < n && (first == 0 || !may_fit(w, first))) {
        first = n >= UNMERGED_FILES_MAX && first + 2 < n ? first + 1 : n;
    }
    return first;
}

bool compact_merge_is_due(struct wal_private *w)
{
    return merge_first(w, false) < w->compaction.chain.n_files;
}

static bool is_damage(int rv)
{
    return rv == ERR_CORRUPT || rv == ERR_NOTFOUND || rv == ERR_IO;
}

/* The error may be that of the new file, or may not repeat. */
int compact_check_damage(struct wal_private *w, int rv, struct err_info *info)
{
    const struct snapshot_manifest *chain = &w->compaction.chain;
    struct err_info found;

    for (unsigned i = 0; is_damage(rv) && i < chain->n_files; i++) {
        int code = verify(w, "", &chain->files[i], &found);

        if (is_damage(code)) {
            found.code = code == ERR_IO ? ERR_IO : ERR_CORRUPT;
            wal_add_rescue(w->dir, &found);
            pthread_mutex_lock(&w->lock);
            commit_fail(w, &found);
            pthread_mutex_unlock(&w->lock);
            return commit_failure(w, info);
        }
    }
    return rv;
}

int compact_merge(struct wal_private *w, unsigned first,
                  struct throttle *throttle, struct err_info *info)
{
    struct compaction *c = &w->compaction;
    struct target m = {NULL, throttle, 2, first == 0};
    uint64_t most = merge_bytes_max(c, first);
    uint64_t from = c->chain.files[first].from;
    uint64_t started = wal_now_ns(w);
    int rv;

    (void)find_space(w, most);
    (void)compact_space_take(w, most, NULL);
    rv = compact_space_take(w, merge_bytes_min(c, first), info);
    rv = rv == 0 ? compact_begin(w, from, compact_chain_to(w), &m.writer, info)
                 : rv;
    if (rv != 0) {
        return rv;
    }
    info->message[0] = '\0';
    rv = merge_chain(w->snapshot_dir, &c->chain, first, on_record, &m, info);
    if (rv == 0) {
        rv = compact_finish(w, m.writer, throttle, info);
    } else {
        snapshot_writer_abort(m.writer);
        set_written(w, 0);
        rv = compact_check_damage(w, rv, info);
    }
    if (rv == ERR_NOSPACE && first == 0) {
        c->retry_ns = wal_now_ns(w) + RETRY_FACTOR * (wal_now_ns(w) - started);
    }
    return info->message[0] != '\0'
               ? rv
               : error_about(info, rv, "merge the files in", w->snapshot_dir);
}

/* Merge files if that is due. Until the chain reaches `to`, and while the log
 * is too long, one later merge is cheaper than several, unless files or dead
 * data pile up. A lack of disk space is an error only when the chain is full.
 */
static int merge_if_due(struct wal_private *w, uint64_t to,
                        struct throttle *throttle, struct err_info *info)
{
    const struct compaction *c = &w->compaction;
    uint64_t bytes = snapshot_chain_bytes(&c->chain, 0);
    unsigned first = merge_first(w, compact_chain_to(w) < to);

    pthread_mutex_lock(&w->lock);
    bool has_more = compact_chain_to(w) < to || pace_is_behind(w);
    pthread_mutex_unlock(&w->lock);
    bool waits = has_more && c->chain.n_files < UNMERGED_FILES_MAX &&
                 bytes < live_bytes(&c->live) * 2 &&
                 bytes < compact_space_free(w) / 4;
    int rv = first < c->chain.n_files && !waits
                 ? compact_merge(w, first, throttle, info)
                 : 0;

    if (c->chain.n_files < SNAPSHOT_FILES_MAX) {
        return rv == ERR_NOSPACE ? 0 : rv;
    }
    return rv != 0 ? rv
                   : error_about(info, ERR_NOSPACE, "merge the files in",
                                 w->snapshot_dir);
}

int compact_range(struct wal_private *w, uint64_t to, struct throttle *throttle,
                  struct err_info *info)
{
    int rv = 0;

    if (w->compaction.chain.n_files == SNAPSHOT_FILES_MAX ||
        compact_chain_to(w) == to || compact_space_is_in_use(w)) {
        rv = merge_if_due(w, to, throttle, info); /* it was interrupted */
    }
    while (rv == 0 && compact_chain_to(w) < to) {
        rv = step(w, to, throttle, info);
        rv = rv == 0 ? merge_if_due(w, to, throttle, info) : rv;
    }
    return rv;
}

/* ---- releasing log segments -----------------------------------------------*/

/* Return the last entry that the log may release. A full disk overrides the
 * options: then one segment at a time is released, or as many as a large entry
 * or the next base needs. */
static uint64_t release_point(struct wal_private *w, uint64_t covered)
{
    uint64_t seconds = wal_option_get(w, WAL_OPTION_RETAIN_SECONDS);
    uint64_t bytes = wal_option_get(w, WAL_OPTION_RETAIN_BYTES);
    uint64_t file = wal_option_get(w, WAL_OPTION_FILE_SIZE);
    uint64_t oldest = raftlog_release_point_to_free(w->log, 0);
    uint64_t lacking = compact_space_lacking(w);
    uint64_t through = covered;
    struct raftlog_stats log = wal_log_stats(w);

    if (bytes > 0) { /* rounded up to files, plus the active one */
        uint64_t old = raftlog_release_point_by_size(
            w->log, covered, (bytes + 2 * file - 1) / file * file);
        through = old < through ? old : through;
    }
    if (seconds > 0) {
        uint64_t old = raftlog_release_point_by_age(w->log, seconds * 1000);
        through = old < through ? old : through;
    }
    if ((log.no_space || lacking > 0 || compact_space_lacks_file(w)) &&
        oldest <= covered) {
        uint64_t needed = raftlog_release_point_to_free(w->log, lacking);
        through = number_max(through, number_min(needed, covered));
    }
    return through;
}

bool compact_has_dead_files(struct wal_private *w)
{
    uint64_t needed, files;

    pthread_mutex_lock(&w->lock);
    needed = raftlog_frame_bytes(w->log, w->estimate.covered_seq + 1);
    files = raftlog_usage(w->log).file_bytes;
    pthread_mutex_unlock(&w->lock);
    return files > needed + needed / REST_PART + IDLE_LOG_BYTES &&
           wal_option_get(w, WAL_OPTION_RETAIN_BYTES) == 0 &&
           wal_option_get(w, WAL_OPTION_RETAIN_SECONDS) == 0;
}

/* Appends of other threads delay these steps, so the wait has a limit. */
void compact_shrink(struct wal_private *w, uint64_t written_bytes)
{
    enum { STEPS_MAX = 200, STEP_MS = 10 };
    bool is_quiet;

    pthread_mutex_lock(&w->lock);
    is_quiet = raftlog_shrink(
        w->log, number_min(written_bytes, wal_log_stats(w).written_bytes));
    for (int i = 0; is_quiet && i < STEPS_MAX; i++) {
        raftlog_force_sync(w->log);
        raftlog_tick(w->log);
        if (!raftlog_is_shrinking(w->log)) {
            break;
        }
        commit_wait(w, STEP_MS);
    }
    pthread_mutex_unlock(&w->lock);
    compact_space_settle(w);
}

void compact_release(struct wal_private *w)
{
    pthread_mutex_lock(&w->lock);
    raftlog_release(w->log, release_point(w, compact_chain_to(w)));
    pthread_mutex_unlock(&w->lock);
}
