/* Everything that depends on the inside of libraft 0.22.1: the check of its
 * version, and all writes to its private fields. LIBRAFT.md says why each is
 * needed; tests/tidy/libraft.sh checks that no other file writes a field.
 *
 * Call these between steps. Thread: that of the replica. */
#ifndef NODE_REPLICA_LIBRAFT_H
#define NODE_REPLICA_LIBRAFT_H

#include <raft.h>
#include <stdbool.h>

#include "util/err.h"

/* Check that the linked library owns memory as the release does: later code has
 * the same version number. Errors: ERR_VERSION, ERR_NOMEM. */
int libraft_check(struct err_info *info);

/* The default tracer writes to stderr, depending on the environment. */
void libraft_disable_tracer(struct raft *raft);

/* Set the time from which the election timeout counts. */
void libraft_set_timer_start(struct raft *raft, raft_time start_ms);
/* Make a follower campaign at the next RAFT_TIMEOUT. */
void libraft_expire_timer(struct raft *raft);
/* Make a follower name no leader, so that it grants votes. */
void libraft_clear_leader(struct raft *raft);

/* Make a leader accept entries again after RAFT_TRANSFER. */
void libraft_cancel_transfer(struct raft *raft);

/* Set the id by which this server finds itself in a configuration. */
void libraft_set_id(struct raft *raft, raft_id id);

/* If this server has the role from, give it the role to, without a log entry.
 * Returns whether it had. */
bool libraft_change_own_role(struct raft *raft, int from, int to);

#endif
