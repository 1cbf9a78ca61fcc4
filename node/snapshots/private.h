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
    SNAPSHOT_FETCH_TIMEOUT_MS = 1000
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
    uint64_t budget_until_bytes; /* of both: then the budget is set again */
    uint64_t live_peak;          /* of the data since the last base */
    uint64_t n_segments;         /* of the log, after its last write */
    uint64_t retry_ms;           /* none before */
    /* Stored, because a running trial cannot read the size of the store. */
    bool has_changed_much, base_fits;
    uint64_t likely_base_bytes;
    uint64_t needed_bytes; /* of the next snapshot, while is_delayed */
    bool is_delayed;       /* it waits for that much free space */
    bool requested;
    bool is_due;     /* it starts when the paused entry has been applied */
    bool has_failed; /* the last one */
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
    uint64_t peers_until_ms; /* an early release waits for peers; 0: none */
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
    uint64_t base_index; /* of a base that was completed during the rewrite */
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
    uint64_t until_ms;      /* 0: none */
    uint64_t written_bytes; /* of raftlog_stats, when it began */
};

/* disk.c */
struct disk {
    uint64_t wanted_bytes; /* the largest write that waits for space */
    uint64_t
        full_data_bytes; /* of the store when it became full; 0: not full */
    bool lacks_space;    /* for that write, or for a small one */
    bool is_full;        /* for a small one, and compaction did not help */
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
    struct serve_peer peers[CLUSTER_MEMBERS_MAX];
    struct snapshotter *snapshotter; /* snapshotter.c; NULL: taking none */
    struct merger *merger;           /* merger.c; NULL: merging none */
    uint64_t merge_retry_ms;         /* merger.c: none before */
    uint64_t slice_us_max;           /* snapshotter.c */
    struct fetch *fetch;             /* fetch.c; NULL: fetching none */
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
/* Call destroy(object) in a pool thread. The last close of a deleted file frees
 * its blocks, which takes about 15 ms for 100 MiB. */
void snapshots_dispose(const struct node_io *io, void (*destroy)(void *object),
                       void *object);

/* ---- compaction.c ---- */
void compaction_started(struct compaction *c, uint64_t data_bytes);
/* raw_bytes: live data before compression. */
void compaction_done(struct compaction *c, uint64_t us, uint64_t file_bytes,
                     uint64_t raw_bytes);
/* Count a file that is now part of the chain. */
void compaction_wrote(struct compaction *c, enum compaction_output output,
                      uint64_t file_bytes, uint64_t raw_bytes);
void compaction_failed(struct compaction *c, uint64_t now_ms,
                       bool is_base_too_large);
/* Do not delay the next snapshot because the last one has failed. */
void compaction_retry(struct compaction *c);
/* Another state replaced the one that was counted. */
void compaction_reset(struct compaction *c);
void compaction_reset_stats(struct compaction *c);
/* Whether the disk has space for the next snapshot. If not, it is delayed
 * until the space is free. */
bool compaction_has_space(struct snapshots *s);
/* Whether the chain is far larger than a new base would be. */
bool compaction_has_shrunk(const struct snapshots *s);
/* Whether a delta would be so large that a merge with the base follows. */
bool compaction_has_doubled(const struct snapshots *s);
/* Whether a delta would take the space that the next base needs. */
bool compaction_needs_base(const struct snapshots *s);
/* Describe the snapshots and the data to the log (raftlog_set_snapshots). */
void compaction_update_budget(struct snapshots *s);
/* The same, and find out whether a base fits. is_new_base: one has just
 * replaced all files. */
void compaction_measure(struct snapshots *s, bool is_new_base);
/* Compare the free space with the sizes of the last compaction_measure. It does
 * not read the store, so a running trial may call it. */
void compaction_measure_disk(struct snapshots *s);
/* Whether a base is expected to fit, and to free space. */
bool compaction_base_helps(const struct snapshots *s);
/* Whether a snapshot can start, and would free space. */
bool compaction_frees_space(const struct snapshots *s);
void compaction_log_progress(struct snapshots *s,
                             const struct raftlog_stats *log);
/* Whether the chain has to stay because a peer fetches it. */
bool compaction_must_wait(const struct snapshots *s);
/* Whether more than compact_rate_bytes was processed. */
bool compaction_is_too_fast(const struct snapshots *s, uint64_t bytes,
                            uint64_t started_ms);
/* Whether a snapshot can start now, and is expected to take at most `ms`. */
bool compaction_is_quick(const struct snapshots *s, uint64_t ms);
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
/* The node has started; a backup has used the log. */
void retention_start(struct snapshots *s);
void retention_serves_backup(struct snapshots *s);
void retention_reset_stats(struct retention *t);
/* Release what the newest snapshot covers and the options do not retain. */
void retention_release(struct snapshots *s);
/* Whether there are files that only their age retains. */
bool retention_can_release_early(const struct snapshots *s);
void retention_log_progress(struct snapshots *s,
                            const struct raftlog_stats *log);
void retention_tick(struct snapshots *s);

/* ---- disk.c ---- */
/* A snapshot or a merge is complete. is_base: it has replaced all files. */
void disk_chain_changed(struct snapshots *s, bool is_base);
void disk_data_shrank(struct snapshots *s);
/* Whether this follower is full, and the other nodes still add data. */
bool disk_is_outgrown(const struct snapshots *s);
void disk_tick(struct snapshots *s);

/* ---- snapshotter.c ---- */
int snapshotter_start(struct snapshots *s, const char *reason, bool requested);
void snapshotter_tick(struct snapshots *s);
void snapshotter_abort(struct snapshots *s);

/* Whether the next snapshot is a delta. */
bool snapshotter_takes_changes(const struct snapshots *s);
bool snapshotter_is_taking_base(const struct snapshots *s);

/* ---- merger.c ---- */
void merger_tick(struct snapshots *s);
/* Whether it is replacing the chain, which nothing else may do then. */
bool merger_is_adopting(const struct snapshots *s);
/* Whether a merge of all files can start, and would free space. */
bool merger_frees_space(const struct snapshots *s);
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
void heal_base_taken(struct snapshots *s, uint64_t index);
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
                     uint64_t fetched_bytes, bool skips);
uint64_t installer_fetched_bytes(const struct snapshots *s);
void installer_tick(struct snapshots *s);
void installer_close(struct snapshots *s);

#endif
