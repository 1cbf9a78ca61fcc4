/*
 * An allocator of small objects, for the items and tree nodes of the store.
 * Objects of the same size share a slab of 64 KiB.
 *
 * It has three advantages over jemalloc. Up to 1 KiB, it rounds sizes up only
 * to SLAB_STEP bytes, where jemalloc would give an item of 132 bytes 160. Its
 * memory has pages of 2 MiB, which saves most page faults while a store grows.
 * And the owner of the objects can close the gaps between them, with slab_move.
 *
 * Until slab_enable it passes each call to malloc and free, so that tests can
 * inject failures and a sanitizer sees each object. Threads: any.
 */
#ifndef UTIL_SLAB_H
#define UTIL_SLAB_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    SLAB_STEP = 16,
    /* Larger objects come from malloc, which gives each its own pages. */
    SLAB_OBJECT_MAX = 16 * 1024
};

/* Turn the allocator on. Call this before the first slab_alloc, and before the
 * process starts a second thread. Has no effect if the system's pages are
 * larger than 64 KiB. */
void slab_enable(void);
/* Allocate an object; size must not be 0. Returns NULL if there is no
 * memory. */
void *slab_alloc(size_t size);
/* Announce that objects of about n_bytes in total will be allocated soon; 0
 * ends the announcement. These objects then get new large pages. Reusing slabs
 * that were returned to the system would cost a page fault for each small
 * page. */
void slab_expect(uint64_t n_bytes);
/* Free an object. size must be the size that was passed to slab_alloc. */
void slab_free(void *object, size_t size);
/* The bytes that an object of this size takes. */
size_t slab_space(size_t size);
/* Move an object into a gap of another slab, and return its new address; NULL
 * if the object stays where it is. After one call for every object, each size
 * has only one slab with gaps. Needs no additional memory. size must be the
 * size that was passed to slab_alloc. */
void *slab_move(void *object, size_t size);
/* Whether slab_move would move this object now. */
bool slab_would_move(void *object, size_t size);

struct slab_stats {
    uint64_t object_bytes; /* the size of all objects in slabs */
    /* The memory that slab_trim would return to the system. */
    uint64_t unused_bytes;
    /* The size of the slabs that slab_move could empty. */
    uint64_t sparse_bytes;
    /* Objects that slab_move has moved since the process started. */
    uint64_t n_moved;
    /* The slabs come from malloc, because the address space is limited (ulimit
     * -v). */
    bool uses_malloc;
};
struct slab_stats slab_get_stats(void);
/* Whether enough memory is unused to call slab_trim. After a result of true,
 * the caller must arrange that call, and the result is false until slab_trim
 * has ended. */
bool slab_plan_trim(void);
/* Return unused memory to the system. Blocks the calling thread, but other
 * threads can continue to allocate. */
void slab_trim(void);

#endif
