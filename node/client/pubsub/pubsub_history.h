/* The latest published messages, in the order of the log. A subscriber that a
 * gateway moves to this node gets the messages that it has missed from here.
 * Messages are kept only while a gateway is registered in the cluster.
 *
 * A zeroed history is empty and off. Thread: the loop. */
#ifndef NODE_CLIENT_PUBSUB_PUBSUB_HISTORY_H
#define NODE_CLIENT_PUBSUB_PUBSUB_HISTORY_H

#include "util/byte.h"
#include "util/list.h"

enum { PUBSUB_HISTORY_BYTES_MAX = 16 * 1024 * 1024 };

struct pubsub_history_message {
    struct list_link link;
    uint64_t index; /* of its entry */
    bool is_sharded;
    struct bytes channel, text; /* in the same allocation */
};

struct pubsub_history {
    bool is_on;
    uint64_t after; /* the history is complete after this log index */
    uint64_t bytes;
    struct list messages;
};

/* Drop all messages. The history then begins after this log index. */
void pubsub_history_reset(struct pubsub_history *h, bool is_on, uint64_t index);
/* Add a copy, and evict the oldest messages above PUBSUB_HISTORY_BYTES_MAX. */
void pubsub_history_add(struct pubsub_history *h,
                        const struct pubsub_history_message *m);
/* The first message after this log index; NULL: there is none. */
const struct pubsub_history_message *
pubsub_history_after(const struct pubsub_history *h, uint64_t index);

#endif
