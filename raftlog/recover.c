/* Reads and checks the directory; repair.c changes it.
 *
 *   hard state -> list of segments -> their headers -> frames (replay.c) ->
 *   missing segments and hard state -> repair.c */
#include "raftlog/recover.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "util/array.h"
#include "raftlog/recover_private.h"

static const struct {
    const char *name;
    int code;
} cases[RECOVER_N_CASES] = {
#define RECOVER_ROW(name, code, text) {#name, code},
    RECOVER_CASES(RECOVER_ROW)
#undef RECOVER_ROW
};

const char *recover_case_name(enum recover_case c)
{
    return cases[c].name;
}

int recover_case_code(enum recover_case c)
{
    return cases[c].code;
}

enum recover_case recover_classify_tail(const struct recover_tail *t)
{
    if (t->header_valid && t->body_valid) {
        return t->undecodable ? RECOVER_UNDECODABLE : RECOVER_MISPLACED;
    }
    if (!t->last_segment) {
        return t->next_continues && !t->header_valid ? RECOVER_SEALED
                                                     : RECOVER_CORRUPT;
    }
    if (t->evidence) {
        return RECOVER_CORRUPT;
    }
    if (t->header_valid) {
        return RECOVER_TORN;
    }
    return t->later ? RECOVER_LOST : RECOVER_END;
}

void recover_note(struct recovery *r, enum recover_case c)
{
    r->log->recovery_cases |= 1u << c;
}

/* Refuse with a message that names the case. */
static int refuse(struct recovery *r, enum recover_case c, const char *name,
                  const char *what)
{
    recover_note(r, c);
    return err_set(r->info, recover_case_code(c),
                   "%s/%s: %s [%s]; nothing was changed", r->log->log_dir, name,
                   what, recover_case_name(c));
}

static int refuse_mixed(struct recovery *r, const struct found *older)
{
    return refuse(r, RECOVER_MIXED, older->name,
                  "it is older than the other files: an archive was unpacked "
                  "over newer files, or the node replaced files while they "
                  "were copied");
}

int recover_fail_io(struct recovery *r, int code, const char *name)
{
    return err_set(r->info, code, "cannot read or write %s/%s: %s",
                   r->log->log_dir, name, err_text(code));
}

/* ---- listing --------------------------------------------------------------*/

int recover_add_found(struct recovery *r, const char *name)
{
    struct found *f;
    uint64_t index;
    uint64_t id;
    if (!segment_name_parse(name, &index, &id)) {
        return 0;
    }
    if (array_reserve(&r->found, &r->found_capacity, r->n_found + 1,
                      sizeof *r->found) != 0) {
        return ERR_NOMEM;
    }
    f = &r->found[r->n_found++];
    memset(f, 0, sizeof *f);
    (void)snprintf(f->name, sizeof f->name, "%s", name);
    f->id = id;
    f->first_index = index;
    return 0;
}

static int on_name(void *ctx, const char *name)
{
    return recover_add_found(ctx, name);
}

static int by_id(const void *a, const void *b)
{
    const struct found *x = a;
    const struct found *y = b;
    if (x->id != y->id) {
        return x->id < y->id ? -1 : 1;
    }
    return strcmp(x->name, y->name);
}

static int list_segments(struct recovery *r)
{
    int rv = file_list(r->log->log_dir, on_name, r);
    if (rv == ERR_NOTFOUND) {
        return 0;
    }
    if (rv != 0) {
        return recover_fail_io(r, rv, "");
    }
    if (r->n_found > 1) {
        qsort(r->found, r->n_found, sizeof *r->found, by_id);
    }
    return 0;
}

/* ---- segment headers ------------------------------------------------------*/

static int check_header(struct recovery *r, struct found *f)
{
    const struct raftlog_options *o = &r->log->options;
    const struct segment_header *h = &f->header;
    if (memcmp(h->cluster_id, o->cluster_id, sizeof h->cluster_id) != 0) {
        return refuse(r, RECOVER_OTHER_CLUSTER, f->name,
                      "the segment belongs to another cluster");
    }
    if (h->node_id != o->node_id) {
        return refuse(r, RECOVER_OTHER_CLUSTER, f->name,
                      "the segment belongs to another node");
    }
    if (h->segment_id != f->id || h->first_index != f->first_index) {
        return refuse(r, RECOVER_EXTRA, f->name,
                      "the name contradicts the header: was it renamed or "
                      "copied?");
    }
    if (f->file_bytes < h->file_bytes ||
        h->file_bytes < 2 * (uint64_t)h->block_bytes) {
        return refuse(r, RECOVER_BAD_HEADER, f->name,
                      "the file is shorter than its header says");
    }
    return 0;
}

static int read_header(struct recovery *r, struct found *f)
{
    uint8_t block[SEGMENT_HEADER_SIZE];
    size_t n_read = 0;
    char path[FILE_PATH_MAX];
    struct file *file = NULL;
    int rv;
    (void)file_path(path, r->log->log_dir, f->name);
    rv = file_open(path, FILE_READ, &file);
    rv = rv == 0 ? file_size(file, &f->file_bytes) : rv;
    rv = rv == 0 ? file_read_at(file, block, sizeof block, 0, &n_read) : rv;
    file_close(file);
    if (rv != 0) {
        return recover_fail_io(r, rv, f->name);
    }
    rv = segment_header_decode(block, n_read, &f->header);
    if (rv == ERR_VERSION) {
        return refuse(r, RECOVER_NEWER_VERSION, f->name,
                      "the format version at offset 8 is newer than this "
                      "program: start the newer program");
    }
    if (rv != 0) {
        return refuse(r, RECOVER_BAD_HEADER, f->name,
                      "damaged segment header at offset 0");
    }
    return check_header(r, f);
}

/* Read all headers and find the first segment of the chain that ends with the
 * newest. Those before it must be released: check_presence, when the oldest
 * segment that is needed is known. */
static int read_headers(struct recovery *r)
{
    for (size_t i = 0; i < r->n_found; i++) {
        int rv = read_header(r, &r->found[i]);
        if (rv != 0) {
            return rv;
        }
        if (i > 0 && r->found[i].id == r->found[i - 1].id) {
            return refuse(r, RECOVER_EXTRA, r->found[i].name,
                          "two segments have the same id");
        }
    }
    r->first = r->n_found - 1;
    while (r->first > 0 &&
           r->found[r->first].header.previous_id == r->found[r->first - 1].id) {
        r->first--;
    }
    return 0;
}

/* ---- replay ---------------------------------------------------------------*/

static int open_segment(struct recovery *r, const struct found *f,
                        unsigned flags)
{
    char path[FILE_PATH_MAX];
    int rv;
    (void)file_path(path, r->log->log_dir, f->name);
    rv = replay_open(&r->replay, path, flags, &f->header);
    return rv == 0 ? 0 : recover_fail_io(r, rv, f->name);
}

struct segment *recover_segment_new(struct recovery *r, struct found *f)
{
    struct raftlog *log = r->log;
    struct segment *s = calloc(1, sizeof *s);
    if (s == NULL) {
        return NULL;
    }
    s->refs = 1;
    s->id = f->id;
    s->first_index = f->first_index;
    s->first_sequence = f->header.first_sequence;
    s->bytes = f->header.file_bytes;
    s->end = f->header.block_bytes;
    s->may_compress = f->header.may_compress;
    memcpy(s->name, f->name, sizeof s->name);
    if (log->active == NULL) {
        log->segments = s;
    } else {
        log->active->next = s;
    }
    log->active = s;
    log->n_segments++;
    log->stats.bytes_on_disk += s->bytes;
    f->segment = s;
    return s;
}

/* Report the entries of a frame to the owner. */
static int report_entries(struct recovery *r, const struct replay_frame *f)
{
    const struct raftlog_io *io = &r->log->io;
    struct body body = f->body;
    struct raftlog_entry e;
    int rv = 0;
    for (uint32_t i = 0; rv == 0 && body_next(&body, &e); i++) {
        rv = io->recovered(io->ctx, f->header.first_index + i, &e);
        if (rv != 0) {
            (void)err_set(r->info, rv,
                          "%s/%s: cannot load entry %" PRIu64 ": %s",
                          r->log->log_dir, r->log->active->name,
                          f->header.first_index + i, err_text(rv));
        }
    }
    return rv;
}

/* Add the position of a frame whose entries are in the index. */
static int take_frame(struct recovery *r, const struct replay_frame *f)
{
    const struct frame_header *h = &f->header;
    struct raftlog *log = r->log;
    struct segment *s = log->active;
    struct frame_ref ref = {.first = h->first_index,
                            .last = h->first_index + h->n_entries - 1,
                            .segment = s,
                            .offset = f->offset,
                            .frame_bytes = h->frame_bytes,
                            .plain_bytes = h->frame_bytes};
    size_t plain = frame_size(h->raw_bytes, r->replay.header.block_bytes);
    if (plain > ref.plain_bytes) {
        ref.plain_bytes = (uint32_t)plain;
    }
    segment_cut(log->segments, s, h);
    if (h->n_entries > 0) {
        log_index_push_frame(&log->index, &ref);
        s->max_index = ref.last > s->max_index ? ref.last : s->max_index;
    }
    s->end += h->frame_bytes;
    return log->io.recovered == NULL ? 0 : report_entries(r, f);
}

static int refuse_at(struct recovery *r, enum recover_case c,
                     const struct found *f)
{
    char what[256];
    (void)snprintf(what, sizeof what,
                   "damage at offset %" PRIu64 ": frame %" PRIu64
                   ", which begins with entry %" PRIu64
                   " or replaces it, was durable and %s",
                   f->segment->end, r->replay.sequence, r->log->index.last + 1,
                   c == RECOVER_MISPLACED     ? "another one is there"
                   : c == RECOVER_UNDECODABLE ? "cannot be decompressed"
                   : f == &r->found[r->n_found - 1]
                       ? "is broken or missing, or was in a later segment"
                       : "is broken or missing");
    return refuse(r, c, f->name, what);
}

/* Whether the log was closed here and no frame was written since: then the rest
 * of the file, which can be large, need not be searched for one. */
static bool is_closed(const struct recovery *r, const struct replay_frame *next)
{
    return !next->header_valid && (r->replay.last_flags & FRAME_CLEAN) != 0 &&
           r->replay.hard_sequence == r->hard.state.sequence &&
           r->replay.watermark < r->replay.sequence;
}

/* Whether a segment that the next one does not continue is an earlier version
 * of that file: it ends like a log, and lacks more frames than a bad block of
 * the disk has. */
static bool is_earlier_version(struct recovery *r, const struct replay_frame *f,
                               const struct segment_header *next)
{
    enum { FRAMES_MIN = 4 };
    struct replay_end end;
    r->replay.watermark = r->replay.recorded; /* not that of a newer file */
    return r->log->options.cover != NULL &&
           next->first_sequence >= r->replay.sequence + FRAMES_MIN &&
           replay_classify(&r->replay, f, NULL, &end) == 0 &&
           (end.kind == RECOVER_END || end.kind == RECOVER_TORN);
}

/* Ignore the watermark of the hard state if the owner allows it. After a full
 * segment, however, the missing frames were in a segment that is lost. */
static void accept_short(struct recovery *r)
{
    const struct segment *s = r->log->active;
    uint64_t block = r->replay.header.block_bytes;
    if (r->log->options.accepts_short &&
        r->hard.log_sequence >= r->replay.sequence &&
        s->end + (1 + SPACE_RESERVED_BLOCKS) * block <= s->bytes) {
        recover_note(r, RECOVER_SHORT);
        r->replay.watermark = r->replay.recorded;
        r->hard.log_sequence = 0;
        r->hard.both = false; /* so that both slots get the lower watermark */
    }
}

static int replay_segment(struct recovery *r, size_t i)
{
    struct found *f = &r->found[i];
    bool last = i + 1 == r->n_found;
    struct replay_frame frame;
    struct replay_end end;
    int rv;
    if (recover_segment_new(r, f) == NULL) {
        return err_set(r->info, ERR_NOMEM, "out of memory");
    }
    rv = open_segment(r, f, last ? FILE_WRITE : FILE_READ);
    if (rv != 0) {
        return rv;
    }
    r->unproven = f->header.block_bytes;
    while ((rv = replay_next(&r->replay, &frame)) == 0 && frame.continues) {
        if (frame.header.durable_sequence + 1 == frame.header.sequence) {
            r->unproven = frame.offset;
        }
        rv = take_frame(r, &frame);
        if (rv != 0) {
            return rv;
        }
    }
    if (rv == 0 && last && is_closed(r, &frame)) {
        end = (struct replay_end){.kind = RECOVER_END};
    } else if (rv == 0) {
        if (last) {
            accept_short(r);
        }
        rv = replay_classify(&r->replay, &frame,
                             last ? NULL : &r->found[i + 1].header, &end);
    }
    if (rv != 0) {
        return recover_fail_io(r, rv, f->name);
    }
    if (!last && end.kind == RECOVER_CORRUPT &&
        is_earlier_version(r, &frame, &r->found[i + 1].header)) {
        return refuse_mixed(r, f);
    }
    if (last &&
        r->hard.log_sequence > r->replay.sequence + HARDSTATE_SKIP_FRAMES / 2) {
        return refuse(r, RECOVER_REPLACED, f->name,
                      "the node has replaced this log by a newer one");
    }
    if (!last) {
        file_drop_cache(r->replay.file);
        replay_close(&r->replay);
    }
    recover_note(r, end.kind);
    if (recover_case_code(end.kind) != 0) {
        return refuse_at(r, end.kind, f);
    }
    if (end.kind == RECOVER_TORN || end.kind == RECOVER_LOST) {
        r->torn = end;
    }
    if (last && f->segment->end == f->header.block_bytes) {
        recover_note(r, RECOVER_EMPTY_LAST);
    }
    return 0;
}

/* Whether the files are of two different times. An archive replaces MANIFEST,
 * whose snapshot then ends before the newer segments. An archive from before
 * the first snapshot has no MANIFEST, but the first segment: then a gap follows
 * that, or the log ends before the newer snapshot. */
static bool is_mixed(const struct recovery *r, const struct recover_cover *c)
{
    const struct log_index *x = &r->log->index;
    const struct hardstate *hard = &r->hard.state;
    bool may_lack_end = hard->data_loss || hard->unsynced_boot_id[0] != '\0';
    if (r->first > 0 && r->found[r->first - 1].id < r->replay.oldest &&
        x->base > c->index) {
        return true;
    }
    return c->is_from_log && r->found[0].header.previous_id == 0 &&
           (r->first > 0 ||
            (x->base == 0 && x->last < c->index && !may_lack_end));
}

/* Refuse if a segment is missing that was not released, unless the snapshot has
 * its entries. */
static int check_presence(struct recovery *r)
{
    const struct recover_cover *cover = r->log->options.cover;
    const struct found *f = &r->found[r->first];
    if (cover != NULL && is_mixed(r, cover)) {
        return refuse_mixed(r, &r->found[0]);
    }
    if (cover != NULL && cover->index > 0 && f->header.previous_id != 0 &&
        f->id > r->replay.oldest && r->log->index.base <= cover->index) {
        recover_note(r, RECOVER_COVERED);
        r->replay.oldest = f->id;
    }
    if (f->header.previous_id != 0 && f->id > r->replay.oldest) {
        char what[160];
        (void)snprintf(what, sizeof what,
                       "the segment before it (id %" PRIu64
                       ") is missing and was not released",
                       f->header.previous_id);
        return refuse(r, RECOVER_MISSING, f->name, what);
    }
    for (size_t i = 0; i < r->first; i++) {
        if (r->found[i].id >= r->replay.oldest) {
            return refuse(r, RECOVER_MISSING, r->found[i].name,
                          "the segment after it is missing");
        }
    }
    return 0;
}

static int replay(struct recovery *r)
{
    int rv = 0;
    replay_begin(&r->replay, &r->found[r->first].header);
    for (size_t i = r->first; rv == 0 && i < r->n_found; i++) {
        rv = replay_segment(r, i);
    }
    if (rv == 0) {
        rv = check_presence(r);
    }
    if (rv == 0 && (r->replay.hard_sequence > r->hard.state.sequence ||
                    hardstate_precedes(&r->hard, &r->found[r->first].header))) {
        return refuse(r, RECOVER_HARD_BEHIND, "../hardstate.0",
                      "both hard state slots are older than a frame of the "
                      "log: a vote or term is lost");
    }
    return rv;
}

/* ---- hard state -----------------------------------------------------------*/

static int load_hard(struct recovery *r)
{
    struct raftlog *log = r->log;
    int rv = hardstate_load(log->data_dir, &log->options, &r->hard, r->info);
    if (rv == ERR_CORRUPT) {
        recover_note(r, RECOVER_HARD_NONE);
    } else if (rv == ERR_CLUSTER) {
        recover_note(r, RECOVER_OTHER_CLUSTER);
    } else if (rv == ERR_VERSION) {
        recover_note(r, RECOVER_NEWER_VERSION);
    }
    if (rv == 0 && !r->hard.missing) {
        recover_note(r, r->hard.both ? RECOVER_HARD_BOTH : RECOVER_HARD_ONE);
    }
    return rv;
}

static int check_directory(struct recovery *r)
{
    if (r->n_found == 0 && !r->hard.missing && !r->hard.state.discarded &&
        (r->hard.state.sequence > 0 || r->hard.log_sequence > 0)) {
        return refuse(r, RECOVER_SEGMENTS_GONE, "*.seg",
                      "there are no segments, but the hard state says that "
                      "the log was in use");
    }
    if (r->n_found > 0 && r->hard.missing) {
        return refuse(r, RECOVER_HARD_GONE, "../hardstate.0",
                      "both hard state slots are missing but a log exists");
    }
    if (r->hard.missing && r->log->options.must_exist) {
        return refuse(r, RECOVER_HARD_GONE, "../hardstate.0",
                      "both hard state slots are missing but there are "
                      "snapshots");
    }
    return 0;
}

/* Read and check everything. */
static int examine(struct recovery *r)
{
    int rv = load_hard(r);
    r->replay.index = &r->log->index;
    r->replay.watermark = r->hard.log_sequence;
    rv = rv == 0 ? list_segments(r) : rv;
    rv = rv == 0 ? check_directory(r) : rv;
    if (rv == 0 && r->n_found > 0) {
        rv = read_headers(r);
        rv = rv == 0 ? replay(r) : rv;
    }
    return rv;
}

int recover_check(const char *data_dir, const struct raftlog_options *options,
                  struct err_info *info)
{
    struct raftlog *log = calloc(1, sizeof *log);
    struct recovery r = {.log = log, .info = info};
    int rv;
    if (log == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    log->options = *options;
    log->data_dir = strdup(data_dir);
    log->log_dir = file_path_new(data_dir, "log");
    rv = log->data_dir == NULL || log->log_dir == NULL ||
                 log_index_init(&log->index, 0, 0) != 0
             ? err_set(info, ERR_NOMEM, "out of memory")
             : examine(&r);
    if (rv == 0 && log->index.base > options->cover->index) {
        rv = err_set(info, ERR_CORRUPT,
                     "%s: the entries %" PRIu64 " to %" PRIu64 " are missing",
                     log->log_dir, options->cover->index + 1, log->index.base);
    }
    for (size_t i = 0; i < r.n_found; i++) {
        free(r.found[i].segment);
    }
    replay_free(&r.replay);
    free(r.found);
    log_index_close(&log->index);
    free(log->data_dir);
    free(log->log_dir);
    free(log);
    return rv;
}

int recover_run(struct raftlog *log, struct raftlog_report *report,
                struct err_info *info)
{
    struct recovery r;
    int rv;
    memset(&r, 0, sizeof r);
    memset(report, 0, sizeof *report);
    r.log = log;
    r.report = report;
    r.info = info;
    rv = examine(&r);
    if (rv == 0) {
        rv = r.n_found == 0 ? repair_create(&r) : repair_run(&r);
    }
    report->was_short = (log->recovery_cases & 1u << RECOVER_SHORT) != 0;
    log->options.cover = NULL; /* it was borrowed */
    replay_free(&r.replay);
    free(r.found);
    return rv;
}
