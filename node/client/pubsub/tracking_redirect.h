/* CLIENT TRACKING with REDIRECT: one client, the source, has its invalidations
 * sent to another client of this node, the target. For the clients of a
 * gateway, the gateway does that (gateway/logic/redirect.h).
 *
 * Invariant: no invalidation is lost unnoticed. A target that has missed one
 * gets the invalidation of all keys when it subscribes. Once a target has
 * closed, a source with RESP3 gets tracking-redir-broken, and any other source
 * is closed.
 *
 * Thread: the loop. All pointers are borrowed. */
#ifndef NODE_CLIENT_PUBSUB_TRACKING_REDIRECT_H
#define NODE_CLIENT_PUBSUB_TRACKING_REDIRECT_H

#include "node/session/core.h"

/* The state of one client in both roles; zeroed at first. */
struct tracking_redirect {
    struct session *to; /* NULL: it has no target, or that has closed */
    struct list_link link;
    struct list sources;
    bool has_missed;
};

/* Find the target that CLIENT TRACKING ON names; NULL: none, or one that the
 * gateway knows. False after writing an error reply. */
bool tracking_redirect_find(struct session *source, uint32_t argc,
                            const struct bytes *argv, struct session **out,
                            struct buffer *reply);
/* Replace the target of a source. to NULL: none. */
void tracking_redirect_set(struct session *source, struct session *to);
/* Pass on invalidations in RESP3. False: the target has closed. */
bool tracking_redirect_send(struct session *source, struct bytes messages);
/* Call it with the confirmations of each (un)subscribe command. */
void tracking_redirect_subscribed(struct session *session,
                                  struct buffer *reply);
/* Detach the sources of a client that closes. */
void tracking_redirect_close(struct session *session);

#endif
