/* `concordctl restore` in a life. All nodes are down. */
#ifndef TESTS_SIM_SIM_RESTORE_H
#define TESTS_SIM_SIM_RESTORE_H

#include "cli/backup/load/state.h"
#include "tests/sim/sim.h"

/* Load and check the state of each directory of the cluster. Returns the node
 * with the latest, or NULL; the caller calls state_close. */
struct sim_node *sim_restore_load(struct sim *sim, struct state *best);
/* Write the directory of a new cluster to an empty disk. */
void sim_restore_write(struct sim_node *n, struct state *s);
/* The linker puts it in the place of inspect_is_dir. */
bool sim_inspect_is_dir(const char *path);

#endif
