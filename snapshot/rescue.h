/* Reads the intact blocks of a damaged snapshot file. Blocks the caller. */
#ifndef SNAPSHOT_RESCUE_H
#define SNAPSHOT_RESCUE_H

#include "snapshot/snapshot.h"

/* record is borrowed; NULL: records may be missing at this place. A non-zero
 * return stops the rescue, and is returned. */
typedef int (*snapshot_rescue_cb)(void *ctx,
                                  const struct snapshot_record *record);

/* Pass the records of all intact blocks to cb, in the order of the file.
 * Errors: ERR_VERSION, ERR_NOMEM, and those of file_open; damage is none. */
int snapshot_rescue(const char *path, snapshot_rescue_cb cb, void *ctx);

#endif
