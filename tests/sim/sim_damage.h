/* Runs of `sim_run --damage`: files are deleted, zeroed and corrupted under a
 * load, on killed nodes and on running ones. */
#ifndef TESTS_SIM_SIM_DAMAGE_H
#define TESTS_SIM_SIM_DAMAGE_H

#include "tests/sim/sim.h"

/* Remove from drawn options what needs other faults. */
void sim_damage_options(struct sim_options *o);
void sim_damage_run(struct sim *sim);
/* As one of the random faults: damage a file of a node that runs, or kill it
 * first. All other nodes must have their data. */
void sim_damage_inject(struct sim_node *n);

#endif
