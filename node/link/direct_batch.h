/* Collects the writes of a direct client's pipeline in one log entry.
 *
 * The client's later writes do not wait for that batch. If the leader declines
 * it, or its user loses rights, node/session/forward.c replaces it by single
 * writes in its place. Each command gets any other error of its batch.
 *
 * Thread: the loop. */
#ifndef NODE_LINK_DIRECT_BATCH_H
#define NODE_LINK_DIRECT_BATCH_H

#include "node/session/session.h"

enum { DIRECT_COMMAND_BYTES_MAX = 2 * 1024 };

/* Add a checked write of a direct client to a batch. Returns false if it must
 * run singly. argv is borrowed. */
bool direct_batch_join(struct session *session, const struct command *c,
                       uint32_t argc, const struct bytes *argv);
/* Call before a session is closed. A single write begins when it arrives, so a
 * batch that waits only for the next loop iteration must not be dropped. */
void direct_batch_end_session(struct session *session);

#endif
