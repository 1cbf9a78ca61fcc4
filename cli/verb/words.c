/* Splitting a line into words; see words.h. */
#include "cli/verb/words.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "util/ascii.h"

static bool is_blank(char c)
{
    return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

/* Take the escape after a backslash. An unknown one is the character itself. */
static char take_escape(const char **at)
{
    static const char names[] = "nrtba";
    static const char meanings[] = "\n\r\t\b\a";
    char c = *(*at)++;
    const char *found = c == '\0' ? NULL : strchr(names, c);
    if (found != NULL) {
        return meanings[found - names];
    }
    if (c == 'x' && ascii_parse_hex(*at, 2) >= 0) {
        c = (char)ascii_parse_hex(*at, 2);
        *at += 2;
    }
    return c;
}

/* Take one word at *at and append its bytes to *to. */
static int take_word(const char **at, char **to, struct err_info *info)
{
    char quote = '\0';
    for (;;) {
        char c = **at;
        if (c == '\0' && quote != '\0') {
            return err_set(info, ERR_INVALID, "missing closing quote %c",
                           quote);
        }
        if (quote == '\0' && (c == '\0' || is_blank(c))) {
            return 0;
        }
        (*at)++;
        if (quote != '\0' && c == quote) {
            if (**at != '\0' && !is_blank(**at)) {
                return err_set(info, ERR_INVALID,
                               "missing space after the closing quote %c",
                               quote);
            }
            return 0;
        }
        if (quote == '\0' && (c == '"' || c == '\'')) {
            quote = c;
        } else if (quote == '"' && c == '\\' && **at != '\0') {
            *(*to)++ = take_escape(at);
        } else if (quote == '\'' && c == '\\' && **at == '\'') {
            *(*to)++ = *(*at)++;
        } else {
            *(*to)++ = c;
        }
    }
}

int words_split(struct words *w, const char *line, struct err_info *info)
{
    memset(w, 0, sizeof(*w));
    /* A word is never longer than its source, and its NUL replaces a space. */
    w->bytes = malloc(strlen(line) + 2);
    if (w->bytes == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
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
        int rc = take_word(&line, &to, info);
        if (rc != 0) {
            words_close(w);
            return rc;
        }
        w->words[w->n_words] = begin;
        w->sizes[w->n_words++] = (size_t)(to - begin);
        *to++ = '\0';
    }
}

void words_close(struct words *w)
{
    free(w->bytes);
    memset(w, 0, sizeof(*w));
}
