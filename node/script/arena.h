/* The heap of Lua: one mapping of SCRIPT_HEAP_MAX bytes that never moves.
 *
 * The allocator keeps its own state at the start of the mapping. So a copy of
 * the first arena_used bytes is an image of the whole heap, which is valid in
 * this arena only. A zeroed struct is an arena that is not mapped yet. */
#ifndef NODE_SCRIPT_ARENA_H
#define NODE_SCRIPT_ARENA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/byte.h"

enum { ARENA_KEPT_BYTES = 8 * 1024 * 1024 };

struct arena {
    uint8_t *base;
    size_t touched; /* bytes that may be in memory */
};

/* Make the heap empty. False: it cannot be mapped. */
bool arena_reset(struct arena *a);
/* Replace the heap by an earlier copy of it. */
void arena_restore(struct arena *a, struct bytes image);
size_t arena_used(const struct arena *a);
/* Copy arena_used bytes. */
void arena_save(const struct arena *a, uint8_t *image);
/* Return the pages above ARENA_KEPT_BYTES. The heap is invalid afterwards. */
void arena_trim(struct arena *a);
void arena_close(struct arena *a);

/* As lua_Alloc: size 0 frees, and NULL means that the arena is full. */
void *arena_resize(struct arena *a, void *block, size_t old_size, size_t size);

#endif
