/* Clusters with the default sizing on limited volumes (README.md, "Volumes").
 *
 * A run is a series of steps. Each changes a volume, writes, takes a reader of
 * the log away, or expects a result, and returns when it is done. A violation
 * fails the run. The trace prints each step as a line of a scenario.
 *
 * Calling sequence: sim_space_options; sim_open; sim_space_run, or
 * sim_space_step for each step; sim_close. Thread: one. */
#ifndef TESTS_SIM_SIM_SPACE_H
#define TESTS_SIM_SIM_SPACE_H

#include <stdbool.h>
#include <stdint.h>

struct sim;
struct sim_node;
struct sim_options;

/* Set the options that such a cluster needs. */
void sim_space_options(struct sim_options *o);
/* Draw the steps of a seed, and run them. */
void sim_space_run(struct sim *sim);
/* id: the node, if the step takes one; else 0. An unknown step fails the run.
 */
void sim_space_step(struct sim *sim, const char *name, unsigned id,
                    uint64_t amount);
bool sim_space_step_takes_node(const char *name);

/* The process of a node is about to end. */
void sim_space_node_down(struct sim_node *n);
/* After the disks are closed. */
void sim_space_close(struct sim *sim);

#endif
