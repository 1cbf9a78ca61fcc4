/* One random run: from a seed to its result. */
#ifndef TESTS_SIM_SIM_PLAN_H
#define TESTS_SIM_SIM_PLAN_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "tests/sim/sim.h"

/* Sums over runs. */
struct sim_totals {
    uint64_t n_runs;
    uint64_t simulated_us;
    uint64_t n_events;
    uint64_t n_crashes, n_faults, n_partitions;
    uint64_t n_commits, n_operations, n_on_collections, n_unknown, n_elections;
    uint64_t n_jobs; /* delivered to workers */
};

/* `modes` is a mask of 1 << enum sim_mode, without SIM_FAULTS. With none, the
 * seed draws its kinds of faults. Several add theirs to the random faults. */

/* Why no run can have both of two different modes; NULL: it can. */
const char *sim_plan_conflict(enum sim_mode a, enum sim_mode b);
/* The mode whose course and coverage points such a run has. */
enum sim_mode sim_plan_mode(unsigned modes);
/* Run one seed. `trace`, unless NULL, receives the events, `history` likewise
 * the operations of the clients as JSON lines, and `failure` (SIM_FAILURE_MAX)
 * the reason of a failure. false: the run failed. */
bool sim_plan_run(uint64_t seed, unsigned modes, FILE *trace, FILE *history,
                  struct sim_totals *totals, char *failure);

#endif
