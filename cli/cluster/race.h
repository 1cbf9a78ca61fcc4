/* Runs attempts to reach several nodes, so that a silent node does not delay
 * the others.
 *
 * An attempt is ordinary blocking code on a stack of its own. It must wait only
 * in race_poll, where the other attempts run, and return once race_is_over. No
 * attempt outlives race_run.
 *
 * Thread: any; all attempts run on the caller's. Races do not nest. */
#ifndef CLI_CLUSTER_RACE_H
#define CLI_CLUSTER_RACE_H

#include <poll.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The usual head start of an attempt. */
enum { RACE_DELAY_MS = 50 };

/* Returns true to end the race. */
typedef bool race_cb(void *ctx, size_t index);

/* Run the attempts 0 to n - 1, at most ENDPOINT_LIST_MAX. Each begins when the
 * one before it has failed or has run for delay_ms. Returns whether an attempt
 * has returned true. Without memory for a stack, an attempt runs alone. */
bool race_run(size_t n, int64_t delay_ms, race_cb *attempt, void *ctx);

/* Wait for the events of one file descriptor, or with fd -1 only for the time.
 * Returns the events that have occurred. It can return 0 before the deadline.
 * This and race_is_over also work outside a race. */
int race_poll(int fd, short events, int64_t deadline_ms);
/* Whether to stop waiting: another attempt has won, or Ctrl-C. */
bool race_is_over(void);

#endif
