/* Decides when to take a snapshot, after which the log segments that it covers
 * are released. One is taken for the first of these reasons that holds:
 *   space      the plan of the disk calls for it (disk_plan.h)
 *   requested  CONCORDKV COMPACT
 *   damaged    a file of the node is damaged, and a base replaces it (heal.c)
 *   bytes      the log exceeds its budget (raftlog/budget.h); not while a start
 *              replays it, and less often while it is retained for a reader
 *   entries    snapshot_entries were logged since the last one
 *   work       applying them again would take too long (replay.c)
 *   stop       the node stops, and a snapshot is quick (replay.c)
 *   shrunk     the snapshot files are more than twice as large as the live
 *              data; a base replaces them
 *   threshold  compact_threshold and compact_ratio_percent are reached
 *   deleted    the store's record of deleted keys is half full; if it fills up,
 *              the next snapshot must be a base
 *
 * Since a snapshot is usually a delta, which costs what has changed, the log
 * stays small whatever the size of the data.
 *
 * A base ends the chance to restore an earlier moment from the data directory.
 * So when over half of the data are deleted, their former size counts for
 * another UNDO_MS, or for log_retention_ms if that is longer. With that option,
 * no base is taken only to replace deltas; merger.c does that later. */
#include "node/snapshots/private.h"

#include <string.h>

#include "util/number.h"

enum {
    FILE_OVERHEAD = DISK_BASE_MARGIN_BYTES,
    LIKELY_FILE_OVERHEAD = 16 * 1024,
    /* The plan is made again after this part of its spare space was used. */
    STEP_PART = 16,
    STEP_BYTES_MAX = 256 * 1024,
    SHRUNK_PART = 16,
    UNDO_MS = 50 * 1000,
    /* Bases for a full follower take at most a tenth of the time, and so do
     * snapshots for compact_threshold. */
    REST_FACTOR = 10,
    REST_MS_MIN = 1000,
    /* A merge after less growth costs little. */
    DOUBLED_BYTES_MIN = 16 * 1024 * 1024,
    /* Smaller files do not show how well the data compresses. */
    RATIO_BYTES_MIN = 64 * 1024
};

/* Whether committed entries that the log had at the start are not applied yet.
 * Until they are, the size of the store says little about that of the data.
 * Entry 1 is committed before a leader has confirmed the others. */
static bool is_replaying(const struct snapshots *s)
{
    struct snapshots_view v = snapshots_view(s);
    return v.applied_index < s->found_index &&
           (v.applied_index < v.commit_index || v.commit_index <= 1);
}

/* The most that the entries since the last snapshot add to the next one. */
static uint64_t changed_bytes(const struct compaction *c)
{
    return c->pending_bytes + c->unlogged_bytes;
}

/* ---- superseded bytes ---- */

void snapshots_applied(struct snapshots *s, uint32_t size,
                       const struct store_counts *before,
                       const struct store_counts *after)
{
    struct compaction *c = &s->compaction;
    uint64_t n_replaced = after->n_replaced - before->n_replaced;
    uint64_t n_added = after->n_added - before->n_added;
    c->pending_bytes += size;
    c->unlogged_bytes +=
        number_excess(after->data_bytes, before->data_bytes + size);
    if (n_replaced + n_added == 0) {
        c->superseded_bytes += size;
    } else {
        c->superseded_bytes += size * n_replaced / (n_replaced + n_added);
    }
    if (after->n_cleared != before->n_cleared) {
        c->superseded_bytes = c->pending_bytes;
    }
    /* By the next tick, the log could have taken the space for these data. And
     * the write that follows a deletion must not be judged by the last tick. */
    if (changed_bytes(c) > c->described_until_bytes ||
        (after->data_bytes < before->data_bytes && disk_is_short(s))) {
        compaction_describe(s);
    }
    /* While long entries follow each other, no tick finds the store at rest. */
    if (c->is_due) {
        compaction_tick(s);
    }
}

static unsigned superseded_percent(const struct compaction *c)
{
    return c->pending_bytes == 0
               ? 0
               : (unsigned)(c->superseded_bytes * 100 / c->pending_bytes);
}

void compaction_started(struct compaction *c, uint64_t data_bytes)
{
    c->data_at_start = data_bytes;
    c->pending_at_start = c->pending_bytes;
    c->superseded_at_start = c->superseded_bytes;
    c->unlogged_at_start = c->unlogged_bytes;
    c->new_live_peak = 0;
    c->requested = false;
}

void compaction_done(struct snapshots *s, uint64_t us, uint64_t file_bytes,
                     uint64_t raw_bytes)
{
    struct compaction *c = &s->compaction;
    uint64_t ms = us / 1000;
    c->pause_until_ms = snapshots_now_ms(s) + REST_MS_MIN + REST_FACTOR * ms;
    if (raw_bytes >= RATIO_BYTES_MIN) {
        c->file_bytes = file_bytes;
        c->file_raw_bytes = raw_bytes;
    }
    c->report_ms = 0;
    c->data_at_last = c->data_at_start;
    c->stats.has_last_failed = false;
    c->stats.n_done++;
    c->stats.log_bytes += c->pending_at_start;
    c->stats.saved_bytes += c->superseded_at_start;
    c->stats.ms_total += ms;
    if (ms > c->stats.ms_max) {
        c->stats.ms_max = ms;
    }
    histogram_record(&c->histograms.us, us);
    histogram_record(&c->histograms.written_bytes, file_bytes);
    histogram_record(&c->histograms.saved_bytes, c->superseded_at_start);
    c->pending_bytes -= c->pending_at_start;
    c->unlogged_bytes -= number_min(c->unlogged_at_start, c->unlogged_bytes);
    c->superseded_bytes -= c->superseded_at_start < c->superseded_bytes
                               ? c->superseded_at_start
                               : c->superseded_bytes;
}

void compaction_wrote(struct compaction *c, enum compaction_output output,
                      uint64_t file_bytes, uint64_t raw_bytes)
{
    c->stats.stored_bytes[output] += file_bytes;
    c->stats.raw_bytes[output] += raw_bytes;
    c->stats.written_bytes += file_bytes;
}

void compaction_fetched(struct compaction *c, bool is_base, uint64_t bytes)
{
    if (is_base) {
        c->stats.fetched_base_bytes += bytes;
    } else {
        c->stats.fetched_delta_bytes += bytes;
    }
}

/* A second lack of space suggests that the data compress worse than expected.
 */
void compaction_failed(struct snapshots *s, int status)
{
    struct compaction *c = &s->compaction;
    c->stats.n_failed++;
    c->stats.has_last_failed = true;
    if (status == ERR_NOSPACE && s->disk.n_failures > 0) {
        c->file_raw_bytes = 0;
    }
}

void compaction_has_new_base(struct snapshots *s, uint64_t ms)
{
    struct compaction *c = &s->compaction;
    c->live_peak = c->new_live_peak;
    c->due_live_bytes = c->due_data_bytes = 0;
    c->rest_until_ms = snapshots_now_ms(s) + REST_MS_MIN + REST_FACTOR * ms;
}

void compaction_reset(struct compaction *c)
{
    c->pending_bytes = 0;
    c->superseded_bytes = 0;
    c->unlogged_bytes = 0;
    c->data_at_last = 0;
    c->live_peak = c->new_live_peak = 0;
}

void compaction_reset_stats(struct compaction *c)
{
    c->stats =
        (struct compaction_stats){.has_last_failed = c->stats.has_last_failed};
    memset(&c->histograms, 0, sizeof c->histograms);
}

/* ---- the size of the data ---- */

/* An upper bound for the records of a base, before compression. */
static uint64_t live_bytes(const struct snapshots *s)
{
    struct store_stats stats = snapshots_stats(s);
    return stats.size.counts.data_bytes +
           (stats.n_keys + stats.size.counts.n_elements) *
               SNAPSHOT_RECORD_OVERHEAD;
}

/* Estimated size of the next base: the live data, compressed like the last
 * snapshot; uncompressed if this process has taken none. */
static uint64_t next_base_bytes(const struct snapshots *s)
{
    const struct compaction *c = &s->compaction;
    uint64_t raw = live_bytes(s);
    if (c->file_raw_bytes > 0 && c->file_bytes < c->file_raw_bytes) {
        double packed = (double)c->file_bytes / (double)c->file_raw_bytes;
        raw = (uint64_t)((double)raw * packed);
    }
    return raw + LIKELY_FILE_OVERHEAD;
}

/* What the new entries add to a snapshot, if they compress there as in the log.
 * The log does not show data that a short command has created. */
static uint64_t added_bytes(const struct snapshots *s)
{
    const struct compaction *c = &s->compaction;
    return number_min(raftlog_frame_bytes(s->log, s->index + 1) +
                          raftlog_pending_bytes(s->log),
                      c->pending_bytes) +
           c->unlogged_bytes;
}

/* An upper bound for the next base. Unlike next_base_bytes, it does not expect
 * new data to compress like the old. */
static uint64_t base_bytes_max(const struct snapshots *s)
{
    uint64_t live = live_bytes(s) + snapshots_stats(s).size.token_memory;
    uint64_t files = snapshot_chain_bytes(&s->chain, 0) + added_bytes(s);
    /* While a snapshot is loaded, the store lacks its data. */
    return (s->installer != NULL ? files : number_min(live, files)) +
           FILE_OVERHEAD;
}

/* Whether a base would end moments that log_retention_ms asks for. */
static bool keeps_moments(const struct snapshots *s)
{
    return s->options->log_retention_ms > 0 && s->chain.n_files > 0 &&
           !s->compaction.requested;
}

/* The deltas of deletions are small, so they cause no merge. A new base at
 * least halves the chain, which bounds the bytes that this rule writes. */
static bool has_shrunk(const struct snapshots *s, uint64_t live)
{
    uint64_t base = live + snapshots_stats(s).size.token_memory + FILE_OVERHEAD;
    uint64_t files = keeps_moments(s) ? s->chain.files[0].size
                                      : snapshot_chain_bytes(&s->chain, 0);
    return files > 2 * base + raftlog_budget(s->log)->segment_bytes / 4 &&
           !is_replaying(s);
}

/* A base then writes the new data once instead of twice, but delays a stop. */
static bool has_doubled(const struct snapshots *s, uint64_t data)
{
    uint64_t last = s->compaction.data_at_last;
    return last > 0 && data >= 2 * last && data - last >= DOUBLED_BYTES_MIN &&
           s->replay.stop_ms == 0 && !keeps_moments(s);
}

static bool is_mostly_deleted(const struct compaction *c, uint64_t live)
{
    return live < c->due_live_bytes / 2;
}

/* Returns whether a large deletion is recent. */
static bool update_due_sizes(struct snapshots *s, uint64_t live, uint64_t data)
{
    struct compaction *c = &s->compaction;
    uint64_t now = snapshots_now_ms(s);
    if (is_mostly_deleted(c, live)) {
        if (live < c->undo_live_bytes / 2) {
            c->undo_live_bytes = live;
            c->undo_since_ms = now;
        }
        if (now - c->undo_since_ms <
            number_max(UNDO_MS, s->options->log_retention_ms)) {
            return true;
        }
        c->due_live_bytes = c->due_data_bytes = 0;
    }
    c->due_live_bytes = number_max(c->due_live_bytes, live);
    c->due_data_bytes = number_max(c->due_data_bytes, data);
    c->undo_live_bytes = c->due_live_bytes;
    return false;
}

void compaction_describe(struct snapshots *s)
{
    struct compaction *c = &s->compaction;
    struct store_stats stats = snapshots_stats(s);
    uint64_t live = live_bytes(s), data = stats.size.counts.data_bytes;
    bool may_undo = update_due_sizes(s, live, data);
    struct budget_snapshots cycle = {
        .index = s->index,
        .plain_bytes_at_last_snapshot = s->log_written,
        .data_bytes = c->due_data_bytes,
        .live_bytes = c->due_live_bytes,
        .cycle_bytes_max = s->options->snapshot_log_bytes,
        .keeps_quiet_log = may_undo};
    struct disk_data d = {
        .base_bytes = base_bytes_max(s),
        .added_bytes = added_bytes(s),
        .allows_delta = !s->damaged && !heal_needs_base(s) &&
                        stats.knows_changes && s->chain.n_files > 0 &&
                        s->chain.n_files < SNAPSHOT_FILES_MAX,
        .prefers_base =
            (has_shrunk(s,
                        may_undo && !c->requested ? c->due_live_bytes : live) ||
             has_doubled(s, data)) &&
            !serve_is_active(s),
        .has_shrunk = live < c->live_peak - c->live_peak / SHRUNK_PART};

    d.likely_base_bytes = number_min(next_base_bytes(s), d.base_bytes);
    c->live_peak = number_max(c->live_peak, live);
    c->new_live_peak = number_max(c->new_live_peak, live);
    raftlog_set_snapshots(s->log, &cycle);
    disk_set_data(s, &d, live);
    c->described_until_bytes =
        changed_bytes(c) +
        number_min(s->disk.plan.spare_bytes / STEP_PART, STEP_BYTES_MAX);
}

void compaction_delayed(struct snapshots *s)
{
    struct compaction *c = &s->compaction;
    if (snapshots_now_ms(s) < c->report_ms) {
        return;
    }
    c->stats.n_without_space++;
    c->stats.has_last_failed = true;
    c->report_ms = snapshots_now_ms(s) + SNAPSHOT_RETRY_MS;
    node_io_event(&s->io, EVENT_WARN,
                  "snapshot_delayed reason=no_space need_bytes=%llu "
                  "free_bytes=%llu",
                  (unsigned long long)s->disk.plan.snapshot_bytes,
                  (unsigned long long)s->disk.plan.free_bytes);
}

/* ---- when ---- */

/* Such a snapshot is optional. So it waits for everything that it could
 * disturb: a merge, a transfer, a copy, the undoing of a deletion, and a full
 * disk. */
static bool has_reached_threshold(const struct snapshots *s, uint64_t entries)
{
    const struct snapshots_options *o = s->options;
    const struct compaction *c = &s->compaction;

    return (o->has_threshold || o->has_ratio) &&
           entries >= o->compact_threshold &&
           superseded_percent(c) >= o->compact_ratio_percent &&
           snapshots_now_ms(s) >= c->pause_until_ms && s->merger == NULL &&
           !serve_is_active(s) && !hold_is_active(s) && !is_replaying(s) &&
           !retention_awaits_backups(s) &&
           (snapshotter_takes_changes(s) || !keeps_moments(s)) &&
           !is_mostly_deleted(c, live_bytes(s)) && !disk_is_short(s);
}

/* A snapshot that releases no log only shortens a start. That start reads the
 * retained log too, so the gain is small until the new log is as large. */
static bool gains_little(const struct snapshots *s, uint64_t index)
{
    uint64_t new_bytes = raftlog_plain_bytes(s->log, s->index + 1);

    return retention_holds_new_entries(s, index) &&
           new_bytes < s->options->snapshot_log_bytes &&
           2 * new_bytes <
               raftlog_plain_bytes(s->log, raftlog_first_index(s->log));
}

/* NULL: none is due. */
static const char *find_reason(const struct snapshots *s,
                               const struct snapshots_view *v)
{
    const struct snapshots_options *o = s->options;
    uint64_t entries = v->applied_index - s->index;
    struct store_stats stats = snapshots_stats(s);
    const struct disk_plan *p = &s->disk.plan;
    if (p->job == p->snapshot && !hold_is_active(s) &&
        (disk_is_short(s) || !is_replaying(s))) {
        return "space";
    }
    if (s->compaction.requested) {
        return "requested";
    }
    if (heal_needs_base(s)) {
        return "damaged";
    }
    if (!is_replaying(s) && raftlog_budget(s->log)->is_due &&
        !hold_is_active(s) && !gains_little(s, v->applied_index)) {
        return "bytes";
    }
    if (entries >= o->snapshot_entries) {
        return "entries";
    }
    if (replay_is_long(s)) {
        return "work";
    }
    if (s->replay.is_stopping) {
        return "stop";
    }
    if (p->base_fits && s->merger == NULL && s->disk.data.prefers_base &&
        has_shrunk(s, live_bytes(s)) && !hold_is_active(s)) {
        return "shrunk";
    }
    if (has_reached_threshold(s, entries)) {
        return "threshold";
    }
    return stats.has_many_deleted ? "deleted" : NULL;
}

/* A full disk and an operator do not wait. */
bool compaction_must_wait(const struct snapshots *s)
{
    struct raftlog_stats log;
    raftlog_get_stats(s->log, &log);
    return serve_is_active(s) && !disk_is_short(s) && !heal_needs_base(s) &&
           !s->compaction.requested &&
           log.plain_bytes - s->log_written < serve_log_max(s);
}

bool compaction_is_quick(struct snapshots *s, uint64_t ms)
{
    const struct disk_plan *p = &s->disk.plan;
    uint64_t bytes = next_base_bytes(s);
    compaction_describe(s);
    if (snapshotter_takes_changes(s)) {
        bytes = number_min(bytes, s->compaction.pending_bytes);
    }
    return !is_mostly_deleted(&s->compaction, live_bytes(s)) &&
           !snapshots_is_receiving(s) && p->snapshot != DISK_JOB_NONE &&
           p->snapshot_bytes <= p->free_bytes &&
           bytes <= s->options->compact_rate_bytes / 1000 * ms;
}

void compaction_tick(struct snapshots *s)
{
    struct snapshots_view v = snapshots_view(s);
    const char *reason;

    compaction_describe(s);
    s->compaction.is_due = false;
    if (s->snapshotter != NULL || snapshots_is_receiving(s) ||
        s->disk.plan.snapshot == DISK_JOB_NONE ||
        (v.applied_index <= s->index && !heal_needs_base(s))) {
        return;
    }
    reason = find_reason(s, &v);
    if (reason != NULL &&
        (snapshotter_takes_changes(s) || !compaction_must_wait(s))) {
        s->compaction.is_due = v.store == NULL;
        (void)snapshotter_start(s, reason, s->compaction.requested);
    }
}

/* Under a fast load, the next tick would be many segments later. */
void compaction_log_progress(struct snapshots *s,
                             const struct raftlog_stats *log)
{
    struct compaction *c = &s->compaction;
    c->is_due |=
        log->n_segments > c->n_segments && raftlog_budget(s->log)->is_due;
    c->n_segments = log->n_segments;
}

int snapshots_compact(struct snapshots *s)
{
    if (s->snapshotter != NULL || snapshots_is_receiving(s)) {
        snapshotter_request(s);
        return ERR_BUSY;
    }
    if (snapshots_view(s).applied_index <= s->index) {
        return ERR_NOTFOUND;
    }
    if (!s->compaction.requested) {
        s->compaction.requested = true; /* the tick starts it */
        s->compaction.report_ms = 0;
        disk_lift_bar(s);
    }
    return 0;
}

void snapshots_get_compaction(const struct snapshots *s,
                              struct compaction_stats *out)
{
    uint64_t applied =
        snapshots_view(s).applied_index; /* lower while loading */
    *out = s->compaction.stats;
    out->pending_bytes = s->compaction.pending_bytes;
    out->pending_entries = applied > s->index ? applied - s->index : 0;
    out->superseded_percent = superseded_percent(&s->compaction);
    out->pending_work_ms = s->replay.pending_us / 1000;
    out->restart_ms = replay_restart_us(s) / 1000;
    out->first_index = raftlog_first_index(s->log);
    out->frame_bytes = raftlog_frame_bytes(s->log, out->first_index);
    out->kept_bytes = raftlog_kept_bytes(s->log, s->index, &out->kept_ms);
    out->holders = retention_holders(s);
    out->reserve_bytes = base_bytes_max(s);
    out->n_early_releases = s->retention.n_early_releases;
    out->heal = s->heal.report;
    out->n_deltas = s->chain.n_files > 0 ? s->chain.n_files - 1 : 0;
    out->delta_bytes = snapshot_chain_bytes(&s->chain, 1);
}

const struct compaction_histograms *
snapshots_histograms(const struct snapshots *s)
{
    return &s->compaction.histograms;
}
