/* Extrapolates the clock between its readings; see fine_clock.h. */
#include "node/net/fine_clock.h"

#include <stdbool.h>

#include <uv.h>

#include "node/net/run_clock.h"

#ifdef __x86_64__

enum {
    SPAN_NS = 1000 * 1000,
    SPAN_TICKS_MAX = 8 * SPAN_NS,
    /* A longer reading was interrupted, so its tick is unknown. */
    READING_TICKS_MAX = 1 << 16,
    FRACTION_BITS = 32
};

/* The last reading of the system's clock. */
static struct {
    uint64_t tick, run_us;
    /* Microseconds with FRACTION_BITS: after run_us, and for each tick. */
    uint64_t fraction, rate;
    uint64_t span_ticks; /* for which it is extrapolated */
} last;

/* Measure the rate of the counter, over at least SPAN_NS. */
static void calibrate(uint64_t tick, uint64_t ns)
{
    static uint64_t from_tick, from_ns;

    if (ns - from_ns < SPAN_NS) {
        return;
    }
    last.span_ticks = 0;
    if (from_ns != 0 && tick > from_tick) {
        double tick_ns = (double)(ns - from_ns) / (double)(tick - from_tick);
        double span = SPAN_NS / tick_ns;

        last.span_ticks =
            span < SPAN_TICKS_MAX ? (uint64_t)span : SPAN_TICKS_MAX;
        last.rate = span < 1
                        ? 0
                        : (uint64_t)(tick_ns / 1000 *
                                     (double)(UINT64_C(1) << FRACTION_BITS));
    }
    from_tick = tick;
    from_ns = ns;
}

__attribute__((noinline)) static uint64_t read_clock(uint64_t tick)
{
    uint64_t ns = uv_hrtime();
    bool is_exact = __builtin_ia32_rdtsc() - tick < READING_TICKS_MAX;
    uint64_t run_us = run_clock_us(ns / 1000);

    if (is_exact) {
        calibrate(tick, ns);
        last.tick = tick;
        last.run_us = run_us;
        last.fraction = (ns % 1000 << FRACTION_BITS) / 1000;
    }
    return run_us;
}

uint64_t fine_clock_us(void *ctx)
{
    uint64_t tick = __builtin_ia32_rdtsc(), n_ticks = tick - last.tick;

    (void)ctx;
    if (n_ticks >= last.span_ticks) {
        return read_clock(tick);
    }
    return last.run_us +
           ((last.fraction + n_ticks * last.rate) >> FRACTION_BITS);
}

#else

uint64_t fine_clock_us(void *ctx)
{
    (void)ctx;
    return run_clock_us(uv_hrtime() / 1000);
}

#endif
