/* Reads what the damaged data directories of a cluster's stopped members still
 * have, and decides whether a new cluster may begin from it. Nothing is changed
 * there. All functions block.
 *
 * Unless the request is partial, the result is the state after a prefix of one
 * leader's log. Neither a manifest nor a hard state is needed. */
#ifndef CLI_BACKUP_RESTORE_SALVAGE_H
#define CLI_BACKUP_RESTORE_SALVAGE_H

#include "cli/backup/restore/new_node.h"
#include "cli/backup/restore/salvage_loss.h"

enum { SALVAGE_DIRS_MAX = 2 * CLUSTER_MEMBERS_MAX };

struct salvage_request {
    /* Borrowed. The first is that of the new node. */
    const char *dirs[SALVAGE_DIRS_MAX];
    unsigned n_dirs;
    bool is_confirmed; /* the old cluster has stopped permanently */
    bool is_quiet;     /* show no progress */
    bool is_partial;   /* see salvage_loss.h */
};

struct salvage {
    struct state state;
    /* The last entry that any file shows; after state.index, it is lost. */
    uint64_t last_index, last_clock_ms;
    /* The hard states prove that each log went on after its intact frames. */
    bool lacks_end;
    /* The voters without a directory or without the end of their log are a
     * majority, so they may have acknowledged later writes. */
    bool lacks_majority;
    /* The state may end with entries that a later leader has replaced. */
    bool is_unproven;
    bool is_alone;       /* the only directory is that of the only voter */
    bool is_library;     /* of persist/: it is alone, and has no members */
    bool may_be_partial; /* it lacks its identity, as after a failed wal_backup
                          */
    bool has_more;       /* a partial salvage would get further */
    struct salvage_loss loss; /* of a partial one */
    /* The new node; its id is the plain node number. */
    struct cluster_member member;
    uint64_t name_hash; /* of the cluster's name; 0: unknown */
    unsigned n_others;  /* members */
};

/* Whether dir/name exists. A name that cannot be examined counts, so that its
 * use reports the cause. */
bool salvage_has(const char *dir, const char *name);
/* Whether a directory is known to have no data, as that of a waiting node. */
bool salvage_is_empty(const char *dir);
/* Whether two directories are known to have data of the same cluster. */
bool salvage_is_same_cluster(const char *a, const char *b);

/* Return 0 if a node would start with these files, and has not discarded its
 * log. *is_alone: it is the only voter. Errors: ERR_CORRUPT otherwise;
 * ERR_VERSION; ERR_ACCESS; ERR_NOMEM. */
int salvage_check(const char *dir, bool *is_alone, struct err_info *info);

/* Load the newest state, in as much memory as a node needs. The caller calls
 * state_close. Errors: ERR_CORRUPT no state precedes the damage; ERR_CLUSTER
 * the directories do not fit together, or their cluster may still work;
 * ERR_VERSION; ERR_ACCESS; ERR_NOMEM. */
int salvage_load(const struct salvage_request *request, struct salvage *out,
                 struct err_info *info);

#endif
