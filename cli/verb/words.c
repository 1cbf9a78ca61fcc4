/* Splitting a line into words; see words.h. */
#include "cli/verb/words.h"

#include <stdlib.h>
#include <string.h>

#include "node/resp/resp.h"

static bool is_blank(char c)
{
    return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

/* Take one word at *at and append its bytes to *to. */
static int take_word(const char **at, const char *end, char **to,
                     struct err_info *info)
{
    uint8_t quote;
    *at = (const char *)resp_unquote((const uint8_t *)*at, (const uint8_t *)end,
                                     to, &quote);
    if (*at == NULL) {
        return err_set(info, ERR_INVALID, "missing closing quote %c", quote);
    }
    if (*at < end && !is_blank(**at)) {
        return err_set(info, ERR_INVALID,
                       "missing space after the closing quote %c", quote);
    }
    return 0;
}

int words_split(struct words *w, const char *line, struct err_info *info)
{
    memset(w, 0, sizeof(*w));
    /* A word is never longer than its source, and its NUL replaces a space. */
    w->bytes = malloc(strlen(line) + 2);
    if (w->bytes == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    const char *end = line + strlen(line);
    char *to = w->bytes;
    for (;;) {
        while (is_blank(*line)) {
            line++;
        }
        if (*line == '\0') {
            return 0;
        }
        if (w->n_words == WORDS_MAX) {
            words_close(w);
            return err_set(info, ERR_TOOBIG, "more than %d words",
                           (int)WORDS_MAX);
        }
        char *begin = to;
        w->is_quoted[w->n_words] = *line == '"' || *line == '\'';
        int rc = take_word(&line, end, &to, info);
        if (rc != 0) {
            words_close(w);
            return rc;
        }
        w->words[w->n_words] = begin;
        w->sizes[w->n_words++] = (size_t)(to - begin);
        *to++ = '\0';
    }
}

void words_remove(struct words *w, int at)
{
    for (w->n_words--; at < w->n_words; at++) {
        w->words[at] = w->words[at + 1];
        w->sizes[at] = w->sizes[at + 1];
        w->is_quoted[at] = w->is_quoted[at + 1];
    }
    w->words[at] = NULL;
}

void words_close(struct words *w)
{
    free(w->bytes);
    memset(w, 0, sizeof(*w));
}
