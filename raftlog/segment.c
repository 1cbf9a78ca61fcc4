/* After a crash, recovery finds (recover.h):
 *  segment_fill      before the rename: <id>.tmp, which it deletes
 *  segment_activate  before the rename is durable: a file in the pool; after
 * it: an empty last segment segment_recycle   before the rename is durable: a
 * segment that a durable frame has released, which it recycles */
#include "raftlog/segment.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "util/ascii.h"

/* A fill can be cancelled after each such part. */
enum { FILL_BYTES = 4 * 1024 * 1024 };

void segment_cut(struct segment *oldest, struct segment *to,
                 const struct frame_header *h)
{
    uint64_t keep = h->flags & FRAME_RESET ? 0 : h->first_index - 1;
    if ((h->flags & (FRAME_TRUNCATE | FRAME_RESET)) == 0) {
        return;
    }
    for (struct segment *s = oldest; s != to; s = s->next) {
        if (s->max_index > keep) {
            s->max_index = keep;
        }
    }
    to->max_index = h->first_index + h->n_entries - 1;
}

void segment_name(char out[SEGMENT_NAME_MAX], uint64_t first_index, uint64_t id)
{
    (void)snprintf(out, SEGMENT_NAME_MAX, "%020" PRIu64 "-%010" PRIu64 ".seg",
                   first_index, id);
}

void segment_pool_name(char out[SEGMENT_NAME_MAX], uint64_t id)
{
    (void)snprintf(out, SEGMENT_NAME_MAX, "%010" PRIu64 ".free", id);
}

/* Parse at least `width` digits, without leading zeroes if there are more. */
static const char *parse_digits(const char *at, size_t width, uint64_t *out)
{
    size_t n = strspn(at, "0123456789");
    struct bytes digits = {(const uint8_t *)at, n};
    if (n < width || n > 20 || (n > width && at[0] == '0')) {
        return NULL;
    }
    return ascii_parse_digits(digits, out) ? at + n : NULL;
}

bool segment_name_parse(const char *name, uint64_t *first_index, uint64_t *id)
{
    uint64_t index;
    uint64_t number;
    const char *at = parse_digits(name, 20, &index);
    if (at == NULL || *at != '-') {
        return false;
    }
    at = parse_digits(at + 1, 10, &number);
    if (at == NULL || strcmp(at, ".seg") != 0) {
        return false;
    }
    *first_index = index;
    *id = number;
    return true;
}

bool segment_pool_name_parse(const char *name, uint64_t *id)
{
    uint64_t number;
    const char *at = parse_digits(name, 10, &number);
    if (at == NULL || strcmp(at, ".free") != 0) {
        return false;
    }
    *id = number;
    return true;
}

static int fail(struct err_info *info, int code, const char *what,
                const char *path)
{
    return err_set(info, code, "%s %s: %s", what, path, err_text(code));
}

/* A failure to open a file can be retried: nothing was written. */
static int retriable(int code)
{
    return code == ERR_IO ? ERR_AGAIN : code;
}

/* A failed sync must not be retried, whatever its errno: the kernel reports it
 * once, and the next one would prove nothing. */
static int final(int code)
{
    return code == 0 ? 0 : ERR_IO;
}

static int fill(struct file *file, uint64_t bytes, uint64_t part_bytes,
                const bool *cancelled)
{
    int rv = 0;
    for (uint64_t at = 0; rv == 0 && at < bytes; at += FILL_BYTES) {
        uint64_t left = bytes - at;
        if (cancelled != NULL && __atomic_load_n(cancelled, __ATOMIC_RELAXED)) {
            return ERR_STOPPED;
        }
        rv = file_fill(file, at, left < FILL_BYTES ? left : FILL_BYTES,
                       part_bytes);
    }
    return rv;
}

int segment_fill(const char *pool_dir, uint64_t id, uint64_t bytes,
                 uint64_t part_bytes, const bool *cancelled,
                 struct err_info *info)
{
    char name[SEGMENT_NAME_MAX];
    char path[FILE_PATH_MAX];
    char temporary[FILE_PATH_MAX];
    struct file *file = NULL;
    int rv;
    segment_pool_name(name, id);
    (void)file_path(path, pool_dir, name);
    (void)snprintf(name, sizeof name, "%010" PRIu64 ".tmp", id);
    (void)file_path(temporary, pool_dir, name);
    rv = file_open(temporary,
                   FILE_WRITE | FILE_CREATE | FILE_IN_PLACE | FILE_DIRECT,
                   &file);
    if (rv != 0) {
        return fail(info, retriable(rv), "cannot create", temporary);
    }
    rv = part_bytes > 0 ? fill(file, bytes, part_bytes, cancelled)
                        : file_reserve(file, bytes);
    if (rv != 0) {
        (void)fail(info, rv, "cannot fill", temporary);
        goto err_unlink;
    }
    file_drop_cache(file);
    file_close(file);
    file = NULL;
    rv = file_rename(temporary, path);
    if (rv != 0) {
        (void)fail(info, rv, "cannot rename", temporary);
        goto err_unlink;
    }
    rv = final(file_sync_dir(pool_dir));
    return rv == 0 ? 0 : fail(info, rv, "cannot sync", pool_dir);

err_unlink:
    file_close(file);
    (void)file_unlink(temporary);
    return rv;
}

static int write_header(struct file *file, const struct segment_header *header)
{
    void *block = file_buffer_new(header->block_bytes);
    int rv;
    if (block == NULL) {
        return ERR_NOMEM;
    }
    segment_header_encode(header, block, header->block_bytes);
    rv = file_write_at(file, block, header->block_bytes, 0);
    if (rv == 0) {
        rv = final(file_sync(file));
    }
    file_buffer_free(block, header->block_bytes);
    return rv;
}

int segment_activate(const char *log_dir, const char *pool_dir,
                     uint64_t pool_id, const struct segment_header *header,
                     struct file **out, struct err_info *info)
{
    char name[SEGMENT_NAME_MAX];
    char from[FILE_PATH_MAX];
    char to[FILE_PATH_MAX];
    struct file *file = NULL;
    uint64_t bytes;
    int rv;
    segment_pool_name(name, pool_id);
    (void)file_path(from, pool_dir, name);
    segment_name(name, header->first_index, header->segment_id);
    (void)file_path(to, log_dir, name);
    rv = file_open(from, FILE_WRITE | FILE_DIRECT, &file);
    if (rv != 0) {
        return fail(info, retriable(rv), "cannot open", from);
    }
    if (file_size(file, &bytes) == 0 && bytes < header->file_bytes) {
        (void)file_unlink(from);
        rv = fail(info, ERR_NOTFOUND, "cannot find the end of", from);
        goto err_close;
    }
    rv = write_header(file, header);
    if (rv != 0) {
        (void)fail(info, rv, "cannot write the header of", from);
        goto err_close;
    }
    rv = file_rename(from, to);
    if (rv != 0) {
        (void)fail(info, rv, "cannot rename to", to);
        goto err_close;
    }
    /* The new name first: if only the removal of the old one were durable, the
     * file would be lost. */
    rv = final(file_sync_dir(log_dir));
    if (rv == 0) {
        rv = final(file_sync_dir(pool_dir));
    }
    if (rv != 0) {
        (void)fail(info, rv, "cannot sync the directory of", to);
        goto err_close;
    }
    *out = file;
    return 0;

err_close:
    file_close(file);
    return rv;
}

int segment_recycle(const char *log_dir, const char *pool_dir, const char *name,
                    uint64_t id, bool *keep, struct err_info *info)
{
    char pool_name[SEGMENT_NAME_MAX];
    char from[FILE_PATH_MAX];
    char to[FILE_PATH_MAX];
    int rv;
    (void)file_path(from, log_dir, name);
    segment_pool_name(pool_name, id);
    (void)file_path(to, pool_dir, pool_name);
    rv = *keep ? file_rename(from, to) : file_unlink(from);
    if ((rv == ERR_NOSPACE || rv == ERR_NOTFOUND) && *keep) {
        *keep = false;
        rv = file_unlink(from);
    }
    if (rv == ERR_NOTFOUND) {
        return 0;
    }
    if (rv != 0) {
        return fail(info, rv, "cannot take out of the log:", from);
    }
    rv = *keep ? final(file_sync_dir(pool_dir)) : 0;
    if (rv == 0) {
        rv = final(file_sync_dir(log_dir));
    }
    return rv == 0 ? 0 : fail(info, rv, "cannot sync", log_dir);
}
