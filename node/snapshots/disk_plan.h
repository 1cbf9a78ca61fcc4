/* Plans the disk of a node: one pure function, from one measurement and all
 * claims on the space. disk.c collects the facts, and nothing else in a running
 * node judges the free space.
 *
 * A new base is written next to the old chain, so a disk without that space
 * could never be emptied. The space of the next base therefore stays free, and
 * the data may grow while two bases and a short log fit.
 *
 * As space runs out, the node gives up in this order:
 *
 *   DISK_TIGHT  1. the free files of the log
 *               2. the log that it retains for options and absent readers,
 *                  and what followers lack beyond twice the chain
 *               3. the replaced and deleted data in its chain
 *   DISK_SHORT  4. the files that it keeps in place for a copy or a transfer
 *               5. the log that connected followers lack
 *   DISK_FULL   6. writes that add data
 *
 * DISK_TIGHT begins while several bases still fit, because the nodes of a
 * cluster may share a volume, and take their snapshots at the same time.
 *
 * Sizes are in bytes, as stored. */
#ifndef NODE_SNAPSHOTS_DISK_PLAN_H
#define NODE_SNAPSHOTS_DISK_PLAN_H

#include <stdbool.h>
#include <stdint.h>

#include "raftlog/raftlog.h"

/* A disk is full if it lacks the space for a write of this size. */
enum { DISK_SMALL_WRITE_BYTES = 128 * 1024 };
/* The upper bound of a base includes this much in addition to its records. */
enum { DISK_BASE_MARGIN_BYTES = 256 * 1024 };

enum disk_state {
    DISK_SPARE,
    DISK_TIGHT, /* no client notices it */
    DISK_SHORT, /* writes may wait, and jobs have no limit of their rate */
    DISK_FULL   /* no job helps */
};

enum disk_job {
    DISK_JOB_NONE,
    DISK_JOB_RELEASE, /* release_bytes of retained log */
    DISK_JOB_DELTA,
    DISK_JOB_BASE,
    DISK_JOB_MERGE /* all files of the chain */
};

/* The facts that come from the store. */
struct disk_data {
    /* The next base: at most, and if it compresses like the last snapshot. */
    uint64_t base_bytes, likely_base_bytes;
    uint64_t added_bytes; /* by the entries that no snapshot covers */
    bool allows_delta;
    bool prefers_base; /* it would save later work */
    bool has_shrunk;   /* by a sixteenth, since the last base */
    /* This is a follower, and the others have added more than it can hold. */
    bool has_outgrown;
};

struct disk_facts {
    /* The measurement: the free space, with that of the node's own files. */
    uint64_t volume_bytes;
    uint64_t recent_volume_bytes; /* the highest of the last seconds */
    /* The claims. */
    struct raftlog_usage log;
    uint64_t chain_bytes, chain_delta_bytes;
    struct disk_data data;
    uint64_t fetch_bytes; /* of a snapshot that is being fetched, or must be */
    uint64_t rdb_bytes;   /* of an RDB file that is being written */
    uint64_t next_rdb_bytes; /* of one that waits to begin */
    uint64_t write_bytes;    /* of the largest write that waits */
    bool has_retained_log, has_new_entries;
    bool has_stuck_follower; /* its disk may hold a smaller chain */
    /* The jobs. */
    bool is_working; /* on one whose end can bring space */
    bool is_merging;
    /* It has just failed. DISK_JOB_BASE bars merges too, and DISK_JOB_DELTA all
     * three.
     */
    enum disk_job barred;
    bool awaits_retry; /* of that job, which lacked space; it counts as work */
    enum disk_state last_state;
};

struct disk_plan {
    enum disk_state state;
    enum disk_job job; /* that the space calls for */
    bool is_freeing;   /* a job that frees space runs, or can start */
    uint64_t free_bytes, release_bytes;
    /* The next snapshot, for any reason; DISK_JOB_NONE: it waits for a merge,
     * or after a failure. It may start if snapshot_bytes are free. */
    enum disk_job snapshot;
    uint64_t snapshot_bytes;
    bool base_fits, fetch_fits;
    bool rdb_waits; /* it fits only after a compaction */
    struct budget_limit log;
    uint64_t base_bytes_max; /* a larger base allows no growth */
    /* What writes may add: if the node compacts when it has to; and so that the
     * next base fits next to the present log. */
    uint64_t growth_bytes, spare_bytes;
    uint64_t admit_bytes; /* what they may add now; within both */
    /* A larger write is refused, and a smaller one waits for its space. */
    uint64_t wait_bytes;
    /* A follower accepts entries while it has less to write than this. */
    uint64_t intake_bytes;
    /* What other files may take: for a moment; permanently, without stopping
     * writes; and so that the node keeps a volume of the advised size. */
    uint64_t loan_bytes, surplus_bytes, unneeded_bytes;
};

struct disk_plan disk_plan_decide(const struct disk_facts *f);

#endif
