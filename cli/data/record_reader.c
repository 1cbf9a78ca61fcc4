/* Reading of records; see record_reader.h. */
#include "cli/data/record_reader.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/output/text.h"
#include "node/rdb/rdb.h"
#include "node/resp/resp.h"
#include "util/array.h"

/* Results of reading one piece of the input, besides errors. */
enum { NEEDS_DATA = 0, RECORD = 1, SKIPPED = 2, GATHERED = 3 };

#define MARK "\xef\xbb\xbf"
enum { MARK_BYTES = sizeof(MARK) - 1 };

int record_reader_init(struct record_reader *r, int fd,
                       enum record_format format, size_t line_bytes_max)
{
    memset(r, 0, sizeof(*r));
    input_stream_init(&r->source, fd);
    r->hints.format = format;
    r->line_bytes_max = line_bytes_max;
    r->buffer_bytes = DETECT_BYTES + INPUT_STREAM_READ_MIN;
    r->buffer = malloc(r->buffer_bytes);
    return r->buffer == NULL ? ERR_NOMEM : 0;
}

void record_reader_close(struct record_reader *r)
{
    input_stream_close(&r->source);
    free(r->buffer);
    free(r->command);
    buffer_close(&r->hset);
    repeats_close(&r->repeats);
    gather_close(&r->gather);
    memset(r, 0, sizeof(*r));
}

const char *record_reader_unit(const struct record_reader *r)
{
    return r->format == RECORD_RESP ? "command"
           : r->json.has_array      ? "element"
                                    : "line";
}

const char *record_reader_note(enum record_note note)
{
    static const char *const texts[RECORD_NOTE_N] = {
        ("is the header; it and any lines before it are not imported (see "
         "--header)"),
        "is imported as a record; if it is a header, use --header yes",
        ("may be a header or a title, but is imported as a record; see "
         "--header and --from-line"),
        "repeats the header and is not imported",
        "names columns besides key, value and expire_at_ms, which are ignored",
        "names the column field, so each row sets a field of a hash",
        ("has quotes, which are imported; if a spreadsheet added them, use "
         "--format csv"),
        "has spaces around the key or before the value, which are imported",
        "has an empty key, which is imported",
        ("is skipped as an empty row; if it is the empty key, use --format "
         "tsv"),
        "has a byte order mark, which is imported as part of the key",
        ("has bytes that are not text in UTF-8, which are imported; if it is "
         "other text, use --encoding")};
    return texts[note];
}

static void note(struct record_reader *r, enum record_note which, bool applies)
{
    if (applies && r->notes[which] == 0) {
        r->notes[which] = r->line;
    }
}

/* The number of the record at begin. */
static uint64_t next_number(const struct record_reader *r)
{
    return (r->format == RECORD_RESP || r->json.has_array ? r->line
                                                          : r->n_lines) +
           1;
}

static int fail_too_long(const struct record_reader *r, uint64_t number,
                         struct err_info *info)
{
    return err_set(info, ERR_TOOBIG,
                   "%s %" PRIu64 " is longer than %zu bytes%s",
                   record_reader_unit(r), number, r->line_bytes_max,
                   r->scan.state == TABLE_QUOTED
                       ? "; a quote is not closed"
                       : "; the limit of a value is 64 MiB plus 64 KiB");
}

/* Make space for more data. The buffer doubles if the line fills half of it, so
 * that a byte is moved O(1) times on average. */
static int record_reader_grow(struct record_reader *r, struct err_info *info)
{
    size_t line_size = r->end - r->begin;
    if (r->buffer_bytes - r->end >= INPUT_STREAM_READ_MIN) {
        return 0;
    }
    if (line_size > r->line_bytes_max) {
        return fail_too_long(r, next_number(r), info);
    }
    if (line_size > r->buffer_bytes / 2 &&
        array_reserve(&r->buffer, &r->buffer_bytes, r->buffer_bytes + 1, 1) !=
            0) {
        return err_set(info, ERR_NOMEM, "out of memory for a line");
    }
    memmove(r->buffer, r->buffer + r->begin, line_size);
    r->begin = 0;
    r->end = line_size;
    return 0;
}

int record_reader_fill(struct record_reader *r, struct err_info *info)
{
    size_t n = 0;
    int rc = record_reader_grow(r, info);
    if (rc == 0) {
        rc = input_stream_read(&r->source, r->buffer + r->end,
                               r->buffer_bytes - r->end, &n, info);
    }
    r->end += n;
    r->at_end = rc == 0 && r->source.at_end;
    return rc;
}

static void advance(struct record_reader *r, size_t size)
{
    size = size < r->end - r->begin ? size : r->end - r->begin;
    r->begin += size;
    r->offset += size;
    r->n_lines += r->scan.n_newlines;
    memset(&r->scan, 0, sizeof(r->scan));
}

/* Take the scanned bytes as the next record, and the newline after them. */
static char *take(struct record_reader *r, bool with_newline, size_t *size)
{
    char *data = r->buffer + r->begin;
    *size = r->scan.size;
    r->line = next_number(r);
    r->scan.n_newlines += with_newline;
    advance(r, *size + with_newline);
    return data;
}

/* Scan to the end of the line; the last one may lack its newline. */
static bool scan_line(struct record_reader *r)
{
    const char *data = r->buffer + r->begin;
    size_t size = r->end - r->begin;
    const char *newline = memchr(data + r->scan.size, r->detected.table.newline,
                                 size - r->scan.size);
    r->scan.size = newline != NULL ? (size_t)(newline - data) : size;
    return newline != NULL || (r->at_end && size > 0);
}

/* ---- TSV and CSV ---- */

static bool is_quoted(const char *data, size_t size)
{
    return size >= 2 && data[0] == '"' && data[size - 1] == '"';
}

static bool is_blank(const char *line, size_t size)
{
    while (size > 0 && (line[size - 1] == ' ' || line[size - 1] == '\r')) {
        size--;
    }
    return size == 0;
}

/* Whether this is the first row of a table without a header, and no option says
 * that it is a record. */
static bool is_first_by_guess(const struct record_reader *r)
{
    return r->n_records == 0 && r->from_line <= 1 && !r->detected.has_header &&
           r->hints.header == DETECT_HEADER_AUTO;
}

/* A spreadsheet saves an empty row as tabs alone. But a stored export can have
 * the empty key with an empty value as one tab, in the first line and without
 * CR. That line is a record, as is any single tab with --format tsv. */
static bool is_empty_row(const struct record_reader *r, const char *line,
                         size_t size)
{
    bool may_be_record =
        r->hints.format == RECORD_TSV || (r->line == 1 && size == 1);
    size_t n = 0;
    size -= size > 0 && line[size - 1] == '\r';
    while (n < size && line[n] == '\t') {
        n++;
    }
    return n == size && (n != 1 || !may_be_record);
}

static int next_tsv(struct record_reader *r, struct record *record,
                    struct err_info *why)
{
    size_t size;
    if (!scan_line(r)) {
        return NEEDS_DATA;
    }
    char *line = take(r, true, &size);
    if (is_blank(line, size) || r->line < r->from_line) {
        return SKIPPED;
    }
    if (is_empty_row(r, line, size)) {
        note(r, RECORD_NOTE_EMPTY_ROW, size == 1);
        return SKIPPED;
    }
    note(r, RECORD_NOTE_BYTES,
         r->hints.format == RECORD_AUTO &&
             (memchr(line, '\0', size) != NULL || !text_is_utf8(line, size)));
    int rc = record_parse_tsv(record, line, size, why);
    if (rc != 0) {
        return rc;
    }
    note(r, RECORD_NOTE_AS_RECORD,
         r->hints.header == DETECT_HEADER_AUTO && table_is_header_pair(record));
    if (r->hints.format == RECORD_AUTO) {
        note(r, RECORD_NOTE_AS_RECORD,
             is_first_by_guess(r) && (table_may_be_heading(record) ||
                                      table_has_column_names(record)));
        note(r, RECORD_NOTE_EMPTY_KEY, record->key_size == 0);
        note(r, RECORD_NOTE_QUOTES,
             is_quoted(record->key, record->key_size) ||
                 is_quoted(record->value, record->value_size));
    }
    return RECORD;
}

static int fail_late_header(struct err_info *why)
{
    return err_set(why, ERR_INVALID,
                   "a header after other rows; use --header yes to "
                   "skip them, or --header no");
}

static int refuse_column(const struct table *t, char *header, size_t size,
                         struct err_info *why)
{
    struct table_row row;
    char name[40];
    size_t at = table_first_ignored(t);
    int rc = table_split(t, header, size, &row, why);
    if (rc != 0) {
        return rc;
    }
    struct table_cell cell =
        at < row.n_cells ? row.cells[at] : (struct table_cell){header, 0};
    return err_set(
        why, ERR_INVALID,
        "cannot import column %zu, '%s', which is not key, value, field or "
        "expire_at_ms; import the rest with --partial",
        at + 1, err_escape(name, sizeof(name), cell.data, cell.size));
}

/* "key", tab, "value" with nothing after it is an example, not a header. */
static int take_header(struct record_reader *r, char *line, size_t size,
                       struct record *record, struct err_info *why)
{
    const struct table *t = &r->detected.table;
    static char example[] = "key\tvalue";
    if (r->line == 1 && r->hints.header == DETECT_HEADER_AUTO &&
        size == strlen(example) && memcmp(line, example, size) == 0 &&
        r->begin == r->end) {
        note(r, RECORD_NOTE_AS_RECORD, true);
        *record = (struct record){.key = example,
                                  .key_size = 3,
                                  .value = example + 4,
                                  .value_size = 5};
        return RECORD;
    }
    for (size_t i = 0; t->newline == '\n' && i + 1 < size; i++) {
        if (line[i] == '\r' && line[i + 1] != '\n' && line[i + 1] != '\r') {
            return err_set(why, ERR_INVALID,
                           "some lines end with CR and others with LF; save "
                           "the file with one kind of line end");
        }
    }
    if (table_has_fields(t) && table_ignores_columns(t)) {
        return err_set(why, ERR_INVALID,
                       "a table of hashes has only the columns key, field and "
                       "value; remove the others, or rename the column field");
    }
    if (table_ignores_columns(t) && !r->is_partial) {
        return refuse_column(t, line, size, why);
    }
    if (r->detected.has_rows_before && r->hints.header == DETECT_HEADER_AUTO &&
        r->from_line <= 1 && !r->is_partial) {
        return fail_late_header(why);
    }
    note(r, RECORD_NOTE_FIELDS, table_has_fields(t));
    note(r, RECORD_NOTE_HEADER, r->hints.header == DETECT_HEADER_AUTO);
    note(r, RECORD_NOTE_COLUMNS, table_ignores_columns(t));
    return SKIPPED;
}

/* Replace the key and value of a row by the command HSET. */
static int take_field(struct record_reader *r, struct table_row *row,
                      struct record *record, struct err_info *why)
{
    struct table_cell field;
    size_t used;
    int rc = table_get_field(&r->detected.table, row, &field, why);
    if (rc != 0) {
        return rc;
    }
    r->field_hash = rdb_checksum(field.size, field.data, field.size);
    buffer_truncate(&r->hset, 0);
    resp_array(&r->hset, 4);
    resp_bulk(&r->hset, "HSET", 4);
    resp_bulk(&r->hset, record->key, record->key_size);
    resp_bulk(&r->hset, field.data, field.size);
    resp_bulk(&r->hset, record->value, record->value_size);
    if (r->hset.failed) {
        return err_set(why, ERR_NOMEM, "out of memory");
    }
    return record_parse_resp(record, (char *)r->hset.base + r->hset.start,
                             buffer_size(&r->hset), &used, why);
}

static int take_row(struct record_reader *r, struct table_row *row,
                    struct record *record, struct err_info *why)
{
    const struct table *t = &r->detected.table;
    struct table other = *t;

    if (r->hints.header != DETECT_HEADER_NO && table_take_header(&other, row)) {
        if (!r->detected.has_header) {
            return fail_late_header(why);
        }
        if (other.n_columns == t->n_columns &&
            memcmp(other.columns, t->columns, sizeof(t->columns)) == 0) {
            note(r, RECORD_NOTE_REPEATED, true);
            return SKIPPED;
        }
        if (other.n_columns == t->n_columns) {
            return err_set(why, ERR_INVALID,
                           "a header with other columns; import the tables "
                           "separately, or use --header no and --from-line");
        }
    }
    int rc = table_get_record(t, row, record, why);
    if (rc != 0) {
        return rc;
    }
    if (is_first_by_guess(r) && table_may_be_heading(record)) {
        return err_set(why, ERR_INVALID,
                       "this may be a header (use --header yes), a title (skip "
                       "it with --from-line) or a record (use --header no)");
    }
    const char *key = record->key;
    size_t size = record->key_size;
    note(r, RECORD_NOTE_NO_HEADER, is_first_by_guess(r));
    note(r, RECORD_NOTE_EMPTY_KEY, size == 0);
    note(r, RECORD_NOTE_SPACE,
         (size > 0 && (key[0] == ' ' || key[size - 1] == ' ')) ||
             (!r->detected.has_header && record->value_size > 0 &&
              record->value[0] == ' '));
    return table_has_fields(t) ? take_field(r, row, record, why) : RECORD;
}

static int next_csv(struct record_reader *r, struct record *record,
                    struct err_info *why)
{
    const struct detected *d = &r->detected;
    struct table_row row;
    size_t size = r->end - r->begin;
    int rc = table_scan_row(&d->table, &r->scan, r->buffer + r->begin, size,
                            r->at_end, why);
    if (rc < 0) {
        r->line = next_number(r);
        return rc;
    }
    /* take_header must know whether anything follows. */
    if (rc == 0 ||
        (r->n_lines == 0 && r->scan.size + 1 >= size && !r->at_end)) {
        return NEEDS_DATA;
    }
    char *line = take(r, true, &size);
    if (d->has_header && r->n_lines == d->n_lines_before) {
        return take_header(r, line, size, record, why);
    }
    if (r->line <= d->n_lines_before || r->line < r->from_line ||
        is_blank(line, size)) {
        return SKIPPED;
    }
    rc = table_split(&d->table, line, size, &row, why);
    if (rc != 0) {
        return rc;
    }
    return row.n_filled == 0 ? SKIPPED : take_row(r, &row, record, why);
}

/* ---- JSON: objects one after the other, or in an array ---- */

/* Take a character outside strings. Returns whether the scan ends with it. */
static bool scan_bracket(struct record_reader *r, char c)
{
    /* After a missing brace, the next record must not count as nested. */
    bool is_misplaced = c == '{' && r->json.depth == 1 && r->json.last != ':';
    if (c == '{' || c == '[') {
        r->json.is_nested = r->json.depth++ > 0 && !is_misplaced;
    } else if (c == '}' || c == ']') {
        r->json.depth--;
    }
    r->json.last = c == ' ' || c == '\t' || c == '\r' ? r->json.last : c;
    return r->json.depth == 0 || is_misplaced;
}

/* Scan to the brace that closes the object, or to a place where it is broken.
 */
static bool scan_object(struct record_reader *r)
{
    const char *data = r->buffer + r->begin;
    size_t size = r->end - r->begin, at = r->scan.size;
    bool in_string = r->json.in_string, done = false;
    for (; at < size && !done; at++) {
        char c = data[at];
        if (c == '"') {
            in_string = !in_string;
        } else if (c == '\n') {
            r->scan.n_newlines++;
            done = in_string;
        } else if (in_string && c == '\\') {
            at++; /* may pass the end, until more data arrives */
        } else if (in_string) {
            while (at + 1 < size && data[at + 1] != '"' &&
                   data[at + 1] != '\\' && data[at + 1] != '\n') {
                at++;
            }
        } else {
            done = scan_bracket(r, c);
        }
    }
    done = done || r->at_end;
    r->scan.size = done && at > size ? size : at;
    r->json.in_string = in_string && !done;
    r->json.depth = done ? 0 : r->json.depth;
    return done;
}

static int next_json(struct record_reader *r, struct record *record,
                     struct err_info *why)
{
    size_t size = r->end - r->begin;
    char c = size > 0 ? r->buffer[r->begin] : '\0';
    if (size == 0 && !(r->at_end && r->json.in_array)) {
        return NEEDS_DATA;
    }
    if (c == '{') {
        if (!scan_object(r)) {
            return NEEDS_DATA;
        }
        char *object = take(r, false, &size);
        if (r->line < r->from_line) {
            return SKIPPED;
        }
        if (r->json.is_nested) {
            int rc =
                gather_json(&r->gather, object, size, r->line, record, why);
            return rc == GATHER_MORE ? SKIPPED : rc < 0 ? rc : GATHERED;
        }
        int rc = record_parse_json(record, object, size, why);
        return rc != 0 ? rc : RECORD;
    }
    if (c == (r->json.in_array ? ']' : '[') &&
        (r->json.has_array || r->line == 0)) {
        r->json.in_array = c == '[';
        r->json.has_array = true;
    } else if (c == '\0' || strchr(" \t\r\n,", c) == NULL) {
        r->line = next_number(r);
        return err_set(why, ERR_INVALID, "%s",
                       size == 0 ? "the input ends inside the JSON array"
                                 : "expected a JSON object {\"key\":..., "
                                   "\"value\":...}");
    }
    r->scan.n_newlines = c == '\n';
    advance(r, 1);
    return SKIPPED;
}

/* ---- commands ---- */

static int next_inline(struct record_reader *r, struct record *record,
                       struct err_info *why)
{
    size_t size, used;
    uint64_t before = r->line;
    if (!scan_line(r)) {
        return NEEDS_DATA;
    }
    const char *line = take(r, true, &size);
    int rc = record_encode_inline(line, &size, &r->command,
                                  &r->command_capacity, why);
    if (rc == 0 && size == 0) {
        r->line = before;
        return SKIPPED;
    }
    return rc != 0 ? rc
                   : record_parse_resp(record, r->command, size, &used, why);
}

static int next_command(struct record_reader *r, struct record *record,
                        struct err_info *why)
{
    size_t used = 0;
    int rc;
    if (r->begin == r->end) {
        return NEEDS_DATA;
    }
    if (r->buffer[r->begin] != '*') {
        rc = next_inline(r, record, why);
    } else {
        rc = record_parse_resp(record, r->buffer + r->begin, r->end - r->begin,
                               &used, why);
        if (rc == 0 && r->at_end) {
            rc = err_set(why, ERR_INVALID, "the input ends inside a command");
        }
        r->line += rc != 0;
        advance(r, rc == RECORD ? used : 0);
    }
    if (rc == RECORD && record->key == NULL) {
        r->has_selected = true;
        r->selected_db = record->db;
        return SKIPPED;
    }
    record->has_db = r->has_selected;
    record->db = r->selected_db;
    return rc;
}

static int next_piece(struct record_reader *r, struct record *record,
                      struct err_info *why)
{
    size_t size = r->end - r->begin;
    size = size < MARK_BYTES ? size : MARK_BYTES;
    /* After `cat a.csv b.csv`, each part has its byte order mark. */
    if (r->source.has_mark && size > 0 &&
        memcmp(r->buffer + r->begin, MARK, size) == 0) {
        if (size == MARK_BYTES) {
            advance(r, size);
            return SKIPPED;
        }
        if (!r->at_end) {
            return NEEDS_DATA;
        }
    }
    return r->format == RECORD_TSV    ? next_tsv(r, record, why)
           : r->format == RECORD_CSV  ? next_csv(r, record, why)
           : r->format == RECORD_RESP ? next_command(r, record, why)
                                      : next_json(r, record, why);
}

/* The next piece, with those that belong to one collection joined. */
static int next_gathered(struct record_reader *r, struct record *record,
                         struct err_info *why)
{
    struct gather *g = &r->gather;
    int rc = RECORD;
    if (r->has_held) {
        *record = r->held;
    } else {
        rc = next_piece(r, record, why);
    }
    r->has_held = false;
    if (rc == RECORD) {
        r->held = *record;
        rc = gather_record(g, record, r->line, why);
        if (rc == GATHER_PASS) {
            r->first_line = r->last_line = r->line;
            return RECORD;
        }
        r->has_held = rc == GATHER_BEFORE;
        rc = rc == GATHER_MORE ? SKIPPED : rc < 0 ? rc : GATHERED;
    } else if (rc == NEEDS_DATA && r->at_end && g->is_open) {
        rc = gather_end(g, record, why);
        rc = rc < 0 ? rc : GATHERED;
    }
    if (rc != GATHERED) {
        return rc;
    }
    r->first_line = g->first_line;
    r->last_line = g->last_line;
    return RECORD;
}

/* Count a record that replaces an earlier one. `scan --values` prints a list as
 * consecutive lines of one key, and other programs add a column for the index
 * or score. As strings, such rows would lose all elements but the last. */
static int check_repeat(struct record_reader *r, const struct record *record,
                        struct err_info *why)
{
    char key[64];
    uint64_t seed = ((record->db + 1) << 32) + record->key_size;
    int repeat = repeats_add(&r->repeats,
                             rdb_checksum(seed, record->key, record->key_size) +
                                 r->field_hash * UINT64_C(0x9e3779b97f4a7c15));
    if (repeat <= REPEAT_NONE) {
        return repeat < 0 ? err_set(why, repeat, "out of memory") : RECORD;
    }
    err_escape(key, sizeof(key), record->key, record->key_size);
    bool may_be_element =
        r->format == RECORD_TSV
            ? repeat == REPEAT_PREVIOUS && r->hints.format == RECORD_AUTO
            : table_ignores_columns(&r->detected.table);
    if (may_be_element && r->refuses_repeats) {
        return err_set(why, ERR_INVALID,
                       "the key '%s' is repeated, as in a collection; copy "
                       "collections with 'concordctl export', or use "
                       "--last-wins to import the last row as a string",
                       key);
    }
    if (r->n_repeats++ == 0) {
        (void)snprintf(r->first_repeat, sizeof(r->first_repeat),
                       "%s %" PRIu64 ", key '%s'", record_reader_unit(r),
                       r->first_line, key);
    }
    return RECORD;
}

int record_reader_next(struct record_reader *r, struct record *record,
                       struct err_info *info)
{
    struct err_info why;
    int rc = SKIPPED;
    if (r->format == RECORD_AUTO) {
        r->hints.wide = r->source.converts &&
                        (strncmp(r->source.encoding, "UTF-16", 6) == 0 ||
                         strncmp(r->source.encoding, "UTF-32", 6) == 0);
        int found = detect_format(&r->hints, r->buffer, r->end, r->at_end,
                                  &r->detected, info);
        if (found <= 0) {
            return found;
        }
        r->format = r->detected.format;
    }
    while (rc == SKIPPED) {
        rc = next_gathered(r, record, &why);
    }
    note(r, RECORD_NOTE_MARK,
         rc == RECORD && (r->format == RECORD_TSV || r->format == RECORD_CSV) &&
             record->key_size >= MARK_BYTES &&
             memcmp(record->key, MARK, MARK_BYTES) == 0);
    if (rc == RECORD && record_check_limits(record, &why) != 0) {
        rc = ERR_TOOBIG;
    }
    if (rc == RECORD && r->refuses_other_dbs && record->has_db &&
        record->db != r->db) {
        rc = err_set(&why, ERR_INVALID, RECORD_OTHER_DBS);
    }
    if (rc == RECORD && r->format != RECORD_RESP) {
        rc = check_repeat(r, record, &why);
    }
    r->n_records += rc == RECORD;
    return rc >= 0 ? rc
                   : err_set(info, rc, "%s %" PRIu64 ", %.400s",
                             record_reader_unit(r), r->line, why.message);
}
