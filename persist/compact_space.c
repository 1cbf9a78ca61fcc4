/* Keeps disk space for the compaction, which frees space.
 *
 * Only a new base drops dead data, and it is written next to the old chain. So
 * an append that sets a key must leave the space for a base, counted as if the
 * log had become deltas. All files count with their plain size, because a merge
 * sorts the records and may not compress as its inputs did. A deletion is never
 * refused for that: it makes the base smaller. The files of the log and the
 * program's snapshot leave the same space.
 *
 * Another program can take that space. dir/reserve is a file of zeroes that is
 * emptied then. While it is empty, also in a later process, the log leaves its
 * size free and reuses two small files. A small disk gets no reserve, and its
 * log behaves the same, unless it retains files or cannot be compacted.
 *
 * A quota that the free space does not show empties the reserve, once a file
 * has been refused. The log then has only its two files, until a reserve can be
 * created again.
 *
 * The reserve has twice the size of chain and log, for a delta and a merge, but
 * at most the memory of a run or the size of a segment. */
#include "persist/compact.h"

#include <inttypes.h>
#include <stdio.h>

#include "util/number.h"

enum {
    MARGIN_BYTES = 256 * 1024,
    /* Even with tiny segments, the reserve must hold the margin and a run. */
    USEFUL_BYTES = 4 * MARGIN_BYTES,
    /* On a full disk, even an idle log still accepts up to 4 MiB of data. */
    RESERVE_BYTES_MIN = 8 * 1024 * 1024,
    LARGE_SPARE_BYTES = 1024 * 1024, /* free after the file of an entry */
    PROBE_PAUSE_S_MAX = 64,
    CREDIT_BYTES_MAX = 1024 * 1024, /* appended between two measurements */
    RECORD_BYTES = 12, /* more for an operation in a delta than in the log */
    LOAN_PART = 24, /* of the space for a base; an eighth of that is a margin */
    STEP_PART = 8,  /* of the disk; no segment of the log is larger */
    PLENTY = 4 /* the reserve grows by at most this part of the free space */
};

static void reserve_path(const struct wal_private *w,
                         char out[WAL_PATH_MAX + 32])
{
    (void)snprintf(out, WAL_PATH_MAX + 32, "%s/reserve", w->dir);
}

static uint64_t bytes_max(const struct wal_private *w)
{
    return number_min(
        w->compaction.limits.memory_bytes,
        number_max(wal_option_get(w, WAL_OPTION_FILE_SIZE), USEFUL_BYTES));
}

/* Return the size that the reserve should have. The caller holds `lock`. */
static uint64_t wanted_bytes(const struct wal_private *w)
{
    const struct compaction *c = &w->compaction;
    uint64_t max = bytes_max(w);
    uint64_t bytes = RESERVE_BYTES_MIN;
    struct raftlog_stats log = wal_log_stats(w);
    uint64_t data;

    data = snapshot_chain_bytes(&c->chain, 0) + log.pending_bytes +
           raftlog_plain_bytes(w->log, compact_chain_to(w) + 1);
    while (bytes < max && bytes < 2 * (data + MARGIN_BYTES)) {
        bytes *= 2;
    }
    /* A busy log fills its files again. If the reserve shrank before they do,
     * it would be rewritten after each compaction. */
    if (c->reserve_bytes > bytes &&
        c->reserve_bytes < bytes + 2 * log.bytes_on_disk) {
        bytes = c->reserve_bytes;
    }
    return number_min(bytes, max);
}

static uint64_t free_bytes(const struct wal_private *w)
{
    uint64_t bytes = 0;

    return file_free_bytes(w->dir, &bytes) == 0
               ? number_min(bytes, BUDGET_UNKNOWN_BYTES)
               : BUDGET_UNKNOWN_BYTES;
}

static enum space_state state_of(const struct wal_private *w)
{
    return __atomic_load_n(&w->compaction.space, __ATOMIC_RELAXED);
}

bool compact_space_is_in_use(const struct wal_private *w)
{
    return state_of(w) != SPACE_NORMAL;
}

/* ---- the space for a base -------------------------------------------------*/

uint64_t compact_space_most(uint64_t plain_bytes, const struct live *live)
{
    uint64_t bytes = plain_bytes + plain_bytes / 8;

    return live != NULL && live->unit > 0
               ? number_min(bytes, live_bytes(live) * 4 / 3)
               : bytes;
}

/* Whether the log leaves the size of a reserve free. */
static bool replaces_reserve(const struct wal_private *w)
{
    if (state_of(w) != SPACE_SMALL_DISK) {
        return compact_space_is_in_use(w);
    }
    return wal_option_get(w, WAL_OPTION_RETAIN_BYTES) == 0 &&
           wal_option_get(w, WAL_OPTION_RETAIN_SECONDS) == 0 &&
           (!w->compaction.plan.is_lent || compact_can_run(w));
}

void compact_space_plan(struct wal_private *w)
{
    const struct estimate *e = &w->estimate;
    const struct live *live = e->lacks_entries ? NULL : &e->live;
    struct space_plan *p = &w->compaction.plan;

    if (w->compaction.stop) {
        return;
    }
    struct raftlog_usage log = raftlog_usage(w->log);
    uint64_t written = __atomic_load_n(&p->written_bytes, __ATOMIC_RELAXED);
    uint64_t own = log.file_bytes + w->counters.chain_bytes + written;
    uint64_t n_records = raftlog_last_index(w->log) - e->covered_seq +
                         e->n_older_extra + e->n_recent_extra;
    uint64_t files = e->chain_plain_bytes +
                     raftlog_plain_bytes(w->log, e->covered_seq + 1) +
                     log.unframed_bytes + n_records * RECORD_BYTES;
    uint64_t base = compact_space_most(files, live);

    p->free_bytes = free_bytes(w) + w->compaction.reserve_bytes;
    if (state_of(w) == SPACE_QUOTA) {
        p->free_bytes = number_min(
            p->free_bytes,
            number_max(bytes_max(w), number_excess(p->quota_bytes, own)));
    } else {
        p->quota_bytes = own + w->compaction.reserve_bytes;
    }
    /* The space of an unfinished file can still show as free. */
    p->volume_bytes = written > 0
                          ? number_min(p->free_bytes + own, p->volume_bytes)
                          : p->free_bytes + own;
    if (p->settled_bytes == 0 || p->volume_bytes < p->settled_bytes) {
        p->settled_bytes = p->volume_bytes;
    }
    p->loan_bytes = base / LOAN_PART;
    p->spare_bytes =
        (int64_t)p->volume_bytes -
        (int64_t)(2 * log.segment_bytes_min + files + base + MARGIN_BYTES);
    p->unused_bytes = p->spare_bytes + (int64_t)(base + e->chain_plain_bytes -
                                                 w->counters.chain_bytes);
    /* A segment is released only when all of it has become deltas. */
    p->left_bytes =
        number_max(number_excess(base + MARGIN_BYTES,
                                 written + (p->is_lent ? p->loan_bytes : 0)),
                   number_min((p->free_bytes + own - log.job_bytes) / STEP_PART,
                              log.segment_bytes_max) +
                       log.segment_bytes_min + USEFUL_BYTES);
    p->left_bytes =
        number_max(p->left_bytes, replaces_reserve(w) ? bytes_max(w) : 0);
    raftlog_leave_free(w->log,
                       state_of(w) == SPACE_QUOTA ? UINT64_MAX : p->left_bytes);
}

/* Return the space that appended bytes take, in a delta and in the base. */
static uint64_t cost_of(uint64_t bytes)
{
    return bytes + compact_space_most(bytes, NULL);
}

struct mix {
    uint64_t n_deletions;
    uint64_t freed_min, freed_max; /* by the deletions, in bytes */
    uint64_t set_bytes;     /* of the other operations; 0: there are none */
    uint64_t set_bytes_max; /* of one of them */
};

static struct mix mix_of(const struct wal_private *w, const struct entry *e)
{
    struct mix m = {0};
    uint64_t bytes;

    for (struct entry rest = *e, op; entry_next(&rest, &op);) {
        if (op.kind != ENTRY_DEL) {
            bytes = entry_size_in_batch(&op);
            m.set_bytes += bytes;
            m.set_bytes_max = number_max(m.set_bytes_max, bytes);
            continue;
        }
        m.n_deletions++;
        if (w->estimate.live.unit > 0) {
            bool is_exact =
                live_find(&w->estimate.live,
                          checksum(op.key.data, op.key.size, 0), &bytes);

            m.freed_min += is_exact ? bytes : 0;
            m.freed_max += bytes;
        }
    }
    return m;
}

/* Whether an entry may use the space for a base; see "Full disk" in README.md.
 * The answer depends only on the files, so an open renews no allowance. */
static bool counts_as_deletion(const struct wal_private *w, struct mix m)
{
    if (m.set_bytes == 0 || m.freed_max < m.set_bytes) {
        return m.set_bytes == 0;
    }
    uint64_t cost = cost_of(m.set_bytes);
    /* The values of earlier such batches must count with their full size. */
    uint64_t cap = number_max(cost / m.n_deletions, cost_of(m.set_bytes_max));
    uint64_t rest =
        live_capped_bytes(&w->estimate.live, cap, m.freed_min < cost);

    return w->compaction.plan.unused_bytes >= (int64_t)(cost + rest * 4 / 3);
}

/* Measure the disk, and return the spare bytes that are certain. On btrfs, new
 * segments still show as free, so the volume seems to grow. If an append would
 * need that growth, release `lock` and let the file system confirm it. */
static int64_t measure_spare(struct wal_private *w, int64_t cost)
{
    struct space_plan *p = &w->compaction.plan;

    compact_space_plan(w);
    int64_t growth = (int64_t)(p->volume_bytes - p->settled_bytes);

    if (growth == 0 || p->spare_bytes - growth >= cost) {
        return p->spare_bytes - growth;
    }
    pthread_mutex_unlock(&w->lock);
    file_settle_space(w->dir);
    pthread_mutex_lock(&w->lock);
    compact_space_plan(w);
    p->settled_bytes = p->volume_bytes;
    return p->spare_bytes;
}

/* A batch that also deletes may only move data, as the worker of a queue does,
 * so it gets the loan. */
uint64_t compact_space_admit(struct wal_private *w, const struct entry *e)
{
    struct space_plan *p = &w->compaction.plan;
    int64_t cost = (int64_t)cost_of(entry_size(e) + RAFTLOG_ENTRY_OVERHEAD);
    uint64_t lacking = 0;

    if (__atomic_sub_fetch(&p->credit_bytes, cost, __ATOMIC_RELAXED) >= 0) {
        return 0;
    }
    pthread_mutex_lock(&w->lock);
    int64_t credit = (measure_spare(w, cost) - cost) / 2;

    if (p->spare_bytes < cost) {
        struct mix m = mix_of(w, e);

        cost -= m.n_deletions > 0 ? (int64_t)p->loan_bytes : 0;
        if (p->spare_bytes < cost && !counts_as_deletion(w, m)) {
            lacking = (uint64_t)(cost - p->spare_bytes);
        }
    }
    if (lacking > 0 || (credit > 0 && w->compaction.n_refused == 0)) {
        p->wanted_bytes = lacking > 0 ? cost : 0;
    }
    __atomic_store_n(&p->credit_bytes,
                     credit < CREDIT_BYTES_MAX ? credit : CREDIT_BYTES_MAX,
                     __ATOMIC_RELAXED);
    pthread_mutex_unlock(&w->lock);
    return lacking;
}

bool compact_space_remains(struct wal_private *w, uint64_t freed_bytes)
{
    struct space_plan *p = &w->compaction.plan;
    struct space_wait wait = {.is_refused = true};
    bool remains;

    file_settle_space(w->dir);
    do {
        pthread_mutex_lock(&w->lock);
        compact_space_plan(w);
        remains = p->spare_bytes >= -(int64_t)freed_bytes;
        p->wanted_bytes = remains ? p->wanted_bytes : -(int64_t)freed_bytes;
        __atomic_store_n(&p->credit_bytes, 0, __ATOMIC_RELAXED);
        pthread_mutex_unlock(&w->lock);
    } while (!remains && compact_await_space(w, NULL, &wait));
    return remains;
}

bool compact_space_lend(struct wal_private *w, const struct entry *e)
{
    struct space_plan *p = &w->compaction.plan;
    bool lends =
        !p->is_lent && (!compact_can_run(w) || mix_of(w, e).n_deletions > 0);

    p->is_lent |= lends;
    return lends; /* the next try measures the disk */
}

/* Return how much the disk lacks for the file of a large entry. */
static uint64_t lacking_for(const struct wal_private *w, uint64_t entry_bytes)
{
    struct raftlog_usage log = raftlog_usage(w->log);
    uint64_t left = log.n_segments >= 2 ? w->compaction.plan.left_bytes : 0;

    return entry_bytes == 0
               ? 0
               : number_excess(number_max(entry_bytes, log.segment_bytes) +
                                   number_max(left, LARGE_SPARE_BYTES),
                               free_bytes(w));
}

bool compact_space_admits_file(struct wal_private *w, uint64_t entry_bytes)
{
    uint64_t lacking = lacking_for(w, entry_bytes);

    /* Retained files stay if even all of them would not suffice. */
    if (lacking > 0 && lacking <= raftlog_usage(w->log).file_bytes) {
        w->commit.refused_bytes = entry_bytes;
    }
    return lacking == 0;
}

bool compact_space_lacks_file(const struct wal_private *w)
{
    return w->commit.refused_bytes > 0 &&
           (state_of(w) == SPACE_QUOTA ||
            lacking_for(w, w->commit.refused_bytes) > 0);
}

uint64_t compact_space_lacking(const struct wal_private *w)
{
    return number_max(
        lacking_for(w, w->commit.refused_bytes),
        number_excess(w->compaction.plan.left_bytes, free_bytes(w)));
}

void compact_space_settle(struct wal_private *w)
{
    const struct space_plan *p = &w->compaction.plan;

    pthread_mutex_lock(&w->lock);
    compact_space_plan(w);
    bool lacks = !w->compaction.stop && (p->spare_bytes < p->wanted_bytes ||
                                         compact_space_lacking(w) > 0);
    pthread_mutex_unlock(&w->lock);
    if (lacks) {
        file_settle_space(w->dir);
    }
}

/* ---- the reserve ----------------------------------------------------------*/

static void record(struct wal_private *w, uint64_t bytes,
                   enum space_state state)
{
    pthread_mutex_lock(&w->lock);
    w->compaction.reserve_bytes = bytes;
    __atomic_store_n(&w->compaction.space, state, __ATOMIC_RELAXED);
    w->compaction.plan.is_lent = false;
    compact_space_plan(w);
    pthread_mutex_unlock(&w->lock);
}

void compact_space_measure(struct wal_private *w)
{
    char path[WAL_PATH_MAX + 32];
    struct file *f;
    uint64_t bytes = 0;
    enum space_state state = state_of(w);

    reserve_path(w, path);
    if (file_open(path, FILE_READ, &f) == 0) {
        if (file_size(f, &bytes) != 0 || bytes > 0) {
            state = SPACE_NORMAL;
        } else if (state == SPACE_NORMAL) {
            state = SPACE_EMPTIED;
        }
        file_close(f);
    }
    record(w, bytes, state);
}

/* A file system that cannot truncate on a full disk may still delete. */
static void use_reserve(struct wal_private *w, enum space_state state)
{
    char path[WAL_PATH_MAX + 32];
    struct file *f = NULL;

    reserve_path(w, path);
    w->compaction.keeps_reserve = true;
    record(w, 0, state); /* before the log can see the space */
    if (file_open(path, FILE_WRITE | FILE_CREATE, &f) != 0 ||
        file_truncate(f, 0) != 0) {
        (void)file_unlink(path);
    }
    file_close(f);
    file_settle_space(w->dir);
    compact_space_measure(w);
}

/* Only a write shows whether the quota has grown. Such a probe fills the quota
 * for a moment, so the pauses double. */
static void assume_quota(struct wal_private *w)
{
    struct compaction *c = &w->compaction;

    c->probe_pause_s =
        number_min(number_max(2 * c->probe_pause_s, 1), PROBE_PAUSE_S_MAX);
    c->probe_ns = wal_now_ns(w) + c->probe_pause_s * 1000000000;
    use_reserve(w, SPACE_QUOTA);
}

void compact_space_check_quota(struct wal_private *w)
{
    struct raftlog_usage log;
    uint64_t large, left;

    pthread_mutex_lock(&w->lock);
    log = raftlog_usage(w->log);
    large = w->commit.refused_bytes;
    left = w->compaction.plan.left_bytes;
    pthread_mutex_unlock(&w->lock);
    if ((log.is_full || large > 0) && log.n_refusals > 0 &&
        state_of(w) == SPACE_NORMAL &&
        free_bytes(w) >= left + 2 * (log.segment_bytes + large)) {
        assume_quota(w);
    }
}

static bool is_small(const struct wal_private *w)
{
    return w->compaction.reserve_bytes == 0 &&
           free_bytes(w) < PLENTY * bytes_max(w);
}

void compact_space_check_small(struct wal_private *w)
{
    if ((state_of(w) == SPACE_NORMAL || state_of(w) == SPACE_QUOTA) &&
        is_small(w)) {
        record(w, 0, SPACE_SMALL_DISK);
    }
}

bool compact_space_is_withheld(const struct wal_private *w)
{
    uint64_t segment = raftlog_usage(w->log).segment_bytes;
    uint64_t bytes = free_bytes(w);

    return compact_can_run(w) && state_of(w) != SPACE_EMPTIED &&
           bytes >= segment + MARGIN_BYTES &&
           bytes < w->compaction.plan.left_bytes + 2 * segment;
}

bool compact_space_is_tight(const struct wal_private *w)
{
    return state_of(w) == SPACE_QUOTA ||
           (compact_space_is_in_use(w) && free_bytes(w) < 2 * bytes_max(w));
}

uint64_t compact_space_free(struct wal_private *w)
{
    uint64_t bytes;

    compact_space_measure(w);
    pthread_mutex_lock(&w->lock);
    bytes = w->compaction.plan.free_bytes;
    pthread_mutex_unlock(&w->lock);
    return number_excess(bytes, MARGIN_BYTES);
}

int compact_space_take(struct wal_private *w, uint64_t bytes,
                       struct err_info *info)
{
    if (free_bytes(w) >= bytes + MARGIN_BYTES) {
        return 0;
    }
    if (w->compaction.reserve_bytes > 0) {
        use_reserve(w, SPACE_EMPTIED);
    }
    if (free_bytes(w) >= bytes + MARGIN_BYTES) {
        return 0;
    }
    return err_set(info, ERR_NOSPACE,
                   "cannot compact %s: it needs %" PRIu64
                   " bytes on the device; free some",
                   w->dir, bytes + MARGIN_BYTES);
}

static void resize(struct wal_private *w, uint64_t from, uint64_t to)
{
    char path[WAL_PATH_MAX + 32];
    struct file *f;
    int rv;

    reserve_path(w, path);
    if (file_open(path, FILE_WRITE | FILE_CREATE, &f) != 0) {
        return;
    }
    (void)file_size(f, &from); /* an operator may have deleted the file */
    rv = to < from ? 0 : file_fill(f, from, to - from, 0);
    if (to < from || rv != 0) {
        (void)file_truncate(f, number_min(from, to));
    }
    file_close(f);
    file_settle_space(w->dir);
    if (rv == ERR_NOSPACE && free_bytes(w) >= 2 * (to - from)) {
        assume_quota(w);
    }
    compact_space_measure(w);
}

void compact_space_keep(struct wal_private *w)
{
    uint64_t present = w->compaction.reserve_bytes;
    uint64_t bytes;

    if (state_of(w) == SPACE_QUOTA && wal_now_ns(w) < w->compaction.probe_ns) {
        return;
    }
    if (is_small(w)) {
        compact_space_check_small(w);
        return; /* the program needs all of a small disk */
    }
    pthread_mutex_lock(&w->lock);
    bytes = w->compaction.stop ? present : wanted_bytes(w);
    pthread_mutex_unlock(&w->lock);
    while (bytes > present && free_bytes(w) < PLENTY * (bytes - present)) {
        bytes /= 2;
        if (bytes < present || bytes < RESERVE_BYTES_MIN) {
            return;
        }
    }
    if (bytes != present) {
        resize(w, present, bytes);
    }
}

/* Whether there is a reserve, and it is too small. That of an earlier process
 * must grow also if this one compacts only manually. */
static bool is_outgrown(struct wal_private *w)
{
    const struct compaction *c = &w->compaction;
    bool is_small;

    pthread_mutex_lock(&w->lock);
    is_small =
        !c->stop && c->reserve_bytes > 0 && c->reserve_bytes < wanted_bytes(w);
    pthread_mutex_unlock(&w->lock);
    return is_small;
}

void compact_space_follow(struct wal_private *w)
{
    if (pthread_mutex_trylock(&w->compaction.lock) == 0) {
        if (w->compaction.keeps_reserve || is_outgrown(w)) {
            compact_space_keep(w);
        }
        pthread_mutex_unlock(&w->compaction.lock);
    }
}
