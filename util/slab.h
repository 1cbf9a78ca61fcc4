/* An allocator of small objects, for the items and tree nodes of the store.
 *
 * Up to 1 KiB, its sizes have steps of SLAB_STEP bytes. Those of jemalloc have
 * up to a quarter of the size, so that an item of 132 bytes would take 160. Its
 * memory has pages of 2 MiB, which saves most page faults while a store grows.
 * And the owner of the objects can move them together, with slab_move.
 *
 * Until slab_enable it passes each call to malloc and free, so that tests can
 * inject failures and a sanitizer sees each object. Threads: any. */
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

/* Before the first slab_alloc of the process, and before its second thread.
 * Has no effect if pages exceed 64 KiB. */
void slab_enable(void);
/* size is not 0. NULL: out of memory. */
void *slab_alloc(size_t size);
/* Announce objects of about n_bytes in total; 0 ends the announcement. They
 * then get new large pages instead of slabs that were returned to the system,
 * where each small page costs a fault. */
void slab_expect(uint64_t n_bytes);
/* size is that of the allocation. */
void slab_free(void *object, size_t size);
/* The bytes that an object of this size takes. */
size_t slab_space(size_t size);
/* Move an object into a gap of another slab, and return its new address. NULL:
 * it stays. After a call for each object, each size has only one slab with
 * gaps. Takes no more memory. size is that of the allocation. */
void *slab_move(void *object, size_t size);
/* Would slab_move move it now? */
bool slab_would_move(void *object, size_t size);

struct slab_stats {
    uint64_t object_bytes; /* of the objects in slabs */
    uint64_t unused_bytes; /* that slab_trim would return */
    uint64_t sparse_bytes; /* of the slabs that slab_move can make free */
    uint64_t n_moved;      /* by slab_move, since the process started */
    bool uses_malloc;      /* for slabs, as the address space is limited */
};
struct slab_stats slab_get_stats(void);
/* True if enough is unused: the caller must then cause a call of slab_trim.
 * False until that has ended. */
bool slab_plan_trim(void);
/* Return unused memory to the system. Blocks, but not the other threads. */
void slab_trim(void);

#endif
