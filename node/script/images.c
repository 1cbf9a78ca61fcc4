/* The cache of compiled scripts. */
#include "node/script/images.h"

#include <stdlib.h>
#include <string.h>

#include "node/script/script.h"
#include "util/checksum.h"

struct image {
    struct list_link link;
    struct image *next; /* the next image in the same hash bucket */
    size_t size;
    char sha[SCRIPT_SHA_SIZE];
    uint8_t heap[];
};

/* Return the pointer that refers to the script's image. If the script is not
 * cached, this is the NULL pointer at the end of its bucket. */
static struct image **find(struct images *c, const char *sha)
{
    struct image **at =
        &c->buckets[checksum(sha, SCRIPT_SHA_SIZE, 0) % IMAGES_BUCKETS];

    while (*at != NULL && memcmp((*at)->sha, sha, SCRIPT_SHA_SIZE) != 0) {
        at = &(*at)->next;
    }
    return at;
}

static void evict_until(struct images *c, size_t bytes_max)
{
    while (c->bytes > bytes_max) {
        struct image *i = LIST_ITEM(list_pop(&c->by_use), struct image, link);

        *find(c, i->sha) = i->next;
        c->bytes -= sizeof *i + i->size;
        free(i);
    }
}

bool images_restore(struct images *c, const char *sha, struct arena *a)
{
    struct image *i = *find(c, sha);

    if (i == NULL) {
        return false;
    }
    list_remove(&c->by_use, &i->link);
    list_append(&c->by_use, &i->link);
    return arena_restore(a, (struct bytes){i->heap, i->size});
}

void images_save(struct images *c, const char *sha, const struct arena *a)
{
    size_t bytes = sizeof(struct image) + arena_used(a);
    struct image *i;

    if (bytes > SCRIPT_IMAGES_MAX || *find(c, sha) != NULL) {
        return;
    }
    evict_until(c, SCRIPT_IMAGES_MAX - bytes);
    i = malloc(bytes);
    if (i == NULL) {
        return;
    }
    i->next = NULL;
    i->size = arena_used(a);
    memcpy(i->sha, sha, SCRIPT_SHA_SIZE);
    arena_save(a, i->heap);
    *find(c, sha) = i;
    list_append(&c->by_use, &i->link);
    c->bytes += bytes;
}

void images_clear(struct images *c)
{
    evict_until(c, 0);
}
