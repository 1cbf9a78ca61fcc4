/* The stream stores the first error, because programs often ignore the results
 * of fwrite and fread, and rewind has none. */
#include "persist/stream.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/types.h>

#include "util/number.h"

enum { PIECE_SIZE = 64 * 1024, KEY_SIZE = 16 };

struct stream {
    struct snapshot_writer *writer;
    struct stream_patches *patches;
    struct snapshot_reader *reader;
    uint64_t n_pieces; /* that the writer has */
    uint64_t position;
    uint64_t size; /* UINT64_MAX until a reader has reached the end */
    bool is_closed;
    int failed;
    struct err_info info;
    size_t used;        /* bytes written to piece */
    struct bytes value; /* the piece that was read last */
    uint64_t value_at;  /* its position */
    uint8_t piece[PIECE_SIZE];
    char buffer[PIECE_SIZE]; /* used by stdio */
};

static int check_write(struct stream *s, int rv)
{
    if (rv != 0) {
        s->failed = err_set(&s->info, rv, "cannot write the snapshot: %s",
                            err_text(rv));
    }
    return rv;
}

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
    s->used = 0;
    return check_write(s, snapshot_writer_add(s->writer, &record));
}

/* Write a part of the data at the position, or of the zeroes that precede a
 * position after the end. Returns the number of bytes of data. */
static size_t write_part(struct stream *s, struct bytes data)
{
    uint64_t start = s->n_pieces * PIECE_SIZE;
    size_t at;

    if (s->position < start) {
        data.size = number_min(data.size, start - s->position);
        (void)check_write(s, stream_patches_add(s->patches, s->position, data));
        return data.size;
    }
    at = number_min(s->position - start, PIECE_SIZE);
    data.size = number_min(data.size, PIECE_SIZE - at);
    if (at > s->used) {
        memset(s->piece + s->used, 0, at - s->used);
    }
    memcpy(s->piece + at, data.data, data.size);
    s->used = number_max(s->used, at + data.size);
    if (at == PIECE_SIZE) {
        (void)flush_piece(s);
    }
    return data.size;
}

static ssize_t on_write(void *cookie, const char *data, size_t size)
{
    struct stream *s = cookie;
    struct bytes left = {(const uint8_t *)data, size};

    while (left.size > 0 && s->failed == 0) {
        size_t n = write_part(s, left);

        left = bytes_after(left, n);
        s->position += n;
    }
    s->size = s->n_pieces * PIECE_SIZE + s->used;
    if (s->failed != 0) {
        errno = s->failed == ERR_NOSPACE ? ENOSPC : EIO;
        return 0;
    }
    return (ssize_t)size;
}

/* Read the piece that has a position. Returns false after an error, and at the
 * end. Only the last piece is shorter than PIECE_SIZE. */
static bool find_piece(struct stream *s, uint64_t position)
{
    uint64_t n = snapshot_reader_n_records(s->reader);
    uint64_t number = number_min(position / PIECE_SIZE, n > 0 ? n - 1 : 0);

    if (s->failed == 0 && position < s->size &&
        (position < s->value_at ||
         number * PIECE_SIZE > s->value_at + s->value.size)) {
        s->failed = snapshot_reader_seek(s->reader, number, &s->info);
        s->value_at = number * PIECE_SIZE;
        s->value.size = 0;
    }
    while (s->failed == 0 && position < s->size &&
           position >= s->value_at + s->value.size) {
        struct snapshot_record record;
        int rv = snapshot_reader_next(s->reader, &record, &s->info);

        s->value_at += s->value.size;
        s->value = rv > 0 ? record.value : (struct bytes){NULL, 0};
        s->size = rv == 0 ? s->value_at : s->size;
        s->failed = rv < 0 ? rv : 0;
    }
    if (s->failed != 0) {
        errno = EIO;
    }
    return s->failed == 0 && position < s->size;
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

static int on_seek(void *cookie, off64_t *offset, int whence)
{
    struct stream *s = cookie;
    uint64_t to = (uint64_t)*offset;

    if (whence == SEEK_END) {
        if (s->reader != NULL) {
            (void)find_piece(s, INT64_MAX);
        }
        to += s->size;
    } else if (whence == SEEK_CUR) {
        to += s->position;
    }
    if (to > INT64_MAX && s->failed == 0) {
        s->failed =
            err_set(&s->info, ERR_STOPPED,
                    "the callback cannot seek before the start of a snapshot");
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

static struct stream *stream_new(struct snapshot_reader *reader,
                                 struct snapshot_writer *writer)
{
    struct stream *s = calloc(1, sizeof *s);

    if (s != NULL) {
        s->reader = reader;
        s->writer = writer;
        s->size = reader != NULL ? UINT64_MAX : 0;
    }
    return s;
}

int stream_open(struct stream_ends *e, struct err_info *info)
{
    static const cookie_io_functions_t functions = {on_read, on_write, on_seek,
                                                    on_close};
    struct stream *s = stream_new(e->reader, e->writer);

    e->file = s == NULL
                  ? NULL
                  : fopencookie(s, e->reader != NULL ? "r" : "w", functions);
    if (e->file == NULL) {
        free(s);
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    (void)setvbuf(e->file, s->buffer, _IOFBF, sizeof s->buffer);
    s->patches = e->patches;
    e->stream = s;
    return 0;
}

int stream_copy(struct snapshot_reader *reader,
                const struct stream_patches *patches,
                struct snapshot_writer *writer, struct err_info *info)
{
    struct stream *s = stream_new(reader, writer);
    int rv;

    if (s == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    while (find_piece(s, s->position)) {
        s->used = number_min(s->value.size, PIECE_SIZE);
        memcpy(s->piece, s->value.data, s->used);
        (void)check_write(
            s, stream_patches_apply(patches, s->position, s->piece, s->used));
        s->position += s->used;
        (void)flush_piece(s);
    }
    rv = s->failed;
    if (rv != 0) {
        *info = s->info;
    }
    free(s);
    return rv;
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
    free(s);
    return rv;
}
