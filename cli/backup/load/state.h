/* The state of a cluster at a log index, from one chain of a backup or from the
 * data directory of a stopped node. Nothing is changed there.
 *
 * A chain has the states at the ends of its snapshot files. A data directory
 * also has those after each entry of its log; entries that were never committed
 * count too, because one node cannot tell them from others. */
#ifndef CLI_BACKUP_LOAD_STATE_H
#define CLI_BACKUP_LOAD_STATE_H

#include "node/store/store.h"
#include "snapshot/snapshot.h"
#include "util/err.h"
#include "util/file.h"

enum { STATE_PROTECTION_MAX = 1024, STATE_HISTORY_MAX = 64 };

/* The last entry that a state may have, by index and by replicated clock. */
struct state_limit {
    uint64_t index, clock_ms;
    /* It also has this many requests of the batch that follows `index`. */
    uint64_t n_requests;
};
#define STATE_NO_LIMIT ((struct state_limit){UINT64_MAX, UINT64_MAX, 0})

static inline bool state_limit_is_set(struct state_limit limit)
{
    return limit.index != UINT64_MAX || limit.clock_ms != UINT64_MAX;
}

/* The last entry to apply, completely or in part. */
static inline uint64_t state_limit_last(struct state_limit limit)
{
    return limit.index + (limit.n_requests > 0);
}

struct state {
    struct store *store; /* owned */
    uint8_t cluster_id[SNAPSHOT_CLUSTER_ID_SIZE];
    uint64_t index, term;
    uint64_t clock_ms;         /* of the last entry with a clock */
    bool is_node;              /* the source is a data directory */
    char chain[FILE_PATH_MAX]; /* that was loaded; "": none */
    bool is_under_repair;      /* it has set damaged files aside */
    bool precedes_batch; /* the limit is an index, and a batch follows it */
    char history[STATE_HISTORY_MAX]; /* that load.h has chosen; "": none */
    /* The file of a data directory (node/daemon/protection.h); "": none. */
    char protection[STATE_PROTECTION_MAX + 1];
};

/* Lock a directory until the caller closes *out, which may be NULL. Waits while
 * another concordctl uses a backup. Errors: ERR_LOCKED its node is running. */
int state_lock(const char *source, struct file **out, struct err_info *info);
/* Load the state with the highest index that is at most `at`. Needs as much
 * memory as a node. The caller calls state_close. Errors: ERR_NOTFOUND there is
 * no such state; those of restore_chain. */
int state_load(const char *source, uint64_t at, struct state *out,
               struct err_info *info);
/* The same, also limited by time. */
int state_load_until(const char *source, struct state_limit limit,
                     struct state *out, struct err_info *info);
/* Fill a zeroed *out from a store that has all files of m. Takes ownership of
 * the store. Errors: those of restore_meta. */
int state_of_chain(const char *dir, const struct snapshot_manifest *m,
                   struct store *store, struct state *out,
                   struct err_info *info);
void state_close(struct state *s);
/* From now on, print the progress of loads, which the store_touch_cb counts. */
void state_show_progress(bool is_quiet);
void state_count_write(void *ctx, unsigned db, const struct bytes *key,
                       bool present);

/* A message for the user, with the source as its argument. */
#define STATE_UNDER_REPAIR                                                     \
    "%.300s is under repair and may lack many writes, which its folder "       \
    "'damaged' or another node has; 'concordctl salvage' joins them"

#define STATE_INCOMPLETE "is in the middle of a restore, and lacks keys"

/* Whether a directory is that of a node, not a backup. */
bool state_is_node(const char *source);

#endif
