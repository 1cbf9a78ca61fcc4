/* What the files of this folder share. Each struct is changed only by the file
 * named above it; the others call its functions. */
#ifndef NODE_SNAPSHOTS_PRIVATE_H
#define NODE_SNAPSHOTS_PRIVATE_H

#include "node/snapshots/restore.h"
#include "node/snapshots/snapshots.h"

enum {
    /* The extra bytes of a record in a file, with its share of the index. */
    SNAPSHOT_RECORD_OVERHEAD = 64,
    SNAPSHOT_CHUNK_BYTES = 256 * 1024,
    SNAPSHOT_WINDOW = 8, /* chunks requested at a time */
    SNAPSHOT_FETCH_TIMEOUT_MS = 1000,
    SNAPSHOT_RETRY_MS = 5000 /* of a snapshot or merge that has failed */
};

/* compaction.c */
struct compaction {
    /* Of the entries applied since the last snapshot, and what these were when
     * the one being taken was started. */
    uint64_t pending_bytes, superseded_bytes;
    uint64_t pending_at_start, superseded_at_start;
    /* The live data of that snapshot, and of the last one; 0: unknown. */
    uint64_t data_at_start, data_at_last;
    uint64_t file_bytes, file_raw_bytes; /* of the last one that is not small */
    /* Data that these entries have created beyond their own size. */
    uint64_t unlogged_bytes, unlogged_at_start;
    uint64_t described_until_bytes; /* of both: then the plan is made again */
    /* The most live data since the last base, and since the last snapshot. */
    uint64_t live_peak, new_live_peak;
    /* The sizes that make a snapshot due. After a large deletion, they remain
     * those from before it for a while. */
    uint64_t due_live_bytes, due_data_bytes, undo_since_ms;
    uint64_t undo_live_bytes; /* then; deleting half of it restarts that time */
    uint64_t n_segments;      /* of the log, after its last write */
    uint64_t report_ms;       /* no delay is reported before */
    uint64_t rest_until_ms;   /* no base is taken for a follower before */
    uint64_t pause_until_ms;  /* compact_threshold causes no snapshot before */
    bool requested;
    bool is_due; /* it starts when the paused entry has been applied */
    struct compaction_stats stats;
    struct compaction_histograms histograms;
};

/* replay.c */
struct replay {
    /* Work, which is time spent applying entries. */
    uint64_t total_us;            /* since the node started */
    uint64_t pending_us;          /* since the last snapshot */
    uint64_t pending_at_start_us; /* when the current snapshot began */
    bool was_long;    /* the current snapshot was due because of the work */
    uint64_t wear_us; /* less work than this causes no snapshot */
    uint64_t sample_us, sample_index; /* work since the entry with this index */
    uint64_t entry_ns;                /* mean time of an entry; 0: no backlog */
    uint64_t ask_ms;  /* earliest time to ask the leader for its chain again */
    uint64_t stop_ms; /* latest time until which a stop waits; 0: no stop */
    bool is_stopping; /* the stop is waiting for a snapshot */
};

/* retention.c */
enum { RETENTION_READERS_MAX = 4 };
struct retention {
    struct retention_reader {
        uint64_t id;
        uint64_t index; /* the last entry that it has stored; 0: free */
        uint64_t until_ms;
    } readers[RETENTION_READERS_MAX];
    uint64_t stored_ms;     /* see snapshots_backup_stored_ms */
    uint64_t hold_until_ms; /* no tick releases before; 0: no tick yet */
    /* Until then, trailing entries may exceed the cost of a snapshot. */
    uint64_t backup_until_ms;
    uint64_t absent_until_ms; /* the log stays for a reader that may return */
    uint64_t term;            /* the last one that had a leader */
    uint64_t peers_until_ms;  /* an early release waits for peers; 0: none */
    uint64_t n_early_releases;
};

/* heal.c */
struct heal {
    enum { HEAL_NONE, HEAL_SLOW, HEAL_URGENT } check; /* in progress */
    bool is_suspect; /* an urgent check is to begin */
    bool is_rewriting, is_stopping;
    uint64_t check_ms, lookup_ms, rewrite_ms; /* when the next ones are due */
    uint64_t n_rewrites, pause_ms;
    uint64_t active_ms; /* the last progress of the rewrite */
    uint64_t healed_ms;
    uint64_t begin_index; /* of the chain, when the rewrite began */
    uint64_t covered_ms;  /* since then the log can be released; 0: not yet */
    uint64_t n_found_in_log;
    struct heal_stats report;
};

/* small_files.c */
struct small_files {
    struct small_files_job *job; /* NULL: checking none */
    bool is_damaged;
};

/* hold.c */
struct hold {
    /* Where the log ended when copies began that may still run, oldest first.
     */
    struct hold_mark {
        uint64_t end, until_ms; /* 0 ms: none */
    } marks[2];
    uint64_t until_ms;      /* 0: none */
    uint64_t written_bytes; /* of raftlog_stats, when it began */
};

/* disk.c */
struct disk {
    struct disk_plan plan; /* the last one */
    /* Stored, because a running trial cannot read the size of the store. */
    struct disk_data data;
    uint64_t live_bytes;
    uint64_t fitting_bytes; /* of the live data when their base last fitted */
    uint64_t volume_bytes;
    /* The largest volume since peak_ms, and in the period before. */
    uint64_t peak_bytes[2], peak_ms;
    /* The largest write that has waited since the tick, and before it. */
    uint64_t write_bytes[2];
    uint64_t fetch_bytes, fetch_index, fetch_until_ms; /* of the last offer */
    uint64_t rdb_bytes, rdb_waits_until_ms;
    enum disk_job barred;
    uint64_t barred_until_ms;
    unsigned n_failures; /* in a row */
};

/* quota.c */
struct quota {
    uint64_t bytes;            /* that the node's files can take; 0: no limit */
    struct quota_probe *probe; /* NULL: none runs */
    uint64_t probed_ms, claimed_bytes, n_log_refusals; /* at the last probe */
    bool is_doubted; /* a job has lacked space since then */
};

/* credit.c: a limit of snapshot_rate_bytes */
struct credit {
    uint64_t bytes, updated_ms;
};

/* serve.c */
struct serve_peer {
    uint64_t id; /* 0: free */
    bool connected;
    uint64_t offered_ms, fetched_ms; /* 0: never */
    uint64_t offered_index;          /* over this connection */
    uint64_t first_offered_ms;       /* of the offers that are repeated now */
    uint64_t offered_match;          /* its match index at that offer */
    /* When its last connection closed: what it had, the index of the chain, and
     * the time. */
    uint64_t lost_index, lost_chain_index, lost_ms;
    struct chunk_job *chunks; /* being read for it, in order */
    unsigned n_chunks;
    bool has_all; /* it has requested the end of the chain */
    struct credit credit;
};

/* backup.c */
enum { BACKUP_CHAINS_MAX = 2 };
struct backups {
    struct backup_chain *chains[BACKUP_CHAINS_MAX]; /* NULL: free */
    struct backup_job *listing; /* its files are being opened; NULL: none */
    struct credit credit;
    /* The entry that is being sent in pieces, so that it is read only once. */
    struct backup_job *loading; /* it may set `large`; NULL: none */
    struct raftlog_entry large; /* holds a reference */
    uint64_t large_index;       /* 0: none */
    uint64_t large_used_ms;
};

struct snapshots {
    struct node_io io;
    struct snapshots_node node;
    const struct snapshots_options *options;
    struct raftlog *log;
    char *dir;

    /* snapshots.c: the chain on disk. */
    struct snapshot_manifest chain;
    uint64_t index; /* of its last file; 0: none */
    uint64_t taken_ms;
    uint64_t log_written; /* raftlog_stats.plain_bytes when it was begun */
    uint64_t found_index; /* last index of the log when the node started */
    bool damaged;         /* the next snapshot replaces all files */

    struct compaction compaction;
    struct replay replay;
    struct retention retention;
    struct hold hold;
    struct disk disk;
    struct quota quota;
    struct serve_peer peers[CLUSTER_MEMBERS_MAX];
    struct snapshotter *snapshotter; /* snapshotter.c; NULL: taking none */
    struct merger *merger;           /* merger.c; NULL: merging none */
    uint64_t slice_us_max;           /* snapshotter.c */
    struct fetch *fetch;             /* fetch.c; NULL: fetching none */
    bool is_incoming_empty;          /* fetch.c: no fetch has left files */
    struct installer *installer;     /* installer.c; NULL: installing none */
    struct check *check;             /* check.c; NULL: checking none */
    struct heal heal;
    struct small_files small_files;
    struct backups backups;
};

/* ---- snapshots.c ---- */
struct snapshots_view snapshots_view(const struct snapshots *s);
struct store_stats snapshots_stats(const struct snapshots *s);
uint64_t snapshots_now_ms(const struct snapshots *s);
/* Whether a chain is being fetched or installed. */
bool snapshots_is_receiving(const struct snapshots *s);
/* The chain on disk is another one. Takes ownership of its content. */
void snapshots_set_chain(struct snapshots *s, struct snapshot_manifest *chain,
                         uint64_t taken_ms, uint64_t log_written);
/* snapshot_chain_adopt for a job that does not repeat it: after ERR_NOSPACE,
 * the new files are deleted, unless the manifest on disk names them. Blocks. */
int snapshots_adopt_once(const char *dir,
                         const struct snapshot_manifest *previous,
                         const struct snapshot_manifest *next,
                         struct err_info *info);
/* Call destroy(object) in a pool thread. The last close of a deleted file frees
 * its blocks, which takes about 15 ms for 100 MiB. */
void snapshots_dispose(const struct node_io *io, void (*destroy)(void *object),
                       void *object);

/* ---- compaction.c ---- */
void compaction_started(struct compaction *c, uint64_t data_bytes);
/* raw_bytes: live data before compression. */
void compaction_done(struct snapshots *s, uint64_t us, uint64_t file_bytes,
                     uint64_t raw_bytes);
/* Count a file that is now part of the chain. */
void compaction_wrote(struct compaction *c, enum compaction_output output,
                      uint64_t file_bytes, uint64_t raw_bytes);
void compaction_fetched(struct compaction *c, bool is_base, uint64_t bytes);
void compaction_failed(struct snapshots *s, int status);
/* A base has replaced all files. Writing it took `ms`. */
void compaction_has_new_base(struct snapshots *s, uint64_t ms);
/* Another state replaced the one that was counted. */
void compaction_reset(struct compaction *c);
void compaction_reset_stats(struct compaction *c);
/* Report that the next snapshot waits for space. */
void compaction_delayed(struct snapshots *s);
/* Describe the data to the log and to the plan. It reads the store. */
void compaction_describe(struct snapshots *s);
void compaction_log_progress(struct snapshots *s,
                             const struct raftlog_stats *log);
/* Whether the chain has to stay because a peer fetches it. */
bool compaction_must_wait(const struct snapshots *s);
/* Whether a snapshot can start now, and is expected to take at most `ms`.
 * False while it would end the chance to undo a large deletion. */
bool compaction_is_quick(struct snapshots *s, uint64_t ms);
/* Take a snapshot if one is due. */
void compaction_tick(struct snapshots *s);

/* ---- replay.c ---- */
/* Whether the work since the last snapshot calls for the next one. */
bool replay_is_long(const struct snapshots *s);
void replay_snapshot_started(struct snapshots *s);
/* log_bytes: of the entries that the file replaces. */
void replay_snapshot_done(struct snapshots *s, uint64_t file_bytes,
                          uint64_t log_bytes);
/* The state is that of a chain which was loaded. */
void replay_reset(struct replay *p, uint64_t applied_index);
uint64_t replay_restart_us(const struct snapshots *s);
/* Whether it is faster to fetch a chain of committed entries than to apply
 * them; whether that still holds once the fetch has begun. */
bool replay_should_fetch(const struct snapshots *s,
                         const struct snapshot_manifest *chain);
bool replay_should_install(const struct snapshots *s,
                           const struct snapshot_manifest *chain);
/* Ask the leader for its chain if the backlog is long. */
void replay_tick(struct snapshots *s);

/* ---- retention.c ---- */
/* A snapshot through index is complete: how many entries at and below it to
 * retain. */
uint64_t retention_plan(struct snapshots *s, uint64_t index);
/* Whether a snapshot at index would release nothing, because a reader is away.
 */
bool retention_holds_new_entries(const struct snapshots *s, uint64_t index);
/* The node has started; a backup has used the log. */
void retention_start(struct snapshots *s);
/* Whether a snapshot would release log that a backup may still ask for after a
 * restart. */
bool retention_awaits_backups(const struct snapshots *s);
/* The number of files that a restore of the oldest moment within
 * log_retention_ms loads; all without that option. */
unsigned retention_old_files(const struct snapshots *s);
void retention_serves_backup(struct snapshots *s);
/* Whether a continuous backup has yet to read the log through index. */
bool retention_backup_lacks(const struct snapshots *s, uint64_t index);
void retention_reset_stats(struct retention *t);
/* Release what the newest snapshot covers and the options do not retain. */
void retention_release(struct snapshots *s);
/* See compaction_stats.holders. */
unsigned retention_holders(const struct snapshots *s);
/* Whether there are files that only their age retains. */
bool retention_can_release_early(const struct snapshots *s);
void retention_log_progress(struct snapshots *s,
                            const struct raftlog_stats *log);
void retention_tick(struct snapshots *s);

/* ---- disk.c ---- */
/* Make the plan again: from a new measurement and the store; from new facts of
 * the store; from neither, so that a running trial may call it. */
void disk_measure(struct snapshots *s);
void disk_set_data(struct snapshots *s, const struct disk_data *data,
                   uint64_t live_bytes);
void disk_update(struct snapshots *s);
/* Whether the state is DISK_SHORT or DISK_FULL. */
bool disk_is_short(const struct snapshots *s);
/* The complete files of the log and the chain. */
uint64_t disk_own_bytes(const struct snapshots *s);
/* A snapshot or merge has ended, and has left no unfinished file. */
void disk_job_ended(struct snapshots *s, enum disk_job job, int status);
bool disk_has_barred_job(const struct snapshots *s);
void disk_lift_bar(struct snapshots *s);
/* Claim space for the snapshot through `index`. Returns whether it is free. */
bool disk_claim_fetch(struct snapshots *s, uint64_t index, uint64_t bytes);
void disk_log_progress(struct snapshots *s, const struct raftlog_stats *log);
void disk_tick(struct snapshots *s);

/* ---- quota.c ---- */
/* The file system has refused space that the measurement showed. */
void quota_doubt(struct snapshots *s);
/* volume_bytes, reduced to the known limit. */
uint64_t quota_limit(const struct snapshots *s, uint64_t volume_bytes);
/* The most that the running probe takes; 0: none runs, and jobs may start. */
uint64_t quota_probe_bytes(const struct snapshots *s);
/* Whether the probe of snapshots_start has yet to run. */
bool quota_is_unknown(const struct snapshots *s);
void quota_tick(struct snapshots *s);
void quota_close(struct snapshots *s);

/* ---- snapshotter.c ---- */
int snapshotter_start(struct snapshots *s, const char *reason, bool requested);
/* An operator waits: let a snapshot in progress finish without waiting for
 * peers. */
void snapshotter_request(struct snapshots *s);
void snapshotter_tick(struct snapshots *s);
void snapshotter_abort(struct snapshots *s);

/* Whether the next snapshot is a delta. */
bool snapshotter_takes_changes(const struct snapshots *s);
bool snapshotter_is_taking_base(const struct snapshots *s);
/* About the most that the unfinished file takes so far. */
uint64_t snapshotter_file_bytes(const struct snapshots *s);

/* ---- merger.c ---- */
void merger_tick(struct snapshots *s);
/* Whether it is replacing the chain, which nothing else may do then. */
bool merger_is_adopting(const struct snapshots *s);
void merger_abort(struct snapshots *s);

/* ---- hold.c ---- */
/* Whether to delay each release, merge and snapshot that only saves space. */
bool hold_is_active(const struct snapshots *s);
/* Call it last in a tick, so that delayed work starts before the next hold. */
void hold_tick(struct snapshots *s);

/* ---- credit.c ---- */
/* Whether snapshot_rate_bytes allows `size` more bytes now; counts them. */
bool credit_take(const struct snapshots *s, struct credit *c, uint32_t size);

/* ---- backup.c ---- */
void backups_tick(struct snapshots *s);
void backups_close(struct snapshots *s);

/* ---- serve.c ---- */
void serve_request(struct snapshots *s, const struct wire_message *m);
/* How many entries at and below index the connected peers still need, except
 * those that are too far behind. */
uint64_t serve_needed_entries(const struct snapshots *s, uint64_t index);
/* Plain bytes of log retained for peers that need them. */
uint64_t serve_log_max(const struct snapshots *s);
/* As leader: whether a follower lags because its disk is full. */
bool serve_has_stuck_peer(const struct snapshots *s);
/* Whether a peer is fetching the chain. */
bool serve_is_active(const struct snapshots *s);
/* The connected peer whose id follows, from the lowest again; 0: none. */
uint64_t serve_next_peer(const struct snapshots *s, uint64_t id);
void serve_tick(struct snapshots *s);
void serve_close(struct snapshots *s);

/* ---- heal.c ---- */
void heal_start(struct snapshots *s);
/* Something has failed that damage would explain; a name was not found. */
void heal_suspect(struct snapshots *s);
void heal_look_up(struct snapshots *s);
void heal_found(struct snapshots *s, const char *part,
                const struct err_info *info);
/* Whether to take a base now, even if nothing has changed. */
bool heal_needs_base(const struct snapshots *s);
/* Whether the memory may be the last copy of some data, so no job may pause. */
bool heal_is_urgent(const struct snapshots *s);
void heal_snapshot_failed(struct snapshots *s, int status,
                          const struct err_info *info);
/* The memory is about to be lost: whether the stop should wait. */
bool heal_delays_stop(struct snapshots *s);
void heal_tick(struct snapshots *s);

/* ---- small_files.c ---- */
bool small_files_lack_one(const struct snapshots *s);
void small_files_check(struct snapshots *s);
/* Errors: those of file_replace. */
int small_files_rewrite(struct snapshots *s, struct err_info *info);
void small_files_close(struct snapshots *s);

/* ---- check.c ---- */
bool check_lacks_file(const struct snapshots *s);
/* Read the chain from its start: at full speed, or one step in each tick. */
void check_begin(struct snapshots *s, bool is_urgent);
/* A peer could not use this file: check the chain, if it has the file. */
void check_start(struct snapshots *s, const uint8_t id[SNAPSHOT_ID_SIZE]);
/* A file of the chain is damaged, so the next snapshot must be a base. */
void check_failed(struct snapshots *s, const struct err_info *info);
void check_tick(struct snapshots *s);
void check_abort(struct snapshots *s);

/* ---- fetch.c ---- */
/* False: the offer contradicts its manifest. */
bool fetch_offered(struct snapshots *s, const struct wire_message *m);
void fetch_chunk(struct snapshots *s, const struct wire_message *m,
                 void *block);
void fetch_progress(const struct snapshots *s, uint64_t *done, uint64_t *total);
void fetch_tick(struct snapshots *s);
void fetch_close(struct snapshots *s);

/* ---- installer.c ---- */
/* Raft has accepted this chain, or it skips entries that are committed here.
 * chain is borrowed. Errors are fatal. */
void installer_start(struct snapshots *s, const struct snapshot_manifest *chain,
                     uint64_t fetched_bytes, bool skips, bool is_base_checked);
uint64_t installer_fetched_bytes(const struct snapshots *s);
void installer_tick(struct snapshots *s);
void installer_close(struct snapshots *s);

#endif
