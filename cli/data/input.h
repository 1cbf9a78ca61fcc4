/* The input of an import: opens it, finds its format, and checks it.
 *
 *   input_open -> in.redis, or else in.reader, is at the first record
 *   input_close, also after a failure
 *
 * A regular file is read to its end first, so that an invalid file is refused
 * before anything is written. A pipe that delivers an RDB file or an AOF is
 * copied to $TMPDIR for that purpose. Any other pipe is imported as it
 * arrives. */
#ifndef CLI_DATA_INPUT_H
#define CLI_DATA_INPUT_H

#include "cli/data/record_reader.h"
#include "cli/data/redis_file.h"

/* The longest line. In JSON, each byte of the largest value can take 6 bytes,
 * as in \u0000. */
enum { INPUT_LINE_BYTES_MAX = 512 * 1024 * 1024 };

struct input_options {
    struct detect_hints hints; /* format, header and delimiter */
    const char *encoding;      /* retained; NULL: detect it */
    uint64_t from_line;
    bool partial; /* accept that parts of a table are not imported */
    /* A record that names another database than db is an error. */
    bool refuses_other_dbs;
    bool last_wins; /* accept any table that repeats a key */
    /* The database to import from an RDB file or AOF; SKIPPED_ANY_DB: all. */
    uint64_t db;
    uint64_t now_ms;
};

struct input {
    const char *path;
    struct input_options options;
    int fd;
    bool owns_fd;
    /* Offset at which the input begins in a regular file; -1: a pipe. */
    off_t start;
    struct record_reader *reader; /* retained */
    /* An RDB file or AOF; NULL if the input is a text. */
    struct redis_file *redis;
    /* The total for the progress display: the number of keys in an RDB file or
     * AOF, or else the reader's offset at the end of the text; 0: unknown. */
    uint64_t size;
};

/* Open the input. path is retained; "-" is stdin. The caller zeroes *reader,
 * and input_close closes it. Errors: those of record_reader.h and redis_file.h;
 * ERR_NOTFOUND. */
int input_open(struct input *in, const char *path,
               const struct input_options *options,
               struct record_reader *reader, struct err_info *info);
void input_close(struct input *in);

#endif
