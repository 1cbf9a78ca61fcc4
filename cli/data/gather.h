/* Joins consecutive records of an input text that together describe one
 * collection, such as a list.
 *
 * RESP  DEL of a key; commands that add to it, all of one type; and optionally
 *       PEXPIREAT or EXPIREAT. Any other command ends the collection.
 * JSON  objects with "type". All but the last have "more", and all but the
 *       first have a number in "part"; see gather_json.c.
 *
 * A record is one command or JSON object of the input. Line numbers are those
 * of record_reader.h. */
#ifndef CLI_DATA_GATHER_H
#define CLI_DATA_GATHER_H

#include "cli/data/command_spool.h"
#include "cli/data/record.h"

enum gather_result {
    GATHER_PASS, /* the record is not part of a collection; use it as it is */
    GATHER_MORE, /* the record was added, and more may follow */
    /* The record completed a collection, and *record is now that collection. */
    GATHER_DONE,
    /* The record is not part of the open collection, which has therefore ended.
     * *record is replaced by that collection. Pass the original record again
     * afterwards. */
    GATHER_BEFORE
};

/* The caller zeroes this struct. A result is valid until the next call. */
struct gather {
    bool is_open;
    /* The lines of the collection that is open or was just returned. */
    uint64_t first_line, last_line;
    uint64_t n_parts; /* JSON objects read so far; 0: the input has commands */
    uint64_t expire_at_ms;
    bool has_db; /* the input names the database of the collection */
    uint64_t db;
    struct command_spool spool;
    struct buffer deletion; /* the DEL command that began the collection */
    size_t key_offset;      /* where the key begins in that command */
};

/* Take the next record: a command, or a JSON object with a string value.
 * Returns an enum gather_result. Errors: ERR_INVALID; those of
 * command_spool_end. */
int gather_record(struct gather *g, struct record *record, uint64_t line,
                  struct err_info *info);
/* Take a JSON object that contains an array or another object. `text` is
 * overwritten. Returns GATHER_MORE or GATHER_DONE. Errors: as for
 * gather_record. */
int gather_json(struct gather *g, char *text, size_t size, uint64_t line,
                struct record *record, struct err_info *info);
/* End the open collection and return it in *record. Returns GATHER_DONE.
 * Errors: as for gather_record. */
int gather_end(struct gather *g, struct record *record, struct err_info *info);
void gather_close(struct gather *g);

#endif
