/* Reads the segment files of a log, also damaged ones. Never writes.
 *
 * The rules are those of recovery (raftlog/recover.h). A missing or invalid
 * frame is damage if there is evidence that it was durable; else it is a torn
 * tail, which recovery removes. After damage, the walk continues with the next
 * valid frame. */
#ifndef CLI_INSPECT_LOG_WALK_H
#define CLI_INSPECT_LOG_WALK_H

#include "cli/inspect/inspect.h"
#include "util/file.h"
#include "raftlog/record.h"
#include "raftlog/replay.h"
#include "raftlog/segment.h"

struct log_segment {
    char name[SEGMENT_NAME_MAX];
    char path[INSPECT_PATH_MAX];
    uint64_t id;
    uint64_t file_bytes;
    bool header_valid;
    struct segment_header header;
    uint64_t n_frames;
    uint64_t n_compressed; /* of these */
    /* Of the frames before and after compression, without padding. */
    uint64_t raw_bytes, stored_bytes;
    uint64_t n_entries;
    uint64_t first_index; /* of its entries, if there are any */
    uint64_t last_index;
    uint64_t end;             /* of the last valid frame */
    enum recover_case ending; /* class of the data after it */
};

struct log_walk {
    /* set by the caller */
    struct inspect_problems *problems;
    uint64_t watermark; /* last durable frame according to the hard state */
    /* Called for each segment, valid frame and entry; offset is that of the
     * frame or record in its file. All records of a compressed frame have the
     * offset of its body. May be NULL. */
    void (*on_frame)(void *ctx, const struct log_segment *s, uint64_t offset,
                     const struct frame_header *h);
    void (*on_entry)(void *ctx, const struct log_segment *s, uint64_t offset,
                     uint64_t index, const struct raftlog_entry *e);
    void (*on_segment)(void *ctx, const struct log_segment *s);
    void *ctx;

    /* results */
    struct log_segment *segments; /* by id */
    size_t n_segments;

    /* private */
    size_t capacity;
    struct log_index index;
    struct replay replay;
    bool chained; /* the next segment should continue replay */
};

/* The last durable frame according to the hard state of a data directory; 0 if
 * there is no hard state. */
uint64_t log_walk_watermark(const char *path);
/* Find the segments and read their headers. path is a segment file, a log
 * directory or a data directory. Errors: as file_open; ERR_NOMEM; ERR_NOTFOUND
 * if there are no segments. */
int log_walk_open(struct log_walk *w, const char *path);
/* Read all segments. Errors: ERR_IO, ERR_NOMEM. */
int log_walk_run(struct log_walk *w);
void log_walk_close(struct log_walk *w);

#endif
