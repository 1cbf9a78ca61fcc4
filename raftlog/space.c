/* Creates, switches and releases the segments of a running log.
 *
 * Jobs access the files; at most one of each kind runs at a time:
 *
 *  prepare  creates a pool file. If the disk is full, it sets no_space, and
 *           raftlog_tick retries it.
 *  rotate   turns a pool file into the active segment. No frame is written
 *           during it, so all frames of earlier segments are durable: only the
 *           newest segment can have a torn tail.
 *  release  moves the oldest segments to the pool or deletes them, after a
 *           durable frame has named the oldest one that is needed. So recovery
 *           can distinguish released segments from missing ones.
 *
 * The budget (budget.h) gives the sizes, and shrink.c deletes surplus files. */
#include "raftlog/internal.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "util/number.h"

/* Space for Raft's own entries on a full disk: barriers and configurations are
 * written when clients are refused. */
enum { RESERVE_BYTES_MAX = 1024 * 1024, RESERVE_PART = 8 };
/* With this much space left, a new file is not expected to fail. */
enum { AMPLE_BYTES = 256 * 1024 * 1024 };
/* A sudden load may have to wait for all writes that zero a file. */
enum { FILL_PARTS_MAX = 128 };

static uint64_t later(const struct raftlog *log)
{
    return log->io.now_ms(log->io.ctx) + SPACE_RETRY_MS;
}

static bool waits_until(const struct raftlog *log, uint64_t at_ms)
{
    return log->io.now_ms(log->io.ctx) < at_ms;
}

/* status: why no segment could be created; 0: one could. */
static void set_no_space(struct raftlog *log, int status)
{
    bool value = status != 0;
    log->stats.no_files = status == ERR_FILES;
    if (log->no_space != value) {
        log->no_space = value;
        log->changed = true;
    }
}

/* Errors that do not mean that the disk has failed. */
static bool may_retry(int status)
{
    return status == ERR_NOSPACE || status == ERR_NOMEM ||
           status == ERR_AGAIN || status == ERR_FILES;
}

/* ---- the pool -------------------------------------------------------------*/

/* raftlog_open has allocated pool_capacity for the largest pool. */
void space_pool_add(struct raftlog *log, uint64_t id, uint64_t bytes)
{
    assert(log->n_pool < log->pool_capacity);
    log->pool[log->n_pool].id = id;
    log->pool[log->n_pool].bytes = bytes;
    log->n_pool++;
    log->stats.bytes_on_disk += bytes;
}

/* The smallest file that is large enough; n_pool: none. */
static size_t pool_find(const struct raftlog *log, uint64_t bytes)
{
    size_t best = log->n_pool;
    for (size_t i = 0; i < log->n_pool; i++) {
        if (log->pool[i].bytes >= bytes &&
            (best == log->n_pool ||
             log->pool[i].bytes < log->pool[best].bytes)) {
            best = i;
        }
    }
    return best;
}

uint64_t space_pool_bytes(const struct raftlog *log)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < log->n_pool; i++) {
        bytes += log->pool[i].bytes;
    }
    return bytes;
}

bool space_is_reusable(const struct raftlog *log, uint64_t bytes)
{
    return bytes >= log->options.segment_bytes_min &&
           bytes <= log->options.segment_bytes;
}

struct pool_file space_pool_take(struct raftlog *log, size_t i)
{
    struct pool_file file = log->pool[i];
    log->n_pool--;
    log->pool[i] = log->pool[log->n_pool];
    log->stats.bytes_on_disk -= file.bytes;
    return file;
}

/* ---- prepare --------------------------------------------------------------*/

struct prepare_job {
    struct job job;
    char *pool_dir;
    uint64_t id;
    uint64_t bytes;
    uint64_t part_bytes; /* see segment_fill */
    bool cancelled;      /* atomic */
    int status;
    struct err_info info;
};

static void prepare_run(struct job *job)
{
    struct prepare_job *p = (struct prepare_job *)job;
    p->status = __atomic_load_n(&p->cancelled, __ATOMIC_RELAXED)
                    ? ERR_STOPPED
                    : segment_fill(p->pool_dir, p->id, p->bytes, p->part_bytes,
                                   &p->cancelled, &p->info);
}

static void prepare_finish(struct job *job)
{
    struct prepare_job *p = (struct prepare_job *)job;
    struct raftlog *log = job->log;
    log->preparing = NULL;
    if (p->status == 0) {
        space_pool_add(log, p->id, p->bytes);
    }
    sizing_job_done(log, p->bytes);
    if (p->status == ERR_STOPPED) {
        return;
    }
    if (p->status == 0) {
        log->stats.zeroed_bytes += p->part_bytes > 0 ? p->bytes : 0;
        set_no_space(log, 0);
        log->changed = true;
        space_maintain(log);
    } else if (may_retry(p->status) ||
               /* Such an owner creates the folder again. */
               (p->status == ERR_NOTFOUND && log->io.has_copy != NULL)) {
        log->stats.n_refusals += p->status == ERR_NOSPACE;
        set_no_space(log, p->status);
        log->prepare_at_ms = later(log);
    } else {
        raftlog_internal_fail(log, &p->info);
    }
}

static void prepare_destroy(struct job *job)
{
    struct prepare_job *p = (struct prepare_job *)job;
    free(p->pool_dir);
    free(p);
}

/* The largest new file within the owner's limit. A log gets
 * two files in any case, or it could not release one. */
static uint64_t allowed_bytes(const struct raftlog *log)
{
    uint64_t left =
        number_excess(log->sizing.limit.bytes,
                      log->stats.bytes_on_disk + log->sizing.job_bytes);
    if (!log->sizing.has_owner_limit) {
        return UINT64_MAX;
    }
    if (log->n_segments + log->n_pool < 2) {
        left = number_max(left, log->options.segment_bytes_min);
    }
    return left / log->align * log->align;
}

/* The size of the writes that zero a file of `bytes`; 0: only reserve it. */
static uint64_t fill_part_bytes(const struct raftlog *log, uint64_t bytes)
{
    uint64_t part = number_max(log->budget.fill_bytes, bytes / FILL_PARTS_MAX);

    return sync_is_relaxed(log) ? 0
                                : number_max(part / log->align, 1) * log->align;
}

/* Create a file of `bytes`, or a smaller one of at least bytes_min. */
static void prepare_start(struct raftlog *log, uint64_t bytes_min,
                          uint64_t bytes)
{
    struct prepare_job *p;
    if (log->preparing || log->shrinking || log->stopped ||
        log->n_pool + 1 >= log->pool_capacity ||
        waits_until(log, log->prepare_at_ms)) {
        return;
    }
    bytes = number_min(bytes, allowed_bytes(log));
    if (bytes < bytes_min) {
        set_no_space(log, ERR_NOSPACE);
        shrink_pool(log, bytes_min);
        return;
    }
    p = calloc(1, sizeof *p);
    if (p == NULL || (p->pool_dir = strdup(log->pool_dir)) == NULL) {
        free(p);
        log->prepare_at_ms = later(log);
        return;
    }
    p->job.run = prepare_run;
    p->job.finish = prepare_finish;
    p->job.destroy = prepare_destroy;
    p->id = log->next_segment_id++;
    p->bytes = bytes;
    p->part_bytes = fill_part_bytes(log, bytes);
    log->preparing = p;
    sizing_job_started(log, bytes);
    job_start(log, &p->job);
}

void space_cancel_prepare(struct raftlog *log)
{
    if (log->preparing != NULL) {
        __atomic_store_n(&log->preparing->cancelled, true, __ATOMIC_RELAXED);
    }
}

/* Whether a further file would take the space of raftlog_leave_free. */
static bool must_leave_space(const struct raftlog *log)
{
    const struct sizing *z = &log->sizing;

    return z->left_free_bytes > 0 &&
           (log->n_segments + log->n_pool >= 2 || z->job_bytes > 0) &&
           log->stats.bytes_on_disk + z->job_bytes + log->budget.segment_bytes >
               z->limit.bytes;
}

void space_maintain(struct raftlog *log)
{
    size_t n_ready = 0;
    shrink_pool(log, 0);
    for (size_t i = 0; i < log->n_pool; i++) {
        n_ready += space_is_reusable(log, log->pool[i].bytes);
    }
    if (n_ready < log->options.n_prepared && must_leave_space(log)) {
        set_no_space(log, ERR_NOSPACE);
    } else if (n_ready < log->options.n_prepared && !log->closing) {
        prepare_start(log, log->options.segment_bytes_min,
                      log->budget.segment_bytes);
    } else if (n_ready > 0 && log->commit.unframed_bytes == 0) {
        /* A release can fill the pool before a prepare job reports its failure.
         * No further job would then find that the disk has space again. */
        set_no_space(log, 0);
    }
}

/* ---- rotate ---------------------------------------------------------------*/

struct rotate_job {
    struct job job;
    char *log_dir;
    char *pool_dir;
    struct pool_file file;
    uint64_t bytes_if_full; /* the size of that file on a full disk */
    struct segment_header header;
    struct segment *segment; /* becomes the active one */
    int status;
    struct err_info info;
};

static void rotate_run(struct job *job)
{
    struct rotate_job *r = (struct rotate_job *)job;
    r->segment->bytes = r->header.file_bytes =
        shrink_if_disk_is_full(r->pool_dir, r->file, r->bytes_if_full);
    r->status = r->segment->bytes == 0
                    ? ERR_NOTFOUND
                    : segment_activate(r->log_dir, r->pool_dir, r->file.id,
                                       &r->header, &r->segment->file, &r->info);
}

static void rotate_finish(struct job *job)
{
    struct rotate_job *r = (struct rotate_job *)job;
    struct raftlog *log = job->log;
    log->rotating = false;
    if (r->status == 0) {
        log->active->next = r->segment;
        log->active = r->segment;
        log->n_segments++;
        log->stats.bytes_on_disk += r->segment->bytes;
        r->segment = NULL;
        log->changed = true;
        sizing_job_done(log, r->file.bytes);
        if (log->stats.no_files) {
            set_no_space(log, 0);
        }
        space_update_oldest(log);
        /* After a cut, the owner must first set a new limit. */
        if (log->active->bytes == r->file.bytes) {
            space_maintain(log);
        }
    } else if (r->status == ERR_NOTFOUND) { /* take another file */
        sizing_job_done(log, r->file.bytes);
        space_maintain(log);
    } else if (may_retry(r->status)) {
        space_pool_add(log, r->file.id, r->segment->bytes);
        sizing_job_done(log, r->file.bytes);
        set_no_space(log, r->status);
        log->rotate_at_ms = later(log);
    } else {
        raftlog_internal_fail(log, &r->info);
    }
}

static void rotate_destroy(struct job *job)
{
    struct rotate_job *r = (struct rotate_job *)job;
    if (r->segment != NULL) {
        raftlog_internal_segment_unref(r->segment);
    }
    free(r->log_dir);
    free(r->pool_dir);
    free(r);
}

static struct rotate_job *rotate_new(const struct raftlog *log)
{
    struct rotate_job *r = calloc(1, sizeof *r);
    if (r == NULL) {
        return NULL;
    }
    r->job.run = rotate_run;
    r->job.finish = rotate_finish;
    r->job.destroy = rotate_destroy;
    r->log_dir = strdup(log->log_dir);
    r->pool_dir = strdup(log->pool_dir);
    r->segment = calloc(1, sizeof *r->segment);
    if (r->log_dir == NULL || r->pool_dir == NULL || r->segment == NULL) {
        free(r->segment);
        r->segment = NULL;
        rotate_destroy(&r->job);
        return NULL;
    }
    r->segment->refs = 1;
    return r;
}

/* The header describes the next frame as expected now. A truncation or reset
 * can still change its first index; then the one in the frame is right, not
 * those in the header and in the name. */
static void rotate_describe(const struct raftlog *log, struct rotate_job *r,
                            uint64_t id)
{
    struct segment_header *h = &r->header;
    memcpy(h->cluster_id, log->options.cluster_id, sizeof h->cluster_id);
    h->node_id = log->options.node_id;
    h->segment_id = id;
    h->previous_id = log->active->id;
    h->first_index = log->commit.unframed_first;
    h->previous_term =
        log_index_term(&log->index, log->commit.unframed_first - 1);
    h->first_sequence = log->commit.next_sequence;
    h->previous_checksum = log->commit.chain;
    h->block_bytes = (uint32_t)log->align;
    h->begun_ms = raftlog_internal_clock_ms(log);
    r->segment->begun_ms = (int64_t)log->io.now_ms(log->io.ctx);
    h->may_compress = log->options.compresses;
    r->segment->may_compress = h->may_compress;
    r->segment->id = id;
    r->segment->first_index = h->first_index;
    r->segment->first_sequence = h->first_sequence;
    r->segment->end = h->block_bytes;
    segment_name(r->segment->name, h->first_index, id);
}

/* The size of a new file for a segment of at least `need` bytes. */
static uint64_t file_bytes_for(const struct raftlog *log, uint64_t need)
{
    uint64_t bytes = log->budget.segment_bytes;
    if (log->closing) { /* only for the pending entries */
        uint64_t pending = need + 2 * log->commit.unframed_bytes;
        pending = (pending + log->align - 1) / log->align * log->align;
        bytes = pending < bytes ? pending : bytes;
    }
    return need > bytes ? need : bytes;
}

/* Another program may have filled the disk since the owner set its limit. The
 * last free file is then the only space for a snapshot, without which no
 * segment is released. So the log takes only half of that file, unless it has
 * promised the space. */
static uint64_t bytes_if_full(const struct raftlog *log, uint64_t bytes,
                              uint64_t need)
{
    uint64_t half = bytes / 2 / log->align * log->align;

    return log->n_pool == 0 && log->sizing.has_owner_limit &&
                   !log->sizing.limit.keeps_files && !log->no_space &&
                   half >= log->options.segment_bytes_min &&
                   half >= need + 2 * log->commit.unframed_bytes
               ? half
               : bytes;
}

bool space_has_spare(const struct raftlog *log)
{
    uint64_t need = 2 * log->commit.unframed_bytes +
                    (2 + SPACE_RESERVED_BLOCKS) * log->align;
    return !log->no_space && !waits_until(log, log->rotate_at_ms) &&
           pool_find(log, need) < log->n_pool;
}

void space_rotate(struct raftlog *log, uint64_t frame_bytes)
{
    uint64_t need = frame_bytes + (1 + SPACE_RESERVED_BLOCKS) * log->align;
    size_t i = pool_find(log, need);
    struct rotate_job *r;
    assert(!log->commit.frame.active);
    if (log->rotating || log->stopped || waits_until(log, log->rotate_at_ms)) {
        return;
    }
    if (i == log->n_pool) {
        prepare_start(log, need, file_bytes_for(log, need));
        return;
    }
    r = rotate_new(log);
    if (r == NULL) {
        log->rotate_at_ms = later(log);
        return;
    }
    r->file = space_pool_take(log, i);
    r->bytes_if_full = bytes_if_full(log, r->file.bytes, need);
    rotate_describe(log, r, log->next_segment_id++);
    log->rotating = true;
    sizing_job_started(log, r->file.bytes);
    job_start(log, &r->job);
}

/* ---- files on request -----------------------------------------------------*/

/* The space for one entry, after frames without entries that can precede it. */
static uint64_t entry_space(const struct raftlog *log, size_t entry_bytes)
{
    return frame_size(entry_bytes + RAFTLOG_ENTRY_OVERHEAD, log->align) +
           4 * log->align;
}

static uint64_t entry_file_bytes(const struct raftlog *log, size_t entry_bytes)
{
    return entry_space(log, entry_bytes) +
           (1 + SPACE_RESERVED_BLOCKS) * log->align;
}

bool raftlog_has_file(const struct raftlog *log, size_t entry_bytes)
{
    return raftlog_pending_bytes(log) == 0 && !log->rotating &&
           (space_left(log) >= entry_space(log, entry_bytes) ||
            pool_find(log, entry_file_bytes(log, entry_bytes)) < log->n_pool);
}

void raftlog_request_file(struct raftlog *log, size_t entry_bytes)
{
    uint64_t need = entry_bytes > 0 ? entry_file_bytes(log, entry_bytes) : 0;

    log->requested_bytes = need;
    if (need > 0) {
        log->prepare_at_ms = 0;
        prepare_start(log, need, file_bytes_for(log, need));
    }
}

void raftlog_retry_file(struct raftlog *log)
{
    log->prepare_at_ms = 0;
    sizing_job_done(log, 0); /* measures the disk */
    space_maintain(log);
}

/* ---- release --------------------------------------------------------------*/

struct release_job {
    struct job job;
    char *log_dir;
    char *pool_dir;
    struct segment *segments; /* oldest first, removed from the log's list */
    unsigned n_keep;          /* limit of files to move to the pool */
    uint64_t bytes;           /* of all of them */
    uint64_t keep_bytes_min;  /* files of other sizes are deleted */
    uint64_t keep_bytes_max;
    struct pool_file *kept;
    unsigned n_kept;
    int status;
    struct err_info info;
};

static void release_run(struct job *job)
{
    struct release_job *r = (struct release_job *)job;
    for (struct segment *s = r->segments; s != NULL && r->status == 0;
         s = s->next) {
        bool keep = r->n_kept < r->n_keep && s->bytes >= r->keep_bytes_min &&
                    s->bytes <= r->keep_bytes_max && !s->is_damaged;
        file_close(s->file);
        s->file = NULL;
        r->status = segment_recycle(r->log_dir, r->pool_dir, s->name, s->id,
                                    &keep, &r->info);
        if (r->status == 0 && keep) {
            r->kept[r->n_kept].id = s->id;
            r->kept[r->n_kept].bytes = s->bytes;
            r->n_kept++;
        }
    }
}

static void release_finish(struct job *job)
{
    struct release_job *r = (struct release_job *)job;
    struct raftlog *log = job->log;
    log->releasing = false;
    damage_released(log, r->segments);
    for (unsigned i = 0; i < r->n_kept; i++) {
        space_pool_add(log, r->kept[i].id, r->kept[i].bytes);
    }
    sizing_job_done(log, r->bytes);
    if (r->status != 0) {
        raftlog_internal_fail(log, &r->info);
        return;
    }
    log->prepare_at_ms = 0; /* there is space again */
    if (r->n_kept > 0) {
        set_no_space(log, 0);
    }
    log->changed = true;
    space_maintain(log);
    space_release(log);
}

static void release_destroy(struct job *job)
{
    struct release_job *r = (struct release_job *)job;
    while (r->segments != NULL) {
        struct segment *s = r->segments;
        r->segments = s->next;
        raftlog_internal_segment_unref(s);
    }
    free(r->kept);
    free(r->log_dir);
    free(r->pool_dir);
    free(r);
}

void space_update_oldest(struct raftlog *log)
{
    const struct segment *s = log->segments;
    while (s != log->active && s->max_index <= log->index.base) {
        s = s->next;
    }
    if (s->id > log->oldest_wanted) {
        log->oldest_wanted = s->id;
    }
}

/* The number of oldest segments that a durable frame has released and that are
 * not being read. */
static unsigned releasable(const struct raftlog *log)
{
    unsigned n = 0;
    for (const struct segment *s = log->segments;
         s != log->active && s->id < log->sync.durable.oldest && s->refs == 1;
         s = s->next) {
        n++;
    }
    return n;
}

/* How many more files fit the pool. The other jobs may add one each. */
static unsigned pool_places(const struct raftlog *log)
{
    return (unsigned)number_excess(log->pool_capacity, log->n_pool + 4);
}

void space_release(struct raftlog *log)
{
    unsigned n = releasable(log);
    struct release_job *r;
    struct segment **at;
    if (n == 0 || log->releasing || log->stopped || log->closing) {
        return;
    }
    r = calloc(1, sizeof *r);
    if (r == NULL) {
        return; /* raftlog_tick retries it */
    }
    r->job.run = release_run;
    r->job.finish = release_finish;
    r->job.destroy = release_destroy;
    r->log_dir = strdup(log->log_dir);
    r->pool_dir = strdup(log->pool_dir);
    r->kept = calloc(n, sizeof *r->kept);
    r->n_keep = pool_places(log);
    r->keep_bytes_min = log->options.segment_bytes_min;
    r->keep_bytes_max = log->options.segment_bytes;
    if (r->log_dir == NULL || r->pool_dir == NULL || r->kept == NULL) {
        release_destroy(&r->job);
        return;
    }
    at = &r->segments;
    for (unsigned i = 0; i < n; i++) {
        struct segment *s = log->segments;
        log->segments = s->next;
        s->next = NULL;
        *at = s;
        at = &s->next;
        log->stats.bytes_on_disk -= s->bytes;
        r->bytes += s->bytes;
    }
    log->n_segments -= n;
    log->releasing = true;
    sizing_job_started(log, r->bytes);
    job_start(log, &r->job);
}

/* ---- space
 * -----------------------------------------------------------------*/

uint64_t space_left(const struct raftlog *log)
{
    const struct segment *s = log->active;
    uint64_t reserved = SPACE_RESERVED_BLOCKS * log->align;
    return s->end + reserved >= s->bytes ? 0 : s->bytes - s->end - reserved;
}

/* What still fits into the existing files, without the reserve. */
static uint64_t space_in_files(const struct raftlog *log)
{
    uint64_t reserve = log->active->bytes / RESERVE_PART;
    uint64_t space = space_left(log);
    uint64_t need = log->commit.unframed_bytes + 4 * log->align;
    if (reserve > RESERVE_BYTES_MAX) {
        reserve = RESERVE_BYTES_MAX;
    }
    for (size_t i = 0; i < log->n_pool; i++) {
        space += log->pool[i].bytes - (1 + SPACE_RESERVED_BLOCKS) * log->align;
    }
    return need + reserve <= space ? space - need - reserve : 0;
}

uint64_t raftlog_space(const struct raftlog *log)
{
    return log->no_space ? space_in_files(log) : UINT64_MAX;
}

bool raftlog_awaits_file(const struct raftlog *log, uint64_t bytes)
{
    /* A file that has just failed outranks the measured space. */
    bool may_fail =
        waits_until(log, log->prepare_at_ms) ||
        (log->preparing != NULL && allowed_bytes(log) < AMPLE_BYTES);

    return may_fail && !log->rotating && space_in_files(log) < bytes;
}

bool raftlog_exceeds_disk(const struct raftlog *log, size_t bytes)
{
    const struct budget *b = &log->budget;
    /* The active segment and a prepared file stay. */
    return bytes > b->segment_bytes / 2 && bytes > space_left(log) &&
           pool_find(log, bytes + 8 * log->align) == log->n_pool &&
           bytes + log->commit.unframed_bytes + log->active->bytes +
                   b->file_bytes_max >
               log->sizing.limit.bytes;
}

/* Unless the disk is full, the limit protects memory: entries are in the cache
 * until they are written. */
bool space_suffices(const struct raftlog *log, size_t bytes)
{
    if (log->stopped) {
        return false;
    }
    if (!log->no_space) {
        return log->commit.unframed_bytes == 0 ||
               log->commit.unframed_bytes + bytes <= log->options.segment_bytes;
    }
    return raftlog_space(log) >= (bytes > 0 ? bytes : 1);
}
