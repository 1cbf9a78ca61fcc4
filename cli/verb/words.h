/* Splitting a line into words as redis-cli does. Pure.
 *
 * Spaces separate words. "..." may contain the escapes \n \r \t \b \a \\ \"
 * \xNN,
 * '...' only \'. A closing quote ends its word. */
#ifndef CLI_VERB_WORDS_H
#define CLI_VERB_WORDS_H

#include <stdbool.h>
#include <stddef.h>

#include "util/err.h"

enum { WORDS_MAX = 1024 };

struct words {
    char *bytes; /* all words, each with a final NUL */
    char *words[WORDS_MAX + 1];
    size_t sizes[WORDS_MAX];
    bool is_quoted[WORDS_MAX]; /* the word begins with a quote */
    int n_words;
};

/* Errors: ERR_INVALID (a quote is not closed, or not followed by a space),
 * ERR_TOOBIG, ERR_NOMEM. */
int words_split(struct words *w, const char *line, struct err_info *info);
void words_remove(struct words *w, int at);
void words_close(struct words *w);

#endif
