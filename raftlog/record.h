/* Encoding of segment files: the segment header, frames and records.
 *
 * A segment file is a header block followed by frames. A frame is one write and
 * a whole number of blocks, so no write changes a block of an earlier one.
 *
 * The checksum of a frame header covers the checksums of the body and of the
 * previous frame (the chain). It is salted with cluster id, segment id and
 * sequence, so that old frames of a recycled file are not valid.
 *
 * Byte layout: README.md, section "Layout". */
#ifndef RAFTLOG_RECORD_H
#define RAFTLOG_RECORD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/byte.h"
#include "raftlog/raftlog.h"

enum {
    RECORD_VERSION_PLAIN = 2,
    RECORD_VERSION = 3,      /* frames may be compressed */
    RECORD_BLOCK_MIN = 4096, /* frames are padded to at least this */
    SEGMENT_HEADER_SIZE = 128,
    FRAME_HEADER_SIZE = 112,
    FRAME_BYTES_MAX = 0x7ffff000,
    /* Of a compressed body: the most that this release reads, and the most that
     * every release reads. */
    FRAME_RAW_BYTES_MAX = 512 * 1024 * 1024,
    FRAME_RAW_BYTES_PORTABLE = 2 * 1024 * 1024
};

/* The first block of a segment file. */
struct segment_header {
    uint8_t cluster_id[RAFTLOG_CLUSTER_ID_SIZE];
    uint64_t node_id;
    uint64_t segment_id;
    uint64_t previous_id;       /* segment before this one; 0: none */
    uint64_t first_index;       /* expected in the first frame */
    uint64_t previous_term;     /* term of entry first_index - 1 */
    uint64_t first_sequence;    /* of the first frame */
    uint64_t previous_checksum; /* of the last frame before it */
    uint64_t file_bytes;
    /* Wall clock in milliseconds when it became active, and the segment before
     * it was sealed. 0: unknown. */
    uint64_t begun_ms;
    uint32_t block_bytes; /* alignment of the frames in this file */
    bool may_compress;    /* RECORD_VERSION, else RECORD_VERSION_PLAIN */
};

enum frame_flag {
    FRAME_TRUNCATE = 1,   /* first delete the entries from first_index on */
    FRAME_RESET = 2,      /* first delete all entries */
    FRAME_CLEAN = 4,      /* clean close; body: the boot id */
    FRAME_COMPRESSED = 8, /* body.h */
    FRAME_FLAGS_ALL = 15
};

struct frame_header {
    uint16_t flags;
    uint64_t segment_id;
    uint64_t sequence;          /* counts the frames of the log */
    uint64_t durable_sequence;  /* watermark: last frame durable before this */
    uint64_t durable_index;     /* last entry durable before this */
    uint64_t oldest_segment_id; /* earlier segments are released */
    uint64_t hard_sequence;     /* of the hard state durable before this */
    uint64_t previous_checksum;
    uint64_t first_index;   /* of the first record; last + 1 if there is none */
    uint64_t previous_term; /* term of entry first_index - 1 */
    uint32_t n_entries;
    uint32_t body_bytes;  /* as stored, without padding */
    uint32_t frame_bytes; /* header, body and padding */
    uint32_t raw_bytes;   /* of the body before compression */
    uint64_t body_checksum;
    uint64_t checksum; /* of the header: the chain value of this frame */
};

/* block has size bytes, at least SEGMENT_HEADER_SIZE; the rest is zeroed. */
void segment_header_encode(const struct segment_header *h, void *block,
                           size_t size);
/* Errors: ERR_CORRUPT, ERR_VERSION. */
int segment_header_decode(const void *data, size_t size,
                          struct segment_header *out);

/* Seed of a frame's header checksum. */
uint64_t frame_salt(const uint8_t cluster_id[RAFTLOG_CLUSTER_ID_SIZE],
                    uint64_t segment_id, uint64_t sequence);

/* Complete a frame whose body is at frame + FRAME_HEADER_SIZE: zero the
 * padding, compute both checksums, also in h, and write the header. */
void frame_seal(struct frame_header *h,
                const uint8_t cluster_id[RAFTLOG_CLUSTER_ID_SIZE], void *frame);
/* Errors: ERR_CORRUPT. */
int frame_header_decode(const void *data, size_t size,
                        const uint8_t cluster_id[RAFTLOG_CLUSTER_ID_SIZE],
                        struct frame_header *out);
/* Check the checksum of a frame's body. */
bool frame_body_valid(const struct frame_header *h, const void *frame);

/* Encoded size of an entry, and of a frame with a body. */
size_t record_size(const struct raftlog_entry *entry);
size_t frame_size(size_t body_bytes, size_t block_bytes);
void record_encode(struct byte_writer *w, const struct raftlog_entry *entry);
/* Read the next record; out->data is borrowed from the body and out->block is
 * NULL. Errors: ERR_CORRUPT. */
int record_decode(struct byte_reader *r, struct raftlog_entry *out);

#endif
