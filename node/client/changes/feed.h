/* The "feed": the latest changes of keys that this node has applied, without
 * their values, for the command CHANGES. A zeroed feed is empty. The oldest
 * changes are dropped when the feed reaches its memory limit.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_CHANGES_FEED_H
#define NODE_CLIENT_CHANGES_FEED_H

#include "util/byte.h"
#include "util/list.h"

/* FEED_RESET: all keys of a database were deleted or replaced. */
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
    /* The feed has every change after this revision. 0: nothing was added since
     * it was cleared. */
    uint64_t oldest;
};

/* A position in the feed. It is valid until the feed changes. */
struct feed_cursor {
    const struct list_link *chunk;
    size_t offset;
};

/* Append a change, and drop old changes to stay within bytes_max. Its revision
 * must equal that of the previous change or be the next higher. */
void feed_add(struct feed *f, const struct feed_change *c, uint64_t bytes_max);
void feed_clear(struct feed *f);

/* The position of the first change after a revision. */
struct feed_cursor feed_seek(const struct feed *f, uint64_t after);
/* Read the change at the cursor, and advance. Returns false at the end. */
bool feed_next(struct feed_cursor *at, struct feed_change *out);

#endif
