/* Decides when to take a snapshot, after which the log segments that it covers
 * are released. One is taken for the first of these reasons that holds:
 *   space      the disk has no space for another segment or for more data, and
 *              retention.c has nothing left to release
 *   requested  CONCORDKV COMPACT
 *   bytes      the log exceeds its budget (raftlog/budget.h); not while a start
 *              replays it
 *   entries    snapshot_entries were logged since the last one
 *   work       applying them again would take too long (replay.c)
 *   stop       the node stops, and a snapshot is quick (replay.c)
 *   shrunk     the snapshot files are more than twice as large as the live
 *              data; a base replaces them
 *   deleted    the store's record of deleted keys is half full; if it fills up,
 *              the next snapshot must be a base
 *
 * Since a snapshot is usually a delta, which costs what has changed, the log
 * stays small whatever the size of the data.
 *
 * Space: a new base, taken or merged, is written next to the old one, so a full
 * disk could make itself permanent. The log therefore leaves the size of the
 * next base free, and so do deltas: a base is taken instead. No base is started
 * that does not fit. */
#include "node/snapshots/private.h"

#include <string.h>

#include "util/file.h"
#include "util/number.h"

enum {
    FILE_OVERHEAD = 256 * 1024,
    /* The budget is set again after this part of its spare space was used. */
    STEP_PART = 16,
    STEP_BYTES_MAX = 256 * 1024,
    /* A base is taken to gain space if this part of the data has changed. */
    CHANGED_PART = 16,
    RETRY_MS = 5000,
    TICK_MS = 100,
    /* A merge after less growth costs little. */
    DOUBLED_BYTES_MIN = 16 * 1024 * 1024,
    /* Smaller files do not show how well the data compresses. */
    RATIO_BYTES_MIN = 64 * 1024
};

/* Whether committed entries that the log had at the start are not applied yet.
 * Until they are, the size of the store says little about that of the data. */
static bool is_replaying(const struct snapshots *s)
{
    struct snapshots_view v = snapshots_view(s);
    return v.applied_index < s->found_index && v.applied_index < v.commit_index;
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
    /* By the next tick, the log could have taken the space for these data. */
    if (changed_bytes(c) > c->budget_until_bytes) {
        compaction_update_budget(s);
    }
    if (after->data_bytes < before->data_bytes) {
        disk_data_shrank(s);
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
    c->requested = false;
}

void compaction_done(struct compaction *c, uint64_t us, uint64_t file_bytes,
                     uint64_t raw_bytes)
{
    uint64_t ms = us / 1000;
    if (raw_bytes >= RATIO_BYTES_MIN) {
        c->file_bytes = file_bytes;
        c->file_raw_bytes = raw_bytes;
    }
    c->has_failed = false;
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

/* The size of a base is only an estimate. If it was too low, a delta follows at
 * once, because deletions are refused while nothing can free the log. */
void compaction_failed(struct compaction *c, uint64_t now_ms,
                       bool is_base_too_large)
{
    c->stats.n_failed++;
    c->stats.has_last_failed = true;
    c->retry_ms = is_base_too_large && !c->has_failed ? 0 : now_ms + RETRY_MS;
    c->has_failed = true;
}

void compaction_retry(struct compaction *c)
{
    c->retry_ms = 0;
}

void compaction_reset(struct compaction *c)
{
    c->pending_bytes = 0;
    c->superseded_bytes = 0;
    c->unlogged_bytes = 0;
    c->data_at_last = 0;
}

void compaction_reset_stats(struct compaction *c)
{
    c->stats =
        (struct compaction_stats){.has_last_failed = c->stats.has_last_failed};
    memset(&c->histograms, 0, sizeof c->histograms);
}

/* ---- space ---- */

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
    return raw + FILE_OVERHEAD;
}

/* What the new entries add to a snapshot, if they compress there as in the log.
 * The log does not show data that a short command has created. */
static uint64_t added_bytes(const struct snapshots *s)
{
    const struct compaction *c = &s->compaction;
    return number_min(raftlog_frame_bytes(s->log, s->index + 1),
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

/* With a margin, because the data change until the base is taken. */
static uint64_t reserve_bytes(const struct snapshots *s)
{
    return base_bytes_max(s) / 8 * 9;
}

void compaction_update_budget(struct snapshots *s)
{
    struct compaction *c = &s->compaction;
    struct store_stats stats = snapshots_stats(s);
    struct budget_snapshots facts = {
        .index = s->index,
        .plain_bytes_at_last_snapshot = s->log_written,
        .chain_bytes = snapshot_chain_bytes(&s->chain, 0),
        .base_bytes = base_bytes_max(s),
        .data_bytes = stats.size.counts.data_bytes,
        .live_bytes = live_bytes(s),
        .cycle_bytes_max = s->options->snapshot_log_bytes,
        .is_writing = s->snapshotter != NULL || s->merger != NULL ||
                      snapshots_is_receiving(s)};
    facts.next_bytes = stats.knows_changes
                           ? number_min(facts.base_bytes, added_bytes(s) + 1)
                           : facts.base_bytes;
    raftlog_set_snapshots(s->log, &facts);
    c->budget_until_bytes =
        changed_bytes(c) +
        number_min(raftlog_budget(s->log)->spare_bytes / STEP_PART,
                   STEP_BYTES_MAX);
    c->likely_base_bytes = number_min(next_base_bytes(s), facts.base_bytes);
    c->live_peak = number_max(c->live_peak, facts.live_bytes);
    /* Only a base shows how small the data are on disk, and drops what the
     * deltas have replaced or deleted. */
    c->has_changed_much =
        snapshot_chain_bytes(&s->chain, 1) + added_bytes(s) >
            facts.base_bytes / CHANGED_PART ||
        facts.live_bytes < c->live_peak - c->live_peak / CHANGED_PART;
}

bool compaction_base_helps(const struct snapshots *s)
{
    return s->compaction.has_changed_much && s->compaction.base_fits;
}

/* The deltas of deletions are small, so they cause no merge. A new base at
 * least halves the chain, which bounds the bytes that this rule writes. It
 * waits for a merge, for a peer that fetches the chain, and for free space. */
bool compaction_has_shrunk(const struct snapshots *s)
{
    uint64_t base =
        live_bytes(s) + snapshots_stats(s).size.token_memory + FILE_OVERHEAD;
    uint64_t available;
    return snapshot_chain_bytes(&s->chain, 0) >
               2 * base + raftlog_budget(s->log)->segment_bytes / 4 &&
           s->merger == NULL && !serve_is_active(s) &&
           !s->compaction.has_failed && !is_replaying(s) &&
           file_free_bytes(s->dir, &available) == 0 && available >= base;
}

/* A base then writes the new data once instead of twice. A delta stays the
 * choice whenever a base could fail, wait, abort a merge or delay a stop. */
bool compaction_has_doubled(const struct snapshots *s)
{
    uint64_t last = s->compaction.data_at_last;
    uint64_t data = snapshots_stats(s).size.counts.data_bytes;
    uint64_t available;
    return last > 0 && data >= 2 * last && data - last >= DOUBLED_BYTES_MIN &&
           s->merger == NULL && !serve_is_active(s) &&
           !s->compaction.has_failed && s->replay.stop_ms == 0 &&
           file_free_bytes(s->dir, &available) == 0 &&
           available >= live_bytes(s) + reserve_bytes(s);
}

bool compaction_needs_base(const struct snapshots *s)
{
    uint64_t base = number_min(next_base_bytes(s), base_bytes_max(s));
    uint64_t delta = s->compaction.pending_bytes;
    uint64_t available;
    if (s->disk.lacks_space && compaction_base_helps(s) &&
        !s->compaction.has_failed) {
        return true;
    }
    /* If no base fits and none is being merged, a delta still frees the log. */
    return file_free_bytes(s->dir, &available) == 0 &&
           available < reserve_bytes(s) + (delta < base ? delta : base) &&
           ((available >= base && !s->compaction.has_failed) ||
            s->merger != NULL);
}

/* A delta takes about the space of the log that it replaces. */
static uint64_t next_file_bytes(const struct snapshots *s)
{
    uint64_t base = next_base_bytes(s);
    uint64_t delta = s->compaction.pending_bytes;
    return snapshotter_takes_changes(s) && delta < base ? delta : base;
}

/* The log can hold more data than the disk could without compression, and only
 * a snapshot releases it. So the lower of two estimates counts. */
static uint64_t needed_bytes(const struct snapshots *s)
{
    if (disk_is_outgrown(s)) {
        return base_bytes_max(s);
    }
    return number_min(next_file_bytes(s), snapshotter_takes_changes(s)
                                              ? added_bytes(s)
                                              : base_bytes_max(s));
}

void compaction_measure_disk(struct snapshots *s)
{
    struct compaction *c = &s->compaction;
    uint64_t available;
    if (file_free_bytes(s->dir, &available) != 0) {
        available = UINT64_MAX;
    }
    c->base_fits = available >= c->likely_base_bytes;
    if (c->is_delayed && available >= c->needed_bytes) {
        c->is_delayed = false;
        c->retry_ms = 0;
    }
}

void compaction_measure(struct snapshots *s, bool is_new_base)
{
    struct compaction *c = &s->compaction;
    c->live_peak = is_new_base ? 0 : c->live_peak;
    compaction_update_budget(s);
    if (c->is_delayed) {
        c->needed_bytes = needed_bytes(s);
    }
    compaction_measure_disk(s);
}

bool compaction_has_space(struct snapshots *s)
{
    uint64_t need = needed_bytes(s), available;
    s->compaction.needed_bytes = need;
    s->compaction.is_delayed =
        file_free_bytes(s->dir, &available) == 0 && available < need;
    if (!s->compaction.is_delayed) {
        return true; /* if unknown, the write reports it */
    }
    s->compaction.stats.n_without_space++;
    s->compaction.stats.has_last_failed = true;
    s->compaction.retry_ms = snapshots_now_ms(s) + RETRY_MS;
    node_io_event(&s->io, EVENT_WARN,
                  "snapshot_delayed reason=no_space need_bytes=%llu "
                  "free_bytes=%llu",
                  (unsigned long long)need, (unsigned long long)available);
    return false;
}

/* ---- when ---- */

bool compaction_frees_space(const struct snapshots *s)
{
    struct raftlog_stats log;
    raftlog_get_stats(s->log, &log);
    return snapshots_now_ms(s) >= s->compaction.retry_ms &&
           snapshots_view(s).applied_index > s->index &&
           (log.n_segments > 1 ||
            (s->disk.lacks_space && compaction_base_helps(s)));
}

/* NULL: none is due. */
static const char *find_reason(const struct snapshots *s,
                               const struct snapshots_view *v,
                               const struct raftlog_stats *log)
{
    const struct snapshots_options *o = s->options;
    uint64_t entries = v->applied_index - s->index;
    struct store_stats stats = snapshots_stats(s);
    if ((log->no_space || s->disk.lacks_space) && compaction_frees_space(s) &&
        !retention_can_release_early(s)) {
        return "space";
    }
    if (s->compaction.requested) {
        return "requested";
    }
    if (heal_needs_base(s)) {
        return "damaged";
    }
    if (!is_replaying(s) && raftlog_budget(s->log)->is_due &&
        !hold_is_active(s)) {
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
    if (compaction_has_shrunk(s) && !hold_is_active(s)) {
        return "shrunk";
    }
    return stats.has_many_deleted ? "deleted" : NULL;
}

/* A full disk waits for no rate. */
bool compaction_is_too_fast(const struct snapshots *s, uint64_t bytes,
                            uint64_t started_ms)
{
    uint64_t ms = snapshots_now_ms(s) - started_ms + TICK_MS;
    struct raftlog_stats log;
    raftlog_get_stats(s->log, &log);
    return !log.no_space && !s->disk.lacks_space &&
           bytes / 1024 > ms * (s->options->compact_rate_bytes / 1024) / 1000;
}

/* A full disk and an operator do not wait. */
bool compaction_must_wait(const struct snapshots *s)
{
    struct raftlog_stats log;
    raftlog_get_stats(s->log, &log);
    return serve_is_active(s) && !log.no_space && !s->disk.lacks_space &&
           !heal_needs_base(s) && !s->compaction.requested &&
           log.plain_bytes - s->log_written < serve_log_max(s);
}

bool compaction_is_quick(const struct snapshots *s, uint64_t ms)
{
    return !snapshots_is_receiving(s) &&
           snapshots_now_ms(s) >= s->compaction.retry_ms &&
           next_file_bytes(s) <= s->options->compact_rate_bytes / 1000 * ms;
}

void compaction_tick(struct snapshots *s)
{
    struct snapshots_view v = snapshots_view(s);
    struct raftlog_stats log;
    const char *reason;

    compaction_update_budget(s);
    s->compaction.is_due = false;
    if (s->snapshotter != NULL || snapshots_is_receiving(s) ||
        snapshots_now_ms(s) < s->compaction.retry_ms ||
        (v.applied_index <= s->index && !heal_needs_base(s))) {
        return;
    }
    raftlog_get_stats(s->log, &log);
    reason = find_reason(s, &v, &log);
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
        return ERR_BUSY;
    }
    if (snapshots_view(s).applied_index <= s->index) {
        return ERR_NOTFOUND;
    }
    if (!s->compaction.requested) {
        s->compaction.requested = true; /* the tick starts it */
        s->compaction.retry_ms = 0;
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
