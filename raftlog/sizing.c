/* Measures the load and the disk of a running log, and keeps its disk budget
 * (budget.h) up to date. */
#include "raftlog/internal.h"

#include "util/number.h"

enum {
    PERIOD_MS = 2 * 60 * 1000,
    MEAN_FRAMES = 64,
    MEASURE_MS = 100,
    /* A compaction during which the log writes less shows that it is quiet. */
    QUIET_BYTES = 1024 * 1024
};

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
    uint64_t least;

    z->measured_ms = log->io.now_ms(log->io.ctx);
    if (z->has_owner_limit) {
        return;
    }
    if (file_free_bytes(log->pool_dir, &least) != 0 ||
        least > BUDGET_UNKNOWN_BYTES) {
        least = BUDGET_UNKNOWN_BYTES;
    }
    least = number_excess(least + log->stats.bytes_on_disk, z->left_free_bytes);
    least = number_min(number_max(z->limit.bytes, least), least + z->job_bytes);
    z->limit = (struct budget_limit){least, least, false};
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
        .waiting_bytes = log->commit.unframed_bytes,
        .limit = z->limit,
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
    log->sizing.snapshots = *snapshots;
    sizing_update(log);
}

void raftlog_set_limit(struct raftlog *log, const struct budget_limit *limit)
{
    bool is_awaited = log->options.awaits_limit && !log->sizing.has_owner_limit;

    log->sizing.limit = *limit;
    log->sizing.has_owner_limit = true;
    sizing_update(log);
    if (is_awaited) {
        space_maintain(log);
    }
}

void raftlog_leave_free(struct raftlog *log, uint64_t bytes)
{
    struct sizing *z = &log->sizing;
    bool is_more = bytes > z->left_free_bytes;

    log->sizing.limit.bytes = is_more ? 0 : z->limit.bytes;
    z->left_free_bytes = bytes;
    measure_volume(log);
    sizing_update(log);
    if (is_more && log->requested_bytes == 0 &&
        log->n_segments + log->n_pool >= 2 &&
        log->stats.bytes_on_disk + z->job_bytes > z->limit.bytes) {
        space_cancel_prepare(log);
    }
}

struct raftlog_usage raftlog_usage(const struct raftlog *log)
{
    return (struct raftlog_usage){
        .file_bytes = log->stats.bytes_on_disk + log->sizing.job_bytes,
        .used_bytes = log->stats.bytes_on_disk - space_pool_bytes(log),
        .job_bytes = log->sizing.job_bytes,
        .segment_bytes = log->budget.segment_bytes,
        .segment_bytes_min = log->options.segment_bytes_min,
        .segment_bytes_max = log->options.segment_bytes,
        .limit_bytes = log->sizing.limit.bytes,
        .unframed_bytes = log->commit.unframed_bytes,
        .n_segments = log->n_segments,
        .n_refusals = log->stats.n_refusals,
        .is_full = log->no_space,
        .is_shrinking = raftlog_is_shrinking(log)};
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
