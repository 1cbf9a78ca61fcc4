/* Lets the writes of a gateway's client pass its unanswered reads.
 *
 * After a failover, a gateway cannot repeat a read once a later write of its
 * client has run. So it stamps such a read, and marks it with LINK_PASSED. The
 * node then does one of two things:
 * - A small read, or a small EXEC without writes, is logged as a transaction.
 * So the cluster stores its reply like that of a write, within the same limits.
 *   If the leader refuses the entry, the read runs as usual.
 * - After any other request, the next write waits on this node until the
 *   gateway has confirmed the reply (LINK_CONFIRM).
 *
 * Thread: the loop. */
#ifndef NODE_LINK_STORED_READ_H
#define NODE_LINK_STORED_READ_H

#include "node/session/session.h"

/* Queue a checked plain read as a write, if its reply should be stored. Returns
 * its request; NULL: it is an ordinary read. argv is borrowed. */
struct request *stored_read_submit(struct session *session,
                                   const struct command *c, uint32_t argc,
                                   const struct bytes *argv);

#endif
