/* Reads the value of a key of any type, and passes it to a writer.
 *
 * A node is first asked for DUMP, which shows one moment and has a bounded
 * size. A larger collection, and any of a Redis, is read in pages, between
 * which it can change. Reads are retried as in client.h. */
#ifndef CLI_DATA_FETCH_H
#define CLI_DATA_FETCH_H

#include "cli/cluster/client.h"
#include "cli/data/value_write.h"

struct fetch {
    struct client *client;       /* retained */
    struct value_writer *writer; /* retained */
    int64_t timeout_ms;          /* of each read */
    /* Out, added to: keys that changed while their pages were read, as far as
     * that shows; keys of the types of modules, which are left out. */
    uint64_t n_changed, n_foreign;
    int code;             /* exit code; nothing is read after a failure */
    struct err_info info; /* the failure */
};

/* Write a key, unless it is absent. dump: its reply to DUMP from a node, which
 * may be a refusal; NULL: not asked yet. All are borrowed. Returns f->code. */
int fetch_value(struct fetch *f, struct bytes key, uint64_t expire_at_ms,
                const redisReply *dump);

#endif
