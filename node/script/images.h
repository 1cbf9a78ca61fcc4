/* The cache of compiled scripts: copies of the arena, by SHA-1. It holds at
 * most SCRIPT_IMAGES_MAX bytes, and evicts the least recently used. A zeroed
 * struct is empty. */
#ifndef NODE_SCRIPT_IMAGES_H
#define NODE_SCRIPT_IMAGES_H

#include "node/script/arena.h"
#include "util/list.h"

enum { IMAGES_BUCKETS = 256 };

struct images {
    struct list by_use; /* the least recent first */
    struct image *buckets[IMAGES_BUCKETS];
    size_t bytes;
};

/* Copy the image of a script into the arena. False: it is not cached, or the
 * system has no memory. */
bool images_restore(struct images *c, const char *sha, struct arena *a);
/* Cache the arena for a script if it has no image, and there is memory. */
void images_save(struct images *c, const char *sha, const struct arena *a);
void images_clear(struct images *c);

#endif
