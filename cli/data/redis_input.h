/* Buffered reading of the files of Redis, in memory bounded by the largest
 * piece. After a failure, everything reads as zeroes, so a caller checks once
 * for each record. */
#ifndef CLI_DATA_REDIS_INPUT_H
#define CLI_DATA_REDIS_INPUT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cli/data/input_stream.h"
#include "util/byte.h"
#include "util/err.h"

struct redis_input {
    struct input_stream source;
    const char *path; /* borrowed, for messages */
    uint8_t *buffer;
    size_t capacity;
    size_t begin, end; /* unread bytes of the buffer */
    uint64_t offset;   /* in the file, of begin */
    uint64_t crc;      /* rdb_checksum of the file up to begin */
    bool failed;
    bool truncated;         /* failed because the file ended */
    struct err_info *error; /* set by the first failure */
};

void redis_input_init(struct redis_input *in, int fd, const char *path,
                      struct err_info *error);
void redis_input_close(struct redis_input *in);

/* Fail with a message that names the file and the current offset. */
void redis_input_fail(struct redis_input *in, const char *what);
/* Return the next n bytes without taking them, borrowed until the next call;
 * NULL if the file ends before, which is no failure. */
const uint8_t *redis_input_peek(struct redis_input *in, size_t n);
/* The same with fewer bytes at the end of the file. */
struct bytes redis_input_peek_some(struct redis_input *in, size_t n);
/* Take n bytes, borrowed until the next call. NULL: failed. */
const uint8_t *redis_input_take(struct redis_input *in, size_t n);
void redis_input_skip(struct redis_input *in, uint64_t n);

#endif
