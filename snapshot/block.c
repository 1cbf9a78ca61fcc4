/* Each frame has its content size and LZ4's own checksum, so that `lz4 -t` can
 * check a file. The checksum in the file's index covers the stored bytes.
 *
 * This file computes LZ4's checksum with the xxHash library. The copy in
 * Debian's LZ4 is over four times slower, and slower than the compression. */
#include "snapshot/block.h"

#include <stdlib.h>
#include <string.h>

#include <lz4frame.h>

#include "util/checksum32.h"

/* From "LZ4 Frame Format Description": the header has a magic number, flags,
 * the block size, the content size unless that is 0, and a checksum byte. */
enum { FLAGS_AT = 4, FLAG_CHECKSUM = 4, FLAG_SIZE = 8, CHECKSUM_BYTES = 4 };

struct snapshot_decoder {
    LZ4F_dctx *lz4;
    LZ4F_decompressOptions_t options;
    struct checksum32_stream *content; /* NULL: it is not checked here */
    uint32_t last_input;               /* its last four bytes */
    bool has_ended;                    /* the frame */
    bool has_ignored;                  /* some of the input */
};

static LZ4F_preferences_t preferences(size_t raw_size)
{
    LZ4F_preferences_t p;

    memset(&p, 0, sizeof p);
    p.frameInfo.blockSizeID = LZ4F_max256KB;
    p.frameInfo.blockMode = LZ4F_blockIndependent;
    p.frameInfo.contentSize = raw_size;
    return p;
}

size_t snapshot_block_bound(size_t raw_size)
{
    LZ4F_preferences_t p = preferences(raw_size);
    return LZ4F_compressFrameBound(raw_size, &p) + CHECKSUM_BYTES;
}

/* Change the header of a frame, so that a content checksum must follow. */
static void announce_checksum(uint8_t *header)
{
    uint8_t *descriptor = header + FLAGS_AT;
    size_t size = *descriptor & FLAG_SIZE ? 2 + sizeof(uint64_t) : 2;

    *descriptor |= FLAG_CHECKSUM;
    descriptor[size] = (uint8_t)(checksum32(descriptor, size) >> 8);
}

/* Append the checksum to `size` bytes of a frame. Returns their new size. */
static size_t append_checksum(uint8_t *data, size_t size, uint32_t value)
{
    struct byte_writer w = byte_writer(data + size, CHECKSUM_BYTES);

    byte_put_u32(&w, value);
    return size + CHECKSUM_BYTES;
}

int snapshot_block_compress(const uint8_t *raw, size_t raw_size,
                            struct snapshot_buffer *out)
{
    LZ4F_preferences_t p = preferences(raw_size);
    int rv;
    size_t n;

    snapshot_buffer_reset(out);
    rv = snapshot_buffer_reserve(out, snapshot_block_bound(raw_size));
    if (rv != 0) {
        return rv;
    }
    n = LZ4F_compressFrame(out->data, out->capacity - CHECKSUM_BYTES, raw,
                           raw_size, &p);
    if (LZ4F_isError(n)) {
        return ERR_NOMEM; /* the only cause, because out is large enough */
    }
    announce_checksum(out->data);
    out->size = append_checksum(out->data, n, checksum32(raw, raw_size));
    return 0;
}

/* LZ4 collects the parts into full blocks, so snapshot_block_bound holds. */
int snapshot_block_stream(const struct bytes *parts, size_t n,
                          snapshot_piece_cb put, void *ctx)
{
    LZ4F_preferences_t p = preferences(0);
    size_t capacity = LZ4F_compressBound(SNAPSHOT_PIECE_BYTES, &p), size;
    uint8_t *out = malloc(capacity + CHECKSUM_BYTES);
    struct checksum32_stream *content = checksum32_stream_new();
    LZ4F_cctx *lz4;
    int rv;

    if (out == NULL || content == NULL ||
        LZ4F_isError(LZ4F_createCompressionContext(&lz4, LZ4F_VERSION))) {
        checksum32_stream_free(content);
        free(out);
        return ERR_NOMEM;
    }
    for (size_t i = 0; i < n; i++) {
        p.frameInfo.contentSize += parts[i].size;
    }
    size = LZ4F_compressBegin(lz4, out, capacity, &p);
    rv = LZ4F_isError(size) ? ERR_NOMEM : 0;
    if (rv == 0) {
        announce_checksum(out);
        rv = put(ctx, out, size);
    }
    for (size_t i = 0; i < n; i++) {
        for (size_t at = 0; rv == 0 && at < parts[i].size;
             at += SNAPSHOT_PIECE_BYTES) {
            struct bytes piece = {parts[i].data + at,
                                  snapshot_piece_size(parts[i].size - at)};

            checksum32_stream_add(content, piece.data, piece.size);
            size = LZ4F_compressUpdate(lz4, out, capacity, piece.data,
                                       piece.size, NULL);
            rv = LZ4F_isError(size) ? ERR_NOMEM
                 : size > 0         ? put(ctx, out, size)
                                    : 0;
        }
    }
    if (rv == 0) {
        size = LZ4F_compressEnd(lz4, out, capacity, NULL);
        rv = LZ4F_isError(size)
                 ? ERR_NOMEM
                 : put(ctx, out,
                       append_checksum(out, size,
                                       checksum32_stream_get(content)));
    }
    LZ4F_freeCompressionContext(lz4);
    checksum32_stream_free(content);
    free(out);
    return rv;
}

int snapshot_decoder_new(struct snapshot_decoder **out)
{
    struct snapshot_decoder *d = calloc(1, sizeof *d);

    if (d == NULL) {
        return ERR_NOMEM;
    }
    if (LZ4F_isError(LZ4F_createDecompressionContext(&d->lz4, LZ4F_VERSION))) {
        free(d);
        return ERR_NOMEM;
    }
#ifdef HAVE_LZ4_SKIP_CHECKSUMS
    d->options.skipChecksums = 1;
    d->content = checksum32_stream_new();
    if (d->content == NULL) {
        snapshot_decoder_free(d);
        return ERR_NOMEM;
    }
#endif
    *out = d;
    return 0;
}

void snapshot_decoder_free(struct snapshot_decoder *d)
{
    if (d != NULL) {
        LZ4F_freeDecompressionContext(d->lz4);
        checksum32_stream_free(d->content);
        free(d);
    }
}

void snapshot_decoder_skip_content_checksums(struct snapshot_decoder *d)
{
    checksum32_stream_free(d->content);
    d->content = NULL;
}

void snapshot_decoder_begin(struct snapshot_decoder *d)
{
    LZ4F_resetDecompressionContext(d->lz4);
    d->has_ended = d->has_ignored = false;
    if (d->content != NULL) {
        checksum32_stream_clear(d->content);
    }
}

/* Note the input and the output of a step of LZ4. False: the frame has ended,
 * but not with the checksum of its content. */
static bool check_content(struct snapshot_decoder *d, struct bytes in,
                          struct bytes out)
{
    for (size_t i = in.size > CHECKSUM_BYTES ? in.size - CHECKSUM_BYTES : 0;
         i < in.size; i++) {
        d->last_input = d->last_input >> 8 | (uint32_t)in.data[i] << 24;
    }
    checksum32_stream_add(d->content, out.data, out.size);
    return !d->has_ended || d->last_input == checksum32_stream_get(d->content);
}

int snapshot_decoder_feed(struct snapshot_decoder *d, struct bytes piece,
                          struct byte_writer *raw)
{
    while (piece.size > 0 && !d->has_ended && !d->has_ignored) {
        size_t in = piece.size, out = (size_t)(raw->end - raw->at);
        size_t hint = LZ4F_decompress(d->lz4, raw->at, &out, piece.data, &in,
                                      &d->options);

        if (LZ4F_isError(hint)) {
            /* Only the static library of LZ4 must export its error codes. */
            return strcmp(LZ4F_getErrorName(hint), "ERROR_allocation_failed") ==
                           0
                       ? ERR_NOMEM
                       : ERR_CORRUPT;
        }
        d->has_ended = hint == 0;
        if (d->content != NULL &&
            !check_content(d, (struct bytes){piece.data, in},
                           (struct bytes){raw->at, out})) {
            return ERR_CORRUPT;
        }
        piece.data += in;
        piece.size -= in;
        raw->at += out;
        d->has_ignored = in == 0 && out == 0;
    }
    d->has_ignored |= piece.size > 0;
    return 0;
}

bool snapshot_decoder_is_done(const struct snapshot_decoder *d)
{
    return d->has_ended && !d->has_ignored;
}

int snapshot_block_decompress(struct snapshot_decoder *d, const uint8_t *stored,
                              size_t stored_size, uint8_t *raw, size_t raw_size)
{
    struct byte_writer w = byte_writer(raw, raw_size);
    int rv;

    snapshot_decoder_begin(d);
    rv = snapshot_decoder_feed(d, (struct bytes){stored, stored_size}, &w);
    return rv != 0 || (snapshot_decoder_is_done(d) && w.at == w.end)
               ? rv
               : ERR_CORRUPT;
}
