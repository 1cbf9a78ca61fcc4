/* Lists the parts of a directory; salvage_join.c builds the state.
 *
 * Each frame has its own checksums and names its position. So it is read
 * without the header of its segment, and without the frames around it. */
#include "cli/backup/restore/salvage_parts.h"

#include <stdlib.h>
#include <string.h>

#include "cli/backup/load/replay.h"
#include "cli/inspect/entry.h"
#include "cli/output/clock.h"
#include "node/wire/members_file.h"
#include "node/wire/wire.h"
#include "persist/entry.h"
#include "raftlog/segment.h"
#include "util/array.h"
#include "util/number.h"

/* The search of one folder. */
struct search {
    struct salvage_parts *parts;
    char folder[FILE_PATH_MAX];
    size_t first_piece;
    struct hardstate hard; /* of the log in the folder; zeroes: none */
    uint64_t sequence;     /* of the last intact frame of that log */
};

/* ---- facts ---- */

static int add_position(struct salvage_parts *p, uint64_t index, uint64_t term,
                        bool is_committed)
{
    return salvage_line_add(
        &p->line, (struct salvage_run){term, index, index, SALVAGE_UNKNOWN},
        is_committed);
}

/* Closes conf. */
static void take_members(struct salvage_parts *p, uint64_t index,
                         struct raft_configuration *conf)
{
    if (index > p->members_index) {
        p->members_index = index;
        p->n_members = conf->n;
        for (unsigned i = 0; i < conf->n; i++) {
            struct cluster_member *m = &p->members[i];
            m->id = conf->servers[i].id;
            m->role = conf->servers[i].role;
            (void)snprintf(m->address, sizeof m->address, "%s",
                           conf->servers[i].address);
        }
    }
    raft_configuration_close(conf);
}

static void add_members(struct salvage_parts *p, uint64_t index,
                        const void *data, size_t size)
{
    struct raft_configuration conf;
    if (size > 0 && wire_configuration_decode(data, size, &conf) == 0) {
        take_members(p, index, &conf);
    }
}

bool salvage_read_hard_state(const char *folder, struct hardstate *out)
{
    enum { SLOT_BYTES_MAX = 1 << 20 };
    static const char *const names[] = {"hardstate.0", "hardstate.1"};
    bool is_found = false;
    for (size_t i = 0; i < HARDSTATE_SLOTS; i++) {
        char path[FILE_PATH_MAX];
        struct hardstate h;
        void *data = NULL;
        size_t size = 0;
        if (file_path(path, folder, names[i]) == 0 &&
            file_read_all(path, SLOT_BYTES_MAX, &data, &size) == 0 &&
            hardstate_decode(data, size, &h) == 0 &&
            (!is_found || h.sequence > out->sequence ||
             (h.sequence == out->sequence &&
              h.log_sequence > out->log_sequence))) {
            *out = h;
            is_found = true;
        }
        free(data);
    }
    return is_found;
}

/* ---- snapshots ---- */

/* A manifest also shows files that are gone. */
static int read_manifest(struct salvage_parts *p, const char *folder)
{
    struct snapshot_manifest m = {.n_files = 0};
    int rv = 0;
    (void)snapshot_manifest_read(folder, p->cluster_id, &m, NULL);
    for (unsigned i = 0; rv == 0 && i < m.n_files; i++) {
        rv = add_position(p, m.files[i].to, m.files[i].to_term, true);
        p->chain_to = number_max(p->chain_to, m.files[i].to);
    }
    add_members(p, m.configuration_index, m.configuration,
                m.configuration_size);
    snapshot_manifest_clear(&m);
    return rv;
}

/* The name has the range too. */
static void read_name(struct salvage_file *f)
{
    char *end = strchr(f->file.name, '-');
    if (snapshot_name_is_valid(f->file.name)) {
        f->is_damaged = true;
        f->file.from = f->file.name[0] == 'd' ? strtoull(end + 1, &end, 10) : 0;
        f->file.to = strtoull(end + 1, NULL, 10);
    }
}

/* Read the header. The records are checked when they are needed. */
static int read_snapshot(struct salvage_parts *p, struct salvage_file *f)
{
    struct snapshot_reader *reader = NULL;
    struct file *file = NULL;
    char path[FILE_PATH_MAX];
    int rv = file_path(path, f->folder, f->file.name);
    rv = rv == 0 ? file_open(path, FILE_READ, &file) : rv;
    rv = rv == 0 ? file_size(file, &f->file.size) : rv;
    file_close(file);
    rv = rv == 0 ? snapshot_reader_open(path, &reader, p->info) : rv;
    if (rv != 0) {
        read_name(f);
        return rv;
    }
    const struct snapshot_meta *m = snapshot_reader_meta(reader);
    if (memcmp(m->cluster_id, p->cluster_id, sizeof m->cluster_id) == 0) {
        f->is_usable = true;
        f->file.from = m->from;
        f->file.to = m->to;
        f->file.to_term = m->to_term;
        f->file.state_hash = m->state_hash;
        f->clock_ms = m->clock_ms;
        p->clock_ms = m->clock_ms > p->clock_ms ? m->clock_ms : p->clock_ms;
        add_members(p, m->configuration_index, m->configuration,
                    m->configuration_size);
        rv = add_position(p, m->to, m->to_term, true);
    }
    snapshot_reader_close(reader);
    return rv;
}

/* ---- segments ---- */

static int read_bytes(struct salvage_parts *p, size_t file, uint64_t offset,
                      size_t size, const uint8_t **out)
{
    static const struct segment_header any = {.file_bytes = UINT64_MAX};
    struct replay *r = &p->reader;
    char path[FILE_PATH_MAX];
    int rv = 0;
    if (r->file == NULL || p->open_file != file) {
        replay_close(r);
        r->skips_bad_blocks = true;
        p->open_file = file;
        rv = file_path(path, p->files[file].folder, p->files[file].file.name);
        rv = rv == 0 ? replay_open(r, path, FILE_READ, &any) : rv;
    }
    rv = rv == 0 && offset + size > r->limit ? ERR_CORRUPT : rv;
    return rv == 0 ? replay_read(r, offset, size, out) : rv;
}

int salvage_parts_frame(struct salvage_parts *p, size_t file, uint64_t offset,
                        struct replay_frame *out)
{
    struct frame_header *h = &out->header;
    const uint8_t *at = NULL;
    int rv = read_bytes(p, file, offset, FRAME_HEADER_SIZE, &at);
    rv = rv == 0 ? frame_header_decode(at, FRAME_HEADER_SIZE, p->cluster_id, h)
                 : rv;
    rv = rv == 0 && h->segment_id != p->files[file].segment_id ? ERR_CORRUPT
                                                               : rv;
    out->offset = offset;
    out->header_valid = rv == 0;
    rv = rv == 0 ? read_bytes(p, file, offset, h->frame_bytes, &at) : rv;
    rv = rv == 0 && !frame_body_valid(h, at) ? ERR_CORRUPT : rv;
    rv = rv == 0 ? body_open(h, at, &p->reader.buffer, &out->body) : rv;
    out->body_valid = rv == 0;
    p->progress.n_items += out->body_valid;
    progress_update(&p->progress, clock_now_ms());
    return salvage_is_damage(rv) ? 0 : rv;
}

static int add_pieces(struct salvage_parts *p, size_t file,
                      struct replay_frame *f)
{
    uint64_t index = f->header.first_index, term = f->header.previous_term;
    size_t first = p->n_pieces;
    struct raftlog_entry e;
    struct entry ignored;
    int rv = 0;
    for (; body_next(&f->body, &e); index++, term = e.term) {
        if (p->n_pieces == first || e.term != term) {
            if (array_reserve(&p->pieces, &p->pieces_capacity, p->n_pieces + 1,
                              sizeof *p->pieces) != 0) {
                return ERR_NOMEM;
            }
            p->pieces[p->n_pieces++] =
                (struct salvage_piece){{e.term, index, index, term},
                                       file,
                                       f->offset,
                                       checksum(e.data, e.size, 0)};
        }
        p->pieces[p->n_pieces - 1].run.last = index;
        p->clock_ms = inspect_entry_clock(&e, p->clock_ms);
        p->is_library |= entry_decode(e.kind, e.data, e.size, &ignored) == 0;
        if (e.kind == REPLAY_CONFIGURATION) {
            add_members(p, index, e.data, e.size);
        }
    }
    for (size_t i = first; rv == 0 && i < p->n_pieces; i++) {
        rv = salvage_line_add(&p->line, p->pieces[i].run, false);
    }
    return rv;
}

/* Only the header of a frame is left, which has truncated this log at index. */
static void add_truncation(const struct search *s, uint64_t index)
{
    struct salvage_parts *p = s->parts;
    for (size_t i = p->n_pieces; i-- > s->first_piece;) {
        const struct salvage_run *run = &p->pieces[i].run;
        if (run->last >= index) {
            salvage_line_replace(
                &p->line, run->first > index ? run->first : index, run->term);
        }
        if (run->first <= index) {
            return;
        }
    }
}

static int add_frame(struct search *s, size_t file, struct replay_frame *f)
{
    const struct frame_header *h = &f->header;
    int rv =
        add_position(s->parts, h->first_index - 1, h->previous_term, false);
    if (!f->body_valid) {
        if ((h->flags & FRAME_TRUNCATE) != 0) {
            add_truncation(s, h->first_index);
        }
        return rv;
    }
    /* damaged/ can also have the log after a repair. */
    if (h->hard_sequence <= s->hard.sequence && h->sequence > s->sequence) {
        s->sequence = h->sequence;
    }
    return rv == 0 ? add_pieces(s->parts, file, f) : rv;
}

static int read_segment(struct search *s, size_t file)
{
    struct salvage_parts *p = s->parts;
    struct segment_header header;
    const uint8_t *at = NULL;
    uint64_t offset = RECORD_BLOCK_MIN;
    int rv = read_bytes(p, file, 0, SEGMENT_HEADER_SIZE, &at);
    if (rv == 0 && segment_header_decode(at, SEGMENT_HEADER_SIZE, &header) ==
                       ERR_VERSION) {
        return ERR_VERSION;
    }
    while (rv == 0 && offset < p->reader.limit) {
        struct replay_frame f;
        rv = salvage_parts_frame(p, file, offset, &f);
        rv = rv == 0 && f.header_valid ? add_frame(s, file, &f) : rv;
        offset += f.header_valid ? f.header.frame_bytes : RECORD_BLOCK_MIN;
    }
    return rv;
}

/* ---- folders ---- */

static int add_file(void *ctx, const char *name)
{
    const struct search *s = ctx;
    struct salvage_parts *p = s->parts;
    struct salvage_file f = {.segment_id = 0};
    char plain[sizeof f.file.name]; /* without the suffix of file_move_aside */
    uint64_t index;
    if (strlen(name) >= sizeof plain) {
        return 0;
    }
    (void)stpcpy(f.file.name, name);
    (void)stpcpy(plain, name);
    plain[strcspn(plain, "~")] = '\0';
    if (!segment_name_parse(plain, &index, &f.segment_id) &&
        strstr(name, "base-") != name && strstr(name, "delta-") != name) {
        return 0;
    }
    if (array_reserve(&p->files, &p->files_capacity, p->n_files + 1,
                      sizeof f) != 0 ||
        (f.folder = strdup(s->folder)) == NULL) {
        return ERR_NOMEM;
    }
    p->files[p->n_files++] = f;
    return 0;
}

static int by_segment_id(const void *a, const void *b)
{
    const struct salvage_file *x = a, *y = b;
    if (x->segment_id != y->segment_id) {
        return x->segment_id < y->segment_id ? -1 : 1;
    }
    return strcmp(x->file.name, y->file.name);
}

static int search_folder(struct search *s)
{
    struct salvage_parts *p = s->parts;
    size_t first = p->n_files;
    int rv = read_manifest(p, s->folder);
    rv = rv == 0 ? file_list(s->folder, add_file, s) : rv;
    if (rv != 0 && rv != ERR_NOTFOUND) {
        return err_set(p->info, rv, "cannot read the files of %s: %s",
                       s->folder, err_text(rv));
    }
    if (p->n_files > first) {
        qsort(p->files + first, p->n_files - first, sizeof *p->files,
              by_segment_id);
    }
    s->first_piece = p->n_pieces;
    for (size_t i = first; i < p->n_files; i++) {
        struct salvage_file *f = &p->files[i];
        rv = f->segment_id != 0 ? read_segment(s, i) : read_snapshot(p, f);
        if (rv != 0 && !salvage_is_damage(rv)) {
            return err_set(p->info, rv, "cannot read %s/%s: %s", s->folder,
                           f->file.name, err_text(rv));
        }
    }
    return 0;
}

int salvage_parts_find(struct salvage_parts *p, const char *dir,
                       bool *lacks_end)
{
    static const char *const folders[] = {"snapshots", "damaged", "log"};
    struct raft_configuration conf;
    uint64_t index;
    int rv = 0;
    if (last_members_load(dir, &index, &conf) == 0) {
        take_members(p, index, &conf);
    }
    *lacks_end = false;
    for (size_t i = 0; rv == 0 && i < sizeof folders / sizeof *folders; i++) {
        struct search s = {.parts = p};
        (void)file_path(s.folder, dir, folders[i]);
        (void)salvage_read_hard_state(
            strcmp(folders[i], "log") == 0 ? dir : s.folder, &s.hard);
        rv = search_folder(&s);
        *lacks_end |= s.sequence < s.hard.log_sequence &&
                      s.hard.log_sequence % HARDSTATE_SKIP_FRAMES != 0;
    }
    return rv;
}

void salvage_parts_close(struct salvage_parts *p)
{
    for (size_t i = 0; i < p->n_files; i++) {
        free(p->files[i].folder);
    }
    free(p->files);
    free(p->pieces);
    replay_free(&p->reader);
    salvage_line_close(&p->line);
}
