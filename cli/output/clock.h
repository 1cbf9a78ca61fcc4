/* The monotonic clock, pauses, and interruption by a signal.
 *
 * Deadlines are values of clock_now_ms(). Signals are caught without SA_RESTART
 * and no wait is longer than CLOCK_WAIT_MAX_MS, so the program notices a signal
 * in time even if it arrives just before the wait. */
#ifndef CLI_OUTPUT_CLOCK_H
#define CLI_OUTPUT_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

enum { CLOCK_WAIT_MAX_MS = 200 };

int64_t clock_now_ms(void);
int64_t clock_now_us(void);

/* Time until the deadline, for poll(2): 0..CLOCK_WAIT_MAX_MS. */
int clock_left_ms(int64_t deadline_ms);

/* Sleep for ms, or until the deadline or a signal. */
void clock_pause(int64_t ms, int64_t deadline_ms);
/* Pause before another attempt at what has failed since since_ms: a quarter of
 * that time, from 1 ms to max_ms. So a short outage is not prolonged much, and
 * a long one causes little load. */
void clock_back_off(int64_t since_ms, int64_t max_ms, int64_t deadline_ms);

/* Catch SIGINT and SIGTERM once; a second signal ends the process. */
void clock_catch_signals(void);
bool clock_interrupted(void);
/* Return and clear the signal, 0 if there was none, and catch the next one. */
int clock_take_interrupt(void);

#endif
