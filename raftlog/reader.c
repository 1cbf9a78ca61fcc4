/* raftlog_read.
 *
 * A read takes complete frames of up to bytes_max, at least one, with one
 * system call for each segment. So consecutive reads access each frame once,
 * unless one frame has more than bytes_max. A compressed frame counts with its
 * plain size, so only a read of a single frame can end inside a frame.
 *
 * A job has references to the segments, which keep the files open, and a copy
 * of the frames' positions. It reads only written frames; newer entries are in
 * the cache. An invalid frame is damage to persisted entries. */
#include "raftlog/internal.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "util/array.h"
#include "util/block.h"
#include "raftlog/body.h"

struct wanted_frame {
    struct segment *segment; /* holds a reference */
    uint64_t offset;
    uint32_t frame_bytes;
    uint64_t first; /* of the requested entries */
    uint64_t last;
};

struct read_job {
    struct job job;
    raftlog_read_cb cb;
    void *ctx;
    uint64_t first;
    uint64_t epoch;
    size_t bytes_max;
    size_t align;
    uint8_t cluster_id[RAFTLOG_CLUSTER_ID_SIZE];
    struct wanted_frame *frames;
    size_t n_frames;
    struct raftlog_entry *entries; /* each holds a reference to its block */
    size_t n_entries, capacity;
    size_t bytes;
    struct body_buffer buffer;
    int status;
    struct err_info info;
    const struct wanted_frame *damaged; /* NULL: none */
};

static int fail(struct read_job *r, int code, const struct wanted_frame *frame,
                const char *problem)
{
    r->damaged = frame;
    return err_set(&r->info, code,
                   "%s at offset %" PRIu64 " with entry %" PRIu64
                   " %s, but was durable",
                   frame->segment->name, frame->offset, frame->first, problem);
}

/* Whether one more entry is within the caller's limit. */
static bool fits(const struct read_job *r, size_t n, size_t bytes, size_t size)
{
    return n == 0 || bytes + size <= r->bytes_max;
}

/* Copy the requested records of a frame to one block. */
static int take_records(struct read_job *r, const struct wanted_frame *frame,
                        const struct frame_header *h, struct body *body)
{
    size_t n_before = r->n_entries;
    size_t payload = 0;
    uint8_t *block;
    assert(frame->first == r->first + r->n_entries); /* none was skipped */
    for (uint64_t i = h->first_index; i <= frame->last; i++) {
        struct raftlog_entry e;
        if (!body_next(body, &e)) {
            r->n_entries = n_before;
            return ERR_CORRUPT;
        }
        if (i < frame->first) {
            continue;
        }
        if (!fits(r, r->n_entries, r->bytes + payload, e.size)) {
            break;
        }
        if (array_reserve(&r->entries, &r->capacity, r->n_entries + 1,
                          sizeof *r->entries) != 0) {
            r->n_entries = n_before;
            return ERR_NOMEM;
        }
        payload += e.size;
        r->entries[r->n_entries++] = e;
    }
    block = block_new(payload == 0 ? 1 : payload);
    if (block == NULL) {
        r->n_entries = n_before;
        return ERR_NOMEM;
    }
    r->bytes += payload;
    payload = 0;
    for (size_t i = n_before; i < r->n_entries; i++) {
        struct raftlog_entry *e = &r->entries[i];
        if (e->size > 0) {
            memcpy(block + payload, e->data, e->size);
        }
        e->data = block + payload;
        e->block = block_ref(block);
        payload += e->size;
    }
    block_unref(block);
    return 0;
}

static int take_frame(struct read_job *r, const struct wanted_frame *frame,
                      const uint8_t *at)
{
    struct frame_header h;
    struct body body;
    int rv = frame_header_decode(at, frame->frame_bytes, r->cluster_id, &h);
    if (rv != 0 || h.segment_id != frame->segment->id ||
        h.frame_bytes != frame->frame_bytes || h.first_index > frame->first ||
        h.first_index + h.n_entries <= frame->last) {
        return fail(r, ERR_CORRUPT, frame, "has a damaged header");
    }
    if (!frame_body_valid(&h, at)) {
        return fail(r, ERR_CORRUPT, frame, "has a wrong checksum");
    }
    rv = body_open(&h, at, &r->buffer, &body);
    rv = rv == 0 ? take_records(r, frame, &h, &body) : rv;
    return rv == ERR_CORRUPT ? fail(r, rv, frame, "has a damaged record") : rv;
}

/* Read n frames of one segment at once. */
static int read_frames(struct read_job *r, const struct wanted_frame *frames,
                       size_t n)
{
    const struct wanted_frame *last = &frames[n - 1];
    uint64_t begin = frames->offset / r->align * r->align;
    uint64_t end = last->offset + last->frame_bytes;
    size_t size = (size_t)((end - begin + r->align - 1) / r->align * r->align);
    size_t n_read = 0;
    uint8_t *data = file_buffer_new(size);
    int rv;
    if (data == NULL) {
        return ERR_NOMEM;
    }
    rv = file_read_at(frames->segment->file, data, size, begin, &n_read);
    if (rv != 0) {
        rv = fail(r, ERR_IO, frames, "cannot be read");
    } else if (begin + n_read < end) {
        rv = fail(r, ERR_CORRUPT, last, "ends after the end of the file");
    }
    for (size_t i = 0; rv == 0 && i < n; i++) {
        rv = take_frame(r, &frames[i], data + (frames[i].offset - begin));
    }
    file_buffer_free(data, size);
    return rv;
}

static void read_run(struct job *job)
{
    struct read_job *r = (struct read_job *)job;
    size_t n;
    for (size_t i = 0; i < r->n_frames && r->status == 0; i += n) {
        n = 1;
        while (i + n < r->n_frames &&
               r->frames[i + n].segment == r->frames[i].segment) {
            n++;
        }
        r->status = read_frames(r, &r->frames[i], n);
    }
    body_buffer_close(&r->buffer);
}

static void drop_segments(struct read_job *r)
{
    for (size_t i = 0; i < r->n_frames; i++) {
        raftlog_internal_segment_unref(r->frames[i].segment);
    }
    r->n_frames = 0;
}

static void read_finish(struct job *job)
{
    struct read_job *r = (struct read_job *)job;
    struct raftlog *log = job->log;
    int status = r->status;
    log->n_reads--;
    if (r->damaged != NULL && log->io.has_copy != NULL &&
        log->io.has_copy(log->io.ctx, r->damaged->last)) {
        damage_in_segment(log, r->damaged->segment, &r->info);
        status = ERR_NOTFOUND;
    } else if (r->damaged != NULL) {
        raftlog_internal_fail(log, &r->info);
    }
    drop_segments(r);
    if (log->stopped || log->closing) {
        status = ERR_STOPPED;
    } else if (status == 0 &&
               (r->epoch != log->epoch || r->first <= log->index.base)) {
        status = ERR_NOTFOUND;
    }
    space_release(log);
    r->cb(r->ctx, status, r->first, status == 0 ? r->entries : NULL,
          status == 0 ? r->n_entries : 0);
}

static void read_destroy(struct job *job)
{
    struct read_job *r = (struct read_job *)job;
    drop_segments(r);
    for (size_t i = 0; i < r->n_entries; i++) {
        block_unref(r->entries[i].block);
    }
    free(r->entries);
    free(r->frames);
    free(r);
}

/* Reference entries in the cache. */
static int collect_cached(const struct raftlog *log, struct read_job *r,
                          uint64_t first, uint64_t last)
{
    for (uint64_t i = first; i <= last; i++) {
        const struct raftlog_entry *e = cache_get(&log->cache, i);
        if (!fits(r, r->n_entries, r->bytes, e->size)) {
            break;
        }
        if (array_reserve(&r->entries, &r->capacity, r->n_entries + 1,
                          sizeof *r->entries) != 0) {
            return ERR_NOMEM;
        }
        r->entries[r->n_entries] = *e;
        (void)block_ref(e->block);
        r->n_entries++;
        r->bytes += e->size;
    }
    return 0;
}

/* Collect the frames with first..last, up to bytes_max on disk and after
 * decompression. */
static int collect_frames(const struct raftlog *log, struct read_job *r,
                          uint64_t first, uint64_t last)
{
    const struct frame_ref *end = log_index_frames_end(&log->index);
    const struct frame_ref *begin = log_index_frame(&log->index, first);
    const struct frame_ref *f;
    size_t n = 0;
    uint64_t bytes = 0;
    assert(begin != NULL);
    for (f = begin; f < end && f->first <= last; f++) {
        /* Truncated frames and those without entries between them are read too.
         */
        bytes +=
            n > 0 && f->segment == f[-1].segment
                ? f->offset + f->frame_bytes - f[-1].offset - f[-1].frame_bytes
                : f->frame_bytes;
        bytes += f->plain_bytes - f->frame_bytes;
        if (n > 0 && bytes > r->bytes_max) {
            break;
        }
        n++;
    }
    r->frames = calloc(n, sizeof *r->frames);
    if (r->frames == NULL) {
        return ERR_NOMEM;
    }
    for (f = begin; r->n_frames < n; f++) {
        struct wanted_frame *to = &r->frames[r->n_frames++];
        to->segment = f->segment;
        to->offset = f->offset;
        to->frame_bytes = f->frame_bytes;
        to->first = f->first > first ? f->first : first;
        to->last = f->last < last ? f->last : last;
        f->segment->refs++;
    }
    return 0;
}

int raftlog_read(struct raftlog *log, uint64_t first, uint64_t last,
                 size_t bytes_max, raftlog_read_cb cb, void *ctx)
{
    struct read_job *r;
    int rv;
    if (log->stopped || log->closing) {
        return ERR_STOPPED;
    }
    if (first <= log->index.base || first > last || last > log->index.last) {
        return ERR_NOTFOUND;
    }
    if (log->n_reads >= RAFTLOG_READS_MAX) {
        return ERR_BUSY;
    }
    r = calloc(1, sizeof *r);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    r->job.run = read_run;
    r->job.finish = read_finish;
    r->job.destroy = read_destroy;
    r->cb = cb;
    r->ctx = ctx;
    r->first = first;
    r->epoch = log->epoch;
    r->bytes_max = bytes_max;
    r->align = log->align;
    memcpy(r->cluster_id, log->options.cluster_id, sizeof r->cluster_id);
    if (cache_get(&log->cache, first) != NULL) {
        rv = collect_cached(log, r, first, last);
    } else {
        if (last >= log->cache.first) {
            last = log->cache.first - 1; /* another read returns the rest */
        }
        rv = collect_frames(log, r, first, last);
    }
    if (rv != 0) {
        read_destroy(&r->job);
        return rv;
    }
    log->n_reads++;
    job_start(log, &r->job);
    return 0;
}
