/* Decides what a restore loads. These are pure functions of a catalog.
 *
 * The limit is the index or time of --at.
 *
 * 1. The cluster is the connected one, or else the one that wrote last by the
 *    time of the limit; its first backup and its rank (history.h) count as
 *    writes. If that cluster is doubtful or was replaced, the user must choose.
 * 2. The history is the one of that cluster that gets nearest to the limit.
 *    Among equals, it is the one with the last write.
 * 3. The state: the newest at or before the limit. With a log or a time, it
 *    must be undamaged and of the log's line of writes, because an older state
 *    and a longer replay give the same result. Otherwise no older state can
 *    replace a damaged one, and the restore fails.
 * 4. The log is replayed from that state, and plan_judge says whether the
 *    result is what was asked for.
 *
 * A function that needs a fact which the catalog lacks sets *need. Its result
 * is then invalid: the caller adds the fact, and calls it again (load.h). */
#ifndef CLI_BACKUP_LOAD_PLAN_H
#define CLI_BACKUP_LOAD_PLAN_H

#include "cli/backup/load/catalog.h"
#include "cli/backup/load/state.h"

struct plan_request {
    const char *history; /* of --history; NULL: choose one */
    struct state_limit limit;
    uint64_t now_ms;
    /* The cluster that the command is connected to; zeroes: none. */
    uint8_t cluster_id[SNAPSHOT_CLUSTER_ID_SIZE];
};

struct plan_need {
    enum { NEED_NOTHING, NEED_CLOCK, NEED_TIME, NEED_LINEAGE } fact;
    const struct catalog_history *history;
    size_t state;
};

enum plan_verdict {
    PLAN_LOAD,
    PLAN_NO_SUCH_HISTORY,
    /* The last writes are in format 1, at the top of the directory;
     * --history must choose. */
    PLAN_TOP_IS_LATER,
    PLAN_UNREADABLE,
    PLAN_IN_FUTURE,
    PLAN_NO_STATE,     /* none, or none that early */
    PLAN_DAMAGED,      /* `chain` has the state, but is damaged */
    PLAN_MAY_BE_NEWER, /* `chain` has no manifest, and may have a newer state */
    PLAN_OTHER_LINE    /* no state is of the log's line of writes */
};

struct plan {
    enum plan_verdict verdict;
    size_t history; /* a place in the catalog, like `state` and `chain` */
    /* Another history that may have later writes; NULL: none. */
    const struct catalog_history *rival;
    bool is_doubtful; /* only --history may load it */
    /* The reason, if its cluster has replaced the chosen one; else NULL. */
    const struct catalog_history *replacement;
    size_t state, chain;
    bool replays;        /* false: only states count */
    uint64_t last_index; /* the last entry to read */
    bool is_ambiguous;   /* another chain contradicts the state */
};

/* Steps 1 and 2. Sets the fields up to `replacement`. */
void plan_history(const struct catalog *c, const struct plan_request *r,
                  struct plan *p, struct plan_need *need);
/* Step 3. Sets the verdict and the other fields. */
void plan_state(const struct catalog_history *h, const struct plan_request *r,
                struct plan *p, struct plan_need *need);

enum plan_outcome {
    PLAN_EXACT,
    PLAN_EARLIER, /* no log has the limit, so the state before it will do */
    PLAN_SHORT    /* the backup lacks entries, or ends before the limit */
};

/* Step 4. The replay has reached an index, whose state has all writes until
 * complete_ms. For an index before the log, call catalog_read_start first. */
enum plan_outcome plan_judge(const struct catalog_history *h,
                             struct state_limit limit, uint64_t reached,
                             uint64_t complete_ms, bool is_at_limit);

bool plan_is_same_cluster(const struct catalog_history *a,
                          const struct catalog_history *b);
/* Whether h is of the cluster that the command is connected to. */
bool plan_is_connected(const struct plan_request *r,
                       const struct catalog_history *h);
/* Whether the history with the highest rank in h's cluster is doubtful. */
bool plan_is_doubtful(const struct catalog *c, const struct catalog_history *h);
/* The order of histories: by the later of their start and their rank. */
bool plan_precedes(const struct catalog_history *a,
                   const struct catalog_history *b);
/* Return the last history, or the last that precedes `before`, that has data
 * and whose cluster is not doubtful; NULL: none. */
const struct catalog_history *
plan_last_trusted(const struct catalog *c,
                  const struct catalog_history *before);
/* Return the highest index that a history has a record of. */
uint64_t plan_newest_index(const struct catalog_history *h);
/* Return where a history ends, in its log or in its last state; zeroes if it
 * has neither. */
struct log_position plan_last_position(const struct catalog_history *h,
                                       struct plan_need *need);

/* The moments that follow a state without a gap. */
struct plan_period {
    bool has_log; /* false: it is only that state */
    uint64_t last_index;
    uint64_t last_ms; /* it has all writes until then; 0: unknown */
};
struct plan_period plan_period(const struct catalog_history *h, size_t state);

/* The part of a history that its recent moments need. */
struct plan_window {
    unsigned first_chain; /* the number of the oldest chain */
    uint64_t index;       /* of the oldest state; later entries are needed */
};
/* Get the window of all moments since a time. Zeroes mean the whole history. */
struct plan_window plan_window(const struct catalog_history *h,
                               uint64_t since_ms, struct plan_need *need);
/* Whether a history with that window reaches back to the time. */
bool plan_reaches_back(const struct catalog_history *h, struct plan_window w,
                       uint64_t since_ms);

#endif
