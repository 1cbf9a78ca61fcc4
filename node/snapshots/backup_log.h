/*
 * The reply to CONCORDKV BACKUP LOG: the index, term and hash of a node's
 * applied state, and log entries up to that state. A continuous backup stores
 * these entries. An ordinary backup needs them if the node cannot take a
 * snapshot.
 *
 * Layout (little-endian integers, LEB128 varints):
 *   u8 version = 1 | cluster id 16 | u64 index | u64 term | state hash 16 |
 *   for each entry: u8 kind | varint term | varint size | data
 *
 * If the command has an offset, a large entry is sent alone and in pieces: the
 * size is that of the whole entry, and the data are a part from that offset on.
 *
 * If it also has LZ4, the reply may have the form of node/wire/compressed.h.
 *
 * The functions do no I/O.
 */
#ifndef NODE_SNAPSHOTS_BACKUP_LOG_H
#define NODE_SNAPSHOTS_BACKUP_LOG_H

#include "raftlog/raftlog.h"
#include "snapshot/snapshot.h"

struct backup_log_head {
    uint8_t cluster_id[SNAPSHOT_CLUSTER_ID_SIZE];
    uint64_t index, term; /* the last entry that the node has applied */
    struct checksum128 state_hash;
};

/* Encode a reply with n entries. Returns a block (util/block.h) that the caller
 * releases, or NULL if there is no memory. */
void *backup_log_encode(const struct backup_log_head *head,
                        const struct raftlog_entry *entries, size_t n,
                        size_t *size);
/* Like backup_log_encode, but for one piece of one entry: at most size_max
 * bytes of its data, starting at `offset`. */
void *backup_log_encode_piece(const struct backup_log_head *head,
                              const struct raftlog_entry *e, size_t offset,
                              size_t size_max, size_t *size);
/* To decode a reply, call backup_log_get_head, and then backup_log_get_label
 * for each entry. Errors: ERR_PROTOCOL; ERR_VERSION. */
int backup_log_get_head(struct byte_reader *r, struct backup_log_head *out);
/* Read only kind, term and size of an entry; its data follow in r. */
int backup_log_get_label(struct byte_reader *r, struct raftlog_entry *out);
enum { BACKUP_LOG_LABEL_MAX = 1 + 2 * BYTE_VARINT_MAX };
void backup_log_put_label(struct byte_writer *w, const struct raftlog_entry *e);

#endif
