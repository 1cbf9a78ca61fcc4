#include "node/snapshots/pace.h"

#include "node/snapshots/private.h"
#include "util/number.h"

enum {
    CLIENT_FACTOR = 3,
    TICK_US = 100 * 1000,
    /* The loop's time to start a step and to learn of its end. */
    HANDOVER_US = 50,
    /* A longer step has met a stall, which the job has not caused. */
    STEP_US_MAX = 500 * 1000
};

static void read_totals(struct pace *p, const struct snapshots *s,
                        const struct raftlog_stats *log)
{
    p->now_us = node_io_now_us(&s->io);
    p->loop_us = s->io.cpu_us != NULL ? s->io.cpu_us(s->io.ctx) : 0;
    p->log_us = log->write_us_total + log->sync_us_total;
}

void pace_init(struct pace *p, const struct snapshots *s, unsigned n_passes)
{
    struct raftlog_stats log;

    raftlog_get_stats(s->log, &log);
    *p = (struct pace){.n_passes = n_passes,
                       .started_ms = snapshots_now_ms(s),
                       .plain_bytes = log.plain_bytes,
                       .job_us = s->io.job_us,
                       .ctx = s->io.ctx};
    read_totals(p, s, &log);
}

/* Add the time that clients have left since the last call. */
static void raise_credit(struct pace *p, const struct snapshots *s,
                         const struct raftlog_stats *log)
{
    struct pace last = *p;
    uint64_t us, used_us;

    read_totals(p, s, log);
    us = number_excess(p->now_us, last.now_us);
    used_us = number_max(number_excess(p->loop_us, last.loop_us),
                         number_excess(p->log_us, last.log_us));
    p->credit_us += (int64_t)number_excess(us, CLIENT_FACTOR * used_us);
    if (p->credit_us > TICK_US) {
        p->credit_us = TICK_US;
    }
}

bool pace_allows(struct pace *p, const struct snapshots *s, uint64_t bytes)
{
    /* Until the next tick, where a pause would end. */
    uint64_t ms = snapshots_now_ms(s) - p->started_ms + TICK_US / 1000;
    struct raftlog_stats log;

    if (p->credit_us >= 0) {
        return true;
    }
    raftlog_get_stats(s->log, &log);
    raise_credit(p, s, &log);
    return p->credit_us >= 0 || disk_is_short(s) || heal_is_urgent(s) ||
           bytes < s->options->compact_rate_bytes / 1000 * ms ||
           bytes / p->n_passes < log.plain_bytes - p->plain_bytes;
}

void pace_run(struct pace *p, void (*step)(void *arg), void *arg)
{
    uint64_t begin_us = p->job_us != NULL ? p->job_us(p->ctx) : 0;

    step(arg);
    p->step_us = p->job_us != NULL ? p->job_us(p->ctx) - begin_us : 0;
}

/* Steps that could not wait leave no debt, except for the last one. */
void pace_step_done(struct pace *p, uint64_t loop_us)
{
    p->credit_us = (p->credit_us > 0 ? p->credit_us : 0) -
                   (int64_t)number_min(p->step_us, STEP_US_MAX);
    p->loop_us += loop_us + HANDOVER_US; /* not the time of clients */
}
