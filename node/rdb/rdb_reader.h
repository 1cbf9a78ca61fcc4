/* Reads lengths and strings of the RDB format (rdb.h) from a file or from
 * memory, in memory bounded by the largest string that is asked for.
 *
 * After a failure everything reads as zero or empty, so a caller checks
 * `status` once after a group of fields, and in each loop. One thread. */
#ifndef NODE_RDB_RDB_READER_H
#define NODE_RDB_RDB_READER_H

#include "node/rdb/rdb.h"

/* Memory for a decoded string, zeroed at first. The owner frees `data`. */
struct rdb_text {
    uint8_t *data;
    size_t capacity;
};

struct rdb_reader {
    /* The next n bytes, borrowed until the next call; NULL: there are fewer. */
    const uint8_t *(*take)(void *ctx, size_t n);
    /* Called before about as much work as copying n_bytes, which the size of
     * the input does not bound. False stops reading. May be NULL. */
    bool (*may_work)(void *ctx, uint64_t n_bytes);
    void *ctx;
    /* Of the first failure: ERR_CORRUPT, ERR_NOMEM, or ERR_STOPPED by a
     * callback. */
    int status;
    const char *problem;
};

/* A reader of the bytes of `from`, which is retained. */
struct rdb_reader rdb_reader_of(struct byte_reader *from);

/* problem is retained. No effect after a failure. */
void rdb_reader_fail(struct rdb_reader *r, int status, const char *problem);
/* False after a failure, also if the callback may_work refuses. */
bool rdb_reader_work(struct rdb_reader *r, uint64_t n_bytes);

/* Borrowed until the next call. NULL: failed. */
const uint8_t *rdb_reader_take(struct rdb_reader *r, size_t n);
/* Little-endian, of at most 8 bytes. */
uint64_t rdb_reader_uint(struct rdb_reader *r, size_t size);
uint64_t rdb_reader_length(struct rdb_reader *r);
/* Read a string into `space`; *out borrows from it. False after a failure, or
 * if it is longer than size_max, and was skipped; *out is empty then. */
bool rdb_reader_string(struct rdb_reader *r, uint64_t size_max,
                       struct rdb_text *space, struct bytes *out);

/* Skip fields, with one letter of the layout for each:
 *   s string   l length   4, 8, 6 that many bytes (6: 16)   m module value
 *   (...) a length, then the fields in parentheses as often */
void rdb_reader_skip(struct rdb_reader *r, const char *layout);

#endif
