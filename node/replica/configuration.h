/* Configurations in the log: the applied one, and later ones that Raft may
 * still roll back. libraft is notified of each as soon as it is committed, even
 * if the store lags; a snapshot contains the applied one. */
#ifndef NODE_REPLICA_CONFIGURATION_H
#define NODE_REPLICA_CONFIGURATION_H

#include <stdint.h>

#include "snapshot/snapshot.h"

struct replica;

struct configuration {
    uint64_t index;
    void *block; /* encoded */
    uint32_t size;
};

struct configurations {
    struct configuration applied; /* block NULL: none */
    struct configuration *later;  /* in the log, not applied; ascending */
    size_t n_later, capacity;
    uint64_t delivered_index; /* of the last RAFT_CONFIGURATION */
};

/* A configuration entry was appended; data is copied. Errors: ERR_NOMEM. */
int configuration_logged(struct configurations *c, uint64_t index,
                         const void *data, uint32_t size);
/* Entries from this index on were removed from the log. */
void configuration_truncate(struct configurations *c, uint64_t from);
/* An entry was applied; does nothing unless it is a configuration. */
void configuration_applied(struct configurations *c, uint64_t index);
/* Replace all by that of a snapshot. Errors: ERR_NOMEM. */
int configuration_restore(struct configurations *c,
                          const struct snapshot_meta *meta);
/* START takes the configuration at this index as committed. */
void configuration_start(struct configurations *c, uint64_t committed_index);
/* The last one in the log, committed or not. */
const struct configuration *
configuration_latest(const struct configurations *c);
void configuration_close(struct configurations *c);

/* Step RAFT_CONFIGURATION for each committed one that was not delivered. */
void configuration_deliver(struct replica *r, uint64_t commit);

#endif
