/* Checks whether a state (a snapshot) in a backup directory belongs to the same
 * history of writes as the log in that directory.
 *
 * They can differ because a cluster that starts from older disks uses indexes
 * and terms again. An ordinary backup of that cluster can then put its states
 * next to the log of the lost writes.
 *
 * The log records a state hash only at the end of each file, but the cluster's
 * clock with each entry. If the log's clock at the state's index equals the
 * state's clock, the histories count as the same, and nothing is loaded.
 * Otherwise the log is replayed, and only a different term or hash proves
 * another history. The check blocks. */
#ifndef CLI_BACKUP_LINEAGE_H
#define CLI_BACKUP_LINEAGE_H

#include "cli/backup/timeline.h"

enum lineage {
    /* Also returned if the log does not contain the state's index. */
    LINEAGE_SAME,
    /* The log records no clock at that index, as at its very start. */
    LINEAGE_UNKNOWN,
    LINEAGE_DOUBTFUL, /* the clocks differ, and no state hash can decide */
    LINEAGE_OTHER
};

/* Compare state i with the log. This may load other states, one at a time, and
 * marks any damaged state as unusable. Files that cannot be read are
 * ignored. */
enum lineage lineage_of(struct timeline *t, size_t i);

#endif
