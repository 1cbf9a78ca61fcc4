/* Reads that a later write confirms, and the estimated cost of replies.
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
/* Whether the reply of a command may contain a value or key. */
bool session_returns_value(const struct command *command, uint32_t argc,
                           const struct bytes *argv);
/* Estimate the size of a reply; 0 if it contains no value. */
uint64_t session_reply_cost(const struct request *r, uint32_t argc,
                            const struct bytes *argv);
/* Whether a write may begin before the requests ahead of it are answered. The
 * reads among them are then answered right before it changes the state. */
bool session_write_may_pass(struct session *session, bool returns_value);
/* Whether the requests and replies of a session exceed what
 * session_write_may_pass and session_ready should have prevented. Its requests
 * alone cannot. */
bool session_is_full(const struct session *session);
/* Request the read barrier for the reads in REQUEST_DEFERRED, because all
 * writes before them are answered. */
void session_confirm_deferred(struct session *session);
/* Answer the reads before a write that is about to be applied. If the machine
 * is not committed afterwards, call it again before the write is applied. */
void session_answer_reads_before(struct request *write);
/* Refuse the reads before a write whose outcome is unknown: the state that they
 * should have read is unknown too. */
void session_refuse_reads_before(struct request *write);

#endif
