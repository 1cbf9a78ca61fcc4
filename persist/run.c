/* A hash table drops superseded operations as they arrive, so only different
 * keys are sorted. The sort reuses the table: one half holds the keys, and the
 * other is its scratch space. */
#include "persist/run.h"

#include <stdlib.h>
#include <string.h>

#include "util/file.h"

enum {
    CHUNK_SIZE = 1024 * 1024,
    RECORD_OVERHEAD = 80, /* in a file */
    ITEM_OVERHEAD = 64,   /* in memory: the item, and about three slots */
    SLOTS_MIN = 256,
    /* Fewer keys, or those with a longer common prefix, are left to qsort. */
    RADIX_KEYS_MIN = 32,
    RADIX_DEPTH_MAX = 128,
    PREFETCH_SLOTS = 8
};

struct run_item {
    uint32_t key_size, value_size, value_capacity;
    bool is_deleted;
    uint8_t data[]; /* the key, then the value */
};

struct run_slot {
    uint64_t word;         /* the hash; during the sort, 8 bytes of the key */
    struct run_item *item; /* NULL: the slot is free */
};

struct run_chunk {
    struct run_chunk *next;
    size_t used, size;
    uint8_t data[];
};

void run_init(struct run *r, uint64_t seed)
{
    *r = (struct run){.seed = seed};
}

void run_close(struct run *r)
{
    while (r->chunks != NULL) {
        struct run_chunk *chunk = r->chunks;
        r->chunks = chunk->next;
        free(chunk);
    }
    file_buffer_free(r->slots, r->n_slots * sizeof *r->slots);
}

static struct bytes key_of(const struct run_item *item)
{
    return (struct bytes){item->data, item->key_size};
}

static struct run_item *new_item(struct run *r, const struct entry *e)
{
    size_t size =
        (sizeof(struct run_item) + e->key.size + e->value.size + 3) / 4 * 4;
    size_t chunk_size = size > CHUNK_SIZE ? size : CHUNK_SIZE;
    struct run_chunk *chunk = r->chunks;
    struct run_item *item;

    if (chunk == NULL || chunk->size - chunk->used < size) {
        chunk = malloc(sizeof *chunk + chunk_size);
        if (chunk == NULL) {
            return NULL;
        }
        *chunk = (struct run_chunk){r->chunks, 0, chunk_size};
        r->chunks = chunk;
    }
    item = (void *)(chunk->data + chunk->used);
    chunk->used += size;
    item->key_size = (uint32_t)e->key.size;
    item->value_capacity = (uint32_t)e->value.size;
    if (e->key.size > 0) {
        memcpy(item->data, e->key.data, e->key.size);
    }
    r->bytes += ITEM_OVERHEAD + e->key.size + e->value.size;
    return item;
}

/* Return the slot of the key, or the free one for it. NULL is a new key. */
static struct run_slot *find(const struct run *r, uint64_t hash,
                             const struct bytes *key)
{
    for (size_t i = (size_t)hash;; i++) {
        struct run_slot *s = &r->slots[i & (r->n_slots - 1)];

        if (s->item == NULL || (s->word == hash && key != NULL &&
                                bytes_compare(key_of(s->item), *key) == 0)) {
            return s;
        }
    }
}

static int grow(struct run *r)
{
    struct run old = *r;

    r->n_slots = old.n_slots == 0 ? SLOTS_MIN : 2 * old.n_slots;
    /* Lookups are random, so they gain from the large pages of this buffer. */
    r->slots = file_buffer_new(r->n_slots * sizeof *r->slots);
    if (r->slots == NULL) {
        *r = old;
        return ERR_NOMEM;
    }
    memset(r->slots, 0, r->n_slots * sizeof *r->slots);
    for (size_t i = 0; i < old.n_slots; i++) {
        if (old.slots[i].item != NULL) {
            *find(r, old.slots[i].word, NULL) = old.slots[i];
        }
    }
    file_buffer_free(old.slots, old.n_slots * sizeof *old.slots);
    return 0;
}

void run_announce(const struct run *r, struct bytes key)
{
    if (r->n_slots > 0) {
        __builtin_prefetch(&r->slots[checksum(key.data, key.size, r->seed) &
                                     (r->n_slots - 1)]);
    }
}

int run_add(struct run *r, const struct entry *e)
{
    size_t bytes = ITEM_OVERHEAD + e->key.size + e->value.size;
    uint64_t hash = checksum(e->key.data, e->key.size, r->seed);
    struct run_item *old, *item;
    struct run_slot *slot;

    if (e->kind == ENTRY_NOOP) {
        return 0;
    }
    if (r->n == r->n_slots / 2 && grow(r) != 0) {
        return ERR_NOMEM;
    }
    slot = find(r, hash, &e->key);
    old = slot->item;
    item = old != NULL && old->value_capacity >= e->value.size ? old
                                                               : new_item(r, e);
    if (item == NULL) {
        return ERR_NOMEM;
    }
    r->n += old == NULL;
    r->added_bytes += bytes;
    r->kept_bytes += old == NULL ? bytes : e->value.size - old->value_size;
    *slot = (struct run_slot){hash, item};
    item->is_deleted = e->kind == ENTRY_DEL;
    item->value_size = (uint32_t)e->value.size;
    if (e->value.size > 0) {
        memcpy(item->data + e->key.size, e->value.data, e->value.size);
    }
    return 0;
}

uint64_t run_file_bytes_max(const struct run *r)
{
    uint64_t raw = r->kept_bytes + (uint64_t)RECORD_OVERHEAD * r->n;

    return raw + raw / 64 + 128 * 1024;
}

/* ---- the sort -------------------------------------------------------------*/

static int by_key(const void *a, const void *b)
{
    const struct run_slot *x = a, *y = b;

    return bytes_compare(key_of(x->item), key_of(y->item));
}

/* A stable counting sort by the byte of `word` that begins at bit `shift`. */
static void sort_by_byte(struct run_slot *slots, struct run_slot *scratch,
                         size_t n, unsigned shift)
{
    uint32_t next[256] = {0};

    for (size_t i = 0; i < n; i++) {
        next[slots[i].word >> shift & 255]++;
    }
    for (uint32_t i = 0, sum = 0; i < 256; i++) {
        sum += next[i];
        next[i] = sum - next[i];
    }
    for (size_t i = 0; i < n; i++) {
        scratch[next[slots[i].word >> shift & 255]++] = slots[i];
    }
    memcpy(slots, scratch, n * sizeof *slots);
}

/* Sort keys that agree in their first `depth` bytes, by 8 bytes at a time. A
 * short key counts as padded with zeroes; qsort decides the ties. */
static void sort(struct run_slot *slots, struct run_slot *scratch, size_t n,
                 size_t depth)
{
    uint64_t differing = 0;

    if (n < RADIX_KEYS_MIN || depth >= RADIX_DEPTH_MAX) {
        qsort(slots, n, sizeof *slots, by_key);
        return;
    }
    for (size_t i = 0; i < n; i++) {
        struct bytes key = key_of(slots[i].item);
        uint64_t word = 0;

        __builtin_prefetch(
            slots[i + PREFETCH_SLOTS < n ? i + PREFETCH_SLOTS : i].item);
        for (size_t at = depth; at < depth + 8; at++) {
            word = word << 8 | (at < key.size ? key.data[at] : 0);
        }
        slots[i].word = word;
        differing |= word ^ slots[0].word;
    }
    for (unsigned shift = 0; shift < 64; shift += 8) {
        if ((differing >> shift & 255) != 0) {
            sort_by_byte(slots, scratch, n, shift);
        }
    }
    for (size_t first = 0, end = 1; first < n; first = end++) {
        while (end < n && slots[end].word == slots[first].word) {
            end++;
        }
        if (end - first > 1) {
            sort(slots + first, scratch, end - first, depth + 8);
        }
    }
}

int run_write(struct run *r, bool is_base, run_add_cb add, void *ctx)
{
    size_t n = 0;
    int rv = 0;

    for (size_t i = 0; i < r->n_slots; i++) {
        r->slots[n] = r->slots[i];
        n += r->slots[n].item != NULL;
    }
    if (n > 1) {
        sort(r->slots, r->slots + n, n, 0);
    }
    for (size_t i = 0; rv == 0 && i < n; i++) {
        const struct run_item *item = r->slots[i].item;
        struct snapshot_record record = {
            .kind = item->is_deleted ? SNAPSHOT_TOMBSTONE : SNAPSHOT_KEY,
            .key = key_of(item),
            .value = {item->data + item->key_size, item->value_size}};

        __builtin_prefetch(
            r->slots[i + PREFETCH_SLOTS < n ? i + PREFETCH_SLOTS : i].item);
        if (!is_base || !item->is_deleted) {
            rv = add(ctx, &record);
        }
    }
    return rv;
}
