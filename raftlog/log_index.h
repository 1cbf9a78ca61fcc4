/* Terms of the log's entries, and their positions on disk.
 *
 * runs: ranges of entries of one term, sorted by index; each ends where the
 * next one begins. The first run includes `base`, the index before the first
 * entry, because Raft compares the term there too.
 *
 * frames: positions of the frames with entries, sorted by index and without
 * gaps from base + 1 on. */
#ifndef RAFTLOG_LOG_INDEX_H
#define RAFTLOG_LOG_INDEX_H

#include <stddef.h>
#include <stdint.h>

struct segment;

struct term_run {
    uint64_t first;
    uint64_t term;
};

struct frame_ref {
    uint64_t first; /* entry of the log in this frame */
    uint64_t last;  /* truncated entries may follow in the frame */
    struct segment *segment;
    uint64_t offset;
    uint32_t frame_bytes;
    uint32_t plain_bytes;  /* frame_bytes without compression */
    uint64_t saved_before; /* log_index.saved_bytes before this frame */
};

struct log_index {
    uint64_t base; /* index before the first entry */
    uint64_t last; /* last entry; base if empty */
    struct term_run *runs;
    size_t runs_head, n_runs, runs_capacity;
    struct frame_ref *frames;
    size_t frames_head, n_frames, frames_capacity;
    uint64_t saved_bytes; /* by compression, in all frames ever added */
};

/* Errors: ERR_NOMEM. */
int log_index_init(struct log_index *x, uint64_t base, uint64_t base_term);
void log_index_close(struct log_index *x);
/* Delete all entries. */
void log_index_reset(struct log_index *x, uint64_t base, uint64_t base_term);
/* Reserve space for more runs and frames. Errors: ERR_NOMEM. */
int log_index_reserve(struct log_index *x, size_t n_runs, size_t n_frames);
/* Add an entry of this term. A run was reserved. */
void log_index_push(struct log_index *x, uint64_t term);
/* Add a frame with entries that were added before, and set its saved_before. A
 * frame was reserved. */
void log_index_push_frame(struct log_index *x, const struct frame_ref *frame);
/* Delete the entries from `from` (> base) on. */
void log_index_truncate(struct log_index *x, uint64_t from);
/* Delete the entries through `through` (<= last). */
void log_index_trim(struct log_index *x, uint64_t through);
/* Term of an index in base..last, else 0. */
uint64_t log_index_term(const struct log_index *x, uint64_t index);
/* The frame with an entry, borrowed until the index changes; NULL: none. The
 * next frames follow it in memory. */
const struct frame_ref *log_index_frame(const struct log_index *x,
                                        uint64_t index);
/* One past the last frame reference. */
const struct frame_ref *log_index_frames_end(const struct log_index *x);

#endif
