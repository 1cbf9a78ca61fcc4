/* restore --online: writes a moment of a backup into a running cluster, through
 * its client port. online_all.c fills an empty cluster, and online_match.c
 * brings keys back into one that is in use.
 *
 * One thread. Functions return an exit code, and put the cause of a failure
 * into move.transfer.info. Items are borrowed from `state`, the data set that
 * was loaded from the backup. */
#ifndef CLI_BACKUP_RESTORE_ONLINE_H
#define CLI_BACKUP_RESTORE_ONLINE_H

#include "cli/backup/load/state.h"
#include "cli/data/command_spool.h"
#include "cli/move/move.h"

enum { ONLINE_NAMED_MAX = 20, ONLINE_NAME_SIZE = 120, ONLINE_GROUP_MAX = 512 };

/* A count of keys, with the names of the first ones. */
struct online_keys {
    uint64_t n_keys;
    char names[ONLINE_NAMED_MAX][ONLINE_NAME_SIZE];
};

struct online {
    /* The connection and the IMPORT calls, shared with the migration from
     * Redis; its Redis side (`origin`) is unused. */
    struct move move;
    struct state state;
    struct state_limit limit; /* of --at */
    struct command_spool spool;
    unsigned db; /* of the present key */
    uint64_t n_missing, n_existing, n_expired;
    struct online_keys different; /* of the existing keys, without --replace */
    struct online_keys extra;     /* matching keys that only the cluster has */
    char advice[ERR_MESSAGE_MAX / 2];
};

/* Run the restore, and print its result or failure. */
int online_restore(const struct invocation *in);

/* Add a key of the selected database. */
void online_keys_add(const struct online *o, struct online_keys *keys,
                     struct bytes key);

/* Print source, target, moment and the selection of keys on stderr. If --match
 * would mix two clusters, warn, and on a terminal ask the user. */
int online_preview(struct online *o);
/* Return advice for a state that lacks the wanted keys; it is borrowed from o.
 * It names the index before the last flush, if the local log has one. */
const char *online_advise_at(struct online *o);

/* Check that the cluster can take a complete restore. */
int online_all_check(struct online *o);
int online_all(struct online *o);
int online_match(struct online *o);
/* Compare up to ONLINE_GROUP_MAX keys with those of the cluster, in the
 * selected database, and add the differing ones to o->different. */
int online_compare(struct online *o, const struct store_item *const *items,
                   size_t n_items);

/* Append a command that creates the key with its expiry. False, with nothing
 * appended: the key is a large collection, and needs online_spool_collection.
 */
bool online_put_key(struct online *o, const struct store_item *item,
                    struct buffer *out);
/* Put the commands that build a collection into o->spool. */
int online_spool_collection(struct online *o, const struct store_item *item);
/* Append the start of a command that has argc words. */
void online_put(struct buffer *out, unsigned argc, const char *name,
                struct bytes key);
/* Append a command that gives `key` the expiry of the item. */
void online_put_expiry(struct buffer *out, struct bytes key,
                       const struct store_item *item);

#endif
