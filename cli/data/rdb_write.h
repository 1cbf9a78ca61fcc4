/* Writes the RDB file of an export (node/command/rdb_save.h). Call it on the
 * thread that owns the store. */
#ifndef CLI_DATA_RDB_WRITE_H
#define CLI_DATA_RDB_WRITE_H

#include "cli/data/transfer.h"
#include "node/store/store.h"

/* Write the keys and fields that exist at clock_ms, as --db, --all-dbs, --match
 * and --field-expiry ask. Counts the keys in t, and returns the version of the
 * file. All arguments are borrowed. Errors, with t->info: ERR_IO, ERR_NOMEM,
 * ERR_STOPPED, ERR_INVALID the pattern is too complex. */
int rdb_write(FILE *out, struct store *store, uint64_t clock_ms,
              const struct options *o, struct transfer *t);

#endif
