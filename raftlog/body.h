/* The body of a frame: its records, plain or as one LZ4 block.
 *
 * Checksums cover the stored bytes. So a body is compressed before frame_seal,
 * and opened after frame_body_valid. Thread: any. */
#ifndef RAFTLOG_BODY_H
#define RAFTLOG_BODY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "raftlog/record.h"

/* Compress the plain body at frame + FRAME_HEADER_SIZE if that saves a disk
 * block, and update h. lz4 is the compressed body if the caller has it, or else
 * empty. scratch has space for h->frame_bytes. */
void body_compress(struct frame_header *h, uint8_t *frame, size_t block_bytes,
                   struct bytes lz4, uint8_t *scratch);

/* Memory for one decompressed body at a time. Initialize with zeroes. */
struct body_buffer {
    uint8_t *data;
    size_t capacity;
};
void body_buffer_close(struct body_buffer *buffer);

/* An iterator over records. A copy continues independently. */
struct body {
    struct byte_reader records;
    uint32_t n_left;
};

/* Start before the first record. *out borrows frame and buffer. Errors:
 * ERR_CORRUPT the body does not decompress to h->raw_bytes, or that exceeds
 * FRAME_RAW_BYTES_MAX; ERR_NOMEM. */
int body_open(const struct frame_header *h, const uint8_t *frame,
              struct body_buffer *buffer, struct body *out);
/* Read the next record, as record_decode. False after the last one, or at a
 * damaged one; then n_left is not 0. */
bool body_next(struct body *body, struct raftlog_entry *out);

#endif
