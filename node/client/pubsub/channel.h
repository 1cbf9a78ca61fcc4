/* Which sessions of this node have subscribed to which channels and patterns.
 *
 * The delivery of a message may pause between two subscribers, and clients may
 * unsubscribe during the pause. So a delivery "pins" its channel, which keeps
 * the channel allocated, and stores its position in struct channel_index, where
 * channel_unsubscribe can update it.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_PUBSUB_CHANNEL_H
#define NODE_CLIENT_PUBSUB_CHANNEL_H

#include "util/table.h"
#include "node/command/channels.h"

struct session;

/* At most this many subscriptions are added or removed at once, before other
 * work gets a turn. */
enum { CHANNEL_STEP = 4096 };

/* A channel or pattern. It exists while it has subscriptions or is pinned. */
struct channel {
    struct table_link link;
    struct list_link kind_link;
    enum channel_kind kind;
    struct list subscriptions; /* oldest first */
    uint64_t n;                /* number of subscriptions */
    /* Subscriptions of clients that other nodes count too; see
     * scope_is_shared. */
    uint64_t n_shared;
    uint64_t n_listening; /* subscriptions without is_for_sentinel */
    bool is_reported;  /* the peers get its counts; see remote_subscribers.h */
    struct bytes name; /* in the same allocation */
};

struct subscription {
    /* In the table that finds a subscription by its session and channel. */
    struct table_link link;
    struct list_link channel_link, session_link;
    struct channel *channel;
    struct session *session;
    /* Receives only this node's Sentinel events, not published messages. */
    bool is_for_sentinel;
};

/* The subscriptions of one session. A zeroed struct has none. */
struct subscriber {
    struct list subscriptions[CHANNEL_KINDS]; /* oldest first */
    uint64_t n[CHANNEL_KINDS];
    uint64_t n_listening; /* subscriptions without is_for_sentinel */
    /* The memory of these subscriptions, as counted in
     * stats.transaction_bytes. */
    uint64_t bytes;
    uint64_t reserved_bytes; /* counted there too; see channel_reserve */
    struct list_link closed_link;
};

/* A zeroed index is empty. */
struct channel_index {
    struct table channels, subscriptions;
    struct list by_kind[CHANNEL_KINDS];
    uint64_t n[CHANNEL_KINDS]; /* the number of channels of each kind */
    uint64_t n_subscribers;
    uint64_t n_listeners; /* subscribers with n_listening > 0 */
    /* Closed clients whose subscriptions are freed in steps, because they are
     * numerous. */
    struct list closed;
    /* The channel whose subscriptions are being visited, and which must not be
     * freed; or NULL. */
    struct channel *pinned;
    /* The next subscription of `pinned` to visit; NULL: none. */
    struct list_link *next;
};

/* These two return NULL if there is no such channel or subscription. */
struct channel *channel_find(const struct channel_index *x,
                             enum channel_kind kind, struct bytes name);
struct subscription *channel_subscription(const struct session *session,
                                          enum channel_kind kind,
                                          struct bytes name);
/* Set aside the memory for subscriptions to all n names, so that other clients
 * cannot take it between the steps of a command. False: the memory limit for
 * clients refuses them. */
bool channel_reserve(struct session *session, enum channel_kind kind,
                     uint32_t n, const struct bytes *names);
/* Give back the reserved memory that channel_subscribe has not used. */
void channel_end_reservation(struct session *session);
/* Subscribe the session to a channel or pattern. If the subscription exists,
 * the only possible change is from a Sentinel subscription to a normal one.
 * Only channel_reserve checks the memory limit. False: out of memory. */
bool channel_subscribe(struct session *session, enum channel_kind kind,
                       struct bytes name, bool is_for_sentinel);
void channel_unsubscribe(struct subscription *subscription);
/* End at most CHANNEL_STEP subscriptions. Returns whether none is left. */
bool channel_unsubscribe_some(struct session *session);
/* End the subscriptions of a closed session, and free its struct client. A
 * client with more than CHANNEL_STEP subscriptions is put on the list `closed`,
 * and freed in steps by channel_continue_closed. */
void channel_free_client(struct session *session);
/* Remove up to CHANNEL_STEP more subscriptions of the first client in `closed`,
 * and free it if none remain. Returns false if the list is empty. */
bool channel_continue_closed(struct channel_index *x);

static inline uint64_t subscriber_count(const struct subscriber *s)
{
    return s->n[CHANNEL_PLAIN] + s->n[CHANNEL_PATTERN] + s->n[CHANNEL_SHARD];
}

/* Start iterating over the subscriptions of `channel`, which stays allocated
 * until the next call. This ends the previous iteration; pass NULL to do only
 * that. */
void channel_pin(struct channel_index *x, struct channel *channel);
/* The next subscription of the pinned channel; NULL at the end. */
struct subscription *channel_visit(struct channel_index *x);

#endif
