/* Starts and throttles automatic compaction.
 *
 * A compaction is due when enough entries are not covered by the chain and
 * enough of them are superseded (estimate.c), when their bytes exceed a limit,
 * when they have deleted most of the chain, or when the disk is full.
 *
 * The thread sleeps between its steps to stay within its shares of disk and
 * processor. It ends a compaction early when automatic compaction is stopped,
 * and does not sleep while an API call waits for it. The shares give way while
 * the log exceeds its limit.
 *
 * A process can end before the thread has done anything. So the appends of the
 * next process catch up: they run steps until twice their own bytes of the old
 * log are compacted, unless the thread is that far. A start would be slow.
 * The close counts as an append, and then continues for up to CLOSE_MS: a
 * process that only reads may be the only one that compacts. */
#include "persist/compact.h"

#include <string.h>

#include "util/number.h"

enum {
    NS_PER_MS = 1000000,
    NS_PER_S = 1000000000,
    CPU_PERCENT = 25, /* of one core */
    CHECK_MS = 200,
    SLEEP_MS = 1000,         /* between checks while stopped */
    FAILED_MS = 5000,        /* after an error other than a full disk */
    CLOSE_MS = 5000,         /* supervisors often wait 10 s for an exit */
    CHECK_BYTES = 16 * 1024, /* about 0.1 ms of work */
    NAP_NS_MAX = 100 * NS_PER_MS,
    THRESHOLD_BYTES = 16 * 1024 * 1024,
    SHRINK_FACTOR = 8,
    SHRINK_BYTES_MIN = 8 * 1024 * 1024,
    SHORT_LOG_BYTES = 64 * 1024 * 1024, /* an append may wait for this much */
    TRIES = 5,
    TRY_NS = 20 * NS_PER_MS
};

static uint64_t cpu_ns(void)
{
    struct timespec t;

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec;
}

static bool is_running(const struct wal_private *w)
{
    return __atomic_load_n(&w->compact_running, __ATOMIC_RELAXED);
}

/* ---- throttle -------------------------------------------------------------*/

void throttle_start(struct throttle *p, struct wal_private *w, bool limited)
{
    memset(p, 0, sizeof *p);
    p->w = w;
    p->limited = limited;
    p->start_ns = wal_now_ns(w);
    p->cpu_start_ns = cpu_ns();
}

/* Return the time at which everything spent so far is within both shares. A
 * rate of 0 disables both limits. */
static uint64_t allowed_at(const struct throttle *p, uint64_t cpu_now_ns)
{
    uint64_t rate = wal_option_get(p->w, WAL_OPTION_COMPACT_RATE);
    uint64_t cpu =
        number_excess(cpu_now_ns, p->cpu_start_ns) / CPU_PERCENT * 100;
    uint64_t io;

    if (rate == 0) {
        return p->start_ns;
    }
    io = (uint64_t)((double)p->bytes * NS_PER_S / (double)rate);
    return p->start_ns + (cpu > io ? cpu : io);
}

/* The caller holds `lock`. */
static bool is_stopped(const struct wal_private *w)
{
    const struct compaction *c = &w->compaction;

    return c->stop || !is_running(w) ||
           (c->stop_ns > 0 && wal_now_ns(w) >= c->stop_ns);
}

static bool is_urgent(const struct wal_private *w)
{
    return __atomic_load_n(&w->compaction.n_urgent, __ATOMIC_RELAXED) > 0;
}

/* Forget what was spent while the log is too long. A rate that the program has
 * set stays a limit. The caller holds `lock`. */
static void give_way_if_behind(struct throttle *p)
{
    struct wal_private *w = p->w;
    uint64_t limit = wal_option_get(w, WAL_OPTION_COMPACT_LOG_BYTES);

    if (limit == 0 || wal_log_bytes_locked(w) <= limit) {
        return;
    }
    if (wal_option_is_chosen(w, WAL_OPTION_COMPACT_RATE)) {
        p->cpu_start_ns = cpu_ns();
    } else {
        throttle_start(p, w, true);
    }
}

static bool must_catch_up(const struct wal_private *w)
{
    return __atomic_load_n(&w->compaction.must_catch_up, __ATOMIC_RELAXED);
}

static void set_catch_up(struct wal_private *w, bool value)
{
    __atomic_store_n(&w->compaction.must_catch_up, value, __ATOMIC_RELAXED);
}

static void begin_urgent(struct wal_private *w)
{
    __atomic_add_fetch(&w->compaction.n_urgent, 1, __ATOMIC_RELAXED);
    pthread_mutex_lock(&w->lock);
    pthread_cond_broadcast(&w->compaction.wake);
    pthread_mutex_unlock(&w->lock);
}

static void end_urgent(struct wal_private *w)
{
    __atomic_sub_fetch(&w->compaction.n_urgent, 1, __ATOMIC_RELAXED);
}

static void set_caller(struct wal_private *w, bool value)
{
    __atomic_store_n(&w->compaction.has_caller, value, __ATOMIC_RELAXED);
}

void compact_enter(struct wal_private *w)
{
    __atomic_add_fetch(&w->compaction.n_entering, 1, __ATOMIC_RELAXED);
    begin_urgent(w);
    pthread_mutex_lock(&w->compaction.lock);
    end_urgent(w);
    __atomic_sub_fetch(&w->compaction.n_entering, 1, __ATOMIC_RELAXED);
    set_caller(w, true);
}

void compact_leave(struct wal_private *w)
{
    set_caller(w, false);
    pthread_mutex_unlock(&w->compaction.lock);
}

/* Whether a call, such as the first replay, would wait for all the work that
 * earlier processes have left. */
static bool delays_start(const struct wal_private *w)
{
    return must_catch_up(w) &&
           __atomic_load_n(&w->compaction.n_entering, __ATOMIC_RELAXED) > 0;
}

int throttle_spend(void *throttle, uint64_t bytes)
{
    struct throttle *p = throttle;
    struct wal_private *w = p->w;
    uint64_t cpu;
    bool stopped;

    p->bytes += bytes;
    p->unchecked += bytes;
    if (!p->limited || p->unchecked < CHECK_BYTES) {
        return 0;
    }
    p->unchecked = 0;
    cpu = cpu_ns();
    pthread_mutex_lock(&w->lock);
    for (;;) {
        uint64_t now, until;

        give_way_if_behind(p);
        until = allowed_at(p, cpu);
        now = wal_now_ns(w);
        stopped = is_stopped(w) || delays_start(w);
        if (stopped || is_urgent(w) || now >= until) {
            break;
        }
        service_wait_until(&w->compaction.wake, &w->lock,
                           number_min(now + NAP_NS_MAX, until));
    }
    pthread_mutex_unlock(&w->lock);
    return stopped ? ERR_STOPPED : 0;
}

/* ---- whether it is due ----------------------------------------------------*/

static bool is_demanded(struct wal_private *w, uint64_t n_entries)
{
    uint64_t limit = wal_option_get(w, WAL_OPTION_COMPACT_LOG_BYTES);
    const struct estimate *e = &w->estimate;
    struct raftlog_stats log;
    bool is_dead;

    pthread_mutex_lock(&w->lock);
    raftlog_get_stats(w->log, &log);
    is_dead = estimate_is_mostly_dead(&e->live, w->counters.chain_bytes,
                                      e->n_base_records,
                                      e->n_delta_records + n_entries);
    log.no_space |= log.n_segments > 1 && compact_space_is_tight(w);
    pthread_mutex_unlock(&w->lock);
    return log.no_space || is_dead || (limit > 0 && wal_log_bytes(w) >= limit);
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
    bool is_dead;

    if (n_entries > 0 && is_demanded(w, n_entries)) {
        return true;
    }
    if (!reaches_threshold(w, n_entries)) {
        return false;
    }
    /* The superseded entries can be few, but large. */
    pthread_mutex_lock(&w->lock);
    is_dead = estimate_has_dead_share(w, ratio);
    pthread_mutex_unlock(&w->lock);
    return is_dead || superseded >= ratio;
}

/* ---- compacting -----------------------------------------------------------*/

/* The caller holds compaction.lock. */
static int compact_all(struct wal_private *w, bool limited, bool is_in_append,
                       struct err_info *info)
{
    uint64_t started = wal_now_ns(w);
    struct throttle throttle;
    uint64_t to;
    int rv;

    info->message[0] = '\0';
    pthread_mutex_lock(&w->lock);
    to = raftlog_last_index(w->log);
    estimate_cut(&w->estimate);
    rv = limited && is_stopped(w) ? ERR_STOPPED : 0;
    pthread_mutex_unlock(&w->lock);
    rv = rv == 0 ? commit_force(w, info) : rv;
    if (rv == 0) {
        throttle_start(&throttle, w, limited);
        throttle.is_in_append = is_in_append;
        rv = compact_range(w, to, &throttle, info);
        compact_space_keep(w);
    }
    compact_end(w, rv, started);
    if (rv != 0 && info->message[0] == '\0') {
        (void)err_set(info, rv, "cannot compact %s: %s", w->dir, err_text(rv));
    }
    return rv;
}

int compact_now(struct wal_private *w, bool limited, struct err_info *info)
{
    int rv;

    pthread_mutex_lock(&w->compaction.lock);
    rv = compact_all(w, limited, false, info);
    pthread_mutex_unlock(&w->compaction.lock);
    return rv;
}

/* ---- compacting in an append ----------------------------------------------*/

/* Take compaction.lock; wait for it only while `waits` is true. An append may
 * hold a lock of the program, so it never waits for a call that can run
 * callbacks. Returns whether it has the lock. */
static bool enter_in_append(struct wal_private *w,
                            bool (*waits)(struct wal_private *w))
{
    struct compaction *c = &w->compaction;
    bool has_lock = pthread_mutex_trylock(&c->lock) == 0;

    while (!has_lock && !__atomic_load_n(&c->has_caller, __ATOMIC_RELAXED) &&
           waits(w)) {
        begin_urgent(w);
        (void)usleep(1000);
        has_lock = pthread_mutex_trylock(&c->lock) == 0;
        end_urgent(w);
    }
    return has_lock;
}

/* Whether at most twice the appended bytes of the old log are compacted. */
static bool owes_step(struct wal_private *w)
{
    const struct estimate *e = &w->estimate;
    bool owes;

    pthread_mutex_lock(&w->lock);
    if (e->covered_seq >= e->opened_seq) {
        set_catch_up(w, false);
    }
    owes = must_catch_up(w) &&
           wal_log_bytes_locked(w) +
                   raftlog_plain_bytes(w->log, e->opened_seq + 1) >=
               w->compaction.opened_bytes;
    pthread_mutex_unlock(&w->lock);
    return owes;
}

/* Returns whether more steps are needed. A failure is counted, and left to the
 * thread. The log shrinks only after quiet minutes, which a short process never
 * has; so that is done here too. */
static bool catch_up(struct wal_private *w, bool limited)
{
    struct raftlog_stats log;
    struct err_info info;
    int rv;

    if (!is_running(w) || !compact_is_due(w)) {
        return false;
    }
    rv = compact_all(w, limited, true, &info);
    pthread_mutex_lock(&w->lock);
    raftlog_get_stats(w->log, &log);
    pthread_mutex_unlock(&w->lock);
    if (rv == 0 && !log.no_space &&
        log.bytes_on_disk >
            SHRINK_FACTOR * w->compaction.opened_bytes + SHRINK_BYTES_MIN) {
        compact_shrink(w, log.written_bytes);
    }
    return rv == ERR_STOPPED && commit_failure(w, NULL) == 0;
}

/* Run steps while `owes` is true. A limited one can be stopped. */
static void run_steps(struct wal_private *w,
                      bool (*owes)(struct wal_private *w), bool limited)
{
    while (must_catch_up(w) && owes(w) && enter_in_append(w, owes)) {
        if (owes(w) && !catch_up(w, limited)) {
            set_catch_up(w, false);
        }
        pthread_mutex_unlock(&w->compaction.lock);
    }
}

void compact_catch_up(struct wal_private *w)
{
    if (!is_running(w)) {
        compact_space_give_up(w);
    }
    run_steps(w, owes_step, false);
}

static bool close_owes_step(struct wal_private *w)
{
    bool owes;

    pthread_mutex_lock(&w->lock);
    owes = w->estimate.covered_seq < w->estimate.opened_seq && !is_stopped(w);
    pthread_mutex_unlock(&w->lock);
    return owes;
}

/* The step of an append has no time limit, so that a long merge ends too. */
static void catch_up_in_close(struct wal_private *w)
{
    pthread_mutex_lock(&w->lock);
    w->compaction.stop_ns = wal_now_ns(w) + (uint64_t)CLOSE_MS * NS_PER_MS;
    pthread_mutex_unlock(&w->lock);
    compact_catch_up(w);
    begin_urgent(w);
    run_steps(w, close_owes_step, true);
    end_urgent(w);
}

static bool has_short_log(struct wal_private *w)
{
    bool is_short;

    pthread_mutex_lock(&w->lock);
    is_short = compact_space_is_in_use(w) &&
               wal_log_bytes_locked(w) <= SHORT_LOG_BYTES;
    pthread_mutex_unlock(&w->lock);
    return is_short;
}

bool compact_make_space(struct wal_private *w)
{
    struct raftlog_stats log;
    struct err_info info;
    bool helps;

    if (!is_running(w) || commit_failure(w, NULL) != 0) {
        return false;
    }
    if (!enter_in_append(w, has_short_log)) {
        return compact_space_lend(w); /* no compaction can run during a call */
    }
    compact_space_check_quota(w);
    helps = has_short_log(w) &&
            (!compact_is_due(w) || compact_all(w, false, false, &info) == 0);
    if (helps) {
        compact_release(w);
        pthread_mutex_lock(&w->lock);
        raftlog_get_stats(w->log, &log);
        pthread_mutex_unlock(&w->lock);
        compact_shrink(w, log.written_bytes);
    }
    pthread_mutex_unlock(&w->compaction.lock);
    return helps;
}

/* ---- the thread -----------------------------------------------------------*/

/* Compact; retry up to TRIES times on a full disk, because the log can briefly
 * use all space while it tries to create a segment. */
static int compact_due(struct wal_private *w, struct err_info *info)
{
    int rv = compact_now(w, true, info);

    for (int i = 0; i < TRIES && rv == ERR_NOSPACE; i++) {
        pthread_mutex_lock(&w->lock);
        if (!w->compaction.stop) {
            service_wait_until(&w->compaction.wake, &w->lock,
                               wal_now_ns(w) + TRY_NS);
        }
        pthread_mutex_unlock(&w->lock);
        rv = compact_now(w, true, info);
    }
    return rv;
}

/* Compact if that is due. Returns the time until the next check. */
static uint64_t check_ms(struct wal_private *w)
{
    struct err_info info;
    bool is_due, pauses;
    int rv = 0;

    compact_space_follow(w);
    pthread_mutex_lock(&w->compaction.lock);
    is_due = compact_is_due(w) || compact_merge_is_due(w);
    pthread_mutex_unlock(&w->compaction.lock);
    if (is_due) {
        rv = compact_due(w, &info);
    }
    /* More segments may have reached the age limit of the options. */
    pthread_mutex_lock(&w->compaction.lock);
    compact_release(w);
    /* On a full disk, appends fail until the next compaction. */
    pauses = is_due && !compact_space_is_in_use(w);
    pthread_mutex_unlock(&w->compaction.lock);
    if (rv != 0) {
        return rv == ERR_STOPPED || rv == ERR_NOSPACE ? CHECK_MS : FAILED_MS;
    }
    return pauses ? w->compaction.limits.pause_ms : CHECK_MS;
}

static void *auto_main(void *arg)
{
    struct wal_private *w = arg;
    /* The program may still set its options. */
    uint64_t next_ns = wal_now_ns(w) + (uint64_t)CHECK_MS * NS_PER_MS;

    pthread_mutex_lock(&w->lock);
    while (!w->compaction.stop) {
        uint64_t now = wal_now_ns(w);

        if (!is_running(w) || commit_failure(w, NULL) != 0) {
            next_ns = now + (uint64_t)SLEEP_MS * NS_PER_MS;
        } else if (now >= next_ns) {
            uint64_t ms;

            pthread_mutex_unlock(&w->lock);
            ms = check_ms(w);
            pthread_mutex_lock(&w->lock);
            next_ns = wal_now_ns(w) + ms * NS_PER_MS;
            continue;
        }
        service_wait_until(&w->compaction.wake, &w->lock, next_ns);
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
        c->opened_bytes = wal_log_bytes_locked(w);
        set_catch_up(w,
                     w->estimate.opened_seq > 0 &&
                         w->estimate.opened_seq == raftlog_last_index(w->log));
    }
    pthread_cond_broadcast(&c->wake);
    pthread_mutex_unlock(&w->lock);
    compact_leave(w);
    return rv;
}

void compact_auto_stop(struct wal_private *w)
{
    struct compaction *c = &w->compaction;

    if (is_running(w) && must_catch_up(w)) {
        catch_up_in_close(w);
    }
    pthread_mutex_lock(&w->lock);
    c->stop = true;
    pthread_cond_broadcast(&c->wake);
    pthread_mutex_unlock(&w->lock);
    if (c->has_thread) {
        pthread_join(c->thread, NULL);
        c->has_thread = false;
    }
}
