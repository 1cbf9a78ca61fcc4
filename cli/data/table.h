/* Parses rows of CSV (RFC 4180) with any delimiter, and their header. No I/O; a
 * row is decoded in place.
 *
 * Without a header, a row is a key and a value. A header names the columns
 * `key` and `value`, and optionally `expire_at_ms` and `escaped`, in any order
 * and letter case. If it also has the column `field`, each row is one field of
 * a hash. If the column `escaped` of a row is "yes", its key and value use the
 * escapes of TSV (record.h). */
#ifndef CLI_DATA_TABLE_H
#define CLI_DATA_TABLE_H

#include "cli/data/record.h"

enum { TABLE_CELLS_MAX = 256 };

enum table_column {
    TABLE_KEY,
    TABLE_VALUE,
    TABLE_EXPIRY,
    TABLE_ESCAPED,
    TABLE_FIELD,
    TABLE_N
};

enum table_style {
    /* As spreadsheets write: cells may be quoted, and a backslash is an
     * ordinary character. */
    TABLE_QUOTES,
    /* As databases write TSV: a backslash begins an escape, and a quote is an
     * ordinary character. */
    TABLE_ESCAPES,
    /* Like TABLE_QUOTES, but a backslash is refused as ambiguous. */
    TABLE_UNKNOWN
};

struct table {
    char delimiter;
    char newline; /* '\n' for LF or CRLF line ends; '\r' for CR alone */
    enum table_style style;
    bool padded; /* spaces around a cell are not part of it */
    /* The position of each column in a row; TABLE_CELLS_MAX: absent. */
    size_t columns[TABLE_N];
    size_t n_columns;
};

struct table_row {
    struct table_cell {
        char *data; /* borrowed from the row */
        size_t size;
    } cells[TABLE_CELLS_MAX];
    size_t n_cells;
    /* The cells up to and including the last that is not empty. */
    size_t n_used;
    size_t n_filled; /* cells that are not empty */
};

/* The state of the search for the end of a row. The caller zeroes it for each
 * row. */
struct table_scan {
    /* Bytes examined so far; finally the size of the row without its
     * newline. */
    size_t size;
    uint64_t n_newlines; /* the newlines inside quoted cells */
    enum { TABLE_START, TABLE_PLAIN, TABLE_QUOTED, TABLE_CLOSED } state;
};

/* Set up a table with the columns key and value, LF line ends and no header. */
void table_init(struct table *t, char delimiter, enum table_style style);

/* Continue the search in the row at data. Returns 1 at its end, or 0 if more
 * data is needed. Errors: ERR_INVALID (misplaced quotes). */
int table_scan_row(const struct table *t, struct table_scan *scan,
                   const char *data, size_t size, bool at_end,
                   struct err_info *info);
/* Decode a row that was scanned. Errors: ERR_INVALID, ERR_NOMEM. */
int table_split(const struct table *t, char *data, size_t size,
                struct table_row *row, struct err_info *info);

/* Whether the record consists of the two words "key" and "value", in either
 * order. */
bool table_is_header_pair(const struct record *r);
/* Return true if a first row is more likely a title or a header than a record:
 * it has no value, its key is "key", or its value is "value". */
bool table_may_be_heading(const struct record *r);
/* Whether key and value are both common names of columns, such as "id". */
bool table_has_column_names(const struct record *r);
/* If the row is a header, take its columns and return true. */
bool table_take_header(struct table *t, const struct table_row *row);
/* Errors: ERR_INVALID. */
int table_get_record(const struct table *t, struct table_row *row,
                     struct record *r, struct err_info *info);

bool table_has_fields(const struct table *t);
/* Whether the header names a column that is not imported. */
bool table_ignores_columns(const struct table *t);
/* The position of the first such column; n_columns if there is none. */
size_t table_first_ignored(const struct table *t);
/* Decode the field of a row, in a table that has fields. Errors: ERR_INVALID.
 */
int table_get_field(const struct table *t, struct table_row *row,
                    struct table_cell *out, struct err_info *info);

#endif
