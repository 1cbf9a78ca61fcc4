/* Rows of named values, printed as a table or as JSON.
 *
 *     static const struct column columns[] = {
 *         {"node_id", "ID", COLUMN_NUMBER}, {"address", "ADDRESS", 0}, {0}};
 *     listing_open(&l, &writer, NULL, json, columns);
 *     for each row: listing_number(&l, 1); listing_text(&l, "127.0.0.1:7001");
 *     listing_close(&l);
 *
 * A row has a value for every column, in order. Running out of memory ends the
 * process: a listing changes nothing that would have to be undone. */
#ifndef CLI_OUTPUT_LISTING_H
#define CLI_OUTPUT_LISTING_H

#include "cli/output/json_write.h"
#include "util/byte.h"

enum column_unit {
    COLUMN_TEXT,
    COLUMN_NUMBER,
    COLUMN_REAL,
    COLUMN_BYTES,
    COLUMN_MICROS /* a time; 0 means that nothing was measured */
};

struct column {
    const char *name;   /* in JSON; a field of INFO keeps its name */
    const char *header; /* in the table; NULL: only in JSON */
    enum column_unit unit;
};

struct listing {
    struct json_writer *writer; /* borrowed */
    bool json;
    const struct column *columns; /* borrowed; the last one is {0} */
    size_t n_columns;
    size_t n_shown; /* of them, in the table */
    size_t column;  /* of the next value */
    char **cells;   /* of the table, row by row, headers first */
    size_t n_cells;
    size_t n_cells_max;
};

/* Begin an array of objects in the writer, as the member `name` or NULL, or a
 * table on its stream. */
void listing_open(struct listing *l, struct json_writer *writer,
                  const char *name, bool json, const struct column *columns);
void listing_text(struct listing *l, const char *text);
/* Any bytes. In the table, dots replace the middle of a text that is wider than
 * `width`, which is at least 3. */
void listing_bytes(struct listing *l, struct bytes value, size_t width);
void listing_number(struct listing *l, uint64_t v);
/* One decimal in the table. */
void listing_real(struct listing *l, double v);
/* In the table: with a sign, in whole tenths of a second. */
void listing_offset_ms(struct listing *l, int64_t ms);
/* An unknown value: "-" or null. */
void listing_none(struct listing *l);
/* Add the next value from a line of "name=value ...", by the name of its
 * column. If it is missing or empty, add nothing and return false. */
bool listing_field(struct listing *l, const char *line);
/* Complete the row from such a line. A missing or empty value is unknown. */
void listing_fields(struct listing *l, const char *line);
/* End the array, or print the table. Two spaces separate columns. On a terminal
 * that is too narrow it is one, and then the last columns are left out. */
void listing_close(struct listing *l);
/* The same for a terminal of this many columns; 0 means any number. */
void listing_close_width(struct listing *l, size_t width);

#endif
