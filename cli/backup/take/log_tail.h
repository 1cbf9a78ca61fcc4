/* Takes a snapshot on behalf of a node that cannot, because its disk is full.
 * It loads a chain of snapshot files, applies the node's later log entries, and
 * writes the result as a new snapshot file. Needs as much memory as a node. */
#ifndef CLI_BACKUP_TAKE_LOG_TAIL_H
#define CLI_BACKUP_TAKE_LOG_TAIL_H

#include "cli/backup/source.h"

/* Extend *chain, which may be empty, to the state `to`, and check the state
 * hash. Write the new file into dir, ready for snapshot_chain_adopt. The file
 * is a delta if possible. Otherwise, if may_replace is set, it is a base that
 * replaces the other files of *chain. Add the bytes read to *received.
 *
 * After an error the caller may only clear *chain. Errors: ERR_GAP a base is
 * needed but not allowed; ERR_CORRUPT the chain is damaged or contradicts the
 * node's log; those of source.h and snapshot_writer_new. */
int log_tail_append(struct source *source, const struct backup_log_head *to,
                    const char *dir, bool may_replace,
                    struct snapshot_manifest *chain, uint64_t *received,
                    struct err_info *info);

#endif
