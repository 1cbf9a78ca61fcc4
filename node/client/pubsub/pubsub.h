/* The commands of publish/subscribe.
 *
 * A subscription takes effect only after the read barrier, so a lagging node
 * does not deliver messages that were published before the client subscribed.
 * The session accepts no further commands until the subscription is confirmed,
 * because being subscribed restricts which commands are allowed.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_PUBSUB_PUBSUB_H
#define NODE_CLIENT_PUBSUB_PUBSUB_H

#include "node/session/request.h"

#define PUBSUB_ERROR_TOO_MANY                                                  \
    "ERR too many channels; use PUBSUB NUMSUB" LIMIT_SUFFIX_COUNT

/* Limit of the work to list channels without asking the followers to extend
 * their election timeout, as in a transaction. pubsub_counts.c lists more. */
enum { PUBSUB_LIST_STEPS_MAX = 16 << 20 };

/* The progress of a session's (un)subscribe command that has too many channels
 * to handle at once. */
struct pubsub_progress {
    uint32_t n_changed; /* channels handled so far */
    bool is_resetting;  /* the remaining subscriptions get no messages */
};

/* Handles SUBSCRIBE, UNSUBSCRIBE and their variants with P and S. */
extern const struct handler pubsub_handler;

/* Apply the rules for a RESP2 client that has subscriptions: PING gets a
 * special reply, and most commands are refused. Returns true after writing such
 * a reply, and false if the command is to run normally. */
bool session_subscribed(struct session *session, const struct command *command,
                        uint32_t argc, const struct bytes *argv,
                        struct buffer *reply);
/* End all subscriptions of the session, for RESET. The caller must queue the
 * reply to RESET next. */
void pubsub_reset(struct session *session);
/* Whether the session passes the read barrier before it ends a subscription. So
 * a gateway's client gets each message that any node has acknowledged. */
bool pubsub_must_catch_up(const struct session *session);
/* Whether the session's user still has the rights to all channels that the
 * session subscribes to. */
bool pubsub_is_allowed(const struct session *session);
/* Execute PUBSUB, without asking other nodes. If the reply must include their
 * channels (scope.h), these come from remote_subscribers.h. */
void pubsub_describe(const struct session *session, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply);

#endif
