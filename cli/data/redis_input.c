/* Buffered reading of the files of Redis; see redis_input.h. */
#include "cli/data/redis_input.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "util/array.h"
#include "node/rdb/rdb.h"

enum { REDIS_INPUT_READ_BYTES = 256 * 1024 };

void redis_input_init(struct redis_input *in, int fd, const char *path,
                      struct err_info *error)
{
    memset(in, 0, sizeof(*in));
    input_stream_init(&in->source, fd);
    in->path = path;
    in->error = error;
}

void redis_input_close(struct redis_input *in)
{
    input_stream_close(&in->source);
    free(in->buffer);
    in->buffer = NULL;
}

void redis_input_fail(struct redis_input *in, const char *what)
{
    if (!in->failed) {
        err_set(in->error, ERR_CORRUPT, "%s, offset %" PRIu64 ": %s", in->path,
                in->offset, what);
    }
    in->failed = true;
}

/* Make n bytes available, unless the file ends before. */
static bool fill(struct redis_input *in, size_t n)
{
    while (!in->failed && !in->source.at_end && in->end - in->begin < n) {
        if (in->begin > 0) {
            memmove(in->buffer, in->buffer + in->begin, in->end - in->begin);
            in->end -= in->begin;
            in->begin = 0;
        }
        if (array_reserve(&in->buffer, &in->capacity,
                          n + REDIS_INPUT_READ_BYTES, 1) != 0) {
            redis_input_fail(in, "out of memory");
            return false;
        }
        struct err_info why;
        size_t got;
        if (input_stream_read_wait(&in->source, in->buffer + in->end,
                                   in->capacity - in->end, &got, &why) != 0) {
            redis_input_fail(in, why.message);
        }
        in->end += got;
    }
    return !in->failed && in->end - in->begin >= n;
}

const uint8_t *redis_input_peek(struct redis_input *in, size_t n)
{
    return fill(in, n) ? in->buffer + in->begin : NULL;
}

struct bytes redis_input_peek_some(struct redis_input *in, size_t n)
{
    n = fill(in, n) ? n : in->failed ? 0 : in->end - in->begin;
    return (struct bytes){n > 0 ? in->buffer + in->begin : NULL, n};
}

const uint8_t *redis_input_take(struct redis_input *in, size_t n)
{
    const uint8_t *data = redis_input_peek(in, n);
    if (data == NULL) {
        in->truncated |= !in->failed;
        redis_input_fail(in, "the file is cut off here");
        return NULL;
    }
    in->crc = rdb_checksum(in->crc, data, n);
    in->begin += n;
    in->offset += n;
    return data;
}

void redis_input_skip(struct redis_input *in, uint64_t n)
{
    while (n > 0 && !in->failed) {
        size_t part =
            n < REDIS_INPUT_READ_BYTES ? (size_t)n : REDIS_INPUT_READ_BYTES;
        (void)redis_input_take(in, part);
        n -= part;
    }
}
