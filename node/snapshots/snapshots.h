/* Snapshots of a running node: takes them, compacts the log, and sends
 * snapshots to and installs them from other nodes.
 *
 * Calling sequence:
 *   snapshots_open          blocking: loads the chain on disk into a store
 *   snapshots_start         the log is open too
 *   snapshots_applied       after each applied command
 *   snapshots_worked        after each step of applying entries
 *   snapshots_receive       for each frame about a snapshot
 *   snapshots_offer         when a follower needs entries that the log released
 *   snapshots_log_progress  when a write of the log has completed
 *   snapshots_tick          about every 100 ms
 *   snapshots_prepare_stop  before a clean stop
 *   snapshots_close
 *
 * Uses the log, the store and the snapshot files. Everything else about the
 * node comes from struct snapshots_node, which tests replace by a fake.
 * Thread: the loop; callbacks come from the functions above and from jobs. */
#ifndef NODE_SNAPSHOTS_SNAPSHOTS_H
#define NODE_SNAPSHOTS_SNAPSHOTS_H

#include <stdbool.h>
#include <stdint.h>

#include "node/snapshots/disk_plan.h"
#include "node/store/store.h"
#include "node/wire/address.h"
#include "node/wire/io.h"
#include "node/wire/wire.h"
#include "raftlog/raftlog.h"
#include "snapshot/snapshot.h"
#include "util/err.h"
#include "util/histogram.h"

struct snapshots;

/* How often a running node reads its files to find damage. */
enum { SNAPSHOTS_CHECK_MS = 6 * 3600 * 1000 };

struct snapshots_options {
    uint64_t snapshot_log_bytes;  /* take one after this much log */
    uint64_t snapshot_entries;    /* or after this many entries */
    uint64_t snapshot_work_us;    /* or this much applying (replay.c) */
    uint64_t snapshot_rate_bytes; /* sent per second and peer */
    /* If either is set, also take one after this many entries, of which this
     * share is superseded. */
    uint64_t compact_threshold, compact_ratio_percent;
    bool has_threshold, has_ratio;
    /* Log retained below a snapshot (retention.c). */
    uint64_t trailing_entries;
    bool bounds_trailing;      /* by the cost of a snapshot */
    uint64_t log_retention_ms; /* files sealed more recently; 0: not by age */
    uint64_t log_retention_bytes; /* at most; 0: no limit */
    uint64_t compact_rate_bytes;  /* per second; see pace.h and replay.c */
    bool may_hide_quota;          /* the file system, from statvfs (quota.c) */
};

/* State of the node at the time of the call. */
struct snapshots_view {
    uint64_t term;
    uint64_t leader_id; /* 0: none known */
    bool is_leader;
    bool is_only_voter;
    uint64_t commit_index;
    /* Of the applied state. */
    uint64_t applied_index, applied_term;
    uint64_t clock_ms;
    struct store *store; /* NULL: it does not have that state at present */
    bool is_in_trial;    /* a view of the store must not advance */
    bool is_urgent;      /* the node needs the memory that its snapshot holds */
    void *configuration; /* block; NULL: none yet */
    size_t configuration_size;
    uint64_t configuration_index;
};

struct snapshots_node {
    void *ctx;
    void (*view)(void *ctx, struct snapshots_view *out);
    /* Of the applied state, also while the view has no store. */
    void (*stats)(void *ctx, struct store_stats *out);
    /* As leader: last index that the peer is known to have; 0: none. */
    uint64_t (*match_index)(void *ctx, uint64_t peer);
    /* Takes ownership of the frame's body. False: dropped. */
    bool (*send)(void *ctx, uint64_t to, struct wire_frame *frame);
    /* The chain covers the entries through meta->to: Raft may release them,
     * except the last `trailing`. meta is borrowed. */
    void (*taken)(void *ctx, const struct snapshot_meta *meta,
                  uint64_t trailing);
    /* Pass an InstallSnapshot of `from` to Raft. True: Raft has accepted it and
     * waits for adopted(). chain is borrowed. */
    bool (*offered)(void *ctx, uint64_t from, uint64_t term,
                    const struct snapshot_manifest *chain);
    /* Whether a client of this node may wait for the reply of an entry through
     * this index. Such entries are not skipped. */
    bool (*is_awaited)(void *ctx, uint64_t index);
    /* An accepted snapshot is on disk: continue the log after it. Give up the
     * store, which the caller then owns, and neither read nor apply anything
     * until installed(). meta is borrowed. An error is fatal. Without
     * offered(), the snapshot skips committed entries, and the log stays. */
    int (*adopted)(void *ctx, const struct snapshot_meta *meta,
                   struct store **store);
    /* An accepted snapshot is on disk and loaded: continue from it. Takes
     * ownership of the store; meta is borrowed. */
    void (*installed)(void *ctx, struct store *store,
                      const struct snapshot_meta *meta);
    /* The node cannot go on. */
    void (*fatal)(void *ctx, const struct err_info *info);
    /* Whether a voter has another state, and no majority confirms this one. */
    bool (*is_disputed)(void *ctx);
    /* Set the data directory, and add its small files. */
    void (*list_files)(void *ctx, struct node_files *files);
    /* As leader: whether the peer lags, and its disk has no space for more. */
    bool (*is_stuck)(void *ctx, uint64_t peer);
};

/* Open dir/, create it if missing, and load its chain. io and node are copied;
 * options are borrowed until close and may change between calls. On success
 * *store (caller frees) holds the state and *meta describes it, with a borrowed
 * configuration; meta->to is 0 if there is no snapshot. If store is NULL, the
 * records are not read; see snapshots_load.
 * Errors: those of snapshot_chain_open and snapshot_reader_open; ERR_CORRUPT
 * the loaded state has another hash than recorded; ERR_NOMEM; ERR_AGAIN store
 * is NULL, but the directory has snapshots that the chain does not name. */
int snapshots_open(const char *dir, const uint8_t *cluster_id,
                   const struct snapshots_options *options,
                   const struct node_io *io, const struct snapshots_node *node,
                   struct snapshots **out, struct store **store,
                   struct snapshot_meta *meta, struct err_info *info);
/* Takes ownership of the store; NULL: the load has failed. ctx: of the node. */
typedef void (*snapshots_loaded_cb)(void *ctx, struct store *store,
                                    const struct snapshot_meta *meta);
/* Load the chain, which has a file, in a pool thread, like one that was
 * fetched. Call it before snapshots_start. Errors: ERR_NOMEM. */
int snapshots_load(struct snapshots *s, snapshots_loaded_cb loaded);
/* Change the cluster id, before there is any snapshot. */
void snapshots_set_cluster(struct snapshots *s, const uint8_t *cluster_id);
/* log is borrowed until close. uncovered_bytes: payload of the entries in it
 * that no snapshot covers; they count towards the next one. */
void snapshots_start(struct snapshots *s, struct raftlog *log,
                     uint64_t uncovered_bytes);
/* Take a snapshot if that is quick and shortens the next start. Call it every
 * few ms until it returns false, which takes at most snapshot_work_us, unless
 * damaged files are being healed. */
bool snapshots_prepare_stop(struct snapshots *s);
/* Stop everything. Jobs in progress free their memory when they are done. */
void snapshots_close(struct snapshots *s);

/* A command of `size` bytes was applied; the store's counts around it. */
void snapshots_applied(struct snapshots *s, uint32_t size,
                       const struct store_counts *before,
                       const struct store_counts *after);
/* A step of applying entries has taken `us`; the indexes are those after it. */
void snapshots_worked(struct snapshots *s, uint64_t us, uint64_t applied_index,
                      uint64_t commit_index);
/* Estimate the time to apply the entries through `index`. It is 0 unless the
 * node has had a backlog for a quarter of snapshot_work_us. */
uint64_t snapshots_backlog_us(const struct snapshots *s, uint64_t index);
/* INSTALL_SNAPSHOT, SNAPSHOT_FETCH or SNAPSHOT_CHUNK; m is borrowed, block is
 * what its pointers are in. False: the message is invalid. */
bool snapshots_receive(struct snapshots *s, const struct wire_message *m,
                       void *block);
/* A connection was opened or has closed. */
void snapshots_peer(struct snapshots *s, uint64_t id, bool connected);
/* A peer has loaded its data. Repeat the offer that it has ignored, if any. */
void snapshots_peer_started(struct snapshots *s, uint64_t id);
/* Retain the log for a while, because a peer may have left. */
void snapshots_await_reader(struct snapshots *s);
/* As leader of `term`: offer the chain to a follower, unless it was offered a
 * moment ago or is fetching. */
void snapshots_offer(struct snapshots *s, uint64_t to, uint64_t term);
void snapshots_log_progress(struct snapshots *s);
void snapshots_tick(struct snapshots *s);

/* Take a snapshot now. Errors: ERR_BUSY one is being taken or installed;
 * ERR_AGAIN nothing was applied since the last; ERR_NOSPACE; ERR_NOMEM. */
int snapshots_take(struct snapshots *s);
/* The memory of replaced data that the snapshot in progress has yet to write. s
 * may be NULL. */
uint64_t snapshots_held_bytes(const struct snapshots *s);
/* Compact the log as soon as possible. Errors: ERR_NOTFOUND nothing was applied
 * since the last time; ERR_BUSY a snapshot is being taken or installed. */
int snapshots_compact(struct snapshots *s);
/* Keep the files as they are for a while, because a tool such as tar is about
 * to copy them (hold.c); false ends that at once. */
void snapshots_hold(struct snapshots *s, bool holds);
/* As raftlog_shrink. */
void snapshots_shrink(struct snapshots *s, uint64_t written_bytes);

/* ---- a disk that is nearly full (disk.c) ---- */

/* Whether a write of `size` may add data, after writes of queued_bytes that are
 * not applied. ends_job: it may use the space that other writes must leave.
 * Errors: ERR_BUSY ask again after a tick or an entry; ERR_NOSPACE. */
int snapshots_check_growth(struct snapshots *s, uint64_t queued_bytes,
                           uint64_t size, bool ends_job);
/* Whether a follower may accept more entries. It cannot make writes wait, so
 * they could take the space of the next base before a job has freed the log. */
bool snapshots_takes_entries(const struct snapshots *s);
/* The plan for the present claims, by the last measurement. */
struct disk_plan snapshots_plan(const struct snapshots *s);
/* Ask for the space of an RDB file. True: a job frees it; ask again. */
bool snapshots_frees_space_for_rdb(struct snapshots *s);
/* An RDB file of up to this size is being written to the node's volume; 0: none
 * is. Measures the disk. */
void snapshots_claim_rdb(struct snapshots *s, uint64_t bytes);
/* Whether a full log can expect space soon. */
bool snapshots_is_freeing(const struct snapshots *s);
/* Whether writes that add data are refused until space is freed. */
bool snapshots_is_full(const struct snapshots *s);

/* ---- damaged files (heal.c) ---- */

/* Check all files of the node now, and heal those that are damaged. */
void snapshots_check(struct snapshots *s);
/* Whether such a check or its healing is making progress. */
bool snapshots_is_healing(const struct snapshots *s);
struct heal_stats {
    bool is_damaged;            /* a restart may lose data or need a repair */
    uint64_t n_found, n_checks; /* since the start */
};

/* ---- copying the chain, for a backup ----
 * Start a job: list the chain, or read a range of one of its files. Listed
 * files stay readable while they are used. Errors: ERR_AGAIN try again in a few
 * ms; ERR_NOTFOUND there is no snapshot, or the file must be listed again;
 * ERR_CORRUPT the chain is not healed yet; ERR_RANGE; ERR_NOMEM. */
enum { SNAPSHOTS_BACKUP_READ_MAX = 512 * 1024 };
struct backup_job;
int snapshots_backup_list(struct snapshots *s, struct backup_job **out);
int snapshots_backup_read(struct snapshots *s,
                          const struct snapshot_range *range,
                          struct backup_job **out);
/* Read applied entries from `first` on, as in backup_log.h: at least one, and
 * about SNAPSHOTS_BACKUP_READ_MAX bytes. first 0: none. ERR_NOTFOUND: a
 * snapshot has replaced them. */
int snapshots_backup_log(struct snapshots *s, uint64_t first,
                         struct backup_job **out);
/* The same, but of a larger entry only the piece that begins at `offset` of its
 * data. The result of the job can be ERR_RANGE. */
int snapshots_backup_piece(struct snapshots *s, uint64_t first, uint64_t offset,
                           struct backup_job **out);
/* The encoded manifest, the range or the entries; borrowed until free. Errors:
 * ERR_BUSY not ready; ERR_AGAIN list again; ERR_NOTFOUND, ERR_IO, ERR_CORRUPT.
 */
int snapshots_backup_result(const struct backup_job *job, struct bytes *out);
/* At any time, also after snapshots_close. */
void snapshots_backup_free(struct backup_job *job);

/* A continuous backup has stored the log through `index`: retain that entry and
 * the later ones for it. It can restore all writes that were acknowledged until
 * age_ms ago; UINT64_MAX: it cannot tell. */
void snapshots_backup_stored(struct snapshots *s, uint64_t reader_id,
                             uint64_t index, uint64_t age_ms);
/* The latest such moment, by the wall clock; 0: none since the start. */
uint64_t snapshots_backup_stored_ms(const struct snapshots *s);
/* Count the continuous backups that have reported in the last 10 minutes. */
unsigned snapshots_backup_readers(const struct snapshots *s);

struct snapshots_status {
    uint64_t index; /* last entry that is covered; 0: no snapshot */
    uint64_t bytes;
    /* Wall clock when it was taken; if before this start or by another node,
     * the replicated clock of its last entry. 0: no snapshot. */
    uint64_t taken_ms;
    bool taking;
    bool installing; /* or fetching */
    uint64_t install_bytes_done, install_bytes_total;
    uint64_t slice_us_max; /* longest stall of the loop by a snapshot */
};
void snapshots_get_status(const struct snapshots *s,
                          struct snapshots_status *out);

/* How this node has made a snapshot file. */
enum compaction_output {
    COMPACTION_BASE,
    COMPACTION_DELTA,
    COMPACTION_MERGE,
    COMPACTION_OUTPUTS
};

/* The reasons to retain log that a snapshot covers: X(NAME, word in INFO). */
#define RETENTION_HOLDERS(X)                                                   \
    X(SAVE, "save")                                                            \
    X(FOLLOWER, "follower")                                                    \
    X(BACKUP, "backup")                                                        \
    X(AGE, "age")                                                              \
    X(TRAILING, "trailing")

enum retention_holder {
#define RETENTION_ENUM(name, word) RETENTION_##name,
    RETENTION_HOLDERS(RETENTION_ENUM)
#undef RETENTION_ENUM
        RETENTION_N_HOLDERS
};

struct compaction_stats {
    uint64_t pending_entries, pending_bytes; /* since the last snapshot */
    unsigned superseded_percent;             /* of these bytes */
    uint64_t pending_work_ms;                /* spent applying these entries */
    uint64_t
        restart_ms; /* estimated time to load the chain and apply the log */
    uint64_t n_done, n_failed, n_without_space;
    bool has_last_failed;   /* or was delayed for lack of space */
    uint64_t log_bytes;     /* of entries that were compacted */
    uint64_t saved_bytes;   /* of these, superseded */
    uint64_t written_bytes; /* of snapshot files */
    /* Its parts, and their records before compression. */
    uint64_t stored_bytes[COMPACTION_OUTPUTS], raw_bytes[COMPACTION_OUTPUTS];
    uint64_t fetched_base_bytes, fetched_delta_bytes; /* from other nodes */
    uint64_t ms_total, ms_max;
    uint64_t reserve_bytes;    /* of the disk, left free for the next one */
    uint64_t first_index;      /* of the log */
    uint64_t frame_bytes;      /* of all frames of the log */
    uint64_t kept_bytes;       /* of sealed files that the snapshot covers */
    uint64_t kept_ms;          /* since the oldest of them was sealed */
    uint64_t n_early_releases; /* because the disk was full */
    uint64_t n_deltas, delta_bytes; /* of the chain */
    /* Bit i: holder i alone retains at least half of the covered entries. */
    unsigned holders;
    struct heal_stats heal;
};
void snapshots_get_compaction(const struct snapshots *s,
                              struct compaction_stats *out);
/* Of each compaction since the start or snapshots_reset_stats. */
struct compaction_histograms {
    struct histogram us;
    struct histogram written_bytes;
    struct histogram saved_bytes;
};
/* Borrowed until the next call. */
const struct compaction_histograms *
snapshots_histograms(const struct snapshots *s);
void snapshots_reset_stats(struct snapshots *s);

#endif
