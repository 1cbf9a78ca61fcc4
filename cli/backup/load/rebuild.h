/* Rebuilds data in memory from a state and from the stored log. Both functions
 * first fetch the files that they need, and block. */
#ifndef CLI_BACKUP_LOAD_REBUILD_H
#define CLI_BACKUP_LOAD_REBUILD_H

#include "cli/backup/load/catalog.h"
#include "cli/backup/load/state.h"

/* Load state i, as state_load does. After ERR_CORRUPT, that state and all
 * others that need the damaged file are marked in the catalog. */
int rebuild_state(struct catalog *c, struct catalog_history *h, size_t i,
                  struct state *out, struct err_info *info);

struct rebuild_replay {
    struct state_limit limit; /* a time means the place in h->time */
    /* The results of rebuild_replay; it also sets them after an error. */
    bool is_at_limit;
    /* The state has all writes up to this time; 0: unknown. */
    uint64_t complete_ms;
    /* The end of the last file that was replayed completely; unchanged if there
     * was none. */
    uint64_t checked_index, checked_clock_ms;
};

/* Apply entries until the limit, a gap or the end, and compare each recorded
 * hash. After an error *s can only be closed. Errors: ERR_CLUSTER a file is of
 * another cluster, or of another version of its log (lineage.h); those of
 * log_file.h and replay.h. */
int rebuild_replay(struct catalog *c, struct catalog_history *h,
                   struct state *s, struct rebuild_replay *r,
                   struct err_info *info);

/* Whether the log has a readable batch directly after the index. */
bool rebuild_precedes_batch(const struct log_dir *log, uint64_t index);

#endif
