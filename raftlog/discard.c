/* raftlog_discard: moves the segments of a damaged log out of the way, so that
 * other nodes can send their entries again.
 *
 * Order: the hard state is copied; it records that the log is discarded and
 * what may be missing; then the segments move; then raftlog_open creates an
 * empty log. From the second step on, the watermark is beyond the old log, so
 * raftlog_open refuses its segments: after a crash, and if they ever return.
 *
 * Term and vote must be intact, or the node could vote twice in a term (Raft
 * paper, figure 2). So they are compared with all frames that can still be
 * read, also those after the damage.
 *
 * raftlog_erase deletes a log that holds nothing. */
#include "raftlog/raftlog.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "util/array.h"
#include "util/file.h"
#include "raftlog/hardstate.h"
#include "raftlog/record.h"
#include "raftlog/segment.h"

enum { READ_BYTES = 1024 * 1024 };

struct discard {
    const struct raftlog_options *options;
    char log_dir[FILE_PATH_MAX];
    char (*names)[SEGMENT_NAME_MAX];
    size_t n_names, capacity;
    struct hardstate_loaded hard;
    bool is_hard_behind; /* the log was written after a newer hard state */
};

static int failed(struct err_info *info, int rv, const char *verb,
                  const char *name)
{
    return err_set(info, rv, "cannot %s %s: %s", verb, name, err_text(rv));
}

static int add_name(void *ctx, const char *name)
{
    struct discard *d = ctx;
    uint64_t index, id;

    if (!segment_name_parse(name, &index, &id)) {
        return 0;
    }
    if (array_reserve(&d->names, &d->capacity, d->n_names + 1,
                      sizeof *d->names) != 0) {
        return ERR_NOMEM;
    }
    memcpy(d->names[d->n_names++], name, strlen(name) + 1);
    return 0;
}

/* Frames begin at multiples of the smallest block, whatever the header says. */
static void check_frames(struct discard *d, uint64_t id, const uint8_t *data,
                         size_t size)
{
    for (size_t at = 0; at + RECORD_BLOCK_MIN <= size; at += RECORD_BLOCK_MIN) {
        struct frame_header h;
        if (frame_header_decode(data + at, RECORD_BLOCK_MIN,
                                d->options->cluster_id, &h) == 0 &&
            h.segment_id == id && h.hard_sequence > d->hard.state.sequence) {
            d->is_hard_behind = true;
        }
    }
}

static int check_segment(struct discard *d, const char *name, uint8_t *buffer)
{
    char path[FILE_PATH_MAX];
    struct file *file;
    uint64_t index, id;
    uint64_t offset = 0;
    size_t n = READ_BYTES;
    int rv = file_path(path, d->log_dir, name);

    rv = rv == 0 ? file_open(path, FILE_READ, &file) : rv;
    if (rv != 0) {
        return rv;
    }
    (void)segment_name_parse(name, &index, &id);
    while (rv == 0 && n == READ_BYTES) {
        rv = file_read_at(file, buffer, READ_BYTES, offset, &n);
        if (rv == 0) {
            struct segment_header h;
            d->is_hard_behind |= offset == 0 &&
                                 segment_header_decode(buffer, n, &h) == 0 &&
                                 hardstate_precedes(&d->hard, &h);
            check_frames(d, id, buffer, n);
        }
        offset += n;
    }
    file_drop_cache(file);
    file_close(file);
    return rv;
}

static int check_segments(struct discard *d, struct err_info *info)
{
    uint8_t *buffer = malloc(READ_BYTES);
    int rv = buffer == NULL ? ERR_NOMEM : 0;

    for (size_t i = 0; rv == 0 && i < d->n_names; i++) {
        rv = check_segment(d, d->names[i], buffer);
    }
    free(buffer);
    return rv == 0 ? 0 : failed(info, rv, "read the log in", d->log_dir);
}

/* Keep the watermark with the segments: it shows whether their end is missing.
 * After an earlier discard, the copy of that time stays. */
static int save_watermark(const struct hardstate_loaded *hard,
                          const char *to_dir, struct err_info *info)
{
    struct hardstate copy = hard->state;
    int rv = file_make_dir_durable(to_dir);

    if (rv != 0) {
        return failed(info, rv, "create", to_dir);
    }
    copy.log_sequence = hard->log_sequence;
    return copy.discarded
               ? 0
               : hardstate_create(to_dir, &copy, 0, RECORD_BLOCK_MIN, info);
}

/* Write both slots, so that no older state is found. */
static int record_loss(const char *data_dir, struct hardstate_loaded *hard,
                       struct err_info *info)
{
    struct hardstate *state = &hard->state;
    size_t block_bytes = 0;
    int rv = file_direct_alignment(data_dir, &block_bytes);

    if (rv != 0) {
        return failed(info, rv, "use", data_dir);
    }
    if (block_bytes < RECORD_BLOCK_MIN) {
        block_bytes = RECORD_BLOCK_MIN;
    }
    state->sequence++;
    hardstate_skip_frames(hard);
    memset(state->unsynced_boot_id, 0, sizeof state->unsynced_boot_id);
    state->data_loss = true;
    state->data_loss_term = state->term;
    state->discarded = true;
    rv = hardstate_create(data_dir, state, !hard->slot, block_bytes, info);
    return rv == 0 ? hardstate_create(data_dir, state, hard->slot, block_bytes,
                                      info)
                   : rv;
}

static int move_segments(const struct discard *d, const char *to_dir,
                         struct err_info *info)
{
    int rv = 0;

    for (size_t i = 0; rv == 0 && i < d->n_names; i++) {
        rv = file_move_aside(d->log_dir, d->names[i], to_dir);
    }
    rv = rv == 0 ? file_sync_dir(to_dir) : rv;
    rv = rv == 0 && d->n_names > 0 ? file_sync_dir(d->log_dir) : rv;
    return rv == 0 ? 0 : failed(info, rv, "move the log to", to_dir);
}

static int delete_file(const char *dir, const char *name)
{
    char path[FILE_PATH_MAX];
    int rv = file_path(path, dir, name);

    rv = rv == 0 ? file_unlink(path) : rv;
    return rv == ERR_NOTFOUND ? 0 : rv;
}

int raftlog_erase(const char *data_dir, struct err_info *info)
{
    struct discard d = {.options = NULL};
    int rv = file_path(d.log_dir, data_dir, "log");

    rv = rv == 0 ? file_list(d.log_dir, add_name, &d) : rv;
    for (size_t i = 0; rv == 0 && i < d.n_names; i++) {
        rv = delete_file(d.log_dir, d.names[i]);
    }
    free(d.names);
    rv = rv == 0 ? file_sync_dir(d.log_dir) : rv;
    rv = rv == 0 || rv == ERR_NOTFOUND ? delete_file(data_dir, "hardstate.0")
                                       : rv;
    rv = rv == 0 ? delete_file(data_dir, "hardstate.1") : rv;
    rv = rv == 0 ? file_sync_dir(data_dir) : rv;
    return rv == 0 ? 0 : failed(info, rv, "delete the log in", data_dir);
}

int raftlog_discard(const char *data_dir, const struct raftlog_options *options,
                    const char *to_dir, struct err_info *info)
{
    struct discard d = {.options = options};
    int rv = hardstate_load(data_dir, options, &d.hard, info);

    if (rv != 0) {
        return rv;
    }
    if (d.hard.missing) {
        return err_set(info, ERR_CORRUPT,
                       "%s/hardstate.0 and hardstate.1 are missing", data_dir);
    }
    rv = file_path(d.log_dir, data_dir, "log");
    rv = rv == 0 ? file_list(d.log_dir, add_name, &d) : rv;
    if (rv != 0 && rv != ERR_NOTFOUND) {
        rv = failed(info, rv, "list", d.log_dir);
        goto out;
    }
    rv = check_segments(&d, info);
    if (rv == 0 && d.is_hard_behind) {
        rv = err_set(info, ERR_CORRUPT,
                     "%s/hardstate.0 and hardstate.1 are older than the log: "
                     "a vote or term is lost",
                     data_dir);
    }
    rv = rv == 0 ? save_watermark(&d.hard, to_dir, info) : rv;
    rv = rv == 0 ? record_loss(data_dir, &d.hard, info) : rv;
    rv = rv == 0 ? move_segments(&d, to_dir, info) : rv;
out:
    free(d.names);
    return rv;
}
