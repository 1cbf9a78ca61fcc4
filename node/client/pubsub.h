/* The commands of publish/subscribe.
 *
 * A subscription begins after the read barrier, so that entries which a node
 * still has to catch up on deliver nothing. No requests are accepted until it
 * is answered, because it decides which are allowed.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_PUBSUB_H
#define NODE_CLIENT_PUBSUB_H

#include "node/session/request.h"

#define PUBSUB_ERROR_TOO_MANY "ERR too many channels; use PUBSUB NUMSUB"

enum { PUBSUB_LIST_STEPS_MAX = 16 * 1000 * 1000 }; /* as for KEYS */

/* Of a session. */
struct pubsub_progress {
    uint32_t n_changed; /* subscriptions, by the command that has paused */
};

extern const struct handler pubsub_handler; /* the six that (un)subscribe */

/* Answer a command that has another reply, or is refused, because the client
 * speaks RESP2 and has subscriptions. Returns false for all others. */
bool session_subscribed(struct session *session, const struct command *command,
                        uint32_t argc, const struct bytes *argv,
                        struct buffer *reply);
/* End all subscriptions for RESET, whose reply must be queued next. */
void pubsub_reset(struct session *session);
/* Whether its user still has the rights to all its channels. */
bool pubsub_is_allowed(const struct session *session);
/* Execute PUBSUB, which describes the subscriptions on this node. */
void pubsub_describe(struct core *s, uint32_t argc, const struct bytes *argv,
                     struct buffer *reply);

#endif
