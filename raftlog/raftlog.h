/* Segmented write-ahead log for Raft entries, with the hard state (term, vote).
 *
 * raftlog_append returns before the entries are on disk; the durable index
 * follows later, reported by raftlog_io.progress. Entries that arrive during a
 * write are combined in the next one (group commit).
 *
 * Durable entries survive a power failure. Under a relaxed sync policy, entries
 * are persisted before they are durable (README.md, "Sync policies").
 *
 * Calling sequence:
 *   raftlog_open      blocking: recovers, see raftlog_report
 *   raftlog_append, raftlog_set_hard_state, raftlog_release, raftlog_reset
 *   raftlog_poll      when raftlog_fd is readable
 *   raftlog_tick      about every 100 ms
 *   raftlog_close
 *
 * Thread: one, the loop. Blocking work uses raftlog_io.work.
 *
 * The first entry has index 1. Ranges first..last are inclusive, and empty if
 * first > last. */
#ifndef RAFTLOG_RAFTLOG_H
#define RAFTLOG_RAFTLOG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "raftlog/budget.h"
#include "util/err.h"
#include "util/histogram.h"

struct raftlog;

enum { RAFTLOG_CLUSTER_ID_SIZE = 16 };

enum raftlog_sync {
    RAFTLOG_SYNC_ALWAYS,  /* each write is durable */
    RAFTLOG_SYNC_BATCH,   /* sync after batch_entries or interval_ms */
    RAFTLOG_SYNC_INTERVAL /* sync after interval_ms */
};
const char *raftlog_sync_name(enum raftlog_sync policy);

struct raftlog_sync_policy {
    enum raftlog_sync policy;
    uint64_t batch_entries; /* 0: 100 */
    uint64_t interval_ms;   /* since the first unsynced entry; 0: 5000 */
};

struct raftlog_options {
    uint8_t cluster_id[RAFTLOG_CLUSTER_ID_SIZE];
    uint64_t node_id;
    uint64_t segment_bytes; /* largest size of a segment file; 0: 64 MiB */
    /* The smallest size. Between the two, the size follows the load (budget.h);
     * 0: all files have segment_bytes. */
    uint64_t segment_bytes_min;
    uint64_t cache_bytes;     /* durable entries kept in memory; 0: 64 MiB */
    uint64_t batch_bytes_max; /* payload bytes of one frame; 0: 1 MiB */
    unsigned n_prepared;      /* segments created in advance; 0: 1 */
    unsigned n_pooled_max;    /* as budget_facts.n_pooled; 0: 4 */
    struct raftlog_sync_policy sync;
    /* Under a relaxed policy, delay a write of less than 64 KiB by up to this
     * time to combine it with later entries; 0 disables. The owner must call
     * raftlog_tick after it. */
    uint64_t write_delay_ms;
    /* The first raftlog_set_limit prepares the first free file, instead of the
     * open: the owner's limit depends on the files that the open finds. */
    bool awaits_limit;
    /* The owner has data that depends on the log: do not create one. */
    bool must_exist;
    /* Accept a newest segment that ends before the watermark of the hard state,
     * as in a copy of a running log. Not for a voter, which would lose entries
     * that it has acknowledged. */
    bool accepts_short;
    /* The owner's snapshot (recover.h), borrowed by open; NULL: unknown. */
    const struct recover_cover *cover;
    /* Kinds (1 << kind, below 64) whose entries are durable before they are
     * persisted, under any policy. */
    uint64_t sync_kinds;
    bool compresses; /* see raftlog_set_compression */
    /* See raftlog_set_compression_limit. 0: frames above 1 MiB of payload stay
     * plain, because their compression can block an append for long. */
    uint32_t compressed_bytes_max;
};

/* Largest payload of an entry. */
enum { RAFTLOG_ENTRY_BYTES_MAX = 1032 * 1024 * 1024 };

/* The caller defines kind. data points into block (block.h). */
struct raftlog_entry {
    uint64_t term;
    uint8_t kind;
    uint32_t size;
    const void *data;
    void *block;
};

/* Callbacks to the owner. */
struct raftlog_io {
    void *ctx;
    /* Run work(arg) on a thread that may block, then done(arg) on the loop,
     * each exactly once, also during close. Jobs may run in parallel. */
    void (*work)(void *ctx, void (*work)(void *arg), void (*done)(void *arg),
                 void *arg);
    /* Durable index, hard state or space may have changed. Called only in
     * raftlog_poll and done(). */
    void (*progress)(void *ctx);
    /* A write or sync failed, or committed data is damaged: the process must
     * end. If this returns, as in the simulator, the log writes nothing more.
     */
    void (*fatal)(void *ctx, const struct err_info *info);
    /* Monotonic milliseconds. */
    uint64_t (*now_ms)(void *ctx);
    /* Monotonic microseconds, for the statistics. NULL: now_ms times 1000. */
    uint64_t (*now_us)(void *ctx);
    /* Wall clock in milliseconds, for the age of segments that earlier
     * processes wrote. NULL: unknown; they count as new. */
    uint64_t (*clock_ms)(void *ctx);
    /* Called by raftlog_open for each entry in the order of the log; entry is
     * borrowed. After a truncation an index is repeated and replaces that entry
     * and all later ones. The first entries may be released. An error ends
     * raftlog_open with that code. NULL is allowed. */
    int (*recovered)(void *ctx, uint64_t index,
                     const struct raftlog_entry *entry);
    /* Whether the owner has the effect of the entries through index in memory.
     * If so, a read that finds them damaged is not fatal, and the owner heals
     * the log (damage.h). NULL: it has none. */
    bool (*has_copy)(void *ctx, uint64_t index);
};

/* The result of recovery. */
struct raftlog_report {
    uint64_t first_index;  /* last_index + 1 if the log is empty */
    uint64_t last_index;   /* 0 in a new log */
    uint64_t current_term; /* hard state; 0 in a new directory */
    uint64_t voted_for;
    bool created;        /* there was no log */
    bool clean;          /* closed by raftlog_close */
    bool was_short;      /* see raftlog_options.accepts_short */
    uint64_t torn_bytes; /* cut from the end */
    char torn_path[256]; /* where they are saved; may be empty */
    unsigned n_segments;
    uint64_t n_frames;
    /* Entries that were acknowledged under a relaxed policy, in data_loss_term
     * or earlier, may be missing: the machine stopped before they were synced,
     * or the owner has called raftlog_set_data_loss. Set at each open until
     * raftlog_clear_data_loss. */
    bool data_loss;
    uint64_t data_loss_term;
    /* Then: raftlog_discard has removed the log. */
    bool discarded;
};

/* Open or create the log in data_dir, which must exist; blocks. The caller
 * closes *out. io is copied; its ctx must outlive the log. Errors: ERR_CORRUPT
 * durable data is damaged, or a segment or both hard state slots are missing;
 * ERR_CLUSTER the log of another cluster or node; ERR_VERSION. These change
 * nothing on disk. ERR_NOSPACE; ERR_INVALID options; ERR_IO; ERR_NOMEM. */
int raftlog_open(const char *data_dir, const struct raftlog_options *options,
                 const struct raftlog_io *io, struct raftlog **out,
                 struct raftlog_report *report, struct err_info *info);

/* Complete queued writes, mark the log as clean and free it. Waits for the
 * disk, however long that takes. NULL is allowed.
 */
void raftlog_close(struct raftlog *log);
/* Free without writing, after a fatal error or as a crash in the simulator. */
void raftlog_abandon(struct raftlog *log);

/* Give up a log that raftlog_open refuses with ERR_CORRUPT, if others have its
 * entries: move its segments to to_dir, which is created. Term and vote stay.
 * The next raftlog_open creates an empty log and reports data_loss. Blocks.
 * Errors: ERR_CORRUPT term or vote are lost too, and nothing was changed;
 * ERR_CLUSTER; ERR_VERSION; ERR_NOSPACE; ERR_IO; ERR_NOMEM. */
int raftlog_discard(const char *data_dir, const struct raftlog_options *options,
                    const char *to_dir, struct err_info *info);
/* Delete a closed log with its term and vote; free segments stay. Repeat it
 * after a crash. Blocks. Errors: those of util/file.h. */
int raftlog_erase(const char *data_dir, struct err_info *info);

/* Append n >= 1 entries from index first on. If first <= last index, the log is
 * truncated from first on; the truncation is durable no later than the new
 * entries. The log takes its own references to the blocks. Never blocks; the
 * caller checks raftlog_has_space first.
 * Errors: ERR_GAP first > last + 1 or is released; ERR_TOOBIG; ERR_NOMEM;
 * ERR_STOPPED after a fatal error. */
int raftlog_append(struct raftlog *log, uint64_t first,
                   const struct raftlog_entry *entries, size_t n);

/* Set term and vote. They become durable before entries that are appended after
 * this call. Errors: ERR_STOPPED. */
int raftlog_set_hard_state(struct raftlog *log, uint64_t term,
                           uint64_t voted_for);
/* Whether the newest hard state is durable. */
bool raftlog_hard_state_durable(const struct raftlog *log);

/* Change the sync policy. `always` syncs unsynced entries before the next
 * write. Errors: ERR_STOPPED. */
int raftlog_set_sync(struct raftlog *log,
                     const struct raftlog_sync_policy *policy);
/* Compress frames where that saves a block; false stops it at once. This needs
 * a segment that was begun with compression, so a plain one may end early.
 * Such a segment has format version 3. */
void raftlog_set_compression(struct raftlog *log, bool compresses);
/* Compress frames with up to this size of records: FRAME_RAW_BYTES_PORTABLE or
 * FRAME_RAW_BYTES_MAX. Only a single entry makes a larger one, which is plain.
 */
void raftlog_set_compression_limit(struct raftlog *log, uint32_t bytes);
/* Write and sync all entries without delay. raftlog_durable_index reports the
 * progress. */
void raftlog_force_sync(struct raftlog *log);
/* The sequence of the last durable frame that has changed the entries. */
uint64_t raftlog_end(const struct raftlog *log);
/* Let the hard state record no later end than this one; UINT64_MAX: any. The
 * files can then be copied in any order, but the loss of later frames goes
 * unnoticed. */
void raftlog_hold_watermark(struct raftlog *log, uint64_t end);
/* Report data_loss at each open: entries that were acknowledged in this term or
 * earlier are missing. Errors: ERR_STOPPED. */
int raftlog_set_data_loss(struct raftlog *log, uint64_t term);
/* Stop reporting data_loss: the missing entries were restored, or an operator
 * accepted the loss. Durable like the hard state. Errors: ERR_STOPPED. */
int raftlog_clear_data_loss(struct raftlog *log);

/* Release the entries through this index or the durable one, if that is lower.
 * They cannot be read any more. Segments with only released entries are
 * recycled in the background. */
void raftlog_release(struct raftlog *log, uint64_t through);
/* The entries through this index are unlikely to be read again: evict a few
 * thousand of them while more than 1 MiB is cached. New entries then reuse
 * their memory, without page faults. */
void raftlog_evict(struct raftlog *log, uint64_t through);

/* Delete all entries after a snapshot was installed: the next append is at
 * index + 1, after an entry of this term. Durable in order with appends.
 * Errors: ERR_STOPPED. */
int raftlog_reset(struct raftlog *log, uint64_t index, uint64_t term);

/* Process completed writes and start the next. Call when raftlog_fd is
 * readable. */
void raftlog_poll(struct raftlog *log);
int raftlog_fd(const struct raftlog *log); /* -1 in the simulator */
/* Periodic work: retry after a full disk, record the watermark. */
void raftlog_tick(struct raftlog *log);

/* The first entry that can be read, the last one appended, and the last one up
 * to which all are durable. A truncation at T limits the durable index, also
 * that of writes in flight, to T - 1. So an entry that replaces one with the
 * same index and term is not durable before its own write. */
uint64_t raftlog_first_index(const struct raftlog *log);
uint64_t raftlog_last_index(const struct raftlog *log);
uint64_t raftlog_durable_index(const struct raftlog *log);
/* The last entry up to which all are persisted under the sync policy: the
 * durable index under `always`, else at least that. These survive a killed
 * process. */
uint64_t raftlog_persisted_index(const struct raftlog *log);
/* Term of an entry in first - 1..last; 0 outside. O(log terms). */
uint64_t raftlog_term(const struct raftlog *log, uint64_t index);

/* Get an entry from memory, borrowed until the next call; block_ref(out->block)
 * retains it. Errors: ERR_AGAIN only on disk, use raftlog_read; ERR_NOTFOUND.
 */
int raftlog_get(struct raftlog *log, uint64_t index, struct raftlog_entry *out);

/* Read entries from first through last, limited to bytes_max of memory or of
 * frames on disk, but at least one. cb is called later on the loop; entries are
 * borrowed during the call. status: 0, ERR_NOTFOUND released or truncated
 * during the read, ERR_STOPPED, ERR_NOMEM. Damage is fatal, or ERR_NOTFOUND
 * (raftlog_io.has_copy). Errors: ERR_BUSY RAFTLOG_READS_MAX are waiting;
 * ERR_NOTFOUND; ERR_NOMEM; ERR_STOPPED. */
enum { RAFTLOG_READS_MAX = 64 };
typedef void (*raftlog_read_cb)(void *ctx, int status, uint64_t first,
                                const struct raftlog_entry *entries, size_t n);
int raftlog_read(struct raftlog *log, uint64_t first, uint64_t last,
                 size_t bytes_max, raftlog_read_cb cb, void *ctx);

/* Whether a payload of this size can be appended without waiting for disk
 * space. If not, refuse client writes and drop incoming entries. Some space
 * remains reserved for control records and Raft's own entries. */
bool raftlog_has_space(const struct raftlog *log, size_t bytes);
/* Whether a payload could not be written even if all earlier segments were
 * released. Once appended, it would block all later entries. */
bool raftlog_exceeds_disk(const struct raftlog *log, size_t bytes);
/* On a full disk, the bytes that still fit into existing files, without the
 * reserve. Otherwise UINT64_MAX. */
uint64_t raftlog_space(const struct raftlog *log);
/* Whether these bytes need a file whose creation has just failed, or is still
 * in progress on a small disk, where it can fail. */
bool raftlog_awaits_file(const struct raftlog *log, uint64_t bytes);
/* Describe the owner's snapshots, whenever they or its data have changed.
 * snapshots is copied. */
void raftlog_set_snapshots(struct raftlog *log,
                           const struct budget_snapshots *snapshots);
/* Prepare no third file that would leave less than this free on the disk, and
 * return free files; 0 ends that. Appended entries still get their files. For
 * an owner that sets no limit. */
void raftlog_leave_free(struct raftlog *log, uint64_t bytes);
/* Limit the files of the log. From then on, the owner measures the disk. limit
 * is copied. */
void raftlog_set_limit(struct raftlog *log, const struct budget_limit *limit);
/* What the owner needs to know for that. */
struct raftlog_usage {
    uint64_t file_bytes; /* of all files */
    uint64_t used_bytes; /* of these: the segments */
    uint64_t job_bytes;  /* of these: being created, moved or deleted */
    uint64_t segment_bytes, segment_bytes_min, segment_bytes_max;
    uint64_t limit_bytes;    /* the most that all files may take */
    uint64_t unframed_bytes; /* appended, and not yet in raftlog_frame_bytes */
    uint64_t n_segments;
    uint64_t n_refusals; /* as in raftlog_stats */
    bool is_full;        /* no segment could be created */
    bool is_shrinking;   /* as raftlog_is_shrinking */
};
struct raftlog_usage raftlog_usage(const struct raftlog *log);
/* The sizes of the files of the log. Borrowed; it changes with
 * the log. */
const struct budget *raftlog_budget(const struct raftlog *log);
/* A compaction that the user has asked for is done. Return unused files to the
 * disk, unless the log was busy during it. written_bytes: of raftlog_stats when
 * it began. Returns whether the log was quiet. */
bool raftlog_shrink(struct raftlog *log, uint64_t written_bytes);
/* Whether the next ticks will return space to the disk or the pool. */
bool raftlog_is_shrinking(const struct raftlog *log);

/* Bytes of entries that fit existing files in addition to those appended, so
 * that a full disk cannot prevent their writes. An entry counts as its payload,
 * of at most entry_bytes_max, and RAFTLOG_ENTRY_OVERHEAD. 0 after a fatal
 * error. */
enum { RAFTLOG_ENTRY_OVERHEAD = 16 };
uint64_t raftlog_free_bytes(const struct raftlog *log, size_t entry_bytes_max);
/* Whether an entry of this size fits an empty segment. If not, do not wait for
 * raftlog_free_bytes, but for raftlog_has_file. */
bool raftlog_fits_segment(const struct raftlog *log, size_t entry_bytes);
/* Whether all entries are written, and an existing file holds this one. */
bool raftlog_has_file(const struct raftlog *log, size_t entry_bytes);
/* Start to create such a file, unless a job is in progress. The file is kept
 * until the next call; 0 only ends that. */
void raftlog_request_file(struct raftlog *log, size_t entry_bytes);
/* Measure the disk, and retry the creation of a segment without a pause. */
void raftlog_retry_file(struct raftlog *log);

/* Wait until raftlog_poll has something to do, for owners without a loop. May
 * run during other calls. Errors: ERR_AGAIN after timeout_ms. */
int raftlog_wait(const struct raftlog *log, int timeout_ms);
/* While on, the writes that begin are left to the next raftlog_wait, which
 * executes them in its caller's thread. Call raftlog_poll after it. */
void raftlog_set_awaited(struct raftlog *log, bool is_awaited);
/* Whether a write or sync is in flight. */
bool raftlog_is_writing(const struct raftlog *log);
/* Bytes of entries that are appended and not written. */
uint64_t raftlog_pending_bytes(const struct raftlog *log);

/* A segment file with the entries first_index..last_index. */
struct raftlog_file {
    char name[64];
    uint64_t first_index;
    uint64_t last_index;
    uint64_t file_bytes;
    uint64_t used_bytes;
    uint64_t sealed_ms; /* time since it was sealed; 0: active */
    bool active;        /* new frames are written here */
};
/* Bytes of frames on disk from the one with entry `first` on; 0: none. */
uint64_t raftlog_frame_bytes(const struct raftlog *log, uint64_t first);
/* The same if no frame were compressed: a measure of the work of a replay. */
uint64_t raftlog_plain_bytes(const struct raftlog *log, uint64_t first);
/* Describe at most max files, oldest first. Returns the number of files. */
size_t raftlog_files(const struct raftlog *log, struct raftlog_file *files,
                     size_t max);
/* The index through which to release entries for a purpose; 0: none.
 *
 * by_age: retain the files that were sealed less than age_ms ago.
 * by_size: of the files with entries through index, retain the newest that have
 *   at most `bytes` together, including the one that continues after index.
 * by_plain_size: of the entries through index, retain the newest frames that
 *   have at most `bytes` together without compression.
 * to_free: release the oldest files that have at least `bytes` together, at
 * least one. UINT64_MAX: only the active file is left. 0 also during a release.
 */
uint64_t raftlog_release_point_by_age(const struct raftlog *log,
                                      uint64_t age_ms);
uint64_t raftlog_release_point_by_size(const struct raftlog *log,
                                       uint64_t index, uint64_t bytes);
uint64_t raftlog_release_point_by_plain_size(const struct raftlog *log,
                                             uint64_t index, uint64_t bytes);
uint64_t raftlog_release_point_to_free(const struct raftlog *log,
                                       uint64_t bytes);
/* Bytes of the sealed files without an entry after index, and the time since
 * the oldest of them was sealed; 0: none. */
uint64_t raftlog_kept_bytes(const struct raftlog *log, uint64_t index,
                            uint64_t *oldest_ms);

struct raftlog_stats {
    uint64_t bytes_on_disk; /* segments and pool */
    uint64_t n_segments;    /* without the pool */
    uint64_t n_pooled;
    uint64_t n_refusals; /* new files for which the file system had no space */
    uint64_t zeroed_bytes;  /* written to prepare new files, after the open */
    uint64_t pending_bytes; /* appended, not written */
    uint64_t cache_bytes;
    uint64_t n_appends; /* entries */
    uint64_t n_frames;  /* writes */
    uint64_t n_truncations;
    uint64_t payload_bytes;
    uint64_t written_bytes; /* with padding */
    uint64_t plain_bytes;   /* the same if no frame were compressed */
    uint64_t raw_bytes;     /* frames before compression, without padding */
    uint64_t stored_bytes;  /* frames after compression, without padding */
    uint64_t write_us_total;
    uint64_t write_us_max;
    uint64_t n_syncs; /* under a relaxed policy; excludes durable writes */
    uint64_t sync_us_total;
    uint64_t sync_us_max;
    uint64_t unsynced_bytes; /* persisted, not durable; with padding */
    uint64_t unsynced_entries;
    struct raftlog_sync_policy sync;
    const char *sync_policy; /* its name */
    /* Age of the write in flight, or of a sync that blocks writes; 0: none. It
     * is 1 from the end of the write until the log has handled that. */
    uint64_t oldest_write_ms;
    /* The shortest of the last three durable writes or syncs, including those
     * of the hard state. */
    uint64_t recent_write_us;
    bool no_space; /* no segment could be created */
    bool no_files; /* then: for lack of a descriptor */
};
void raftlog_get_stats(const struct raftlog *log, struct raftlog_stats *out);
/* Since the log was opened or raftlog_reset_latency. Borrowed until the next
 * call. */
struct raftlog_latency {
    struct histogram write_us; /* until durable, or written if relaxed */
    struct histogram sync_us;
    struct histogram wait_us; /* from append to write, oldest of a frame */
    struct histogram batch_entries; /* of a frame */
    struct histogram batch_bytes;
};
const struct raftlog_latency *raftlog_latency(const struct raftlog *log);
void raftlog_reset_latency(struct raftlog *log);

#endif
