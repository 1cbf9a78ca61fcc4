/* The command WAIT, and the messages that it needs.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_WAIT_H
#define NODE_CLIENT_WAIT_H

#include "node/replica/replica.h"
#include "node/session/request.h"

enum {
    WAIT_POLL_MS = 10, /* interval at which a WAIT is polled */
    WAIT_ASK_MS = 2    /* minimum interval of requests to the leader */
};

/* The last request to the leader. */
struct wait_list {
    uint64_t last_id, asked_ms;
};

extern const struct handler wait_handler;

void wait_init(struct core *s);
void wait_message(struct core *s, const struct wire_message *m);
/* CLIENT UNBLOCK. False: the session is not in WAIT. */
bool wait_unblock(struct session *session, bool with_error);

#endif
