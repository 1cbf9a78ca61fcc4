/* Compaction: writes a range of the log to files of the snapshot chain.
 *
 * The caller holds compaction.lock and no other lock, unless stated otherwise.
 * A failure or a crash leaves the chain as it was before or after a step; the
 * next open deletes unfinished files. */
#ifndef PERSIST_COMPACT_H
#define PERSIST_COMPACT_H

#include "persist/internal.h"

void compact_init(struct compaction *c);
void compact_close(struct compaction *c);

/* Throttle of a compaction (pace.c). If limited, throttle_spend sleeps to stay
 * within the shares of disk and processor. */
struct throttle {
    struct wal_private *w;
    bool limited;
    uint64_t bytes;     /* accounted for so far */
    uint64_t unchecked; /* since the last check of the limits */
    uint64_t start_ns;
    uint64_t cpu_start_ns;
};
void throttle_start(struct throttle *p, struct wal_private *w, bool limited);
/* Account for bytes that were read or written; sleep if necessary. Errors:
 * ERR_STOPPED if limited and automatic compaction was stopped. */
int throttle_spend(void *throttle, uint64_t bytes);

/* Return the last sequence that the chain covers; 0 if it has no file. */
uint64_t compact_chain_to(const struct wal_private *w);
uint64_t compact_delta_records(const struct snapshot_manifest *chain);
/* Read the plain size of a file of the chain: that before compression. */
void compact_measure_file(struct wal_private *w, unsigned i);
/* Return the plain size of the chain's files from index `first` on. */
uint64_t compact_plain_bytes(const struct compaction *c, unsigned first);
/* Whether files should be merged, and the disk has the space. */
bool compact_merge_is_due(struct wal_private *w);
/* Compact the entries after the chain through `to`, which must be durable, into
 * one or more files; merge files when that is due. Errors: ERR_STOPPED if the
 * throttle has ended it before `to`. */
int compact_range(struct wal_private *w, uint64_t to, struct throttle *throttle,
                  struct err_info *info);
/* Merge the chain's files from index `first` on into one; 0 gives a base. */
int compact_merge(struct wal_private *w, unsigned first,
                  struct throttle *throttle, struct err_info *info);
/* After a read of the chain has given rv: end the handle if one of its files is
 * damaged. Returns rv, or the error of the handle. */
int compact_check_damage(struct wal_private *w, int rv, struct err_info *info);
/* Start and finish a file of the chain. compact_finish verifies the file, adds
 * it to the chain, and removes the files that it covers. It frees the writer,
 * also on failure. */
int compact_begin(struct wal_private *w, uint64_t from, uint64_t to,
                  struct snapshot_writer **out, struct err_info *info);
int compact_finish(struct wal_private *w, struct snapshot_writer *writer,
                   struct throttle *throttle, struct err_info *info);
/* Record the result of a compaction in the estimate and the statistics. Every
 * estimate_cut is followed by this call. */
void compact_end(struct wal_private *w, int rv, uint64_t started_ns);
/* Release log segments that the chain covers, except those that the options
 * retain. */
void compact_release(struct wal_private *w);
/* Whether the files of the log are much larger than the entries after the
 * chain, and no option retains them. */
bool compact_has_dead_files(struct wal_private *w);
/* Call raftlog_shrink, and wait up to 2 s until the files are returned.
 * UINT64_MAX: even if the log is busy. */
void compact_shrink(struct wal_private *w, uint64_t written_bytes);

/* ---- compact_space.c: a full disk ---- */
/* Ensure disk space for a file of this size, and a margin for appends; delete
 * the reserve if necessary. Errors: ERR_NOSPACE. */
int compact_space_take(struct wal_private *w, uint64_t bytes,
                       struct err_info *info);
/* Return the size of the largest file that can be written now. */
uint64_t compact_space_free(struct wal_private *w);
/* Return the most that a merge of files with this plain size can take. For a
 * base, `live` is the sample of its keys; otherwise NULL. */
uint64_t compact_space_most(uint64_t plain_bytes, const struct live *live);
/* Return how many bytes the space for a base would lack after the entry; 0
 * admits the entry. The caller holds no lock. */
uint64_t compact_space_admit(struct wal_private *w, const struct entry *e);
/* Whether that space remains after another file was written, once the files
 * that it replaces are freed. Waits like an append. The caller holds no lock.
 */
bool compact_space_remains(struct wal_private *w, uint64_t freed_bytes);
/* Whether the disk has space for a segment with this large entry. If not, the
 * next release makes that space. The caller holds only `lock`. */
bool compact_space_admits_file(struct wal_private *w, uint64_t entry_bytes);
/* Whether that space is still lacking. The caller holds `lock`. */
bool compact_space_lacks_file(const struct wal_private *w);
/* Whether the log leaves space free, in place of a filled reserve. */
bool compact_space_is_in_use(const struct wal_private *w);
/* Whether the log is near the space that it leaves free. The caller holds only
 * `lock`. */
bool compact_space_is_tight(const struct wal_private *w);
/* After an append has found no space: use the reserve if the cause is a quota
 * that the free space does not show. */
void compact_space_check_quota(struct wal_private *w);
/* If the disk is too small for a reserve, keep the log short instead. */
void compact_space_check_small(struct wal_private *w);
/* If space is lacking, wait for that of deleted files. */
void compact_space_settle(struct wal_private *w);
/* The caller of the next three functions holds `lock`.
 *
 * Measure the disk; set compaction.plan and the limit of the log. */
void compact_space_plan(struct wal_private *w);
/* Return how much space the plan or a refused entry lacks. */
uint64_t compact_space_lacking(const struct wal_private *w);
/* Raise the limit of the log until the next step, if the entry deletes a key or
 * no compaction can run. Returns whether that is new. */
bool compact_space_lend(struct wal_private *w, const struct entry *e);
/* Whether the disk has space for a segment, which the log must leave to the
 * compaction. The caller holds only `lock`. */
bool compact_space_is_withheld(const struct wal_private *w);
/* Read the size of the reserve into compaction.reserve_bytes. */
void compact_space_measure(struct wal_private *w);
/* Create the reserve or fit it to the data, as far as the disk allows. */
void compact_space_keep(struct wal_private *w);
/* The same if the log keeps a reserve and compaction.lock is free. The caller
 * holds no lock. */
void compact_space_follow(struct wal_private *w);

/* ---- compact_auto.c ---- */
int compact_auto_start(wal_t *wal, struct err_info *info);
void compact_auto_stop(struct wal_private *w);
/* Whether automatic compaction would start now. The caller holds no lock. */
bool compact_is_due(struct wal_private *w);
/* Compact all entries appended so far. COMPACT_MANUAL also merges all files
 * into one base, and shrinks the log. */
enum compact_mode { COMPACT_LIMITED, COMPACT_FAST, COMPACT_MANUAL };
int compact_all(struct wal_private *w, enum compact_mode mode,
                struct err_info *info);
/* The same in one of the first two modes. The caller holds no lock. */
int compact_now(struct wal_private *w, bool limited, struct err_info *info);
/* After an append has found no space, wait for the thread to make some. Returns
 * whether to try again. `wait` begins as zeroes; with is_refused, e may be
 * NULL. The caller holds no lock. */
struct space_wait {
    unsigned n_tries, n_vain;
    uint64_t until_ns;
    bool is_refused; /* by compact_space_admit; the caller sets it */
};
bool compact_await_space(struct wal_private *w, const struct entry *e,
                         struct space_wait *wait);

/* The caller of all functions below holds `lock`.
 *
 * Whether the thread is on, and no API call excludes it. */
bool compact_can_run(const struct wal_private *w);
/* Whether an automatic compaction must end early. */
bool compact_must_end(const struct wal_private *w);
/* Let the thread begin its next pass without a pause. */
void compact_wake(struct wal_private *w);
/* Sleep briefly, without `lock`. Returns false once until_ns has come. */
bool compact_wait(struct wal_private *w, uint64_t until_ns);

/* ---- pace.c ---- */
/* Whether the log is so long that the compaction must not pause. */
bool pace_is_behind(const struct wal_private *w);
/* Delay an append while the log is too long; that releases `lock`. */
void pace_append(struct wal_private *w, size_t bytes);

#endif
