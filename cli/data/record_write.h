/* Writing of records in the formats of record.h. */
#ifndef CLI_DATA_RECORD_WRITE_H
#define CLI_DATA_RECORD_WRITE_H

#include <stdio.h>

#include "cli/data/record.h"

/* TSV has no expiry times. */
bool record_format_has_expiry(enum record_format format);
/* TSV and CSV have only strings. */
bool record_format_has_collections(enum record_format format);

/* format is not RECORD_AUTO. The caller checks ferror(out). */
void record_write(FILE *out, enum record_format format,
                  const struct record *record);

/* A bulk string of RESP. */
void record_write_bulk(FILE *out, const char *data, size_t size);

/* A complete file: begin, each record with the number of those before it, end.
 * No cell of CSV or TSV is a formula for a spreadsheet: its sign is escaped,
 * unless the whole cell is a number. */
void record_write_begin(FILE *out, enum record_format format);
void record_write_next(FILE *out, enum record_format format,
                       const struct record *record, uint64_t n_before);
void record_write_end(FILE *out, enum record_format format);

#endif
