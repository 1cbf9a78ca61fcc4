#include "node/wire/transport_frame.h"

#include <string.h>

#include "util/block.h"
#include "util/byte.h"
#include "util/checksum.h"

/* Remaining payload from which a direct read into the block is worthwhile. */
enum { FRAME_DIRECT_MIN = 16 * 1024 };

static uint64_t frame_checksum(uint32_t head_size, const void *head,
                               uint32_t body_size, const void *body)
{
    uint64_t seed = ((uint64_t)head_size << 32) | (head_size + body_size);
    uint64_t sum = checksum(head, head_size, seed);

    return body_size > 0 ? checksum(body, body_size, sum) : sum;
}

void frame_header(uint8_t out[FRAME_HEADER_SIZE], const void *head,
                  uint32_t head_size, const void *body, uint32_t body_size)
{
    struct byte_writer w = byte_writer(out, FRAME_HEADER_SIZE);

    byte_put_u32(&w, head_size + body_size);
    byte_put_u32(&w, head_size);
    byte_put_u64(&w, frame_checksum(head_size, head, body_size, body));
}

void frame_reader_init(struct frame_reader *r)
{
    memset(r, 0, sizeof *r);
}

void frame_reader_close(struct frame_reader *r)
{
    block_unref(r->block);
    memset(r, 0, sizeof *r);
}

/* The header is complete: check the lengths and allocate the payload. */
static int begin(struct frame_reader *r, struct err_info *info)
{
    struct byte_reader b = byte_reader(r->header, sizeof r->header);

    r->size = byte_get_u32(&b);
    r->head_size = byte_get_u32(&b);
    r->checksum = byte_get_u64(&b);
    if (r->size == 0 || r->size > WIRE_FRAME_MAX || r->head_size > r->size) {
        return err_set(info, ERR_PROTOCOL,
                       "frame of %u bytes with a head of %u (limit %u)",
                       r->size, r->head_size, (unsigned)WIRE_FRAME_MAX);
    }
    r->have = 0;
    r->block = block_new(r->size);
    if (r->block == NULL) {
        return err_set(info, ERR_NOMEM, "no memory for a frame of %u bytes",
                       r->size);
    }
    return 0;
}

static int finish(struct frame_reader *r, void **block, uint32_t *block_size,
                  struct err_info *info)
{
    uint64_t sum =
        frame_checksum(r->head_size, r->block, r->size - r->head_size,
                       r->block + r->head_size);

    if (sum != r->checksum) {
        return err_set(info, ERR_CORRUPT,
                       "checksum of a frame of %u bytes does not match",
                       r->size);
    }
    *block = r->block;
    *block_size = r->size;
    r->block = NULL;
    r->n_header = 0;
    return FRAME_READY;
}

static size_t smaller(size_t a, size_t b)
{
    return a < b ? a : b;
}

int frame_reader_feed(struct frame_reader *r, const void *data, size_t size,
                      size_t *used, void **block, uint32_t *block_size,
                      struct err_info *info)
{
    const uint8_t *at = data;
    const uint8_t *end = at + size;
    size_t n;
    int rc;

    *used = 0;
    if (r->n_header < FRAME_HEADER_SIZE) {
        n = smaller(size, FRAME_HEADER_SIZE - r->n_header);
        if (n > 0) {
            memcpy(r->header + r->n_header, at, n);
        }
        r->n_header += (uint32_t)n;
        at += n;
        *used = n;
        if (r->n_header < FRAME_HEADER_SIZE) {
            return FRAME_MORE;
        }
        rc = begin(r, info);
        if (rc != 0) {
            return rc;
        }
    }
    n = smaller((size_t)(end - at), r->size - r->have);
    if (n > 0) {
        memcpy(r->block + r->have, at, n);
    }
    r->have += (uint32_t)n;
    *used += n;
    return r->have == r->size ? finish(r, block, block_size, info) : FRAME_MORE;
}

uint8_t *frame_reader_space(struct frame_reader *r, size_t *size)
{
    if (r->block == NULL || r->size - r->have < FRAME_DIRECT_MIN) {
        return NULL;
    }
    *size = r->size - r->have;
    return r->block + r->have;
}

int frame_reader_feed_space(struct frame_reader *r, size_t n, void **block,
                            uint32_t *block_size, struct err_info *info)
{
    r->have += (uint32_t)n;
    return r->have == r->size ? finish(r, block, block_size, info) : FRAME_MORE;
}
