/* Reads the value of a key of any type, and passes it to a writer.
 *
 * A node is asked for DUMP, which returns the value at one moment, but delays
 * other requests and has a size limit. So a huge collection gets the first of
 * these that works:
 * 1. A draft: pages under WATCH, held in a temporary file. It is used only if
 *    EXEC on the same connection shows that the key has not changed.
 * 2. DUMP.
 * 3. Pages that are written at once. They count in n_changed unless WATCH shows
 *    that the key has not changed.
 * A collection of a Redis is read in pages without WATCH. Reads are retried as
 * in client.h. A command that the user may not run is sent only once. */
#ifndef CLI_DATA_FETCH_H
#define CLI_DATA_FETCH_H

#include "cli/cluster/client.h"
#include "cli/data/value_write.h"

enum { FETCH_DENIED_MAX = 256, FETCH_SHOWN_MAX = 80 };

struct fetch {
    struct client *client;       /* retained */
    struct value_writer *writer; /* retained */
    int64_t timeout_ms;          /* the time limit of each read */
    /* Counters that fetch_value raises: keys that may have changed while their
     * pages were read, keys that were skipped because nodes lack their type,
     * and members of sets that were written without their expiry. */
    uint64_t n_changed, n_module_keys, n_expiring_members;
    /* A key of the last two counters, escaped. */
    char module_key[FETCH_SHOWN_MAX], expiring_set[FETCH_SHOWN_MAX];
    /* The command that reads when elements expire; [0]: of hashes, [1]: sets.
     */
    struct fetch_expiry {
        bool is_lacking; /* the server does not know it */
        bool is_denied;  /* the user may not call it */
    } expiry[2];
    /* The name of a denied one, if INFO is denied too; else NULL. Elements are
     * then written without expiry. */
    const char *unread_expiry;
    bool may_dump; /* the last DUMP was not denied; false before the first */
    /* The commands that were denied, each between spaces. */
    char denied[FETCH_DENIED_MAX];
    int code;             /* exit code; nothing is read after a failure */
    struct err_info info; /* the failure */
};

/* Whether a reply to MEMORY USAGE, which may be an error, is that of a key that
 * should be read in pages. */
bool fetch_is_huge(const redisReply *usage);

/* Whether the server has denied this command, whose name is in upper case. */
bool fetch_is_denied(const struct fetch *f, const char *name);

/* Write a key, unless it is absent. dump is the node's reply to DUMP of this
 * key, which may be an error, or NULL if DUMP was not sent yet. All arguments
 * are borrowed. Returns f->code. */
int fetch_value(struct fetch *f, struct bytes key, uint64_t expire_at_ms,
                const redisReply *dump);

#endif
