/* The scrub of damage.h: the slots, then the segments that existed at its
 * start, in one job for each step.
 *
 * A segment must have its header and all frames that were written before the
 * step. The rest of the file must be readable, because recovery searches it. */
#include "raftlog/damage.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "raftlog/internal.h"
#include "util/number.h"

enum { STEP_BYTES = 1024 * 1024 };

struct scrub_job {
    struct job job;
    char path[FILE_PATH_MAX];
    size_t align;
    struct scrub_place at;
    struct segment *segment; /* holds a reference; NULL: a slot is read */
    uint64_t file_bytes, end_sequence;
    struct hardstate hard; /* a slot must not be older */
    uint64_t n_hard_writes;
    int status;
};

/* ---- pool thread ---- */

static int check_slot(const struct scrub_job *j, const uint8_t *data,
                      size_t size)
{
    struct hardstate h;

    return hardstate_decode(data, size, &h) == 0 &&
                   h.node_id == j->hard.node_id &&
                   h.sequence >= j->hard.sequence &&
                   h.log_sequence >= j->hard.log_sequence
               ? 0
               : ERR_CORRUPT;
}

/* data has the bytes of the file from `begin` to `end`. */
static int check_frames(struct scrub_job *j, const uint8_t *data,
                        uint64_t begin, uint64_t end)
{
    struct scrub_place *at = &j->at;
    struct segment_header segment;
    struct frame_header h;

    if (at->offset == 0) {
        if (segment_header_decode(data, end, &segment) != 0 ||
            segment.segment_id != at->id) {
            return ERR_CORRUPT;
        }
        at->offset = segment.block_bytes;
        at->sequence = segment.first_sequence;
    }
    at->frame_bytes = 0;
    for (; at->sequence < j->end_sequence && at->offset < end; at->sequence++) {
        const uint8_t *frame = data + (at->offset - begin);

        if (frame_header_decode(frame, end - at->offset, j->hard.cluster_id,
                                &h) != 0 ||
            h.segment_id != at->id || h.sequence != at->sequence ||
            h.frame_bytes > j->file_bytes - at->offset) {
            return ERR_CORRUPT;
        }
        if (h.frame_bytes > end - at->offset) {
            at->frame_bytes = h.frame_bytes;
            return 0;
        }
        if (!frame_body_valid(&h, frame)) {
            return ERR_CORRUPT;
        }
        at->offset += h.frame_bytes;
    }
    if (at->sequence >= j->end_sequence) {
        at->sequence = UINT64_MAX;
        at->offset = end;
    }
    return 0;
}

static void scrub_run(struct job *job)
{
    struct scrub_job *j = (struct scrub_job *)job;
    uint64_t begin = j->at.offset / j->align * j->align;
    uint64_t end =
        number_min(j->at.offset + number_max(j->at.frame_bytes, STEP_BYTES),
                   j->file_bytes);
    size_t size = (end - begin + j->align - 1) / j->align * j->align, n = 0;
    uint8_t *data = file_buffer_new(size);
    struct file *file = NULL;
    int rv = data == NULL ? ERR_NOMEM
                          : file_open(j->path, FILE_READ | FILE_DIRECT, &file);

    if (rv == 0 && begin == 0) {
        file_drop_cache(file); /* not each file system has direct I/O */
    }
    rv = rv == 0 ? file_read_at(file, data, size, begin, &n) : rv;
    j->status = rv != 0              ? rv
                : begin + n < end    ? ERR_CORRUPT
                : j->segment == NULL ? check_slot(j, data, n)
                                     : check_frames(j, data, begin, end);
    file_close(file);
    file_buffer_free(data, size);
}

/* ---- loop ---- */

static void scrub_destroy(struct job *job)
{
    struct scrub_job *j = (struct scrub_job *)job;

    if (j->segment != NULL) {
        raftlog_internal_segment_unref(j->segment);
    }
    free(j);
}

static void scrub_finish(struct job *job)
{
    struct scrub_job *j = (struct scrub_job *)job;
    struct raftlog *log = job->log;
    struct scrub *c = &log->scrub;
    bool is_damaged = err_is_damage(j->status);
    struct err_info info;

    c->is_working = false;
    /* A slot that was written during the read is read again. */
    if (is_damaged && j->segment == NULL &&
        log->hard.n_writes != j->n_hard_writes) {
        return;
    }
    (void)err_set(&info, j->status, "%.400s from offset %" PRIu64 ": %s",
                  j->path, j->at.offset, err_text(j->status));
    if (is_damaged && j->segment == NULL) {
        damage_in_slot(log, j->at.slot, &info);
    } else if (is_damaged) {
        damage_in_segment(log, j->segment, &info);
    }
    c->at = j->at;
    if (j->segment == NULL) {
        c->at.slot++;
    } else if (j->status != 0 || j->at.offset >= j->file_bytes) {
        c->at = (struct scrub_place){.slot = j->at.slot, .id = j->at.id + 1};
    }
    if (c->is_urgent) {
        scrub_continue(log);
    }
}

static void describe_slot(const struct raftlog *log, struct scrub_job *j)
{
    bool is_newest = j->at.slot == log->hard.slot;

    (void)file_path(j->path, log->data_dir, hardstate_name(j->at.slot));
    j->file_bytes = HARDSTATE_SIZE;
    j->hard.sequence = is_newest ? log->hard.durable_sequence : 0;
    j->hard.log_sequence = is_newest ? log->watermark.durable : 0;
    j->n_hard_writes = log->hard.n_writes - log->hard.in_flight;
}

static void describe_segment(const struct raftlog *log, struct scrub_job *j,
                             struct segment *s)
{
    if (s->id != j->at.id) {
        j->at = (struct scrub_place){.slot = j->at.slot, .id = s->id};
    }
    (void)file_path(j->path, log->log_dir, s->name);
    j->file_bytes = s->bytes;
    j->end_sequence = s->next != NULL ? s->next->first_sequence
                                      : log->sync.written.sequence + 1;
    j->segment = s;
    s->refs++;
}

void scrub_continue(struct raftlog *log)
{
    struct scrub *c = &log->scrub;
    struct segment *s = log->segments;
    struct scrub_job *j;

    if (c->last_id == 0 || c->is_working || log->stopped || log->closing) {
        return;
    }
    if (c->starts_again) {
        c->at = (struct scrub_place){0};
        c->starts_again = false;
    }
    /* The reference of a job would delay the release of its segment. */
    while (s != NULL &&
           (s->id < c->at.id || s->id < log->sync.durable.oldest)) {
        s = s->next;
    }
    if (c->at.slot == HARDSTATE_SLOTS && (s == NULL || s->id > c->last_id)) {
        *c = (struct scrub){.last_id = 0};
        return;
    }
    j = calloc(1, sizeof *j);
    if (j == NULL) {
        return; /* raftlog_tick retries it */
    }
    j->job.run = scrub_run;
    j->job.finish = scrub_finish;
    j->job.destroy = scrub_destroy;
    j->align = log->align;
    j->at = c->at;
    j->hard = log->hard.wanted;
    if (c->at.slot == HARDSTATE_SLOTS) {
        describe_segment(log, j, s);
    } else {
        describe_slot(log, j);
    }
    c->is_working = true;
    job_start(log, &j->job);
}

void raftlog_scrub(struct raftlog *log, bool is_urgent)
{
    struct scrub *c = &log->scrub;

    if (c->last_id == 0 || (is_urgent && !c->is_urgent)) {
        c->last_id = log->active->id;
        c->is_urgent = is_urgent;
        c->starts_again = true;
        scrub_continue(log);
    }
}

bool raftlog_is_scrubbing(const struct raftlog *log)
{
    return log->scrub.last_id != 0 && !log->stopped;
}
