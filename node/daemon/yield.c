/* Decides whether the event loop calls sched_yield. `debt` is the cost of
 * recent yields that took long, counted in reads; see yield.h. */
#include "node/daemon/yield.h"

bool yield_is_due(struct yield *y, uint64_t now_us, uint64_t n_reads,
                  uint64_t n_pending)
{
    /* n_reads can be lower than at the last call, after CONFIG RESETSTAT. */
    uint64_t n = n_reads > y->n_reads ? n_reads - y->n_reads : 0;

    y->n_reads = n_reads;
    y->debt -= n < y->debt ? n : y->debt;
    return n > 0 && n_pending >= YIELD_PENDING_MIN && now_us >= y->resume_us;
}

void yield_took(struct yield *y, uint64_t begin_us, uint64_t now_us)
{
    y->debt += now_us - begin_us >= YIELD_LONG_US ? YIELD_PENALTY : 0;
    if (y->debt > YIELD_DEBT_MAX) {
        y->debt = 0;
        y->resume_us = now_us + YIELD_PAUSE_US;
    }
}
