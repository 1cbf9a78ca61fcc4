/* Repairs the directory after recover.c has accepted it: saves and wipes a torn
 * tail, completes an interrupted release or creation, cleans the pool, and
 * makes durable all that was read. After each step, recovery finds the same
 * log, so a crash between them is harmless. */
#include "raftlog/recover_private.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "util/number.h"

enum { TORN_FILES_MAX = 8, TORN_BYTES_MAX = 16 * 1024 * 1024 };

/* ---- repair ---------------------------------------------------------------*/

static int on_torn_name(void *ctx, const char *name)
{
    struct recovery *r = ctx;
    char path[FILE_PATH_MAX];
    uint64_t sequence;
    if (sscanf(name, "torn-%20" SCNu64 "-", &sequence) == 1 &&
        sequence + TORN_FILES_MAX < r->replay.sequence &&
        file_path(path, r->log->log_dir, name) == 0) {
        (void)file_unlink(path);
    }
    return 0;
}

/* Save at most TORN_BYTES_MAX of the torn tail to a file. On a full disk the
 * node must start without it; then report->torn_path is empty. */
static int save_torn(struct recovery *r, const struct segment *s)
{
    char name[SEGMENT_NAME_MAX * 2];
    char path[FILE_PATH_MAX];
    const uint8_t *at;
    size_t size =
        r->torn.bytes < TORN_BYTES_MAX ? (size_t)r->torn.bytes : TORN_BYTES_MAX;
    int rv = replay_read(&r->replay, r->torn.offset, size, &at);
    if (rv != 0) {
        return recover_fail_io(r, rv, s->name);
    }
    (void)snprintf(name, sizeof name, "torn-%020" PRIu64 "-%010" PRIu64,
                   r->replay.sequence, s->id);
    (void)file_path(path, r->log->log_dir, name);
    rv = file_replace(path, at, size);
    if (rv == 0) {
        (void)snprintf(r->report->torn_path, sizeof r->report->torn_path,
                       "log/%s", name);
        (void)file_list(r->log->log_dir, on_torn_name, r);
    } else if (rv != ERR_NOSPACE) {
        return recover_fail_io(r, rv, name);
    }
    return 0;
}

/* Overwrite the torn tail, so that no later recovery finds it. */
static int wipe_torn(struct recovery *r, const struct segment *s)
{
    int rv = file_fill(r->replay.file, r->torn.offset, r->torn.bytes, 0);
    return rv == 0 ? 0 : recover_fail_io(r, rv, s->name);
}

/* Write the frames again that may be in the page cache only. After a failed
 * write or sync the kernel considers their pages clean: a sync alone would not
 * write them, and they could vanish at any time. */
static int write_again(struct recovery *r, const struct segment *s)
{
    const struct segment_header *segment = &r->found[r->n_found - 1].header;
    struct frame_header h = {.checksum = r->replay.chain};
    int rv = 0;
    for (uint64_t at = r->unproven; at < s->end; at += h.frame_bytes) {
        const uint8_t *frame;
        rv = replay_read(&r->replay, at, segment->block_bytes, &frame);
        rv = rv == 0 ? frame_header_decode(frame, segment->block_bytes,
                                           segment->cluster_id, &h)
                     : rv;
        rv = rv == 0 ? replay_read(&r->replay, at, h.frame_bytes, &frame) : rv;
        rv = rv == 0 && !frame_body_valid(&h, frame) ? ERR_CORRUPT : rv;
        rv = rv == 0 ? file_write_at(r->replay.file, frame, h.frame_bytes, at)
                     : rv;
        if (rv != 0) {
            return recover_fail_io(r, rv, s->name);
        }
    }
    /* The checksums form a chain, so the last one is that of all frames. */
    return h.checksum == r->replay.chain
               ? 0
               : recover_fail_io(r, ERR_CORRUPT, s->name);
}

/* Cut off the torn tail and make the rest durable: an earlier process may have
 * left it in the page cache only. */
static int finish_tail(struct recovery *r)
{
    struct segment *s = r->log->active;
    int rv;
    /* The kernel reports an unseen error of an earlier process here. What it
     * concerns is written again. */
    (void)file_sync(r->replay.file);
    rv = write_again(r, s);
    if (rv == 0 && r->torn.bytes > 0) {
        r->report->torn_bytes = r->torn.bytes;
        rv = save_torn(r, s);
        rv = rv == 0 ? wipe_torn(r, s) : rv;
    }
    if (rv == 0) {
        rv = file_sync(r->replay.file);
        rv = rv == 0 ? 0 : recover_fail_io(r, rv, s->name);
    }
    if (rv == 0) { /* else the only copy may be there */
        file_drop_cache(r->replay.file);
    }
    replay_close(&r->replay);
    return rv;
}

/* Complete an interrupted release. In a copy, the snapshot can be older than
 * that release, and then needs the segments. */
static int remove_leftovers(struct recovery *r)
{
    struct raftlog *log = r->log;
    const struct recover_cover *cover = log->options.cover;
    for (size_t i = 0; i < r->n_found; i++) {
        struct found *f = &r->found[i];
        struct segment *s = f->segment;
        bool keep = space_is_reusable(log, f->file_bytes);
        int rv;
        if (f->id >= r->replay.oldest ||
            (cover != NULL && s != NULL && s->max_index > cover->index)) {
            break;
        }
        recover_note(r, RECOVER_LEFTOVER);
        rv = segment_recycle(log->log_dir, log->pool_dir, f->name, f->id, &keep,
                             r->info);
        if (rv != 0) {
            return rv;
        }
        if (s != NULL) {
            const struct frame_ref *end = log_index_frames_end(&log->index);
            while (log->index.n_frames > 0 &&
                   (end - log->index.n_frames)->segment == s) {
                log_index_trim(&log->index, (end - log->index.n_frames)->last);
            }
            log->segments = s->next;
            log->n_segments--;
            log->stats.bytes_on_disk -= s->bytes;
            raftlog_internal_segment_unref(s);
            f->segment = NULL;
        }
    }
    return 0;
}

static int open_files(struct recovery *r)
{
    struct raftlog *log = r->log;
    for (struct segment *s = log->segments; s != NULL; s = s->next) {
        unsigned access = s == log->active ? FILE_WRITE : FILE_READ;
        char path[FILE_PATH_MAX];
        int rv;
        (void)file_path(path, log->log_dir, s->name);
        rv = file_open(path, access | FILE_DIRECT, &s->file);
        if (rv != 0) {
            return recover_fail_io(r, rv, s->name);
        }
    }
    return 0;
}

/* ---- the pool -------------------------------------------------------------*/

struct pool_scan {
    struct recovery *r;
    uint64_t highest_id;
};

/* Whether a pool file is also a segment of the log: a file system without
 * atomic renames can leave both names. It must not be written to. */
static bool is_live(struct recovery *r, const char *path)
{
    uint8_t block[SEGMENT_HEADER_SIZE];
    struct segment_header h;
    struct file *file = NULL;
    size_t n_read = 0;
    bool live = false;
    if (file_open(path, FILE_READ, &file) != 0) {
        return true;
    }
    if (file_read_at(file, block, sizeof block, 0, &n_read) == 0 &&
        segment_header_decode(block, n_read, &h) == 0) {
        for (const struct segment *s = r->log->segments; s != NULL;
             s = s->next) {
            live = live || s->id == h.segment_id;
        }
    }
    file_close(file);
    return live;
}

static int on_pool_name(void *ctx, const char *name)
{
    struct pool_scan *scan = ctx;
    struct raftlog *log = scan->r->log;
    char path[FILE_PATH_MAX];
    struct file *file = NULL;
    uint64_t id = 0;
    uint64_t bytes = 0;
    bool named = segment_pool_name_parse(name, &id);
    size_t wanted = (size_t)log->options.n_pooled_max + log->options.n_prepared;
    if (file_path(path, log->pool_dir, name) != 0) {
        return 0;
    }
    if (named && id > scan->highest_id) {
        scan->highest_id = id;
    }
    if (file_open(path, FILE_READ, &file) == 0) {
        (void)file_size(file, &bytes);
        file_close(file);
    }
    if (named && space_is_reusable(log, bytes) && log->n_pool < wanted &&
        !is_live(scan->r, path)) {
        space_pool_add(log, id, bytes);
    } else if (named || strstr(name, ".tmp") != NULL) {
        (void)file_unlink(path);
    }
    return 0;
}

/* The directory may be a copy of a running node. Any of its files can then have
 * frames of segments that the original began during the copy, and these frames
 * would prove damage once this log used the same id. So skip more ids than a
 * node uses during a copy. The clock varies their number, because the original
 * skips ids too if it restarts. */
static uint64_t ids_to_skip(const struct recovery *r)
{
    enum { IDS_MIN = 1 << 20 };
    return r->n_found == 0
               ? 0
               : IDS_MIN + raftlog_internal_clock_ms(r->log) % IDS_MIN;
}

/* Add the pool files to the log; delete those that are unfinished, of another
 * size, or too many. Choose the next id. */
static int clean_pool(struct recovery *r)
{
    struct raftlog *log = r->log;
    struct pool_scan scan = {r, 0};
    int rv = file_list(log->pool_dir, on_pool_name, &scan);
    if (rv != 0) {
        return recover_fail_io(r, rv, "pool");
    }
    for (size_t i = 0; i < r->n_found; i++) {
        if (r->found[i].id > scan.highest_id) {
            scan.highest_id = r->found[i].id;
        }
    }
    log->next_segment_id = scan.highest_id + 1 + ids_to_skip(r);
    return 0;
}

static int sync_names(struct recovery *r)
{
    const char *dirs[3];
    dirs[0] = r->log->pool_dir;
    dirs[1] = r->log->log_dir;
    dirs[2] = r->log->data_dir;
    for (size_t i = 0; i < 3; i++) {
        int rv = file_sync_dir(dirs[i]);
        if (rv != 0) {
            return err_set(r->info, rv, "cannot sync %s: %s", dirs[i],
                           err_text(rv));
        }
    }
    return 0;
}

/* Open a slot for writing and make its content durable. The newest one is
 * written again, for the same reason as frames. */
static int open_slot(struct recovery *r, unsigned slot)
{
    struct raftlog *log = r->log;
    struct file **file = &log->hard.files[slot];
    char path[FILE_PATH_MAX];
    int rv;
    (void)file_path(path, log->data_dir, hardstate_name(slot));
    rv = file_open(path, FILE_WRITE | FILE_DIRECT, file);
    if (rv == 0 && slot == r->hard.slot) {
        hardstate_encode(&r->hard.state, log->hard.block, log->align);
        rv = file_write_at(*file, log->hard.block, log->align, 0);
    }
    rv = rv == 0 ? file_sync(*file) : rv;
    return rv == 0
               ? 0
               : err_set(r->info, rv, "cannot open %s: %s", path, err_text(rv));
}

/* Open the slots for writing; create a missing or damaged one first. */
static int open_hard(struct recovery *r)
{
    struct raftlog *log = r->log;
    struct hard_write *h = &log->hard;
    struct hardstate *state = &r->hard.state;
    if (r->hard.missing) {
        memcpy(state->cluster_id, log->options.cluster_id,
               sizeof state->cluster_id);
        state->node_id = log->options.node_id;
    }
    /* finish_tail has made these frames durable. */
    state->log_sequence =
        number_max(r->hard.log_sequence, r->replay.control_sequence);
    if (r->n_found == 0 && state->discarded) {
        hardstate_skip_frames(&r->hard); /* a new log may have gone too */
        r->hard.both = false;
    }
    if (!r->hard.both) {
        int rv =
            hardstate_create(log->data_dir, state,
                             r->hard.missing ? HARDSTATE_SLOTS : !r->hard.slot,
                             log->align, r->info);
        if (rv != 0) {
            return rv;
        }
    }
    for (unsigned i = 0; i < HARDSTATE_SLOTS; i++) {
        int rv = open_slot(r, i);
        if (rv != 0) {
            return rv;
        }
    }
    watermark_written(log, state->log_sequence);
    h->wanted = *state;
    h->durable_sequence = state->sequence;
    h->slot = r->hard.slot;
    h->mirrored = false; /* the copy may be in the page cache only */
    return 0;
}

/* ---- creation -------------------------------------------------------------*/

static int make_dirs(struct recovery *r)
{
    int rv = file_make_dir(r->log->log_dir);
    rv = rv == 0 ? file_make_dir(r->log->pool_dir) : rv;
    return rv == 0 ? 0
                   : err_set(r->info, rv, "cannot create %s: %s",
                             r->log->pool_dir, err_text(rv));
}

/* Create the first segment, after the hard state: segments without a hard state
 * always mean a loss. */
static int create_first(struct recovery *r)
{
    struct raftlog *log = r->log;
    struct found *f;
    int rv = 0;
    if (log->n_pool == 0) {
        uint64_t id = log->next_segment_id++;
        uint64_t bytes = log->options.segment_bytes_min;
        rv = segment_fill(log->pool_dir, id, bytes,
                          sync_is_relaxed(log) ? 0 : bytes, NULL, r->info);
        if (rv != 0) {
            return rv;
        }
        space_pool_add(log, id, bytes);
    }
    r->n_found = 0;
    if (recover_add_found(r, "00000000000000000001-0000000001.seg") != 0) {
        return err_set(r->info, ERR_NOMEM, "out of memory");
    }
    f = &r->found[0];
    f->id = log->next_segment_id++;
    segment_name(f->name, 1, f->id);
    memcpy(f->header.cluster_id, log->options.cluster_id,
           sizeof f->header.cluster_id);
    f->header.node_id = log->options.node_id;
    f->header.segment_id = f->id;
    f->header.first_index = 1;
    f->header.first_sequence = r->hard.log_sequence + 1;
    f->header.file_bytes = log->pool[log->n_pool - 1].bytes;
    f->header.block_bytes = (uint32_t)log->align;
    f->header.may_compress = log->options.compresses;
    f->header.begun_ms = raftlog_internal_clock_ms(log);
    if (recover_segment_new(r, f) == NULL) {
        return err_set(r->info, ERR_NOMEM, "out of memory");
    }
    log->n_pool--;
    log->stats.bytes_on_disk -= log->pool[log->n_pool].bytes;
    r->replay.sequence = f->header.first_sequence;
    return segment_activate(log->log_dir, log->pool_dir,
                            log->pool[log->n_pool].id, &f->header,
                            &log->active->file, r->info);
}

/* ---- the running log ------------------------------------------------------*/

/* Set begun_ms of the segments by the wall clock, none later than that of the
 * next one. If the time is unknown or in the future, it is now, so that
 * retention by age is too long rather than too short. */
static void date_segments(struct recovery *r)
{
    struct raftlog *log = r->log;
    uint64_t clock = raftlog_internal_clock_ms(log);
    uint64_t age = 0;
    for (size_t i = r->n_found; i-- > 0 && r->found[i].segment != NULL;) {
        uint64_t then = r->found[i].header.begun_ms;
        uint64_t own = then > 0 && clock > then ? clock - then : 0;
        age = own > age ? own : age;
        r->found[i].segment->begun_ms =
            (int64_t)log->io.now_ms(log->io.ctx) - (int64_t)age;
    }
}

static void adopt(struct recovery *r)
{
    struct raftlog *log = r->log;
    struct raftlog_report *report = r->report;
    const struct replay *frames = &r->replay;
    struct sync_state durable = {frames->sequence - 1, frames->control_sequence,
                                 frames->recorded, log->segments->id,
                                 log->index.last};
    cache_clear(&log->cache, log->index.last + 1);
    commit_adopt(log, frames->sequence, frames->chain,
                 (frames->last_flags & FRAME_CLEAN) != 0,
                 frames->hard_sequence);
    log->oldest_wanted = log->segments->id;
    date_segments(r);
    if (r->n_found > 0 &&
        r->found[r->n_found - 1].header.block_bytes != log->align) {
        log->active->end = log->active->bytes; /* the next frame rotates */
    }
    report->first_index = log->index.base + 1;
    report->last_index = log->index.last;
    report->current_term = log->hard.wanted.term;
    report->voted_for = log->hard.wanted.voted_for;
    report->clean = log->commit.clean || report->created;
    report->n_segments = log->n_segments;
    report->n_frames = frames->n_frames;
    sync_adopt(log, &durable, report);
}

int repair_create(struct recovery *r)
{
    int rv = make_dirs(r);
    recover_note(r, r->hard.missing           ? RECOVER_NEW
                    : r->hard.state.discarded ? RECOVER_DISCARDED
                                              : RECOVER_HALF_CREATED);
    r->report->created = true;
    rv = rv == 0 ? open_hard(r) : rv;
    rv = rv == 0 ? clean_pool(r) : rv;
    rv = rv == 0 ? sync_names(r) : rv;
    rv = rv == 0 ? create_first(r) : rv;
    if (rv == 0) {
        adopt(r);
    }
    return rv;
}

int repair_run(struct recovery *r)
{
    int rv = make_dirs(r);
    rv = rv == 0 ? finish_tail(r) : rv;
    rv = rv == 0 ? remove_leftovers(r) : rv;
    rv = rv == 0 ? open_hard(r) : rv;
    rv = rv == 0 ? open_files(r) : rv;
    rv = rv == 0 ? clean_pool(r) : rv;
    rv = rv == 0 ? sync_names(r) : rv;
    if (rv == 0) {
        adopt(r);
    }
    return rv;
}
