/* Detects the format of a text input from its first lines. No state and no I/O.
 *
 * JSON and commands are recognized by their first line. Any other input is a
 * table. If the table has a header, which may follow title rows, the header
 * decides the delimiter. Without a header, a tab means TSV with escapes;
 * otherwise the delimiter is the one that gives two columns. The file name
 * counts only if the content fits two formats. */
#ifndef CLI_DATA_DETECT_H
#define CLI_DATA_DETECT_H

#include "cli/data/table.h"

enum {
    DETECT_ROWS = 32,
    DETECT_BYTES = 256 * 1024 /* enough for the longest escaped key */
};

enum detect_header { DETECT_HEADER_AUTO, DETECT_HEADER_YES, DETECT_HEADER_NO };

/* What the options and the file name say about the input. All fields may be
 * 0. */
struct detect_hints {
    enum record_format format; /* --format */
    enum record_format named;  /* the format that the file name suggests */
    enum detect_header header;
    char delimiter;
    /* The input is UTF-16 or UTF-32, which only spreadsheets and shells
     * write. */
    bool wide;
};

struct detected {
    /* RECORD_CSV stands for any table, whatever its delimiter. RECORD_TSV
     * stands for lines that record_parse_tsv reads, which end with
     * table.newline. */
    enum record_format format;
    struct table table;
    /* The lines of titles and the header, before the first record. */
    uint64_t n_lines_before;
    bool has_header;
    bool has_rows_before; /* a row before the header could be a record */
};

/* Returns 1, or 0 if more data is needed. Errors: ERR_INVALID (no known format,
 * or an ambiguous one), ERR_NOMEM. */
int detect_format(const struct detect_hints *hints, const char *data,
                  size_t size, bool at_end, struct detected *out,
                  struct err_info *info);

#endif
