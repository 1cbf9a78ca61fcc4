/* Blocks have no header, because Lua passes their size. Small ones have a free
 * list for each size class. Large ones share a list in the order of addresses
 * and merge, so that a growing string or table reuses its earlier space. */
#include "node/script/arena.h"

#include <string.h>
#include <sys/mman.h>

#include "node/script/script.h"

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#define FORBID(at, size) __asan_poison_memory_region((at), (size))
#define ALLOW(at, size) __asan_unpoison_memory_region((at), (size))
#else
#define FORBID(at, size) ((void)(at), (void)(size))
#define ALLOW(at, size) ((void)(at), (void)(size))
#endif

enum {
    ALIGNMENT = 8,
    FINE_MAX = 256,        /* classes up to here differ by ALIGNMENT */
    SMALL_MAX = 32 * 1024, /* then four classes for each power of two */
    N_CLASSES = FINE_MAX / ALIGNMENT + 7 * 4,
    LARGE_STEP = 4096
};

/* Links are offsets in the arena; 0 ends a list. */
struct heap {
    uint32_t top;
    uint32_t large;
    uint32_t small[N_CLASSES];
};

struct hole {
    uint32_t next;
    uint32_t size;
};

static struct heap *heap_of(const struct arena *a)
{
    return (struct heap *)(void *)a->base;
}

static struct hole *hole_at(const struct arena *a, uint32_t offset)
{
    return (struct hole *)(void *)(a->base + offset);
}

/* The bytes that a block occupies, and its free list. */
static uint32_t round_up(struct heap *h, size_t size, uint32_t **list)
{
    uint32_t last = (uint32_t)size - 1;
    int shift;

    if (size <= FINE_MAX) {
        *list = &h->small[last / ALIGNMENT];
        return (last | (ALIGNMENT - 1)) + 1;
    }
    if (size > SMALL_MAX) {
        *list = &h->large;
        return (last | (LARGE_STEP - 1)) + 1;
    }
    shift = 29 - __builtin_clz(last); /* leaves 4 to 7; at least 6 */
    *list = &h->small[FINE_MAX / ALIGNMENT + (shift - 6) * 4 +
                      (int)(last >> shift) - 4];
    return ((last >> shift) + 1) << shift;
}

/* Cut from the end of the first large hole that fits. 0: none does. */
static uint32_t take_from_hole(struct arena *a, uint32_t size)
{
    for (uint32_t *link = &heap_of(a)->large; *link != 0;) {
        uint32_t offset = *link;
        struct hole *hole = hole_at(a, offset);

        if (hole->size >= size) {
            hole->size -= size;
            if (hole->size == 0) {
                *link = hole->next;
            }
            return offset + hole->size;
        }
        link = &hole->next;
    }
    return 0;
}

static uint32_t take_from_top(struct arena *a, uint32_t size)
{
    struct heap *h = heap_of(a);
    uint32_t offset = h->top;

    if (size > SCRIPT_HEAP_MAX - offset) {
        return 0;
    }
    h->top += size;
    if (h->top > a->touched) {
        a->touched = h->top;
    }
    return offset;
}

static void *allocate(struct arena *a, size_t size)
{
    struct heap *h = heap_of(a);
    uint32_t *list;
    uint32_t rounded = round_up(h, size, &list);
    uint32_t offset = 0;

    if (list == &h->large) {
        offset = take_from_hole(a, rounded);
    } else if (*list != 0) {
        offset = *list;
        *list = hole_at(a, offset)->next;
    }
    if (offset == 0) {
        offset = take_from_top(a, rounded);
    }
    if (offset == 0) {
        offset = take_from_hole(a, rounded);
    }
    if (offset == 0) {
        return NULL;
    }
    FORBID(a->base + offset, rounded);
    ALLOW(a->base + offset, size);
    return a->base + offset;
}

static void merge_with_next(struct arena *a, uint32_t offset)
{
    struct hole *hole = hole_at(a, offset);

    if (hole->next == offset + hole->size) {
        const struct hole *next = hole_at(a, hole->next);
        hole->size += next->size;
        hole->next = next->next;
    }
}

static void release(struct arena *a, uint8_t *block, size_t size)
{
    struct heap *h = heap_of(a);
    uint32_t offset = (uint32_t)(block - a->base);
    uint32_t *link;
    uint32_t rounded = round_up(h, size, &link);
    uint32_t before = 0;
    bool is_large = link == &h->large;

    FORBID(block, rounded);
    ALLOW(block, sizeof(struct hole));
    while (is_large && *link != 0 && *link < offset) {
        before = *link;
        link = &hole_at(a, before)->next;
    }
    *hole_at(a, offset) = (struct hole){*link, rounded};
    *link = offset;
    if (is_large) {
        merge_with_next(a, offset);
    }
    if (before != 0) {
        merge_with_next(a, before);
    }
}

void *arena_resize(struct arena *a, void *block, size_t old_size, size_t size)
{
    void *moved = NULL;

    if (size > 0) {
        moved = size <= SCRIPT_HEAP_MAX ? allocate(a, size) : NULL;
        if (moved == NULL) {
            return NULL;
        }
    }
    if (block != NULL) {
        if (moved != NULL) {
            memcpy(moved, block, old_size < size ? old_size : size);
        }
        release(a, block, old_size);
    }
    return moved;
}

bool arena_reset(struct arena *a)
{
    struct heap empty = {.top = sizeof empty};

    if (a->base == NULL) {
        void *base = mmap(NULL, SCRIPT_HEAP_MAX, PROT_READ | PROT_WRITE,
                          MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
        if (base == MAP_FAILED) {
            return false;
        }
        a->base = base;
    }
    arena_restore(a, (struct bytes){(const uint8_t *)&empty, sizeof empty});
    return true;
}

void arena_restore(struct arena *a, struct bytes image)
{
    if (image.size > a->touched) {
        a->touched = image.size;
    }
    ALLOW(a->base, image.size);
    memcpy(a->base, image.data, image.size);
}

size_t arena_used(const struct arena *a)
{
    return heap_of(a)->top;
}

void arena_save(const struct arena *a, uint8_t *image)
{
    ALLOW(a->base, arena_used(a));
    memcpy(image, a->base, arena_used(a));
}

void arena_trim(struct arena *a)
{
    if (a->touched > ARENA_KEPT_BYTES &&
        madvise(a->base + ARENA_KEPT_BYTES, a->touched - ARENA_KEPT_BYTES,
                MADV_DONTNEED) == 0) {
        a->touched = ARENA_KEPT_BYTES;
    }
}

void arena_close(struct arena *a)
{
    if (a->base != NULL) {
        ALLOW(a->base, SCRIPT_HEAP_MAX);
        (void)munmap(a->base, SCRIPT_HEAP_MAX);
    }
    *a = (struct arena){0};
}
