/* Takes over the data of the Redis that has used the same directory.
 *
 *   DIR/concordkv            the data directory of the node
 *   DIR/concordkv.importing  the same during the import
 *   DIR/concordkv.imported   a line "KIND CHECKSUM" for the RDB file and the
 *                            AOF, as they were at the import
 *
 * A node that only this process can use imports the file that Redis would load.
 * Then concordkv.imported is written, and concordkv.importing is renamed. A
 * start that finds concordkv.importing deletes both, and begins again. The
 * files of Redis are only read.
 *
 * A start is refused if it would hide data, or import the same data twice. */
#ifndef DROPIN_TAKEOVER_H
#define DROPIN_TAKEOVER_H

#include <stdbool.h>

#include "util/err.h"

/* Settings of Redis. A NULL name means its default. */
struct takeover {
    const char *dir, *dbfilename, *appendfilename, *appenddirname;
    bool appendonly, aof_load_truncated;
    bool is_gateway; /* imports nothing */
};

/* Return 0 if the node or gateway may start. Blocks, and forks. The process may
 * exit at any moment. */
int takeover_run(const struct takeover *t, struct err_info *info);

#endif
