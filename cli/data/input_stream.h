/* The bytes of an input file or pipe, without compression and as UTF-8.
 *
 *   descriptor -> raw -> gunzip -> plain -> iconv -> the caller
 *
 * The first bytes decide: gzip is unpacked, UTF-16 and UTF-32 are converted,
 * and a byte order mark is dropped. All other bytes pass unchanged. Archives
 * and other compressions are refused with a message that names the format.
 * Memory is constant. */
#ifndef CLI_DATA_INPUT_STREAM_H
#define CLI_DATA_INPUT_STREAM_H

#include <iconv.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/byte.h"
#include "util/err.h"

enum {
    INPUT_STREAM_BUFFER_BYTES = 64 * 1024,
    INPUT_STREAM_READ_MIN = 16 /* space for any converted character */
};

struct input_stream_buffer {
    uint8_t *data;
    size_t begin, end;
    bool at_end; /* no more bytes follow */
};

struct input_stream {
    int fd; /* borrowed */
    /* The name of the encoding for iconv, which is not copied. Set it before
     * the first read. NULL: detect the encoding. */
    const char *encoding;
    uint64_t n_read; /* bytes from the descriptor */
    /* Data is buffered, so input_stream_read need not read the descriptor. */
    bool pending;
    bool at_end; /* input_stream_read has returned everything */

    struct input_stream_buffer raw, plain;
    bool knows_compression, knows_encoding;
    struct z_stream_s *gzip; /* NULL: not compressed */
    bool in_member; /* inside a gzip member, whose checksum is still to come */
    bool has_mark;  /* a byte order mark was dropped */
    bool converts;
    iconv_t converter;
};

void input_stream_init(struct input_stream *s, int fd);
void input_stream_close(struct input_stream *s);

/* Read up to `size` bytes with at most one read(2). size must be at least
 * INPUT_STREAM_READ_MIN. *n can be 0 even before the end. Errors: ERR_IO,
 * ERR_NOMEM, ERR_INVALID. */
int input_stream_read(struct input_stream *s, void *out, size_t size, size_t *n,
                      struct err_info *info);
/* Like input_stream_read, but wait until there is a byte or the input ends. Can
 * also fail with ERR_STOPPED. */
int input_stream_read_wait(struct input_stream *s, void *out, size_t size,
                           size_t *n, struct err_info *info);
/* Wait until the first line and at least size_min bytes have arrived, or the
 * input ends. Return these bytes in *head, unconverted and borrowed; the next
 * read returns them again. Errors: as for input_stream_read_wait. */
int input_stream_peek(struct input_stream *s, size_t size_min,
                      struct bytes *head, struct err_info *info);

#endif
