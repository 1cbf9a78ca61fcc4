/* Runs several requests of a gateway's client as one write, with one log entry.
 *
 * A gateway sends its batch as LINK_BATCH. The requests also share the reply
 * that the cluster stores for a failover (node/command/stamp.h), which includes
 * the results of their reads. The batch ends before the first request that
 * would fail a check, has a large reply, or cannot be grouped (group.h), and
 * once it has much work. The node then declines it, unless the rest would need
 * more rounds singly. The reply is one of these:
 * - An array with one element for each command that has run, possibly none.
 * MULTI and EXEC have +OK, and the commands between them their results. If a
 * transaction with a script fails, its -EXECABORT is the element of its MULTI,
 * and the last one.
 * - An error or +DECLINED. Nothing has run, and the gateway sends the requests
 * singly. So each gets its own refusal, as near the limit of memory or disk.
 *
 * Thread: the loop. */
#ifndef NODE_LINK_BATCH_H
#define NODE_LINK_BATCH_H

#include "node/session/session.h"

/* Whether the arguments of a LINK_BATCH are well formed. */
bool batch_is_valid(uint32_t argc, const struct bytes *argv);
/* The command of these arguments, if it passes every check of session_submit;
 * else NULL. Changes only core.scratch. */
typedef const struct command *batch_check_cb(struct session *session,
                                             uint32_t argc,
                                             const struct bytes *argv,
                                             bool is_in_multi);
/* Call it between service_hold and service_release. argv is borrowed, and
 * valid. */
void batch_submit(struct session *session, const struct bytes *argv,
                  batch_check_cb *check);

#endif
