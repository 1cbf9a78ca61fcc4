/* Estimates the size of the keys and values that exist, from a sample.
 *
 * The hash of a key decides whether the key is in the sample, with the
 * probability size / unit. So a deletion finds its key there without knowing
 * the former value. The unit doubles when the sample is full. The standard
 * error is at most 9% of the largest size so far.
 *
 * Layout, in the configuration bytes of snapshots/MANIFEST:
 *
 *     8   magic "CKVLIVE1", whose last character is the version
 *     16  content id of the chain's last file
 *     8   unit
 *     ..  for each key: hash 8, size 4 */
#ifndef PERSIST_LIVE_H
#define PERSIST_LIVE_H

#include "snapshot/snapshot.h"

enum {
    LIVE_KEYS_MAX = 256,
    LIVE_BUCKETS = 8192,
    LIVE_SPARE_UNITS = 4, /* live_bytes adds them */
    LIVE_ENCODED_MAX = 8 + SNAPSHOT_ID_SIZE + 8 + 12 * LIVE_KEYS_MAX
};

struct live {
    uint64_t unit; /* a power of two; 0: the size is unknown */
    unsigned n_keys;
    uint32_t size_max; /* of all keys that were in the sample */
    /* Deleted or replaced since live_clear or live_decode. */
    uint64_t dropped_bytes;
    uint64_t hashes[LIVE_KEYS_MAX];
    uint32_t sizes[LIVE_KEYS_MAX];
    uint8_t n_in_bucket[LIVE_BUCKETS]; /* spares most keys the search */
};

/* Begin with no keys. */
void live_clear(struct live *l);
/* Set or delete a key; bytes is the size of key and value. */
void live_update(struct live *l, uint64_t hash, bool exists, size_t bytes);
/* Return the size as uncompressed records; it errs on the large side. */
uint64_t live_bytes(const struct live *l);
/* Whether the sample has a key. *bytes_max is then its size; otherwise the key
 * is missing, or has at most that size. The unit must be known. */
bool live_find(const struct live *l, uint64_t hash, uint64_t *bytes_max);
/* Return the size of the data if each key above `cap` bytes had only that size.
 * The other keys count only with `with_small`. */
uint64_t live_capped_bytes(const struct live *l, uint64_t cap, bool with_small);

/* Encode the sample for a chain that ends with `last`. Returns the size. */
size_t live_encode(const struct live *l, const struct snapshot_file *last,
                   uint8_t out[LIVE_ENCODED_MAX]);
/* The size is unknown if the manifest has no sample for this chain. */
void live_decode(const struct snapshot_manifest *chain, struct live *out);

#endif
