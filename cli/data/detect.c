/* Detects whether the input of an import is JSON, Redis commands or a table
 * (CSV or TSV); see detect.h. */
#include "cli/data/detect.h"

#include <stdlib.h>
#include <string.h>

#include "node/command/command.h"

struct sample {
    const struct detect_hints *hints;
    const char *data;
    size_t size;
    bool at_end;
    /* The sample cannot grow: the input has ended, or has DETECT_BYTES. */
    bool complete;
    char newline;
    /* The first line that is not empty, without its line end. */
    const char *line;
    size_t line_size;
};

static size_t count(const char *data, size_t size, char c)
{
    size_t n = 0;
    for (size_t i = 0; i < size; i++) {
        n += data[i] == c;
    }
    return n;
}

static size_t span(const char *data, size_t size, const char *set)
{
    size_t n = 0;
    while (n < size && data[n] != '\0' && strchr(set, data[n]) != NULL) {
        n++;
    }
    return n;
}

/* Whether lines end with CR alone, as Excel for Mac writes them. A quoted cell
 * of several lines still has LF. */
static bool has_cr_lines(const char *data, size_t size)
{
    bool is_quoted = false, has_cr = false;
    for (size_t i = 0; i < size; i++) {
        is_quoted ^= data[i] == '"';
        if (data[i] == '\n' && !is_quoted) {
            return false;
        }
        has_cr |= data[i] == '\r' && !is_quoted;
    }
    return has_cr || (memchr(data, '\n', size) == NULL &&
                      memchr(data, '\r', size) != NULL);
}

/* Find the first line and the kind of line end. Returns false if more data is
 * needed. */
static bool find_first_line(struct sample *s)
{
    size_t skipped = span(s->data, s->size, "\r\n");
    size_t left = s->size - skipped;
    s->line = s->data + skipped;
    s->newline = '\n';
    if (memchr(s->data, '\n', skipped) == NULL && has_cr_lines(s->line, left) &&
        count(s->line, left, '\t') != 1) {
        if (!s->complete) {
            return false;
        }
        s->newline = '\r';
    }
    const char *end = memchr(s->line, s->newline, left);
    s->line_size = end != NULL ? (size_t)(end - s->line) : left;
    s->line_size -= s->line_size > 0 && s->line[s->line_size - 1] == '\r';
    return end != NULL || s->complete;
}

/* ---- formats that can be recognized from the first line ---- */

static bool is_json(const struct sample *s, bool one_tab)
{
    size_t size = s->size - (size_t)(s->line - s->data);
    size_t at = span(s->line, size, " \t\r\n");
    if (at == size || (s->line[at] != '{' && s->line[at] != '[')) {
        return false;
    }
    bool is_array = s->line[at++] == '[';
    if (one_tab && (is_array || at > 1 || s->hints->named == RECORD_TSV) &&
        s->hints->named != RECORD_JSONL && s->hints->named != RECORD_JSON) {
        return false;
    }
    at += span(s->line + at, size - at, " \t\r\n");
    return at == size || s->hints->named == RECORD_JSONL ||
           span(s->line + at, 1, is_array ? "{[]\"" : "\"}'") == 1;
}

/* Return true if the line begins with a write command in all capitals or all
 * lower case. Mixed case, as in "Set of prices", is taken for the title of a
 * table. */
static bool is_inline_command(const struct sample *s)
{
    size_t size = span(s->line, s->line_size, "ABCDEFGHIJKLMNOPQRSTUVWXYZ");
    if (size == 0) {
        size = span(s->line, s->line_size, "abcdefghijklmnopqrstuvwxyz");
    }
    const struct command *c =
        command_find((struct bytes){(const uint8_t *)s->line, size});
    if (c == NULL || s->hints->named == RECORD_CSV ||
        (size < s->line_size && s->line[size] != ' ') ||
        (int)count(s->line, s->line_size, ' ') + 1 < abs(c->arity)) {
        return false;
    }
    return (c->flags & COMMAND_WRITE) != 0 || c->code == COMMAND_CODE_SELECT ||
           c->code == COMMAND_CODE_MULTI;
}

/* Return the first tab of the first line; NULL if there is none, or if it is
 * inside a quoted cell of CSV. */
static const char *find_tab(const struct sample *s)
{
    const char *tab = memchr(s->line, '\t', s->line_size);
    size_t before = tab != NULL ? (size_t)(tab - s->line) : 0;
    bool quoted = tab != NULL && s->hints->named != RECORD_TSV &&
                  count(s->line, before, '"') % 2 == 1 &&
                  (memmem(s->line, before, ",\"", 2) != NULL ||
                   memmem(s->line, before, ";\"", 2) != NULL);
    return quoted ? NULL : tab;
}

static enum record_format format_of_first_line(const struct sample *s)
{
    size_t n_tabs = count(s->line, s->line_size, '\t');
    if (is_json(s, n_tabs == 1)) {
        return RECORD_JSONL;
    }
    if (record_is_resp(s->line, s->line_size) ||
        ((n_tabs == 0 || s->hints->named == RECORD_RESP) &&
         is_inline_command(s))) {
        return RECORD_RESP;
    }
    return RECORD_AUTO;
}

/* ---- tables ---- */

/* What the first rows look like if they are read with one particular
 * delimiter. */
struct row_stats {
    struct table table;
    uint64_t header_end; /* the last line of the header; 0: no header */
    /* The last line of the first row with several filled cells. */
    uint64_t first_end;
    /* The first row with several cells has at least two filled, and is not a
     * header. */
    bool first_is_data;
    unsigned n_rows;
    unsigned n_pairs; /* rows that have a key and a value, and nothing else */
    unsigned n_split; /* rows with two or more cells */
};

/* Return whether the next row may be a header. A header may follow title rows.
 * It may follow data rows only with --header yes, or after an empty row. With
 * tabs, an empty row is not enough, because any row is a valid record of
 * TSV. */
static bool may_be_header(const struct sample *s, const struct row_stats *v,
                          bool after_empty)
{
    return s->hints->header == DETECT_HEADER_YES ||
           (s->hints->header == DETECT_HEADER_AUTO &&
            (v->first_end == 0 || (after_empty && v->table.delimiter != '\t')));
}

static void row_stats_rows(const struct sample *s, char *copy,
                           struct row_stats *v)
{
    struct table_row row;
    uint64_t line = 0;
    bool after_empty = false;
    memcpy(copy, s->data, s->size);
    for (size_t at = 0; at < s->size && v->n_rows < DETECT_ROWS; v->n_rows++) {
        struct table_scan scan = {0};
        int rc = table_scan_row(&v->table, &scan, copy + at, s->size - at,
                                s->at_end, NULL);
        /* Stop at an invalid or incomplete row. An incomplete row is used only
         * if it is longer than the sample and no earlier row had several
         * cells. */
        if (rc < 0 || (rc == 0 && (!s->complete || v->n_split > 0)) ||
            table_split(&v->table, copy + at, scan.size, &row, NULL) != 0) {
            return;
        }
        at += scan.size + 1;
        line += scan.n_newlines + 1;
        if (may_be_header(s, v, after_empty) &&
            table_take_header(&v->table, &row)) {
            v->header_end = line;
            return;
        }
        if (row.n_filled >= 2 && v->first_end == 0) {
            v->first_end = line;
            v->first_is_data = v->n_split == 0;
        }
        after_empty = row.n_filled == 0;
        v->n_split += row.n_cells >= 2;
        v->n_pairs += row.n_cells >= 2 && row.n_used <= 2;
    }
}

/* Choose how quotes and backslashes are read. h->wide means that the input is
 * UTF-16 or UTF-32, as spreadsheets write it. */
static enum table_style style_of(const struct detect_hints *h, char delimiter)
{
    if (h->format == RECORD_TSV) {
        return TABLE_ESCAPES;
    }
    return delimiter == '\t' && h->format == RECORD_AUTO && !h->wide &&
                   h->delimiter == '\0'
               ? TABLE_UNKNOWN
               : TABLE_QUOTES;
}

/* Return the delimiter from a first line such as "sep=;", which Excel
 * understands; NUL if there is no such line. */
static char declared_delimiter(const struct sample *s)
{
    if (s->line == s->data && s->line_size == 5 &&
        memcmp(s->line, "sep=", 4) == 0 && s->line[4] != '\t') {
        return s->line[4];
    }
    return '\0';
}

static int accept(const struct sample *s, const struct row_stats *v,
                  struct detected *out)
{
    bool forced = s->hints->header == DETECT_HEADER_YES;
    out->table = v->table;
    out->has_header = v->header_end != 0 || forced;
    out->has_rows_before = v->header_end != 0 && v->first_end != 0;
    out->n_lines_before = v->header_end != 0 ? v->header_end
                          : forced           ? v->first_end
                                             : declared_delimiter(s) != '\0';
    out->format = v->table.style != TABLE_QUOTES && !out->has_header
                      ? RECORD_TSV
                      : RECORD_CSV;
    return 1;
}

static unsigned score(const struct row_stats *v)
{
    return v->n_pairs * (DETECT_ROWS + 1) + v->n_split;
}

/* Choose the delimiter of a table without a header. v[] has the results for
 * tab, comma and semicolon. */
static int choose_without_header(const struct sample *s,
                                 const struct row_stats v[3],
                                 struct detected *out, struct err_info *info)
{
    const struct row_stats *best = score(&v[2]) > score(&v[1]) ? &v[2] : &v[1];
    if (find_tab(s) != NULL || s->line_size == 0 ||
        (score(&v[0]) > 0 && score(&v[0]) >= score(best))) {
        return accept(s, &v[0], out);
    }
    if (score(best) == 0 && count(s->line, s->line_size, ',') == 0) {
        char shown[32];
        return err_set(
            info, ERR_INVALID,
            "line %zu, no tab, comma or semicolon in '%s', which is neither "
            "JSON nor a command; use --delimiter or --format",
            count(s->data, (size_t)(s->line - s->data), s->newline) + 1,
            err_escape(shown, sizeof(shown), s->line, s->line_size));
    }
    if (best->n_pairs > 0 && v[1].n_pairs == v[2].n_pairs) {
        return err_set(info, ERR_INVALID,
                       "both comma and semicolon give two columns; use "
                       "--delimiter ',' or --delimiter ';'");
    }
    return accept(s, best, out);
}

static int detect_table(const struct sample *s, char *copy,
                        struct detected *out, struct err_info *info)
{
    const struct detect_hints *h = s->hints;
    char delimiters[] = "\t,;|";
    struct row_stats v[sizeof(delimiters) - 1];
    size_t n = 1;
    if (h->delimiter != '\0') {
        delimiters[0] = h->delimiter;
    } else if (declared_delimiter(s) != '\0') {
        delimiters[0] = declared_delimiter(s);
    } else if (h->format != RECORD_TSV) {
        n = strlen(delimiters);
    }
    memset(v, 0, sizeof(v));
    for (size_t i = 0; i < n; i++) {
        table_init(&v[i].table, delimiters[i], style_of(h, delimiters[i]));
        v[i].table.newline = s->newline;
        row_stats_rows(s, copy, &v[i]);
        /* Accept TSV after its first record, so that a slow pipe need not
         * deliver more before the import begins. */
        bool has_tab = delimiters[i] == '\t' && find_tab(s) != NULL;
        if (v[i].header_end != 0 ||
            (has_tab && v[i].first_is_data && h->header != DETECT_HEADER_YES)) {
            return accept(s, &v[i], out);
        }
        n = has_tab ? 1 : n;
    }
    if (!s->complete && count(s->data, s->size, '\n') < DETECT_ROWS) {
        return 0;
    }
    return n == 1 ? accept(s, &v[0], out)
                  : choose_without_header(s, v, out, info);
}

int detect_format(const struct detect_hints *hints, const char *data,
                  size_t size, bool at_end, struct detected *out,
                  struct err_info *info)
{
    struct sample s = {.hints = hints,
                       .data = data,
                       .size = size < DETECT_BYTES ? size : DETECT_BYTES,
                       .at_end = at_end && size <= DETECT_BYTES,
                       .complete = at_end || size >= DETECT_BYTES};
    memset(out, 0, sizeof(*out));
    table_init(&out->table, '\t', TABLE_ESCAPES);
    out->format = hints->format == RECORD_JSON ? RECORD_JSONL : hints->format;
    if (out->format == RECORD_JSONL || out->format == RECORD_RESP ||
        (out->format == RECORD_TSV && hints->header != DETECT_HEADER_YES)) {
        return 1;
    }
    if (!find_first_line(&s)) {
        return 0;
    }
    out->table.newline = s.newline;
    if (out->format == RECORD_AUTO && hints->delimiter == '\0') {
        out->format = format_of_first_line(&s);
        if (out->format != RECORD_AUTO) {
            return 1;
        }
    }
    char *copy = malloc(s.size + 1);
    if (copy == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    int rc = detect_table(&s, copy, out, info);
    free(copy);
    return rc;
}
