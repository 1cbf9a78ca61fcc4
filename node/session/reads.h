/* Lets a write begin while earlier reads of its session are unanswered, and
 * estimates the size of replies to bound their memory. See reads.c.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_READS_H
#define NODE_SESSION_READS_H

#include "node/session/core.h"

enum {
    /* Cost of a command in bytes, see session_command_cost. */
    SESSION_COST_MIN = SERVICE_ARGUMENT_STEPS * SERVICE_STEP_BYTES,
    SESSION_COST_MAX = INT32_MAX /* unknown */
};

/* Estimate the cost of a command, in bytes to copy, from the values that its
 * keys hold now. `written` is the size of the largest write that may be applied
 * before it. At least SESSION_COST_MIN. */
uint64_t session_command_cost(struct core *s, const struct command *command,
                              uint32_t argc, const struct bytes *argv,
                              unsigned db, uint64_t written);
/* The same for a command in a log entry. Every node runs such a read, so one
 * that scans a large value, like BITCOUNT, counts too. */
uint64_t session_logged_cost(struct core *s, const struct command *command,
                             uint32_t argc, const struct bytes *argv,
                             unsigned db);
/* Whether the read that is being submitted, with this cost, is logged so that
 * the cluster stores its reply (node/link/stored_read.h). */
bool session_stores_read(const struct session *session, uint64_t cost);
/* Whether the reply of a command may contain a value or key. */
bool session_returns_value(const struct command *command, uint32_t argc,
                           const struct bytes *argv);
/* Estimate the size of a reply; 0 if it contains no value. */
uint64_t session_reply_cost(const struct request *r, uint32_t argc,
                            const struct bytes *argv);
/* Whether a write may begin although earlier requests of its session are
 * unanswered, judged by the output space that their replies may need. The
 * earlier reads are then answered right before the write is applied. */
bool session_write_may_pass(struct session *session, bool returns_value);
/* Whether the write must wait because other large replies fill the memory
 * (reply_turn_delays_write). That wait has no time limit. */
bool session_write_awaits_turn(struct request *r, uint64_t cost);
/* Whether the session's requests and unsent replies together exceed twice
 * session_bytes_max plus reply_space_extra_bytes. That happens only if replies
 * were larger than estimated; requests alone cannot reach this size. */
bool session_is_full(const struct session *session);
/* Request the read barrier for the reads in REQUEST_DEFERRED, because all
 * writes before them are answered. */
void session_confirm_deferred(struct session *session);
/* Answer the session's reads that precede a write which is about to be applied.
 * A long read may pause; if it has (machine_is_committed is false), call this
 * again before the write is applied. */
void session_answer_reads_before(struct request *write);
/* Answer the reads that precede `write` with -CLUSTERDOWN, because the write's
 * outcome is unknown. They must see the data from before the write, but the
 * store may already contain it. */
void session_refuse_reads_before(struct request *write);

#endif
