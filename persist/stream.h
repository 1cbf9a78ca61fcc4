/* A snapshot file as a stdio stream. The data is stored in numbered records of
 * 64 KiB, so memory holds one of them and each has a checksum. */
#ifndef PERSIST_STREAM_H
#define PERSIST_STREAM_H

#include <stdio.h>

#include "util/err.h"
#include "snapshot/snapshot.h"

struct stream;

/* Open a stream that writes to the writer, which is borrowed until
 * stream_finish. Errors: ERR_NOMEM. */
int stream_to(struct snapshot_writer *writer, struct stream **out, FILE **file);
/* Open a stream that reads from the reader of the file at path; both are
 * borrowed until stream_finish. A seek backward reads the file again. Errors:
 * ERR_NOMEM. */
int stream_from(struct snapshot_reader *reader, const char *path,
                struct stream **out, FILE **file);
/* Flush and close the file, and free the stream. Returns the first error of the
 * writer or reader, ERR_STOPPED if another operation on the file failed, or 0.
 */
int stream_finish(struct stream *s, FILE *file, struct err_info *info);

#endif
