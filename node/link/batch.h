/* Runs several requests of one client as one write, with one log entry.
 *
 * A gateway sends its batch as LINK_BATCH. The requests also share the reply
 * that the cluster stores for a failover (node/command/stamp.h), which includes
 * the results of their reads. The batch ends before the first request that
 * would fail a check, has a large reply, or needs more than its log entry. It
 * ends after a request that may wake a blocked client, or once it has much
 * work. The reply is one of these:
 * - An array with one element for each command that has run, possibly none.
 * MULTI and EXEC have +OK, and the commands between them their results. If a
 * transaction with a script fails, its -EXECABORT is the element of its MULTI,
 * and the last one.
 * - An error or +DECLINED. Nothing has run, and the gateway sends the requests
 * singly. So each gets its own refusal, as when the memory or a disk is full.
 *
 * For a direct client, the node collects the writes of a pipeline. Its later
 * writes do not wait for that batch, so the batch cannot be repeated singly. It
 * therefore takes only commands that the leader refuses alike: short writes of
 * the default user that add data. Each gets the error of its batch.
 *
 * Thread: the loop. */
#ifndef NODE_LINK_BATCH_H
#define NODE_LINK_BATCH_H

#include "node/session/session.h"

/* Whether the arguments of a LINK_BATCH are well formed. */
bool batch_is_valid(uint32_t argc, const struct bytes *argv);
/* Call it between service_hold and service_release. argv is borrowed, and
 * valid. */
void batch_submit(struct session *session, const struct bytes *argv);
/* Add a checked write of a direct client to a batch. Returns false if it must
 * run singly. argv is borrowed. */
bool batch_join(struct session *session, const struct command *c, uint32_t argc,
                const struct bytes *argv);
/* Call before a session is closed. A single write begins when it arrives, so a
 * batch that waits only for the next loop iteration must not be dropped. */
void batch_end_session(struct session *session);

#endif
