/* A chunk is an aligned mapping of CHUNK_BYTES, divided into slabs. A slab has
 * objects of one size, or is free for any size. The first slab of a chunk
 * begins with the struct chunk, so the address of an object leads to its slab.
 *
 * If the address space is limited, a chunk has only one slab and comes from
 * malloc. jemalloc never unmaps memory, so it could leave no addresses for a
 * mapping; and it can reuse the addresses of each slab that becomes free.
 *
 * No system call is made, and no new page touched, while the mutex is held. */
#include "util/slab.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "util/list.h"
#include "util/memory.h"

enum {
    CHUNK_BYTES = MEMORY_LARGE_BYTES,
    CHUNK_SLABS = 32, /* one slab for each bit of the masks in struct chunk */
    SLAB_BYTES = CHUNK_BYTES / CHUNK_SLABS,
    CHUNK_HEAD_BYTES = 2048,
    /* The size of a chunk that comes from malloc. It is below SLAB_BYTES,
     * because jemalloc adds a page to each: with the full size, only every
     * second aligned address could be used. */
    SINGLE_BYTES = SLAB_BYTES / 8 * 7,
    SINGLE_HEAD_BYTES = 128,
    TRIM_SLABS_MIN = CHUNK_SLABS,
    /* From this many bytes on, one large page is cheaper than the page faults
     * of small pages. */
    LARGE_PAGE_WORTH_BYTES = 4 * SLAB_BYTES,
    /* Up to this size, objects are rounded up to SLAB_STEP. A larger object is
     * rounded up to the largest size of which as many fit in a slab. */
    STEPPED_MAX = 1024,
    STEPPED_SIZES = STEPPED_MAX / SLAB_STEP,
    N_SIZES = STEPPED_SIZES + SLAB_BYTES / STEPPED_MAX
};

struct slab {
    /* In its pool's list with_space, unless the slab is full or free. */
    struct list_link link;
    /* A list of freed objects; each begins with a pointer to the next. */
    void *freed;
    char *fresh; /* the first object that was never allocated */
    uint32_t size, n_objects, n_objects_max;
};

/* The header of a chunk. `free` and `unused` are masks with a bit for each
 * slab. */
struct chunk {
    struct list_link free_link; /* in heap.with_free while `free` is not 0 */
    /* In heap.with_unused while `unused` is not 0. */
    struct list_link unused_link;
    uint32_t free;
    /* The free slabs that were used before, and whose memory is not returned to
     * the system yet. */
    uint32_t unused;
    /* True for the first chunk, and after a part of a chunk was returned to the
     * system. */
    bool has_small_pages;
    struct slab slabs[CHUNK_SLABS];
};

/* The slabs of one size. */
struct pool {
    /* Slabs that are not full; the first of them gets the next object. */
    struct list with_space;
    uint64_t gap_bytes; /* the free space in these slabs */
};

static bool is_enabled, uses_malloc;
/* Selects the offset within its chunk from an address. */
static uintptr_t chunk_mask;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct {
    struct pool pools[N_SIZES];
    struct list with_free, with_unused; /* lists of chunks */
    uint64_t n_chunks, n_unused, object_bytes, n_moved;
    /* The bytes that slab_expect has announced, and that have no slab yet. */
    uint64_t expected_bytes;
    bool is_trim_planned;
} heap;

/* Slabs are used only if a slab consists of whole pages. Otherwise returning
 * the pages of one slab to the system would also return a part of its
 * neighbor. */
void slab_enable(void)
{
    struct rlimit space;

    assert(sizeof(struct chunk) <= CHUNK_HEAD_BYTES);
    assert(offsetof(struct chunk, slabs[1]) <= SINGLE_HEAD_BYTES);
    assert(heap.n_chunks == 0);
    is_enabled = SLAB_BYTES % sysconf(_SC_PAGESIZE) == 0;
    uses_malloc =
        getrlimit(RLIMIT_AS, &space) != 0 || space.rlim_cur != RLIM_INFINITY;
    chunk_mask = (uses_malloc ? SLAB_BYTES : CHUNK_BYTES) - 1;
}

static size_t round_to_step(size_t size)
{
    return (size + SLAB_STEP - 1) / SLAB_STEP * SLAB_STEP;
}

size_t slab_space(size_t size)
{
    size = round_to_step(size);
    return size <= STEPPED_MAX || size > SLAB_OBJECT_MAX
               ? size
               : SLAB_BYTES / (SLAB_BYTES / size) / SLAB_STEP * SLAB_STEP;
}

static struct pool *pool_of(size_t size)
{
    return &heap.pools[size <= STEPPED_MAX
                           ? (size - 1) / SLAB_STEP
                           : STEPPED_SIZES + SLAB_BYTES / round_to_step(size)];
}

static struct chunk *chunk_of(void *address)
{
    return (void *)((char *)address - ((uintptr_t)address & chunk_mask));
}

static struct slab *slab_of(void *object)
{
    return &chunk_of(object)
                ->slabs[((uintptr_t)object & chunk_mask) / SLAB_BYTES];
}

static void keep_listed(struct list *list, struct list_link *link,
                        uint32_t before, uint32_t after)
{
    if (before == 0 && after != 0) {
        list_prepend(list, link);
    } else if (before != 0 && after == 0) {
        list_remove(list, link);
    }
}

/* Set the masks of a chunk, and update the lists and counts that depend on
 * them. No other function changes the masks. */
static void chunk_set(struct chunk *c, uint32_t free, uint32_t unused)
{
    keep_listed(&heap.with_free, &c->free_link, c->free, free);
    keep_listed(&heap.with_unused, &c->unused_link, c->unused, unused);
    heap.n_unused += (unsigned)__builtin_popcount(unused);
    heap.n_unused -= (unsigned)__builtin_popcount(c->unused);
    c->free = free;
    c->unused = unused;
}

static unsigned slab_bytes(void)
{
    return uses_malloc ? SINGLE_BYTES : SLAB_BYTES;
}

/* The mask with all slabs of a chunk. */
static uint32_t all_slabs(void)
{
    return uses_malloc ? 1 : UINT32_MAX;
}

/* Allocate a chunk; NULL if there is no memory. The first chunk gets small
 * pages, so that a small store does not occupy a whole large page. */
static struct chunk *chunk_new(bool is_first)
{
    void *c = NULL;

    if (!uses_malloc) {
        c = memory_map_aligned(CHUNK_BYTES);
        memory_prefer_large_pages(is_first ? NULL : c, CHUNK_BYTES);
    } else if (posix_memalign(&c, SLAB_BYTES, SINGLE_BYTES) != 0) {
        return NULL;
    }
    /* The memset also causes the first page fault here, while the mutex is not
     * held. */
    return c != NULL ? memset(c, 0, sizeof(struct chunk)) : NULL;
}

static void chunk_free(struct chunk *c)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE);

    if (uses_malloc) {
        memory_return(c, SINGLE_BYTES / page * page);
        free(c);
    } else {
        memory_unmap(c, CHUNK_BYTES);
    }
}

/* Add a new chunk to the heap. Releases the mutex during the allocation.
 * Returns false if there is no memory. */
static bool add_chunk(void)
{
    bool is_first = heap.n_chunks == 0;
    struct chunk *c;

    pthread_mutex_unlock(&mutex);
    c = chunk_new(is_first);
    pthread_mutex_lock(&mutex);
    if (c != NULL) {
        heap.n_chunks++;
        c->has_small_pages = is_first;
        chunk_set(c, all_slabs(), 0);
    }
    return c != NULL;
}

/* Whether to take the next slab from a new chunk. */
static bool needs_chunk(void)
{
    return list_is_empty(&heap.with_free) ||
           (heap.expected_bytes >= LARGE_PAGE_WORTH_BYTES &&
            heap.n_unused == 0 && !uses_malloc &&
            chunk_of(heap.with_free.first)->has_small_pages);
}

/* Give the pool of this size a free slab, preferably one whose memory was not
 * returned to the system. Returns false if there is no memory. */
static bool add_slab(size_t size)
{
    struct chunk *c;
    struct slab *slab;
    unsigned i, head_bytes;

    if (needs_chunk() && !add_chunk() && list_is_empty(&heap.with_free)) {
        return false;
    }
    heap.expected_bytes -=
        heap.expected_bytes < SLAB_BYTES ? heap.expected_bytes : SLAB_BYTES;
    c = chunk_of(heap.n_unused > 0 ? heap.with_unused.first
                                   : heap.with_free.first);
    i = (unsigned)__builtin_ctz(c->unused != 0 ? c->unused : c->free);
    chunk_set(c, c->free & ~(1U << i), c->unused & ~(1U << i));
    head_bytes = uses_malloc ? SINGLE_HEAD_BYTES
                 : i == 0    ? CHUNK_HEAD_BYTES
                             : 0;
    slab = &c->slabs[i];
    slab->freed = NULL;
    slab->fresh = (char *)c + (size_t)i * SLAB_BYTES + head_bytes;
    slab->size = (uint32_t)slab_space(size);
    slab->n_objects_max = (slab_bytes() - head_bytes) / slab->size;
    list_prepend(&pool_of(size)->with_space, &slab->link);
    pool_of(size)->gap_bytes += (uint64_t)slab->n_objects_max * slab->size;
    return true;
}

static void *take_object(struct pool *pool)
{
    struct slab *slab = LIST_ITEM(pool->with_space.first, struct slab, link);
    void *object = slab->freed;

    if (object != NULL) {
        slab->freed = *(void **)object;
        __builtin_prefetch(slab->freed);
    } else {
        object = slab->fresh;
        slab->fresh += slab->size;
    }
    if (++slab->n_objects == slab->n_objects_max) {
        list_remove(&pool->with_space, &slab->link);
    }
    pool->gap_bytes -= slab->size;
    heap.object_bytes += slab->size;
    return object;
}

void slab_expect(uint64_t n_bytes)
{
    pthread_mutex_lock(&mutex);
    heap.expected_bytes = n_bytes;
    pthread_mutex_unlock(&mutex);
}

void *slab_alloc(size_t size)
{
    void *object = NULL;

    if (!is_enabled || size > SLAB_OBJECT_MAX) {
        return malloc(size);
    }
    pthread_mutex_lock(&mutex);
    if (!list_is_empty(&pool_of(size)->with_space) || add_slab(size)) {
        object = take_object(pool_of(size));
    }
    pthread_mutex_unlock(&mutex);
    return object;
}

/* Return an object to its slab. A slab that was full goes to the front of the
 * list and gets the next objects, so that emptier slabs can become free. */
static void put_object(struct pool *pool, void *object)
{
    struct chunk *c = chunk_of(object);
    struct slab *slab = slab_of(object);

    assert(slab->n_objects > 0 && pool == pool_of(slab->size));
    *(void **)object = slab->freed;
    slab->freed = object;
    heap.object_bytes -= slab->size;
    pool->gap_bytes += slab->size;
    if (slab->n_objects-- == slab->n_objects_max) {
        list_prepend(&pool->with_space, &slab->link);
    } else if (slab->n_objects == 0) {
        uint32_t bit = 1U << (slab - c->slabs);
        list_remove(&pool->with_space, &slab->link);
        pool->gap_bytes -= (uint64_t)slab->n_objects_max * slab->size;
        chunk_set(c, c->free | bit, c->unused | bit);
    }
}

void slab_free(void *object, size_t size)
{
    if (!is_enabled || size > SLAB_OBJECT_MAX) {
        free(object);
        return;
    }
    pthread_mutex_lock(&mutex);
    put_object(pool_of(size), object);
    pthread_mutex_unlock(&mutex);
}

/* Whether slab_move moves objects out of this slab. It moves them from every
 * slab that has gaps into the first slab with space. So after its call, an
 * object is in a full slab or in the slab that is being filled. */
static bool is_emptied(const struct pool *pool, const struct slab *slab)
{
    return slab->n_objects < slab->n_objects_max &&
           &slab->link != pool->with_space.first;
}

bool slab_would_move(void *object, size_t size)
{
    bool would_move;

    if (!is_enabled || size > SLAB_OBJECT_MAX) {
        return false;
    }
    pthread_mutex_lock(&mutex);
    would_move = is_emptied(pool_of(size), slab_of(object));
    pthread_mutex_unlock(&mutex);
    return would_move;
}

void *slab_move(void *object, size_t size)
{
    struct pool *pool;
    struct slab *slab;
    void *moved = NULL;

    if (!is_enabled || size > SLAB_OBJECT_MAX) {
        return NULL;
    }
    pool = pool_of(size);
    slab = slab_of(object);
    pthread_mutex_lock(&mutex);
    if (is_emptied(pool, slab)) {
        moved = take_object(pool);
        heap.n_moved++;
    }
    pthread_mutex_unlock(&mutex);
    if (moved != NULL) {
        memcpy(moved, object, size);
        slab_free(object, size);
    }
    return moved;
}

struct slab_stats slab_get_stats(void)
{
    struct slab_stats stats;

    pthread_mutex_lock(&mutex);
    stats = (struct slab_stats){.object_bytes = heap.object_bytes,
                                .unused_bytes = heap.n_unused * slab_bytes(),
                                .n_moved = heap.n_moved,
                                .uses_malloc = uses_malloc};
    for (unsigned i = 0; i < N_SIZES; i++) {
        stats.sparse_bytes +=
            heap.pools[i].gap_bytes / slab_bytes() * slab_bytes();
    }
    pthread_mutex_unlock(&mutex);
    return stats;
}

bool slab_plan_trim(void)
{
    bool is_due;

    pthread_mutex_lock(&mutex);
    is_due = !heap.is_trim_planned && heap.n_unused >= TRIM_SLABS_MIN;
    heap.is_trim_planned |= is_due;
    pthread_mutex_unlock(&mutex);
    return is_due;
}

/* Return the unused slabs of a chunk to the system. The mutex is released
 * during the system calls, and the slabs are marked as taken for that time. The
 * page with the struct chunk is returned only when the whole chunk is free. */
static void trim_chunk(struct chunk *c)
{
    uint32_t taken = c->free == all_slabs() ? c->free : c->unused;
    size_t page = (size_t)sysconf(_SC_PAGESIZE);

    chunk_set(c, c->free & ~taken, 0);
    pthread_mutex_unlock(&mutex);
    if (taken == all_slabs()) {
        chunk_free(c);
        pthread_mutex_lock(&mutex);
        heap.n_chunks--;
        return;
    }
    memory_prefer_small_pages(c, CHUNK_BYTES);
    for (size_t i = 0; i < CHUNK_SLABS; i++) {
        size_t kept = i == 0 ? page : 0;
        if ((taken >> i & 1) != 0) {
            memory_return((char *)c + i * SLAB_BYTES + kept, SLAB_BYTES - kept);
        }
    }
    pthread_mutex_lock(&mutex);
    chunk_set(c, c->free | taken, c->unused);
    /* Move the chunk to the end of the list, so that free slabs in large pages,
     * which are still resident, are used first. */
    c->has_small_pages = true;
    list_remove(&heap.with_free, &c->free_link);
    list_append(&heap.with_free, &c->free_link);
}

void slab_trim(void)
{
    pthread_mutex_lock(&mutex);
    for (uint64_t n = heap.n_chunks; n > 0 && heap.n_unused > 0; n--) {
        trim_chunk(chunk_of(heap.with_unused.last));
    }
    heap.is_trim_planned = false;
    pthread_mutex_unlock(&mutex);
}
