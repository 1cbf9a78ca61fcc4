/* Decides whether the loop offers its processor before it sleeps.
 *
 * A node whose reads wait for other nodes is idle, so each further read
 * wakes it. If it shares a processor with its clients or those nodes, it also
 * interrupts them each time. After sched_yield they finish their batch first.
 * With a processor of its own, the call returns at once. Writes gain too
 * little from it.
 *
 * An unrelated program takes a whole time slice. So a long yield adds to a debt
 * that arriving reads repay, and a high debt suspends the yields.
 *
 * A zeroed struct is ready for use. Thread: the loop. */
#ifndef NODE_DAEMON_YIELD_H
#define NODE_DAEMON_YIELD_H

#include <stdbool.h>
#include <stdint.h>

enum {
    YIELD_PENDING_MIN = 5,
    YIELD_LONG_US = 2000,
    YIELD_PENALTY = 300, /* reads that repay a long yield */
    YIELD_DEBT_MAX = 8 * YIELD_PENALTY,
    YIELD_PAUSE_US = 1000000
};

struct yield {
    uint64_t n_reads; /* at the last call */
    uint64_t debt;    /* in reads */
    uint64_t resume_us;
};

/* Call at the end of each loop iteration. n_reads counts all that have
 * arrived; n_pending requests have no reply yet. */
bool yield_is_due(struct yield *y, uint64_t now_us, uint64_t n_reads,
                  uint64_t n_pending);
/* A yield has lasted from begin_us to now_us. */
void yield_took(struct yield *y, uint64_t begin_us, uint64_t now_us);

#endif
