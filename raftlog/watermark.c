/* Decides when the hard state records the end of the log.
 *
 * Frames prove only that earlier frames existed. A log that has lost its newest
 * segment or its tail would look complete, so the watermark of the hard state
 * is written at three moments:
 *
 *   - after the first frame with entries of each segment, before that frame
 *     counts as persisted;
 *   - once a second while the log grows. A busy disk that needs longer for ten
 *     frames gets that time, or each commit would wait for two writes;
 *   - by recovery, because the frames that it has read count from then on.
 *
 * Such a write keeps the sequence of the hard state, so no frame and no message
 * of the owner waits for it, and no frame refers to it. */
#include "raftlog/internal.h"

#include <assert.h>

#include "util/number.h"

enum { FOLLOW_MS = 1000, FOLLOW_WRITES = 10 };

static bool is_held(const struct raftlog *log)
{
    return log->watermark.is_held && !log->closing;
}

uint64_t raftlog_end(const struct raftlog *log)
{
    return log->sync.durable.control;
}

void raftlog_hold_watermark(struct raftlog *log, uint64_t end)
{
    log->watermark.is_held = end <= raftlog_end(log);
    log->watermark.held = end;
}

bool watermark_lacks_segment(const struct raftlog *log)
{
    uint64_t first = log->active->first_sequence;

    /* A hard state that has changed proves that there was a first segment. */
    return log->watermark.durable < first && !is_held(log) &&
           (first > 1 || log->hard.durable_sequence == 0);
}

uint64_t watermark_next(const struct raftlog *log)
{
    const struct frame_write *w = &log->commit.frame;
    uint64_t end = w->awaits_watermark ? w->header.sequence
                   : is_held(log)      ? log->watermark.held
                                       : log->sync.durable.control;

    return number_max(end, log->watermark.durable);
}

bool watermark_is_due(const struct raftlog *log)
{
    uint64_t busy_ms = log->commit.frame.active
                           ? FOLLOW_WRITES * log->stats.recent_write_us / 1000
                           : 0;

    return watermark_next(log) > log->watermark.durable &&
           log->io.now_ms(log->io.ctx) >=
               log->watermark.due_ms + number_excess(busy_ms, FOLLOW_MS);
}

void watermark_written(struct raftlog *log, uint64_t sequence)
{
    assert(sequence >= log->watermark.durable);
    log->watermark.durable = sequence;
    log->watermark.due_ms = log->io.now_ms(log->io.ctx) + FOLLOW_MS;
}
