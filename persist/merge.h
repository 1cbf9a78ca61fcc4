/* Visits the merged records of a chain. */
#ifndef PERSIST_MERGE_H
#define PERSIST_MERGE_H

#include "util/err.h"
#include "snapshot/snapshot.h"

/* Visit the last state of each key in the files from index `first` on, if the
 * chain has any. Records are borrowed. A non-zero return of cb stops and is
 * returned. Errors: ERR_CORRUPT, ERR_IO, ERR_NOMEM. */
typedef int (*merge_cb)(void *ctx, const struct snapshot_record *record);
int merge_chain(const char *dir, const struct snapshot_manifest *chain,
                unsigned first, merge_cb cb, void *ctx, struct err_info *info);

#endif
