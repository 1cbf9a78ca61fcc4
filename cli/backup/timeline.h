/* The moments that a backup directory can restore: each state (the end of a
 * snapshot file in one of its chains), and each entry of its log (log_dir.h)
 * that follows such a state.
 *
 * A restore loads the newest state at or before its target, and replays the
 * entries after that state. It skips a state that is damaged or has another
 * history than the log (lineage.h): an older state with a longer replay gives
 * the same result. The caller holds the lock of the directory. */
#ifndef CLI_BACKUP_TIMELINE_H
#define CLI_BACKUP_TIMELINE_H

#include "cli/backup/log_time.h"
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
    struct timeline_state *states; /* sorted by index */
    size_t n_states, capacity;
    struct err_info damage; /* the first damage that was found; code 0: none */
    /* The error about a state that belongs to another history than the log;
     * code 0: no such state was found. */
    struct err_info history;
    struct log_time time; /* of the limit of timeline_restore */
};

/* The caller calls timeline_close, also after an error. Errors: those of
 * file_list. */
int timeline_open(struct timeline *t, const char *dir, struct err_info *info);
void timeline_close(struct timeline *t);

/* Load state i, as state_load does. After ERR_CORRUPT, that state and all
 * others that need the damaged file are marked as unusable. */
int timeline_load(struct timeline *t, size_t i, struct state *out,
                  struct err_info *info);

struct timeline_replay {
    struct state_limit limit; /* a time means the place in timeline.time */
    /* The results of timeline_replay; it also sets them after an error. */
    bool is_at_limit;
    /* The state has all writes up to this time; 0: unknown. */
    uint64_t complete_ms;
    /* The end of the last file that was replayed completely; unchanged if there
     * was none. */
    uint64_t checked_index, checked_clock_ms;
};

/* Apply entries until the limit, a gap or the end, and compare each recorded
 * hash. After an error *s can only be closed. Errors: ERR_CLUSTER a file has
 * another cluster or history than the state; those of log_file.h and replay.h.
 */
int timeline_replay(const struct timeline *t, struct state *s,
                    struct timeline_replay *r, struct err_info *info);

/* Return whether the index is older than the start of the continuous backup;
 * false if the log's first files were lost or deleted. Needs a state. */
bool timeline_is_before_log(const struct timeline *t, uint64_t index);

/* Load the state at the limit, or the newest state if there is no limit.
 * *is_exact is false if an earlier state was loaded instead. That happens for a
 * time if there is no log, and for an index that is outside the log but not
 * above all states.
 *
 * Errors: ERR_NOTFOUND the limit cannot be reached, and the message names the
 * nearest states; ERR_GAP there is no limit, and the newest entry cannot be
 * reached; those of the functions above. */
int timeline_restore(struct timeline *t, struct state_limit limit,
                     struct state *out, bool *is_exact, struct err_info *info);

#endif
