/* Measures replication lag.
 *
 * A leader times one entry for each follower, from its append until the
 * follower acknowledges it, and then the next one that it appends. A follower
 * times one commit index of its leader in the same way, until it is applied. */
#ifndef NODE_REPLICA_LAG_H
#define NODE_REPLICA_LAG_H

#include <raft.h>
#include <stdbool.h>

#include "util/histogram.h"

struct replica;

enum { LAG_MS_MAX = 5000 };

/* Of a peer: the entry that is timed. */
struct lag_sample {
    uint64_t term; /* not the current one: none */
    uint64_t index, appended_us;
    uint64_t took_us; /* of the previous one */
};

struct lag {
    struct histogram acknowledged_us;
    /* With `commit` applied, this node is current until commit_until_ms. */
    uint64_t commit, commit_until_ms;
    uint64_t current_until_ms; /* by an earlier commit index */
    bool missed; /* the one before `commit` was not applied in time */
};

/* As leader: entries through `last` were appended. */
void lag_appended(struct replica *r, uint64_t last);
/* A message has arrived, and was not filtered yet. */
void lag_received(struct replica *r, const struct raft_message *m);
/* Whether this node may lack what was committed LAG_MS_MAX ago. */
bool lag_is_high(const struct replica *r);
void lag_reset_stats(struct replica *r);

#endif
