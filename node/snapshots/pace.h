/* Decides when a snapshot or merge may take its next step.
 *
 * The job gets the time that clients leave. Their time is that of the event
 * loop or that of the log's writes, whichever is longer. It counts three
 * times, because requests queue long before a processor or disk is fully used.
 * A job that slows the log's writes thereby reduces its own time.
 *
 * A job never pauses while it is slower than compact_rate_bytes. The time of
 * the log's writes includes the wait for each sync, so one steady writer would
 * otherwise leave the job no time, on a disk that is almost idle.
 *
 * A job does not pause either while the disk is short, while the node heals, or
 * while it has processed fewer bytes than were logged since it began. So a
 * delta ends before the next one is due, and a merge before the new log is as
 * large as its result.
 *
 * Calling sequence: pace_init; for each step pace_allows, pace_run in the pool
 * thread, and pace_step_done. After a refusal, ask again in the next tick.
 * Thread: the loop, except for pace_run. */
#ifndef NODE_SNAPSHOTS_PACE_H
#define NODE_SNAPSHOTS_PACE_H

#include <stdbool.h>
#include <stdint.h>

struct snapshots;

struct pace {
    int64_t credit_us; /* the time left for steps; negative: a debt */
    unsigned n_passes;
    uint64_t started_ms;
    uint64_t plain_bytes; /* of raftlog_stats, when the job began */
    /* When the credit was last raised: the time, and the totals until then. */
    uint64_t now_us, loop_us, log_us;
    uint64_t (*job_us)(void *ctx); /* of struct node_io, with its ctx */
    void *ctx;
    uint64_t step_us; /* the pool thread's during a step */
};

/* n_passes: how often the job processes each record. */
void pace_init(struct pace *p, const struct snapshots *s, unsigned n_passes);
/* Whether a job may continue. bytes: the keys and values that it has processed,
 * in all passes. */
bool pace_allows(struct pace *p, const struct snapshots *s, uint64_t bytes);
/* Call step(arg), and measure its duration. A busy loop does not add to it. */
void pace_run(struct pace *p, void (*step)(void *arg), void *arg);
/* loop_us: the time for which the step has also used the loop. */
void pace_step_done(struct pace *p, uint64_t loop_us);

#endif
