#include "raftlog/replay.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "util/err.h"

enum { WINDOW_BYTES = 1024 * 1024 };

void replay_begin(struct replay *r, const struct segment_header *h)
{
    log_index_reset(r->index, h->first_index - 1, h->previous_term);
    r->sequence = h->first_sequence;
    r->chain = h->previous_checksum;
    r->begun = false;
    r->skipped = false;
}

int replay_open(struct replay *r, const char *path, unsigned flags,
                const struct segment_header *h)
{
    uint64_t size = 0;
    int rv = file_open(path, flags, &r->file);

    rv = rv == 0 ? file_size(r->file, &size) : rv;
    r->header = *h;
    r->offset = h->block_bytes;
    r->limit = size < h->file_bytes ? size : h->file_bytes;
    r->window_bytes = 0;
    return rv;
}

void replay_close(struct replay *r)
{
    if (r->file != NULL) {
        file_close(r->file);
        r->file = NULL;
    }
}

void replay_free(struct replay *r)
{
    replay_close(r);
    free(r->window);
    r->window = NULL;
    body_buffer_close(&r->buffer);
}

/* ---- reading --------------------------------------------------------------*/

/* Move the bytes from offset on to the front of the window, whose capacity
 * becomes at least `capacity`. */
static int move_window(struct replay *r, uint64_t offset, size_t capacity)
{
    uint64_t end = r->window_offset + r->window_bytes;
    size_t keep =
        offset >= r->window_offset && offset < end ? (size_t)(end - offset) : 0;
    uint8_t *to = r->window;

    if (capacity > r->window_capacity) {
        to = malloc(capacity);
        if (to == NULL) {
            return ERR_NOMEM;
        }
    }
    if (keep > 0) {
        memmove(to, r->window + (r->window_bytes - keep), keep);
    }
    if (to != r->window) {
        free(r->window);
        r->window = to;
        r->window_capacity = capacity;
    }
    r->window_offset = offset;
    r->window_bytes = keep;
    return 0;
}

/* As file_read_at, for the open segment. */
static int read_part(const struct replay *r, uint8_t *to, size_t size,
                     uint64_t offset, size_t *n_read)
{
    int rv = file_read_at(r->file, to, size, offset, n_read);

    if (rv != ERR_IO || !r->skips_bad_blocks) {
        return rv;
    }
    for (*n_read = 0; *n_read < size && offset + *n_read < r->limit;) {
        size_t left = size - *n_read, n;
        size_t want = left < RECORD_BLOCK_MIN ? left : RECORD_BLOCK_MIN;

        if (file_read_at(r->file, to + *n_read, want, offset + *n_read, &n) !=
                0 ||
            n < want) {
            memset(to + *n_read, 0, want);
        }
        *n_read += want;
    }
    return 0;
}

int replay_read(struct replay *r, uint64_t offset, size_t size,
                const uint8_t **out)
{
    if (offset < r->window_offset ||
        offset + size > r->window_offset + r->window_bytes) {
        size_t want = size > WINDOW_BYTES ? size : WINDOW_BYTES;
        size_t n = 0;
        int rv = move_window(r, offset, want);

        if (rv == 0) {
            rv =
                read_part(r, r->window + r->window_bytes,
                          want - r->window_bytes, offset + r->window_bytes, &n);
        }
        if (rv != 0) {
            return rv;
        }
        r->window_bytes += n;
        if (r->window_bytes < size) {
            errno = EIO;
            return ERR_IO;
        }
    }
    *out = r->window + (offset - r->window_offset);
    return 0;
}

/* ---- frames ---------------------------------------------------------------*/

static bool decode_header(const struct replay *r, const uint8_t *at,
                          struct frame_header *h)
{
    return frame_header_decode(at, r->header.block_bytes, r->header.cluster_id,
                               h) == 0 &&
           h->segment_id == r->header.segment_id;
}

static bool follows(const struct replay *r, const struct frame_header *h)
{
    const struct log_index *x = r->index;
    uint64_t before = h->first_index - 1;

    if (h->sequence != r->sequence || h->previous_checksum != r->chain) {
        return false;
    }
    if ((h->flags & FRAME_RESET) || !r->begun) {
        return true;
    }
    if (h->first_index > x->last + 1 ||
        (h->first_index <= x->last && (h->flags & FRAME_TRUNCATE) == 0)) {
        return false;
    }
    return before < x->base || log_index_term(x, before) == h->previous_term;
}

/* Add the entries of a frame to the index. Errors: ERR_CORRUPT a record is
 * damaged; the index contains those before it. */
static int apply(struct replay *r, const struct frame_header *h,
                 struct body body)
{
    struct log_index *x = r->index;
    struct raftlog_entry e;

    /* The first index in the segment header is not used: a truncation after the
     * rotation can have changed it. */
    if (!r->begun || (h->flags & FRAME_RESET) ||
        ((h->flags & FRAME_TRUNCATE) && h->first_index <= x->base)) {
        log_index_reset(x, h->first_index - 1, h->previous_term);
    } else if (h->first_index <= x->last) {
        log_index_truncate(x, h->first_index);
    }
    while (body_next(&body, &e)) {
        int rv = log_index_reserve(x, 1, 1);

        if (rv != 0) {
            return rv;
        }
        log_index_push(x, e.term);
    }
    return body.n_left == 0 ? 0 : ERR_CORRUPT;
}

static uint64_t higher(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static void advance(struct replay *r, const struct frame_header *h)
{
    if (h->n_entries > 0 || (h->flags & (FRAME_RESET | FRAME_TRUNCATE))) {
        r->control_sequence = h->sequence;
    }
    r->sequence = h->sequence + 1;
    r->chain = h->checksum;
    r->recorded = h->durable_sequence;
    r->watermark = higher(r->watermark, h->durable_sequence);
    r->oldest = higher(r->oldest, h->oldest_segment_id);
    r->hard_sequence = higher(r->hard_sequence, h->hard_sequence);
    r->last_flags = h->flags;
    r->n_frames++;
    r->begun = true;
    r->skipped = false;
    r->offset += h->frame_bytes;
}

int replay_next(struct replay *r, struct replay_frame *f)
{
    struct frame_header *h = &f->header;
    uint32_t block = r->header.block_bytes;
    const uint8_t *at;
    int rv;

    memset(f, 0, sizeof *f);
    f->offset = r->offset;
    if (r->offset + block > r->limit) {
        return 0;
    }
    rv = replay_read(r, r->offset, block, &at);
    f->header_valid = rv == 0 && decode_header(r, at, h) &&
                      h->frame_bytes <= r->limit - r->offset &&
                      h->frame_bytes % block == 0;
    if (!f->header_valid) {
        return rv;
    }
    rv = replay_read(r, r->offset, h->frame_bytes, &at);
    f->body_valid = rv == 0 && frame_body_valid(h, at);
    if (!f->body_valid || !follows(r, h)) {
        return rv;
    }
    rv = (h->flags & FRAME_COMPRESSED) && !r->header.may_compress
             ? ERR_CORRUPT
             : body_open(h, at, &r->buffer, &f->body);
    f->undecodable = rv == ERR_CORRUPT;
    rv = rv == 0 ? apply(r, h, f->body) : rv;
    if (rv == 0) {
        f->continues = true;
        advance(r, h);
    }
    return rv == ERR_CORRUPT ? 0 : rv;
}

/* ---- the end of a segment -------------------------------------------------*/

/* Find newer frames after the position of the next one. A watermark that
 * includes the missing frame proves that it was durable; under the sync policy
 * `always` each newer frame has one. */
static int find_newer(struct replay *r, struct recover_tail *t, uint64_t *end)
{
    uint32_t block = r->header.block_bytes;

    for (uint64_t offset = r->offset + block;
         offset + block <= r->limit && !t->evidence; offset += block) {
        struct frame_header h;
        const uint8_t *at;
        int rv = replay_read(r, offset, block, &at);

        if (rv != 0) {
            return rv;
        }
        if (decode_header(r, at, &h) && h.sequence > r->sequence) {
            t->later = true;
            t->evidence = h.durable_sequence >= r->sequence;
            *end = offset + h.frame_bytes;
        }
    }
    return 0;
}

int replay_classify(struct replay *r, const struct replay_frame *f,
                    const struct segment_header *next, struct replay_end *end)
{
    struct recover_tail t = {.header_valid = f->header_valid,
                             .body_valid = f->body_valid,
                             .undecodable = f->undecodable,
                             .last_segment = next == NULL,
                             .evidence = r->watermark >= r->sequence};
    uint64_t tail_end = r->offset + f->header.frame_bytes;
    int rv = 0;

    if (next == NULL) {
        rv = find_newer(r, &t, &tail_end);
    } else {
        t.next_continues = next->first_sequence == r->sequence &&
                           next->previous_checksum == r->chain;
    }
    end->kind = recover_classify_tail(&t);
    end->offset = r->offset;
    end->bytes = (tail_end < r->limit ? tail_end : r->limit) - r->offset;
    return rv;
}

int replay_skip(struct replay *r, const struct replay_frame *f, bool *found)
{
    uint32_t block = r->header.block_bytes;

    /* Start again with a valid frame that does not continue the log. If a skip
     * already did, its records are damaged. */
    if (!f->body_valid || r->skipped) {
        r->offset += block;
    }
    for (*found = false; r->offset + block <= r->limit; r->offset += block) {
        struct frame_header h;
        const uint8_t *at;
        int rv = replay_read(r, r->offset, block, &at);

        if (rv != 0) {
            return rv;
        }
        if (decode_header(r, at, &h)) {
            log_index_reset(r->index, h.first_index - 1, h.previous_term);
            r->sequence = h.sequence;
            r->chain = h.previous_checksum;
            r->begun = false;
            r->skipped = true;
            *found = true;
            return 0;
        }
    }
    return 0;
}
