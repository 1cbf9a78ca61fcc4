/* Distinguishes a lost MANIFEST of the program's snapshot from "no snapshot
 * yet".
 *
 * A crash during the first snapshot also leaves files without a manifest. So
 * the empty file incoming/first exists from before those files get their names
 * until the manifest is written. Without it, the manifest is lost. The files
 * then stay until a new base moves them to the folder `damaged`.
 *
 * Errors: those of util/file.h. */
#ifndef PERSIST_STREAM_MANIFEST_H
#define PERSIST_STREAM_MANIFEST_H

#include "snapshot/snapshot.h"

/* The cluster id in all files with streams. The final NUL is not stored. */
#define STREAM_CLUSTER_ID "concordkv-stream"

/* For a directory without a manifest. Errors: ERR_CORRUPT it is lost. */
int stream_manifest_check_missing(const char *dir, struct err_info *info);
/* As snapshot_manifest_read, with that check. Needs no lock. */
int stream_manifest_read(const char *dir, struct snapshot_manifest *out,
                         struct err_info *info);

/* The caller of these functions holds the lock of the directory.
 *
 * Call before the first chain is adopted; `none` is the chain without files. */
int stream_manifest_begin(const char *dir, const struct snapshot_manifest *none,
                          struct err_info *info);
/* Call when the manifest is durable. */
void stream_manifest_end(const char *dir);

#endif
