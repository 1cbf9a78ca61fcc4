/* Which sessions of this node have subscribed to which channels and patterns.
 *
 * A delivery may pause while it visits them, and sessions may leave meanwhile.
 * So it pins its channel, and keeps its position in the index.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_CHANNEL_H
#define NODE_CLIENT_CHANNEL_H

#include "node/client/table.h"
#include "node/command/channels.h"

struct session;

enum { CHANNEL_STEP = 4096 }; /* subscriptions that change without a pause */

/* It exists while it has subscriptions or is pinned. */
struct channel {
    struct table_link link;
    struct list_link kind_link;
    enum channel_kind kind;
    struct list subscriptions; /* oldest first */
    uint64_t n;                /* of them */
    uint64_t n_shared;         /* of them, see scope_is_shared */
    struct bytes name;         /* in the same allocation */
};

struct subscription {
    struct table_link link; /* by session and channel */
    struct list_link channel_link, session_link;
    struct channel *channel;
    struct session *session;
    bool is_for_sentinel; /* see channels_are_for_sentinel */
};

/* Of a session. A zeroed one is empty. */
struct subscriber {
    struct list subscriptions[CHANNEL_KINDS]; /* oldest first */
    uint64_t n[CHANNEL_KINDS];
    uint64_t n_listening; /* those that are not for Sentinel */
    uint64_t bytes;       /* included in stats.transaction_bytes */
    struct list_link closed_link;
};

/* A zeroed index is empty. */
struct channel_index {
    struct table channels, subscriptions;
    struct list by_kind[CHANNEL_KINDS];
    uint64_t n[CHANNEL_KINDS]; /* channels */
    uint64_t n_subscribers;
    uint64_t n_listeners;   /* subscribers with n_listening > 0 */
    struct list closed;     /* see channel_free_client */
    struct channel *pinned; /* or NULL */
    struct list_link *next; /* of its subscriptions to visit; NULL: none */
};

/* NULL: there is none. */
struct channel *channel_find(const struct channel_index *x,
                             enum channel_kind kind, struct bytes name);
struct subscription *channel_subscription(const struct session *session,
                                          enum channel_kind kind,
                                          struct bytes name);
/* Whether the memory for clients allows subscriptions to all of these. */
bool channel_has_space(const struct session *session, enum channel_kind kind,
                       uint32_t n, const struct bytes *names);
/* Add a subscription unless it exists; then it can only cease to be for
 * Sentinel. False: the memory for clients is used up. */
bool channel_subscribe(struct session *session, enum channel_kind kind,
                       struct bytes name, bool is_for_sentinel);
void channel_unsubscribe(struct subscription *subscription);
/* End at most CHANNEL_STEP subscriptions. Returns whether none is left. */
bool channel_unsubscribe_some(struct session *session);
/* End the subscriptions of a closed session, and free its client. One with more
 * than CHANNEL_STEP remains in `closed`. */
void channel_free_client(struct session *session);
/* Continue that for the first one in `closed`. False: there is none. */
bool channel_continue_closed(struct channel_index *x);

static inline uint64_t subscriber_count(const struct subscriber *s)
{
    return s->n[CHANNEL_PLAIN] + s->n[CHANNEL_PATTERN] + s->n[CHANNEL_SHARD];
}

/* Begin to visit the subscriptions of a channel, and end the last visit. NULL:
 * only end it. */
void channel_pin(struct channel_index *x, struct channel *channel);
/* The next one; NULL: there is none. */
struct subscription *channel_visit(struct channel_index *x);

#endif
