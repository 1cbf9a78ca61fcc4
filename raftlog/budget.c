/* Decides how much of its disk a log takes; see budget.h.
 *
 * A frame is one write to the log, and a cycle is the log between two
 * snapshots; plain sizes are those before compression. A base is a full
 * snapshot, and the chain is a base with its deltas. The pool holds the free
 * segment files, which are reused. */
#include "raftlog/budget.h"

#include <assert.h>

#include "util/number.h"

enum {
    SEGMENT_FRAMES = 512,
    CYCLE_FRAMES = 2 * SEGMENT_FRAMES,
    CYCLE_DATA_FACTOR = 8,
    RECENT_FACTOR = 8,
    IDLE_SEGMENT_BYTES = 2 * 1024 * 1024, /* a segment of an idle log */
    /* A long log has larger segments, because each needs a descriptor. */
    LOG_SEGMENTS = 8,
    /* The space for a log is divided into this many segments. */
    DISK_SEGMENTS = 16,
    /* The shortest log, in its smallest segments. */
    SHORTEST_SEGMENTS = 4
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

/* Choose the size of new segment files. An existing file is replaced only at
 * twice the limit for new ones. */
static void size_files(const struct budget_facts *f, struct budget *b)
{
    uint64_t wanted =
        number_max(SEGMENT_FRAMES * f->frame_bytes,
                   (f->used_bytes + f->pool_bytes) / LOG_SEGMENTS);
    uint64_t load =
        number_max(f->recent_bytes / 2, f->used_bytes / LOG_SEGMENTS);
    uint64_t disk = b->log_bytes / DISK_SEGMENTS;

    b->segment_bytes = segment_size(
        f, number_min(wanted,
                      number_min(number_max(load, IDLE_SEGMENT_BYTES), disk)));
    b->file_bytes_max = segment_size(
        f, number_min(number_max(2 * load, IDLE_SEGMENT_BYTES), 2 * disk));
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

static bool is_due(const struct budget_facts *f, const struct budget *b)
{
    uint64_t sealed_max = number_min(
        number_max(RECENT_FACTOR * f->recent_bytes, 2 * IDLE_SEGMENT_BYTES),
        b->log_bytes / 3);

    return f->snapshots.cycle_bytes_max > 0 &&
           (f->new_plain_bytes >= cycle_bytes(f) ||
            (f->new_bytes >= f->segment_bytes_max &&
             f->new_plain_bytes >= f->snapshots.data_bytes) ||
            (f->new_sealed_bytes > 0 && f->new_sealed_bytes >= sealed_max));
}

/* The disk must hold two bases, and half a base for the log, the deltas and a
 * wrong estimate. A write takes its size twice: in the log, and in the next
 * base. */
static void limit_growth(const struct budget_facts *f, struct budget *b)
{
    uint64_t shortest = SHORTEST_SEGMENTS * f->segment_bytes_min;

    b->base_bytes_max = number_excess(f->volume_bytes, shortest) / 5 * 2;
    b->spare_bytes =
        number_excess(b->log_bytes, f->used_bytes + b->segment_bytes) / 2;
    b->growth_bytes = number_excess(b->base_bytes_max, f->snapshots.base_bytes);
}

struct budget budget_decide(const struct budget_facts *f)
{
    const struct budget_snapshots *s = &f->snapshots;
    uint64_t space = number_excess(f->volume_bytes, s->chain_bytes);
    /* With a margin, because the data change until the base is taken. */
    struct budget b = {
        .log_bytes = number_excess(space, s->base_bytes + s->base_bytes / 8)};

    assert(f->segment_bytes_min > 0 &&
           f->segment_bytes_min <= f->segment_bytes_max);
    size_files(f, &b);
    limit_growth(f, &b);
    b.is_due = is_due(f, &b);
    b.excess_bytes = number_excess(
        f->used_bytes + number_min(b.log_bytes / 4, 4 * f->segment_bytes_max),
        b.log_bytes);
    b.pool_bytes = number_min(
        number_min(cycle_bytes(f) + f->n_pooled * b.segment_bytes,
                   RECENT_FACTOR * f->recent_bytes),
        number_min(b.log_bytes / 2, number_excess(b.log_bytes, f->used_bytes)));
    /* If the free files would make space for no snapshot, they are needed for
     * the deletions after which one fits. So is half of the space: a short
     * command such as COPY can add more data than the disk holds. */
    if (s->next_bytes > 0 &&
        space < f->used_bytes + s->next_bytes + f->segment_bytes_min) {
        if (space / 2 > number_max(f->used_bytes, b.log_bytes)) {
            b.log_bytes = space / 2;
            size_files(f, &b);
        }
        b.file_bytes_max = f->segment_bytes_max;
        b.pool_bytes = f->pool_bytes;
    }
    return b;
}
