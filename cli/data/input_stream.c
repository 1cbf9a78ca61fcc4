/* Reads the input of an import, decompresses gzip, and converts the text to
 * UTF-8; see input_stream.h. */
#include "cli/data/input_stream.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <zlib.h>

#include "cli/output/clock.h"

enum {
    MAGIC_BYTES = 10,
    GZIP_WINDOW = 16 + MAX_WBITS /* with the header and checksum of gzip */
};

struct magic {
    const char *bytes;
    size_t size;
    const char *name;
};
#define MAGIC(bytes, name) {bytes, sizeof(bytes) - 1, name}

void input_stream_init(struct input_stream *s, int fd)
{
    memset(s, 0, sizeof(*s));
    s->fd = fd;
}

void input_stream_close(struct input_stream *s)
{
    if (s->gzip != NULL) {
        (void)inflateEnd(s->gzip);
        free(s->gzip);
    }
    if (s->converts) {
        (void)iconv_close(s->converter);
    }
    free(s->raw.data);
    free(s->plain.data);
    input_stream_init(s, s->fd);
}

static size_t size_of(const struct input_stream_buffer *b)
{
    return b->end - b->begin;
}

static void compact(struct input_stream_buffer *b)
{
    memmove(b->data, b->data + b->begin, size_of(b));
    b->end -= b->begin;
    b->begin = 0;
}

/* Return true if enough bytes have arrived to check for every magic number. */
static bool has_head(const struct input_stream_buffer *b)
{
    return b->at_end || b->end >= MAGIC_BYTES ||
           memchr(b->data, '\n', b->end) != NULL;
}

static const struct magic *find_magic(const struct input_stream_buffer *b,
                                      const struct magic *rows)
{
    for (; rows->name != NULL; rows++) {
        if (b->end >= rows->size &&
            memcmp(b->data, rows->bytes, rows->size) == 0) {
            return rows;
        }
    }
    return NULL;
}

static int read_raw(struct input_stream *s, struct err_info *info)
{
    struct input_stream_buffer *b = &s->raw;
    compact(b);
    if (b->at_end || b->end == INPUT_STREAM_BUFFER_BYTES) {
        return 0;
    }
    ssize_t n =
        read(s->fd, b->data + b->end, INPUT_STREAM_BUFFER_BYTES - b->end);
    if (n < 0) {
        return errno == EINTR || errno == EAGAIN
                   ? 0
                   : err_set(info, ERR_IO, "cannot read the input: %s",
                             strerror(errno));
    }
    b->at_end = n == 0;
    b->end += (size_t)n;
    s->n_read += (uint64_t)n;
    return 0;
}

/* Decompress from `raw` into `plain`. A file may have several gzip members, as
 * after `cat a.gz b.gz`. Zeros may follow a member, as padding to the size of a
 * block. */
static int gunzip(struct input_stream *s, struct err_info *info)
{
    z_stream *z = s->gzip;
    while (s->plain.end < INPUT_STREAM_BUFFER_BYTES &&
           (s->in_member || size_of(&s->raw) > 0)) {
        if (!s->in_member && s->raw.data[s->raw.begin] == 0) {
            s->raw.begin++;
            continue;
        }
        z->next_in = s->raw.data + s->raw.begin;
        z->avail_in = (uInt)size_of(&s->raw);
        z->next_out = s->plain.data + s->plain.end;
        z->avail_out = (uInt)(INPUT_STREAM_BUFFER_BYTES - s->plain.end);
        int rc = inflate(z, Z_NO_FLUSH);
        s->raw.begin = s->raw.end - z->avail_in;
        s->plain.end = INPUT_STREAM_BUFFER_BYTES - z->avail_out;
        s->in_member = rc != Z_STREAM_END;
        if (rc == Z_STREAM_END) {
            (void)inflateReset(z);
        } else if (rc == Z_BUF_ERROR) {
            return s->raw.at_end
                       ? err_set(info, ERR_INVALID, "the gzip data is cut off")
                       : 0;
        } else if (rc != Z_OK) {
            return err_set(info, ERR_INVALID, "the gzip data is damaged: %s",
                           z->msg != NULL ? z->msg : zError(rc));
        }
    }
    return 0;
}

static int unpack(struct input_stream *s, struct err_info *info)
{
    int rc = 0;
    if (!s->knows_compression) {
        if (!has_head(&s->raw)) {
            return 0;
        }
        s->knows_compression = true;
        if (s->raw.end >= 3 && memcmp(s->raw.data, "\x1f\x8b\x08", 3) == 0) {
            s->gzip = calloc(1, sizeof(*s->gzip));
            if (s->gzip == NULL || inflateInit2(s->gzip, GZIP_WINDOW) != Z_OK) {
                return err_set(info, ERR_NOMEM, "out of memory");
            }
        }
    }
    compact(&s->plain);
    if (s->gzip != NULL) {
        rc = gunzip(s, info);
    } else {
        size_t n = INPUT_STREAM_BUFFER_BYTES - s->plain.end;
        n = n < size_of(&s->raw) ? n : size_of(&s->raw);
        memcpy(s->plain.data + s->plain.end, s->raw.data + s->raw.begin, n);
        s->plain.end += n;
        s->raw.begin += n;
    }
    s->plain.at_end = s->raw.at_end && size_of(&s->raw) == 0 && !s->in_member;
    return rc;
}

static int fill_plain(struct input_stream *s, struct err_info *info)
{
    if (s->raw.data == NULL) {
        s->raw.data = malloc(INPUT_STREAM_BUFFER_BYTES);
        s->plain.data = malloc(INPUT_STREAM_BUFFER_BYTES);
    }
    if (s->raw.data == NULL || s->plain.data == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    int rc = s->pending ? 0 : read_raw(s, info);
    return rc != 0 ? rc : unpack(s, info);
}

static int refuse_other_formats(const struct input_stream_buffer *b,
                                struct err_info *info)
{
    static const struct magic rows[] = {
        MAGIC("PK\3\4", "a ZIP archive or a workbook (xlsx, ods); unpack it, "
                        "or save the sheet as CSV"),
        MAGIC("\xd0\xcf\x11\xe0", "a workbook (xls); save the sheet as CSV"),
        MAGIC("\x28\xb5\x2f\xfd",
              "compressed by zstd; pipe it through zstdcat"),
        MAGIC("\xfd\x37zXZ", "compressed by xz; pipe it through xzcat"),
        MAGIC("BZh91AY&SY", "compressed by bzip2; pipe it through bzcat"),
        MAGIC("\x04\x22\x4d\x18", "compressed by LZ4; pipe it through lz4cat"),
        MAGIC("VCS\1", "compressed by Valkey; set its rdbcompression to yes, "
                       "and save again (an AOF with BGREWRITEAOF)"),
        MAGIC("\x1f\x8b\x08", "compressed twice; pipe it through zcat"),
        {NULL, 0, NULL}};
    enum { TAR_MAGIC_AT = 257, TAR_NAME_END = 99 };
    const struct magic *found = find_magic(b, rows);
    if (b->end > TAR_MAGIC_AT + 5 && b->data[TAR_NAME_END] == 0 &&
        memcmp(b->data + TAR_MAGIC_AT, "ustar", 5) == 0) {
        return err_set(info, ERR_INVALID,
                       "the input is a tar archive; unpack it");
    }
    return found == NULL
               ? 0
               : err_set(info, ERR_INVALID, "the input is %s", found->name);
}

/* Detect the encoding from a byte order mark, or else from zero bytes. */
static int choose_encoding(struct input_stream *s, struct err_info *info)
{
    static const struct magic marks[] = {
        MAGIC("\xef\xbb\xbf", ""),         MAGIC("\xff\xfe\0\0", "UTF-32LE"),
        MAGIC("\0\0\xfe\xff", "UTF-32BE"), MAGIC("\xff\xfe", "UTF-16LE"),
        MAGIC("\xfe\xff", "UTF-16BE"),     {NULL, 0, NULL}};
    const struct magic *mark = find_magic(&s->plain, marks);
    const uint8_t *head = s->plain.data;
    const char *name = s->encoding != NULL ? s->encoding : "";
    char shown[64];
    s->knows_encoding = true;
    if (mark != NULL) {
        s->has_mark = true;
        s->plain.begin = mark->size;
        name = mark->name;
    } else if (s->encoding == NULL && s->plain.end >= 4 &&
               (head[0] == 0) == (head[2] == 0) &&
               (head[1] == 0) == (head[3] == 0) &&
               (head[0] == 0) != (head[1] == 0)) {
        name = head[0] == 0 ? "UTF-16BE" : "UTF-16LE";
    }
    if (*name == '\0') {
        return 0;
    }
    s->encoding = name;
    s->converter = iconv_open("UTF-8", name);
    s->converts = (intptr_t)s->converter != -1;
    return s->converts
               ? 0
               : err_set(info, ERR_INVALID,
                         "unknown encoding '%s'; `iconv -l` lists the names",
                         err_escape(shown, sizeof(shown), name, strlen(name)));
}

static int convert(struct input_stream *s, char *out, size_t size, size_t *n,
                   struct err_info *info)
{
    char *from = (char *)s->plain.data + s->plain.begin;
    size_t left = size_of(&s->plain), space = size;
    if (!s->converts) {
        *n = left < size ? left : size;
        memcpy(out, from, *n);
        s->plain.begin += *n;
        return 0;
    }
    bool failed = iconv(s->converter, &from, &left, &out, &space) == SIZE_MAX;
    s->plain.begin = s->plain.end - left;
    *n = size - space;
    /* If some text precedes an invalid character, return that text first. The
     * next call reports the error. */
    if (failed && *n == 0 && (errno == EILSEQ || s->plain.at_end)) {
        return err_set(info, ERR_INVALID,
                       "the text is not valid %s; check --encoding",
                       s->encoding);
    }
    return 0;
}

int input_stream_read(struct input_stream *s, void *out, size_t size, size_t *n,
                      struct err_info *info)
{
    int rc = fill_plain(s, info);
    *n = 0;
    if (rc == 0 && !s->knows_encoding && has_head(&s->plain)) {
        rc = refuse_other_formats(&s->plain, info);
        rc = rc != 0 ? rc : choose_encoding(s, info);
    }
    if (rc == 0 && s->knows_encoding) {
        rc = convert(s, out, size, n, info);
    }
    s->pending = *n > 0 && (s->gzip != NULL || size_of(&s->raw) > 0 ||
                            size_of(&s->plain) > 0);
    s->at_end = s->plain.at_end && size_of(&s->plain) == 0;
    return rc;
}

/* Wait until a read does not block. */
static int await(const struct input_stream *s, struct err_info *info)
{
    struct pollfd p = {s->fd, POLLIN, 0};
    while (!clock_interrupted()) {
        if (s->pending || s->raw.at_end || poll(&p, 1, CLOCK_WAIT_MAX_MS) > 0) {
            return 0;
        }
    }
    return err_set(info, ERR_STOPPED, "interrupted");
}

int input_stream_read_wait(struct input_stream *s, void *out, size_t size,
                           size_t *n, struct err_info *info)
{
    int rc = 0;
    for (*n = 0; rc == 0 && *n == 0 && !s->at_end;) {
        rc = await(s, info);
        rc = rc != 0 ? rc : input_stream_read(s, out, size, n, info);
    }
    return rc;
}

int input_stream_peek(struct input_stream *s, size_t size_min,
                      struct bytes *head, struct err_info *info)
{
    const struct input_stream_buffer *b = &s->plain;
    while (!b->at_end && b->end < INPUT_STREAM_BUFFER_BYTES &&
           (b->end == 0 || b->end < size_min ||
            memchr(b->data, '\n', b->end) == NULL)) {
        s->pending = false;
        int rc = await(s, info);
        rc = rc != 0 ? rc : fill_plain(s, info);
        if (rc != 0) {
            return rc;
        }
    }
    s->pending = true;
    *head = (struct bytes){b->data, b->end};
    return 0;
}
