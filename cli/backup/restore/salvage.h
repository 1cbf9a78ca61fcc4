/* Reads what a damaged data directory of a stopped node still has. Nothing is
 * changed there. All functions block.
 *
 * The result is always a data set that once existed: the newest intact base
 * snapshot with its intact deltas, and the entries that follow it without a
 * gap. Neither the manifest nor the hard state is needed. */
#ifndef CLI_BACKUP_RESTORE_SALVAGE_H
#define CLI_BACKUP_RESTORE_SALVAGE_H

#include "cli/backup/restore/new_node.h"
#include "cli/backup/load/replay.h"

struct salvage {
    struct state state;
    /* The last entry that any file shows; after state.index, it is lost. */
    struct replay_reach reach;
    /* The node; its id is the plain node number. */
    struct cluster_member member;
    uint64_t name_hash; /* of the cluster's name; 0: unknown */
    unsigned n_others;  /* members, all of them learners */
};

/* Return 0 if a node would start with these files. Errors: ERR_CORRUPT it would
 * not, and info says why; ERR_VERSION; ERR_ACCESS; ERR_NOMEM. */
int salvage_check(const char *dir, struct err_info *info);

/* Load the newest state, in as much memory as a node needs. The caller calls
 * state_close. Errors: ERR_CORRUPT no state precedes the damage; ERR_CLUSTER
 * the node is not the only voter; ERR_VERSION; ERR_ACCESS; ERR_NOMEM. */
int salvage_load(const char *dir, struct salvage *out, struct err_info *info);

#endif
