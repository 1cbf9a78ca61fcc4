/* Frames that carry messages between nodes.
 *
 * Layout of a frame (integers little-endian):
 *   u32 size of the payload (1..WIRE_FRAME_MAX)
 *   u32 size of its first part, the head (0..size); the rest is the body
 *   u64 XXH3-64 of the head, seeded with the 8 bytes before it as one number,
 *       chained over the body if there is one
 *   payload
 * The size of the head is included so that a sender can compute the checksum
 * without copying a shared body next to it. Pure: no I/O.
 *
 * A reader collects a frame in one block, allocated at once. The kernel
 * provides the pages of a large one as its bytes arrive, so a false length
 * costs only addresses. */
#ifndef NODE_WIRE_TRANSPORT_FRAME_H
#define NODE_WIRE_TRANSPORT_FRAME_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/wire/wire.h"
#include "util/err.h"

/* Bytes of one message, which may carry the largest entry. */
enum { WIRE_FRAME_MAX = 1041 * 1024 * 1024 };

enum { FRAME_HEADER_SIZE = 16 };

/* Make the header of a frame. head and body are borrowed; body_size may be 0.
 */
void frame_header(uint8_t out[FRAME_HEADER_SIZE], const void *head,
                  uint32_t head_size, const void *body, uint32_t body_size);

struct frame_reader {
    uint8_t header[FRAME_HEADER_SIZE];
    uint32_t n_header; /* bytes of it that have arrived */
    uint32_t size;     /* of the payload */
    uint32_t head_size;
    uint64_t checksum;
    uint8_t *block;
    uint32_t have; /* bytes of the payload in block */
};

void frame_reader_init(struct frame_reader *r);
void frame_reader_close(struct frame_reader *r); /* drops a partial frame */

enum frame_status { FRAME_MORE = 0, FRAME_READY = 1 };

/* Read at most to the end of one frame; *used bytes were read. FRAME_READY:
 * *block (caller drops the reference) contains a payload of *block_size bytes.
 * After an error the stream is unusable. Errors: ERR_PROTOCOL a length is out
 * of range; ERR_CORRUPT the checksum does not match; ERR_NOMEM. */
int frame_reader_feed(struct frame_reader *r, const void *data, size_t size,
                      size_t *used, void **block, uint32_t *block_size,
                      struct err_info *info);

/* Where to put the next bytes of a large payload, to avoid a copy; report them
 * by frame_reader_feed_space, which otherwise works as frame_reader_feed. NULL:
 * use frame_reader_feed. */
uint8_t *frame_reader_space(struct frame_reader *r, size_t *size);
int frame_reader_feed_space(struct frame_reader *r, size_t n, void **block,
                            uint32_t *block_size, struct err_info *info);

#endif
