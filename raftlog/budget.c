/* Decides how much of its disk a log takes; see budget.h. */
#include "raftlog/budget.h"

#include <assert.h>

#include "util/number.h"

enum {
    SEGMENT_FRAMES = 512,
    CYCLE_FRAMES = 2 * SEGMENT_FRAMES,
    FILL_FRAMES = 8,
    CYCLE_DATA_FACTOR = 8,
    RECENT_FACTOR = 8,
    IDLE_SEGMENT_BYTES = 2 * 1024 * 1024, /* a segment of an idle log */
    /* A long log has larger segments, because each needs a descriptor. */
    LOG_SEGMENTS = 8,
    /* The space for a log is divided into this many segments. */
    DISK_SEGMENTS = 16
};

/* The largest size of a segment that is at most `bytes`, or the smallest one.
 * Few sizes exist, so that a changing load can reuse the files. */
static uint64_t segment_size(const struct budget_facts *f, uint64_t bytes)
{
    uint64_t size = f->segment_bytes_min;

    if (bytes >= f->segment_bytes_max) {
        return f->segment_bytes_max;
    }
    while (2 * size <= bytes) {
        size *= 2;
    }
    return size;
}

/* The most plain log between two snapshots. */
static uint64_t cycle_bytes(const struct budget_facts *f)
{
    uint64_t least =
        number_min(CYCLE_FRAMES * f->frame_plain_bytes, f->segment_bytes_max);

    return number_min(
        number_max(CYCLE_DATA_FACTOR * f->snapshots.live_bytes, least),
        f->snapshots.cycle_bytes_max);
}

/* Choose the size of new segment files. An existing file is replaced only at
 * twice the limit for new ones. */
static void size_files(const struct budget_facts *f, struct budget *b)
{
    uint64_t wanted =
        number_max(SEGMENT_FRAMES * f->frame_bytes,
                   (f->used_bytes + f->pool_bytes) / LOG_SEGMENTS);
    uint64_t load =
        number_max(f->recent_bytes / 2, f->used_bytes / LOG_SEGMENTS);
    uint64_t disk = f->limit.bytes / DISK_SEGMENTS;

    b->segment_bytes = segment_size(
        f, number_min(wanted,
                      number_min(number_max(load, IDLE_SEGMENT_BYTES), disk)));
    b->file_bytes_max = segment_size(
        f, number_min(number_max(2 * load, IDLE_SEGMENT_BYTES), 2 * disk));
}

static bool is_due(const struct budget_facts *f)
{
    uint64_t quiet = f->snapshots.keeps_quiet_log
                         ? UINT64_MAX
                         : number_max(RECENT_FACTOR * f->recent_bytes,
                                      2 * IDLE_SEGMENT_BYTES);
    uint64_t sealed_max = number_min(quiet, f->limit.bytes / 3);

    return f->snapshots.cycle_bytes_max > 0 &&
           (f->new_plain_bytes >= cycle_bytes(f) ||
            (f->new_bytes >= f->segment_bytes_max &&
             f->new_plain_bytes >= f->snapshots.data_bytes) ||
            (f->new_sealed_bytes > 0 && f->new_sealed_bytes >= sealed_max));
}

struct budget budget_decide(const struct budget_facts *f)
{
    struct budget b = {.is_due = is_due(f)};

    assert(f->segment_bytes_min > 0 &&
           f->segment_bytes_min <= f->segment_bytes_max);
    size_files(f, &b);
    b.pool_bytes = number_min(
        number_min(cycle_bytes(f) + f->n_pooled * b.segment_bytes,
                   RECENT_FACTOR * f->recent_bytes),
        number_min(f->limit.bytes / 2,
                   number_excess(f->limit.usual_bytes, f->used_bytes)));
    b.fill_bytes = FILL_FRAMES * number_max(f->frame_bytes, f->waiting_bytes);
    if (f->limit.keeps_files) {
        b.file_bytes_max = f->segment_bytes_max;
        b.pool_bytes = f->pool_bytes;
    }
    return b;
}
