/* Decides how much of its disk a log takes.
 *
 *  1. A segment holds at least 512 writes to the disk, and a snapshot is due
 *     when the new log is eight times as large as the data.
 *  2. The log keeps files for no more than eight times its recent writes.
 *  3. The log stays within the limit that its owner sets.
 *  4. A new file is zeroed in writes that are eight times as large as frames.
 *
 * The reasons: a change of segment costs about four syncs, and a snapshot at
 * most the size of the data. A frame waits for the write before it, but a file
 * must be ready before the frames have filled the last one.
 *
 * A cycle is the log between two snapshots. The pool holds free segment files
 * for reuse; the prepared ones are those kept ready for the next segments.
 *
 * Sizes are in bytes. They are stored sizes, unless they are called plain,
 * which means before compression. The function is pure; sizing.c collects its
 * facts. */
#ifndef RAFTLOG_BUDGET_H
#define RAFTLOG_BUDGET_H

#include <stdbool.h>
#include <stdint.h>

/* The size of a volume that reports none. */
#define BUDGET_UNKNOWN_BYTES (UINT64_MAX / 16)

/* The part of the disk that a log may take. */
struct budget_limit {
    uint64_t bytes;       /* of all files */
    uint64_t usual_bytes; /* beyond this, it keeps no free files */
    bool keeps_files;     /* it returns no space, whatever the two above say */
};

/* What the owner of a log knows about its snapshots. All 0: it takes none, or
 * makes space for them itself. */
struct budget_snapshots {
    uint64_t index;                        /* the last entry that they cover */
    uint64_t plain_bytes_at_last_snapshot; /* raftlog_stats.plain_bytes when the
                                              last began */
    uint64_t data_bytes;                   /* of keys and values */
    uint64_t live_bytes;      /* the same as plain records of a snapshot */
    uint64_t cycle_bytes_max; /* of plain log between two snapshots */
    bool keeps_quiet_log;     /* a falling load makes no snapshot due */
};

struct budget_facts {
    uint64_t segment_bytes_min, segment_bytes_max;
    unsigned n_pooled; /* segments to keep in addition to those of a cycle */
    /* The load: what the log has written in its last minutes, and the mean of
     * its last frames. */
    uint64_t recent_bytes, frame_bytes, frame_plain_bytes;
    uint64_t waiting_bytes; /* of the entries for the next frame */
    struct budget_limit limit;
    uint64_t used_bytes, pool_bytes; /* of the segments; of the free files */
    /* The log that no snapshot covers: its frames, and its sealed files. */
    uint64_t new_plain_bytes, new_bytes, new_sealed_bytes;
    struct budget_snapshots snapshots;
};

struct budget {
    uint64_t segment_bytes;  /* of a new file */
    uint64_t file_bytes_max; /* a larger file is replaced */
    uint64_t pool_bytes;     /* of free files; the prepared ones always stay */
    uint64_t fill_bytes;     /* of each write that zeroes a new file */
    bool is_due;             /* a snapshot, for the size of the log */
};

struct budget budget_decide(const struct budget_facts *f);

#endif
