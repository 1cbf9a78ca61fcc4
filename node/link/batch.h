/* Runs several requests of a gateway's client as one write, with one log entry.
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
 * Thread: the loop. */
#ifndef NODE_LINK_BATCH_H
#define NODE_LINK_BATCH_H

#include "node/session/session.h"

/* Whether the arguments of a LINK_BATCH are well formed. */
bool batch_is_valid(uint32_t argc, const struct bytes *argv);
/* Call it between service_hold and service_release. argv is borrowed, and
 * valid. */
void batch_submit(struct session *session, const struct bytes *argv);

#endif
