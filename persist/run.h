/* A sorted run: the operations of a range of the log, in memory. The last one
 * of each key is written to a base or a delta.
 *
 * Calling sequence: run_init; run_add until it is full; run_write; run_clear
 * before the next range. One thread. */
#ifndef PERSIST_RUN_H
#define PERSIST_RUN_H

#include <stdbool.h>
#include <stdint.h>

#include "persist/entry.h"
#include "snapshot/snapshot.h"

struct run_item;
struct run_chunk;

struct run {
    struct run_item *items;
    size_t n, capacity;
    struct run_chunk *chunks; /* of keys and values, newest first */
    size_t bytes;             /* of memory in use */
    size_t dropped_bytes;     /* the part of it that run_reduce has dropped */
};

void run_init(struct run *r);
void run_close(struct run *r);
void run_clear(struct run *r);
/* Copy one operation into the run; a no-op entry is ignored. Of the operations
 * of a key, that with the highest `order` counts. Errors: ERR_NOMEM. */
int run_add(struct run *r, uint64_t order, const struct entry *e);
/* Sort the run and drop superseded operations. Their memory stays in use. */
void run_reduce(struct run *r);
/* Return the maximum size of this run's file. */
uint64_t run_file_bytes_max(const struct run *r);
/* Sort the run and pass its records to `add`, whose non-zero return stops and
 * is returned. A base gets no tombstones. */
typedef int (*run_add_cb)(void *ctx, const struct snapshot_record *record);
int run_write(struct run *r, bool is_base, run_add_cb add, void *ctx);

#endif
