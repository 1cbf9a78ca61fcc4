/* Fuzzes compressed frame bodies. The input is the raw size (4 bytes), the
 * number of entries (4 bytes) and an LZ4 block. It must be refused, or yield
 * records inside the raw size. As a plain body, it must survive compression. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "raftlog/body.h"
#include "tests/fuzz/fuzz.h"

enum { BLOCK = 64 }; /* so that short inputs can save one */

static void decode(const uint8_t *data, size_t size)
{
    struct byte_reader r = byte_reader(data, size);
    struct frame_header h = {.flags = FRAME_COMPRESSED};
    struct body_buffer buffer = {0};
    struct raftlog_entry e;
    struct body body;
    uint8_t *frame;

    h.raw_bytes = byte_get_u32(&r);
    h.n_entries = byte_get_u32(&r);
    if (r.failed) {
        return;
    }
    h.body_bytes = (uint32_t)byte_left(&r);
    frame = malloc(FRAME_HEADER_SIZE + h.body_bytes);
    assert(frame != NULL);
    memcpy(frame + FRAME_HEADER_SIZE, r.at, h.body_bytes);
    if (body_open(&h, frame, &buffer, &body) == 0) {
        while (body_next(&body, &e)) {
            assert(e.size == 0 || (const uint8_t *)e.data + e.size <=
                                      buffer.data + h.raw_bytes);
        }
    }
    assert(buffer.capacity <= FRAME_RAW_BYTES_MAX);
    body_buffer_close(&buffer);
    free(frame);
}

static void encode(const uint8_t *data, uint32_t size)
{
    uint32_t plain = (uint32_t)frame_size(size, BLOCK);
    struct frame_header h = {
        .body_bytes = size, .raw_bytes = size, .frame_bytes = plain};
    struct body_buffer buffer = {0};
    struct body body;
    uint8_t *frame = malloc(2 * (size_t)plain);

    assert(frame != NULL);
    memcpy(frame + FRAME_HEADER_SIZE, data, size);
    body_compress(&h, frame, BLOCK, (struct bytes){0}, frame + plain);
    assert((h.frame_bytes < plain) == (h.flags == FRAME_COMPRESSED));
    assert(body_open(&h, frame, &buffer, &body) == 0);
    assert(byte_left(&body.records) == size);
    assert(memcmp(body.records.at, data, size) == 0);
    body_buffer_close(&buffer);
    free(frame);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 0 && size <= FRAME_RAW_BYTES_MAX) {
        decode(data, size);
        encode(data, (uint32_t)size);
    }
    return 0;
}
