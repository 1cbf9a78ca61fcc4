/* Reads the command line and the configuration files of redis-server, and
 * passes each directive to a callback. It handles `include` itself.
 *
 * The order is that of Redis: the file, stdin, the options. An error message
 * names the file and line, and never has a value, which may be a password. */
#ifndef DROPIN_READER_H
#define DROPIN_READER_H

#include "util/byte.h"
#include "util/err.h"

enum {
    READER_WORDS_MAX = 256,     /* of a directive, with its name */
    READER_BYTES_MAX = 4 << 20, /* of a file */
    READER_FILES_MAX = 256      /* in total, which also ends a cycle */
};

/* words[0] is the name, in lower case; all are borrowed. */
typedef int (*reader_cb)(void *ctx, size_t n_words, char **words,
                         struct err_info *info);

struct reader {
    reader_cb directive;
    void *ctx;
    unsigned n_files; /* begin with 0 */
};

/* Errors of all: ERR_INVALID, ERR_NOMEM, and those of the callback. */
int reader_read_arguments(struct reader *r, int argc, char *const *argv,
                          struct err_info *info);
/* The two halves of that: the file with stdin, and the options. */
int reader_read_files(struct reader *r, int argc, char *const *argv,
                      struct err_info *info);
int reader_read_options(struct reader *r, int argc, char *const *argv,
                        struct err_info *info);
/* Handle one directive with one value. */
int reader_put(struct reader *r, const char *name, const char *value,
               struct err_info *info);
int reader_read_text(struct reader *r, const char *source, struct bytes text,
                     struct err_info *info);

#endif
