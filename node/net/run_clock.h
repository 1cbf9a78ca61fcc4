/* The clock of time limits: the monotonic clock without the long pauses of this
 * process, as after SIGSTOP or the sleep of a virtual machine. So such a pause
 * counts against no peer, client or request.
 *
 * A pause is the time between two readings in which the thread used no
 * processor time, if that exceeds RUN_CLOCK_PAUSE_MS. Shorter stops and long
 * work still count, so that a slow process can notice that it is slow.
 *
 * A limit that protects data, or that a client has set, must add paused_ms.
 *
 * Thread: each thread has its own clock. */
#ifndef NODE_NET_RUN_CLOCK_H
#define NODE_NET_RUN_CLOCK_H

#include <stdint.h>

#include <uv.h>

enum {
    RUN_CLOCK_READ_MS = 1000, /* the longest sleep between two readings */
    RUN_CLOCK_PAUSE_MS = RUN_CLOCK_READ_MS + 500
};

/* Begin to skip pauses. From now on, the thread must read this clock at least
 * every RUN_CLOCK_READ_MS. Until now, the clock equals the monotonic one. */
void run_clock_start(uint64_t monotonic_ms);
/* Convert a reading of CLOCK_MONOTONIC, which may be coarse or cached. */
uint64_t run_clock_us(uint64_t monotonic_us);
uint64_t run_clock_ms(uint64_t monotonic_ms);
/* The sum of the pauses before the last reading. */
uint64_t run_clock_paused_ms(void);

/* The time at which the iteration of the loop began. */
static inline uint64_t run_clock_loop_ms(const uv_loop_t *loop)
{
    return run_clock_ms(uv_now(loop));
}

#endif
