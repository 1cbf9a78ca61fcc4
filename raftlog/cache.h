/* The newest entries in memory: a ring with a contiguous range of indexes.
 *
 * It contains all entries that are not written, from which frames are built;
 * others may be evicted from the front. It holds a reference to the block of
 * each entry. */
#ifndef RAFTLOG_CACHE_H
#define RAFTLOG_CACHE_H

#include <stddef.h>
#include <stdint.h>

#include "raftlog/raftlog.h"

struct cache {
    struct raftlog_entry *ring;
    size_t capacity; /* zero or a power of two */
    size_t head;
    size_t n;
    uint64_t first; /* index of the entry at head */
    uint64_t bytes; /* payload and ring slots */
};

void cache_init(struct cache *c, uint64_t first);
void cache_close(struct cache *c);
/* Reserve space for n more entries. Errors: ERR_NOMEM. */
int cache_reserve(struct cache *c, size_t n);
/* Add the entry at first + n, for which space was reserved. */
void cache_push(struct cache *c, const struct raftlog_entry *entry);
/* Borrowed; NULL: not in the cache. */
const struct raftlog_entry *cache_get(const struct cache *c, uint64_t index);
/* Delete the entries from `from` on. */
void cache_truncate(struct cache *c, uint64_t from);
/* Delete all entries; the next push is at `first`. */
void cache_clear(struct cache *c, uint64_t first);
/* Evict the oldest entries, none after `through`, until at most bytes_max are
 * held. */
void cache_evict(struct cache *c, uint64_t bytes_max, uint64_t through);

#endif
