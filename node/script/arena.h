/* The heap of Lua: one range of addresses that moves only when it must grow.
 * Its pages become writable, and count as committed memory, when they are used.
 *
 * The allocator keeps its own state at the start of the range. So a copy of the
 * first arena_used bytes is an image of the whole heap, which is valid until
 * arena_close. A zeroed struct is an arena that is not mapped yet. */
#ifndef NODE_SCRIPT_ARENA_H
#define NODE_SCRIPT_ARENA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/byte.h"

enum { ARENA_KEPT_BYTES = 8 * 1024 * 1024 };

struct arena {
    uint8_t *base;
    size_t limit;  /* of arena_used; the caller sets it, at most to `wanted` */
    size_t wanted; /* by arena_open */
    size_t reserved; /* less than `wanted` if addresses are scarce */
    size_t writable;
    size_t touched;  /* bytes that may be in memory */
    bool is_starved; /* the system has refused memory below the limit */
};

/* Reserve addresses for `size` bytes, or for as many as the system allows. */
void arena_open(struct arena *a, size_t size);
/* Make the heap empty. False: the system has no memory. */
bool arena_reset(struct arena *a);
/* Replace the heap by an earlier copy of it. False: likewise. */
bool arena_restore(struct arena *a, struct bytes image);
size_t arena_used(const struct arena *a);
/* Copy arena_used bytes. */
void arena_save(const struct arena *a, uint8_t *image);
/* Return the pages above ARENA_KEPT_BYTES. The heap is invalid afterwards. */
void arena_trim(struct arena *a);
void arena_close(struct arena *a);

/* size is not 0. NULL: the arena is at its limit, or is_starved. */
void *arena_allocate(struct arena *a, size_t size);
void arena_release(struct arena *a, void *block, size_t size);
/* Change the size of a block in place. False: it would have to move. */
bool arena_resize(struct arena *a, void *block, size_t old_size, size_t size);

#endif
