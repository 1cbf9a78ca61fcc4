/* Checks fetched deltas against the store, at the cost of their records.
 *
 * The state hash is a sum over the items. So the hash that the deltas would
 * give is that of the store, minus the items that they replace, plus their
 * records. The store does not change, and the older files are not read.
 *
 * Begin with zeroes. Call forecast_read in a pool thread and forecast_compare
 * on the loop, in turns, and forecast_close at the end. An error proves nothing
 * about the files: restore_check must then decide. */
#ifndef NODE_SNAPSHOTS_FORECAST_H
#define NODE_SNAPSHOTS_FORECAST_H

#include "node/store/forecast.h"
#include "snapshot/snapshot.h"

struct forecast {
    struct snapshot_merge *source;
    bool is_read; /* to the end of `source` */
    struct store_forecast sums;
    uint64_t index; /* of the store in `sums`; 0: before the first comparison */
    uint64_t record_bytes; /* about what they can add to the store */
    /* For each record of the last read: u8 map, u32 size, key. */
    uint8_t *keys;
    size_t size, capacity;
};

/* Read the next records of the files that `wanted` adds to `present`. Errors:
 * ERR_AGAIN it has another base, or adds nothing; those of snapshot_file_find
 * for the files that stay; those of snapshot_merge_next. */
int forecast_read(struct forecast *f, const char *dir,
                  const struct snapshot_manifest *present,
                  const struct snapshot_manifest *wanted);
/* Look up those records in the store, which has applied `index` and may be
 * NULL. Returns 1 if more must be read, and 0 if the deltas give the state that
 * `wanted` records. Errors: ERR_CORRUPT they do not; ERR_AGAIN there is no
 * store, it has changed since the last call, or the deltas are so large that
 * the older files may have to be loaded too; ERR_NOMEM. */
int forecast_compare(struct forecast *f, struct store *store, uint64_t index,
                     const struct snapshot_manifest *wanted);
void forecast_close(struct forecast *f);

#endif
