/* Starts and throttles automatic compaction.
 *
 * A compaction is due when enough entries are not covered by the chain and
 * enough of them are superseded (estimate.c), when their bytes exceed a limit,
 * or when the disk is full.
 *
 * The thread sleeps between its steps to stay within its shares of disk and
 * processor. It ends a compaction early when automatic compaction is stopped,
 * and does not sleep while an API call waits for it. */
#include "persist/compact.h"

#include <string.h>

enum {
    NS_PER_MS = 1000000,
    NS_PER_S = 1000000000,
    CPU_PERCENT = 25, /* of one core */
    CHECK_MS = 200,
    SLEEP_MS = 1000,         /* between checks while stopped */
    FAILED_MS = 5000,        /* after an error other than a full disk */
    CHECK_BYTES = 16 * 1024, /* about 0.1 ms of work */
    NAP_NS_MAX = 100 * NS_PER_MS,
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
static uint64_t allowed_at(const struct throttle *p)
{
    uint64_t rate = wal_option_get(p->w, WAL_OPTION_COMPACT_RATE);
    uint64_t cpu = (cpu_ns() - p->cpu_start_ns) / CPU_PERCENT * 100;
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
    return w->compaction.stop || !is_running(w);
}

static bool is_urgent(const struct wal_private *w)
{
    return __atomic_load_n(&w->compaction.n_urgent, __ATOMIC_RELAXED) > 0;
}

void compact_enter(struct wal_private *w)
{
    __atomic_add_fetch(&w->compaction.n_urgent, 1, __ATOMIC_RELAXED);
    pthread_mutex_lock(&w->lock);
    pthread_cond_broadcast(&w->compaction.wake);
    pthread_mutex_unlock(&w->lock);
    pthread_mutex_lock(&w->compaction.lock);
    __atomic_sub_fetch(&w->compaction.n_urgent, 1, __ATOMIC_RELAXED);
}

int throttle_spend(void *throttle, uint64_t bytes)
{
    struct throttle *p = throttle;
    struct wal_private *w = p->w;
    uint64_t until;
    bool stopped;

    p->bytes += bytes;
    p->unchecked += bytes;
    if (!p->limited || p->unchecked < CHECK_BYTES) {
        return 0;
    }
    p->unchecked = 0;
    until = allowed_at(p);
    pthread_mutex_lock(&w->lock);
    stopped = is_stopped(w);
    while (!stopped && !is_urgent(w) && wal_now_ns(w) < until) {
        uint64_t nap = wal_now_ns(w) + NAP_NS_MAX;
        service_wait_until(&w->compaction.wake, &w->lock,
                           nap < until ? nap : until);
        stopped = is_stopped(w);
    }
    pthread_mutex_unlock(&w->lock);
    return stopped ? ERR_STOPPED : 0;
}

/* ---- entries of earlier processes -----------------------------------------*/

struct count {
    struct distinct keys;
    struct throttle *throttle;
};

static int on_old_entry(void *ctx, uint64_t seq, const struct entry *e)
{
    struct count *c = ctx;

    (void)seq;
    if (e->kind != ENTRY_NOOP) {
        distinct_add(&c->keys, e->key);
    }
    return throttle_spend(c->throttle, e->key.size + e->value.size);
}

int compact_count_old(struct wal_private *w, struct throttle *throttle,
                      struct err_info *info)
{
    struct count c;
    uint64_t first = compact_chain_to(w) + 1;
    int rv = 0;

    distinct_clear(&c.keys);
    c.throttle = throttle;
    if (first <= w->estimate.opened_seq) {
        rv = log_read(w, first, w->estimate.opened_seq, on_old_entry, &c, info);
    }
    if (rv == 0) {
        pthread_mutex_lock(&w->lock);
        estimate_count_old(&w->estimate, &c.keys);
        pthread_mutex_unlock(&w->lock);
    }
    return rv;
}

/* ---- whether it is due ----------------------------------------------------*/

enum due { NOT_DUE, COUNT_FIRST, DUE };

static bool is_demanded(struct wal_private *w)
{
    uint64_t limit = wal_option_get(w, WAL_OPTION_COMPACT_LOG_BYTES);
    struct raftlog_stats log;

    pthread_mutex_lock(&w->lock);
    raftlog_get_stats(w->log, &log);
    pthread_mutex_unlock(&w->lock);
    return log.no_space || (limit > 0 && wal_log_bytes(w) >= limit);
}

static enum due check_due(struct wal_private *w)
{
    double ratio = (double)wal_option_get(w, WAL_OPTION_COMPACT_RATIO) / 100;
    uint64_t n_entries;
    double superseded = estimate_superseded(w, &n_entries);
    bool is_counted;

    if (n_entries > 0 && is_demanded(w)) {
        return DUE;
    }
    if (n_entries < wal_option_get(w, WAL_OPTION_COMPACT_THRESHOLD)) {
        return NOT_DUE;
    }
    pthread_mutex_lock(&w->lock);
    is_counted = w->estimate.is_old_counted;
    pthread_mutex_unlock(&w->lock);
    if (!is_counted) {
        return COUNT_FIRST;
    }
    return superseded >= ratio ? DUE : NOT_DUE;
}

bool compact_is_due(struct wal_private *w)
{
    return check_due(w) == DUE;
}

/* ---- compacting -----------------------------------------------------------*/

int compact_now(struct wal_private *w, bool limited, struct err_info *info)
{
    uint64_t started = wal_now_ns(w);
    struct throttle throttle;
    uint64_t to;
    int rv;

    pthread_mutex_lock(&w->compaction.lock);
    info->message[0] = '\0';
    pthread_mutex_lock(&w->lock);
    to = raftlog_last_index(w->log);
    estimate_cut(&w->estimate);
    rv = limited && is_stopped(w) ? ERR_STOPPED : 0;
    pthread_mutex_unlock(&w->lock);
    rv = rv == 0 ? commit_force(w, info) : rv;
    if (rv == 0) {
        throttle_start(&throttle, w, limited);
        rv = compact_range(w, to, &throttle, info);
    }
    compact_end(w, rv, started);
    pthread_mutex_unlock(&w->compaction.lock);
    if (rv != 0 && info->message[0] == '\0') {
        (void)err_set(info, rv, "cannot compact %s: %s", w->dir, err_text(rv));
    }
    return rv;
}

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
    enum due due = check_due(w);
    int rv = 0;

    compact_space_follow(w);
    if (due == COUNT_FIRST) {
        struct throttle throttle;

        pthread_mutex_lock(&w->compaction.lock);
        throttle_start(&throttle, w, true);
        rv = compact_count_old(w, &throttle, &info);
        pthread_mutex_unlock(&w->compaction.lock);
        due = rv == 0 ? check_due(w) : NOT_DUE;
    }
    if (due == DUE) {
        rv = compact_due(w, &info);
    }
    /* More segments may have reached the age limit of the options. */
    pthread_mutex_lock(&w->compaction.lock);
    compact_release(w);
    pthread_mutex_unlock(&w->compaction.lock);
    if (rv != 0) {
        return rv == ERR_STOPPED || rv == ERR_NOSPACE ? CHECK_MS : FAILED_MS;
    }
    return due == DUE ? w->compaction.limits.pause_ms : CHECK_MS;
}

static void *auto_main(void *arg)
{
    struct wal_private *w = arg;
    uint64_t next_ns = 0;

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
    compact_space_keep(w);
    if (!c->has_thread && w->environment.threads) {
        rv = service_thread(&c->thread, auto_main, w, info);
        c->has_thread = rv == 0;
    }
    pthread_mutex_unlock(&c->lock);
    pthread_mutex_lock(&w->lock);
    if (rv == 0) {
        __atomic_store_n(&wal->compact_running, 1, __ATOMIC_RELAXED);
        __atomic_store_n(&w->compact_running, true, __ATOMIC_RELAXED);
    }
    pthread_cond_broadcast(&c->wake);
    pthread_mutex_unlock(&w->lock);
    return rv;
}

void compact_auto_stop(struct wal_private *w)
{
    struct compaction *c = &w->compaction;

    pthread_mutex_lock(&w->lock);
    c->stop = true;
    pthread_cond_broadcast(&c->wake);
    pthread_mutex_unlock(&w->lock);
    if (c->has_thread) {
        pthread_join(c->thread, NULL);
        c->has_thread = false;
    }
}
