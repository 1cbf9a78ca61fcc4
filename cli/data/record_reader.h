/* Reading of records from a file or pipe of text, in bounded memory.
 *
 *   record_reader_init(&r, fd, format, line_max); set hints and from_line
 *   loop: record_reader_next -> 1: a record
 *                               0: end if r.at_end, else record_reader_fill
 *   record_reader_close(&r)
 *
 * Before a fill, the caller waits until the descriptor is readable, unless
 * source.pending is set. */
#ifndef CLI_DATA_RECORD_READER_H
#define CLI_DATA_RECORD_READER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cli/data/detect.h"
#include "cli/data/gather.h"
#include "cli/data/input_stream.h"
#include "cli/data/repeats.h"

#define RECORD_OTHER_DBS                                                       \
    "the input has other databases than that of the URL or shell; select "     \
    "database 0 to import all, or give --db to export and import"

/* What was read in one of two possible ways. */
enum record_note {
    RECORD_NOTE_HEADER,    /* skipped */
    RECORD_NOTE_NO_HEADER, /* the first row of CSV is a record */
    RECORD_NOTE_AS_RECORD, /* a line of TSV that looks like a heading */
    RECORD_NOTE_REPEATED,  /* the header again; skipped */
    RECORD_NOTE_COLUMNS,   /* more than those that are imported */
    RECORD_NOTE_FIELDS,    /* the rows are fields of hashes */
    RECORD_NOTE_QUOTES,    /* kept in TSV */
    RECORD_NOTE_SPACE,     /* kept around a key or after a delimiter */
    RECORD_NOTE_EMPTY_KEY,
    RECORD_NOTE_EMPTY_ROW, /* a single tab; skipped */
    RECORD_NOTE_MARK,      /* a byte order mark, kept in a key */
    RECORD_NOTE_BYTES,     /* TSV that is not text in UTF-8 */
    RECORD_NOTE_N
};

struct record_reader {
    struct input_stream source;
    struct detect_hints hints;
    uint64_t from_line;   /* lines before it need not be valid */
    bool refuses_repeats; /* in a table whose rows may be parts of a collection
                           */
    bool is_partial;      /* accept columns and rows that are not imported */
    bool refuses_other_dbs; /* than db */
    uint64_t db;
    enum record_format format; /* as detected; RECORD_AUTO: not yet */
    struct detected detected;
    size_t line_bytes_max;
    char *buffer;
    size_t buffer_bytes;
    size_t begin; /* the current record */
    size_t end;
    struct table_scan scan; /* how far its end has been searched */
    struct {
        bool in_string, in_array, has_array;
        bool is_nested; /* the object has an array or object inside */
        size_t depth;
        char last; /* outside strings, other than space */
    } json;
    struct gather gather;
    struct record held; /* has ended a collection, and is returned after it */
    bool has_held;
    bool has_selected; /* a SELECT has named selected_db */
    uint64_t selected_db;
    char *command; /* an inline command, encoded */
    size_t command_capacity;
    struct buffer hset; /* a row with a field, as a command */
    struct repeats repeats;
    uint64_t field_hash;    /* of the last row; 0 in a table without fields */
    uint64_t n_repeats;     /* records that replace an earlier one */
    char first_repeat[120]; /* its line and key, for a message */
    bool at_end;            /* the source has no more */
    uint64_t line; /* the last one read, from 1; see record_reader_unit */
    uint64_t first_line, last_line; /* of the last record */
    uint64_t n_records;
    uint64_t n_lines;              /* complete lines before begin */
    uint64_t offset;               /* bytes before begin */
    uint64_t notes[RECORD_NOTE_N]; /* the first line of each; 0: none */
};

/* fd is borrowed. Errors: ERR_NOMEM. */
int record_reader_init(struct record_reader *r, int fd,
                       enum record_format format, size_t line_bytes_max);
void record_reader_close(struct record_reader *r);

/* At most one read(2). Errors: those of input_stream_read; ERR_TOOBIG (a line
 * exceeds the limit). */
int record_reader_fill(struct record_reader *r, struct err_info *info);

/* Returns 1 and a record, which is valid until the next call, or 0 if more data
 * is needed; with at_end there is none. Empty lines are ignored. Errors:
 * ERR_INVALID, ERR_TOOBIG (line, key or value), ERR_NOMEM, ERR_IO. */
int record_reader_next(struct record_reader *r, struct record *record,
                       struct err_info *info);

/* What `line` counts: "line", "command", or "element" of a JSON array. */
const char *record_reader_unit(const struct record_reader *r);
/* The text that follows "line N" in a note. */
const char *record_reader_note(enum record_note note);

#endif
