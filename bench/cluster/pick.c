/* See pick.h. */
#include "bench/cluster/pick.h"

#include <math.h>

static struct {
    uint64_t state;
    unsigned mix[OP_KINDS], mix_sum;
    uint32_t n_keys;
    double skew, zeta, eta; /* Zipf: see pick_key */
} pick;

/* xorshift64*, Vigna 2016. */
static uint32_t next_random(void)
{
    pick.state ^= pick.state >> 12;
    pick.state ^= pick.state << 25;
    pick.state ^= pick.state >> 27;
    return (uint32_t)((pick.state * UINT64_C(0x2545f4914f6cdd1d)) >> 32);
}

static uint32_t below(uint32_t n)
{
    return (uint32_t)(((uint64_t)next_random() * n) >> 32);
}

void pick_open(const struct load_options *options)
{
    pick.state = options->seed * 2 + 1;
    pick.n_keys = options->n_keys;
    pick.skew = options->skew;
    for (int i = 0; i < OP_KINDS; i++) {
        pick.mix[i] = options->mix[i];
        pick.mix_sum += options->mix[i];
    }
    for (uint32_t i = 1; i <= pick.n_keys && pick.skew > 0; i++) {
        pick.zeta += 1 / pow(i, pick.skew);
    }
    pick.eta = (1 - pow(2.0 / pick.n_keys, 1 - pick.skew)) /
               (1 - (1 + pow(0.5, pick.skew)) / pick.zeta);
}

enum op_kind pick_kind(void)
{
    uint32_t at = below(pick.mix_sum);
    int kind = 0;
    while (at >= pick.mix[kind]) {
        at -= pick.mix[kind++];
    }
    return (enum op_kind)kind;
}

/* Gray et al., "Quickly Generating Billion-Record Synthetic Databases", as in
 * YCSB. Key 0 is the most frequent one. */
uint32_t pick_key(void)
{
    double u, uz;
    if (pick.skew <= 0) {
        return below(pick.n_keys);
    }
    u = next_random() / 4294967296.0;
    uz = u * pick.zeta;
    if (uz < 1) {
        return 0;
    }
    if (uz < 1 + pow(0.5, pick.skew)) {
        return pick.n_keys > 1;
    }
    return (uint32_t)(pick.n_keys *
                      pow(pick.eta * u - pick.eta + 1, 1 / (1 - pick.skew)));
}

bool pick_counter(void)
{
    unsigned writes =
        pick.mix_sum - pick.mix[OP_GET] - pick.mix[OP_PUSH] - pick.mix[OP_POP];
    return writes > 0 && below(writes) < pick.mix[OP_INCR];
}

uint64_t pick_pause(uint64_t mean_ns)
{
    return mean_ns / 2 + mean_ns / 1024 * below(1024);
}

uint32_t pick_below(uint32_t n)
{
    return below(n);
}
