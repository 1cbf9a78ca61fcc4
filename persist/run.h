/* A run: the last operation of each key in a range of the log, in memory. It is
 * sorted and written to a base or a delta.
 *
 * Calling sequence: run_init; run_add until it is full; run_write once;
 * run_close, also after an error. One thread. */
#ifndef PERSIST_RUN_H
#define PERSIST_RUN_H

#include <stdbool.h>
#include <stdint.h>

#include "persist/entry.h"
#include "snapshot/snapshot.h"

struct run {
    struct run_slot *slots; /* a hash table, at most half full */
    size_t n, n_slots;
    uint64_t seed;
    struct run_chunk *chunks; /* of keys and values, newest first */
    size_t bytes;             /* of memory in use */
    size_t kept_bytes;        /* the part of it that is not superseded */
    uint64_t added_bytes;     /* the same if no operation were superseded */
};

/* A seed that others cannot guess protects against keys that collide. */
void run_init(struct run *r, uint64_t seed);
void run_close(struct run *r);
/* Copy one operation into the run, in place of an earlier one of its key. A
 * no-op entry is ignored. Errors: ERR_NOMEM. */
int run_add(struct run *r, const struct entry *e);
/* Prefetch the place of a key that is about to be added. */
void run_announce(const struct run *r, struct bytes key);
/* Return the maximum size of this run's file. */
uint64_t run_file_bytes_max(const struct run *r);
/* Sort the run and pass its records to `add`, whose non-zero return stops and
 * is returned. A base gets no tombstones. */
typedef int (*run_add_cb)(void *ctx, const struct snapshot_record *record);
int run_write(struct run *r, bool is_base, run_add_cb add, void *ctx);

#endif
