/* The heap of Lua: one contiguous range of addresses, which is replaced only
 * when the heap limit outgrows it. Its pages become writable, and count as
 * committed memory, when they are first used.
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
    /* The most that arena_used may reach; the caller sets it, to at most
     * `wanted`. */
    size_t limit;
    size_t wanted; /* the size that was requested from arena_open, rounded up */
    /* The size of the address range; below `wanted` if the system refused that
     * many addresses. */
    size_t reserved;
    size_t writable;
    size_t touched; /* bytes from `base` on that may occupy physical memory */
    /* The system has refused memory although `limit` was not reached. */
    bool is_starved;
};

/* Reserve addresses for `size` bytes, or for as many as the system allows. */
void arena_open(struct arena *a, size_t size);
/* Make the heap empty. Returns false if the system has no memory. */
bool arena_reset(struct arena *a);
/* Replace the heap by a copy that arena_save has made. Returns false if the
 * system has no memory. */
bool arena_restore(struct arena *a, struct bytes image);
size_t arena_used(const struct arena *a);
/* Copy the heap to `image`, which must have space for arena_used bytes. */
void arena_save(const struct arena *a, uint8_t *image);
/* Return the memory beyond the first ARENA_KEPT_BYTES to the system. The heap
 * must be reset or restored before its next use. */
void arena_trim(struct arena *a);
void arena_close(struct arena *a);

/* `size` must not be 0. Returns NULL if the arena is at its limit, or if the
 * system refuses memory, which sets is_starved. */
void *arena_allocate(struct arena *a, size_t size);
void arena_release(struct arena *a, void *block, size_t size);
/* Change the size of a block without moving it. Returns false if that is not
 * possible. */
bool arena_resize(struct arena *a, void *block, size_t old_size, size_t size);

#endif
