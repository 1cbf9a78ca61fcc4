#include "util/memory.h"

#include <malloc.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

void memory_prefer_large_pages(void *data, size_t size)
{
    uintptr_t page, first;

    if (data == NULL || size < MEMORY_LARGE_BYTES) {
        return;
    }
    page = (uintptr_t)sysconf(_SC_PAGESIZE);
    first = (uintptr_t)data / page * page;
    /* Without support for it, nothing changes. */
    (void)madvise((void *)first, (uintptr_t)data + size - first, MADV_HUGEPAGE);
}

void *memory_map(void *data, size_t old_size, size_t size)
{
    data = data != NULL ? mremap(data, old_size, size, MREMAP_MAYMOVE)
                        : mmap(NULL, size, PROT_READ | PROT_WRITE,
                               MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (data == MAP_FAILED) {
        return NULL;
    }
    memory_prefer_large_pages(data, size);
    return data;
}

void memory_unmap(void *data, size_t size)
{
    (void)munmap(data, size);
}

/* The first block of this size may have a mapping of its own. Freeing it tells
 * the C library that such blocks are common, and the next one extends the heap,
 * from which small blocks come after it was freed. It does not do so above
 * 32 MiB. */
void memory_allocate_ahead(void)
{
    enum { BYTES = MEMORY_AHEAD_BYTES + 4 * 1024 * 1024 };

    for (int i = 0; i < 2; i++) {
        void *data = malloc(BYTES);
        memory_prefer_large_pages(data, BYTES);
        free(data);
    }
}

uint64_t memory_trim(void)
{
    struct timespec a, b;

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &a);
    (void)malloc_trim(0);
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &b);
    return (uint64_t)((b.tv_sec - a.tv_sec) * 1000000 +
                      (b.tv_nsec - a.tv_nsec) / 1000);
}
