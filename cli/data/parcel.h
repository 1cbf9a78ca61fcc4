/* One collection of an import, as the commands that build it under any key.
 *
 *   parcel_begin, parcel_add or parcel_add_command for each part, parcel_end;
 *   then as often as needed: parcel_rewind, and parcel_take until it returns 0
 *
 * Memory is constant: a large one is kept in deleted files in $TMPDIR.
 * Only if no file can be created there, it is kept in memory. */
#ifndef CLI_DATA_PARCEL_H
#define CLI_DATA_PARCEL_H

#include <stdio.h>

#include "cli/data/part_commands.h"
#include "util/err.h"

/* Of the commands in one transaction, unless a single one is larger. */
enum { PARCEL_PIECE_BYTES = 256 * 1024 };

/* Commands in the order of their arrival: first in `file`, then in `memory`. */
struct parcel_spool {
    FILE *file; /* NULL: none */
    struct buffer memory;
    size_t n_taken; /* bytes of memory */
};

/* Zeroed before the first parcel_begin. */
struct parcel {
    bool discards; /* set by the owner: keep no command */
    enum rdb_kind kind;
    struct buffer key;
    uint64_t size; /* of the commands with that key; 0: there are none */
    struct part_commands commands;
    struct parcel_spool spools[2]; /* the early commands, and the others */
    int error;                     /* the first errno */
};

/* key is borrowed. */
void parcel_begin(struct parcel *p, struct bytes key, enum rdb_kind kind);
struct bytes parcel_key(const struct parcel *p);
void parcel_add(struct parcel *p, const struct rdb_part *part);
/* A part_command_cb. */
void parcel_add_command(void *parcel, const struct keyless_command *command);
/* Errors: ERR_IO, ERR_NOMEM; also of the calls before. */
int parcel_end(struct parcel *p, struct err_info *info);

void parcel_rewind(struct parcel *p);
/* Append the next commands with this key, of about PARCEL_PIECE_BYTES. Returns
 * their number. Errors: ERR_IO, ERR_NOMEM. */
int parcel_take(struct parcel *p, struct bytes key, struct buffer *out,
                struct err_info *info);
void parcel_close(struct parcel *p);

/* Create a file without a name in $TMPDIR, which *folder names. Returns its
 * descriptor, or -1 with errno. */
int parcel_temporary_file(const char **folder);

#endif
