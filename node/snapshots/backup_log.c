/* Encodes and decodes log entries for a backup; see backup_log.h. The label of
 * an entry is its kind, term and size, which precede its data. */
#include "node/snapshots/backup_log.h"

#include <string.h>

#include "node/wire/wire.h"
#include "util/block.h"

enum { VERSION = 1, HEAD_SIZE = 1 + SNAPSHOT_CLUSTER_ID_SIZE + 4 * 8 };

static void put_head(struct byte_writer *w, const struct backup_log_head *head)
{
    byte_put_u8(w, VERSION);
    byte_put(w, head->cluster_id, sizeof head->cluster_id);
    byte_put_u64(w, head->index);
    byte_put_u64(w, head->term);
    byte_put_u64(w, head->state_hash.low);
    byte_put_u64(w, head->state_hash.high);
}

void backup_log_put_label(struct byte_writer *w, const struct raftlog_entry *e)
{
    byte_put_u8(w, e->kind);
    byte_put_varint(w, e->term);
    byte_put_varint(w, e->size);
}

void *backup_log_encode_piece(const struct backup_log_head *head,
                              const struct raftlog_entry *e, size_t offset,
                              size_t size_max, size_t *size)
{
    size_t n = e->size - offset < size_max ? e->size - offset : size_max;
    size_t total = HEAD_SIZE + BACKUP_LOG_LABEL_MAX + n;
    uint8_t *block = block_new(total);
    struct byte_writer w;
    if (block == NULL) {
        return NULL;
    }
    w = byte_writer(block, total);
    put_head(&w, head);
    backup_log_put_label(&w, e);
    byte_put(&w, (const uint8_t *)e->data + offset, n);
    *size = (size_t)(w.at - block);
    return block;
}

void *backup_log_encode(const struct backup_log_head *head,
                        const struct raftlog_entry *entries, size_t n,
                        size_t *size)
{
    size_t total = HEAD_SIZE;
    struct byte_writer w;
    void *block;
    for (size_t i = 0; i < n; i++) {
        total += wire_entry_size(entries[i].term, entries[i].size);
    }
    block = block_new(total);
    if (block == NULL) {
        return NULL;
    }
    w = byte_writer(block, total);
    put_head(&w, head);
    for (size_t i = 0; i < n; i++) {
        const struct raftlog_entry *e = &entries[i];
        wire_entry_put(&w, e->kind, e->term, e->data, e->size);
    }
    *size = total;
    return block;
}

int backup_log_get_head(struct byte_reader *r, struct backup_log_head *out)
{
    if (byte_get_u8(r) > VERSION) {
        return ERR_VERSION;
    }
    if (byte_left(r) < HEAD_SIZE - 1) {
        return ERR_PROTOCOL;
    }
    memcpy(out->cluster_id, byte_get(r, sizeof out->cluster_id),
           sizeof out->cluster_id);
    out->index = byte_get_u64(r);
    out->term = byte_get_u64(r);
    out->state_hash.low = byte_get_u64(r);
    out->state_hash.high = byte_get_u64(r);
    return 0;
}

int backup_log_get_label(struct byte_reader *r, struct raftlog_entry *out)
{
    struct raftlog_entry e = {0};
    uint64_t size;
    e.kind = byte_get_u8(r);
    e.term = byte_get_varint(r);
    size = byte_get_varint(r);
    if (r->failed || size > RAFTLOG_ENTRY_BYTES_MAX) {
        return ERR_PROTOCOL;
    }
    e.size = (uint32_t)size;
    *out = e;
    return 0;
}
