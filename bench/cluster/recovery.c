/* See recovery.h. */
#include "bench/cluster/recovery.h"

/* The position of the first request that ended at this time or later. */
static size_t position_of(const struct history *h, uint64_t ns)
{
    size_t low = 0, high = h->n_ops;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (history_at(h, middle)->end < ns) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

double recovery_rate(const struct history *h, uint64_t from, uint64_t to)
{
    double n = 0;
    for (size_t i = position_of(h, from), end = position_of(h, to); i < end;
         i++) {
        n += history_at(h, i)->outcome == OUTCOME_OK;
    }
    return to > from ? n * (double)NS_PER_S / (double)(to - from) : 0;
}

/* The moment sought is the one at which the most requests are missing. */
uint64_t recovery_ns(const struct history *h, double rate, uint64_t from,
                     uint64_t to)
{
    double per_ns = RECOVERY_SHARE * rate / (double)NS_PER_S;
    double n = 0, most_missing = 0;
    uint64_t back_ns = 0, whole_ns = to - from;
    uint64_t proof_ns = whole_ns / 4 < NS_PER_S ? whole_ns / 4 : NS_PER_S;

    if (rate <= 0 || to <= from) {
        return NEVER;
    }
    for (size_t i = position_of(h, from), end = position_of(h, to); i < end;
         i++) {
        const struct op *op = history_at(h, i);
        double missing = per_ns * (double)(op->end - from) - n;
        if (missing > most_missing) {
            most_missing = missing;
            back_ns = op->end - from;
        }
        n += op->outcome == OUTCOME_OK;
    }
    return per_ns * (double)whole_ns - n > most_missing ||
                   back_ns + proof_ns > whole_ns
               ? NEVER
               : back_ns;
}
