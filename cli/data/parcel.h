/* A parcel holds one collection of an import, as the commands that build it.
 * They are stored without their key, so that they can build it under any key.
 *
 *   parcel_begin, parcel_add or parcel_add_command for each part, parcel_end;
 *   then as often as needed: parcel_rewind, and parcel_take until it returns 0
 *
 * Memory is constant: a large collection is kept in unnamed files in $TMPDIR.
 * It stays in memory only if no file can be created there. */
#ifndef CLI_DATA_PARCEL_H
#define CLI_DATA_PARCEL_H

#include <stdio.h>

#include "cli/data/part_commands.h"
#include "util/err.h"

/* The size of the commands in one transaction, unless a single command is
 * larger. */
enum { PARCEL_PIECE_BYTES = 256 * 1024 };

/* A spool holds commands in the order of their arrival: the older ones in
 * `file`, the newer ones in `memory`. */
struct parcel_spool {
    FILE *file; /* NULL: none */
    struct buffer memory;
    size_t n_taken; /* bytes of `memory` that were already read */
};

/* The caller zeroes this struct before the first parcel_begin. */
struct parcel {
    /* Set by the caller: only count the commands, do not store them. */
    bool discards;
    enum rdb_kind kind;
    struct buffer key;
    /* Bytes of all commands, including their key; 0: there are none. */
    uint64_t size;
    uint64_t sum; /* the checksum of the key and the stored commands */
    struct part_commands commands;
    /* The commands marked `early`, which run first, and all others. */
    struct parcel_spool spools[2];
    int error; /* the errno of the first failure */
};

/* Begin a new collection. The key is copied. */
void parcel_begin(struct parcel *p, struct bytes key, enum rdb_kind kind);
struct bytes parcel_key(const struct parcel *p);
bool parcel_add(void *parcel, const struct rdb_part *part); /* an rdb_part_cb */
/* A part_command_cb. */
void parcel_add_command(void *parcel, const struct keyless_command *command);
/* Finish the collection. Errors: ERR_IO, ERR_NOMEM; failures of the calls since
 * parcel_begin are reported here too. */
int parcel_end(struct parcel *p, struct err_info *info);

void parcel_rewind(struct parcel *p);
/* Append about PARCEL_PIECE_BYTES of the next commands to `out`, with `key` as
 * their key. Returns the number of commands. Errors: ERR_IO, ERR_NOMEM. */
int parcel_take(struct parcel *p, struct bytes key, struct buffer *out,
                struct err_info *info);
void parcel_close(struct parcel *p);

/* Create an unnamed file in $TMPDIR, and set *folder to that directory. Returns
 * the descriptor, or -1 with errno. */
int parcel_temporary_file(const char **folder);

#endif
