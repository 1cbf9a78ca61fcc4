/* Checks whether a state (a snapshot) in a backup directory belongs to the same
 * line of writes as the log in that directory, that is, to the same version of
 * the Raft log.
 *
 * They can differ because a cluster that starts from older disks uses indexes
 * and terms again. An ordinary backup of that cluster can then put its states
 * next to the log of the lost writes.
 *
 * The check compares the state with the log at the state's index:
 * 1. A different term means another line.
 * 2. If the log records a state hash there, that hash decides. The log has a
 *    hash only at the end of a file.
 * 3. Otherwise the time that the leader last wrote into the log is compared
 *    with the time in the state. Two lines are unlikely to reach one index
 *    in the same millisecond, so equal times count as the same line.
 * 4. If the times differ or are unknown, a state is loaded and the log is
 *    replayed, to get two hashes that can be compared.
 *
 * The check blocks the calling thread. */
#ifndef CLI_BACKUP_LOAD_LINEAGE_H
#define CLI_BACKUP_LOAD_LINEAGE_H

#include "cli/backup/load/catalog.h"

/* Compare state i with the log. This may load other states, one at a time, and
 * marks any damaged state in the catalog. Files that cannot be read are
 * ignored. */
enum lineage lineage_of(struct catalog *c, struct catalog_history *h, size_t i);

#endif
