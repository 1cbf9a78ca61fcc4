/* Implements the threads of an open log.
 *
 * The job thread runs the log's blocking work: filling, switching and releasing
 * files, and reading old entries. The service thread completes writes that no
 * append waits for, and runs everything that is due by time. Without threads
 * (tests), a caller that waits for the log runs its jobs. */
#include "persist/compact.h"

#include <assert.h>
#include <signal.h>
#include <string.h>

enum { TICK_MS = 100, IDLE_TICK_MS = 1000 };

uint64_t service_clock_ns(clockid_t clock)
{
    struct timespec t;

    clock_gettime(clock, &t);
    return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec;
}

static uint64_t monotonic_ns(void)
{
    return service_clock_ns(CLOCK_MONOTONIC);
}

static uint64_t wall_ms(void)
{
    return service_clock_ns(CLOCK_REALTIME) / NS_PER_MS;
}

const struct wal_environment wal_environment_default = {true, monotonic_ns,
                                                        wall_ms};

void service_wait_until(pthread_cond_t *cond, pthread_mutex_t *lock,
                        uint64_t at_ns)
{
    struct timespec t;

    t.tv_sec = (time_t)(at_ns / NS_PER_S);
    t.tv_nsec = (long)(at_ns % NS_PER_S);
    (void)pthread_cond_timedwait(cond, lock, &t);
}

/* ---- callbacks of the log -------------------------------------------------*/

static void on_work(void *ctx, void (*work)(void *arg), void (*done)(void *arg),
                    void *arg)
{
    struct service *s = &((struct wal_private *)ctx)->service;
    struct wal_job job = {work, done, arg};

    assert(s->n_jobs < WAL_JOBS_MAX);
    s->jobs[(s->jobs_head + s->n_jobs) % WAL_JOBS_MAX] = job;
    s->n_jobs++;
    s->n_open++;
    pthread_cond_signal(&s->job_wake);
}

/* Does nothing, because commit_wait checks for progress after each poll. */
static void on_progress(void *ctx)
{
    (void)ctx;
}

static void on_fatal(void *ctx, const struct err_info *info)
{
    struct err_info failure = *info;

    if (info->code == ERR_CORRUPT) {
        wal_add_rescue(((struct wal_private *)ctx)->dir, &failure);
    } else {
        err_add(&failure,
                "; check the disk, then close the log and open it again");
    }
    commit_fail(ctx, &failure);
}

static uint64_t on_now_ms(void *ctx)
{
    return wal_now_ns(ctx) / NS_PER_MS;
}

static uint64_t on_now_us(void *ctx)
{
    return wal_now_ns(ctx) / 1000;
}

static uint64_t on_clock_ms(void *ctx)
{
    const struct wal_private *w = ctx;

    return w->environment.clock_ms != NULL ? w->environment.clock_ms() : 0;
}

void service_io(struct wal_private *w, struct raftlog_io *io)
{
    memset(io, 0, sizeof *io);
    io->ctx = w;
    io->work = on_work;
    io->progress = on_progress;
    io->fatal = on_fatal;
    io->now_ms = on_now_ms;
    io->now_us = on_now_us;
    io->clock_ms = on_clock_ms;
}

/* ---- jobs -----------------------------------------------------------------*/

static bool take_job(struct service *s, struct wal_job *job)
{
    if (s->n_jobs == 0) {
        return false;
    }
    *job = s->jobs[s->jobs_head];
    s->jobs_head = (s->jobs_head + 1) % WAL_JOBS_MAX;
    s->n_jobs--;
    return true;
}

static void check_descriptors(struct wal_private *w)
{
    if (w->log != NULL && wal_log_stats(w).no_files &&
        wal_log_stats(w).pending_bytes > 0) {
        commit_use_spares(&w->commit);
    }
}

static void *job_main(void *arg)
{
    struct wal_private *w = arg;
    struct service *s = &w->service;
    struct wal_job job;

    pthread_mutex_lock(&w->lock);
    for (;;) {
        while (s->n_jobs == 0 && !s->jobs_stop) {
            pthread_cond_wait(&s->job_wake, &w->lock);
        }
        if (!take_job(s, &job)) {
            break;
        }
        /* Before a new segment takes the space: a burst can fill the disk
         * between two checks of the automatic compaction. */
        compact_space_plan(w);
        pthread_mutex_unlock(&w->lock);
        compact_space_follow(w);
        job.work(job.arg);
        pthread_mutex_lock(&w->lock);
        job.done(job.arg);
        check_descriptors(w);
        s->n_open--;
        pthread_cond_broadcast(&w->commit.progress);
        if (w->log != NULL) {
            service_wake(w);
        }
    }
    pthread_mutex_unlock(&w->lock);
    return NULL;
}

bool service_run_job(struct wal_private *w)
{
    struct wal_job job;

    if (!take_job(&w->service, &job)) {
        return false;
    }
    job.work(job.arg);
    job.done(job.arg);
    w->service.n_open--;
    return true;
}

/* ---- time -----------------------------------------------------------------*/

void service_policy(const struct wal_private *w,
                    struct raftlog_sync_policy *out)
{
    uint64_t policy = wal_option_get(w, WAL_OPTION_SYNC_POLICY);

    out->policy = policy == WAL_SYNC_ALWAYS  ? RAFTLOG_SYNC_ALWAYS
                  : policy == WAL_SYNC_BATCH ? RAFTLOG_SYNC_BATCH
                                             : RAFTLOG_SYNC_INTERVAL;
    out->batch_entries = wal_option_get(w, WAL_OPTION_BATCH_SIZE);
    out->interval_ms =
        __atomic_load_n(&w->incremental_running, __ATOMIC_RELAXED)
            ? wal_option_get(w, WAL_OPTION_SYNC_INTERVAL_MS)
            : UINT64_MAX;
}

void service_tick(struct wal_private *w)
{
    struct raftlog_sync_policy *present = &w->service.policy;
    struct raftlog_sync_policy wanted;

    service_policy(w, &wanted);
    if (wanted.policy != present->policy ||
        wanted.batch_entries != present->batch_entries ||
        wanted.interval_ms != present->interval_ms) {
        *present = wanted;
        (void)raftlog_set_sync(w->log, &wanted);
    }
    raftlog_set_compression(w->log,
                            wal_option_get(w, WAL_OPTION_COMPRESSION) != 0);
    raftlog_tick(w->log);
}

static bool has_unwritten(const struct wal_private *w)
{
    return raftlog_persisted_index(w->log) < raftlog_last_index(w->log);
}

void service_wake(struct wal_private *w)
{
    struct service *s = &w->service;
    bool is_writing;

    if (!s->is_asleep || w->commit.polling || w->commit.n_waiting > 0) {
        return;
    }
    is_writing = raftlog_is_writing(w->log);
    if (is_writing || (!s->has_timer && has_unwritten(w))) {
        s->is_asleep = false;
        pthread_cond_signal(&s->wake);
    }
}

/* Sleep until the next tick, or until delayed entries or a sync are due. */
static void rest(struct wal_private *w, uint64_t tick_ns)
{
    struct service *s = &w->service;
    uint64_t now = monotonic_ns();
    uint64_t wake_ns = tick_ns;

    if (raftlog_durable_index(w->log) < raftlog_last_index(w->log)) {
        uint64_t ms =
            has_unwritten(w) ? WAL_WRITE_DELAY_MS : s->policy.interval_ms;

        wake_ns = ms < IDLE_TICK_MS && now + ms * NS_PER_MS < tick_ns
                      ? now + ms * NS_PER_MS
                      : tick_ns;
    }
    s->has_timer = has_unwritten(w) && wake_ns < tick_ns;
    s->is_asleep = true;
    service_wait_until(&s->wake, &w->lock, wake_ns);
    s->is_asleep = false;
    if (wake_ns < tick_ns) {
        raftlog_tick(w->log);
    }
}

static void *service_main(void *arg)
{
    struct wal_private *w = arg;
    uint64_t tick_ms = TICK_MS;
    uint64_t tick_ns = 0;
    uint64_t last_seq = 0;

    pthread_mutex_lock(&w->lock);
    while (!w->service.stop) {
        uint64_t now = monotonic_ns();

        if (now >= tick_ns) {
            service_tick(w);
            tick_ms = last_seq != raftlog_last_index(w->log) ? TICK_MS
                      : tick_ms * 2 < IDLE_TICK_MS           ? tick_ms * 2
                                                             : IDLE_TICK_MS;
            last_seq = raftlog_last_index(w->log);
            tick_ns = now + tick_ms * NS_PER_MS;
        } else if (raftlog_is_writing(w->log) && !w->commit.polling) {
            commit_wait(w, TICK_MS);
        } else {
            rest(w, tick_ns);
        }
    }
    pthread_mutex_unlock(&w->lock);
    return NULL;
}

/* ---- start and stop -------------------------------------------------------*/

void service_init(struct service *s)
{
    wal_cond_init(&s->job_wake);
    wal_cond_init(&s->wake);
}

void service_close(struct service *s)
{
    pthread_cond_destroy(&s->job_wake);
    pthread_cond_destroy(&s->wake);
}

int service_thread(pthread_t *thread, void *(*main)(void *), void *arg,
                   struct err_info *info)
{
    sigset_t all;
    sigset_t before;
    int rv;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    rv = pthread_create(thread, NULL, main, arg);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return rv == 0 ? 0
                   : err_set(info, ERR_NOMEM, "cannot start a thread: %s",
                             strerror(rv));
}

int service_start(struct wal_private *w, struct err_info *info)
{
    struct service *s = &w->service;
    int rv;

    if (!w->environment.threads) {
        return 0;
    }
    rv = service_thread(&s->job_thread, job_main, w, info);
    s->has_job_thread = rv == 0;
    if (rv == 0) {
        rv = service_thread(&s->thread, service_main, w, info);
        s->has_thread = rv == 0;
    }
    return rv;
}

void service_stop(struct wal_private *w)
{
    struct service *s = &w->service;

    pthread_mutex_lock(&w->lock);
    s->stop = true;
    pthread_cond_broadcast(&s->wake);
    pthread_mutex_unlock(&w->lock);
    if (s->has_thread) {
        pthread_join(s->thread, NULL);
        s->has_thread = false;
    }
}

void service_stop_jobs(struct wal_private *w)
{
    struct service *s = &w->service;

    if (s->has_job_thread) {
        pthread_mutex_lock(&w->lock);
        s->jobs_stop = true;
        pthread_cond_signal(&s->job_wake);
        pthread_mutex_unlock(&w->lock);
        pthread_join(s->job_thread, NULL);
        s->has_job_thread = false;
    }
    while (service_run_job(w)) {
    }
}
