/* The input of an import: opens it, finds its format, and checks it.
 *
 *   input_open -> in.redis, or else in.reader, is at the first record
 *   input_close, also after a failure
 *
 * A regular file is read to its end first, so that an invalid one is refused
 * before anything is written. A pipe with a file of Redis is copied to $TMPDIR
 * for that purpose. Any other pipe is imported as it arrives. */
#ifndef CLI_DATA_INPUT_H
#define CLI_DATA_INPUT_H

#include "cli/data/record_reader.h"
#include "cli/data/redis_file.h"

/* JSON may need 6 bytes for each of the largest value. */
enum { INPUT_LINE_BYTES_MAX = 512 * 1024 * 1024 };

struct input_options {
    struct detect_hints hints; /* format, header and delimiter */
    const char *encoding;      /* retained; NULL: detect it */
    uint64_t from_line;
    bool last_wins; /* accept any table that repeats a key */
    uint64_t db;    /* of a file of Redis; SKIPPED_ANY_DB: all */
    uint64_t now_ms;
};

struct input {
    const char *path;
    struct input_options options;
    int fd;
    bool owns_fd;
    off_t start;                  /* in a regular file; -1: a pipe */
    struct record_reader *reader; /* retained */
    struct redis_file *redis;     /* NULL: text */
    uint64_t size; /* in keys of redis, or offsets of reader; 0: unknown */
};

/* path is retained; "-" is stdin. reader is zeroed, and is closed with the
 * input. Errors: those of record_reader.h and redis_file.h; ERR_NOTFOUND. */
int input_open(struct input *in, const char *path,
               const struct input_options *options,
               struct record_reader *reader, struct err_info *info);
void input_close(struct input *in);

#endif
