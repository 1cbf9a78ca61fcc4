/* Implements snapshot_rescue.
 *
 * The index says where each block is, so a damaged block costs only itself.
 * Without header, index or footer, the blocks are found one after the other,
 * and LZ4's checksums show which are intact. After a block whose size is
 * unknown, only the index can show the next one: a search could take a value
 * for a block. Without the header, the checksum of the index cannot be tested,
 * so its sizes must add up instead. */
#include "snapshot/rescue.h"

#include "util/file.h"
#include "snapshot/block.h"

enum {
    LZ4_MAGIC = 0x184D2204,
    INDEX_MAGIC = SNAPSHOT_SKIP_MAGIC + SNAPSHOT_PART_INDEX,
    /* Magic, two bytes of flags, content size, and a checksum of one byte. */
    LZ4_HEAD_SIZE = 4 + 2 + 8 + 1,
    LZ4_RAW_SIZE_OFFSET = 6,
    LZ4_LENGTH_MASK = 0x7fffffff,
    LZ4_CHECKSUM_SIZE = 4
};

struct walk {
    snapshot_rescue_cb cb;
    void *ctx;
    struct file *file;
    struct snapshot_decoder *decoder;
    struct snapshot_buffer stored, raw, index;
};

static bool is_damage(int rv)
{
    return rv == ERR_CORRUPT || rv == ERR_IO;
}

static int read_by_index(struct snapshot_reader *reader, snapshot_rescue_cb cb,
                         void *ctx)
{
    for (;;) {
        struct snapshot_record record;
        int rv = snapshot_reader_next(reader, &record, NULL);

        if (is_damage(rv)) {
            snapshot_reader_skip_block(reader);
        } else if (rv != 1) {
            return rv;
        }
        rv = cb(ctx, rv == 1 ? &record : NULL);
        if (rv != 0) {
            return rv;
        }
    }
}

/* ---- without the index ----------------------------------------------------*/

/* Returns UINT32_MAX if the number cannot be read. */
static uint32_t number_at(const struct walk *w, uint64_t offset)
{
    uint8_t data[4] = {0};
    struct byte_reader r = byte_reader(data, sizeof data);
    size_t n = 0;
    int rv = file_read_at(w->file, data, sizeof data, offset, &n);

    return rv == 0 && n == sizeof data ? byte_get_u32(&r) : UINT32_MAX;
}

/* The size of the header depends on its configuration. */
static uint64_t first_block(const struct walk *w)
{
    uint64_t offset = SNAPSHOT_HEADER_MAX - SNAPSHOT_CONFIGURATION_MAX;
    uint64_t size = number_at(w, 4) + (uint64_t)SNAPSHOT_SKIP_SIZE;

    return number_at(w, offset) == LZ4_MAGIC ? offset : size;
}

/* Return the stored size of the block at an offset; 0: unknown. */
static size_t measure_block(const struct walk *w, uint64_t offset,
                            size_t raw_size)
{
    size_t size = LZ4_HEAD_SIZE;
    uint32_t length;

    if (number_at(w, offset) != LZ4_MAGIC || raw_size == 0 ||
        raw_size > SNAPSHOT_BLOCK_RAW_MAX) {
        return 0;
    }
    do {
        length = number_at(w, offset + size) & LZ4_LENGTH_MASK;
        size += sizeof length + length;
        if (size > snapshot_block_bound(raw_size)) {
            return 0;
        }
    } while (length > 0);
    return size + LZ4_CHECKSUM_SIZE;
}

static int read_block(struct walk *w, uint64_t offset, size_t size,
                      size_t raw_size)
{
    struct snapshot_record record;
    size_t n = 0;
    int rv = snapshot_buffer_reserve(&w->stored, size);

    rv = rv == 0 ? snapshot_buffer_reserve(&w->raw, raw_size) : rv;
    rv = rv == 0 ? file_read_at(w->file, w->stored.data, size, offset, &n) : rv;
    rv = rv == 0 ? snapshot_block_decompress(w->decoder, w->stored.data, n,
                                             w->raw.data, raw_size)
                 : rv;
    if (rv != 0) {
        return is_damage(rv) ? w->cb(w->ctx, NULL) : rv;
    }
    for (struct byte_reader at = byte_reader(w->raw.data, raw_size);
         rv == 0 && byte_left(&at) > 0;) {
        if (snapshot_record_decode(&at, &record) != 0) {
            return w->cb(w->ctx, NULL);
        }
        rv = w->cb(w->ctx, &record);
    }
    return rv;
}

/* Load w->index, from the *offset that the footer names. */
static int load_index(struct walk *w, uint64_t *offset)
{
    uint8_t data[SNAPSHOT_FOOTER_SIZE] = {0};
    struct snapshot_footer footer;
    uint64_t size = 0;
    size_t n = 0;
    int rv = file_size(w->file, &size);

    if (rv != 0 || size < sizeof data) {
        return rv != 0 ? rv : ERR_CORRUPT;
    }
    uint64_t end = size - sizeof data;

    rv = file_read_at(w->file, data, sizeof data, end, &n);
    if (rv != 0) {
        return rv;
    }
    snapshot_footer_decode_unchecked(data, &footer);
    *offset = footer.index_offset;
    if (*offset >= end || end - *offset > SNAPSHOT_INDEX_MAX ||
        number_at(w, *offset) != INDEX_MAGIC) {
        return ERR_CORRUPT;
    }
    n = (size_t)(end - *offset);
    rv = snapshot_buffer_reserve(&w->index, n);
    return rv == 0 ? file_read_at(w->file, w->index.data, n, *offset,
                                  &w->index.size)
                   : rv;
}

/* Read the blocks that, by the index, begin after an offset. */
static int read_blocks_after(struct walk *w, uint64_t after)
{
    struct snapshot_entry e;
    uint64_t index = 0, sum = 0;
    int rv = load_index(w, &index);

    if (rv != 0) {
        return is_damage(rv) ? 0 : rv;
    }
    struct byte_reader entries =
        snapshot_index_open_unchecked(w->index.data, w->index.size);

    for (struct byte_reader r = entries; byte_left(&r) > 0;
         sum += e.stored_size) {
        if (snapshot_entry_decode(&r, &e) != 0) {
            return 0;
        }
    }
    if (sum > index || index - sum > SNAPSHOT_HEADER_MAX) {
        return 0;
    }
    for (uint64_t offset = index - sum;
         rv == 0 && snapshot_entry_decode(&entries, &e) == 0;
         offset += e.stored_size) {
        if (offset > after) {
            rv = measure_block(w, offset, e.raw_size) == e.stored_size
                     ? read_block(w, offset, e.stored_size, e.raw_size)
                     : w->cb(w->ctx, NULL);
        }
    }
    return rv;
}

static int read_blocks(struct walk *w)
{
    uint64_t last_read = 0;
    int rv = 0;

    for (uint64_t offset = first_block(w);
         rv == 0 && number_at(w, offset) != INDEX_MAGIC;) {
        size_t raw_size = number_at(w, offset + LZ4_RAW_SIZE_OFFSET);
        size_t size = measure_block(w, offset, raw_size);

        if (size == 0) {
            rv = w->cb(w->ctx, NULL);
            return rv == 0 ? read_blocks_after(w, last_read) : rv;
        }
        rv = read_block(w, offset, size, raw_size);
        last_read = offset;
        offset += size;
    }
    return rv;
}

static int read_without_index(const char *path, snapshot_rescue_cb cb,
                              void *ctx)
{
    struct walk w = {.cb = cb, .ctx = ctx};
    int rv = file_open(path, FILE_READ, &w.file);

    rv = rv == 0 ? snapshot_decoder_new(&w.decoder) : rv;
    rv = rv == 0 ? read_blocks(&w) : rv;
    snapshot_buffer_free(&w.index);
    snapshot_buffer_free(&w.raw);
    snapshot_buffer_free(&w.stored);
    snapshot_decoder_free(w.decoder);
    file_close(w.file);
    return rv;
}

int snapshot_rescue(const char *path, snapshot_rescue_cb cb, void *ctx)
{
    struct snapshot_reader *reader = NULL;
    int rv = snapshot_reader_open(path, &reader, NULL);

    if (rv == 0) {
        rv = read_by_index(reader, cb, ctx);
    } else if (is_damage(rv)) {
        rv = read_without_index(path, cb, ctx);
    }
    snapshot_reader_close(reader);
    return rv;
}
