/* Executes the files of an AOF, as Redis does at its start.
 *
 * A file is a list of commands, which can follow an RDB file. They are executed
 * on a store in memory, because INCR and the like cannot be repeated: an import
 * sends only the resulting keys. So this needs as much memory as the keys.
 *
 * Values of modules are not stored. Redis logs only commands that succeeded, so
 * a source key that is missing here has such a value, and replaces its
 * destination. A command that may change another key, but cannot be executed,
 * is a loss; that key is then left out until it is replaced. */
#ifndef CLI_DATA_AOF_FILE_H
#define CLI_DATA_AOF_FILE_H

#include "cli/data/rdb_file.h"

struct aof;
/* skipped is retained. Relative expiry times count from now_ms. NULL: out of
 * memory. */
struct aof *aof_new(struct skipped *skipped, uint64_t now_ms);
void aof_free(struct aof *a);

/* Execute a file. The last file may end inside a command or transaction, as
 * after a crash of Redis: that one is counted as skipped. Commands before the
 * first SELECT use the database db. Failures are those of the input. */
void aof_execute(struct aof *a, struct redis_input *in, unsigned db, bool last);
/* After the last file: the keys in order, also expired ones. False: no more;
 * the next call begins again. */
bool aof_next(struct aof *a, struct rdb_key *key);
/* Visit the collection of that key. Errors: ERR_NOMEM. */
int aof_parts(struct aof *a, rdb_part_cb *cb, void *ctx);

#endif
