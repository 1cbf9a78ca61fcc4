/* Parses the command line and the configuration files of redis-server into
 * directives; see reader.h. */
#include "dropin/reader.h"

#include <ctype.h>
#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "util/ascii.h"
#include "util/value.h"

struct words {
    char *at[READER_WORDS_MAX];
    size_t n;
};

static int add_word(struct words *w, char *word, struct err_info *info)
{
    if (w->n == READER_WORDS_MAX) {
        return err_set(info, ERR_INVALID, "more than %d words",
                       READER_WORDS_MAX);
    }
    w->at[w->n++] = word;
    return 0;
}

/* Take one character, or one escape of this kind of quotes, from *text. */
static char take_character(char **text, char quote)
{
    static const char letters[] = "nrtba", codes[] = "\n\r\t\b\a";
    char *at = (*text)++;
    const char *letter;

    if (at[0] != '\\' || at[1] == '\0' || quote == '\0' ||
        (quote == '\'' && at[1] != '\'')) {
        return at[0];
    }
    if (at[1] == 'x' && ascii_parse_hex(at + 2, 2) >= 0) {
        *text = at + 4;
        return (char)ascii_parse_hex(at + 2, 2);
    }
    *text = at + 2;
    letter = strchr(letters, at[1]);
    return *(letter != NULL ? &codes[letter - letters] : &at[1]);
}

/* Split a line in place. As in Redis, a quote may open inside a word, and the
 * closing quote ends the word. */
static int split(char *at, struct words *w, struct err_info *info)
{
    for (;;) {
        char quote = '\0', *out;

        at += strspn(at, " \t\r\n\v\f");
        if (*at == '\0') {
            return 0;
        }
        if (add_word(w, out = at, info) != 0) {
            return ERR_INVALID;
        }
        while (*at != '\0' &&
               (quote != '\0' ? *at != quote : !strchr(" \t\r\n", *at))) {
            if (quote == '\0' && (*at == '"' || *at == '\'')) {
                quote = *at++;
            } else if ((*out++ = take_character(&at, quote)) == '\0') {
                return err_set(info, ERR_INVALID, "a value has a zero byte");
            }
        }
        if (quote != '\0' &&
            (*at++ != quote || (*at != '\0' && !isspace((uint8_t)*at)))) {
            return err_set(info, ERR_INVALID,
                           "unbalanced quotes; enclose the value in \"\", and "
                           "write \\\" for a quote inside it");
        }
        at += *at != '\0';
        *out = '\0';
    }
}

/* Does not seek, because the file may be a pipe. NULL is stdin. */
static int read_file(struct reader *r, const char *path, struct err_info *info)
{
    FILE *file = path != NULL ? fopen(path, "re") : stdin;
    uint8_t *text = file != NULL ? malloc(READER_BYTES_MAX + 1) : NULL;
    size_t size = text != NULL ? fread(text, 1, READER_BYTES_MAX + 1, file) : 0;
    const char *problem = text == NULL || ferror(file) ? strerror(errno)
                          : size > READER_BYTES_MAX ? "it is larger than 4 MiB"
                          : ++r->n_files > READER_FILES_MAX
                              ? "too many files; does it include "
                                "itself?"
                              : NULL;
    char name[200];
    int rc;

    if (file != NULL && path != NULL) {
        (void)fclose(file);
    }
    path = path != NULL ? path : "stdin";
    err_escape(name, sizeof name, path, strlen(path));
    rc = problem != NULL
             ? err_set(info, ERR_IO, "cannot read %s: %s", name, problem)
             : reader_read_text(r, name, (struct bytes){text, size}, info);
    free(text);
    return rc;
}

/* A pattern may match nothing, so that a folder of additions may be empty. */
static int read_files(struct reader *r, const char *pattern,
                      struct err_info *info)
{
    glob_t found;
    int rc = 0;

    if (strpbrk(pattern, "*?[") == NULL) {
        return read_file(r, pattern, info);
    }
    if (glob(pattern, 0, NULL, &found) == GLOB_NOSPACE) {
        rc = err_set(info, ERR_NOMEM, "out of memory");
    }
    for (size_t i = 0; rc == 0 && i < found.gl_pathc; i++) {
        rc = read_file(r, found.gl_pathv[i], info);
    }
    globfree(&found);
    return rc;
}

static bool is_include(const struct words *w)
{
    return w->n == 2 && strcmp(w->at[0], "include") == 0;
}

static int deliver(struct reader *r, struct words *w, struct err_info *info)
{
    if (w->n == 0) {
        return 0;
    }
    for (char *c = w->at[0]; *c != '\0'; c++) {
        *c = (char)ascii_lower(*c);
    }
    return is_include(w) ? read_files(r, w->at[1], info)
                         : r->directive(r->ctx, w->n, w->at, info);
}

int reader_read_text(struct reader *r, const char *source, struct bytes text,
                     struct err_info *info)
{
    char *copy, *rest, *line;
    int rc = 0;

    text = bytes_after(text, value_bom_size(text.data, text.size));
    if (memchr(text.data, '\0', text.size) != NULL) {
        return err_set(info, ERR_INVALID,
                       "%s has zero bytes; save it as UTF-8, not UTF-16",
                       source);
    }
    rest = copy = strndup((const char *)text.data, text.size);
    if (copy == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    for (unsigned number = 1; rc == 0 && rest != NULL; number++) {
        struct words w = {.n = 0};
        char *end = rest + strcspn(rest, "\r\n");

        line = rest + strspn(rest, " \t");
        rest = *end == '\0' ? NULL : end + 1 + (*end == '\r' && end[1] == '\n');
        *end = '\0';
        rc = *line == '#' ? 0 : split(line, &w, info);
        rc = rc != 0 ? rc : deliver(r, &w, info);
        if (rc != 0 && !is_include(&w)) {
            struct err_info cause = *info;

            err_set(info, rc, "%s, line %u: %s", source, number, cause.message);
        }
    }
    free(copy);
    return rc;
}

static bool is_option(const char *argument)
{
    return strncmp(argument, "--", 2) == 0;
}

/* Read the option at argv[*i] and its values, and advance *i. The first value
 * may begin with "--", as a password can; only --save may have no value. */
static int read_option(struct reader *r, int argc, char *const *argv, int *i,
                       struct err_info *info)
{
    struct words w = {.n = 0};
    char *first = strdup(argv[(*i)++] + 2), empty[] = "";
    int rc = first != NULL ? split(first, &w, info)
                           : err_set(info, ERR_NOMEM, "out of memory");
    bool is_save = w.n == 1 && strcasecmp(w.at[0], "save") == 0;

    while (rc == 0 && w.n > 0 && *i < argc &&
           (!is_option(argv[*i]) || (w.n == 1 && !is_save))) {
        rc = add_word(&w, argv[(*i)++], info);
    }
    if (is_save && w.n == 1) {
        w.at[w.n++] = empty;
    }
    rc = rc != 0 ? rc : deliver(r, &w, info);
    free(first);
    return rc;
}

int reader_put(struct reader *r, const char *name, const char *value,
               struct err_info *info)
{
    struct words w = {{strdup(name), strdup(value)}, 2};
    int rc = w.at[0] != NULL && w.at[1] != NULL
                 ? deliver(r, &w, info)
                 : err_set(info, ERR_NOMEM, "out of memory");

    free(w.at[0]);
    free(w.at[1]);
    return rc;
}

static bool ends_with_stdin(int argc, char *const *argv)
{
    return argc > 2 && strcmp(argv[argc - 1], "-") == 0;
}

int reader_read_files(struct reader *r, int argc, char *const *argv,
                      struct err_info *info)
{
    const char *first = argc > 1 ? argv[1] : "";
    /* An empty argument comes from a variable that is not set. */
    int rc =
        first[0] != '-' && first[0] != '\0' ? read_files(r, first, info) : 0;

    return rc == 0 && (strcmp(first, "-") == 0 || ends_with_stdin(argc, argv))
               ? read_file(r, NULL, info)
               : rc;
}

int reader_read_options(struct reader *r, int argc, char *const *argv,
                        struct err_info *info)
{
    int i = 1 + (argc > 1 && (argv[1][0] != '-' || argv[1][1] == '\0')), rc = 0;

    argc -= ends_with_stdin(argc, argv);
    while (rc == 0 && i < argc) {
        rc = is_option(argv[i])
                 ? read_option(r, argc, argv, &i, info)
                 : err_set(info, ERR_INVALID,
                           "argument %d is not an option; give one file first, "
                           "then --name value",
                           i);
    }
    return rc;
}

int reader_read_arguments(struct reader *r, int argc, char *const *argv,
                          struct err_info *info)
{
    int rc = reader_read_files(r, argc, argv, info);

    return rc != 0 ? rc : reader_read_options(r, argc, argv, info);
}
