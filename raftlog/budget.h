/* Decides how much of its disk a log takes.
 *
 *  1. A segment holds about 512 writes to the disk, and a snapshot is due when
 *     the new log is eight times as large as the data.
 *  2. The log keeps files for no more than eight times its recent writes.
 *  3. The log leaves space for the next base, and the data may grow while two
 *     bases and a short log fit.
 *
 * The reasons: a change of segment costs about four syncs, and a snapshot at
 * most the size of the data. A new base is written next to the old one, so a
 * disk without that space could never be emptied.
 *
 * A base is a full snapshot, a frame is one write to the log, and a cycle is
 * the log between two snapshots. The pool holds free segment files for reuse;
 * the prepared ones are those kept ready for the next segments.
 *
 * Sizes are in bytes. They are stored sizes, unless they are called plain,
 * which means before compression. The function is pure; sizing.c collects its
 * facts. */
#ifndef RAFTLOG_BUDGET_H
#define RAFTLOG_BUDGET_H

#include <stdbool.h>
#include <stdint.h>

/* What the owner of a log knows about its snapshots. All 0: it takes none, or
 * makes space for them itself. */
struct budget_snapshots {
    uint64_t index;                        /* the last entry that they cover */
    uint64_t plain_bytes_at_last_snapshot; /* raftlog_stats.plain_bytes when the
                                              last began */
    uint64_t chain_bytes;                  /* of their files */
    uint64_t base_bytes;                   /* of the next base, at most */
    uint64_t next_bytes; /* of the smallest file that would cover the log */
    uint64_t data_bytes; /* of keys and values */
    uint64_t live_bytes; /* the same as plain records of a snapshot */
    uint64_t cycle_bytes_max; /* of plain log between two snapshots */
    bool is_writing;          /* an unfinished file takes space */
};

struct budget_facts {
    uint64_t segment_bytes_min, segment_bytes_max;
    unsigned n_pooled; /* segments to keep in addition to those of a cycle */
    /* The load: what the log has written in its last minutes, and the mean of
     * its last frames. */
    uint64_t recent_bytes, frame_bytes, frame_plain_bytes;
    /* The free space of the disk, with that of the log and the snapshots. */
    uint64_t volume_bytes;
    uint64_t used_bytes, pool_bytes; /* of the segments; of the free files */
    /* The log that no snapshot covers: its frames, and its sealed (completed)
     * files. */
    uint64_t new_plain_bytes, new_bytes, new_sealed_bytes;
    struct budget_snapshots snapshots;
};

struct budget {
    uint64_t segment_bytes;  /* of a new file */
    uint64_t file_bytes_max; /* a larger file is replaced */
    uint64_t pool_bytes;     /* of free files; the prepared ones always stay */
    uint64_t log_bytes;      /* of all files; more would displace a base */
    uint64_t excess_bytes; /* of retained segments, which are to be released */
    /* What may be added to the data: so that two bases and a log fit, and so
     * that the next base fits next to the present log. */
    uint64_t growth_bytes, spare_bytes;
    uint64_t base_bytes_max; /* a larger base allows no growth */
    bool is_due;             /* a snapshot, for the size of the log */
};

struct budget budget_decide(const struct budget_facts *f);

#endif
