/* Writes the keys of a store as an RDB file (rdb_file.h). Values are encoded as
 * by DUMP, and the file gets the oldest version that has these encodings. Needs
 * memory for the largest encoded key. Thread: that of the store. */
#ifndef CLI_DATA_RDB_WRITE_H
#define CLI_DATA_RDB_WRITE_H

#include "cli/data/transfer.h"
#include "node/store/store.h"

/* Write the keys and fields that exist at clock_ms, as --db, --all-dbs, --match
 * and
 * --field-expiry ask. Counts them in t, and returns the version of the file.
 * All arguments are borrowed. Errors, with t->info: ERR_IO, ERR_NOMEM,
 * ERR_STOPPED, ERR_INVALID the pattern is too complex. */
int rdb_write(FILE *out, struct store *store, uint64_t clock_ms,
              const struct options *o, struct transfer *t);

#endif
