/* Segment files: names and state changes.
 *
 *   (nothing) --segment_fill--> pool/<id>.free --segment_activate-->
 *   log/<first index>-<id>.seg --segment_recycle--> pool/<id>.free or
 *   deleted
 *
 * Every block of a file in the pool has been written and synced, so direct
 * writes to it do not allocate blocks. Functions that use the disk block.
 * Thread: any. */
#ifndef RAFTLOG_SEGMENT_H
#define RAFTLOG_SEGMENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/err.h"
#include "util/file.h"
#include "raftlog/record.h"

enum { SEGMENT_NAME_MAX = 64 };

/* A segment of the log. Thread: the loop, except that a read job uses `file`
 * while it holds a reference. */
struct segment {
    struct segment *next; /* the segment after it, by id */
    uint64_t id;
    uint64_t first_index;    /* as in its name */
    uint64_t first_sequence; /* as in its header */
    uint64_t bytes;          /* size of the file */
    uint64_t end;            /* offset after the last frame */
    /* Highest entry that recovery can still read from this file. */
    uint64_t max_index;
    /* When it became active, in io.now_ms. Negative if that was before the
     * clock started. */
    int64_t begun_ms;
    bool may_compress; /* as in its header */
    /* A frame that compresses well had to be written plain. */
    bool prevents_compression;
    bool is_damaged; /* damage.h */
    struct file *file;
    unsigned refs; /* one of the list, one of each read */
    char name[SEGMENT_NAME_MAX];
};

/* Apply the truncation or reset of a durable frame in segment `to` to max_index
 * of the segments from `oldest` to it. */
void segment_cut(struct segment *oldest, struct segment *to,
                 const struct frame_header *h);

/* "<first index>-<id>.seg" with at least 20 and 10 digits; "<id>.free". */
void segment_name(char out[SEGMENT_NAME_MAX], uint64_t first_index,
                  uint64_t id);
bool segment_name_parse(const char *name, uint64_t *first_index, uint64_t *id);
void segment_pool_name(char out[SEGMENT_NAME_MAX], uint64_t id);
bool segment_pool_name_parse(const char *name, uint64_t *id);

/* Create pool_dir/<id>.free, which reads as zeroes, and sync it. The zeroes are
 * written in parts of part_bytes, so that durable writes need no metadata; 0:
 * only reserve the space. Both sizes are aligned for direct I/O. *cancelled is
 * atomic; NULL is allowed. Errors: ERR_STOPPED it became true; ERR_NOSPACE,
 * ERR_NOMEM and ERR_AGAIN (too many open files) leave no file and may be
 * retried; ERR_IO, also for any failed sync; ERR_ACCESS. */
int segment_fill(const char *pool_dir, uint64_t id, uint64_t bytes,
                 uint64_t part_bytes, const bool *cancelled,
                 struct err_info *info);

/* Turn pool_dir/<pool_id>.free into an empty segment with this header. The
 * header becomes durable before the name in log_dir, and the name before this
 * returns. The caller closes *file, which is open for direct writes. Errors: as
 * above; ERR_NOTFOUND the file is missing, or was cut and is now deleted. */
int segment_activate(const char *log_dir, const char *pool_dir,
                     uint64_t pool_id, const struct segment_header *header,
                     struct file **file, struct err_info *info);

/* Move log_dir/name to the pool if *keep, else delete it. If the pool's
 * directory has no space for the name or is missing, delete it and clear *keep.
 * A missing file counts as deleted. The change is durable when this returns, so
 * that a crash leaves no gap between segments. Errors: ERR_IO. */
int segment_recycle(const char *log_dir, const char *pool_dir, const char *name,
                    uint64_t id, bool *keep, struct err_info *info);

#endif
