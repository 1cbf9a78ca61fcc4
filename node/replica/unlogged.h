/* Answers writes and scripts that have changed nothing, without an entry.
 *
 * Their trial gives a result: a proposal with a reply and no effects. It waits
 * here until the state that the request saw is confirmed, by an entry of the
 * same term or by a round of the read barrier. If an entry of a later term is
 * applied first, the result is dropped, and the service sends the request
 * again. README.md has the proof.
 *
 * Thread: the loop. */
#ifndef NODE_REPLICA_UNLOGGED_H
#define NODE_REPLICA_UNLOGGED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/list.h"

struct replica;

struct unlogged_queue {
    struct list results; /* in the order of their trials */
    size_t n;
};

struct unlogged {
    uint64_t term;                 /* of all results */
    struct unlogged_queue batched; /* of a batch with entries */
    struct unlogged_queue reads;   /* the others; they saw only applied ones */
    size_t n_asked;                /* the first reads: a round has begun */
    bool is_asking;                /* its callback has not come yet */
    uint64_t bytes;
};

/* As leader: add a result. The entry at this place of the batch that is
 * submitted next confirms it, counted from 1; 0: the batch has no entries.
 * Takes ownership of the block. Lack of memory is fatal. */
void unlogged_add(struct replica *r, void *block, uint32_t size, size_t place);
/* At the end of each loop iteration, after the entries: start a round. */
void unlogged_flush(struct replica *r);
/* This committed entry is about to be applied. */
void unlogged_applying(struct replica *r, uint64_t index, uint64_t term);
/* The read barrier must be closed. */
void unlogged_close(struct replica *r);

#endif
