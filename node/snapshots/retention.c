/* Decides how much log to retain below a snapshot, for followers that lag a
 * little, which then need no snapshot, and for inspection.
 *
 * Retained are the last trailing_entries, up to TRAILING_BYTES_MAX; with
 * log_retention_ms also the files sealed more recently than that; both limited
 * by log_retention_bytes; and what peers lacked when the snapshot was taken
 * (serve.c). The log records the age of a file, so it survives a restart. Each
 * tick releases what is no longer covered by these rules. All sizes are those
 * on disk, after compression.
 *
 * Every node also retains what a continuous backup has not stored yet, within
 * log_retention_bytes, until READER_MS after its last report. A restart loses
 * these reports, so no tick releases entries until the backups can repeat them.
 *
 * If the disk has little more space than the next base and the log of the next
 * ticks need, retained files are released early, the oldest first and no more
 * than necessary. */
#include "node/snapshots/private.h"

enum {
    TRAILING_BYTES_MAX = 256 * 1024 * 1024,
    READER_MS = 10 * 60 * 1000,
    START_HOLD_MS = 30 * 1000,
    SPARE_SEGMENTS = 2,
    SPARE_TICKS = 2 /* at the write rate of the last one */
};

/* ---- continuous backups ---- */

void snapshots_backup_stored(struct snapshots *s, uint64_t reader_id,
                             uint64_t index, uint64_t age_ms)
{
    struct retention *t = &s->retention;
    struct retention_reader *place = &t->readers[0];
    uint64_t wall_ms = s->io.clock_ms(s->io.ctx);
    for (unsigned i = 0; i < RETENTION_READERS_MAX; i++) {
        if (t->readers[i].id == reader_id) {
            place = &t->readers[i];
            break;
        }
        if (t->readers[i].until_ms < place->until_ms) {
            place = &t->readers[i];
        }
    }
    *place = (struct retention_reader){reader_id, index,
                                       snapshots_now_ms(s) + READER_MS};
    if (age_ms < wall_ms && wall_ms - age_ms > t->stored_ms) {
        t->stored_ms = wall_ms - age_ms;
    }
}

uint64_t snapshots_backup_stored_ms(const struct snapshots *s)
{
    return s->retention.stored_ms;
}

unsigned snapshots_backup_readers(const struct snapshots *s)
{
    unsigned n = 0;
    for (unsigned i = 0; i < RETENTION_READERS_MAX; i++) {
        n += s->retention.readers[i].until_ms > snapshots_now_ms(s);
    }
    return n;
}

/* keep, raised to what the readers need. One that already lacks a released
 * entry has no use for the others. */
static uint64_t add_readers(const struct snapshots *s, uint64_t index,
                            uint64_t keep)
{
    for (unsigned i = 0; i < RETENTION_READERS_MAX; i++) {
        const struct retention_reader *r = &s->retention.readers[i];
        if (snapshots_now_ms(s) < r->until_ms && r->index <= index &&
            r->index >= raftlog_first_index(s->log) &&
            index - r->index >= keep) {
            keep = index - r->index + 1;
        }
    }
    return keep;
}

/* ---- what to retain ---- */

/* keep, reduced so that the files stay within limit; 0: none. */
static uint64_t limit_bytes(const struct snapshots *s, uint64_t index,
                            uint64_t keep, uint64_t limit)
{
    if (limit > 0) {
        uint64_t through = raftlog_release_point_by_size(s->log, index, limit);
        uint64_t most = through < index ? index - through : 0;
        keep = keep < most ? keep : most;
    }
    return keep > 0 ? keep : 1;
}

/* How many entries at and below index to retain. */
static uint64_t entries_to_keep(const struct snapshots *s, uint64_t index)
{
    uint64_t keep =
        limit_bytes(s, index, s->options->trailing_entries, TRAILING_BYTES_MAX);
    if (s->options->log_retention_ms > 0) {
        uint64_t old =
            raftlog_release_point_by_age(s->log, s->options->log_retention_ms);
        uint64_t released = raftlog_first_index(s->log) - 1;
        uint64_t recent;
        old = old > released ? old : released;
        recent = old < index ? index - old : 0;
        keep = recent > keep ? recent : keep;
    }
    keep = add_readers(s, index, keep);
    keep = limit_bytes(s, index, keep, s->options->log_retention_bytes);
    return keep > s->retention.needed_by_peers ? keep
                                               : s->retention.needed_by_peers;
}

uint64_t retention_plan(struct snapshots *s, uint64_t index)
{
    s->retention.hold_until_ms = 1;
    s->retention.needed_by_peers = serve_needed_entries(s, index);
    return entries_to_keep(s, index);
}

void retention_reset(struct retention *t)
{
    t->needed_by_peers = 0;
}

void retention_reset_stats(struct retention *t)
{
    t->n_early_releases = 0;
}

void retention_release(struct snapshots *s)
{
    uint64_t keep = entries_to_keep(s, s->index);
    if (s->index > keep) {
        raftlog_release(s->log, s->index - keep);
    }
}

/* ---- a full disk ---- */

bool retention_can_release_early(const struct snapshots *s)
{
    return raftlog_release_point_to_free(s->log, 0) <= s->index;
}

/* Log space needed before the next ticks take effect. */
static uint64_t spare_bytes(struct snapshots *s)
{
    uint64_t least = SPARE_SEGMENTS * s->options->segment_bytes;
    struct raftlog_stats stats;
    uint64_t written;
    raftlog_get_stats(s->log, &stats);
    written = stats.written_bytes - s->retention.written_at_tick;
    s->retention.written_at_tick = stats.written_bytes;
    return SPARE_TICKS * written > least ? SPARE_TICKS * written : least;
}

/* A released file stays the oldest until it leaves the log, so a second call
 * counts it again and does not release another one for the same need. */
static void release_early(struct snapshots *s, uint64_t missing)
{
    uint64_t through = raftlog_release_point_to_free(s->log, missing);
    through = through < s->index ? through : s->index;
    if (through < raftlog_first_index(s->log)) {
        return;
    }
    s->retention.n_early_releases++;
    node_io_event(&s->io, EVENT_WARN,
                  "segments_released_early through=%llu missing_bytes=%llu",
                  (unsigned long long)through, (unsigned long long)missing);
    raftlog_release(s->log, through);
}

/* With a small disk and many writes the next tick would be too late: the log
 * has space only for the rest of a segment. */
void snapshots_log_progress(struct snapshots *s)
{
    struct raftlog_stats stats;
    if (s->index == 0 || s->installer != NULL) {
        return;
    }
    raftlog_get_stats(s->log, &stats);
    if (stats.no_space && retention_can_release_early(s)) {
        release_early(s, SPARE_SEGMENTS * s->options->segment_bytes);
    }
}

void retention_tick(struct snapshots *s)
{
    uint64_t missing;
    if (s->index == 0 || s->installer != NULL) {
        return;
    }
    if (s->retention.hold_until_ms == 0) {
        s->retention.hold_until_ms = snapshots_now_ms(s) + START_HOLD_MS;
    }
    if (snapshots_now_ms(s) >= s->retention.hold_until_ms) {
        retention_release(s);
    }
    missing = compaction_missing_bytes(s, spare_bytes(s));
    if (missing > 0 && retention_can_release_early(s)) {
        release_early(s, missing);
    }
}
