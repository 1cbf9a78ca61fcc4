/* Large allocations.
 *
 * Pages of 2 MiB need 512 times fewer faults, but the heap of malloc must not
 * have them: the kernel's khugepaged would refill the gaps that the allocator
 * has returned. So each user of large pages has a mapping of its own.
 *
 * Threads: any. */
#ifndef UTIL_MEMORY_H
#define UTIL_MEMORY_H

#include <stddef.h>

enum { MEMORY_LARGE_BYTES = 2 * 1024 * 1024 };

/* Allocate like malloc, but from MEMORY_LARGE_BYTES on as a mapping with large
 * pages, if one is available. NULL: out of memory. */
void *memory_alloc(size_t size);
/* Free a result of that, or a page-aligned one of posix_memalign. */
void memory_free(void *data);
/* The size of all mappings of memory_alloc. */
size_t memory_mapped_bytes(void);

/* Ask for large pages in a mapping; never pass memory from malloc, where the
 * request would outlive the allocation. NULL is allowed. */
void memory_prefer_large_pages(void *data, size_t size);

/* Allocate such pages outside the heap, or resize the mapping `data` without a
 * copy if it is not NULL. NULL: out of memory; data is unchanged. */
void *memory_map(void *data, size_t old_size, size_t size);
void memory_unmap(void *data, size_t size);
/* Map whole pages of zeroes at a multiple of MEMORY_LARGE_BYTES. NULL: out of
 * memory. */
void *memory_map_aligned(size_t size);
/* Split the large pages of an aligned mapping, and keep the kernel from joining
 * them again. Call this before returning a part of a large page, or all of it
 * stays charged to the container until memory runs out. */
void memory_prefer_small_pages(void *data, size_t size);
/* Return complete pages of a mapping to the system; their contents are lost. */
void memory_return(void *data, size_t size);

/* Allocate a stack, below which any access faults. size is a multiple of 64
 * KiB. NULL: out of memory. */
void *memory_map_stack(size_t size);
void memory_unmap_stack(void *stack, size_t size);

#endif
