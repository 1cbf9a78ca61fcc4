/* Open, close, and changes of the log in memory; commit_queue.c writes them. */
#include "raftlog/raftlog.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "util/block.h"
#include "raftlog/internal.h"
#include "raftlog/recover.h"

enum {
    SEGMENT_BYTES_DEFAULT = 64 * 1024 * 1024,
    SEGMENT_BLOCKS_MIN = 16,
    CACHE_BYTES_DEFAULT = 64 * 1024 * 1024,
    EVICT_KEEP_BYTES = 1024 * 1024,
    EVICT_ENTRIES_MAX = 8192,
    RELEASE_BYTES = 1024 * 1024,
    BATCH_BYTES_DEFAULT = 1024 * 1024,
    PREPARED_DEFAULT = 1,
    POOLED_DEFAULT = 4,
    FILES_MAX = 1024,
    CYCLE_FILES_MAX = 128, /* in the pool, beyond those of the options */
    CLOSE_POLL_MS = 100,
    DATA_DIR_MAX = FILE_PATH_MAX - 2 * SEGMENT_NAME_MAX - 16
};
static const uint64_t segment_bytes_max = (uint64_t)1 << 32;

/* ---- helpers of the other files -------------------------------------------*/

void raftlog_internal_fail(struct raftlog *log, const struct err_info *info)
{
    if (!log->stopped) {
        sync_note_failure(log);
        log->stopped = true;
        log->io.fatal(log->io.ctx, info);
    }
}

void raftlog_internal_progress(struct raftlog *log)
{
    if (log->changed && !log->stopped && !log->closing) {
        log->changed = false;
        log->io.progress(log->io.ctx);
    }
}

void raftlog_internal_segment_unref(struct segment *segment)
{
    assert(segment->refs > 0);
    segment->refs--;
    if (segment->refs == 0) {
        file_close(segment->file);
        free(segment);
    }
}

/* ---- open -----------------------------------------------------------------*/

static int check_options(struct raftlog_options *o, size_t align,
                         struct err_info *info)
{
    o->segment_bytes =
        o->segment_bytes ? o->segment_bytes : SEGMENT_BYTES_DEFAULT;
    o->cache_bytes = o->cache_bytes ? o->cache_bytes : CACHE_BYTES_DEFAULT;
    o->batch_bytes_max =
        o->batch_bytes_max ? o->batch_bytes_max : BATCH_BYTES_DEFAULT;
    o->n_prepared = o->n_prepared ? o->n_prepared : PREPARED_DEFAULT;
    o->n_pooled_max = o->n_pooled_max ? o->n_pooled_max : POOLED_DEFAULT;
    sync_fill_defaults(&o->sync);
    o->segment_bytes = (o->segment_bytes + align - 1) / align * align;
    o->segment_bytes_min = (o->segment_bytes_min + align - 1) / align * align;
    if (o->segment_bytes_min > 0 &&
        o->segment_bytes_min < SEGMENT_BLOCKS_MIN * align) {
        o->segment_bytes_min = SEGMENT_BLOCKS_MIN * align;
    }
    if (o->segment_bytes_min == 0 || o->segment_bytes_min > o->segment_bytes) {
        o->segment_bytes_min = o->segment_bytes;
    }
    if (o->segment_bytes_min < SEGMENT_BLOCKS_MIN * align ||
        o->segment_bytes > segment_bytes_max) {
        return err_set(info, ERR_INVALID,
                       "segment size must be from %zu to %" PRIu64 " bytes",
                       SEGMENT_BLOCKS_MIN * align, segment_bytes_max);
    }
    if (o->batch_bytes_max > RAFTLOG_ENTRY_BYTES_MAX) {
        return err_set(info, ERR_INVALID,
                       "a batch cannot be larger than %d bytes",
                       RAFTLOG_ENTRY_BYTES_MAX);
    }
    if (o->n_prepared > FILES_MAX || o->n_pooled_max > FILES_MAX) {
        return err_set(info, ERR_INVALID,
                       "at most %d segments can be prepared or pooled",
                       FILES_MAX);
    }
    return 0;
}

static int prepare(struct raftlog *log, const char *data_dir,
                   struct err_info *info)
{
    size_t align = 0;
    int rv;
    if (strlen(data_dir) > DATA_DIR_MAX) {
        return err_set(info, ERR_INVALID,
                       "the path of the data directory is too long");
    }
    rv = file_direct_alignment(data_dir, &align);
    if (rv != 0) {
        return err_set(info, rv, "cannot use %s: %s", data_dir, err_text(rv));
    }
    /* Smaller blocks would share a physical sector with a durable frame. */
    log->align = align > RECORD_BLOCK_MIN ? align : RECORD_BLOCK_MIN;
    rv = check_options(&log->options, log->align, info);
    if (rv != 0) {
        return rv;
    }
    log->data_dir = strdup(data_dir);
    log->log_dir = file_path_new(data_dir, "log");
    log->pool_dir = file_path_new(data_dir, "log/pool");
    log->pool_capacity = (size_t)log->options.n_pooled_max +
                         log->options.n_prepared + CYCLE_FILES_MAX;
    log->pool = calloc(log->pool_capacity, sizeof *log->pool);
    log->hard.block = file_buffer_new(log->align);
    if (log->data_dir == NULL || log->log_dir == NULL ||
        log->pool_dir == NULL || log->pool == NULL || log->hard.block == NULL ||
        log_index_init(&log->index, 0, 0) != 0) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    cache_init(&log->cache, 1);
    return 0;
}

static int queue_open(struct raftlog *log, struct err_info *info)
{
    int rv = file_queue_new(&log->queue);
    return rv == 0 ? 0
                   : err_set(info, rv, "cannot start the writer thread: %s",
                             err_text(rv));
}

static void log_free(struct raftlog *log)
{
    file_queue_free(log->queue); /* completes writes, which use the rest */
    for (unsigned i = 0; i < HARDSTATE_SLOTS; i++) {
        file_close(log->hard.files[i]);
    }
    while (log->segments != NULL) {
        struct segment *s = log->segments;
        log->segments = s->next;
        raftlog_internal_segment_unref(s);
    }
    file_buffer_free(log->hard.block, log->align);
    file_buffer_free(log->commit.buffer, log->commit.buffer_bytes);
    precompressed_clear(log);
    cache_close(&log->cache);
    log_index_close(&log->index);
    free(log->pool);
    free(log->data_dir);
    free(log->log_dir);
    free(log->pool_dir);
    free(log);
}

int raftlog_open(const char *data_dir, const struct raftlog_options *options,
                 const struct raftlog_io *io, struct raftlog **out,
                 struct raftlog_report *report, struct err_info *info)
{
    struct raftlog_report unused;
    struct raftlog *log = calloc(1, sizeof *log);
    int rv;
    if (log == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    log->options = *options;
    log->io = *io;
    rv = prepare(log, data_dir, info);
    report = report == NULL ? &unused : report;
    rv = rv == 0 ? recover_run(log, report, info) : rv;
    rv = rv == 0 ? queue_open(log, info) : rv;
    if (rv != 0) {
        log_free(log);
        return rv;
    }
    sizing_start(log, report->created);
    if (!options->awaits_limit) {
        space_maintain(log);
    }
    commit_pump(log); /* writes a changed boot mark (sync.c) */
    *out = log;
    return 0;
}

/* ---- close ----------------------------------------------------------------*/

/* Complete all writes, and the jobs that they depend on. */
static void drain(struct raftlog *log)
{
    for (;;) {
        job_settle_all(log);
        commit_pump(log);
        if (commit_busy(log)) {
            (void)file_queue_wait(log->queue, CLOSE_POLL_MS);
            commit_reap(log);
        } else if (log->jobs == NULL) {
            return;
        }
    }
}

void raftlog_close(struct raftlog *log)
{
    if (log == NULL) {
        return;
    }
    log->closing = true;
    space_cancel_prepare(log);
    drain(log);
    sync_clear_mark(log);
    drain(log);
    commit_mark_clean(log);
    drain(log);
    if (log->commit.clean || watermark_next(log) > log->watermark.durable) {
        commit_mirror(log);
        drain(log);
    }
    job_settle_all(log);
    log_free(log);
}

void raftlog_abandon(struct raftlog *log)
{
    if (log == NULL) {
        return;
    }
    log->stopped = true;
    job_abandon_all(log);
    log_free(log);
}

/* ---- changes --------------------------------------------------------------*/

static int check_entries(const struct raftlog *log, uint64_t first,
                         const struct raftlog_entry *entries, size_t n,
                         size_t *n_runs)
{
    uint64_t term = log_index_term(&log->index, first - 1);
    *n_runs = 0;
    for (size_t i = 0; i < n; i++) {
        if (entries[i].size > RAFTLOG_ENTRY_BYTES_MAX) {
            return ERR_TOOBIG;
        }
        *n_runs += entries[i].term != term;
        term = entries[i].term;
    }
    return 0;
}

static void truncate_from(struct raftlog *log, uint64_t from)
{
    commit_truncate(log, from);
    log_index_truncate(&log->index, from);
    cache_truncate(&log->cache, from);
    if (log->cache.n == 0) {
        cache_clear(&log->cache, from);
    }
    log->epoch++;
    log->stats.n_truncations++;
}

int raftlog_append(struct raftlog *log, uint64_t first,
                   const struct raftlog_entry *entries, size_t n)
{
    size_t n_runs;
    int rv;
    assert(n > 0);
    if (log->stopped || log->closing) {
        return ERR_STOPPED;
    }
    if (first > log->index.last + 1 || first <= log->index.base) {
        return ERR_GAP;
    }
    rv = check_entries(log, first, entries, n, &n_runs);
    if (rv == 0) {
        rv = cache_reserve(&log->cache, n);
    }
    if (rv == 0) {
        rv = log_index_reserve(&log->index, n_runs, 0);
    }
    if (rv != 0) {
        return rv;
    }
    if (first <= log->index.last) {
        truncate_from(log, first);
    }
    for (size_t i = 0; i < n; i++) {
        cache_push(&log->cache, &entries[i]);
        log_index_push(&log->index, entries[i].term);
    }
    log->stats.n_appends += n;
    commit_appended(log, first);
    return 0;
}

int raftlog_set_hard_state(struct raftlog *log, uint64_t term,
                           uint64_t voted_for)
{
    struct hardstate *h = &log->hard.wanted;
    if (log->stopped || log->closing) {
        return ERR_STOPPED;
    }
    if (h->term != term || h->voted_for != voted_for) {
        h->term = term;
        h->voted_for = voted_for;
        h->sequence++;
    }
    commit_pump(log);
    return 0;
}

bool raftlog_hard_state_durable(const struct raftlog *log)
{
    return log->hard.wanted.sequence == log->hard.durable_sequence;
}

void raftlog_set_compression_limit(struct raftlog *log, uint32_t bytes)
{
    assert(bytes <= FRAME_RAW_BYTES_MAX);
    log->options.compressed_bytes_max = bytes;
}

void raftlog_set_compression(struct raftlog *log, bool compresses)
{
    log->options.compresses = compresses;
}

/* In portions: freeing a full cache of small entries takes 20 ms. */
static void evict_released(struct raftlog *log)
{
    uint64_t bytes = log->cache.bytes;
    cache_evict(&log->cache, bytes > RELEASE_BYTES ? bytes - RELEASE_BYTES : 0,
                log->index.base);
}

void raftlog_release(struct raftlog *log, uint64_t through)
{
    if (through > log->sync.durable.last) {
        through = log->sync.durable.last;
    }
    if (through <= log->index.base || log->stopped) {
        return;
    }
    log_index_trim(&log->index, through);
    evict_released(log);
    space_update_oldest(log);
}

int raftlog_reset(struct raftlog *log, uint64_t index, uint64_t term)
{
    if (log->stopped || log->closing) {
        return ERR_STOPPED;
    }
    log_index_reset(&log->index, index, term);
    cache_clear(&log->cache, index + 1);
    commit_reset(log, index);
    log->epoch++;
    log->stats.n_truncations++;
    log->changed = true;
    commit_pump(log);
    return 0;
}

/* ---- events ---------------------------------------------------------------*/

void raftlog_evict(struct raftlog *log, uint64_t through)
{
    uint64_t last = log->cache.first + EVICT_ENTRIES_MAX - 1;
    if (last > raftlog_persisted_index(log)) {
        last = raftlog_persisted_index(log);
    }
    cache_evict(&log->cache, EVICT_KEEP_BYTES, through < last ? through : last);
}

void raftlog_poll(struct raftlog *log)
{
    if (log->stopped) {
        return;
    }
    commit_reap(log);
    commit_pump(log);
    raftlog_internal_progress(log);
}

int raftlog_fd(const struct raftlog *log)
{
    return file_queue_fd(log->queue);
}

void raftlog_tick(struct raftlog *log)
{
    if (log->stopped) {
        return;
    }
    sizing_tick(log);
    commit_pump(log);
    commit_tick(log);
    if (watermark_is_due(log) || !log->hard.mirrored) {
        commit_mirror(log);
    }
    evict_released(log);
    space_release(log);
    space_maintain(log);
    scrub_continue(log);
}

/* ---- queries --------------------------------------------------------------*/

uint64_t raftlog_first_index(const struct raftlog *log)
{
    return log->index.base + 1;
}

uint64_t raftlog_last_index(const struct raftlog *log)
{
    return log->index.last;
}

uint64_t raftlog_durable_index(const struct raftlog *log)
{
    return log->sync.durable.last;
}

uint64_t raftlog_term(const struct raftlog *log, uint64_t index)
{
    return log_index_term(&log->index, index);
}

int raftlog_get(struct raftlog *log, uint64_t index, struct raftlog_entry *out)
{
    const struct raftlog_entry *e;
    if (index <= log->index.base || index > log->index.last) {
        return ERR_NOTFOUND;
    }
    e = cache_get(&log->cache, index);
    if (e == NULL) {
        return ERR_AGAIN;
    }
    *out = *e;
    return 0;
}

uint64_t raftlog_plain_bytes(const struct raftlog *log, uint64_t first)
{
    uint64_t bytes = raftlog_frame_bytes(log, first);
    if (bytes == 0) {
        return 0;
    }
    return bytes + log->index.saved_bytes -
           log_index_frame(&log->index, first)->saved_before;
}

bool raftlog_has_space(const struct raftlog *log, size_t bytes)
{
    return space_suffices(log, bytes);
}

const struct raftlog_latency *raftlog_latency(const struct raftlog *log)
{
    return &log->latency;
}

void raftlog_reset_latency(struct raftlog *log)
{
    memset(&log->latency, 0, sizeof log->latency);
    log->stats.write_us_max = 0;
    log->stats.sync_us_max = 0;
}

void raftlog_get_stats(const struct raftlog *log, struct raftlog_stats *out)
{
    const struct frame_write *w = &log->commit.frame;
    *out = log->stats;
    out->n_segments = log->n_segments;
    out->n_pooled = log->n_pool;
    out->pending_bytes = raftlog_pending_bytes(log);
    out->cache_bytes = log->cache.bytes;
    out->unsynced_bytes = log->sync.n_bytes;
    out->unsynced_entries = log->sync.n_entries;
    out->sync = log->options.sync;
    out->sync_policy = raftlog_sync_name(log->options.sync.policy);
    if (w->active || sync_holds(log)) {
        uint64_t age = log->io.now_ms(log->io.ctx) -
                       (w->active ? w->started_ms : log->sync.since_ms);
        out->oldest_write_ms =
            age > 0 && file_queue_is_busy(log->queue) ? age : 1;
    }
    out->no_space = log->no_space;
}
