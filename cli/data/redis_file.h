/* The keys of an RDB file or an AOF, as input of import.
 *
 *   redis_file_open, redis_file_next until it returns 0, redis_file_close
 *
 * Opening reads the input completely, so damage is found before any key is
 * imported. An RDB file is then read again; an AOF is kept in memory. The keys
 * are numbered in that order, including expired ones and those of other
 * databases, so a number means the same key whenever the import is resumed. */
#ifndef CLI_DATA_REDIS_FILE_H
#define CLI_DATA_REDIS_FILE_H

#include <sys/types.h>

#include "cli/data/aof_file.h"
#include "cli/data/command_spool.h"
#include "cli/data/record.h"

struct redis_file {
    const char *path;
    int fd;
    off_t start;
    struct redis_input in;
    struct rdb_file rdb;
    struct aof *aof;            /* NULL: an RDB file */
    struct command_spool spool; /* of the last key */
    uint64_t now_ms;
    uint64_t n_keys;        /* all that have a number */
    uint64_t number;        /* of the last key, from 1 */
    struct skipped skipped; /* complete after opening */
    struct skipped again;   /* of the second reading */
    struct err_info error;
};

/* Whether an input with these first bytes is an RDB file, or a file of an AOF
 * that is no plain list of commands. */
bool redis_file_is(const char *path, struct bytes head);
/* Whether it begins with SELECT, as the commands that Redis logs do. */
bool redis_file_may_be_aof(struct bytes head);

/* fd is a regular file, read from its present offset, or a directory; it and
 * path are retained. db is the only database to import, or SKIPPED_ANY_DB.
 * Close also after a failure. Errors, with f->error: ERR_CORRUPT (also
 * unsupported, unreadable or interrupted), ERR_IO, ERR_NOTFOUND, ERR_NOMEM. */
int redis_file_open(struct redis_file *f, const char *path, int fd, uint64_t db,
                    uint64_t now_ms);
/* Returns 1 and a record, which is valid until the next call, or once 0 at the
 * end. Errors: ERR_CORRUPT (the file has changed); those of command_spool_end.
 */
int redis_file_next(struct redis_file *f, struct record *record, uint64_t *db);
void redis_file_close(struct redis_file *f);

#endif
