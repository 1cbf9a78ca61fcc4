/* Takes over the data of the Redis that has used the same directory (volume.h).
 *
 * A node that only this process can use imports the file that Redis would load
 * into the directory concordkv.importing. Then the file concordkv.imported is
 * written, and the directory is renamed. A start that finds concordkv.importing
 * deletes both, and begins again.
 *
 * No file of Redis may then look current while it is not. The node keeps the
 * RDB file current (node/daemon/saver.h). The AOF is renamed, and for a gateway
 * the RDB file too.
 *
 * A start is refused if it would hide data, import the same data twice, serve
 * those of another server, or ignore an RDB file that a user has put back. */
#ifndef DROPIN_TAKEOVER_H
#define DROPIN_TAKEOVER_H

#include <stdbool.h>

#include "dropin/launch.h"
#include "util/err.h"

/* Settings of Redis. A NULL text means its default. */
struct takeover {
    const char *dir, *dbfilename, *appendfilename, *appenddirname;
    const char *save, *maxmemory;
    bool appendonly, aof_load_truncated;
    bool is_gateway;      /* imports nothing */
    bool answers_loading; /* on the ports of `launch`, during a long import */
    const struct launch *launch;
};

/* Return 0 if the node or gateway may start; the environment then has its
 * options for SAVE, and dir stays locked. Blocks, and forks. The process may
 * exit at any moment. */
int takeover_run(const struct takeover *t, struct err_info *info);

#endif
