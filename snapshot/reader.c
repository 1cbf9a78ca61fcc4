/* Reads a snapshot file from the start to the end.
 *
 * Header, footer and index are checked at open, so the size and checksum of
 * each block are known before it is read. Blocks are loaded and checked one by
 * one. The checksums cover every byte.
 *
 * Memory: the index, one raw block, and a piece of the stored one. */
#include "snapshot/snapshot.h"

#include <assert.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "util/file.h"
#include "snapshot/block.h"
#include "snapshot/format.h"

/* Of a larger block, snapshot_reader_peek loads only the first piece. */
enum { PEEK_BYTES_MAX = 1024 * 1024 };

struct snapshot_reader {
    char path[PATH_MAX];
    struct file *file;
    uint64_t size;
    uint8_t *header; /* meta.configuration points into it */
    size_t header_size;
    uint64_t seed;
    struct snapshot_meta meta;
    struct snapshot_footer footer;
    uint8_t *index; /* the entries' separators point into it */
    struct snapshot_entry *entries;
    struct snapshot_decoder *decoder;
    struct snapshot_buffer stored;
    struct snapshot_buffer raw;
    struct byte_reader at; /* within raw */
    uint64_t next_block;   /* to load after the end of raw */
    uint64_t block;        /* loaded last */
    uint32_t n_left;       /* unread records of the loaded block */
    struct snapshot_order order;
};

static int damaged(const struct snapshot_reader *r, struct err_info *info,
                   const char *what, uint64_t offset)
{
    return err_set(info, ERR_CORRUPT,
                   "snapshot file %.300s is damaged: %s at byte %llu", r->path,
                   what, (unsigned long long)offset);
}

/* Set the message for a part that cannot be read or decoded; return rv. */
static int refused(const struct snapshot_reader *r, struct err_info *info,
                   int rv, const char *what, uint64_t offset)
{
    if (rv == ERR_VERSION) {
        return err_set(info, rv,
                       "snapshot file %.300s was written by a newer version "
                       "of this program; upgrade this node",
                       r->path);
    }
    if (rv == ERR_CORRUPT) {
        return damaged(r, info, what, offset);
    }
    return err_set(info, rv, "cannot read snapshot file %.300s: %s", r->path,
                   err_text(rv));
}

/* Read exactly size bytes. Errors: ERR_CORRUPT if the file has become
 * shorter. */
static int read_exactly(struct snapshot_reader *r, void *buf, size_t size,
                        uint64_t offset)
{
    size_t n;
    int rv = file_read_at(r->file, buf, size, offset, &n);

    if (rv == 0 && n != size) {
        rv = ERR_CORRUPT;
    }
    return rv;
}

static int load_header(struct snapshot_reader *r)
{
    uint8_t head[SNAPSHOT_SKIP_SIZE + SNAPSHOT_ENVELOPE_HEAD];
    int rv = read_exactly(r, head, sizeof head, 0);

    if (rv == 0) {
        rv = snapshot_header_size(head, &r->header_size);
    }
    if (rv != 0) {
        return rv;
    }
    r->header = malloc(r->header_size);
    if (r->header == NULL) {
        return ERR_NOMEM;
    }
    rv = read_exactly(r, r->header, r->header_size, 0);
    if (rv == 0) {
        rv = snapshot_header_decode(r->header, r->header_size, &r->meta,
                                    &r->seed);
    }
    return rv;
}

static int load_footer(struct snapshot_reader *r)
{
    uint8_t data[SNAPSHOT_FOOTER_SIZE];
    struct snapshot_footer *f = &r->footer;
    uint64_t end;
    int rv;

    if (r->size < r->header_size + sizeof data) {
        return ERR_CORRUPT;
    }
    end = r->size - sizeof data;
    rv = read_exactly(r, data, sizeof data, end);
    if (rv == 0) {
        rv = snapshot_footer_decode(data, r->seed, f);
    }
    if (rv != 0) {
        return rv;
    }
    if (f->index_offset < r->header_size || f->index_offset > end ||
        f->index_size != end - f->index_offset ||
        f->index_size >
            SNAPSHOT_INDEX_MAX + SNAPSHOT_SKIP_SIZE + SNAPSHOT_ENVELOPE_SIZE ||
        f->n_blocks > f->index_size / SNAPSHOT_ENTRY_FIXED) {
        return ERR_CORRUPT;
    }
    return 0;
}

/* Decode the entries and check their total size. */
static int check_entries(struct snapshot_reader *r, struct byte_reader body)
{
    uint64_t offset = r->header_size;
    uint64_t n_records = 0;
    uint64_t raw_bytes = 0;

    for (uint64_t i = 0; i < r->footer.n_blocks; i++) {
        struct snapshot_entry *e = &r->entries[i];
        int rv = snapshot_entry_decode(&body, e);

        if (rv != 0) {
            return rv;
        }
        if (e->stored_size > snapshot_block_bound(e->raw_size)) {
            return ERR_CORRUPT;
        }
        e->offset = offset;
        e->n_before = n_records;
        offset += e->stored_size;
        n_records += e->n_records;
        raw_bytes += e->raw_size;
    }
    if (byte_left(&body) > 0 || offset != r->footer.index_offset ||
        n_records != r->footer.n_records || raw_bytes != r->footer.raw_bytes) {
        return ERR_CORRUPT;
    }
    return 0;
}

static int load_index(struct snapshot_reader *r)
{
    size_t size = (size_t)r->footer.index_size;
    struct byte_reader body;
    int rv;

    r->index = malloc(size);
    r->entries = calloc((size_t)r->footer.n_blocks + 1, sizeof *r->entries);
    if (r->index == NULL || r->entries == NULL) {
        return ERR_NOMEM;
    }
    rv = read_exactly(r, r->index, size, r->footer.index_offset);
    if (rv == 0) {
        rv = snapshot_index_open(r->index, size, r->seed, &body);
    }
    if (rv == 0) {
        rv = check_entries(r, body);
    }
    return rv;
}

static int load(struct snapshot_reader *r, struct err_info *info)
{
    int rv = file_open(r->path, FILE_READ, &r->file);

    if (rv == 0) {
        rv = file_size(r->file, &r->size);
    }
    if (rv == 0) {
        rv = snapshot_decoder_new(&r->decoder);
    }
    if (rv != 0) {
        return refused(r, info, rv, "", 0);
    }
    rv = load_header(r);
    if (rv != 0) {
        return refused(r, info, rv, "bad header", 0);
    }
    rv = load_footer(r);
    if (rv != 0) {
        return refused(r, info, rv, "bad or missing footer", r->size);
    }
    rv = load_index(r);
    if (rv != 0) {
        return refused(r, info, rv, "bad index", r->footer.index_offset);
    }
    r->at = byte_reader(NULL, 0);
    return 0;
}

int snapshot_reader_open(const char *path, struct snapshot_reader **out,
                         struct err_info *info)
{
    struct snapshot_reader *r = calloc(1, sizeof *r);
    size_t n = strlen(path);
    int rv;

    if (r == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory for a snapshot reader");
    }
    if (n >= sizeof r->path) {
        free(r);
        return err_set(info, ERR_INVALID, "path of a snapshot is too long");
    }
    memcpy(r->path, path, n + 1);
    rv = load(r, info);
    if (rv != 0) {
        snapshot_reader_close(r);
        return rv;
    }
    *out = r;
    return 0;
}

void snapshot_reader_close(struct snapshot_reader *r)
{
    if (r == NULL) {
        return;
    }
    file_close(r->file);
    snapshot_decoder_free(r->decoder);
    snapshot_buffer_free(&r->stored);
    snapshot_buffer_free(&r->raw);
    free(r->entries);
    free(r->index);
    free(r->header);
    free(r);
}

const struct snapshot_meta *
snapshot_reader_meta(const struct snapshot_reader *r)
{
    return &r->meta;
}

uint64_t snapshot_reader_n_records(const struct snapshot_reader *r)
{
    return r->footer.n_records;
}

uint64_t snapshot_reader_raw_bytes(const struct snapshot_reader *r)
{
    return r->footer.raw_bytes;
}

void snapshot_reader_skip_content_checksums(struct snapshot_reader *r)
{
    snapshot_decoder_skip_content_checksums(r->decoder);
}

/* ---- records --------------------------------------------------------------*/

static bool is_partly_loaded(const struct snapshot_reader *r)
{
    return r->raw.size < r->entries[r->block].raw_size;
}

/* Check all stored bytes of the current block, and decompress until raw is
 * full. */
static int read_pieces(struct snapshot_reader *r, struct byte_writer raw)
{
    const struct snapshot_entry *e = &r->entries[r->block];
    struct checksum_stream *sum = checksum_stream_new(r->seed);
    int rv = sum == NULL ? ERR_NOMEM
                         : snapshot_buffer_reserve(
                               &r->stored, snapshot_piece_size(e->stored_size));

    snapshot_decoder_begin(r->decoder);
    for (size_t at = 0; rv == 0 && at < e->stored_size;
         at += SNAPSHOT_PIECE_BYTES) {
        struct bytes piece = {r->stored.data,
                              snapshot_piece_size(e->stored_size - at)};

        rv = read_exactly(r, r->stored.data, piece.size, e->offset + at);
        if (rv == 0) {
            checksum_stream_add(sum, piece.data, piece.size);
            rv = snapshot_decoder_feed(r->decoder, piece, &raw);
        }
    }
    if (rv == 0 &&
        (checksum_stream_64(sum) != e->checksum || raw.at != raw.end ||
         snapshot_decoder_is_done(r->decoder) == is_partly_loaded(r))) {
        rv = ERR_CORRUPT;
    }
    checksum_stream_free(sum);
    return rv;
}

/* Load the first `size` raw bytes of the current block. */
static int load_block(struct snapshot_reader *r, size_t size)
{
    int rv;

    snapshot_buffer_reset(&r->raw);
    rv = snapshot_buffer_reserve(&r->raw, size);
    if (rv == 0) {
        r->raw.size = size;
        rv = read_pieces(r, byte_writer(r->raw.data, size));
    }
    r->at = byte_reader(r->raw.data, rv == 0 ? size : 0);
    return rv;
}

static int next_block(struct snapshot_reader *r, bool peeks)
{
    const struct snapshot_entry *e = &r->entries[r->next_block];
    int rv;

    r->block = r->next_block;
    rv = load_block(r, peeks && e->raw_size > PEEK_BYTES_MAX
                           ? SNAPSHOT_PIECE_BYTES
                           : e->raw_size);
    if (rv == 0) {
        r->n_left = e->n_records;
        r->next_block++;
    }
    return rv;
}

/* Decode the start of the record that makes a block large. It is the last one,
 * and begins before the block is full. r->at stays before it. */
static int decode_start(const struct snapshot_reader *r,
                        struct snapshot_record *record, bool *is_key_cut)
{
    struct byte_reader at = r->at;
    size_t offset = r->raw.size - byte_left(&at);

    if (offset >= SNAPSHOT_BLOCK_TARGET ||
        snapshot_line_decode(&at, record) != 0 ||
        offset + snapshot_record_size(record) !=
            r->entries[r->block].raw_size) {
        return ERR_CORRUPT;
    }
    *is_key_cut = record->key.size > byte_left(&at);
    record->key =
        (struct bytes){at.at, *is_key_cut ? byte_left(&at) : record->key.size};
    return 0;
}

/* Check that the index has this record as the first one of the block. */
static bool is_first_of_block(const struct snapshot_reader *r,
                              const struct snapshot_record *record)
{
    const struct snapshot_entry *e = &r->entries[r->block];
    size_t n = record->key.size < SNAPSHOT_SEPARATOR_MAX
                   ? record->key.size
                   : SNAPSHOT_SEPARATOR_MAX;

    return e->rank == snapshot_record_rank(record) && e->separator_size == n &&
           (n == 0 || memcmp(e->separator, record->key.data, n) == 0);
}

/* is_key_cut NULL: load the complete record. */
static int next_record(struct snapshot_reader *r,
                       struct snapshot_record *record, bool *is_key_cut)
{
    bool first = r->n_left == 0;
    int rv = first ? next_block(r, is_key_cut != NULL) : 0;

    if (rv == 0 && r->n_left == 1 && is_partly_loaded(r)) {
        assert(is_key_cut != NULL);
        rv = decode_start(r, record, is_key_cut);
    } else if (rv == 0 && (snapshot_record_decode(&r->at, record) != 0 ||
                           (r->n_left == 1 && byte_left(&r->at) > 0))) {
        rv = ERR_CORRUPT;
    }
    if (rv == 0 && (snapshot_record_check(record, &r->meta) != 0 ||
                    (first && !is_first_of_block(r, record)) ||
                    !snapshot_order_add(&r->order, record))) {
        rv = ERR_CORRUPT;
    }
    r->n_left -= rv == 0;
    return rv;
}

static int bad_block(const struct snapshot_reader *r, struct err_info *info,
                     int rv)
{
    return refused(r, info, rv, "bad block", r->entries[r->block].offset);
}

static int read_next(struct snapshot_reader *r, struct snapshot_record *record,
                     bool *is_key_cut, struct err_info *info)
{
    struct snapshot_record out;
    int rv;

    if (r->n_left == 0 && r->next_block == r->footer.n_blocks) {
        snapshot_buffer_reset(&r->raw);
        return 0;
    }
    rv = next_record(r, &out, is_key_cut);
    if (rv != 0) {
        return bad_block(r, info, rv);
    }
    *record = out;
    return 1;
}

int snapshot_reader_next(struct snapshot_reader *r,
                         struct snapshot_record *record, struct err_info *info)
{
    return read_next(r, record, NULL, info);
}

void snapshot_reader_skip_block(struct snapshot_reader *r)
{
    r->next_block = r->block + 1;
    r->n_left = 0;
}

int snapshot_reader_seek(struct snapshot_reader *r, uint64_t number,
                         struct err_info *info)
{
    struct snapshot_record skipped;
    uint64_t low = 0, high = r->footer.n_blocks;
    int rv = 1;

    assert(number < r->footer.n_records);
    while (high - low > 1) {
        uint64_t middle = low + (high - low) / 2;

        *(r->entries[middle].n_before <= number ? &low : &high) = middle;
    }
    r->next_block = low;
    r->n_left = 0;
    r->order.rank = 0;
    r->order.size = 0;
    for (uint64_t i = r->entries[low].n_before; rv == 1 && i < number; i++) {
        rv = read_next(r, &skipped, NULL, info);
    }
    return rv < 0 ? rv : 0;
}

int snapshot_reader_peek(struct snapshot_reader *r,
                         struct snapshot_record *record, bool *is_key_cut,
                         struct err_info *info)
{
    *is_key_cut = false;
    return read_next(r, record, is_key_cut, info);
}

int snapshot_reader_complete(struct snapshot_reader *r,
                             struct snapshot_record *record,
                             struct err_info *info)
{
    size_t offset = r->raw.size - byte_left(&r->at);
    int rv;

    if (record->value.data != NULL) {
        return 0;
    }
    rv = load_block(r, r->entries[r->block].raw_size);
    if (rv == 0) {
        (void)byte_get(&r->at, offset);
        rv = snapshot_record_decode(&r->at, record);
    }
    return rv == 0 ? 0 : bad_block(r, info, rv);
}
