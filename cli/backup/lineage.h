/* Whether a state of a backup belongs to the history of its log.
 *
 * A cluster that starts from older disks uses indexes and terms again, and an
 * ordinary backup can put its states next to the log of the lost writes. The
 * log has a hash only at the end of a file, but a clock at each entry. If the
 * clock is that of the state, nothing is loaded. Otherwise a replay decides:
 * only a term or a hash that differs counts as another history. Blocks. */
#ifndef CLI_BACKUP_LINEAGE_H
#define CLI_BACKUP_LINEAGE_H

#include "cli/backup/timeline.h"

enum lineage {
    LINEAGE_SAME,     /* also if the log does not have that index */
    LINEAGE_UNKNOWN,  /* the log has no clock there, as at its start */
    LINEAGE_DOUBTFUL, /* the clocks differ, and no hash settles it */
    LINEAGE_OTHER
};

/* Judge state i. May load states, one at a time, and so mark damaged ones.
 * Files that cannot be read give no evidence. */
enum lineage lineage_of(struct timeline *t, size_t i);

#endif
