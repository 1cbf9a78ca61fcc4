/* The phase of a move from another server, the source. It is the first byte of
 * the item STORE_SOURCE_KEY of STORE_SETTINGS. node/command/source.h owns that
 * item.
 *
 * While the store is a copy of the source, only the source expires keys:
 * store_expire and store_next_expiry skip all databases. Tokens still expire.
 */
#ifndef NODE_STORE_SOURCE_H
#define NODE_STORE_SOURCE_H

#include "node/store/store.h"

#define STORE_SOURCE_KEY "source"

/* Snapshots store these numbers. */
enum store_source {
    STORE_SOURCE_NONE,
    STORE_SOURCE_DONE, /* a client has written since the move */
    STORE_SOURCE_OPEN, /* clients may write, but none has done so */
    /* In the following phases, the store is a copy of the source. */
    STORE_SOURCE_COPYING,
    STORE_SOURCE_FOLLOWING,
    STORE_SOURCE_ABORTING
};

/* O(1). */
enum store_source store_source(const struct store *s);

static inline bool store_is_copy(const struct store *s)
{
    return store_source(s) >= STORE_SOURCE_COPYING;
}

#endif
