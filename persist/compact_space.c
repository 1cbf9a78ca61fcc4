/* Reserves disk space for compaction.
 *
 * Compaction frees space, so it must work on a full disk. dir/reserve is a file
 * of zeroes that is emptied when a compaction lacks space. If there is still
 * too little, runs are smaller (compact.c). While the file is empty, also in a
 * later process, the log leaves that space free and reuses two small files.
 *
 * A small disk gets no file, and its log behaves the same until an append
 * finds the automatic compaction off. Only a full disk overrides the retention
 * options, so a log that retains files leaves just what its data need.
 *
 * The log also leaves the space for a new base. Otherwise log and deltas could
 * fill the disk with dead data that no merge can drop.
 *
 * A quota that the free space does not show empties the reserve, once a file
 * has been refused. The log then has only its two files, until a reserve can be
 * created again.
 *
 * The reserve has twice the size of the data, for a delta and a merge. The data
 * is the chain and the log after it. The upper limit is the memory of a run or
 * the maximum size of a segment, whichever is less. */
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
    LAST_BYTES = 2 * 1024 * 1024,    /* of a small disk; they are never lent */
    LARGE_SPARE_BYTES = 1024 * 1024, /* free after the file of an entry */
    PROBE_PAUSE_S_MAX = 64,
    AMPLE_BASES = 16, /* with this space, the pace alone keeps enough free */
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

    return file_free_bytes(w->dir, &bytes) == 0 ? bytes : 0;
}

static enum space_state state_of(const struct wal_private *w)
{
    return __atomic_load_n(&w->compaction.space, __ATOMIC_RELAXED);
}

bool compact_space_is_in_use(const struct wal_private *w)
{
    return state_of(w) != SPACE_NORMAL;
}

/* Return the space for a delta and a merge. It changes in steps, because each
 * increase cancels the preparation of a segment. The caller holds `lock`. */
static uint64_t working_bytes(const struct wal_private *w)
{
    const struct live *live = &w->estimate.live;
    uint64_t data = live->unit > 0 ? live_bytes(live) : w->counters.chain_bytes;

    return LAST_BYTES + 3 * data / USEFUL_BYTES * USEFUL_BYTES;
}

/* Return the space that the log leaves free: for a base, or in place of a
 * filled reserve. The caller holds `lock`. */
static uint64_t left_bytes(const struct wal_private *w)
{
    bool retains = wal_option_get(w, WAL_OPTION_RETAIN_BYTES) > 0 ||
                   wal_option_get(w, WAL_OPTION_RETAIN_SECONDS) > 0;
    uint64_t bytes = retains && state_of(w) == SPACE_SMALL_DISK
                         ? number_min(bytes_max(w), working_bytes(w))
                         : bytes_max(w);

    return number_max(compact_space_is_in_use(w) ? bytes : 0,
                      w->compaction.base_bytes);
}

uint64_t compact_space_of_merge(uint64_t file_bytes, const struct live *live)
{
    uint64_t bytes = file_bytes + file_bytes / 8;

    return live != NULL && live->unit > 0
               ? number_min(bytes, live_bytes(live) * 4 / 3)
               : bytes;
}

/* Return the space that the next base still needs. It is 0 if the base cannot
 * fit, or if even after it too little would be left for the log: then the
 * program gets the rest of the disk. It grows in steps, like working_bytes. The
 * caller holds `lock`. */
static uint64_t base_bytes(const struct wal_private *w)
{
    const struct compaction *c = &w->compaction;
    const struct live *live = &w->estimate.live;
    uint64_t space =
        free_bytes(w) + raftlog_usage(w->log).file_bytes + c->reserve_bytes;
    uint64_t all = compact_space_of_merge(
        w->counters.chain_bytes + wal_log_bytes(w), live);
    uint64_t bytes =
        number_excess(all, (uint64_t)((double)all * c->merged_share));
    uint64_t dead = number_excess(w->counters.chain_bytes, all);

    if (!__atomic_load_n(&w->compact_running, __ATOMIC_RELAXED) ||
        live->unit == 0 || space < bytes || space + dead < bytes + all / 4 ||
        space >= AMPLE_BASES * all) {
        return 0;
    }
    /* The last two files of the log and their deltas can precede the merge. */
    bytes += number_min(2 * LAST_BYTES, all / 4);
    return bytes > c->base_bytes + number_max(bytes / 8, USEFUL_BYTES)
               ? bytes
               : number_min(bytes, c->base_bytes);
}

void compact_space_limit_log(struct wal_private *w)
{
    enum space_state state = state_of(w);

    if (!w->compaction.stop) { /* else the log is being closed */
        w->compaction.base_bytes = base_bytes(w);
        raftlog_leave_free(w->log,
                           state == SPACE_QUOTA ? UINT64_MAX : left_bytes(w));
    }
}

void compact_space_merged(struct wal_private *w, double share)
{
    pthread_mutex_lock(&w->lock);
    w->compaction.merged_share = share;
    compact_space_limit_log(w);
    pthread_mutex_unlock(&w->lock);
}

/* Return how much the disk lacks for the file of a large entry. */
static uint64_t lacking_for(const struct wal_private *w, uint64_t entry_bytes)
{
    struct raftlog_usage log = raftlog_usage(w->log);
    uint64_t left = log.n_segments >= 2 ? left_bytes(w) : 0;

    return entry_bytes == 0
               ? 0
               : number_excess(number_max(entry_bytes, log.segment_bytes) +
                                   number_max(left, LARGE_SPARE_BYTES),
                               free_bytes(w));
}

bool compact_space_admits(struct wal_private *w, uint64_t entry_bytes)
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
    return number_max(lacking_for(w, w->commit.refused_bytes),
                      state_of(w) == SPACE_SMALL_DISK
                          ? number_excess(left_bytes(w), free_bytes(w))
                          : 0);
}

static void record(struct wal_private *w, uint64_t bytes,
                   enum space_state state)
{
    pthread_mutex_lock(&w->lock);
    w->compaction.reserve_bytes = bytes;
    __atomic_store_n(&w->compaction.space, state, __ATOMIC_RELAXED);
    compact_space_limit_log(w);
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
    uint64_t large;

    pthread_mutex_lock(&w->lock);
    log = raftlog_usage(w->log);
    large = w->commit.refused_bytes;
    pthread_mutex_unlock(&w->lock);
    if ((log.is_full || large > 0) && state_of(w) == SPACE_NORMAL &&
        free_bytes(w) >= 2 * (log.segment_bytes + large) + MARGIN_BYTES) {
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
    if (state_of(w) == SPACE_NORMAL && is_small(w)) {
        record(w, 0, SPACE_SMALL_DISK);
    }
}

void compact_space_give_up(struct wal_private *w)
{
    if (state_of(w) == SPACE_SMALL_DISK &&
        pthread_mutex_trylock(&w->compaction.lock) == 0) {
        if (state_of(w) == SPACE_SMALL_DISK) {
            record(w, 0, SPACE_NORMAL);
        }
        pthread_mutex_unlock(&w->compaction.lock);
    }
}

bool compact_space_lend(struct wal_private *w)
{
    bool lends;

    pthread_mutex_lock(&w->lock);
    lends = state_of(w) == SPACE_SMALL_DISK;
    if (lends) {
        raftlog_leave_free(w->log, number_min(bytes_max(w), LAST_BYTES));
    }
    pthread_mutex_unlock(&w->lock);
    return lends;
}

bool compact_space_is_withheld(const struct wal_private *w)
{
    return state_of(w) == SPACE_SMALL_DISK &&
           free_bytes(w) >= raftlog_usage(w->log).segment_bytes + MARGIN_BYTES;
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
    bytes = free_bytes(w) + w->compaction.reserve_bytes;
    bytes =
        state_of(w) == SPACE_QUOTA ? number_min(bytes, bytes_max(w)) : bytes;
    return bytes > MARGIN_BYTES ? bytes - MARGIN_BYTES : 0;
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
                   w->dir, bytes);
}

/* Only a merge shows how much it drops. A failed attempt costs little if the
 * files are as small as the reserve. */
int compact_space_take_for_merge(struct wal_private *w, uint64_t bytes,
                                 struct err_info *info)
{
    int rv = compact_space_take(w, bytes, info);

    return compact_space_is_in_use(w) && bytes <= 2 * bytes_max(w) ? 0 : rv;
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
        if ((state_of(w) == SPACE_NORMAL || state_of(w) == SPACE_SMALL_DISK) &&
            __atomic_load_n(&w->compact_running, __ATOMIC_RELAXED)) {
            record(w, 0, SPACE_SMALL_DISK); /* also follows the data */
        }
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
