/* The latest published messages, in the order of the log. A subscriber that a
 * gateway moves to this node gets from here what it has missed. They are kept
 * only while the store has a session of a gateway.
 *
 * A zeroed history is empty and off. Thread: the loop. */
#ifndef NODE_CLIENT_HISTORY_H
#define NODE_CLIENT_HISTORY_H

#include "util/byte.h"
#include "util/list.h"

enum { HISTORY_BYTES_MAX = 16 * 1024 * 1024 };

struct history_message {
    struct list_link link;
    uint64_t index; /* of its entry */
    bool is_sharded;
    struct bytes channel, text; /* in the same allocation */
};

struct history {
    bool is_on;
    uint64_t after; /* it has all messages of the entries after this one */
    uint64_t bytes;
    struct list messages;
};

/* Drop all messages, as those through this index are unknown. */
void history_reset(struct history *h, bool is_on, uint64_t index);
/* Add a copy, and evict the oldest messages above HISTORY_BYTES_MAX. */
void history_add(struct history *h, const struct history_message *m);
/* The first message of an entry after this one; NULL: there is none. */
const struct history_message *history_after(const struct history *h,
                                            uint64_t index);

#endif
