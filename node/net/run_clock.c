/* The run clock: the monotonic clock without the long pauses of this process,
 * as after SIGSTOP. */
#include "node/net/run_clock.h"

#include <stdbool.h>
#include <time.h>

#include "util/number.h"

/* Reading the processor time is a system call. */
enum { CPU_READ_MS = 20 };

/* Times are those of the monotonic clock. */
static __thread struct {
    bool is_started;
    uint64_t read_ms;    /* the latest reading */
    uint64_t resumed_ms; /* the end of the last pause */
    uint64_t paused_ms;
    uint64_t cpu_ms, cpu_read_ms;
} state;

/* The processor time since the last call. */
static uint64_t take_cpu_ms(uint64_t now_ms)
{
    struct timespec t = {0, 0};
    uint64_t before_ms = state.cpu_ms;

    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    state.cpu_ms = (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
    state.cpu_read_ms = now_ms;
    return number_excess(state.cpu_ms, before_ms);
}

void run_clock_start(uint64_t monotonic_ms)
{
    state.is_started = true;
    state.read_ms = monotonic_ms;
    (void)take_cpu_ms(monotonic_ms);
}

/* Apart, so that a reading within the same millisecond saves no registers. */
static __attribute__((noinline)) void advance(uint64_t now_ms)
{
    if (state.is_started && now_ms - state.cpu_read_ms >= CPU_READ_MS) {
        uint64_t idle_ms =
            number_excess(now_ms - state.read_ms, take_cpu_ms(now_ms));

        /* 1 ms counts, because read_ms is rounded down. */
        if (idle_ms > RUN_CLOCK_PAUSE_MS) {
            state.paused_ms += idle_ms - 1;
            state.resumed_ms = now_ms;
        }
    }
    state.read_ms = now_ms;
}

static inline uint64_t convert(uint64_t time, uint64_t units_per_ms)
{
    if (time / units_per_ms > state.read_ms) {
        advance(time / units_per_ms);
    }
    /* A reading that was cached before a pause must not go back by it. */
    return number_max(time, state.resumed_ms * units_per_ms) -
           state.paused_ms * units_per_ms;
}

uint64_t run_clock_us(uint64_t monotonic_us)
{
    return convert(monotonic_us, 1000);
}

uint64_t run_clock_ms(uint64_t monotonic_ms)
{
    return convert(monotonic_ms, 1);
}

uint64_t run_clock_paused_ms(void)
{
    return state.paused_ms;
}
