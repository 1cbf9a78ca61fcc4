#include "persist/stream_header.h"

#include <string.h>

#include "util/byte.h"
#include "util/err.h"

static const uint8_t stream_header_magic[8] = {'C', 'K', 'V', 'S',
                                               'T', 'R', 'M', '1'};

void stream_header_encode(const struct stream_header *h,
                          uint8_t out[STREAM_HEADER_SIZE])
{
    struct byte_writer w = byte_writer(out, STREAM_HEADER_SIZE);

    byte_put(&w, stream_header_magic, sizeof stream_header_magic);
    byte_put_u8(&w, h->kind);
    byte_put_u64(&w, h->from);
    byte_put_u64(&w, h->to);
    byte_put(&w, h->base, sizeof h->base);
}

int stream_header_decode(const void *data, size_t size,
                         struct stream_header *out)
{
    struct byte_reader r = byte_reader(data, size);
    const uint8_t *magic = byte_get(&r, sizeof stream_header_magic);
    const uint8_t *base;
    struct stream_header h;

    if (magic == NULL ||
        memcmp(magic, stream_header_magic, sizeof stream_header_magic) != 0) {
        return ERR_CORRUPT;
    }
    h.kind = byte_get_u8(&r);
    h.from = byte_get_u64(&r);
    h.to = byte_get_u64(&r);
    base = byte_get(&r, sizeof h.base);
    if (r.failed || byte_left(&r) != 0 || h.kind < STREAM_HEADER_BASE ||
        h.kind > STREAM_HEADER_INCREMENT) {
        return ERR_CORRUPT;
    }
    memcpy(h.base, base, sizeof h.base);
    *out = h;
    return 0;
}
