/* Writes the value of one key, of any type, in constant memory.
 *
 *   value_write_begin; value_write_string, or value_write_part for each part;
 *   value_write_end
 *
 * Nothing is written for a collection without parts. RESP and JSON are as
 * gather.h reads them; for RESP the groups of a stream must precede its
 * entries. TSV, which import cannot read, has a line for each part. The caller
 * checks ferror(out). */
#ifndef CLI_DATA_VALUE_WRITE_H
#define CLI_DATA_VALUE_WRITE_H

#include "cli/data/part_commands.h"
#include "cli/data/record_write.h"
#include "cli/output/json_write.h"

/* The caller sets the first three fields and zeroes the others. */
struct value_writer {
    FILE *out;                 /* borrowed */
    enum record_format format; /* CSV can hold only strings */
    /* For the verb `get`: write one line of JSON, or TSV without the key. */
    bool is_alone;
    uint64_t n_written; /* the number of keys written */
    bool has_db;        /* value_write_select has set a database for the keys */
    uint64_t db;

    struct bytes key;
    uint64_t expire_at_ms;
    enum rdb_kind kind; /* set it before the first part */
    bool has_begun;
    /* For JSON: the lines of this key so far, and the data bytes in the current
     * line. */
    uint64_t n_lines, line_bytes;
    struct json_writer json;
    struct part_commands commands;
};

/* Set the database of the keys that follow. Only RESP and JSON record it. */
void value_write_select(struct value_writer *w, uint64_t db);
/* key is retained until value_write_end. */
void value_write_begin(struct value_writer *w, struct bytes key,
                       uint64_t expire_at_ms);
void value_write_string(struct value_writer *w, struct bytes value);
void value_write_part(struct value_writer *w, const struct rdb_part *part);
/* Errors: ERR_NOMEM. */
int value_write_end(struct value_writer *w);
void value_write_close(struct value_writer *w);

#endif
