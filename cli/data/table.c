/* Rows of CSV; see table.h. libcsv decodes the cells. The end of a row is found
 * here, because records are read one by one and need their line number. */
#include "cli/data/table.h"

#include <string.h>
#include <strings.h>

#include <csv.h>

#include "cli/output/text.h"

void table_init(struct table *t, char delimiter, enum table_style style)
{
    *t = (struct table){
        .delimiter = delimiter,
        .newline = '\n',
        .style = style,
        .columns = {0, 1, TABLE_CELLS_MAX, TABLE_CELLS_MAX, TABLE_CELLS_MAX},
        .n_columns = 2};
}

/* The end of a cell without quotes, or `last` if that comes first. */
static size_t skip_plain(const struct table *t, const char *data, size_t at,
                         size_t last)
{
    while (at < last && data[at] != t->newline && data[at] != t->delimiter) {
        at++;
    }
    return at;
}

int table_scan_row(const struct table *t, struct table_scan *scan,
                   const char *data, size_t size, bool at_end,
                   struct err_info *info)
{
    for (; scan->size < size; scan->size++) {
        if (scan->state == TABLE_PLAIN) {
            scan->size = skip_plain(t, data, scan->size, size - 1);
        }
        char c = data[scan->size];
        bool pads = c == ' ' && t->padded;
        if (scan->state == TABLE_QUOTED) {
            scan->n_newlines += c == t->newline;
            scan->state = c == '"' ? TABLE_CLOSED : TABLE_QUOTED;
        } else if (c == t->newline) {
            return 1;
        } else if (c == t->delimiter) {
            scan->state = TABLE_START;
        } else if (c == '"' && scan->state != TABLE_PLAIN &&
                   t->style != TABLE_ESCAPES) {
            scan->state = TABLE_QUOTED;
        } else if (scan->state != TABLE_CLOSED) {
            scan->state = pads ? scan->state : TABLE_PLAIN;
        } else if (!pads && (c != '\r' || (scan->size + 1 < size &&
                                           data[scan->size + 1] != '\n'))) {
            return err_set(info, ERR_INVALID,
                           "text after a closing quote; write a quote inside "
                           "quotes as \"\"");
        }
    }
    if (at_end && scan->state == TABLE_QUOTED) {
        return err_set(info, ERR_INVALID, "a quote is not closed");
    }
    return at_end && size > 0;
}

struct splitting {
    struct table_row *row;
    /* Where the next decoded cell is stored: in the row itself, in the part
     * that the parser has already passed. */
    char *to;
    bool overflows;
};

static void take_cell(void *data, size_t size, void *ctx)
{
    struct splitting *s = ctx;
    struct table_row *row = s->row;
    if (row->n_cells == TABLE_CELLS_MAX) {
        s->overflows |= size > 0;
        return;
    }
    row->cells[row->n_cells++] = (struct table_cell){s->to, size};
    if (size > 0) {
        memcpy(s->to, data, size);
        s->to += size;
        row->n_used = row->n_cells;
        row->n_filled++;
    }
}

static int is_nothing(unsigned char c)
{
    (void)c;
    return 0;
}

static int is_space(unsigned char c)
{
    return c == ' ';
}

int table_split(const struct table *t, char *data, size_t size,
                struct table_row *row, struct err_info *info)
{
    struct splitting s = {row, data, false};
    struct csv_parser parser;
    row->n_cells = row->n_used = row->n_filled = 0;
    size -= size > 0 && data[size - 1] == '\r';
    (void)csv_init(&parser, 0);
    csv_set_delim(&parser, (unsigned char)t->delimiter);
    /* To turn quoting off for TABLE_ESCAPES, use the newline as the quote
     * character: such a row contains none. */
    csv_set_quote(
        &parser, (unsigned char)(t->style == TABLE_ESCAPES ? t->newline : '"'));
    csv_set_term_func(&parser, is_nothing);
    csv_set_space_func(&parser, t->padded ? is_space : is_nothing);
    csv_set_blk_size(&parser, size + 2);
    bool done = csv_parse(&parser, data, size, take_cell, NULL, &s) == size &&
                csv_fini(&parser, take_cell, NULL, &s) == 0;
    csv_free(&parser);
    if (!done) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    return s.overflows ? err_set(info, ERR_INVALID, "more than %d columns",
                                 (int)TABLE_CELLS_MAX)
                       : 0;
}

/* Compare a cell with a word, ignoring letter case and surrounding spaces. */
static bool cell_is(struct table_cell cell, const char *word)
{
    while (cell.size > 0 && cell.data[0] == ' ') {
        cell.data++;
        cell.size--;
    }
    while (cell.size > 0 && cell.data[cell.size - 1] == ' ') {
        cell.size--;
    }
    return cell.size == strlen(word) &&
           strncasecmp(cell.data, word, cell.size) == 0;
}

bool table_is_header_pair(const struct record *r)
{
    struct table_cell a = {r->key, r->key_size}, b = {r->value, r->value_size};
    return (cell_is(a, "key") && cell_is(b, "value")) ||
           (cell_is(a, "value") && cell_is(b, "key"));
}

bool table_may_be_heading(const struct record *r)
{
    struct table_cell a = {r->key, r->key_size}, b = {r->value, r->value_size};
    return b.size == 0 || cell_is(a, "key") || cell_is(b, "value");
}

static bool is_column_name(struct table_cell cell)
{
    static const char *const names[] = {"id",   "name",   "val", "keys",
                                        "data", "values", "text"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (cell_is(cell, names[i])) {
            return true;
        }
    }
    return false;
}

bool table_has_column_names(const struct record *r)
{
    return is_column_name((struct table_cell){r->key, r->key_size}) &&
           is_column_name((struct table_cell){r->value, r->value_size});
}

bool table_take_header(struct table *t, const struct table_row *row)
{
    static const char *const names[TABLE_N] = {"key", "value", "expire_at_ms",
                                               "escaped", "field"};
    size_t columns[TABLE_N];
    for (size_t i = 0; i < TABLE_N; i++) {
        size_t at = 0;
        while (at < row->n_used && !cell_is(row->cells[at], names[i])) {
            at++;
        }
        columns[i] = at < row->n_used ? at : TABLE_CELLS_MAX;
        if (i <= TABLE_VALUE && at == row->n_used) {
            return false;
        }
    }
    memcpy(t->columns, columns, sizeof(columns));
    t->n_columns = row->n_used;
    for (size_t i = 0; i < row->n_used; i++) {
        struct table_cell cell = row->cells[i];
        t->padded |= i > 0 && cell.size > 0 && cell.data[0] == ' ';
    }
    return true;
}

static int decode(const struct table *t, struct table_cell *cell, bool escaped,
                  struct err_info *info)
{
    size_t bad;
    if (escaped) {
        return text_unescape(cell->data, &cell->size, &bad) == 0
                   ? 0
                   : err_set(info, ERR_INVALID,
                             "invalid escape; use \\t \\n \\r \\\\ or \\xNN");
    }
    if (t->style == TABLE_UNKNOWN &&
        memchr(cell->data, '\\', cell->size) != NULL) {
        return err_set(
            info, ERR_INVALID,
            "a backslash may be an escape (use --format tsv --header "
            "yes) or a character (use --format csv)");
    }
    return text_is_utf8(cell->data, cell->size)
               ? 0
               : err_set(info, ERR_INVALID,
                         "the text is not UTF-8; name its encoding, such as "
                         "--encoding windows-1252");
}

static struct table_cell cell_of(const struct table *t,
                                 const struct table_row *row,
                                 enum table_column column)
{
    size_t at = t->columns[column];
    return at < row->n_cells ? row->cells[at] : (struct table_cell){NULL, 0};
}

static bool is_escaped(const struct table *t, const struct table_row *row)
{
    return t->style == TABLE_ESCAPES ||
           cell_is(cell_of(t, row, TABLE_ESCAPED), "yes");
}

bool table_has_fields(const struct table *t)
{
    return t->columns[TABLE_FIELD] != TABLE_CELLS_MAX;
}

size_t table_first_ignored(const struct table *t)
{
    for (size_t at = 0; at < t->n_columns; at++) {
        bool is_known = false;
        for (size_t i = 0; i < TABLE_N; i++) {
            is_known |= t->columns[i] == at;
        }
        if (!is_known) {
            return at;
        }
    }
    return t->n_columns;
}

bool table_ignores_columns(const struct table *t)
{
    return table_first_ignored(t) < t->n_columns;
}

int table_get_field(const struct table *t, struct table_row *row,
                    struct table_cell *out, struct err_info *info)
{
    *out = cell_of(t, row, TABLE_FIELD);
    if (out->size == 0) {
        return err_set(info, ERR_INVALID,
                       "the field is empty; import strings from a table "
                       "without the column field");
    }
    if (cell_of(t, row, TABLE_EXPIRY).size > 0) {
        return err_set(info, ERR_INVALID,
                       "a field in a table cannot expire; leave expire_at_ms "
                       "empty, or import the hash as JSON");
    }
    return decode(t, out, is_escaped(t, row), info);
}

int table_get_record(const struct table *t, struct table_row *row,
                     struct record *r, struct err_info *info)
{
    struct table_cell key = cell_of(t, row, TABLE_KEY);
    struct table_cell value = cell_of(t, row, TABLE_VALUE);
    struct table_cell expiry = cell_of(t, row, TABLE_EXPIRY);
    bool escaped = is_escaped(t, row);
    memset(r, 0, sizeof(*r));
    if (key.data == NULL || value.data == NULL) {
        return err_set(info, ERR_INVALID,
                       "only %zu of %zu columns; remove the line, or check "
                       "--delimiter",
                       row->n_cells, t->n_columns);
    }
    if (row->n_used > t->n_columns) {
        return err_set(
            info, ERR_INVALID,
            "%zu columns instead of %zu; quote a value that contains "
            "the delimiter, or use the header key,value (for hashes: "
            "key,field,value)",
            row->n_used, t->n_columns);
    }
    int rc = decode(t, &key, escaped, info);
    rc = rc != 0 ? rc : decode(t, &value, escaped, info);
    if (rc == 0 && expiry.size > 0) {
        rc = memchr(expiry.data, 'E', expiry.size) != NULL
                 ? err_set(info, ERR_INVALID,
                           "a spreadsheet has rounded expire_at_ms; format the "
                           "column as a number without an exponent")
                 : record_parse_expiry(r, expiry.data, expiry.size, info);
    }
    r->key = key.data;
    r->key_size = key.size;
    r->value = value.data;
    r->value_size = value.size;
    return rc;
}
