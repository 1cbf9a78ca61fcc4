#include "util/memory.h"

#include <fcntl.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* By default, a process can have 65,530 mappings; this allows a quarter. */
#define MAPPED_BYTES_MAX (16384ULL * MEMORY_LARGE_BYTES)

enum { MEMORY_HEAD_BYTES = 64 }; /* before the data of such a mapping */

static size_t mapped_bytes; /* Atomic. */

/* Without large pages malloc is faster, because it reuses freed memory. */
static bool has_large_pages(void)
{
    char setting[64] = "";
#ifndef __SANITIZE_ADDRESS__ /* it checks only what comes from malloc */
    int fd = open("/sys/kernel/mm/transparent_hugepage/enabled",
                  O_RDONLY | O_CLOEXEC);

    if (fd >= 0) {
        (void)!read(fd, setting, sizeof setting - 1);
        (void)close(fd);
    }
#endif
    return setting[0] != '\0' && strstr(setting, "[never]") == NULL;
}

static bool is_mapped(void *data)
{
    return (uintptr_t)data % MEMORY_LARGE_BYTES == MEMORY_HEAD_BYTES;
}

/* Allocate from the heap, at an address that is_mapped rejects. */
static void *heap_alloc(size_t size)
{
    void *data = malloc(size);

    if (is_mapped(data)) {
        free(data);
        return posix_memalign(&data, 2 * MEMORY_HEAD_BYTES, size) == 0 ? data
                                                                       : NULL;
    }
    return data;
}

/* A mapping for memory_free. NULL: use the heap, which may have the addresses
 * under ulimit -v. */
static void *mapped_alloc(size_t size)
{
    size_t *head, total = MEMORY_HEAD_BYTES + size;

    if (size < MEMORY_LARGE_BYTES || size > MAPPED_BYTES_MAX ||
        memory_mapped_bytes() > MAPPED_BYTES_MAX - size || !has_large_pages()) {
        return NULL;
    }
    total += (0 - total) % (size_t)sysconf(_SC_PAGESIZE);
    head = memory_map_aligned(total);
    if (head == NULL) {
        return NULL;
    }
    (void)madvise(head, total, MADV_HUGEPAGE);
    *head = total;
    __atomic_add_fetch(&mapped_bytes, total, __ATOMIC_RELAXED);
    return (char *)head + MEMORY_HEAD_BYTES;
}

void *memory_alloc(size_t size)
{
    void *data = mapped_alloc(size);

    return data != NULL ? data : heap_alloc(size);
}

void memory_free(void *data)
{
    if (is_mapped(data)) {
        size_t *head = (void *)((char *)data - MEMORY_HEAD_BYTES);

        __atomic_sub_fetch(&mapped_bytes, *head, __ATOMIC_RELAXED);
        memory_unmap(head, *head);
    } else {
        free(data);
    }
}

size_t memory_mapped_bytes(void)
{
    return __atomic_load_n(&mapped_bytes, __ATOMIC_RELAXED);
}

void memory_prefer_large_pages(void *data, size_t size)
{
    if (data != NULL && size >= MEMORY_LARGE_BYTES) {
        /* Without support for it, nothing changes. */
        (void)madvise(data, size, MADV_HUGEPAGE);
    }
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

void *memory_map_aligned(size_t size)
{
    char *start = mmap(NULL, MEMORY_LARGE_BYTES + size, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    size_t after = (uintptr_t)start % MEMORY_LARGE_BYTES;
    size_t before = MEMORY_LARGE_BYTES - after;

    if (start == MAP_FAILED) {
        return NULL;
    }
    /* Keep the highest part: the kernel joins it with the last mapping. */
    memory_unmap(start, before);
    if (after > 0) {
        memory_unmap(start + before + size, after);
    }
    return start + before;
}

void memory_prefer_small_pages(void *data, size_t size)
{
    (void)madvise(data, size, MADV_NOHUGEPAGE);
    /* This advice for a part of a large page splits it, from Linux 5.4 on. */
    for (size_t at = 0; at < size; at += MEMORY_LARGE_BYTES) {
        (void)madvise((char *)data + at, 1, MADV_COLD);
    }
}

void memory_return(void *data, size_t size)
{
    (void)madvise(data, size, MADV_DONTNEED);
}

enum { GUARD_BYTES = 64 * 1024 }; /* a multiple of every page size */

void *memory_map_stack(size_t size)
{
    char *start = mmap(NULL, GUARD_BYTES + size, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);

    if (start == MAP_FAILED) {
        return NULL;
    }
    if (mprotect(start, GUARD_BYTES, PROT_NONE) != 0) {
        (void)munmap(start, GUARD_BYTES + size);
        return NULL;
    }
    return start + GUARD_BYTES;
}

void memory_unmap_stack(void *stack, size_t size)
{
    (void)munmap((char *)stack - GUARD_BYTES, GUARD_BYTES + size);
}
