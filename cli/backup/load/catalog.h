/* What a backup holds: its histories, and the chains, states and log of each.
 *
 * catalog_open reads only names, sizes, manifests and the END files of the log,
 * so it is quick also for a remote of rclone. The catalog makes no choice;
 * plan.h does. Later findings, such as damage, are added to it. A pointer to a
 * log file is valid until the next fetch. After any call, source.failure can be
 * set. All functions block. */
#ifndef CLI_BACKUP_LOAD_CATALOG_H
#define CLI_BACKUP_LOAD_CATALOG_H

#include "cli/backup/history.h"
#include "cli/backup/load/log_time.h"
#include "cli/backup/load/state.h"
#include "cli/backup/remote/download.h"

/* Whether a state and the log come from the same sequence of writes. They can
 * differ after a cluster has restarted from older disks; see lineage.h. */
enum lineage {
    LINEAGE_UNCHECKED,
    LINEAGE_SAME, /* also if the log does not contain the state's index */
    /* The log records no clock at that index, as at its very start. */
    LINEAGE_UNKNOWN,
    LINEAGE_DOUBTFUL, /* the clocks differ, and no state hash can decide */
    LINEAGE_OTHER
};

struct catalog_chain {
    unsigned number;
    char path[FILE_PATH_MAX];
    struct snapshot_manifest manifest; /* has no files if it is unreadable */
    struct err_info damage;            /* the first; code 0: none */
    uint64_t max_index_in_names;       /* of its files */
    /* `damage` names a saved version that can replace the manifest. */
    bool has_saved_manifest;
};

/* The end of one file of a chain. It needs that file and all earlier ones. */
struct catalog_state {
    uint64_t index;
    size_t chain;  /* its place in `chains` */
    unsigned file; /* its place in the manifest */
    bool has_clock;
    uint64_t clock_ms; /* of its last write */
    bool is_damaged;
    bool is_missing; /* also damaged: a file is absent or has another size */
    enum lineage lineage;
};

struct catalog_history {
    char name[HISTORY_NAME_SIZE], path[FILE_PATH_MAX];
    uint64_t began_ms; /* by the backup's clock; 0 for "top" */
    bool is_duplicate; /* it is "top", and was copied through links */
    bool is_doubtful;  /* this and the next two are its marks (history.h) */
    uint64_t rank_ms, filled_index;
    bool is_chain; /* the source names a single chain */
    uint8_t cluster_id[SNAPSHOT_CLUSTER_ID_SIZE]; /* zeroes: unknown */
    struct catalog_chain *chains;                 /* the newest first */
    size_t n_chains, chains_capacity;
    struct catalog_state *states; /* by index, then the oldest chain first */
    size_t n_states, states_capacity;
    struct log_dir log;
    struct err_info unreadable; /* it cannot be listed; code 0: it can */
    struct err_info damage;     /* the first in any chain; code 0: none */
    bool has_damaged_log;       /* a load has needed a damaged log file */
    /* Set by catalog_read_start: the log has never had earlier entries. */
    bool log_has_start;
    /* Set by catalog_find_time. */
    bool has_time;
    struct log_time time;
};

struct catalog {
    struct download source;
    /* The oldest first. A source without any is itself the history "top". */
    struct catalog_history *histories;
    size_t n_histories, capacity;
    /* The source is DIR/<part>, which means that folder of the chosen history;
     * see layout.h. */
    char part[HISTORY_NAME_SIZE];
    /* The end of a chain that the caller has loaded already, if it has a store.
     * The next rebuild_state takes or closes it. */
    struct state loaded;
};

/* source, a directory or a remote, is retained. The caller calls catalog_close,
 * also after an error. Errors: those of download.h and layout_check; ERR_NOMEM.
 */
int catalog_open(struct catalog *c, const char *source, struct err_info *info);
void catalog_close(struct catalog *c);
/* Read a chosen history again after locking it, or only its c->part. */
void catalog_rescan(struct catalog *c, struct catalog_history *h);

static inline const struct snapshot_file *
catalog_file(const struct catalog_history *h, const struct catalog_state *s)
{
    return &h->chains[s->chain].manifest.files[s->file];
}

/* Sum the sizes of the log files that end after one index, and by another. */
uint64_t catalog_log_bytes(const struct catalog *c, const struct log_dir *log,
                           uint64_t after, uint64_t last);
uint64_t catalog_bytes(const struct catalog *c,
                       const struct catalog_history *h);

/* Return the clock of state i, after reading it if necessary; 0: unknown. */
uint64_t catalog_clock(struct catalog *c, struct catalog_history *h, size_t i);
/* Set h->time to the position in the log of the time ms. Errors: those of
 * log_time_find. */
int catalog_find_time(struct catalog *c, struct catalog_history *h, uint64_t ms,
                      struct err_info *info);
void catalog_read_start(struct catalog *c, struct catalog_history *h);
/* Mark the state at a file of a chain as damaged, and all later ones there. */
void catalog_record_damage(struct catalog_history *h, size_t chain,
                           unsigned file, const struct err_info *why);

/* Choose the files of state i for the next catalog_fetch. */
void catalog_want_state(struct catalog *c, const struct catalog_history *h,
                        size_t i);
/* Choose the log files and END files that lead from the index `from` to `to`,
 * or to the first gap. If a round is stored both alone and in a pack, it takes
 * only one of the two. */
void catalog_want_log(struct catalog *c, const struct catalog_history *h,
                      uint64_t from, uint64_t to);
/* Choose all log files with entries from first to last. */
void catalog_want_range(struct catalog *c, const struct catalog_history *h,
                        uint64_t first, uint64_t last);
/* Download the chosen files. Returns whether there were any. */
bool catalog_fetch(struct catalog *c, struct catalog_history *h);
/* Make the trailer of log file i readable, without its entries. */
void catalog_fetch_trailer(struct catalog *c, const struct catalog_history *h,
                           size_t i);

#endif
