/* Decides whether a small batch of writes or reads waits for more.
 *
 * A batch costs messages and syncs, whatever its size. Clients that were
 * answered together send their next requests one after the other. If the first
 * of them started a batch, the others would have to wait for its end. So a
 * batch waits until it has 3/4 of the requests that were outstanding lately.
 * PostgreSQL's commit_delay and commit_siblings serve the same purpose.
 *
 * A delay was of no use if, at its time limit, the batch has stopped growing or
 * has not half of that size. Such a delay adds to a debt that later batches
 * repay, and none waits while the debt is high (a leaky bucket). So about one
 * batch in BATCH_DELAY_PENALTY waits in vain, and a new load is served well
 * after at most that many.
 *
 * A zeroed struct is ready for use. Thread: the loop. */
#ifndef NODE_REPLICA_BATCH_DELAY_H
#define NODE_REPLICA_BATCH_DELAY_H

#include <stdbool.h>
#include <stdint.h>

#include "node/wire/io.h"

enum {
    BATCH_DELAY_MS = 1,       /* the limit; the timer may add 1 ms */
    BATCH_DELAY_SIBLINGS = 5, /* with fewer outstanding, none waits */
    BATCH_DELAY_FULL = 64,    /* requests of a batch that never waits */
    BATCH_DELAY_PENALTY = 128 /* batches */
};

struct batch_delay {
    uint64_t check_ms; /* when to update it again; 0: no batch waits */
    uint64_t n_batch;  /* at grown_us; 0: this batch has not waited */
    uint64_t since_us, grown_us;
    unsigned peak; /* of outstanding requests, in 256ths; decays */
    unsigned debt; /* in batches */
};

/* Call in each loop iteration while there is a batch, of n_batch > 0 requests.
 * n_outstanding adds those of earlier batches that are not complete. */
void batch_delay_update(struct batch_delay *d, const struct node_io *io,
                        uint64_t n_batch, uint64_t n_outstanding);
/* In its place, while the batch cannot start for another reason. */
void batch_delay_raise_peak(struct batch_delay *d, uint64_t n_outstanding);
bool batch_delay_waits(const struct batch_delay *d);
/* The batch has started, whether it should wait or not. */
void batch_delay_end(struct batch_delay *d);

#endif
