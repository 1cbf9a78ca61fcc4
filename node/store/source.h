/* The phase of a migration from another server, such as Redis, which is called
 * the source. The phase is the first byte of the item STORE_SOURCE_KEY of
 * STORE_SETTINGS. node/command/source.h owns that item.
 *
 * While the store is a copy of the source, only the source expires keys:
 * store_expire and store_next_expiry skip all databases. Tokens still
 * expire. */
#ifndef NODE_STORE_SOURCE_H
#define NODE_STORE_SOURCE_H

#include "node/store/store.h"

#define STORE_SOURCE_KEY "source"
/* Another item there, which cli/backup/load/doubt.h describes. */
#define STORE_SALVAGED_KEY "salvaged"

/* Snapshots store these numbers, so they must not change. */
enum store_source {
    STORE_SOURCE_NONE,
    STORE_SOURCE_DONE, /* a client has written since the migration */
    STORE_SOURCE_OPEN, /* clients may write, but none has done so */
    /* In the following phases, the store is a copy of the source. */
    STORE_SOURCE_COPYING,
    STORE_SOURCE_FOLLOWING,
    STORE_SOURCE_ABORTING,
    STORE_SOURCE_RESTORING /* the source is a backup; clients cannot read */
};

/* Return the phase of the migration, in O(1). */
enum store_source store_source(const struct store *s);

static inline bool store_is_copy(const struct store *s)
{
    return store_source(s) >= STORE_SOURCE_COPYING;
}

#endif
