/* Each node's copy of how many subscribers its peers have on each channel.
 *
 * A script or transaction cannot wait for other nodes, as PUBLISH
 * (publish_count.h) and PUBSUB (pubsub_counts.h) do on their own. So it counts
 * their subscribers here.
 *
 * A node sends all its counts to a peer that connects, and then each change. A
 * client of a gateway on a follower gets the reply to a change of its
 * subscriptions only when the peers have that change. The leader need not wait,
 * because its note precedes all later entries and confirmed reads.
 *
 * Failure cases, in which a count is wrong:
 * - A peer is disconnected, or silent for PUBLISH_COUNT_LEASE_MS: its
 *   subscribers are not counted.
 * - A peer has not noticed that a gateway with subscribers has left it
 *   (node/link/moves.h): none of its subscribers is counted.
 * - A note is still on its way, for a direct client or to a silent peer.
 * - The channels of a node exceed REMOTE_SUBSCRIBERS_BYTES_MAX, or a quarter of
 *   total_input_bytes: it reports no further channels.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_REMOTE_SUBSCRIBERS_H
#define NODE_CLIENT_REMOTE_SUBSCRIBERS_H

#include "node/client/pubsub/channel.h"
#include "node/client/peers.h"

/* The memory that the channels of one node take on each peer. */
enum { REMOTE_SUBSCRIBERS_BYTES_MAX = 32 * 1024 * 1024 };

/* A channel or pattern of one peer. */
struct remote_channel {
    struct table_link link;
    struct list_link kind_link;
    uint8_t kind, slot;
    uint32_t n_listening, n_shared; /* see struct channel in channel.h */
    struct bytes name;              /* in the same allocation */
};

/* A zeroed struct is the initial state. */
struct remote_subscribers {
    struct table channels;
    struct list by_kind[CHANNEL_KINDS];
    struct list_link *next; /* see remote_subscribers_next_pattern */
    struct buffer changes;  /* of this node, not sent yet */
    uint64_t bytes;         /* of the channels that this node reports */
    uint32_t informed;      /* peers that lack only `changes` */
    uint32_t asked;         /* peers that were asked for all their counts */
    uint64_t retry_ms;
};

/* ---- the channels of this node ---- */

/* Queue the new counts of a channel. Returns the new value of c->is_reported.
 */
bool remote_subscribers_changed(struct core *s, const struct channel *c);
/* Send what the peers lack. Call it at remote_subscribers_deadline_ms. */
void remote_subscribers_flush(struct core *s);
uint64_t remote_subscribers_deadline_ms(const struct core *s);
/* Call it when a request has changed the subscriptions of its session. It may
 * add a request, during which remote_subscribers_holds_output is true. */
void remote_subscribers_announce(struct session *session);
bool remote_subscribers_holds_output(const struct session *session);

/* ---- the channels of the peers ---- */

/* Whether the peer of c is neither silent nor outdated. */
bool remote_subscribers_is_counted(const struct core *s,
                                   const struct remote_channel *c);

/* The sums over all peers. */
struct remote_counts {
    uint64_t n_listening, n_shared;
};
struct remote_counts remote_subscribers_count(const struct core *s,
                                              enum channel_kind kind,
                                              struct bytes name);
/* Whether c is the first of the peers' channels with its name that has
 * subscribers for PUBSUB to count (n_shared > 0), so that each name is listed
 * once. */
bool remote_subscribers_is_first_shared(const struct core *s,
                                        const struct remote_channel *c);
/* Visit the patterns, from the first if `restarts`; NULL at the end. Notes may
 * arrive between two calls, and free the result. */
const struct remote_channel *remote_subscribers_next_pattern(struct core *s,
                                                             bool restarts);

/* Handle a note with the topic PEERS_CHANNEL_COUNTS. */
void remote_subscribers_note(struct core *s, unsigned slot,
                             const struct wire_message *m);
/* Drop the state about a peer whose connection was opened or has closed. */
void remote_subscribers_peer(struct core *s, unsigned slot);
void remote_subscribers_close(struct core *s);

#endif
