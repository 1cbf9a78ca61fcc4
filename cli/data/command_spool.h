/* A command spool holds one collection of an import (a hash, list, set, sorted
 * set or stream), as the commands that build it. They are stored without their
 * key, so that they can build it under any key.
 *
 *   command_spool_begin
 *   command_spool_add or command_spool_add_command, for each element or command
 *   command_spool_end
 *   as often as needed: command_spool_rewind, then command_spool_take until it
 *   returns 0
 *
 * Memory is constant: a large collection is kept in unnamed files in $TMPDIR.
 * It stays in memory only if no file can be created there. */
#ifndef CLI_DATA_COMMAND_SPOOL_H
#define CLI_DATA_COMMAND_SPOOL_H

#include <stdio.h>

#include "cli/data/part_commands.h"
#include "util/err.h"

/* The size of the commands in one transaction, unless a single command is
 * larger. */
enum { COMMAND_SPOOL_PIECE_BYTES = 256 * 1024 };

/* A spool holds commands in the order of their arrival: the older ones in
 * `file`, the newer ones in `memory`. */
struct command_spool_file {
    FILE *file; /* NULL: none */
    struct buffer memory;
    size_t n_taken; /* bytes of `memory` that were already read */
};

/* The caller zeroes this struct before the first command_spool_begin. */
struct command_spool {
    /* Set by the caller: only count the commands, do not store them. */
    bool discards;
    enum rdb_kind kind;
    struct buffer key;
    /* Bytes of all commands, including their key; 0: there are none. */
    uint64_t size;
    uint64_t sum; /* the checksum of the key and the stored commands */
    struct part_commands commands;
    /* The commands marked `early`, which run first, and all others. */
    struct command_spool_file spools[2];
    int error; /* the errno of the first failure */
};

/* Begin a new collection. The key is copied. */
void command_spool_begin(struct command_spool *p, struct bytes key,
                         enum rdb_kind kind);
struct bytes command_spool_key(const struct command_spool *p);
bool command_spool_add(void *spool,
                       const struct rdb_part *part); /* an rdb_part_cb */
/* A part_command_cb. */
void command_spool_add_command(void *spool,
                               const struct keyless_command *command);
/* Finish the collection. Errors: ERR_IO, ERR_NOMEM; failures of the calls since
 * command_spool_begin are reported here too. */
int command_spool_end(struct command_spool *p, struct err_info *info);

void command_spool_rewind(struct command_spool *p);
/* Append about COMMAND_SPOOL_PIECE_BYTES of the next commands to `out`, with
 * `key` as their key. Returns the number of commands. Errors: ERR_IO,
 * ERR_NOMEM. */
int command_spool_take(struct command_spool *p, struct bytes key,
                       struct buffer *out, struct err_info *info);
void command_spool_close(struct command_spool *p);

/* Create an unnamed file in $TMPDIR, and set *folder to that directory. Returns
 * the descriptor, or -1 with errno. */
int command_spool_temporary_file(const char **folder);

#endif
