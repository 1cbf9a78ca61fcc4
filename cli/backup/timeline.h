/* The moments that a backup directory can restore: the states of its chains,
 * and from each of them on the entries of its log (log_dir.h).
 *
 * A restore loads the newest state at or before its target and replays the
 * entries after it. If that state is damaged, an older one with a longer replay
 * gives the same result. One of another history than the log is passed over
 * too (lineage.h). The caller holds the lock of the directory. */
#ifndef CLI_BACKUP_TIMELINE_H
#define CLI_BACKUP_TIMELINE_H

#include "cli/backup/log_dir.h"
#include "cli/backup/state.h"

struct timeline_state {
    uint64_t index, term, clock_ms;
    struct checksum128 hash;
    unsigned chain;
    bool is_unusable;
};

struct timeline {
    const char *dir; /* retained */
    struct log_dir log;
    struct timeline_state *states; /* by index */
    size_t n_states, capacity;
    struct err_info damage;  /* the first that was passed; code 0: none */
    struct err_info history; /* the same for states of another history */
};

/* The caller calls timeline_close, also after an error. Errors: those of
 * file_list. */
int timeline_open(struct timeline *t, const char *dir, struct err_info *info);
void timeline_close(struct timeline *t);

/* Load state i, as state_load does. After ERR_CORRUPT, it is marked unusable
 * together with all others that need the damaged file. */
int timeline_load(struct timeline *t, size_t i, struct state *out,
                  struct err_info *info);

struct timeline_replay {
    struct state_limit limit;
    /* Results, also after an error. */
    bool is_at_limit;
    uint64_t complete_ms; /* the state lacks no write up to then; 0: unknown */
    /* The last end of a file that was passed; unchanged if there was none. */
    uint64_t checked_index, checked_clock_ms;
};

/* Apply entries until the limit, a gap or the end, and compare each recorded
 * hash. After an error *s can only be closed. Errors: ERR_CLUSTER a file has
 * another cluster or history than the state; those of log_file.h and replay.h.
 */
int timeline_replay(const struct timeline *t, struct state *s,
                    struct timeline_replay *r, struct err_info *info);

/* Load the state at the limit; without one, the newest. *is_exact is false if
 * an earlier one was taken: for an index outside the log but not above all
 * states, or for a time if there is no log. Errors: ERR_NOTFOUND, and the
 * message names the nearest states; ERR_GAP there is no limit, and the newest
 * cannot be reached; those of the functions above. */
int timeline_restore(struct timeline *t, struct state_limit limit,
                     struct state *out, bool *is_exact, struct err_info *info);

#endif
