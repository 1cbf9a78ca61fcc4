/* Writes one snapshot file, from header to footer, in one pass.
 *
 * The file starts as incoming/writing-<from>-<to>.tmp. Records are collected
 * until a block is full; the block is compressed, written and added to the
 * index. At the end the file gets index and footer, is synced, and is renamed
 * within incoming/, because its content id is only known then. chain.c moves it
 * into the chain.
 *
 * Failure: after an error the file can only be deleted. After a crash
 * snapshot_chain_open deletes it.
 *
 * Memory: one raw block, one compressed block, and less than 300 bytes of index
 * for each 128 KiB of records. A large record is not copied. */
#include "snapshot/snapshot.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "util/file.h"
#include "snapshot/block.h"
#include "snapshot/format.h"

struct snapshot_writer {
    char dir[PATH_MAX];
    char path[PATH_MAX];
    struct file *file;
    struct snapshot_meta meta; /* without the configuration */
    uint64_t seed;             /* checksum of the header */
    uint64_t offset;           /* end of the written data */
    uint64_t synced;
    bool spreads;
    uint64_t written_back; /* the end of the last piece, if it spreads */
    struct checksum_stream *content;
    struct snapshot_buffer raw;
    struct snapshot_buffer stored;
    struct snapshot_buffer index;
    struct snapshot_entry entry; /* of the block being filled */
    uint8_t separator[SNAPSHOT_SEPARATOR_MAX];
    struct snapshot_footer footer;
    struct checksum_stream *block_sum; /* during flush_large */
    struct snapshot_order order;
    int failed;
};

/* A multiple of each page size, so that no page is written twice. */
enum { WRITE_BACK_BYTES = 256 * 1024 };

static int write_back(struct snapshot_writer *w)
{
    uint64_t begin = w->written_back;

    w->written_back = w->offset / WRITE_BACK_BYTES * WRITE_BACK_BYTES;
    return w->written_back > begin
               ? file_write_back(w->file, begin, w->written_back - begin)
               : 0;
}

/* Append to the file and to the content checksum. */
static int append(struct snapshot_writer *w, const void *data, size_t size)
{
    int rv = file_write_at(w->file, data, size, w->offset);

    if (rv != 0) {
        return rv;
    }
    checksum_stream_add(w->content, data, size);
    w->offset += size;
    if (w->offset - w->synced >= SNAPSHOT_SYNC_BYTES) {
        w->synced = w->offset;
        return file_sync(w->file);
    }
    return w->spreads ? write_back(w) : 0;
}

void snapshot_writer_spread(struct snapshot_writer *w)
{
    w->spreads = true;
}

static void writer_free(struct snapshot_writer *w)
{
    file_close(w->file);
    checksum_stream_free(w->content);
    snapshot_buffer_free(&w->raw);
    snapshot_buffer_free(&w->stored);
    snapshot_buffer_free(&w->index);
    free(w);
}

void snapshot_writer_abort(struct snapshot_writer *w)
{
    if (w == NULL) {
        return;
    }
    if (w->file != NULL) {
        file_close(w->file);
        w->file = NULL;
        (void)file_unlink(w->path);
    }
    writer_free(w);
}

static int check_meta(const struct snapshot_meta *meta, struct err_info *info)
{
    if (meta->from >= meta->to) {
        return err_set(info, ERR_INVALID,
                       "a snapshot cannot cover (%" PRIu64 ", %" PRIu64 "]",
                       meta->from, meta->to);
    }
    if (meta->configuration_size > SNAPSHOT_CONFIGURATION_MAX) {
        return err_set(info, ERR_TOOBIG,
                       "a configuration of %zu bytes is over the limit of %d",
                       meta->configuration_size, SNAPSHOT_CONFIGURATION_MAX);
    }
    return 0;
}

static int write_header(struct snapshot_writer *w,
                        const struct snapshot_meta *meta)
{
    uint8_t *header = malloc(SNAPSHOT_HEADER_MAX);
    size_t size;
    int rv;

    if (header == NULL) {
        return ERR_NOMEM;
    }
    size = snapshot_header_encode(meta, header, &w->seed);
    rv = append(w, header, size);
    free(header);
    return rv;
}

int snapshot_writer_new(const char *dir, const struct snapshot_meta *meta,
                        struct snapshot_writer **out, struct err_info *info)
{
    struct snapshot_writer *w;
    char name[SNAPSHOT_NAME_MAX];
    int rv = check_meta(meta, info);

    if (rv != 0) {
        return rv;
    }
    w = calloc(1, sizeof *w);
    if (w == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory for a snapshot writer");
    }
    w->meta = *meta;
    w->meta.configuration = NULL;
    snprintf(name, sizeof name, "writing-%" PRIu64 "-%" PRIu64 ".tmp",
             meta->from, meta->to);
    rv = snapshot_dir_copy(w->dir, dir);
    if (rv == 0) {
        rv = snapshot_incoming_path(w->path, dir, name);
    }
    if (rv == 0 && (w->content = checksum_stream_new(0)) == NULL) {
        rv = ERR_NOMEM;
    }
    if (rv == 0) {
        rv = file_open(w->path, FILE_WRITE | FILE_CREATE, &w->file);
    }
    if (rv == 0) {
        rv = file_truncate(w->file, 0);
    }
    if (rv == 0) {
        rv = write_header(w, meta);
    }
    if (rv != 0) {
        err_set(info, rv, "cannot begin the snapshot file %.300s: %s", w->path,
                err_text(rv));
        snapshot_writer_abort(w);
        return rv;
    }
    *out = w;
    return 0;
}

/* Add the block that was just written to the index. */
static int end_block(struct snapshot_writer *w, size_t raw_size, uint64_t sum)
{
    struct snapshot_entry *entry = &w->entry;
    size_t size = SNAPSHOT_ENTRY_FIXED + entry->separator_size;
    struct byte_writer index;

    if (w->index.size + size > SNAPSHOT_INDEX_MAX) {
        return ERR_TOOBIG;
    }
    if (snapshot_buffer_reserve(&w->index, size) != 0) {
        return ERR_NOMEM;
    }
    entry->raw_size = (uint32_t)raw_size;
    entry->stored_size = (uint32_t)(w->offset - entry->offset);
    entry->checksum = sum;
    index = byte_writer(w->index.data + w->index.size, size);
    snapshot_entry_encode(&index, entry);
    w->index.size += size;
    w->footer.n_blocks++;
    w->footer.n_records += entry->n_records;
    w->footer.raw_bytes += entry->raw_size;
    snapshot_buffer_reset(&w->raw);
    return 0;
}

static int flush_block(struct snapshot_writer *w)
{
    int rv;

    if (w->raw.size == 0) {
        return 0;
    }
    rv = snapshot_block_compress(w->raw.data, w->raw.size, &w->stored);
    if (rv == 0) {
        rv = append(w, w->stored.data, w->stored.size);
    }
    return rv != 0
               ? rv
               : end_block(w, w->raw.size,
                           checksum(w->stored.data, w->stored.size, w->seed));
}

/* snapshot_piece_cb */
static int append_piece(void *ctx, const void *data, size_t size)
{
    struct snapshot_writer *w = ctx;

    checksum_stream_add(w->block_sum, data, size);
    return append(w, data, size);
}

/* Write a block of raw_size bytes, which are in n parts. */
static int flush_large(struct snapshot_writer *w, const struct bytes *parts,
                       size_t n, size_t raw_size)
{
    int rv;

    w->block_sum = checksum_stream_new(w->seed);
    rv = w->block_sum == NULL
             ? ERR_NOMEM
             : snapshot_block_stream(parts, n, append_piece, w);
    if (rv == 0) {
        rv = end_block(w, raw_size, checksum_stream_64(w->block_sum));
    }
    checksum_stream_free(w->block_sum);
    return rv;
}

/* Start a block with this record, whose key goes into the index. */
static void start_block(struct snapshot_writer *w,
                        const struct snapshot_record *record)
{
    size_t n = record->key.size < SNAPSHOT_SEPARATOR_MAX
                   ? record->key.size
                   : SNAPSHOT_SEPARATOR_MAX;

    if (n > 0) {
        memcpy(w->separator, record->key.data, n);
    }
    w->entry.offset = w->offset;
    w->entry.rank = snapshot_record_rank(record);
    w->entry.separator = w->separator;
    w->entry.separator_size = (uint16_t)n;
    w->entry.n_records = 0;
}

static int add_record(struct snapshot_writer *w, struct snapshot_record record,
                      struct bytes suffix)
{
    enum { N_PARTS = 6 };
    const struct bytes newline = bytes_of("\n");
    /* The first part is w->raw, up to the line of this record. */
    struct bytes parts[N_PARTS] = {{NULL, 0},    record.key, newline,
                                   record.value, suffix,     newline};
    struct byte_writer raw;
    size_t size;
    int rv;

    record.value.size += suffix.size;
    size = snapshot_record_size(&record);
    rv = snapshot_record_check(&record, &w->meta);
    if (rv != 0) {
        return rv;
    }
    if (!snapshot_order_add(&w->order, &record)) {
        return ERR_INVALID;
    }
    if (snapshot_buffer_reserve(&w->raw, snapshot_piece_size(size)) != 0) {
        return ERR_NOMEM;
    }
    if (w->raw.size == 0) {
        start_block(w, &record);
    }
    w->entry.n_records++;
    raw = byte_writer(w->raw.data + w->raw.size, snapshot_piece_size(size));
    snapshot_line_encode(&raw, &record);
    if (size > SNAPSHOT_PIECE_BYTES) {
        parts[0] = (struct bytes){w->raw.data, (size_t)(raw.at - w->raw.data)};
        return flush_large(w, parts, N_PARTS, w->raw.size + size);
    }
    for (size_t i = 1; i < N_PARTS; i++) {
        byte_put(&raw, parts[i].data, parts[i].size);
    }
    w->raw.size += size;
    return w->raw.size >= SNAPSHOT_BLOCK_TARGET ? flush_block(w) : 0;
}

int snapshot_writer_add_suffixed(struct snapshot_writer *w,
                                 const struct snapshot_record *record,
                                 struct bytes suffix)
{
    if (w->failed == 0) {
        w->failed = add_record(w, *record, suffix);
    }
    return w->failed;
}

int snapshot_writer_add(struct snapshot_writer *w,
                        const struct snapshot_record *record)
{
    return snapshot_writer_add_suffixed(w, record, (struct bytes){NULL, 0});
}

/* Write the index frame with the entries of all blocks. */
static int write_index(struct snapshot_writer *w)
{
    size_t size = SNAPSHOT_SKIP_SIZE + SNAPSHOT_ENVELOPE_SIZE + w->index.size;
    uint8_t *frame = malloc(size);
    struct byte_writer out = byte_writer(frame, size);
    int rv;

    if (frame == NULL) {
        return ERR_NOMEM;
    }
    snapshot_envelope_begin(&out, SNAPSHOT_PART_INDEX);
    byte_put(&out, w->index.data, w->index.size);
    snapshot_envelope_end(&out, frame, SNAPSHOT_PART_INDEX, w->seed);
    w->footer.index_offset = w->offset;
    w->footer.index_size = size;
    rv = append(w, frame, size);
    free(frame);
    return rv;
}

/* Complete and sync the file under its temporary name. */
static int complete(struct snapshot_writer *w, struct checksum128 *content)
{
    uint8_t footer[SNAPSHOT_FOOTER_SIZE];
    int rv = w->failed;

    if (rv == 0) {
        rv = flush_block(w);
    }
    if (rv == 0) {
        rv = write_index(w);
    }
    if (rv == 0) {
        w->footer.content = checksum_stream_128(w->content);
        snapshot_footer_encode(&w->footer, w->seed, footer);
        rv = append(w, footer, sizeof footer);
    }
    if (rv == 0) {
        *content = checksum_stream_128(w->content);
        rv = file_sync(w->file);
    }
    return rv;
}

/* Rename the file durably to its final name within incoming/. */
static int give_name(struct snapshot_writer *w, const char *name)
{
    char path[PATH_MAX];
    char incoming[PATH_MAX];
    int rv = snapshot_incoming_path(path, w->dir, name);

    if (rv == 0) {
        rv = file_path(incoming, w->dir, "incoming");
    }
    if (rv == 0) {
        rv = file_rename(w->path, path);
    }
    if (rv == 0) {
        memcpy(w->path, path, sizeof path); /* the path that abort deletes */
        rv = file_sync_dir(incoming);
    }
    return rv;
}

uint64_t snapshot_writer_raw_bytes(const struct snapshot_writer *w)
{
    return w->footer.raw_bytes + w->raw.size;
}

uint64_t snapshot_writer_file_bytes(const struct snapshot_writer *w)
{
    return w->offset;
}

int snapshot_writer_finish(struct snapshot_writer *w,
                           struct snapshot_file *file, struct err_info *info)
{
    struct snapshot_file f;
    struct checksum128 content;
    int rv = complete(w, &content);

    if (rv == 0) {
        memset(&f, 0, sizeof f);
        snapshot_id_encode(content, f.id);
        f.size = w->offset;
        f.from = w->meta.from;
        f.to = w->meta.to;
        f.to_term = w->meta.to_term;
        f.n_records = w->footer.n_records;
        f.state_hash = w->meta.state_hash;
        snapshot_name(&f, f.name);
        rv = give_name(w, f.name);
    }
    if (rv != 0) {
        err_set(info, rv,
                "cannot write the snapshot file %.300s: %s; the chain of "
                "snapshots is unchanged",
                w->path, err_text(rv));
        snapshot_writer_abort(w);
        return rv;
    }
    file_drop_cache(w->file); /* it is read again only after a restart */
    writer_free(w);
    *file = f;
    return 0;
}
