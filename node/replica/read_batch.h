/* Reads that share a round of the read barrier, and lists of such batches. Used
 * only by read_barrier.c. */
#ifndef NODE_REPLICA_READ_BATCH_H
#define NODE_REPLICA_READ_BATCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/replica/read_barrier.h"

struct read {
    read_barrier_cb cb;
    void *ctx;
};

/* A follower that waits for the index. */
struct asker {
    uint64_t peer;
    uint64_t id;
    bool settle;
};

struct read_batch {
    struct read_batch *next;
    uint64_t sequence;
    uint64_t started_ms, started_us;
    uint64_t index;
    uint64_t clock_ms;
    uint64_t term; /* when confirmed: of the leader that gave the index */
    bool settle;
    struct read *reads;
    size_t n_reads, n_reads_cap;
    /* At most one that settles and one that does not, of each node. */
    struct asker askers[2 * READ_BARRIER_VOTERS_MAX];
    unsigned n_askers;
};

struct read_list {
    struct read_batch *first, **last;
};

void read_list_init(struct read_list *l);
void read_list_append(struct read_list *l, struct read_batch *batch);
/* Remove the batch that *at points to, and return it. */
struct read_batch *read_list_remove(struct read_list *l,
                                    struct read_batch **at);

/* Allocates batches; keeps one, which saves an allocation for each round. */
struct read_batches {
    struct read_batch *spare;
    unsigned n_used;
};

/* NULL: no memory. */
struct read_batch *read_batch_get(struct read_batches *b);
void read_batch_put(struct read_batches *b, struct read_batch *batch);
void read_batch_free(struct read_batch *batch); /* NULL: nothing */

#endif
