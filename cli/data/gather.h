/* Joins the records of a text that belong to one collection.
 *
 * RESP  DEL of a key; commands that add to it, all of one type; and optionally
 *       PEXPIREAT or EXPIREAT of it. Any other command ends them.
 * JSON  objects with "type", of which all but the last have "more", and all but
 *       the first their "part"; see gather_json.c.
 *
 * Numbers of lines are those of record_reader.h. */
#ifndef CLI_DATA_GATHER_H
#define CLI_DATA_GATHER_H

#include "cli/data/parcel.h"
#include "cli/data/record.h"

enum gather_result {
    GATHER_PASS,  /* the record stands for itself */
    GATHER_MORE,  /* it was taken, and more may belong to it */
    GATHER_DONE,  /* it was taken, and has been replaced by the result */
    GATHER_BEFORE /* it has been replaced by the result of those before it; pass
                     it again */
};

/* Zeroed at first. A result is valid until the next call. */
struct gather {
    bool is_open;
    uint64_t first_line, last_line; /* of the open one, or of the result */
    uint64_t n_parts;               /* objects of JSON; 0: commands */
    uint64_t expire_at_ms;
    bool has_db; /* as in struct record */
    uint64_t db;
    struct parcel parcel;
    struct buffer deletion; /* the command DEL */
    size_t key_offset;      /* in it */
};

/* Take a command, or a string of JSON. Returns a gather_result. Errors:
 * ERR_INVALID; those of parcel_end. */
int gather_record(struct gather *g, struct record *record, uint64_t line,
                  struct err_info *info);
/* Take an object of JSON that contains an array or object; the text is
 * overwritten. Returns GATHER_MORE or GATHER_DONE. Errors: as above. */
int gather_json(struct gather *g, char *text, size_t size, uint64_t line,
                struct record *record, struct err_info *info);
/* End the open one. Returns GATHER_DONE. Errors: as above. */
int gather_end(struct gather *g, struct record *record, struct err_info *info);
void gather_close(struct gather *g);

#endif
