#include "persist/live.h"

#include <string.h>

#include "util/number.h"

enum { UNIT_MIN = 4096, RECORD_OVERHEAD = 16 };

static const char magic[] = "CKVLIVE1";

static size_t bucket(uint64_t hash)
{
    return (hash >> 48) % LIVE_BUCKETS;
}

static bool is_sampled(const struct live *l, uint64_t hash, uint32_t size)
{
    return (hash & (l->unit - 1)) < size;
}

/* Return the index of a key; n_keys if it is not in the sample. */
static unsigned find(const struct live *l, uint64_t hash)
{
    unsigned i = l->n_in_bucket[bucket(hash)] > 0 ? 0 : l->n_keys;

    while (i < l->n_keys && l->hashes[i] != hash) {
        i++;
    }
    return i;
}

static void drop(struct live *l, unsigned i)
{
    l->n_in_bucket[bucket(l->hashes[i])]--;
    l->n_keys--;
    l->hashes[i] = l->hashes[l->n_keys];
    l->sizes[i] = l->sizes[l->n_keys];
}

static void add(struct live *l, uint64_t hash, uint32_t size)
{
    l->n_in_bucket[bucket(hash)]++;
    l->hashes[l->n_keys] = hash;
    l->sizes[l->n_keys++] = size;
    l->size_max = size > l->size_max ? size : l->size_max;
    while (l->n_keys == LIVE_KEYS_MAX && l->unit > 0) {
        l->unit *= 2;
        for (unsigned i = l->n_keys; i-- > 0;) {
            if (!is_sampled(l, l->hashes[i], l->sizes[i])) {
                drop(l, i);
            }
        }
    }
}

void live_clear(struct live *l)
{
    memset(l, 0, sizeof *l);
    l->unit = UNIT_MIN;
}

void live_update(struct live *l, uint64_t hash, bool exists, size_t bytes)
{
    uint32_t size = (uint32_t)bytes + RECORD_OVERHEAD;

    if (!is_sampled(l, hash, size > l->size_max ? size : l->size_max)) {
        return;
    }
    unsigned i = find(l, hash);

    if (i < l->n_keys) {
        l->dropped_bytes += number_max(l->sizes[i], l->unit);
        drop(l, i);
    }
    if (exists && l->unit > 0 && is_sampled(l, hash, size)) {
        add(l, hash, size);
    }
}

uint64_t live_bytes(const struct live *l)
{
    uint64_t bytes = LIVE_SPARE_UNITS * l->unit;

    for (unsigned i = 0; i < l->n_keys; i++) {
        bytes += number_max(l->sizes[i], l->unit);
    }
    return bytes;
}

bool live_find(const struct live *l, uint64_t hash, uint64_t *bytes_max)
{
    unsigned i = find(l, hash);

    *bytes_max = i < l->n_keys ? l->sizes[i] : hash & (l->unit - 1);
    return i < l->n_keys;
}

/* A key that is smaller than the unit stands for several. */
uint64_t live_capped_bytes(const struct live *l, uint64_t cap, bool with_small)
{
    uint64_t bytes = 0;

    for (unsigned i = 0; i < l->n_keys; i++) {
        uint64_t weight = number_max(l->sizes[i], l->unit);

        bytes += l->sizes[i] > cap ? weight * cap / l->sizes[i]
                 : with_small      ? weight
                                   : 0;
    }
    return bytes;
}

size_t live_encode(const struct live *l, const struct snapshot_file *last,
                   uint8_t out[LIVE_ENCODED_MAX])
{
    struct byte_writer w = byte_writer(out, LIVE_ENCODED_MAX);

    byte_put(&w, magic, sizeof magic - 1);
    for (size_t i = 0; i < sizeof last->id; i++) {
        byte_put_u8(&w, last->id[i]);
    }
    byte_put_u64(&w, l->unit);
    for (unsigned i = 0; i < l->n_keys; i++) {
        byte_put_u64(&w, l->hashes[i]);
        byte_put_u32(&w, l->sizes[i]);
    }
    return (size_t)(w.at - out);
}

void live_decode(const struct snapshot_manifest *chain, struct live *out)
{
    struct bytes data = {chain->configuration, chain->configuration_size};
    struct byte_reader r;
    const uint8_t *id;

    live_clear(out);
    if (chain->n_files == 0) {
        return;
    }
    out->unit = 0;
    if (!bytes_starts(data, bytes_of(magic))) {
        return;
    }
    r = byte_reader(data.data, data.size);
    (void)byte_get(&r, sizeof magic - 1);
    id = byte_get(&r, SNAPSHOT_ID_SIZE);
    if (id == NULL || memcmp(id, chain->files[chain->n_files - 1].id,
                             SNAPSHOT_ID_SIZE) != 0) {
        return;
    }
    out->unit = byte_get_u64(&r);
    while (!r.failed && byte_left(&r) > 0 && out->unit > 0) {
        uint64_t hash = byte_get_u64(&r);

        add(out, hash, byte_get_u32(&r));
    }
}
