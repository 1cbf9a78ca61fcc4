/* State of an open log directory (struct wal_private), shared by the files of
 * this folder and their tests. Each part is changed by one file:
 *
 *   commit.c        struct commit     from append to durable
 *   service.c       struct service    threads: jobs of the log, time
 *   estimate.c      struct estimate   entries after the chain
 *   stats.c         struct counters   statistics
 *   compact*.c      struct compaction base and deltas, and when they are due
 *   pace.c          struct pace       delays of appends
 *   snapshots.c     struct streams    the snapshot of the program
 *   visit.c         struct visit      calls during callbacks
 *
 * open.c creates and closes the handle, and log_read.c reads entries in pieces.
 * wal.c, append.c and recover.c are the API.
 *
 * Lock order:
 *   compaction.lock  the chain of base and deltas; held during a compaction and
 *                    a replay, so that no file is deleted while it is read; an
 *                    API call takes it with compact_enter
 *   lock             everything else, and all calls to struct raftlog except
 *                    raftlog_wait */
#ifndef PERSIST_INTERNAL_H
#define PERSIST_INTERNAL_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "persist/directory.h"
#include "persist/distinct.h"
#include "persist/entry.h"
#include "persist/kv_persist.h"
#include "persist/live.h"
#include "util/err.h"
#include "util/file.h"
#include "util/histogram.h"
#include "raftlog/raftlog.h"
#include "snapshot/snapshot.h"

enum { NS_PER_MS = 1000000, NS_PER_S = 1000000000 };

enum {
    WAL_OPTION_END = WAL_OPTION_STRICT_END + 1,
    WAL_KEY_MAX = SNAPSHOT_KEY_MAX,
    WAL_VALUE_MAX = SNAPSHOT_VALUE_MAX,
    WAL_PATH_MAX = DIRECTORY_PATH_MAX,
    /* Maximum bytes of entries that are not written; an append that would
     * exceed it waits. */
    WAL_PENDING_BYTES_MAX = 16 * 1024 * 1024,
    /* Descriptors in reserve: one for each prepared file. */
    WAL_SPARES = 3,
    /* Delay of a small write that no append waits for. */
    WAL_WRITE_DELAY_MS = 10,
    /* A disk that is only slow must be able to sync the log in this time. */
    WAL_CLOSE_MS_MAX = 30000,
    /* The log has at most RAFTLOG_READS_MAX reads and one job each to prepare,
     * rotate and release in progress. */
    WAL_JOBS_MAX = 256
};

/* Threads and clocks; tests replace them. */
struct wal_environment {
    bool threads; /* false: the caller runs jobs, nothing is automatic */
    uint64_t (*now_ns)(void);
    uint64_t (*clock_ms)(void); /* wall clock; NULL: there is none */
};
extern const struct wal_environment wal_environment_default;

/* Appends that wait to enter the log together; see commit.c. */
enum { WAL_GROUP_MAX = 64 };
struct group {
    struct group_member *members[WAL_GROUP_MAX];
    size_t n_members;
    size_t n_expected; /* appends in progress when the last write completed */
    uint64_t until_ns; /* do not wait for them after this time */
    unsigned pause;    /* writes without a group after the last vain wait */
    unsigned pause_left;
};

struct commit {
    struct group group;
    uint8_t *chunk; /* block (util/block.h) that small entries share */
    size_t chunk_used;
    size_t entry_bytes_max; /* largest entry since all were written */
    unsigned n_large;       /* large entries that wait for space in the log */
    unsigned large_turn;    /* number of them that have stopped waiting */
    uint64_t refused_bytes; /* of a large entry that found no space */
    bool polling;           /* a thread is in raftlog_wait */
    unsigned n_waiting;     /* threads that wait for the polling one */
    pthread_cond_t progress;
    size_t n_appending; /* appends in progress */
    /* For check_stuck: how long entries have not been written although no write
     * or job is in progress, and the state at the last check. */
    uint64_t stuck_ns;
    bool was_idle;
    uint64_t checked_ns;
    uint64_t written_seq;
    struct file *spares[WAL_SPARES]; /* NULL: given up */
    int failed;                      /* atomic; error code, or 0 */
    struct err_info failure;
};

struct wal_job {
    void (*work)(void *arg);
    void (*done)(void *arg);
    void *arg;
};

struct service {
    struct wal_job jobs[WAL_JOBS_MAX];
    size_t jobs_head, n_jobs;
    unsigned n_open; /* jobs of the log that are not complete */
    pthread_cond_t job_wake;
    pthread_t job_thread;
    bool has_job_thread;
    bool jobs_stop;

    pthread_cond_t wake;
    pthread_t thread;
    bool has_thread;
    bool stop;
    bool is_asleep;
    bool has_timer; /* the thread wakes when delayed entries are due */
    struct raftlog_sync_policy policy; /* as last set in the log */
};

/* Estimates how many distinct keys the entries after the chain have. */
struct estimate {
    uint64_t covered_seq; /* last sequence that the chain covers */
    uint64_t counted_seq; /* `older` and `recent` have the keys after it */
    uint64_t opened_seq;  /* last sequence of earlier processes */
    struct distinct older;
    struct distinct recent;             /* since the last compaction started */
    struct live live;                   /* after the last entry */
    bool lacks_entries;                 /* `live` has missed some */
    uint64_t older_bytes, recent_bytes; /* of keys and values */
    /* Operations of batches, less the one that each sequence stands for. */
    uint64_t n_older_extra, n_recent_extra;
    uint64_t n_base_records, n_delta_records;
    uint64_t chain_plain_bytes;
};

struct counters {
    uint64_t since_ns;
    uint64_t n_appends;
    uint64_t write_bytes;
    uint64_t n_compactions;
    uint64_t n_compact_failures;
    uint64_t compact_read_bytes;
    uint64_t compact_written_bytes;
    uint64_t chain_bytes; /* current size of base and deltas */
    struct histogram write_ns;
    struct histogram stall_ns;
    struct histogram compact_ns;
    struct histogram compact_size;
    struct histogram compact_gain;
    /* Bytes read and written by the compaction in progress. */
    uint64_t reading_bytes, writing_bytes;
};

/* Limits of automatic compaction; only tests change them. */
struct compact_limits {
    uint64_t memory_bytes; /* for a sorted run */
    uint64_t pause_ms;     /* between two compactions */
    uint64_t burst_bytes;  /* the least limit of the log; see pace.c */
};

/* How space is kept for a compaction; see compact_space.c. Except in the first
 * state, the log leaves that space free. */
enum space_state {
    SPACE_NORMAL,     /* the reserve is filled, or there is none */
    SPACE_EMPTIED,    /* a compaction has taken the reserve */
    SPACE_SMALL_DISK, /* the disk is too small for a reserve */
    SPACE_QUOTA       /* emptied, and df hides the limit */
};

/* The last measurement of the disk; see compact_space.c. */
struct space_plan {
    uint64_t free_bytes;    /* with the reserve */
    uint64_t volume_bytes;  /* those, and all files that the library counts */
    uint64_t settled_bytes; /* the least volume since file_settle_space */
    uint64_t left_bytes;    /* the log leaves them free */
    int64_t spare_bytes;  /* beyond the needs of the next base; < 0: lacking */
    uint64_t loan_bytes;  /* of these needs, which deletions may use */
    int64_t unused_bytes; /* once the log has become deltas */
    int64_t wanted_bytes; /* spare bytes for the last append that was refused */
    int64_t
        credit_bytes; /* atomic; may be appended until the next measurement */
    uint64_t written_bytes; /* atomic; of the unfinished base or delta */
    uint64_t quota_bytes;   /* of all files, before a quota was found */
    bool is_lent;           /* the log has the loan, until the next step */
};

struct compaction {
    pthread_mutex_t lock;
    struct snapshot_manifest chain;
    uint64_t plain_bytes[SNAPSHOT_FILES_MAX]; /* of its files */
    struct compact_limits limits;
    struct live live;       /* at the end of the chain */
    struct live next_live;  /* with the file being written */
    bool is_resting;        /* the rules at rest apply; see compact_auto.c */
    uint64_t rest_seq;      /* the log's last sequence at the last pass */
    uint64_t rest_ns;       /* the rest begins then; UINT64_MAX: it has */
    bool keeps_reserve;     /* see compact_space.c */
    uint64_t reserve_bytes; /* changed under both locks */
    enum space_state space; /* atomic; changed under both locks */
    uint64_t probe_ns;      /* with a quota, no reserve is created before */
    uint64_t probe_pause_s; /* the last such pause */
    uint64_t retry_ns;      /* a base did not fit; none is due before */
    /* The rest is guarded by wal_private.lock. */
    struct space_plan plan;
    pthread_cond_t wake;
    unsigned n_urgent;   /* calls that wait for the compaction */
    unsigned n_entering; /* those of them in compact_enter */
    unsigned n_refused;  /* those that compact_space_admit has refused */
    bool has_caller;     /* atomic; from compact_enter to compact_leave */
    bool is_wanted;      /* the next pass is to begin now */
    bool lacks_space;    /* the same for an append on a full disk */
    bool is_idle;        /* the last pass has failed, or found nothing due */
    uint64_t n_begun, n_ended; /* passes of the thread */
    uint64_t awaited_pass;     /* the last one that an append has waited for */
    bool stop;                 /* the log is being closed, or is a backup */
    uint64_t stop_ns;          /* a close compacts until then; 0: open */
    pthread_t thread;
    bool has_thread;
};

struct pace {
    bool has_begun; /* this handle has had an append */
    uint64_t unmeasured_bytes;
    double byte_ns;    /* the delay of a byte, as last measured */
    double owed_ns;    /* delays for which no append has waited yet */
    uint64_t until_ns; /* the end of the last delay */
};

/* The snapshot handle that persist_init has attached to the log. */
struct streams {
    struct snapshot_private *handle; /* NULL: none */
    bool is_loaded;   /* atomic; that handle has filled a store */
    bool is_replayed; /* atomic; the log has filled a store */
    uint64_t period;  /* in which the log was opened; see loaded.h */
};

/* Guarded by `lock`; a change is signaled by compaction.wake. */
struct visit {
    bool has_host, has_visitor;
    bool is_allowed; /* the host runs callbacks */
};

/* Stored in the identity file in place of a cluster's membership. */
#define WAL_IDENTITY_TEXT "concordkv-persist 1"
/* The folder of the program's snapshot. */
#define WAL_STREAMS "streams"

struct wal_private {
    /* Atomic; the fields of wal_t at the last call. The program may move that.
     */
    bool compact_running, incremental_running;
    struct wal_environment environment;
    unsigned n_forks; /* number of forks at open, see wal.c */
    char dir[WAL_PATH_MAX];
    char snapshot_dir[WAL_PATH_MAX + sizeof "/snapshots"];
    uint8_t cluster_id[RAFTLOG_CLUSTER_ID_SIZE];
    struct file *dir_lock;
    struct file *dir_pin;
    uint64_t options[WAL_OPTION_END]; /* atomic; option.c */
    bool is_chosen[WAL_OPTION_END];   /* atomic; set by the program */
    bool was_short;                   /* persist_stats_t.log_was_short */

    pthread_mutex_t identity_lock;      /* never held with another lock */
    bool has_batches, has_large_frames; /* as in the identity; see append.c */
    bool is_left; /* atomic; see wal_private_close_within */

    pthread_mutex_t lock;
    struct raftlog *log;
    struct commit commit;
    struct service service;
    struct estimate estimate;
    struct counters counters;
    struct compaction compaction;
    struct pace pace;
    struct streams streams;
    struct visit visit;
};

static inline uint64_t wal_now_ns(const struct wal_private *w)
{
    return w->environment.now_ns();
}

/* The caller holds `lock`. */
static inline struct raftlog_stats wal_log_stats(const struct wal_private *w)
{
    struct raftlog_stats stats;

    raftlog_get_stats(w->log, &stats);
    return stats;
}

/* ---- wal.c ---- */
/* Return the open log of a handle, or NULL with errno and a message. */
struct wal_private *wal_inside(wal_t *wal);
/* Whether the parent of this process has opened the log. */
bool wal_is_forked(const struct wal_private *w);
/* Add the remedy for a damaged directory, unless the message has it. */
void wal_add_remedy(const char *dir, struct err_info *info);
/* The same for damage that ends a handle. */
void wal_add_rescue(const char *dir, struct err_info *info);
/* As error_return, but the message of ERR_CORRUPT gets that remedy. */
int wal_return(const char *dir, int code, struct err_info *info);

/* ---- snapshots.c ---- */
/* Connect a handle of w->dir/WAL_STREAMS with the log, until either closes. */
void snapshots_attach(snapshot_t *snap, struct wal_private *w);
void snapshots_detach(struct wal_private *w);

/* ---- open.c ---- */
int wal_private_open(const wal_t *shown, const char *dir, bool sync,
                     const struct wal_environment *environment,
                     struct wal_private **out, struct err_info *info);
/* Create an empty log after a copy of the source's chain in dir. The caller
 * writes the identity. */
int wal_private_open_copy(const struct wal_private *source, const char *dir,
                          struct wal_private **out, struct err_info *info);
/* Write and sync all entries, if possible, and free the handle. */
void wal_private_close(struct wal_private *w);
/* The same in a new thread. Errors: that of commit_failure; ERR_IO it has not
 * ended in time, and retains the handle and the lock of the directory. */
int wal_private_close_within(struct wal_private *w, unsigned timeout_ms,
                             struct err_info *info);
/* Initialize a condition variable for service_wait_until. */
void wal_cond_init(pthread_cond_t *cond);

/* ---- option.c ---- */
uint64_t wal_option_get(const struct wal_private *w, enum wal_option option);
/* Whether the program has set the option, for this handle or as a default. */
bool wal_option_is_chosen(const struct wal_private *w, enum wal_option option);
void wal_option_defaults(struct wal_private *w);

/* ---- commit.c ---- */
void commit_init(struct commit *c);
void commit_close(struct commit *c);
/* Close the spare descriptors, so that the log can write what it has accepted.
 * No more is accepted without them. The caller holds `lock`. */
void commit_use_spares(struct commit *c);
/* Append an entry; under WAL_SYNC_ALWAYS wait until it is durable. Errors:
 * ERR_NOSPACE and ERR_NOMEM, nothing was appended; the code of
 * commit_failure. */
int commit_append(struct wal_private *w, const struct entry *e,
                  struct err_info *info);
/* Make all entries appended so far durable. */
int commit_force(struct wal_private *w, struct err_info *info);
uint64_t commit_durable_seq(struct wal_private *w);
/* Return the error that stopped the log, with a message in info, or 0. */
int commit_failure(const struct wal_private *w, struct err_info *info);
/* Stop the log permanently. The first error is kept, as ERR_CORRUPT or ERR_IO.
 * The caller holds `lock`. */
void commit_fail(struct wal_private *w, const struct err_info *info);
/* Wait at most timeout_ms for progress of the log. The caller holds `lock`,
 * which is released while waiting. */
void commit_wait(struct wal_private *w, int timeout_ms);

/* ---- service.c ---- */
uint64_t service_clock_ns(clockid_t clock);
void service_init(struct service *s);
void service_close(struct service *s);
/* Fill in the callbacks of struct raftlog. */
void service_io(struct wal_private *w, struct raftlog_io *io);
/* Get the sync policy that the options require now. */
void service_policy(const struct wal_private *w,
                    struct raftlog_sync_policy *out);
int service_start(struct wal_private *w, struct err_info *info);
/* Start a thread with all signals blocked. */
int service_thread(pthread_t *thread, void *(*main)(void *), void *arg,
                   struct err_info *info);
/* Stop the thread that syncs by time. The job thread continues. */
void service_stop(struct wal_private *w);
/* Complete all jobs and stop the job thread. The log must be closed. */
void service_stop_jobs(struct wal_private *w);
/* The caller of the functions below holds `lock`.
 *
 * Run one job in the caller, without threads. Returns false if there is
 * none. */
bool service_run_job(struct wal_private *w);
/* Apply changed sync options to the log, and run its work that is due. */
void service_tick(struct wal_private *w);
/* Wake the service thread if it must handle writes in progress or delayed
 * ones. */
void service_wake(struct wal_private *w);
/* Wait for a condition, at most until at_ns of CLOCK_MONOTONIC. */
void service_wait_until(pthread_cond_t *cond, pthread_mutex_t *lock,
                        uint64_t at_ns);

/* ---- estimate.c: `lock` is held, except in estimate_superseded ---- */
/* Begin at the end of the chain; the entries after it must be appended. */
void estimate_init(struct estimate *e, const struct snapshot_manifest *chain);
void estimate_append(struct estimate *e, const struct entry *entry);
/* Start a compaction: the keys counted so far are those of its range. */
void estimate_cut(struct estimate *e);
/* A file was added to the chain. */
void estimate_follow_chain(struct wal_private *w);
/* End a compaction. success: the chain covers the complete range. */
void estimate_covered(struct wal_private *w, bool success);
/* Whether most bytes of chain and log are dead, and at least this share. */
bool estimate_has_dead_share(const struct wal_private *w, double share);
/* Whether most of the chain is deleted or overwritten, by the sample `live`.
 * n_later counts the records and entries after the base. */
bool estimate_is_mostly_dead(const struct live *live, uint64_t chain_bytes,
                             uint64_t n_base_records, uint64_t n_later);
/* Estimate the share of entries after the chain that are superseded, 0..1.
 * *n_entries (may be NULL) is the number of entries after the chain. */
double estimate_superseded(struct wal_private *w, uint64_t *n_entries);

/* ---- stats.c ---- */
/* The caller holds `lock`. */
void counters_reset(struct counters *c, uint64_t now_ns);
void counters_compacted(struct counters *c, int rv, uint64_t ns);
/* Return the bytes of log frames with entries after the chain. */
uint64_t wal_log_bytes(const struct wal_private *w);

/* ---- log_read.c ---- */
struct log_reader {
    /* A non-zero return stops and is returned. The operations of a batch all
     * have the same sequence. */
    int (*visit)(void *ctx, uint64_t seq, const struct entry *e);
    void *ctx;
    bool keeps_batches; /* visit a batch once, as an entry of its own kind */
    /* May be NULL. Gets most keys a little earlier, to prefetch memory. */
    void (*announce)(void *ctx, struct bytes key);
};
/* Visit the entries first..last in order. The caller does not hold `lock`. */
int log_read(struct wal_private *w, uint64_t first, uint64_t last,
             const struct log_reader *reader, struct err_info *info);

/* ---- compact_auto.c ---- */
/* Take compaction.lock. A compaction that holds it continues unthrottled, or
 * ends early if it is the work of earlier processes. */
void compact_enter(struct wal_private *w);
void compact_leave(struct wal_private *w);

#endif
