/* The time of run_clock_us, cheap enough to read around each command.
 *
 * It reads the system's clock about once a millisecond, and in between
 * extrapolates with the processor's time stamp counter. So a counter that jumps
 * or changes its rate causes an error of a few milliseconds at most, once. The
 * result may step back by that error: use it only for statistics. Other
 * processors than x86-64 read the system's clock each time.
 *
 * Thread: the loop. */
#ifndef NODE_NET_FINE_CLOCK_H
#define NODE_NET_FINE_CLOCK_H

#include <stdint.h>

/* For node_io.fine_us; ctx is unused. */
uint64_t fine_clock_us(void *ctx);

#endif
