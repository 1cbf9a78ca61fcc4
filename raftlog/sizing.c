/* Measures the load and the disk of a running log, and keeps its disk budget
 * (budget.h) up to date.
 *
 * A frame is one write to the log, and plain sizes are those before
 * compression. The pool holds the free segment files. period_mark is the value
 * of stats.written_bytes when the present period of PERIOD_MS began. */
#include "raftlog/internal.h"

#include "util/number.h"

enum {
    PERIOD_MS = 2 * 60 * 1000,
    MEAN_FRAMES = 64,
    MEASURE_MS = 100,
    /* A compaction during which the log writes less shows that it is quiet. */
    QUIET_BYTES = 1024 * 1024
};
static const uint64_t unknown_volume_bytes = UINT64_MAX / 16;

/* ---- the facts ---- */

/* The recent writes are those of this period or of the last one. */
static uint64_t recent_bytes(const struct raftlog *log)
{
    const struct sizing *z = &log->sizing;

    return number_max(z->last_period_bytes,
                      log->stats.written_bytes - z->period_mark);
}

static void begin_period(struct raftlog *log, uint64_t last_bytes)
{
    log->sizing.last_period_bytes = last_bytes;
    log->sizing.period_mark = log->stats.written_bytes;
    log->sizing.period_ms = log->io.now_ms(log->io.ctx);
}

/* Unfinished files take an unknown part of their size. Within that range the
 * earlier result stays, so that the budget does not shrink during each job. */
static void measure_volume(struct raftlog *log)
{
    struct sizing *z = &log->sizing;
    uint64_t least, unknown = z->job_bytes;

    z->measured_ms = log->io.now_ms(log->io.ctx);
    if (file_free_bytes(log->pool_dir, &least) != 0 ||
        least > unknown_volume_bytes) {
        z->volume_bytes = unknown_volume_bytes;
        return;
    }
    least += log->stats.bytes_on_disk + z->snapshots.chain_bytes;
    unknown += z->snapshots.is_writing ? 2 * z->snapshots.base_bytes : 0;
    z->volume_bytes =
        number_min(number_max(z->volume_bytes, least), least + unknown);
}

void sizing_update(struct raftlog *log)
{
    const struct sizing *z = &log->sizing;
    struct budget_facts f = {
        .segment_bytes_min = log->options.segment_bytes_min,
        .segment_bytes_max = log->options.segment_bytes,
        .n_pooled = log->options.n_pooled_max,
        .recent_bytes = recent_bytes(log),
        .frame_bytes = z->frame_sum / MEAN_FRAMES,
        .frame_plain_bytes = z->frame_plain_sum / MEAN_FRAMES,
        .volume_bytes = z->volume_bytes,
        .pool_bytes = space_pool_bytes(log),
        .new_plain_bytes =
            log->stats.plain_bytes - z->snapshots.plain_bytes_at_last_snapshot,
        .new_bytes = raftlog_frame_bytes(log, z->snapshots.index + 1),
        .snapshots = z->snapshots};

    for (const struct segment *s = log->segments; s != NULL; s = s->next) {
        f.used_bytes += s->bytes;
        if (s != log->active && s->max_index > z->snapshots.index) {
            f.new_sealed_bytes += s->bytes;
        }
    }
    log->budget = budget_decide(&f);
}

/* ---- events ---- */

/* The files that a log is opened with count as recent writes: it keeps them
 * through a restart under load. */
void sizing_start(struct raftlog *log, bool is_new)
{
    log->sizing.frame_sum = MEAN_FRAMES * log->align;
    log->sizing.frame_plain_sum = MEAN_FRAMES * log->align;
    begin_period(log, is_new ? 0 : log->stats.bytes_on_disk);
    measure_volume(log);
    sizing_update(log);
}

void sizing_count_frame(struct raftlog *log, uint64_t bytes,
                        uint64_t plain_bytes)
{
    struct sizing *z = &log->sizing;

    z->frame_sum = z->frame_sum - z->frame_sum / MEAN_FRAMES + bytes;
    z->frame_plain_sum =
        z->frame_plain_sum - z->frame_plain_sum / MEAN_FRAMES + plain_bytes;
}

void sizing_job_started(struct raftlog *log, uint64_t bytes)
{
    log->sizing.job_bytes += bytes;
}

void sizing_job_done(struct raftlog *log, uint64_t bytes)
{
    log->sizing.job_bytes -= bytes;
    measure_volume(log);
    sizing_update(log);
}

void sizing_tick(struct raftlog *log)
{
    const struct sizing *z = &log->sizing;
    uint64_t now = log->io.now_ms(log->io.ctx);

    if (now - z->period_ms >= PERIOD_MS) {
        begin_period(log, log->stats.written_bytes - z->period_mark);
    }
    if (now - z->measured_ms >= MEASURE_MS) {
        measure_volume(log);
        sizing_update(log);
    }
}

/* ---- calls by the user of the log ---- */

void raftlog_set_snapshots(struct raftlog *log,
                           const struct budget_snapshots *snapshots)
{
    const struct budget_snapshots *old = &log->sizing.snapshots;
    bool has_other_files = old->chain_bytes != snapshots->chain_bytes ||
                           old->is_writing != snapshots->is_writing;

    log->sizing.snapshots = *snapshots;
    if (has_other_files) {
        measure_volume(log);
    }
    sizing_update(log);
}

const struct budget *raftlog_budget(const struct raftlog *log)
{
    return &log->budget;
}

bool raftlog_shrink(struct raftlog *log, uint64_t written_bytes)
{
    if (log->stats.written_bytes - written_bytes >= QUIET_BYTES) {
        return false;
    }
    begin_period(log, 0);
    sizing_update(log);
    return true;
}
