/* Bounds the time that a restart or a lagging follower spends applying entries.
 *
 * "Work" is the time spent applying entries, which the replica reports. A
 * restart repeats the work since the last snapshot. A follower's "backlog" is
 * the committed entries that it has not applied. W is snapshot_work_us.
 *
 * A snapshot is due after W of work. A few bytes of log can change a lot of
 * data, so such a snapshot can be larger than the log that it replaces. To
 * limit disk wear, the next one then waits until those extra bytes, divided by
 * the work since, are at most a quarter of compact_rate_bytes per second.
 *
 * A node that stops after at least W / 4 of work takes a snapshot. It waits for
 * the snapshot no longer than the work has taken, and at most W.
 *
 * A follower asks the leader for its snapshot chain if loading the chain is
 * faster by W than applying the backlog. fetch.c and installer.c then skip the
 * entries that the chain covers.
 *
 * The time for the backlog is estimated from the entries applied last. A wrong
 * estimate causes a needless fetch or a longer replay, but loses no data. */
#include "node/snapshots/private.h"

#include "util/number.h"

enum {
    /* Applying pauses every 10 ms. A step that took far longer usually means
     * that the process was stalled, so only this much of it counts as work. */
    STEP_US_MAX = 200000,
    /* The least time between two requests for the leader's snapshot. */
    ASK_MS = 1000,
    /* The speed of loading a snapshot and reading the log at a start, on one
     * core of 3 GHz and with the files in the page cache. */
    LOAD_NS_PER_RECORD = 350,
    LOAD_BYTES_PER_US = 500,
    LOG_BYTES_PER_US = 1000
};

/* ---- work since the last snapshot ---- */

/* Measure the mean time to apply an entry while committed entries are waiting.
 * Each sample covers at least two entries and a quarter of snapshot_work_us.
 * The mean is set to 0 once the node has caught up. */
static void sample_backlog(struct snapshots *s, uint64_t us, uint64_t applied,
                           uint64_t commit)
{
    struct replay *p = &s->replay;
    uint64_t n_entries = applied - p->sample_index;

    p->sample_us += us;
    if (applied >= commit) {
        p->entry_ns = 0;
    } else if (p->sample_us >= s->options->snapshot_work_us / 4 &&
               n_entries >= 2) {
        p->entry_ns = p->sample_us * 1000 / n_entries;
    } else {
        return;
    }
    p->sample_us = 0;
    p->sample_index = applied;
}

void snapshots_worked(struct snapshots *s, uint64_t us, uint64_t applied_index,
                      uint64_t commit_index)
{
    us = number_min(us, STEP_US_MAX);
    s->replay.pending_us += us;
    s->replay.total_us += us;
    sample_backlog(s, us, applied_index, commit_index);
}

bool replay_is_long(const struct snapshots *s)
{
    const struct replay *p = &s->replay;

    return p->pending_us >= s->options->snapshot_work_us &&
           p->pending_us >= p->wear_us;
}

void replay_snapshot_started(struct snapshots *s)
{
    s->replay.was_long = replay_is_long(s);
    s->replay.pending_at_start_us = s->replay.pending_us;
}

void replay_snapshot_done(struct snapshots *s, uint64_t file_bytes,
                          uint64_t log_bytes)
{
    struct replay *p = &s->replay;
    uint64_t bytes_per_ms = s->options->compact_rate_bytes / 4 / 1000 + 1;

    p->pending_us -= p->pending_at_start_us;
    p->wear_us = p->was_long && file_bytes > log_bytes
                     ? (file_bytes - log_bytes) / bytes_per_ms * 1000
                     : 0;
}

void replay_reset(struct replay *p, uint64_t applied_index)
{
    *p = (struct replay){.total_us = p->total_us,
                         .stop_ms = p->stop_ms,
                         .sample_index = applied_index};
}

/* ---- estimates ---- */

static uint64_t load_us(const struct snapshot_manifest *chain)
{
    uint64_t n_records = 0;

    for (unsigned i = 0; i < chain->n_files; i++) {
        n_records += chain->files[i].n_records;
    }
    return n_records * LOAD_NS_PER_RECORD / 1000 +
           snapshot_chain_bytes(chain, 0) / LOAD_BYTES_PER_US;
}

uint64_t snapshots_backlog_us(const struct snapshots *s, uint64_t index)
{
    uint64_t applied = snapshots_view(s).applied_index;
    double us = index > applied ? (double)(index - applied) *
                                      (double)s->replay.entry_ns / 1000
                                : 0;

    return us < (double)(UINT64_MAX / 4) ? (uint64_t)us : UINT64_MAX / 4;
}

uint64_t replay_restart_us(const struct snapshots *s)
{
    uint64_t log_bytes =
        raftlog_plain_bytes(s->log, raftlog_first_index(s->log));

    return load_us(&s->chain) + log_bytes / LOG_BYTES_PER_US +
           s->replay.pending_us +
           snapshots_backlog_us(s, snapshots_view(s).commit_index);
}

/* ---- a follower with a backlog ---- */

/* Fetching the leader's snapshot is worthwhile only if applying the waiting
 * entries would take at least this long. The time to load counts twice, because
 * a fetched snapshot is read once to check it and once to load it. */
static uint64_t skip_us_min(const struct snapshots *s,
                            const struct snapshot_manifest *chain)
{
    return s->options->snapshot_work_us + 2 * load_us(chain);
}

static uint64_t last_index(const struct snapshot_manifest *chain)
{
    return chain->files[chain->n_files - 1].to;
}

bool replay_should_fetch(const struct snapshots *s,
                         const struct snapshot_manifest *chain)
{
    return snapshots_backlog_us(s, last_index(chain)) >= skip_us_min(s, chain);
}

bool replay_should_install(const struct snapshots *s,
                           const struct snapshot_manifest *chain)
{
    return !snapshots_view(s).is_leader &&
           snapshots_backlog_us(s, last_index(chain)) >
               s->options->snapshot_work_us / 2;
}

void replay_tick(struct snapshots *s)
{
    struct replay *p = &s->replay;
    struct snapshots_view v = snapshots_view(s);
    struct wire_message m = {.type = WIRE_SNAPSHOT_FETCH};
    struct wire_frame frame;
    uint64_t index;

    if (p->entry_ns == 0 || v.is_leader || v.leader_id == 0 ||
        snapshots_is_receiving(s) || snapshots_now_ms(s) < p->ask_ms) {
        return;
    }
    index =
        v.applied_index + skip_us_min(s, &s->chain) * 1000 / p->entry_ns + 1;
    if (index <= v.commit_index) {
        p->ask_ms = snapshots_now_ms(s) + ASK_MS;
        /* The index that the leader's snapshot must reach; see
         * serve_request. */
        m.as.snapshot.range.offset = index;
        m.as.snapshot.range.size = 1;
        wire_encode(&m, &frame);
        s->node.send(s->node.ctx, v.leader_id, &frame);
    }
}

/* ---- a node that stops ---- */

bool snapshots_prepare_stop(struct snapshots *s)
{
    struct replay *p = &s->replay;
    uint64_t work_us = s->options->snapshot_work_us;
    uint64_t now = snapshots_now_ms(s);

    if (p->stop_ms == 0) {
        p->stop_ms = now + number_min(p->pending_us, work_us) / 1000;
    }
    p->is_stopping =
        now < p->stop_ms && p->pending_us >= work_us / 4 &&
        (s->snapshotter != NULL || compaction_is_quick(s, p->stop_ms - now));
    if (p->is_stopping) {
        compaction_tick(s);
    }
    return heal_delays_stop(s) || p->is_stopping;
}
