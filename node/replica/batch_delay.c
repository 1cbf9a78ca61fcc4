#include "node/replica/batch_delay.h"

enum {
    LIMIT_US = BATCH_DELAY_MS * 1000,
    PEAK_UNIT = 256,
    PEAK_MAX = BATCH_DELAY_FULL * PEAK_UNIT * 4 / 3 + 1,
    PEAK_DECAY = 32, /* each batch lowers the peak by this part */
    DEBT_MAX = 2 * BATCH_DELAY_PENALTY, /* with more, no batch waits */
    REWARD = 4 /* for a delay that has filled its batch */
};

void batch_delay_raise_peak(struct batch_delay *d, uint64_t n_outstanding)
{
    uint64_t peak = n_outstanding * PEAK_UNIT;
    if (peak > d->peak) {
        d->peak = peak < PEAK_MAX ? (unsigned)peak : PEAK_MAX;
    }
}

static void repay(struct batch_delay *d, unsigned n)
{
    d->debt -= n < d->debt ? n : d->debt;
}

void batch_delay_update(struct batch_delay *d, const struct node_io *io,
                        uint64_t n_batch, uint64_t n_outstanding)
{
    bool has_waited = batch_delay_waits(d);
    uint64_t n_wanted, now_us;

    batch_delay_raise_peak(d, n_outstanding);
    n_wanted = d->peak * 3 / 4 / PEAK_UNIT;
    d->check_ms = 0;
    if (d->debt > DEBT_MAX || n_batch >= n_wanted ||
        d->peak < BATCH_DELAY_SIBLINGS * PEAK_UNIT) {
        repay(d, has_waited ? REWARD : 0);
        return;
    }
    now_us = node_io_now_us(io);
    if (d->n_batch == 0) {
        d->since_us = now_us;
    }
    if (n_batch > d->n_batch) {
        d->n_batch = n_batch;
        d->grown_us = now_us;
    }
    if (now_us - d->since_us < LIMIT_US) {
        d->check_ms = io->now_ms(io->ctx) + 1;
    } else if (has_waited && (n_batch < n_wanted / 2 ||
                              now_us - d->grown_us >= LIMIT_US / 2)) {
        d->debt += BATCH_DELAY_PENALTY;
        d->peak = 0; /* the load may have changed */
        batch_delay_raise_peak(d, n_outstanding);
    }
}

bool batch_delay_waits(const struct batch_delay *d)
{
    return d->check_ms != 0;
}

void batch_delay_end(struct batch_delay *d)
{
    d->check_ms = 0;
    d->n_batch = 0;
    d->peak -= d->peak / PEAK_DECAY;
    repay(d, 1);
}
