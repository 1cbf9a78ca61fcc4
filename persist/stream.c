/* The stream stores the first error, because programs often ignore the results
 * of fwrite and fread, and rewind has none. */
#include "persist/stream.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/types.h>

enum { PIECE_SIZE = 64 * 1024, KEY_SIZE = 16 };

struct stream {
    struct snapshot_writer *writer;
    struct snapshot_reader *reader;
    struct snapshot_reader *own_reader; /* opened for a seek backward */
    const char *path;
    uint64_t n_pieces;
    uint64_t position;
    bool is_closed;
    int failed;
    struct err_info info;
    size_t used;        /* bytes written to piece */
    struct bytes value; /* the piece that was read last */
    uint64_t value_at;  /* its position */
    bool is_at_end;     /* of the reader */
    uint8_t piece[PIECE_SIZE];
    char buffer[PIECE_SIZE]; /* used by stdio */
};

static int flush_piece(struct stream *s)
{
    char key[KEY_SIZE + 1];
    struct snapshot_record record;

    if (s->used == 0 || s->failed != 0) {
        return s->failed;
    }
    (void)snprintf(key, sizeof key, "%016" PRIu64, s->n_pieces++);
    memset(&record, 0, sizeof record);
    record.kind = SNAPSHOT_KEY;
    record.key.data = (const uint8_t *)key;
    record.key.size = KEY_SIZE;
    record.value.data = s->piece;
    record.value.size = s->used;
    s->failed = snapshot_writer_add(s->writer, &record);
    if (s->failed != 0) {
        (void)err_set(&s->info, s->failed, "cannot write the snapshot: %s",
                      err_text(s->failed));
    }
    s->used = 0;
    return s->failed;
}

static ssize_t on_write(void *cookie, const char *data, size_t size)
{
    struct stream *s = cookie;
    size_t left = size;

    while (left > 0 && s->failed == 0) {
        size_t n = PIECE_SIZE - s->used < left ? PIECE_SIZE - s->used : left;
        memcpy(s->piece + s->used, data, n);
        s->used += n;
        data += n;
        left -= n;
        if (s->used == PIECE_SIZE) {
            (void)flush_piece(s);
        }
    }
    if (s->failed != 0) {
        errno = s->failed == ERR_NOSPACE ? ENOSPC : EIO;
        return 0;
    }
    s->position += size;
    return (ssize_t)size;
}

/* Written pieces are compressed and cannot change, so a seek must not move.
 * ftell is such a seek. */
static int on_write_seek(void *cookie, off64_t *offset, int whence)
{
    struct stream *s = cookie;

    if ((uint64_t)*offset == (whence == SEEK_SET ? s->position : 0)) {
        *offset = (off64_t)s->position;
        return 0;
    }
    if (s->failed == 0) {
        s->failed = err_set(&s->info, ERR_STOPPED,
                            "cannot seek while a snapshot is written: make the "
                            "callback write in order; nothing has changed");
    }
    errno = ESPIPE;
    return -1;
}

/* Read the piece that has a position. Returns false after an error, and at the
 * end, where value_at is the size of the stream. */
static bool find_piece(struct stream *s, uint64_t position)
{
    if (position < s->value_at && s->failed == 0) {
        snapshot_reader_close(s->own_reader);
        s->own_reader = NULL;
        s->failed = snapshot_reader_open(s->path, &s->own_reader, &s->info);
        s->reader = s->own_reader;
        s->value_at = s->value.size = 0;
        s->is_at_end = false;
    }
    while (s->failed == 0 && !s->is_at_end &&
           position >= s->value_at + s->value.size) {
        struct snapshot_record record;
        int rv = snapshot_reader_next(s->reader, &record, &s->info);

        s->value_at += s->value.size;
        s->value = rv > 0 ? record.value : (struct bytes){NULL, 0};
        s->is_at_end = rv == 0;
        s->failed = rv < 0 ? rv : 0;
    }
    if (s->failed != 0) {
        errno = EIO;
    }
    return s->failed == 0 && !s->is_at_end;
}

static ssize_t on_read(void *cookie, char *data, size_t size)
{
    struct stream *s = cookie;
    size_t skipped, n;

    if (!find_piece(s, s->position)) {
        return s->failed != 0 ? -1 : 0;
    }
    skipped = (size_t)(s->position - s->value_at);
    n = s->value.size - skipped < size ? s->value.size - skipped : size;
    memcpy(data, s->value.data + skipped, n);
    s->position += n;
    return (ssize_t)n;
}

static int on_read_seek(void *cookie, off64_t *offset, int whence)
{
    struct stream *s = cookie;
    uint64_t to = (uint64_t)*offset;

    if (whence == SEEK_END) {
        (void)find_piece(s, UINT64_MAX);
        to += s->value_at;
    } else if (whence == SEEK_CUR) {
        to += s->position;
    }
    if (to > INT64_MAX && s->failed == 0) {
        s->failed =
            err_set(&s->info, ERR_STOPPED,
                    "the callback cannot seek before the start of %s", s->path);
        errno = EINVAL;
    }
    if (s->failed != 0) {
        return -1;
    }
    s->position = to;
    *offset = (off64_t)to;
    return 0;
}

static int on_close(void *cookie)
{
    struct stream *s = cookie;

    s->is_closed = true;
    return 0;
}

static int open_file(struct stream *s, const char *mode,
                     cookie_io_functions_t functions, struct stream **out,
                     FILE **file)
{
    FILE *f = fopencookie(s, mode, functions);

    if (f == NULL) {
        free(s);
        return ERR_NOMEM;
    }
    (void)setvbuf(f, s->buffer, _IOFBF, sizeof s->buffer);
    *out = s;
    *file = f;
    return 0;
}

int stream_to(struct snapshot_writer *writer, struct stream **out, FILE **file)
{
    static const cookie_io_functions_t functions = {
        .write = on_write, .seek = on_write_seek, .close = on_close};
    struct stream *s = calloc(1, sizeof *s);

    if (s == NULL) {
        return ERR_NOMEM;
    }
    s->writer = writer;
    return open_file(s, "w", functions, out, file);
}

int stream_from(struct snapshot_reader *reader, const char *path,
                struct stream **out, FILE **file)
{
    static const cookie_io_functions_t functions = {
        .read = on_read, .seek = on_read_seek, .close = on_close};
    struct stream *s = calloc(1, sizeof *s);

    if (s == NULL) {
        return ERR_NOMEM;
    }
    s->reader = reader;
    s->path = path;
    return open_file(s, "r", functions, out, file);
}

int stream_finish(struct stream *s, FILE *file, struct err_info *info)
{
    bool has_error = false;
    int rv;

    /* Close the file first, because its buffer is part of s. */
    if (!s->is_closed) {
        has_error = ferror(file) != 0;
        has_error |= fclose(file) != 0;
    }
    /* stdio refuses some operations without a call of the functions above. */
    if (has_error && s->failed == 0) {
        s->failed = err_set(&s->info, ERR_STOPPED,
                            "an operation of the callback failed: this stream "
                            "can only %s bytes",
                            s->writer != NULL ? "write" : "read");
    }
    rv = flush_piece(s);
    if (rv != 0) {
        *info = s->info;
    }
    snapshot_reader_close(s->own_reader);
    free(s);
    return rv;
}
