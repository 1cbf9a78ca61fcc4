/* The program that controls a cluster: see "Fault drivers" in
 * bench/cluster/README.md.
 */
#ifndef BENCH_CLUSTER_DRIVER_H
#define BENCH_CLUSTER_DRIVER_H

#include <stdbool.h>
#include <stddef.h>

/* Find the driver of --cluster: a path, or the name of a script in
 * paths_drivers().
 */
void driver_open(const char *name);
/* Continue in the driver's environment: `DRIVER enter PROGRAM ARGUMENT...`.
 * Returns there. */
void driver_enter(char **argv);

/* Start the cluster. Returns the addresses of its nodes. */
const char *driver_up(void);
void driver_down(void);

/* Start a command of the driver. driver_is_done becomes true in loop_wait. */
void driver_start(const char *verb, const char *fault, unsigned node);
bool driver_is_done(void);
/* Wait for the command; die if it failed. Returns the first line that it
 * printed, valid until the next driver_start. */
const char *driver_wait(void);

#endif
