/* Counts the contents of an RDB file or AOF that are not imported.
 *
 * Expired keys are only counted. Any other key or function that Redis would
 * load, but that cannot be imported, is a loss. A loss fails the import, unless
 * --partial is given. */
#ifndef CLI_DATA_SKIPPED_H
#define CLI_DATA_SKIPPED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/byte.h"
#include "util/err.h"

enum { SKIPPED_NAMES_MAX = 64, SKIPPED_NAME_SIZE = 40 };
#define SKIPPED_ANY_DB UINT64_MAX
/* An AOF keeps the commands of a deleted key until it is rewritten. */
#define SKIPPED_REMEDY                                                         \
    "delete that data in Redis and save again (an AOF with BGREWRITEAOF)"

struct skipped {
    uint64_t db; /* the database that is imported, or SKIPPED_ANY_DB */
    struct {
        char name[SKIPPED_NAME_SIZE];
        uint64_t n;
        /* The last row, "other", counts all further names. */
    } rows[SKIPPED_NAMES_MAX];
    size_t n_rows;
    uint64_t n_elsewhere; /* keys of other databases than db */
    bool is_cut_off;      /* an AOF ends inside a command or transaction */
    uint64_t n_losses;
    struct err_info first_loss;
    struct err_info unknown; /* the key whose type has ended the reading */
};

void skipped_add(struct skipped *s, const char *name, uint64_t n);
void skipped_count(struct skipped *s, const char *name);
/* Count a key that cannot be imported, unless its database is not imported
 * anyway. db may be SKIPPED_ANY_DB if it is unknown, and key.data may be
 * NULL. */
void skipped_lose(struct skipped *s, const char *name, uint64_t db,
                  struct bytes key, uint64_t offset);

#endif
