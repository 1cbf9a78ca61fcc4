/* Decides how much log to retain below a snapshot, for followers that lag a
 * little, which then need no snapshot, and for inspection.
 *
 * Retained are the last trailing_entries, up to TRAILING_BYTES_MAX of plain
 * log; with log_retention_ms also the files sealed more recently than that;
 * both limited to files of log_retention_bytes; and what connected peers lack
 * (serve.c). The log records the age of a file, so it survives a restart. Each
 * tick releases what is no longer covered by these rules.
 *
 * A restore of a moment needs an earlier snapshot, and the log from there on.
 * So with log_retention_ms, the log stays from the newest snapshot file that is
 * older than that time, also within log_retention_bytes.
 *
 * Unless the user has set trailing_entries or runs a continuous backup, those
 * entries cost no more than the snapshot that would replace them.
 *
 * A reader that has just left, or is not known yet, may need any entry. So for
 * ABSENT_MS after a start, a lost connection or a change of leader, the
 * trailing entries grow by snapshot_entries, unless the user has set them.
 *
 * Every node also retains what a continuous backup has not stored yet, within
 * log_retention_bytes, until READER_MS after its last report. A restart loses
 * these reports, so no tick releases entries until the backups can repeat them.
 *
 * When the plan of the disk says so (disk_plan.h), retained files are released
 * early, the oldest first and no more than necessary. */
#include "node/snapshots/private.h"

#include "util/number.h"

enum {
    TRAILING_BYTES_MAX = 256 * 1024 * 1024,
    READER_MS = 10 * 60 * 1000,
    ABSENT_MS = 30 * 1000,
    BACKUP_MS = 24 * 3600 * 1000, /* without a report, there is no backup */
    PEER_CHAINS = 2, /* the log for a peer on a tight disk, in chains */
    PEERS_MS = 500   /* a peer that needs longer does not keep up */
};

/* ---- readers ---- */

void snapshots_await_reader(struct snapshots *s)
{
    s->retention.absent_until_ms = snapshots_now_ms(s) + ABSENT_MS;
}

void retention_start(struct snapshots *s)
{
    if (s->found_index > 1) {
        snapshots_await_reader(s);
    }
}

bool retention_awaits_backups(const struct snapshots *s)
{
    uint64_t until_ms = s->retention.hold_until_ms;

    return !s->options->bounds_trailing && s->index > 0 &&
           (until_ms == 0 || snapshots_now_ms(s) < until_ms);
}

/* A new leader does not know yet what the others lack. */
static void notice_new_leader(struct snapshots *s)
{
    struct snapshots_view v = snapshots_view(s);
    if (s->retention.term != 0 && v.term != s->retention.term) {
        snapshots_await_reader(s);
    }
    if (v.leader_id != 0) {
        s->retention.term = v.term;
    }
}

void retention_serves_backup(struct snapshots *s)
{
    s->retention.backup_until_ms = snapshots_now_ms(s) + BACKUP_MS;
}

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
    retention_serves_backup(s);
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

bool retention_backup_lacks(const struct snapshots *s, uint64_t index)
{
    return add_readers(s, index, 0) > 1;
}

/* ---- what to retain ---- */

/* keep, reduced so that the files stay within limit; 0: none. */
static uint64_t limit_bytes(const struct snapshots *s, uint64_t index,
                            uint64_t keep, uint64_t limit)
{
    if (limit > 0) {
        uint64_t through = raftlog_release_point_by_size(s->log, index, limit);
        keep = number_min(keep, number_excess(index, through));
    }
    return keep;
}

/* How many trailing entries to retain. A follower does not know what its peers
 * lack, and may become their leader. So it retains a segment for them. */
static uint64_t trailing_entries(const struct snapshots *s, uint64_t index)
{
    const struct budget *b = raftlog_budget(s->log);
    uint64_t keep = s->options->trailing_entries, bytes = TRAILING_BYTES_MAX;
    if (s->options->bounds_trailing &&
        snapshots_now_ms(s) < s->retention.absent_until_ms) {
        keep += s->options->snapshot_entries;
    } else if (s->options->bounds_trailing &&
               snapshots_now_ms(s) >= s->retention.backup_until_ms) {
        uint64_t chain = snapshot_chain_bytes(&s->chain, 0);
        uint64_t peers = serve_next_peer(s, 0) != 0 ? b->segment_bytes : 0;
        bytes = number_min(bytes, number_max(chain, peers));
        keep = limit_bytes(s, index, keep, bytes + 2 * b->file_bytes_max);
    }
    return number_min(keep,
                      number_excess(index, raftlog_release_point_by_plain_size(
                                               s->log, index, bytes)));
}

/* How many entries log_retention_ms asks for. */
static uint64_t recent_entries(const struct snapshots *s, uint64_t index)
{
    uint64_t ms = s->options->log_retention_ms;

    return ms == 0
               ? 0
               : number_excess(
                     index, number_max(raftlog_release_point_by_age(s->log, ms),
                                       raftlog_first_index(s->log) - 1));
}

/* keep, raised to what log_retention_ms and the backups ask for. */
static uint64_t add_requested(const struct snapshots *s, uint64_t index,
                              uint64_t keep)
{
    keep = number_max(keep, recent_entries(s, index));
    keep = add_readers(s, index, keep);
    return limit_bytes(s, index, keep, s->options->log_retention_bytes);
}

/* Only the age of the last file is known. Any other is as old as the segment
 * with its last entry. A file that the log does not continue is of no use. */
unsigned retention_old_files(const struct snapshots *s)
{
    const struct snapshot_file *files = s->chain.files;
    uint64_t ms = s->options->log_retention_ms;
    unsigned n = s->chain.n_files;
    if (ms == 0 || s->taken_ms + ms <= s->io.clock_ms(s->io.ctx)) {
        return n;
    }
    uint64_t old = raftlog_release_point_by_age(s->log, ms);
    while (n > 1 && files[n - 1].to > old &&
           files[n - 2].to + 1 >= raftlog_first_index(s->log)) {
        n--;
    }
    return n;
}

/* The entries between the old files and index. */
static uint64_t entries_to_restore(const struct snapshots *s, uint64_t index)
{
    unsigned n = retention_old_files(s);
    return n == s->chain.n_files
               ? 0
               : limit_bytes(s, index,
                             number_excess(index, s->chain.files[n - 1].to),
                             s->options->log_retention_bytes);
}

/* How many entries at and below index to retain. */
static uint64_t entries_to_keep(const struct snapshots *s, uint64_t index)
{
    uint64_t keep = add_requested(s, index, trailing_entries(s, index));
    keep = number_max(keep, entries_to_restore(s, index));
    /* A backup that begins at this entry compares it later. Only a file that is
     * too large does not stay for that. */
    keep = number_max(
        keep,
        limit_bytes(s, index, 1, 2 * raftlog_budget(s->log)->file_bytes_max));
    return number_max(keep, serve_needed_entries(s, index));
}

unsigned retention_holders(const struct snapshots *s)
{
    uint64_t index = s->index, limit = s->options->log_retention_bytes;
    uint64_t n_held = number_excess(index + 1, raftlog_first_index(s->log));
    unsigned holders = 0;

    if (n_held <= 1 || s->installer != NULL) {
        return 0;
    }
    const uint64_t keeps[RETENTION_N_HOLDERS] = {
        [RETENTION_SAVE] = hold_is_active(s) ? n_held : 0,
        [RETENTION_FOLLOWER] = serve_needed_entries(s, index),
        [RETENTION_BACKUP] =
            limit_bytes(s, index, add_readers(s, index, 0), limit),
        [RETENTION_AGE] =
            number_max(limit_bytes(s, index, recent_entries(s, index), limit),
                       entries_to_restore(s, index)),
        [RETENTION_TRAILING] =
            limit_bytes(s, index, trailing_entries(s, index), limit)};

    for (unsigned i = 0; i < RETENTION_N_HOLDERS; i++) {
        holders |= keeps[i] > 1 && 2 * keeps[i] >= n_held ? 1U << i : 0;
    }
    return holders;
}

bool retention_holds_new_entries(const struct snapshots *s, uint64_t index)
{
    return s->options->bounds_trailing &&
           snapshots_now_ms(s) < s->retention.absent_until_ms &&
           s->index + entries_to_keep(s, index) >= index;
}

/* libraft needs one entry, but only its term. */
uint64_t retention_plan(struct snapshots *s, uint64_t index)
{
    s->retention.hold_until_ms = 1;
    return number_max(entries_to_keep(s, index), 1);
}

void snapshots_shrink(struct snapshots *s, uint64_t written_bytes)
{
    struct retention *t = &s->retention;
    t->hold_until_ms = 1;
    t->absent_until_ms = 0;
    if (s->installer == NULL) {
        retention_release(s);
    }
    (void)raftlog_shrink(s->log, written_bytes);
}

void retention_reset_stats(struct retention *t)
{
    t->n_early_releases = 0;
}

void retention_release(struct snapshots *s)
{
    uint64_t keep = entries_to_keep(s, s->index);
    if (s->index > keep && !hold_is_active(s)) {
        raftlog_release(s->log, s->index - keep);
    }
}

/* ---- a full disk ---- */

bool retention_can_release_early(const struct snapshots *s)
{
    return raftlog_release_point_to_free(s->log, 0) <= s->index;
}

/* Whether a release through this index waits for a connected peer. */
static bool waits_for_peers(struct snapshots *s, uint64_t through)
{
    struct retention *t = &s->retention;
    if (through + serve_needed_entries(s, s->index) <= s->index) {
        t->peers_until_ms = 0;
    } else if (t->peers_until_ms == 0) {
        t->peers_until_ms = snapshots_now_ms(s) + PEERS_MS;
    }
    return snapshots_now_ms(s) < t->peers_until_ms;
}

/* A released file stays the oldest until it leaves the log, so a second call
 * counts it again and does not release another one for the same need. */
static void release_early(struct snapshots *s)
{
    uint64_t missing = s->disk.plan.release_bytes, through, requested;
    if (missing == 0 || hold_is_active(s)) {
        return;
    }
    through =
        number_min(raftlog_release_point_to_free(s->log, missing), s->index);
    /* A peer on the same volume may lag because this log takes its space. */
    if (!disk_is_short(s)) {
        uint64_t keep =
            limit_bytes(s, s->index, serve_needed_entries(s, s->index),
                        PEER_CHAINS * snapshot_chain_bytes(&s->chain, 0));
        through = number_min(through, s->index - keep);
    }
    if (through < raftlog_first_index(s->log) || waits_for_peers(s, through)) {
        return;
    }
    s->retention.peers_until_ms = 0;
    requested = add_requested(
        s, s->index,
        s->options->bounds_trailing ? 0 : trailing_entries(s, s->index));
    raftlog_release(s->log, through);
    if (!disk_is_short(s) && through + requested <= s->index) {
        return;
    }
    s->retention.n_early_releases++;
    node_io_event(&s->io, EVENT_WARN,
                  "segments_released_early through=%llu missing_bytes=%llu",
                  (unsigned long long)through, (unsigned long long)missing);
}

/* With a small disk and many writes the next tick would be too late: the log
 * has space only for the rest of a segment. */
void retention_log_progress(struct snapshots *s,
                            const struct raftlog_stats *log)
{
    if (s->index > 0 && s->installer == NULL && log->no_space) {
        release_early(s);
    }
}

void retention_tick(struct snapshots *s)
{
    notice_new_leader(s);
    if (s->index == 0 || s->installer != NULL) {
        return;
    }
    if (s->retention.hold_until_ms == 0) {
        s->retention.hold_until_ms = snapshots_now_ms(s) + ABSENT_MS;
    }
    if (snapshots_now_ms(s) >= s->retention.hold_until_ms) {
        retention_release(s);
    }
    release_early(s);
}
