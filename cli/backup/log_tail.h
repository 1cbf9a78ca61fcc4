/* Takes the snapshot that a node with a full disk cannot take: loads a chain,
 * applies the node's log after it, and writes the result as a snapshot file.
 * Needs as much memory as a node. */
#ifndef CLI_BACKUP_LOG_TAIL_H
#define CLI_BACKUP_LOG_TAIL_H

#include "cli/backup/source.h"

/* Bring *chain, which may be empty, to the state `to`, and check its hash. The
 * new file is in dir, ready for snapshot_chain_adopt. It is a delta if
 * possible; else, if may_replace, a base that replaces the others in *chain.
 * *received grows by the bytes read. After an error the caller can only clear
 * *chain. Errors: ERR_GAP it needs a base; ERR_CORRUPT the chain is damaged or
 * has another history; those of source.h and snapshot_writer_new. */
int log_tail_append(struct source *source, const struct backup_log_head *to,
                    const char *dir, bool may_replace,
                    struct snapshot_manifest *chain, uint64_t *received,
                    struct err_info *info);

#endif
