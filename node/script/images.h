/* The cache of compiled scripts. Each is an image, that is, a copy of the Lua
 * heap right after compiling, and is found by the script's SHA-1. The cache
 * holds at most SCRIPT_IMAGES_MAX bytes, and evicts the least recently used
 * image. A zeroed struct is an empty cache. */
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
/* Save a copy of the arena as the image of a script. Does nothing if the script
 * already has an image, or if there is no space or memory for the copy. */
void images_save(struct images *c, const char *sha, const struct arena *a);
void images_clear(struct images *c);

#endif
