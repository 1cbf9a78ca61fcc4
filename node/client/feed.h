/* The latest changes of keys that this node has applied, without their values.
 * A zeroed feed is empty. The oldest changes are dropped at a limit of memory.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_FEED_H
#define NODE_CLIENT_FEED_H

#include "util/byte.h"
#include "util/list.h"

enum feed_event { FEED_SET, FEED_DEL, FEED_EXPIRED, FEED_RESET };

struct feed_change {
    uint64_t revision;
    enum feed_event event;
    uint8_t db;
    struct bytes key; /* borrowed; empty for FEED_RESET */
};

struct feed {
    struct list chunks; /* oldest first */
    uint64_t bytes;
    /* It has all changes after this revision. 0: it has had none. */
    uint64_t oldest;
};

/* Valid until the feed changes. */
struct feed_cursor {
    const struct list_link *chunk;
    size_t offset;
};

/* Revisions must not decrease, or skip one. */
void feed_add(struct feed *f, const struct feed_change *c, uint64_t bytes_max);
void feed_clear(struct feed *f);

/* The position of the first change after a revision. */
struct feed_cursor feed_seek(const struct feed *f, uint64_t after);
/* False: there are no more. */
bool feed_next(struct feed_cursor *at, struct feed_change *out);

#endif
