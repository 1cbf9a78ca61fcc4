/* Writes and reads the files of a continuous backup; see log_file.h. */
#include "cli/backup/log_file.h"

#include <inttypes.h>
#include <string.h>

#include "node/snapshots/backup_log.h"

enum {
    VERSION = 1,
    BLOCK_BYTES = 256 * 1024,
    SKIP_SIZE = 8, /* magic and size of a skippable frame of LZ4 */
    BLOCK_HEAD_SIZE = SKIP_SIZE + 4 + 4 + 8,
    TRAILER_SIZE = LOG_FILE_TRAILER_SIZE,
    TRAILER_BODY_SIZE = TRAILER_SIZE - SKIP_SIZE
};

static const uint32_t block_magic = 0x184D2A5A, trailer_magic = 0x184D2A5B;
static const char magic[8] = {'C', 'K', 'V', 'B', 'K', 'L', 'O', 'G'};

/* Return the seed of the checksum of the first block. Each checksum seeds the
 * next one, so a block is valid only at its own position. */
static uint64_t first_seed(const uint8_t *cluster_id, uint64_t first)
{
    return checksum(cluster_id, SNAPSHOT_CLUSTER_ID_SIZE, first);
}

/* ---- writing ---- */

void log_writer_open(struct log_writer *w, const char *path,
                     const struct log_position *before)
{
    memset(w, 0, sizeof *w);
    buffer_init(&w->raw);
    w->before = *before;
    w->sum = first_seed(before->cluster_id, before->index + 1);
    w->status = file_open(path, FILE_WRITE | FILE_CREATE, &w->file);
    w->status = w->status == 0 ? file_truncate(w->file, 0) : w->status;
}

static void append(struct log_writer *w, const void *data, size_t size)
{
    if (w->status == 0) {
        w->status = file_write_at(w->file, data, size, w->offset);
        w->offset += size;
    }
}

static void write_block(struct log_writer *w)
{
    uint8_t head[BLOCK_HEAD_SIZE];
    struct byte_writer out = byte_writer(head, sizeof head);
    size_t size = buffer_size(&w->raw);
    if (w->status != 0 || size == 0) {
        return;
    }
    w->status = snapshot_block_compress(buffer_data(&w->raw), size, &w->stored);
    if (w->status == 0) {
        w->sum = checksum(w->stored.data, w->stored.size, w->sum);
        byte_put_u32(&out, block_magic);
        byte_put_u32(&out, BLOCK_HEAD_SIZE - SKIP_SIZE);
        byte_put_u32(&out, (uint32_t)w->stored.size);
        byte_put_u32(&out, (uint32_t)size);
        byte_put_u64(&out, w->sum);
        append(w, head, sizeof head);
        append(w, w->stored.data, w->stored.size);
    }
    buffer_truncate(&w->raw, 0);
}

void log_writer_add(struct log_writer *w, struct bytes data)
{
    w->raw_bytes += data.size;
    while (data.size > 0 && w->status == 0) {
        size_t space = BLOCK_BYTES - buffer_size(&w->raw);
        size_t n = data.size < space ? data.size : space;
        buffer_append(&w->raw, data.data, n);
        data = bytes_after(data, n);
        if (w->raw.failed) {
            w->status = ERR_NOMEM;
        } else if (n == space) {
            write_block(w);
        }
    }
}

void log_writer_begin_entry(struct log_writer *w, const struct raftlog_entry *e)
{
    uint8_t label[BACKUP_LOG_LABEL_MAX];
    struct byte_writer out = byte_writer(label, sizeof label);
    backup_log_put_label(&out, e);
    log_writer_add(w, (struct bytes){label, (size_t)(out.at - label)});
}

int log_writer_finish(struct log_writer *w, const struct log_position *end)
{
    uint8_t trailer[TRAILER_SIZE];
    struct byte_writer out = byte_writer(trailer, sizeof trailer);
    write_block(w);
    byte_put_u32(&out, trailer_magic);
    byte_put_u32(&out, TRAILER_BODY_SIZE);
    byte_put(&out, magic, sizeof magic);
    byte_put_u32(&out, VERSION);
    byte_put(&out, w->before.cluster_id, sizeof w->before.cluster_id);
    byte_put_u64(&out, w->before.index + 1);
    byte_put_u64(&out, w->before.term);
    byte_put_u64(&out, w->before.clock_ms);
    byte_put_u64(&out, end->index);
    byte_put_u64(&out, end->term);
    byte_put_u64(&out, end->clock_ms);
    byte_put_u64(&out, end->entry_sum);
    byte_put_u64(&out, end->state_hash.low);
    byte_put_u64(&out, end->state_hash.high);
    byte_put_u64(&out, end->complete_ms);
    byte_put_u64(&out, w->sum);
    byte_put_u64(&out, checksum(trailer + SKIP_SIZE, TRAILER_BODY_SIZE - 8, 0));
    append(w, trailer, sizeof trailer);
    return w->status == 0 ? file_sync(w->file) : w->status;
}

void log_writer_close(struct log_writer *w)
{
    file_close(w->file);
    w->file = NULL;
    buffer_close(&w->raw);
    snapshot_buffer_free(&w->stored);
}

/* ---- reading ---- */

static int fail(const struct log_reader *r, int code, struct err_info *info)
{
    return err_set(info, code, "cannot read %.300s at byte %" PRIu64 ": %s",
                   r->path, r->offset, err_text(code));
}

static int read_exactly(struct log_reader *r, void *out, size_t size,
                        uint64_t offset)
{
    size_t n = 0;
    int rv = file_read_at(r->file, out, size, offset, &n);
    return rv == 0 && n != size ? ERR_CORRUPT : rv;
}

static int decode_trailer(struct log_reader *r, const uint8_t *trailer)
{
    struct byte_reader in = byte_reader(trailer, SKIP_SIZE);
    struct log_file_meta *m = &r->meta;
    if (byte_get_u32(&in) != trailer_magic ||
        byte_get_u32(&in) != TRAILER_BODY_SIZE) {
        return ERR_CORRUPT;
    }
    int rv = checksum_open(trailer + SKIP_SIZE, TRAILER_BODY_SIZE, magic,
                           VERSION, 0, &in);
    if (rv != 0) {
        return rv;
    }
    memcpy(m->end.cluster_id, byte_get(&in, sizeof m->end.cluster_id),
           sizeof m->end.cluster_id);
    m->first = byte_get_u64(&in);
    m->previous_term = byte_get_u64(&in);
    m->previous_clock_ms = byte_get_u64(&in);
    m->end.index = byte_get_u64(&in);
    m->end.term = byte_get_u64(&in);
    m->end.clock_ms = byte_get_u64(&in);
    m->end.entry_sum = byte_get_u64(&in);
    m->end.state_hash.low = byte_get_u64(&in);
    m->end.state_hash.high = byte_get_u64(&in);
    m->end.complete_ms = byte_get_u64(&in);
    r->last_sum = byte_get_u64(&in);
    return m->first == 0 || m->first - 1 > m->end.index ||
                   m->end.index > INT64_MAX
               ? ERR_CORRUPT
               : 0;
}

int log_reader_open(struct log_reader *r, const char *path,
                    struct err_info *info)
{
    return log_reader_open_range(r, path, 0, 0, info);
}

int log_reader_open_range(struct log_reader *r, const char *path,
                          uint64_t offset, uint64_t size, struct err_info *info)
{
    uint8_t trailer[TRAILER_SIZE];
    memset(r, 0, sizeof *r);
    buffer_init(&r->raw);
    buffer_init(&r->stored);
    r->path = path;
    int rv = file_open(path, FILE_READ, &r->file);
    rv = rv == 0 && size == 0 ? file_size(r->file, &size) : rv;
    rv = rv == 0 && size < TRAILER_SIZE ? ERR_CORRUPT : rv;
    if (rv == 0) {
        r->offset = r->blocks_end = offset + size - TRAILER_SIZE;
        rv = read_exactly(r, trailer, sizeof trailer, r->offset);
    }
    rv = rv == 0 ? decode_trailer(r, trailer) : rv;
    if (rv != 0) {
        return fail(r, rv, info);
    }
    r->offset = offset;
    r->index = r->meta.first - 1;
    r->sum = first_seed(r->meta.end.cluster_id, r->meta.first);
    return 0;
}

/* Append the next block to r->raw. */
static int read_block(struct log_reader *r)
{
    uint8_t head[BLOCK_HEAD_SIZE] = {0};
    struct byte_reader in = byte_reader(head, sizeof head);
    uint64_t left = r->blocks_end - r->offset;
    int rv = left < sizeof head ? ERR_CORRUPT
                                : read_exactly(r, head, sizeof head, r->offset);
    if (rv != 0) {
        return rv;
    }
    if (byte_get_u32(&in) != block_magic ||
        byte_get_u32(&in) != BLOCK_HEAD_SIZE - SKIP_SIZE) {
        return ERR_CORRUPT;
    }
    size_t stored_size = byte_get_u32(&in), raw_size = byte_get_u32(&in);
    if (raw_size == 0 || raw_size > BLOCK_BYTES || stored_size == 0 ||
        stored_size > snapshot_block_bound(BLOCK_BYTES) ||
        stored_size > left - sizeof head) {
        return ERR_CORRUPT;
    }
    uint8_t *stored = buffer_reserve(&r->stored, stored_size);
    uint8_t *raw = buffer_reserve(&r->raw, raw_size);
    if (stored == NULL || raw == NULL ||
        (r->decoder == NULL && snapshot_decoder_new(&r->decoder) != 0)) {
        return ERR_NOMEM;
    }
    rv = read_exactly(r, stored, stored_size, r->offset + sizeof head);
    if (rv == 0) {
        r->sum = checksum(stored, stored_size, r->sum);
        rv = r->sum != byte_get_u64(&in)
                 ? ERR_CORRUPT
                 : snapshot_block_decompress(r->decoder, stored, stored_size,
                                             raw, raw_size);
    }
    if (rv == 0) {
        buffer_commit(&r->raw, raw_size);
        r->offset += sizeof head + stored_size;
    }
    return rv;
}

/* Returns 1 if r->raw begins with a complete entry, 0 if more is needed. */
static int take_entry(struct log_reader *r, struct raftlog_entry *out)
{
    size_t size = buffer_size(&r->raw);
    if (size == 0) {
        return 0;
    }
    struct byte_reader in = byte_reader(buffer_data(&r->raw), size);
    if (backup_log_get_label(&in, out) != 0) {
        return size < BACKUP_LOG_LABEL_MAX ? 0 : ERR_CORRUPT;
    }
    if (out->size > byte_left(&in)) {
        return 0;
    }
    out->data = byte_get(&in, out->size);
    r->n_returned = size - byte_left(&in);
    r->index++;
    return 1;
}

int log_reader_next(struct log_reader *r, struct raftlog_entry *out,
                    struct err_info *info)
{
    int rv = 0;
    buffer_consume(&r->raw, r->n_returned);
    r->n_returned = 0;
    if (r->index == r->meta.end.index) {
        return buffer_size(&r->raw) == 0 && r->offset == r->blocks_end &&
                       r->sum == r->last_sum
                   ? 0
                   : fail(r, ERR_CORRUPT, info);
    }
    while (rv == 0) {
        rv = take_entry(r, out);
        rv = rv == 0 ? read_block(r) : rv;
    }
    r->has_failed = rv < 0;
    return rv < 0 ? fail(r, rv, info) : 1;
}

void log_reader_close(struct log_reader *r)
{
    file_close(r->file);
    snapshot_decoder_free(r->decoder);
    buffer_close(&r->raw);
    buffer_close(&r->stored);
    memset(r, 0, sizeof *r);
}
