/*
 * Decides whether the event loop calls sched_yield before it sleeps.
 *
 * A node whose reads wait for other nodes is idle, so each further read wakes
 * it. If the node shares a processor with its clients or with those nodes, it
 * also interrupts them each time. After sched_yield, they finish their batch
 * first. If the node has a processor of its own, the call returns at once. The
 * loop does not yield for writes, which gain too little.
 *
 * If an unrelated program shares the processor, it takes a whole time slice at
 * each yield. So each long yield adds to a debt, and each arriving read lowers
 * the debt. While the debt is too high, the loop stops yielding for a second.
 *
 * A zeroed struct is ready for use. Thread: the loop.
 */
#ifndef NODE_DAEMON_YIELD_H
#define NODE_DAEMON_YIELD_H

#include <stdbool.h>
#include <stdint.h>

enum {
    YIELD_PENDING_MIN = 5,
    YIELD_LONG_US = 2000,
    /* A long yield adds this to the debt; each read subtracts 1. */
    YIELD_PENALTY = 300,
    YIELD_DEBT_MAX = 8 * YIELD_PENALTY,
    YIELD_PAUSE_US = 1000000
};

struct yield {
    /* The reads that the node had received at the last call of yield_is_due. */
    uint64_t n_reads;
    uint64_t debt; /* the cost of recent long yields, counted in reads */
    uint64_t resume_us;
};

/* Whether the loop should call sched_yield now. Call at the end of each loop
 * iteration. n_reads is the number of all reads received so far, and n_pending
 * the number of requests that have no reply yet. */
bool yield_is_due(struct yield *y, uint64_t now_us, uint64_t n_reads,
                  uint64_t n_pending);
/* Record that a call of sched_yield has lasted from begin_us to now_us. */
void yield_took(struct yield *y, uint64_t begin_us, uint64_t now_us);

#endif
