/* The reading of one key for fetch.c: its requests (reading.c), and the pages
 * of each type (reading_pages.c). A failure is left in the struct fetch. */
#ifndef CLI_DATA_READING_H
#define CLI_DATA_READING_H

#include <sys/types.h>

#include "cli/data/fetch.h"
#include "cli/data/repeats.h"

enum { READING_PAGE_MAX = 1000 };

struct reading {
    struct fetch *fetch;
    struct value_writer *writer;
    int64_t page;  /* elements per request; halved when a reply is too long */
    int64_t start; /* for a range: the index at which the next page begins */
    struct bytes group;
    char cursor[PART_ID_TEXT_MAX + 1];
    uint64_t length; /* before the first page */
    uint64_t n_elements;
    bool is_large; /* the key is huge, or too large for DUMP */
    bool is_draft; /* the output is dropped unless it is exact */
    bool is_inexact;
    struct repeats scanned; /* the names that a Redis has returned so far */
    struct bytes *pairs;
    size_t pairs_capacity;
};

/* Record a failure, unless there is an earlier one. */
void fetch_fail(struct fetch *f, int rc, const char *problem);
/* Remember the command if the error denies it for all keys. */
void fetch_note_denial(struct fetch *f, const char *name, const char *error);

/* Whether the last error contains these words. */
static inline bool fetch_says(const struct fetch *f, const char *words)
{
    return strstr(f->info.message, words) != NULL;
}

/* Send a command that is given as a pattern, such as "HSCAN k c COUNT n". k
 * stands for the key, g for the group, c for the cursor, n for the size of a
 * page, and s and e for the first and last index of the page.
 *
 * Returns the reply, which the caller frees. NULL after a failure, if the key
 * or its group has been deleted or replaced, or if a draft is inexact. */
redisReply *reading_call(struct reading *r, const char *pattern);
/* The same, but a refusal only gives NULL, and leaves its text in f->info. */
redisReply *reading_try(struct reading *r, const char *pattern);

/* Returns the id of the connection that has the watch; 0: WATCH has failed. */
ino_t reading_begin_watch(struct reading *r);
/* Returns whether the key is certainly unchanged since that watch began. */
bool reading_end_watch(struct fetch *f, ino_t id);

/* Read a value of any type without DUMP, and pass it to r->writer. */
void reading_write_pages(struct reading *r);

#endif
