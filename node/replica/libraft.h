/*
 * All code that depends on the internals of libraft 0.22.1: the check of its
 * version, and all writes to its private fields. LIBRAFT.md says why each write
 * is needed; tests/tidy/libraft.sh checks that no other file writes a field.
 *
 * Call these functions only between calls of raft_step. Thread: the loop.
 */
#ifndef NODE_REPLICA_LIBRAFT_H
#define NODE_REPLICA_LIBRAFT_H

#include <raft.h>
#include <stdbool.h>

#include "util/err.h"

/* Check that the linked libraft leaves the same memory to its caller as release
 * 0.22.1 does. The version number cannot show this, because later development
 * code has the same number. Errors: ERR_VERSION, ERR_NOMEM. */
int libraft_check(struct err_info *info);

/* Turn off libraft's tracing, which an environment variable could otherwise
 * direct to stderr. */
void libraft_disable_tracer(struct raft *raft);

/* Restart libraft's election timer, so that the timeout counts from
 * start_ms. */
void libraft_set_timer_start(struct raft *raft, raft_time start_ms);
/* Make a follower campaign at the next RAFT_TIMEOUT. */
void libraft_expire_timer(struct raft *raft);
/* Clear the leader that a follower knows. libraft grants no votes while it
 * knows a leader. */
void libraft_clear_leader(struct raft *raft);
/* Make the next attempt of a candidate a pre-vote, which a voter with a leader
 * refuses. Call it only once the timer has expired: it ends the election. */
void libraft_return_to_pre_vote(struct raft *raft);

/* Cancel a transfer of leadership (RAFT_TRANSFER), so that the leader accepts
 * entries again. */
void libraft_cancel_transfer(struct raft *raft);

/* Set the id by which this server finds itself in a configuration. */
void libraft_set_id(struct raft *raft, raft_id id);

/* Change the role of this server in libraft's configuration from `from` to
 * `to`, without a log entry. Returns false, and changes nothing, if the server
 * does not have the role `from`. */
bool libraft_change_own_role(struct raft *raft, int from, int to);

#endif
