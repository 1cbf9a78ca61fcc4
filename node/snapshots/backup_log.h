/* The reply to CONCORDKV BACKUP LOG: the applied state of a node, and entries
 * that lead to it. A backup needs them if the node cannot take a snapshot.
 *
 * Layout (little-endian integers, LEB128 varints):
 *   u8 version = 1 | cluster id 16 | u64 index | u64 term | state hash 16 |
 *   for each entry: u8 kind | varint term | varint size | data
 *
 * Pure: no I/O. */
#ifndef NODE_SNAPSHOTS_BACKUP_LOG_H
#define NODE_SNAPSHOTS_BACKUP_LOG_H

#include "raftlog/raftlog.h"
#include "snapshot/snapshot.h"

struct backup_log_head {
    uint8_t cluster_id[SNAPSHOT_CLUSTER_ID_SIZE];
    uint64_t index, term; /* of the last applied entry */
    struct checksum128 state_hash;
};

/* Return a block (util/block.h) that the caller releases; NULL: no memory. */
void *backup_log_encode(const struct backup_log_head *head,
                        const struct raftlog_entry *entries, size_t n,
                        size_t *size);
/* Read the head, then entries while r has bytes left; their data borrow from r.
 * Errors: ERR_PROTOCOL; ERR_VERSION. */
int backup_log_get_head(struct byte_reader *r, struct backup_log_head *out);
int backup_log_get_entry(struct byte_reader *r, struct raftlog_entry *out);

#endif
