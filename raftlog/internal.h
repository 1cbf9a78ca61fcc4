/* struct raftlog, for the files of this folder only.
 *
 *   raftlog.c       open, close, changes in memory
 *   commit_queue.c  writes: the hard state, then one frame at a time
 *   sync.c          sync policies; possible data loss
 *   watermark.c     when the hard state records the end of the log
 *   space.c         creates, switches and releases segments
 *   sizing.c        measures the load and the disk, for budget.h
 *   shrink.c        returns surplus files to the disk
 *   reader.c        reads entries from disk
 *   scrub.c         reads all files, to find damage
 *   damage.c        which files are damaged; replaces slots
 *   recover.c       reads the log when it is opened
 *   usage.c         files, free space, release points
 *
 * Thread: the loop. */
#ifndef RAFTLOG_INTERNAL_H
#define RAFTLOG_INTERNAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "raftlog/cache.h"
#include "util/file.h"
#include "util/lz4_block.h"
#include "raftlog/hardstate.h"
#include "raftlog/job.h"
#include "raftlog/log_index.h"
#include "raftlog/precompressed.h"
#include "raftlog/raftlog.h"
#include "raftlog/record.h"
#include "raftlog/segment.h"

enum {
    /* Blocks at the end of a segment that are not for entries, and how many
     * must be free to write a watermark, a clean mark or a release. The last
     * one is only for a release: without it, a full disk would remain full. */
    SPACE_RESERVED_BLOCKS = 3,
    SPACE_BLOCKS_WATERMARK = 3,
    SPACE_BLOCKS_CLEAN = 2,
    SPACE_BLOCKS_RELEASE = 1,
    SPACE_RETRY_MS = 1000
};

/* The write of a frame; one at a time. */
struct frame_write {
    bool active;
    bool relaxed; /* not durable when it completes: sync.c */
    /* It is durable, and completes when the hard state records it. */
    bool awaits_watermark;
    struct frame_header header;
    struct segment *segment;
    uint64_t offset;
    /* Its last entry that is still in the log; below header.first_index if
     * there is none. Truncations during the write lower it. */
    uint64_t last;
    uint64_t payload; /* bytes of entries */
    uint64_t started_ms;
};

struct hard_write {
    struct file *files[HARDSTATE_SLOTS];
    void *block;             /* buffer of the write in flight */
    struct hardstate wanted; /* the newest */
    uint64_t durable_sequence;
    unsigned slot; /* with durable_sequence */
    bool mirrored; /* the other slot has it too */
    bool in_flight;
    bool in_flight_mirror;
    uint64_t in_flight_sequence, in_flight_watermark;
    uint64_t n_writes; /* that have begun */
};

/* Owned by watermark.c. */
struct watermark {
    uint64_t durable; /* in the newest slot */
    uint64_t due_ms;
    bool is_held;
    uint64_t held; /* then: its limit */
};

/* The end of the frames that are written, or that a sync covers. */
struct sync_state {
    uint64_t sequence; /* of the newest frame */
    uint64_t control;  /* of the newest with entries, truncation or reset */
    uint64_t recorded; /* watermark in its header */
    uint64_t oldest;   /* oldest segment in its header */
    uint64_t last;     /* last entry; truncations lower it */
};

/* The sync in progress; one at a time. A frame may be written during it. */
struct sync_write {
    bool active;
    struct sync_state covers;
    uint64_t n_entries, n_bytes;
};

/* Owned by commit_queue.c. */
struct commit_queue {
    /* Changes that are in no frame yet: the entries from unframed_first on, and
     * a truncation or reset before them, of which the last one suffices. */
    uint64_t unframed_first;
    uint64_t unframed_bytes; /* as records */
    /* When the oldest of these entries began to wait; 0: none is waiting. */
    uint64_t waiting_since_us;
    bool truncate_pending;
    bool reset_pending;

    struct frame_write frame;
    uint8_t *buffer; /* of the frame */
    size_t buffer_bytes;
    struct lz4_policy compression;
    uint64_t durable_us[2]; /* of the last durable writes, the newest first */
    uint64_t next_sequence;
    uint64_t chain;      /* checksum of the last frame */
    bool clean;          /* the last frame is the clean mark */
    uint64_t clean_hard; /* then: the hard state before it */
    uint64_t n_frames_at_tick;
};

/* Owned by sync.c. */
struct sync {
    struct sync_state written;
    struct sync_state durable;
    struct sync_write running;
    uint64_t n_entries, n_bytes; /* written and not durable */
    uint64_t since_ms;           /* time of the first of them */
    uint64_t wanted;             /* last entry of raftlog_force_sync */
    char boot[FILE_BOOT_ID_SIZE];
};

/* Owned by sizing.c. */
struct sizing {
    uint64_t period_ms;   /* when this period began */
    uint64_t period_mark; /* stats.written_bytes then */
    uint64_t last_period_bytes;
    uint64_t frame_sum, frame_plain_sum; /* multiples of the moving means */
    struct budget_limit limit;
    bool has_owner_limit;     /* or else the limit is the measured volume */
    uint64_t left_free_bytes; /* not part of that volume */
    uint64_t measured_ms;
    uint64_t job_bytes; /* of files that jobs have: not in bytes_on_disk */
    struct budget_snapshots snapshots;
};

/* Owned by scrub.c. */
struct scrub {
    struct scrub_place {
        unsigned slot; /* HARDSTATE_SLOTS: both were read */
        uint64_t id, offset;
        uint64_t sequence; /* of the frame there; UINT64_MAX: after the last */
        uint32_t frame_bytes; /* of that frame; 0: unknown */
    } at;
    uint64_t last_id; /* 0: there is no scrub */
    bool is_urgent, is_working, starts_again;
};

/* Owned by damage.c. */
struct damage {
    bool slots[HARDSTATE_SLOTS];
    unsigned n_segments; /* until their files are deleted */
    uint64_t ending_id;  /* the segment to leave early */
    uint64_t n_found;
    struct err_info last;
};

struct pool_file {
    uint64_t id;
    uint64_t bytes;
};

struct raftlog {
    struct raftlog_options options; /* with defaults filled in */
    struct raftlog_io io;
    char *data_dir;
    char *log_dir;
    char *pool_dir;
    size_t align; /* frames of new segments are padded to this */
    struct file_queue *queue;
    bool stopped; /* after a fatal error: nothing is written */
    bool closing;
    bool changed; /* io.progress is to be called */

    /* The entries. Those through index.base are released. */
    struct log_index index;
    struct cache cache;
    uint64_t epoch;

    struct commit_queue commit;
    struct precompressed precompressed;
    struct hard_write hard;
    struct watermark watermark;

    struct sync sync;

    /* Segments, oldest first; the last one is written to. */
    struct segment *segments;
    struct segment *active;
    unsigned n_segments;
    uint64_t next_segment_id;
    uint64_t oldest_wanted; /* earlier segments are not needed */
    struct pool_file *pool;
    size_t n_pool, pool_capacity;
    struct job *jobs;
    struct prepare_job *preparing; /* NULL: none */
    bool rotating, releasing, shrinking;
    bool no_space;
    uint64_t requested_bytes; /* of the file of raftlog_request_file */
    struct sizing sizing;
    struct budget budget;                 /* set by sizing.c */
    uint64_t prepare_at_ms, rotate_at_ms; /* time of the next attempt */
    unsigned n_reads;
    struct scrub scrub;
    struct damage damage;

    uint32_t recovery_cases; /* bits of enum recover_case */
    struct raftlog_stats stats;
    struct raftlog_latency latency;
};

/* Monotonic microseconds; wall clock in milliseconds, 0: unknown. */
static inline uint64_t raftlog_internal_now_us(const struct raftlog *log)
{
    return log->io.now_us != NULL ? log->io.now_us(log->io.ctx)
                                  : log->io.now_ms(log->io.ctx) * 1000;
}
static inline uint64_t raftlog_internal_clock_ms(const struct raftlog *log)
{
    return log->io.clock_ms != NULL ? log->io.clock_ms(log->io.ctx) : 0;
}

/* ---- raftlog.c ---- */
/* Report the first fatal error and stop writing. */
void raftlog_internal_fail(struct raftlog *log, const struct err_info *info);
/* Call io.progress if something changed. */
void raftlog_internal_progress(struct raftlog *log);
void raftlog_internal_segment_unref(struct segment *segment);

/* ---- precompressed.c ---- */
/* The LZ4 block of this body, borrowed until the next call; empty: none. */
struct bytes precompressed_find(const struct raftlog *log, struct bytes body);
void precompressed_clear(struct raftlog *log);

/* ---- commit_queue.c ---- */
/* Start the writes that are due and possible. */
void commit_pump(struct raftlog *log);
/* Entries from `first` on were appended. */
void commit_appended(struct raftlog *log, uint64_t first);
/* The entries from `from` on are about to be deleted. Writes in flight do not
 * make them durable. */
void commit_truncate(struct raftlog *log, uint64_t from);
/* The log was reset to end at index. */
void commit_reset(struct raftlog *log, uint64_t index);
/* Continue after the frames that recovery has read. hard_sequence: in the last
 * one. */
void commit_adopt(struct raftlog *log, uint64_t next_sequence, uint64_t chain,
                  bool clean, uint64_t hard_sequence);
/* Process completed writes. */
void commit_reap(struct raftlog *log);
/* Idle work: a frame with the watermark or a release. */
void commit_tick(struct raftlog *log);
/* Whether a write or sync is in flight. */
bool commit_busy(const struct raftlog *log);
/* Write the clean mark; copy the hard state to the other slot. */
void commit_mark_clean(struct raftlog *log);
void commit_mirror(struct raftlog *log);

/* ---- watermark.c ---- */
/* Whether no slot proves that the active segment exists. */
bool watermark_lacks_segment(const struct raftlog *log);
/* The watermark of a hard state that is written now. */
uint64_t watermark_next(const struct raftlog *log);
/* Whether to write the hard state only because the log has grown. */
bool watermark_is_due(const struct raftlog *log);
void watermark_written(struct raftlog *log, uint64_t sequence);

/* ---- scrub.c ---- */
void scrub_continue(struct raftlog *log);

/* ---- damage.c ---- */
void damage_in_segment(struct raftlog *log, struct segment *s,
                       const struct err_info *info);
void damage_in_slot(struct raftlog *log, unsigned slot,
                    const struct err_info *info);
/* The files of this list have left the log. */
void damage_released(struct raftlog *log, const struct segment *segments);
/* Whether to switch to the next segment now. */
bool damage_ends_segment(const struct raftlog *log);

/* ---- sync.c ---- */
void sync_fill_defaults(struct raftlog_sync_policy *p);
/* Start with the frames that recovery has read and synced. Report possible data
 * loss; set or clear the boot mark. */
void sync_adopt(struct raftlog *log, const struct sync_state *durable,
                struct raftlog_report *report);
/* Whether entries are persisted before they are durable. */
bool sync_is_relaxed(const struct raftlog *log);
/* Whether written frames are not durable. */
bool sync_is_pending(const struct raftlog *log);
/* Whether a sync is to be started. */
bool sync_is_due(const struct raftlog *log);
/* Whether the next frame waits for more entries: options.write_delay_ms. */
bool sync_defers(const struct raftlog *log);
/* Whether the next frame must wait for the sync in progress. */
bool sync_holds(const struct raftlog *log);
/* Start a sync unless one is in progress. */
void sync_start(struct raftlog *log);
void sync_complete(struct raftlog *log, uint64_t us);
/* A frame was written without a sync; a frame became durable. */
void sync_written(struct raftlog *log, const struct frame_write *w);
void sync_durable(struct raftlog *log, const struct frame_write *w);
/* As commit_truncate and commit_reset. */
void sync_clamp(struct raftlog *log, uint64_t from);
void sync_reset(struct raftlog *log, uint64_t index);
/* Everything is durable: remove the boot mark. */
void sync_clear_mark(struct raftlog *log);
/* Record possible data loss before the log stops after a fatal error. */
void sync_note_failure(struct raftlog *log);

/* ---- space.c ---- */
/* Bytes of the active segment that are free for frames with entries. */
uint64_t space_left(const struct raftlog *log);
/* Start the switch to a segment with at least frame_bytes free. */
void space_rotate(struct raftlog *log, uint64_t frame_bytes);
/* Whether a switch can start now, to a file that holds all pending entries. */
bool space_has_spare(const struct raftlog *log);
/* Create pool files if there are too few. */
void space_maintain(struct raftlog *log);
/* Stop the creation of a pool file: pending entries that need one start the
 * next.
 */
void space_cancel_prepare(struct raftlog *log);
/* Whether to keep a released file of this size in the pool. */
bool space_is_reusable(const struct raftlog *log, uint64_t bytes);
/* Recompute which segments are not needed (oldest_wanted). */
void space_update_oldest(struct raftlog *log);
/* Start to recycle segments that a durable frame has released. */
void space_release(struct raftlog *log);
bool space_suffices(const struct raftlog *log, size_t bytes);
void space_pool_add(struct raftlog *log, uint64_t id, uint64_t bytes);
struct pool_file space_pool_take(struct raftlog *log, size_t i);
uint64_t space_pool_bytes(const struct raftlog *log);

/* ---- sizing.c ---- */
void sizing_start(struct raftlog *log, bool is_new);
/* Compute log->budget again. */
void sizing_update(struct raftlog *log);
void sizing_count_frame(struct raftlog *log, uint64_t bytes,
                        uint64_t plain_bytes);
/* A job has files of this size; it has returned them, or deleted them. */
void sizing_job_started(struct raftlog *log, uint64_t bytes);
void sizing_job_done(struct raftlog *log, uint64_t bytes);
void sizing_tick(struct raftlog *log);

/* ---- shrink.c ---- */
/* Start to delete or shorten a free file that exceeds the budget, or whose
 * space a new file of needed_bytes lacks; 0: no file is needed. */
void shrink_pool(struct raftlog *log, uint64_t needed_bytes);
/* Shorten a free file to `bytes`, if that frees more than the disk has left.
 * Returns its size; 0: it is lost. Blocks; for the thread of a job. */
uint64_t shrink_if_disk_is_full(const char *pool_dir, struct pool_file file,
                                uint64_t bytes);
/* Whether an idle log should switch to a smaller segment now. */
bool shrink_ends_segment(const struct raftlog *log);

#endif
