/* Keeps the pace between appends and the automatic compaction.
 *
 * The log that waits has a limit, from the data and from the disk. Above half
 * of it, the compaction does not pause. Above all of it, each appended byte
 * also costs a delay, which grows with the square of the excess. So the appends
 * settle at the rate of the compaction, also during a long merge.
 *
 * Otherwise the compaction sleeps between its steps, to stay within its shares
 * of disk and processor. It does not sleep while an API call waits for it. */
#include "persist/compact.h"

#include <string.h>

#include "util/number.h"

enum {
    CPU_PERCENT = 25,         /* of one core */
    CHECK_BYTES = 256 * 1024, /* about 1 ms of work */
    NAP_NS_MIN = 20 * NS_PER_MS,
    NAP_NS_MAX = 100 * NS_PER_MS,
    DATA_FACTOR = 2,
    DISK_PART = 3,
    DISK_LIMIT_MIN = 2 * 1024 * 1024,
    MEASURE_BYTES = 64 * 1024, /* appended between two measurements */
    BYTE_NS = 32,              /* the delay of a byte at twice the limit */
    /* An append waits at most this long, and this long for each byte. */
    DELAY_NS_MAX = 500 * NS_PER_MS,
    BYTE_NS_MAX = 1000
};

/* Return the length of the log as a multiple of its limit. The caller holds
 * `lock`. */
static double log_length(const struct wal_private *w)
{
    const struct estimate *e = &w->estimate;
    uint64_t option = wal_option_get(w, WAL_OPTION_COMPACT_LOG_BYTES);
    uint64_t data =
        e->live.unit > 0 ? live_bytes(&e->live) : w->counters.chain_bytes;
    uint64_t for_data = number_max(number_min(DATA_FACTOR * data, option),
                                   w->compaction.limits.burst_bytes);
    int64_t spare = w->compaction.plan.spare_bytes;
    uint64_t for_disk =
        number_max(number_min(raftlog_usage(w->log).limit_bytes / DISK_PART,
                              spare > 0 ? (uint64_t)spare : 0),
                   DISK_LIMIT_MIN);
    double of_data =
        option == 0 ? 0 : (double)wal_log_bytes(w) / (double)for_data;
    double of_disk = (double)raftlog_frame_bytes(w->log, e->covered_seq + 1) /
                     (double)for_disk;

    /* A log that is kept short is compacted whenever its files are full. */
    return of_data > of_disk || compact_space_is_in_use(w) ? of_data : of_disk;
}

bool pace_is_behind(const struct wal_private *w)
{
    uint64_t option = wal_option_get(w, WAL_OPTION_COMPACT_LOG_BYTES);

    return log_length(w) > 0.5 || (option > 0 && wal_log_bytes(w) > option);
}

static bool has_own_rate(const struct wal_private *w)
{
    return wal_option_is_chosen(w, WAL_OPTION_COMPACT_RATE) &&
           wal_option_get(w, WAL_OPTION_COMPACT_RATE) > 0;
}

/* ---- the appends ----------------------------------------------------------*/

/* Return the delay of one byte. It is 0 unless waiting helps the thread. */
static double byte_ns(const struct wal_private *w)
{
    double excess = log_length(w) - 1;

    return excess > 0 && compact_can_run(w) && !w->compaction.is_idle &&
                   !has_own_rate(w)
               ? BYTE_NS * excess * excess
               : 0;
}

/* Wait until a time, or until the chain covers more than `seq`. */
static void delay(struct wal_private *w, uint64_t until_ns, uint64_t seq)
{
    uint64_t started = wal_now_ns(w);

    while (w->pace.byte_ns > 0 && w->estimate.covered_seq <= seq &&
           compact_wait(w, until_ns)) {
        w->pace.byte_ns = byte_ns(w);
    }
    histogram_record(&w->counters.stall_ns, wal_now_ns(w) - started);
}

void pace_append(struct wal_private *w, size_t bytes)
{
    struct pace *p = &w->pace;
    bool is_first = !p->has_begun;

    p->has_begun = true;
    p->unmeasured_bytes += bytes;
    if (is_first || p->unmeasured_bytes >= MEASURE_BYTES) {
        p->unmeasured_bytes = 0;
        p->byte_ns = byte_ns(w);
        if (compact_can_run(w) && pace_is_behind(w)) {
            compact_wake(w);
        }
    }
    /* A process that never closes can be too short for any compaction. */
    if (is_first && p->byte_ns > 0) {
        delay(w, wal_now_ns(w) + DELAY_NS_MAX, w->estimate.covered_seq);
    }
    p->owed_ns += p->byte_ns * (double)bytes;
    if (p->owed_ns >= NS_PER_MS) { /* a shorter sleep is not exact */
        uint64_t now = wal_now_ns(w);

        p->until_ns =
            number_min(number_max(p->until_ns, now) + (uint64_t)p->owed_ns,
                       now + DELAY_NS_MAX + (uint64_t)bytes * BYTE_NS_MAX);
        p->owed_ns = 0;
        delay(w, p->until_ns, UINT64_MAX);
    }
}

/* ---- the compaction -------------------------------------------------------*/

void throttle_start(struct throttle *p, struct wal_private *w, bool limited)
{
    memset(p, 0, sizeof *p);
    p->w = w;
    p->limited = limited;
    p->start_ns = wal_now_ns(w);
    p->cpu_start_ns = service_clock_ns(CLOCK_THREAD_CPUTIME_ID);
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

/* Forget what was spent while the log is too long. A rate that the program has
 * set stays a limit. The caller holds `lock`. */
static void give_way_if_behind(struct throttle *p)
{
    if (!pace_is_behind(p->w)) {
        return;
    }
    if (has_own_rate(p->w)) {
        p->cpu_start_ns = service_clock_ns(CLOCK_THREAD_CPUTIME_ID);
    } else {
        throttle_start(p, p->w, true);
    }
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
    cpu = service_clock_ns(CLOCK_THREAD_CPUTIME_ID);
    pthread_mutex_lock(&w->lock);
    for (uint64_t ahead = NAP_NS_MIN;; ahead = 0) {
        uint64_t now, until;

        give_way_if_behind(p);
        until = allowed_at(p, cpu);
        now = wal_now_ns(w);
        stopped = compact_must_end(w);
        if (stopped || w->compaction.n_urgent > 0 || now + ahead >= until) {
            break;
        }
        service_wait_until(&w->compaction.wake, &w->lock,
                           number_min(now + NAP_NS_MAX, until));
    }
    pthread_mutex_unlock(&w->lock);
    return stopped ? ERR_STOPPED : 0;
}
