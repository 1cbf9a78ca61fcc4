/* Compresses and reads the body of a frame; see body.h. */
#include "raftlog/body.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "util/lz4_block.h"

void body_compress(struct frame_header *h, uint8_t *frame, size_t block_bytes,
                   struct bytes lz4, uint8_t *scratch)
{
    uint8_t *body = frame + FRAME_HEADER_SIZE;
    size_t in_last_block;

    assert(h->frame_bytes > block_bytes && h->raw_bytes == h->body_bytes &&
           h->raw_bytes <= FRAME_RAW_BYTES_MAX);
    in_last_block =
        FRAME_HEADER_SIZE + h->raw_bytes - (h->frame_bytes - block_bytes);
    if (lz4.size == 0) {
        lz4.data = scratch;
        lz4.size =
            lz4_block_compress(body, h->raw_bytes, in_last_block, scratch);
    }
    if (lz4.size == 0 || lz4.size + in_last_block > h->raw_bytes) {
        return;
    }
    memcpy(body, lz4.data, lz4.size);
    h->flags |= FRAME_COMPRESSED;
    h->body_bytes = (uint32_t)lz4.size;
    h->frame_bytes = (uint32_t)frame_size(lz4.size, block_bytes);
}

void body_buffer_close(struct body_buffer *buffer)
{
    free(buffer->data);
    *buffer = (struct body_buffer){NULL, 0};
}

static int decompress(const struct frame_header *h, const uint8_t *stored,
                      struct body_buffer *buffer)
{
    if (lz4_block_check(h->body_bytes, h->raw_bytes, FRAME_RAW_BYTES_MAX) !=
        0) {
        return ERR_CORRUPT;
    }
    if (h->raw_bytes > buffer->capacity) {
        body_buffer_close(buffer);
        buffer->data = malloc(h->raw_bytes);
        if (buffer->data == NULL) {
            return ERR_NOMEM;
        }
        buffer->capacity = h->raw_bytes;
    }
    return lz4_block_decode(stored, h->body_bytes, buffer->data, h->raw_bytes);
}

int body_open(const struct frame_header *h, const uint8_t *frame,
              struct body_buffer *buffer, struct body *out)
{
    const uint8_t *records = frame + FRAME_HEADER_SIZE;

    if (h->flags & FRAME_COMPRESSED) {
        int rv = decompress(h, records, buffer);

        if (rv != 0) {
            return rv;
        }
        records = buffer->data;
    }
    out->records = byte_reader(records, h->raw_bytes);
    out->n_left = h->n_entries;
    return 0;
}

bool body_next(struct body *body, struct raftlog_entry *out)
{
    if (body->n_left == 0 || record_decode(&body->records, out) != 0) {
        return false;
    }
    body->n_left--;
    return true;
}
