/* Reading of segment files that may be damaged; see log_walk.h. */
#include "cli/inspect/log_walk.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "raftlog/hardstate.h"
#include "util/array.h"

enum { HARD_BYTES_MAX = 1 << 20 };

/* ---- finding --------------------------------------------------------------*/

static int walk_add(struct log_walk *w, const char *dir, const char *name)
{
    uint64_t index;
    uint64_t id;
    if (!segment_name_parse(name, &index, &id)) {
        return 0;
    }
    if (array_reserve(&w->segments, &w->capacity, w->n_segments + 1,
                      sizeof(*w->segments)) != 0) {
        return ERR_NOMEM;
    }
    struct log_segment *s = &w->segments[w->n_segments++];
    memset(s, 0, sizeof(*s));
    s->id = id;
    snprintf(s->name, sizeof(s->name), "%s", name);
    return inspect_path(s->path, dir, name) ? 0 : ERR_TOOBIG;
}

struct segment_list {
    struct log_walk *walk;
    const char *dir;
};

static int on_name(void *ctx, const char *name)
{
    const struct segment_list *l = ctx;
    return walk_add(l->walk, l->dir, name);
}

static int by_id(const void *a, const void *b)
{
    const struct log_segment *x = a;
    const struct log_segment *y = b;
    if (x->id != y->id) {
        return x->id < y->id ? -1 : 1;
    }
    return strcmp(x->name, y->name);
}

/* A single file may have any name. */
static int walk_add_file(struct log_walk *w, const char *path)
{
    const char *slash = strrchr(path, '/');
    const char *name = slash == NULL ? path : slash + 1;
    w->segments = calloc(1, sizeof(*w->segments));
    if (w->segments == NULL) {
        return ERR_NOMEM;
    }
    struct log_segment *s = &w->segments[w->n_segments++];
    uint64_t index;
    if (!segment_name_parse(name, &index, &s->id)) {
        s->id = 0;
    }
    snprintf(s->name, sizeof(s->name), "%s", name);
    snprintf(s->path, sizeof(s->path), "%s", path);
    return 0;
}

static int walk_list(struct log_walk *w, const char *path)
{
    char log_dir[INSPECT_PATH_MAX];
    if (inspect_path(log_dir, path, "log") && inspect_is_dir(log_dir)) {
        path = log_dir;
    }
    struct segment_list list = {w, path};
    int rc = file_list(path, on_name, &list);
    if (rc == 0 && w->n_segments > 1) {
        qsort(w->segments, w->n_segments, sizeof(*w->segments), by_id);
    }
    return rc == 0 && w->n_segments == 0 ? ERR_NOTFOUND : rc;
}

/* ---- headers --------------------------------------------------------------*/

static void check_header(struct log_walk *w, struct log_segment *s)
{
    uint64_t index;
    uint64_t id;
    const struct segment_header *h = &s->header;
    if (segment_name_parse(s->name, &index, &id) &&
        (id != h->segment_id || index != h->first_index)) {
        inspect_problem_add(
            w->problems, s->path, 0,
            "the file name does not match the header (segment %" PRIu64
            ", first index %" PRIu64 ")",
            h->segment_id, h->first_index);
    }
    s->id = h->segment_id;
    if (s->file_bytes < h->file_bytes) {
        inspect_problem_add(w->problems, s->path, s->file_bytes,
                            "truncated; the header says %" PRIu64 " bytes",
                            h->file_bytes);
    }
}

static int read_header(struct log_walk *w, struct log_segment *s)
{
    uint8_t data[SEGMENT_HEADER_SIZE];
    size_t n = 0;
    struct file *file = NULL;
    int rc = file_open(s->path, FILE_READ, &file);
    if (rc == 0) {
        rc = file_size(file, &s->file_bytes);
    }
    if (rc == 0) {
        rc = file_read_at(file, data, sizeof(data), 0, &n);
    }
    file_close(file);
    if (rc != 0) {
        return rc;
    }
    int bad = segment_header_decode(data, n, &s->header);
    s->header_valid = bad == 0 && s->header.block_bytes >= RECORD_BLOCK_MIN;
    if (bad == ERR_VERSION) {
        inspect_problem_add(w->problems, s->path, 8, "%s", err_text(bad));
    } else if (!s->header_valid) {
        inspect_problem_add(
            w->problems, s->path, 0,
            "damaged segment header; the frames cannot be read");
    } else {
        check_header(w, s);
    }
    return 0;
}

uint64_t log_walk_watermark(const char *path)
{
    static const char *const names[] = {"hardstate.0", "hardstate.1"};
    uint64_t watermark = 0;
    for (size_t i = 0; i < 2; i++) {
        char file[INSPECT_PATH_MAX];
        struct hardstate h;
        void *data = NULL;
        size_t size = 0;
        if (inspect_path(file, path, names[i]) &&
            file_read_all(file, HARD_BYTES_MAX, &data, &size) == 0) {
            if (hardstate_decode(data, size, &h) == 0 &&
                h.log_sequence > watermark) {
                watermark = h.log_sequence;
            }
            free(data);
        }
    }
    return watermark;
}

int log_walk_open(struct log_walk *w, const char *path)
{
    int rc = inspect_is_dir(path) ? walk_list(w, path) : walk_add_file(w, path);
    for (size_t i = 0; rc == 0 && i < w->n_segments; i++) {
        rc = read_header(w, &w->segments[i]);
    }
    w->replay.index = &w->index;
    w->replay.watermark = w->watermark;
    return rc == 0 ? log_index_init(&w->index, 0, 0) : rc;
}

void log_walk_close(struct log_walk *w)
{
    replay_free(&w->replay);
    log_index_close(&w->index);
    free(w->segments);
    w->segments = NULL;
}

/* ---- frames ---------------------------------------------------------------*/

static void take_frame(struct log_walk *w, struct log_segment *s,
                       const struct replay_frame *f)
{
    const struct frame_header *h = &f->header;
    struct body body = f->body;
    struct raftlog_entry e;
    uint64_t at = f->offset + FRAME_HEADER_SIZE;
    if (w->on_frame != NULL) {
        w->on_frame(w->ctx, s, f->offset, h);
    }
    for (uint32_t i = 0; body_next(&body, &e); i++) {
        if (w->on_entry != NULL) {
            w->on_entry(w->ctx, s, at, h->first_index + i, &e);
        }
        if ((h->flags & FRAME_COMPRESSED) == 0) {
            at += record_size(&e);
        }
    }
    if (h->n_entries > 0) {
        s->first_index = s->n_entries == 0 ? h->first_index : s->first_index;
        s->last_index = h->first_index + h->n_entries - 1;
    }
    s->n_entries += h->n_entries;
    s->n_frames++;
    s->n_compressed += (h->flags & FRAME_COMPRESSED) != 0;
    s->raw_bytes += FRAME_HEADER_SIZE + h->raw_bytes;
    s->stored_bytes += FRAME_HEADER_SIZE + h->body_bytes;
    s->end = f->offset + h->frame_bytes;
}

static void add_damage(struct log_walk *w, const struct log_segment *s,
                       const struct replay_frame *f)
{
    const char *problem = "is missing";
    if (s->ending == RECOVER_MISPLACED) {
        problem = "is replaced by another valid frame";
    } else if (s->ending == RECOVER_UNDECODABLE) {
        problem = "cannot be decompressed";
    } else if (f->header_valid) {
        problem = "has a damaged body";
    }
    inspect_problem_add(w->problems, s->path, f->offset,
                        "durable frame %" PRIu64 " (entry %" PRIu64 ") %s [%s]",
                        w->replay.sequence, w->index.last + 1, problem,
                        recover_case_name(s->ending));
}

/* Read all frames of a segment, also those after damage. */
static int walk_frames(struct log_walk *w, size_t i)
{
    /* A damaged header continues nothing. */
    static const struct segment_header unknown;
    struct log_segment *s = &w->segments[i];
    const struct log_segment *next = s + 1;
    const struct segment_header *next_header = i + 1 == w->n_segments ? NULL
                                               : next->header_valid
                                                   ? &next->header
                                                   : &unknown;
    struct replay_frame f;
    struct replay_end end;
    bool found = true;
    int rc = 0;
    s->end = s->header.block_bytes;
    while (rc == 0 && found) {
        while ((rc = replay_next(&w->replay, &f)) == 0 && f.continues) {
            take_frame(w, s, &f);
        }
        rc = rc == 0 ? replay_classify(&w->replay, &f, next_header, &end) : rc;
        if (rc != 0) {
            break;
        }
        s->ending = end.kind;
        found = false;
        if (recover_case_code(end.kind) != 0) {
            add_damage(w, s, &f);
            rc = replay_skip(&w->replay, &f, &found);
            w->chained = found;
        }
    }
    return rc;
}

static int walk_segment(struct log_walk *w, size_t i)
{
    struct log_segment *s = &w->segments[i];
    int rc = replay_open(&w->replay, s->path, FILE_READ, &s->header);
    if (!w->chained) {
        replay_begin(&w->replay, &s->header);
        w->chained = true;
    }
    rc = rc == 0 ? walk_frames(w, i) : rc;
    replay_close(&w->replay);
    return rc;
}

/* Report segments that another one refers to and that are missing. */
static void check_presence(struct log_walk *w)
{
    for (size_t i = 0; i < w->n_segments; i++) {
        const struct log_segment *s = &w->segments[i];
        uint64_t before = s->header.previous_id;
        bool missing = i == 0 ? before != 0 && s->id > w->replay.oldest
                              : before != w->segments[i - 1].id &&
                                    before >= w->replay.oldest;
        if (s->header_valid && missing && w->n_segments > 1) {
            inspect_problem_add(w->problems, s->path, 48,
                                "the previous segment, %" PRIu64 ", is missing",
                                before);
        }
    }
}

int log_walk_run(struct log_walk *w)
{
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < w->n_segments; i++) {
        struct log_segment *s = &w->segments[i];
        if (w->on_segment != NULL) {
            w->on_segment(w->ctx, s);
        }
        if (s->header_valid) {
            rc = walk_segment(w, i);
        } else {
            w->chained = false;
        }
    }
    check_presence(w);
    return rc;
}
