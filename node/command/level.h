/* The feature level of a cluster: the newest release whose log entries all its
 * members can apply. Level n is release 0.n; version.h lists the levels.
 *
 * The level is part of the replicated state, and only an entry of the kind
 * PROPOSAL_LEVEL raises it. node/session/upgrade.h decides when. */
#ifndef NODE_COMMAND_LEVEL_H
#define NODE_COMMAND_LEVEL_H

#include "node/command/version.h"
#include "node/store/store.h"

/* The level of a store. It exceeds LEVEL_MAX if a later release wrote it. */
unsigned level_get(struct store *store);
/* Record `level` in the store, unless the store's level is already as high.
 * Errors: ERR_NOMEM. */
int level_raise(struct store *store, uint8_t level);

#endif
