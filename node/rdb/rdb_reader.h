/* Reads lengths and strings of the RDB format (rdb.h) from a file or from
 * memory. It needs only as much memory as the largest string that the caller
 * asks for.
 *
 * After a failure, every read returns zero or an empty string. So a caller
 * needs to check `status` only once after a group of fields, and in each loop.
 * Not thread-safe. */
#ifndef NODE_RDB_RDB_READER_H
#define NODE_RDB_RDB_READER_H

#include "node/rdb/rdb.h"

/* A reusable buffer for a decoded string. Its owner zeroes it before the first
 * use, and frees `data`. */
struct rdb_text {
    uint8_t *data;
    size_t capacity;
};

struct rdb_reader {
    /* Return the next n bytes of the input, which stay valid until the next
     * call, or NULL if fewer remain. */
    const uint8_t *(*take)(void *ctx, size_t n);
    /* Called before work that can be much larger than the input, such as
     * decompressing. The work takes about as long as copying n_bytes. Returning
     * false stops the reader. May be NULL. */
    bool (*may_work)(void *ctx, uint64_t n_bytes);
    void *ctx;
    /* 0, or the code of the first failure: ERR_CORRUPT, ERR_NOMEM, or
     * ERR_STOPPED if a callback has stopped the reader. */
    int status;
    const char *problem;
    /* Skipped records of Redis 8 that deduplicate XADD by producer. */
    uint64_t n_producers;
    /* In: accept the short trailer that some servers write after a listpack
     * item of 16,383 bytes. Without this, the items after it are misread. That
     * is the meaning of RESTORE in a log entry, which can never change. */
    bool reads_short_trailers;
    bool has_short_trailer; /* out */
};

/* Make a reader that takes its input from `from`, which must outlive it. */
struct rdb_reader rdb_reader_of(struct byte_reader *from);

/* Record a failure, unless one is already recorded. The text `problem` is not
 * copied. */
void rdb_reader_fail(struct rdb_reader *r, int status, const char *problem);
/* Ask the callback may_work to allow some work. Returns false if it refuses, or
 * if the reader has already failed. */
bool rdb_reader_work(struct rdb_reader *r, uint64_t n_bytes);

/* Return the next n bytes, which stay valid until the next call, or NULL after
 * a failure. */
const uint8_t *rdb_reader_take(struct rdb_reader *r, size_t n);
/* Read a little-endian integer of `size` bytes, at most 8. */
uint64_t rdb_reader_uint(struct rdb_reader *r, size_t size);
uint64_t rdb_reader_length(struct rdb_reader *r);
/* Read a string into `space`, and point *out to it. A string above size_max
 * bytes is skipped. Returns false, with *out empty, for a skipped string and
 * after a failure. */
bool rdb_reader_string(struct rdb_reader *r, uint64_t size_max,
                       struct rdb_text *space, struct bytes *out);

/* Skip the fields that `layout` describes, one character for each:
 *   s string   l length   m module value   4, 8, 6: 4, 8 or 16 bytes
 *   (...) a count, and then that many times the fields in the parentheses
 * For example, "s(sl)" skips a string and a counted list of pairs of a string
 * and a length. */
void rdb_reader_skip(struct rdb_reader *r, const char *layout);

#endif
