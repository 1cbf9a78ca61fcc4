/* Reads the frames of segment files in order and decides where the log ends.
 *
 * Recovery and `concordctl inspect log` both use it, so they agree. Each byte
 * is read once; memory holds 1 MiB or one frame, whichever is larger, and one
 * decompressed body.
 *
 *   replay_begin       before the oldest segment
 *   replay_open        for each segment:
 *     replay_next        until the frame does not continue the log
 *     replay_classify    which row of recover.h the end of the segment is
 *     replay_skip        inspection only: continue after damage
 *   replay_close
 *   replay_free
 *
 * Nothing on disk is changed. Thread: one. */
#ifndef RAFTLOG_REPLAY_H
#define RAFTLOG_REPLAY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/file.h"
#include "raftlog/body.h"
#include "raftlog/log_index.h"
#include "raftlog/record.h"
#include "raftlog/recover.h"

/* A frame, or the data where the next one should be. */
struct replay_frame {
    uint64_t offset;
    bool header_valid; /* it has a frame header of this segment */
    bool body_valid;   /* and a body with the right checksum */
    bool undecodable;  /* but that body cannot be decompressed */
    bool continues;    /* it is valid and continues the log */
    struct frame_header header;
    struct body body; /* if it continues; borrowed until the next call */
};

struct replay {
    struct log_index *index; /* borrowed: terms of the entries, no frames */
    uint64_t watermark;      /* last frame known to have been durable */
    bool skips_bad_blocks;   /* a block that gives ERR_IO reads as zeroes */

    /* Result of the frames so far. */
    uint64_t sequence;         /* of the next frame */
    uint64_t chain;            /* checksum of the last one */
    uint64_t control_sequence; /* last with entries, truncation or reset */
    uint64_t recorded;         /* watermark in the last one */
    uint64_t oldest;           /* highest oldest_segment_id */
    uint64_t hard_sequence;    /* highest hard state that was durable */
    uint64_t n_frames;
    uint16_t last_flags;

    /* Private. */
    bool begun;   /* a frame has set the first index */
    bool skipped; /* to the frame at offset, which is not applied yet */
    struct file *file;
    struct segment_header header;
    uint64_t offset; /* of the next frame */
    uint64_t limit;  /* end of the segment */
    uint8_t *window; /* the part of the file in memory */
    size_t window_capacity;
    size_t window_bytes;
    uint64_t window_offset;
    struct body_buffer buffer;
};

/* Start with the segment that has this header. */
void replay_begin(struct replay *r, const struct segment_header *h);
/* flags as for file_open. Errors: those of file_open and file_size. */
int replay_open(struct replay *r, const char *path, unsigned flags,
                const struct segment_header *h);
void replay_close(struct replay *r);
void replay_free(struct replay *r);
/* Check the next frame. If it continues the log, apply it to the index and
 * advance. Errors: ERR_IO, ERR_NOMEM. */
int replay_next(struct replay *r, struct replay_frame *f);

struct replay_end {
    enum recover_case kind;
    uint64_t offset; /* after the last frame */
    uint64_t bytes;  /* of frames that are cut off there */
};
/* Classify f, which does not continue the log. next: the header of the segment
 * after this one; NULL for the last. Errors: ERR_IO, ERR_NOMEM. */
int replay_classify(struct replay *r, const struct replay_frame *f,
                    const struct segment_header *next, struct replay_end *end);
/* Continue with the next valid frame header of this segment. *found is false if
 * there is none. Errors: ERR_IO, ERR_NOMEM. */
int replay_skip(struct replay *r, const struct replay_frame *f, bool *found);

/* Read size bytes at offset; *out is borrowed until the next call. Errors:
 * ERR_IO, also at the end of the file; ERR_NOMEM. */
int replay_read(struct replay *r, uint64_t offset, size_t size,
                const uint8_t **out);

#endif
