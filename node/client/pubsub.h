/* The subscriptions of a session, and messages to subscribers.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_PUBSUB_H
#define NODE_CLIENT_PUBSUB_H

#include "node/session/request.h"
#include "util/list.h"

enum { SESSION_SUBSCRIPTIONS_MAX = 16 };

/* Of a session. */
struct pubsub {
    struct list subscriptions; /* oldest first */
};

/* (P)SUBSCRIBE and (P)UNSUBSCRIBE. */
extern const struct handler pubsub_handler;

/* The number of subscriptions to channels, or to patterns. */
unsigned session_n_subscriptions(const struct session *session,
                                 bool is_pattern);
/* End all subscriptions. */
void session_subscribe_close(struct session *session);
/* Answer a command that has another reply, or is refused, because the client
 * speaks RESP2 and has subscriptions. Returns false for all others. */
bool session_subscribed(struct session *session, const struct command *command,
                        uint32_t argc, const struct bytes *argv,
                        struct buffer *reply);
/* Send a message of +switch-master to all subscribers that are external, or to
 * the others. It is borrowed. */
void pubsub_publish(struct core *s, bool external, const char *message);

#endif
