/* Loads a snapshot chain into a store, for a start, an installed snapshot and
 * the tools for backups. */
#ifndef NODE_SNAPSHOTS_RESTORE_H
#define NODE_SNAPSHOTS_RESTORE_H

#include "node/store/store.h"
#include "snapshot/snapshot.h"
#include "util/err.h"

/* All functions block: start-up or pool thread. Errors: those of
 * snapshot_reader_open; ERR_CORRUPT the state has another hash than the last
 * file records; ERR_NOMEM. */

/* Load a chain into a new store, which the caller frees. meta is of the last
 * file; its configuration is the chain's. */
int restore_chain(const char *dir, const struct snapshot_manifest *chain,
                  struct store **out, struct snapshot_meta *meta,
                  struct err_info *info);
struct restore_limits {
    bool is_canceled;    /* atomic; any thread may set it */
    uint64_t memory_max; /* of a store that gets only deltas */
};
/* How much deltas may add to a store, before it is loaded again instead. */
static inline uint64_t restore_growth_max(const struct store *store)
{
    return store_memory(store) / 8 + UINT64_C(4) * 1024 * 1024;
}
/* The same as restore_chain for the files first..end-1, into a store whose
 * state is in the range of the first, or empty if that is 0. After an error the
 * store can only be freed. limits may be NULL; they end the load with
 * ERR_STOPPED or ERR_TOOBIG.
 */
int restore_files(const char *dir, const struct snapshot_manifest *chain,
                  unsigned first, unsigned end, struct store *store,
                  const struct restore_limits *limits, struct err_info *info);
/* Read only the meta of a chain with at least one file. */
int restore_meta(const char *dir, const struct snapshot_manifest *chain,
                 struct snapshot_meta *meta, struct err_info *info);

/* Add the record that restores an item of a view. Errors: ERR_NOMEM, and those
 * of snapshot_writer_add. */
int restore_write_item(struct snapshot_writer *writer, unsigned db,
                       const struct store_item *item);

/* Find out whether a chain with at least one file can be loaded, in the memory
 * of one block of each. This checks every block and record, and also LZ4's
 * checksums, which the functions above skip. */
int restore_check(const char *dir, const struct snapshot_manifest *chain,
                  struct err_info *info);
/* The same in steps of a few MiB: returns 1 until it is complete. Begin with
 * zeroes, and close `source` at the end. */
struct restore_progress {
    struct snapshot_merge *source;
    struct store_digest digest;
};
int restore_check_step(struct restore_progress *p, const char *dir,
                       const struct snapshot_manifest *chain,
                       struct err_info *info);

#endif
