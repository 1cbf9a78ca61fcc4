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

/* Run one seed in a mode. out receives the trace if it is
 * wanted, `failure` (SIM_FAILURE_MAX) the reason of a failure, and history,
 * unless NULL, the operations of the clients as JSON lines. false: the run
 * failed. */
bool sim_plan_run(uint64_t seed, enum sim_mode mode, FILE *trace, FILE *history,
                  struct sim_totals *totals, char *failure);

#endif
