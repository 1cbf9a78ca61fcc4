/* Keeps the files of the node in place after SAVE, because backup jobs then
 * copy the data directory, file by file and in any order.
 *
 * While the log only grows, such a copy has the snapshots of the SAVE and the
 * log up to some later moment. Releasing log segments, merging snapshot files
 * or taking another snapshot would delete files that the copy has listed and
 * not read yet.
 *
 * The time for which the files stay in place is called a hold. It ends after
 * the time that a slow copy needs, and earlier if the disk is full or the log
 * has grown by snapshot_log_bytes. Another SAVE extends only the time, so
 * frequent ones cannot make the log grow without bound. */
#include "node/snapshots/private.h"

enum { HOLD_MS_MIN = 60 * 1000, COPY_BYTES_PER_MS = 10 * 1024 };

/* A copy can also get a hard state that is newer than its log, which looks like
 * a lost segment. Only the copy of the only voter may be started, so all other
 * nodes continue to record where their logs end. */
static void hold_watermark(struct snapshots *s)
{
    struct hold_mark *marks = s->hold.marks;

    if (snapshots_now_ms(s) >= marks[0].until_ms) {
        marks[0] = marks[1];
        marks[1].until_ms = 0;
    }
    raftlog_hold_watermark(s->log, marks[0].until_ms != 0 &&
                                           snapshots_view(s).is_only_voter
                                       ? marks[0].end
                                       : UINT64_MAX);
}

/* A mark costs no space, so it lasts the whole time. Later copies share the
 * second one, so the watermark also advances under frequent SAVEs. */
static void add_mark(struct snapshots *s)
{
    struct hold_mark *m = &s->hold.marks[s->hold.marks[0].until_ms != 0];

    m->end = m->until_ms == 0 ? raftlog_end(s->log) : m->end;
    m->until_ms = s->hold.until_ms;
    hold_watermark(s);
}

void snapshots_hold(struct snapshots *s, bool holds)
{
    struct raftlog_stats log;
    uint64_t bytes;

    raftlog_get_stats(s->log, &log);
    bytes = snapshot_chain_bytes(&s->chain, 0) + log.bytes_on_disk;
    if (s->hold.until_ms == 0) {
        s->hold.written_bytes = log.written_bytes;
    }
    s->hold.until_ms =
        holds ? snapshots_now_ms(s) + HOLD_MS_MIN + bytes / COPY_BYTES_PER_MS
              : 0;
    if (holds) {
        add_mark(s);
    }
}

bool hold_is_active(const struct snapshots *s)
{
    struct raftlog_stats log;

    if (snapshots_now_ms(s) >= s->hold.until_ms) {
        return false;
    }
    raftlog_get_stats(s->log, &log);
    return !disk_is_short(s) && log.written_bytes - s->hold.written_bytes <
                                    s->options->snapshot_log_bytes;
}

void hold_tick(struct snapshots *s)
{
    if (!hold_is_active(s)) {
        s->hold.until_ms = 0;
    }
    hold_watermark(s);
}
