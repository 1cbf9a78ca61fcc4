/* Runs the automatic compaction, in passes of the library's thread.
 *
 * A compaction is due when enough entries are not covered by the chain and
 * enough of them are superseded (estimate.c), when their bytes exceed a limit,
 * when they have deleted most of the chain, or when the disk is full. pace.c
 * sets its speed. An append that finds the disk full waits for a pass.
 *
 * After REST_MS without an append, one pass frees dead space: it also compacts
 * a short log that keeps large files, merges small deltas, and shrinks the log.
 *
 * A process can end before the thread has done anything. So the close of the
 * next process runs the compaction that it has left due, for up to WAIT_MS. */
#include "persist/compact.h"

#include "persist/error.h"
#include "util/number.h"

enum {
    CHECK_MS = 200,
    REST_MS = 3000,
    SLEEP_MS = 1000,  /* between checks while stopped */
    FAILED_MS = 5000, /* after an error other than a full disk */
    WAIT_MS = 5000,   /* supervisors often wait 10 s for an exit */
    SLICE_MS = 5,     /* a waiting append checks the chain this often */
    THRESHOLD_BYTES = 16 * 1024 * 1024,
    /* Other threads can take the space that a pass has made. */
    SPACE_TRIES = 16,
    VAIN_TRIES = 2
};

static bool is_running(const struct wal_private *w)
{
    return __atomic_load_n(&w->compact_running, __ATOMIC_RELAXED);
}

/* ---- calls that wait for the compaction -----------------------------------*/

static bool has_caller(const struct wal_private *w)
{
    return __atomic_load_n(&w->compaction.has_caller, __ATOMIC_RELAXED);
}

/* Whether wal_backup is the only call that excludes the compaction. */
static bool has_only_backup(const struct wal_private *w)
{
    return w->visit.has_visitor && !w->visit.has_host;
}

/* Whether the thread gets to its next pass without any callback. */
static bool will_run(const struct wal_private *w)
{
    return is_running(w) && w->compaction.has_thread &&
           (!has_caller(w) || has_only_backup(w)) &&
           commit_failure(w, NULL) == 0;
}

bool compact_can_run(const struct wal_private *w)
{
    return will_run(w) && !has_caller(w);
}

bool compact_must_end(const struct wal_private *w)
{
    const struct compaction *c = &w->compaction;
    const struct estimate *e = &w->estimate;
    /* The first replay does not wait for the work of earlier processes. */
    bool is_old = e->covered_seq < e->opened_seq ||
                  raftlog_last_index(w->log) == e->opened_seq;

    return c->stop || !is_running(w) || (is_old && c->n_entering > 0) ||
           (c->stop_ns > 0 && wal_now_ns(w) >= c->stop_ns);
}

void compact_wake(struct wal_private *w)
{
    w->compaction.is_wanted = true;
    pthread_cond_broadcast(&w->compaction.wake);
}

bool compact_wait(struct wal_private *w, uint64_t until_ns)
{
    uint64_t now = wal_now_ns(w);

    if (now >= until_ns) {
        return false;
    }
    service_wait_until(&w->compaction.wake, &w->lock,
                       number_min(now + SLICE_MS * NS_PER_MS, until_ns));
    return true;
}

void compact_enter(struct wal_private *w)
{
    struct compaction *c = &w->compaction;

    pthread_mutex_lock(&w->lock);
    c->n_urgent++;
    /* Or one call after another would keep an append from its space. */
    for (uint64_t pass = c->awaited_pass; c->n_ended < pass && will_run(w);) {
        (void)compact_wait(w, UINT64_MAX);
    }
    c->n_entering++;
    pthread_cond_broadcast(&c->wake);
    pthread_mutex_unlock(&w->lock);
    pthread_mutex_lock(&c->lock);
    pthread_mutex_lock(&w->lock);
    c->n_entering--;
    c->n_urgent--;
    __atomic_store_n(&c->has_caller, true, __ATOMIC_RELAXED);
    pthread_mutex_unlock(&w->lock);
}

void compact_leave(struct wal_private *w)
{
    __atomic_store_n(&w->compaction.has_caller, false, __ATOMIC_RELAXED);
    pthread_mutex_unlock(&w->compaction.lock);
}

/* Changes when entries are appended, compacted, merged or released. */
static uint64_t progress(const struct wal_private *w)
{
    return raftlog_first_index(w->log) + w->estimate.covered_seq +
           raftlog_last_index(w->log) + w->counters.chain_bytes;
}

/* An append may hold a lock of the program, so it never waits for a call that
 * can run callbacks. It waits for a backup, whose time does not count. A log
 * that is kept short needs the complete pass, whose merge and shrinking make
 * the space for the next one. */
bool compact_await_space(struct wal_private *w, const struct entry *e,
                         struct space_wait *wait)
{
    struct compaction *c = &w->compaction;
    bool may_help;

    pthread_mutex_lock(&w->lock);
    if (wait->n_tries++ == 0) {
        wait->until_ns = wal_now_ns(w) + (uint64_t)WAIT_MS * NS_PER_MS;
    }
    may_help = wait->n_tries <= SPACE_TRIES && wait->n_vain < VAIN_TRIES &&
               wal_now_ns(w) < wait->until_ns;
    bool is_lent = may_help && !wait->is_refused && compact_space_lend(w, e);

    may_help = is_lent || (may_help && will_run(w));
    if (may_help && !is_lent) {
        uint64_t pass = c->n_begun + 1, covered = w->estimate.covered_seq;
        uint64_t before = progress(w);
        int64_t wanted = c->plan.wanted_bytes;

        c->n_urgent++;
        c->n_refused += wait->is_refused;
        c->lacks_space = true;
        c->awaited_pass = pass;
        compact_wake(w);
        while (will_run(w) && c->n_ended < pass &&
               (wait->is_refused ? c->plan.spare_bytes < wanted
                                 : w->estimate.covered_seq == covered ||
                                       compact_space_is_in_use(w)) &&
               compact_wait(w, wait->until_ns)) {
            if (has_caller(w) && has_only_backup(w)) {
                wait->until_ns = wal_now_ns(w) + (uint64_t)WAIT_MS * NS_PER_MS;
            }
        }
        c->n_refused -= wait->is_refused;
        c->n_urgent--;
        wait->n_vain += c->n_ended >= pass && progress(w) == before;
    }
    pthread_mutex_unlock(&w->lock);
    return may_help;
}

/* ---- whether it is due ----------------------------------------------------*/

/* The caller of this function and the next holds `lock`. */
static bool is_demanded(struct wal_private *w, uint64_t n_entries)
{
    uint64_t limit = wal_option_get(w, WAL_OPTION_COMPACT_LOG_BYTES);
    const struct estimate *e = &w->estimate;
    struct raftlog_stats log = wal_log_stats(w);

    return log.no_space || compact_space_lacks_file(w) ||
           w->compaction.n_refused > 0 ||
           (int64_t)raftlog_plain_bytes(w->log, e->covered_seq + 1) >=
               w->compaction.plan.spare_bytes ||
           (log.n_segments > 1 && compact_space_is_tight(w)) ||
           (limit > 0 && wal_log_bytes(w) >= limit) ||
           estimate_is_mostly_dead(&e->live, w->counters.chain_bytes,
                                   e->n_base_records,
                                   e->n_delta_records + n_entries);
}

/* By default, few large entries count too. Another threshold is exact. */
static bool reaches_threshold(struct wal_private *w, uint64_t n_entries)
{
    uint64_t threshold = wal_option_get(w, WAL_OPTION_COMPACT_THRESHOLD);

    return n_entries >= threshold || (threshold == WAL_COMPACT_THRESHOLD &&
                                      wal_log_bytes(w) >= THRESHOLD_BYTES);
}

bool compact_is_due(struct wal_private *w)
{
    double ratio = (double)wal_option_get(w, WAL_OPTION_COMPACT_RATIO) / 100;
    uint64_t n_entries;
    double superseded = estimate_superseded(w, &n_entries);
    bool is_due;

    pthread_mutex_lock(&w->lock);
    /* The superseded entries can be few, but large. */
    is_due = superseded >= ratio || estimate_has_dead_share(w, ratio);
    is_due = is_due && reaches_threshold(w, n_entries);
    is_due = is_due || (n_entries > 0 && is_demanded(w, n_entries));
    pthread_mutex_unlock(&w->lock);
    return is_due;
}

/* ---- compacting -----------------------------------------------------------*/

int compact_all(struct wal_private *w, enum compact_mode mode,
                struct err_info *info)
{
    bool limited = mode == COMPACT_LIMITED;
    uint64_t started = wal_now_ns(w);
    struct throttle throttle;
    uint64_t to, written;
    int rv;

    info->message[0] = '\0';
    pthread_mutex_lock(&w->lock);
    to = raftlog_last_index(w->log);
    /* A hidden quota may hold only one more file, which must free a segment. */
    if (limited && w->compaction.space == SPACE_QUOTA) {
        uint64_t sealed = raftlog_release_point_to_free(w->log, UINT64_MAX);

        to = number_min(to, number_max(sealed, compact_chain_to(w)));
    }
    estimate_cut(&w->estimate);
    rv = limited && compact_must_end(w) ? ERR_STOPPED : 0;
    pthread_mutex_unlock(&w->lock);
    rv = rv == 0 ? commit_force(w, info) : rv;
    pthread_mutex_lock(&w->lock);
    written = wal_log_stats(w).written_bytes;
    pthread_mutex_unlock(&w->lock);
    throttle_start(&throttle, w, limited);
    rv = rv == 0 ? compact_range(w, to, &throttle, info) : rv;
    if (rv == 0 && mode == COMPACT_MANUAL && w->compaction.chain.n_files > 1) {
        rv = compact_merge(w, 0, &throttle, info);
    }
    if (rv == 0 && mode == COMPACT_MANUAL) {
        compact_release(w);
        compact_shrink(w, written);
    }
    if (mode != COMPACT_MANUAL || w->compaction.keeps_reserve) {
        compact_space_keep(w);
    }
    compact_end(w, rv, started);
    return info->message[0] != '\0' ? rv
                                    : error_about(info, rv, "compact", w->dir);
}

int compact_now(struct wal_private *w, bool limited, struct err_info *info)
{
    int rv;

    pthread_mutex_lock(&w->compaction.lock);
    rv = compact_all(w, limited ? COMPACT_LIMITED : COMPACT_FAST, info);
    pthread_mutex_unlock(&w->compaction.lock);
    return rv;
}

/* ---- the thread -----------------------------------------------------------*/

static bool begins_rest(struct wal_private *w)
{
    struct compaction *c = &w->compaction;
    uint64_t now = wal_now_ns(w), seq;

    pthread_mutex_lock(&w->lock);
    seq = raftlog_last_index(w->log);
    pthread_mutex_unlock(&w->lock);
    if (seq != c->rest_seq) {
        c->rest_seq = seq;
        c->rest_ns = now + (uint64_t)REST_MS * NS_PER_MS;
    }
    return seq > 0 && now >= c->rest_ns;
}

/* The program's own thresholds hold at rest too. */
static bool has_own_thresholds(const struct wal_private *w)
{
    return wal_option_is_chosen(w, WAL_OPTION_COMPACT_THRESHOLD) ||
           wal_option_is_chosen(w, WAL_OPTION_COMPACT_RATIO) ||
           wal_option_is_chosen(w, WAL_OPTION_COMPACT_LOG_BYTES);
}

/* Compact if that is due, and release what the log need not keep. With
 * `shrinks`, also return its free files. *is_due tells whether it was due. */
static int run_pass(struct wal_private *w, bool shrinks, bool *is_due)
{
    struct compaction *c = &w->compaction;
    struct err_info info;
    bool rests;
    int rv;

    pthread_mutex_lock(&c->lock);
    if (shrinks) {
        compact_space_check_quota(w);
    }
    rests = begins_rest(w);
    c->is_resting = rests && !has_own_thresholds(w);
    *is_due = compact_is_due(w) || compact_merge_is_due(w) ||
              (c->is_resting && compact_chain_to(w) < c->rest_seq &&
               compact_has_dead_files(w));
    pthread_mutex_lock(&w->lock);
    c->is_idle &= !*is_due;
    pthread_mutex_unlock(&w->lock);
    rv = *is_due ? compact_all(w, COMPACT_LIMITED, &info) : 0;
    compact_release(w); /* more segments may have reached an age limit */
    pthread_mutex_lock(&w->lock);
    c->is_idle = !*is_due || (rv != 0 && rv != ERR_STOPPED);
    pthread_mutex_unlock(&w->lock);
    if (rv != ERR_STOPPED &&
        (shrinks || (rests && compact_has_dead_files(w)))) {
        compact_shrink(w, UINT64_MAX);
    }
    c->rest_ns = rests && rv != ERR_STOPPED ? UINT64_MAX : c->rest_ns;
    c->is_resting = false;
    pthread_mutex_unlock(&c->lock);
    return rv;
}

/* Run a pass. Returns the time until the next one. The caller holds `lock`. */
static uint64_t pass_ms(struct wal_private *w, bool *has_failed)
{
    struct compaction *c = &w->compaction;
    bool lacks_space = c->lacks_space;
    bool is_due;
    int rv;

    c->is_wanted = c->lacks_space = false;
    c->n_begun++;
    compact_space_plan(w);
    pthread_mutex_unlock(&w->lock);
    compact_space_follow(w);
    rv = run_pass(w, lacks_space, &is_due);
    pthread_mutex_lock(&w->lock);
    c->n_ended++;
    w->commit.refused_bytes = c->lacks_space ? w->commit.refused_bytes : 0;
    pthread_cond_broadcast(&c->wake);
    *has_failed = rv != 0;
    if (rv != 0) {
        return rv == ERR_STOPPED || rv == ERR_NOSPACE ? CHECK_MS : FAILED_MS;
    }
    return is_due && pace_is_behind(w)             ? 0
           : is_due && !compact_space_is_in_use(w) ? c->limits.pause_ms
                                                   : CHECK_MS;
}

static void *auto_main(void *arg)
{
    struct wal_private *w = arg;
    struct compaction *c = &w->compaction;
    /* The program may still set its options. */
    uint64_t next_ns = wal_now_ns(w) + (uint64_t)CHECK_MS * NS_PER_MS;
    bool has_failed = false;

    pthread_mutex_lock(&w->lock);
    while (!c->stop && c->stop_ns == 0) {
        uint64_t now = wal_now_ns(w);

        if (!is_running(w) || commit_failure(w, NULL) != 0) {
            next_ns = now + (uint64_t)SLEEP_MS * NS_PER_MS;
        } else if (c->n_entering > 0) { /* the mutex would not let it in */
            next_ns = now + SLICE_MS * NS_PER_MS;
        } else if (now >= next_ns || c->lacks_space ||
                   (c->is_wanted && !has_failed)) {
            uint64_t ms = pass_ms(w, &has_failed);

            next_ns = wal_now_ns(w) + ms * NS_PER_MS;
            continue;
        }
        service_wait_until(&c->wake, &w->lock, next_ns);
    }
    pthread_mutex_unlock(&w->lock);
    return NULL;
}

int compact_auto_start(wal_t *wal, struct err_info *info)
{
    struct wal_private *w = wal->wal_private;
    struct compaction *c = &w->compaction;
    int rv = 0;

    compact_enter(w);
    c->keeps_reserve = true;
    compact_space_check_small(w);
    compact_space_keep(w);
    pthread_mutex_lock(&w->lock);
    if (!c->has_thread && w->environment.threads) {
        rv = service_thread(&c->thread, auto_main, w, info);
        c->has_thread = rv == 0;
    }
    if (rv == 0) {
        __atomic_store_n(&wal->compact_running, 1, __ATOMIC_RELAXED);
        __atomic_store_n(&w->compact_running, true, __ATOMIC_RELAXED);
    }
    pthread_cond_broadcast(&c->wake);
    pthread_mutex_unlock(&w->lock);
    compact_leave(w);
    return rv;
}

void compact_auto_stop(struct wal_private *w)
{
    struct compaction *c = &w->compaction;
    bool catches_up, is_due;

    pthread_mutex_lock(&w->lock);
    catches_up =
        is_running(w) && w->estimate.covered_seq < w->estimate.opened_seq;
    c->stop = !catches_up;
    c->stop_ns = wal_now_ns(w) + (uint64_t)WAIT_MS * NS_PER_MS;
    c->n_urgent++;
    pthread_cond_broadcast(&c->wake);
    pthread_mutex_unlock(&w->lock);
    if (c->has_thread) {
        pthread_join(c->thread, NULL);
    }
    if (catches_up && compact_is_due(w)) {
        (void)run_pass(w, true, &is_due);
    } else if (is_running(w) && commit_failure(w, NULL) == 0) {
        compact_shrink(w, UINT64_MAX);
    }
    pthread_mutex_lock(&w->lock);
    c->stop = true;
    pthread_mutex_unlock(&w->lock);
}
