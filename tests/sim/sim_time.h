/* Compares the times that leaders use with the true time.
 *
 * A key lives at least as long as it was asked to if two things hold, each
 * within the tolerance of the good clocks. No entry has a clock after the true
 * time. And times to live count from no earlier than the true time at which
 * their write runs. This file checks both for every entry; the histories and
 * the model of collections check that each key ends exactly by those times.
 *
 * A time may be late only after two injected faults: a clock is slow, and the
 * leader has not heard a majority of good clocks since its start. What a node
 * believes about its time excuses nothing. */
#ifndef TESTS_SIM_SIM_TIME_H
#define TESTS_SIM_SIM_TIME_H

#include <stdint.h>

struct proposal;
struct sim;
struct sim_node;

/* Check a result of cluster_time_now. */
void sim_time_check(struct sim_node *n, uint64_t ms);
/* The time from which an entry counts times to live, given the state's clock.
 */
uint64_t sim_time_granted(const struct proposal *p, uint64_t clock_ms);
/* All machines sleep: the true time passes, but their monotonic clocks stop. */
void sim_time_suspend(struct sim *sim, uint64_t ms);

#endif
