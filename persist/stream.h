/* A snapshot file as a stdio stream. The data is stored in numbered records of
 * 64 KiB, so memory holds one of them and each has a checksum. */
#ifndef PERSIST_STREAM_H
#define PERSIST_STREAM_H

#include <stdio.h>

#include "persist/stream_patches.h"
#include "util/err.h"
#include "snapshot/snapshot.h"

/* A stream has a reader, or a writer with its patches, which get the changes of
 * pieces that the writer already has. All are borrowed until stream_finish. */
struct stream_ends {
    struct snapshot_reader *reader;
    struct snapshot_writer *writer;
    struct stream_patches *patches;
    struct stream *stream;
    FILE *file;
};

/* Set `stream` and `file`. Errors: ERR_NOMEM. */
int stream_open(struct stream_ends *e, struct err_info *info);
/* Copy all pieces from the reader to the writer, with their patches. Errors:
 * those of the three. */
int stream_copy(struct snapshot_reader *reader,
                const struct stream_patches *patches,
                struct snapshot_writer *writer, struct err_info *info);
/* Flush and close the file, and free the stream. Returns the first error of the
 * writer or reader, ERR_STOPPED if another operation on the file failed, or 0.
 */
int stream_finish(struct stream *s, FILE *file, struct err_info *info);

#endif
