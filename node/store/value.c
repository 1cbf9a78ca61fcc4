/* Large values. */
#include "node/store/value.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/store/store.h"
#include "util/err.h"
#include "util/memory.h"
#include "util/number.h"

/* MEMORY USAGE reports the space, and old entries hash their replies. */
_Static_assert(sizeof(struct value) == 24,
               "the head of a value must keep its size");

size_t value_space(size_t size)
{
    size_t step = VALUE_CHUNK;

    while (step * 16 <= size) {
        step *= 2;
    }
    /* The head must not cost a step for the frequent powers of 2. */
    return step > VALUE_CHUNK
               ? sizeof(struct value) + (size + step - 1) / step * step
               : (sizeof(struct value) + size + step - 1) / step * step;
}

/* The sum over the chunks from..to, of which the last one may end early. */
static struct checksum128 hash_chunks(const uint8_t *data, size_t size,
                                      size_t from, size_t to)
{
    struct checksum128 sum = {0, 0};

    for (size_t i = from; i <= to && i * VALUE_CHUNK < size; i++) {
        size_t left = size - i * VALUE_CHUNK;
        hash_add(&sum, checksum128(data + i * VALUE_CHUNK,
                                   left < VALUE_CHUNK ? left : VALUE_CHUNK, i));
    }
    return sum;
}

/* The sum over the complete chunks of zeros before the chunk `end`. */
static struct checksum128 hash_zeros(size_t end)
{
    enum { GROUP = 64, N_GROUPS = STORE_VALUE_MAX / VALUE_CHUNK / GROUP + 1 };
    static const uint8_t zeros[VALUE_CHUNK];
    /* sums[i] is the result for i * GROUP, if i is at most n_known. */
    static __thread struct checksum128 sums[N_GROUPS];
    static __thread size_t n_known;
    size_t group = number_min(end / GROUP, n_known);
    struct checksum128 sum = sums[group];

    assert(end / GROUP < N_GROUPS);
    for (size_t i = group * GROUP; i < end; i++) {
        hash_add(&sum, checksum128(zeros, sizeof zeros, i));
        if ((i + 1) % GROUP == 0) {
            sums[++n_known] = sum;
        }
    }
    return sum;
}

struct checksum128 value_hash(struct bytes data)
{
    return hash_chunks(data.data, data.size, 0, SIZE_MAX);
}

/* Without the alignment, jemalloc begins at a random offset in a page, and the
 * value takes one page more than value_space. */
static struct value *value_alloc(size_t size)
{
    void *memory;
    struct value *v;

    if (size >= MEMORY_LARGE_BYTES) {
        memory = memory_alloc(value_space(size));
    } else if (posix_memalign(&memory, VALUE_CHUNK, value_space(size)) != 0) {
        return NULL;
    }
    v = memory;
    if (v != NULL) {
        v->refs = 1;
        v->kept = 0;
    }
    return v;
}

struct value *value_new(struct bytes data)
{
    struct value *v = value_alloc(data.size);

    if (v != NULL) {
        memcpy(v->data, data.data, data.size);
        v->hash = hash_chunks(v->data, data.size, 0, SIZE_MAX);
    }
    return v;
}

struct value *value_ref(struct value *v)
{
    uint32_t before = __atomic_fetch_add(&v->refs, 1, __ATOMIC_RELAXED);

    assert(before > 0 && before < UINT32_MAX);
    (void)before;
    return v;
}

void value_unref(struct value *v)
{
    uint32_t before = __atomic_fetch_sub(&v->refs, 1, __ATOMIC_ACQ_REL);

    assert(before > 0);
    if (before == 1) {
        memory_free(v);
    }
}

uint32_t value_refs(const struct value *v)
{
    /* Acquire: the accesses of another thread come before its release. */
    return __atomic_load_n(&v->refs, __ATOMIC_ACQUIRE);
}

bool value_overwrite(struct value *v, size_t size, struct bytes data)
{
    if (data.data == v->data && data.size == size) {
        return true;
    }
    if (value_refs(v) > 1 || value_space(size) != value_space(data.size)) {
        return false;
    }
    memmove(v->data, data.data, data.size);
    v->hash = hash_chunks(v->data, data.size, 0, SIZE_MAX);
    return true;
}

bool value_stays(const struct value *v, size_t size, size_t new_size,
                 uint32_t refs_max)
{
    return value_refs(v) <= refs_max &&
           value_space(size) == value_space(new_size);
}

/* Make *v writable, with new_size bytes. Zeros fill the gap between its old
 * size and `offset`. */
static int value_prepare(struct value **v, size_t size, size_t offset,
                         size_t new_size, uint32_t refs_max)
{
    size_t gap = number_excess(offset, size);
    struct value *old = *v;
    struct value *new;

    if (value_stays(old, size, new_size, refs_max)) {
        memset(old->data + size, 0, gap);
        return 0;
    }
    new = value_alloc(new_size);
    if (new == NULL) {
        return ERR_NOMEM;
    }
    new->hash = old->hash;
    memcpy(new->data, old->data, size);
    /* Even where the kernel supplies zeros, write them: the value must take its
     * pages now, as it does when it is loaded. */
    memset(new->data + size, 0, gap);
    value_unref(old);
    *v = new;
    return 0;
}

int value_write(struct value **v, size_t *size, size_t offset,
                struct bytes part, uint32_t refs_max)
{
    enum { ZERO_CHUNKS_MIN = 128 }; /* fewer are faster without hash_zeros */
    size_t end = offset + part.size;
    size_t new_size = end > *size ? end : *size;
    size_t first = (offset < *size ? offset : *size) / VALUE_CHUNK;
    size_t last = end / VALUE_CHUNK;
    struct checksum128 *hash;

    if (value_prepare(v, *size, offset, new_size, refs_max) != 0) {
        return ERR_NOMEM;
    }
    hash = &(*v)->hash;
    hash_subtract(hash, hash_chunks((*v)->data, *size, first, last));
    memcpy((*v)->data + offset, part.data, part.size);
    if (offset / VALUE_CHUNK > first + ZERO_CHUNKS_MIN) {
        hash_add(hash, hash_chunks((*v)->data, new_size, first, first));
        hash_subtract(hash, hash_zeros(first + 1));
        first = offset / VALUE_CHUNK;
        hash_add(hash, hash_zeros(first));
    }
    hash_add(hash, hash_chunks((*v)->data, new_size, first, last));
    *size = new_size;
    return 0;
}
