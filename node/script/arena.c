/* Blocks have no header, because Lua passes a block's size when it frees it.
 * Freed small blocks go to a free list for their size class. Freed large blocks
 * become holes, which merge with adjacent holes, so that a growing string or
 * table can reuse its earlier space.
 *
 * A large heap has tens of thousands of holes, so they form a search tree by
 * address. A hash of the address is the priority that balances it (a treap). */
#include "node/script/arena.h"

#include <string.h>
#include <sys/mman.h>

#include "util/checksum.h"
#include "util/memory.h"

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
    FINE_MAX = 256, /* size classes up to this size are ALIGNMENT bytes apart */
    /* From FINE_MAX up to this size, each power of two has four classes. */
    SMALL_MAX = 32 * 1024,
    N_CLASSES = FINE_MAX / ALIGNMENT + 7 * 4,
    LARGE_STEP = 4096
};

/* The allocator's state, at the start of the arena. Blocks and holes are linked
 * by their offsets in the arena, and 0 means none. */
struct heap {
    size_t top;
    size_t holes;
    size_t small[N_CLASSES];
};

struct hole {
    size_t below, above;
    size_t size;
    size_t largest; /* the size of the largest hole in this subtree */
    uint64_t priority;
};

static struct heap *heap_of(const struct arena *a)
{
    return (struct heap *)(void *)a->base;
}

/* ---- pages ---- */

static void *reserve(void *at, size_t size)
{
    return mmap(at, size, PROT_NONE,
                MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE |
                    (at != NULL ? MAP_FIXED : 0),
                -1, 0);
}

static void prefer_large_pages(const struct arena *a)
{
    memory_prefer_large_pages(a->base + ARENA_KEPT_BYTES,
                              a->reserved - ARENA_KEPT_BYTES);
}

void arena_open(struct arena *a, size_t size)
{
    size_t n = (size - 1) / ARENA_KEPT_BYTES + 1;

    *a = (struct arena){.wanted = n * ARENA_KEPT_BYTES};
    for (; n > 0; n /= 2) {
        void *base = reserve(NULL, n * ARENA_KEPT_BYTES);

        if (base != MAP_FAILED) {
            a->base = base;
            a->reserved = n * ARENA_KEPT_BYTES;
            prefer_large_pages(a);
            return;
        }
    }
}

/* Make the first `size` bytes of the arena writable. */
static bool touch(struct arena *a, size_t size)
{
    if (size > a->writable) {
        /* Round up to the end of a huge page. */
        size_t end =
            size + (0 - ((uintptr_t)a->base + size)) % MEMORY_LARGE_BYTES;

        end = end < a->reserved ? end : a->reserved;
        if (size > end || mprotect(a->base + a->writable, end - a->writable,
                                   PROT_READ | PROT_WRITE) != 0) {
            a->is_starved = true;
            return false;
        }
        a->writable = end;
    }
    if (size > a->touched) {
        a->touched = size;
    }
    return true;
}

void arena_trim(struct arena *a)
{
    uint8_t *rest;

    if (a->touched <= ARENA_KEPT_BYTES) {
        return;
    }
    rest = a->base + ARENA_KEPT_BYTES;
    ALLOW(rest, a->touched - ARENA_KEPT_BYTES);
    a->touched = ARENA_KEPT_BYTES;
    /* Map the range again without access. Unlike merely returning the pages,
     * this also stops the kernel from counting them as committed memory. */
    if (reserve(rest, a->writable - ARENA_KEPT_BYTES) != MAP_FAILED) {
        a->writable = ARENA_KEPT_BYTES;
        prefer_large_pages(a);
    } else {
        memory_return(rest, a->writable - ARENA_KEPT_BYTES);
    }
}

void arena_close(struct arena *a)
{
    if (a->base != NULL) {
        ALLOW(a->base, a->touched);
        memory_unmap(a->base, a->reserved);
    }
    *a = (struct arena){0};
}

/* ---- images: copies of the whole heap ---- */

bool arena_reset(struct arena *a)
{
    struct heap empty = {.top = sizeof empty};

    return arena_restore(a,
                         (struct bytes){(const uint8_t *)&empty, sizeof empty});
}

bool arena_restore(struct arena *a, struct bytes image)
{
    if (!touch(a, image.size)) {
        return false;
    }
    ALLOW(a->base, image.size);
    memcpy(a->base, image.data, image.size);
    return true;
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

/* ---- holes ---- */

static struct hole *hole_at(const struct arena *a, size_t offset)
{
    return (struct hole *)(void *)(a->base + offset);
}

static size_t largest_in(const struct arena *a, size_t tree)
{
    return tree != 0 ? hole_at(a, tree)->largest : 0;
}

static size_t refresh(const struct arena *a, size_t tree)
{
    struct hole *h = hole_at(a, tree);
    size_t below = largest_in(a, h->below), above = largest_in(a, h->above);

    h->largest = below > above ? below : above;
    h->largest = h->size > h->largest ? h->size : h->largest;
    return tree;
}

/* Join two trees, and return the new root. Every hole of `low` must have a
 * lower address than every hole of `high`. */
static size_t join(const struct arena *a, size_t low, size_t high)
{
    if (low == 0 || high == 0) {
        return low + high;
    }
    if (hole_at(a, low)->priority > hole_at(a, high)->priority) {
        hole_at(a, low)->above = join(a, hole_at(a, low)->above, high);
        return refresh(a, low);
    }
    hole_at(a, high)->below = join(a, low, hole_at(a, high)->below);
    return refresh(a, high);
}

/* Split a tree into the holes below `offset` (*low) and those above it (*high).
 * A hole exactly at `offset` is in neither. */
static void split(const struct arena *a, size_t tree, size_t offset,
                  size_t *low, size_t *high)
{
    struct hole *h = hole_at(a, tree);

    if (tree == 0) {
        *low = *high = 0;
    } else if (tree == offset) {
        *low = h->below;
        *high = h->above;
    } else if (tree < offset) {
        split(a, h->above, offset, &h->above, high);
        *low = refresh(a, tree);
    } else {
        split(a, h->below, offset, low, &h->below);
        *high = refresh(a, tree);
    }
}

/* Create or resize the hole at an offset. If `size` is too small to hold a
 * struct hole, such as 0, the hole is removed instead. */
static void set_hole(struct arena *a, size_t offset, size_t size)
{
    size_t low, high;

    split(a, heap_of(a)->holes, offset, &low, &high);
    if (size >= sizeof(struct hole)) {
        ALLOW(a->base + offset, sizeof(struct hole));
        *hole_at(a, offset) = (struct hole){
            0, 0, size, size, checksum(&offset, sizeof offset, 0)};
        low = join(a, low, offset);
    }
    heap_of(a)->holes = join(a, low, high);
}

/* The offset of the last hole that begins at or before `offset`; 0 if there is
 * none. */
static size_t hole_up_to(const struct arena *a, size_t offset)
{
    size_t found = 0;

    for (size_t tree = heap_of(a)->holes; tree != 0;) {
        found = tree <= offset ? tree : found;
        tree =
            tree <= offset ? hole_at(a, tree)->above : hole_at(a, tree)->below;
    }
    return found;
}

static void add_hole(struct arena *a, size_t offset, size_t size)
{
    size_t before = hole_up_to(a, offset), end = offset + size;

    FORBID(a->base + offset, size);
    if (before != 0 && before + hole_at(a, before)->size == offset) {
        offset = before;
    }
    if (hole_up_to(a, end) == end) {
        size_t next = end;

        end += hole_at(a, next)->size;
        set_hole(a, next, 0);
    }
    if (end == heap_of(a)->top) {
        heap_of(a)->top = end = offset;
    }
    set_hole(a, offset, end - offset);
}

/* Take `size` bytes from the lowest hole that is large enough, and return their
 * offset. Returns 0 if no hole is large enough. */
static size_t take_from_hole(struct arena *a, size_t size)
{
    size_t tree = heap_of(a)->holes;

    while (largest_in(a, tree) >= size) {
        const struct hole *h = hole_at(a, tree);

        if (largest_in(a, h->below) >= size) {
            tree = h->below;
        } else if (h->size < size) {
            tree = h->above;
        } else {
            size_t rest = h->size - size;

            set_hole(a, tree, 0);
            if (rest > 0) {
                set_hole(a, tree + size, rest);
            }
            return tree;
        }
    }
    return 0;
}

/* ---- blocks ---- */

/* Return the bytes that a block of this size occupies. Sets *list to the free
 * list of its size class, or to NULL for a large block. */
static size_t round_up(struct heap *h, size_t size, size_t **list)
{
    size_t last = size - 1;
    int shift;

    if (size <= FINE_MAX) {
        *list = &h->small[last / ALIGNMENT];
        return (last | (ALIGNMENT - 1)) + 1;
    }
    if (size > SMALL_MAX) {
        *list = NULL;
        return (last | (LARGE_STEP - 1)) + 1;
    }
    /* `last >> shift` is 4 to 7, which selects one of four classes. `shift` is
     * at least 6. */
    shift = 29 - __builtin_clz((unsigned)last);
    *list = &h->small[FINE_MAX / ALIGNMENT + (shift - 6) * 4 +
                      (int)(last >> shift) - 4];
    return ((last >> shift) + 1) << shift;
}

static size_t take_from_top(struct arena *a, size_t size)
{
    size_t offset = heap_of(a)->top;

    if (offset + size > a->limit || !touch(a, offset + size)) {
        return 0;
    }
    heap_of(a)->top += size;
    return offset;
}

void *arena_allocate(struct arena *a, size_t size)
{
    size_t *list;
    size_t rounded, offset = 0;

    if (size > a->limit) {
        return NULL;
    }
    rounded = round_up(heap_of(a), size, &list);
    if (list == NULL) {
        offset = take_from_hole(a, rounded);
    } else if (*list != 0) {
        offset = *list;
        memcpy(list, a->base + offset, sizeof *list);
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

void arena_release(struct arena *a, void *block, size_t size)
{
    size_t offset = (size_t)((uint8_t *)block - a->base);
    size_t *list;
    size_t rounded = round_up(heap_of(a), size, &list);

    if (list == NULL) {
        add_hole(a, offset, rounded);
        return;
    }
    FORBID(block, rounded);
    ALLOW(block, sizeof *list);
    memcpy(block, list, sizeof *list);
    *list = offset;
}

bool arena_resize(struct arena *a, void *block, size_t old_size, size_t size)
{
    size_t offset = (size_t)((uint8_t *)block - a->base);
    size_t *list;
    size_t before, after;

    if (old_size <= SMALL_MAX || size <= SMALL_MAX || size > a->limit) {
        return false;
    }
    before = round_up(heap_of(a), old_size, &list);
    after = round_up(heap_of(a), size, &list);
    if (after < before) {
        add_hole(a, offset + after, before - after);
    } else if (after > before && (offset + before != heap_of(a)->top ||
                                  take_from_top(a, after - before) == 0)) {
        return false;
    }
    FORBID(block, after);
    ALLOW(block, size);
    return true;
}
