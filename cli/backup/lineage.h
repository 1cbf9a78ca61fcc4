/* Checks whether a state of a backup belongs to the same history as the log of
 * that backup.
 *
 * They can differ because a cluster that starts from older disks uses indexes
 * and terms again. An ordinary backup of that cluster can then put its states
 * next to the log of the lost writes.
 *
 * The log records a state hash only at the end of each file, but a clock with
 * each entry. If the clock equals that of the state, the histories count as the
 * same and nothing is loaded. Otherwise the log is replayed, and only a
 * different term or hash proves another history. The check blocks. */
#ifndef CLI_BACKUP_LINEAGE_H
#define CLI_BACKUP_LINEAGE_H

#include "cli/backup/timeline.h"

enum lineage {
    LINEAGE_SAME,     /* also if the log does not have that index */
    LINEAGE_UNKNOWN,  /* the log has no clock there, as at its start */
    LINEAGE_DOUBTFUL, /* the clocks differ, and no hash can decide */
    LINEAGE_OTHER
};

/* Compare state i with the log. This may load other states, one at a time, and
 * marks those that are damaged. Files that cannot be read are ignored. */
enum lineage lineage_of(struct timeline *t, size_t i);

#endif
