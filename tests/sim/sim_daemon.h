/* The process of a node in a life (sim_lives.h). It runs the files of
 * node/daemon that decide about identity unchanged: data_dir, joining,
 * standing, peers and waiting. sim_daemon.c stands for daemon.c and the server
 * log, and sim_transport.c for node/net/transport.h.
 *
 * Machine N has the address "nN:1", and its node always has the number N. */
#ifndef TESTS_SIM_SIM_DAEMON_H
#define TESTS_SIM_SIM_DAEMON_H

#include <sys/types.h>

#include "node/net/transport.h"
#include "tests/sim/sim.h"

/* ---- sim_daemon.c ---- */

/* Code that takes no context now uses the clock, the random numbers and the
 * disk of this node. The functions below call it themselves. */
void sim_daemon_select(struct sim_node *n);
/* The linker puts these in the place of getrandom and getentropy. */
ssize_t sim_getrandom(void *out, size_t size, unsigned flags);
int sim_getentropy(void *out, size_t size);

/* Open the data directory and the replica; completes options. Errors: those of
 * data_dir_open and replica_open. */
int sim_daemon_open(struct sim_node *n, struct replica_options *options,
                    const struct node_io *io,
                    const struct replica_events *events, struct err_info *info);
void sim_daemon_close(struct sim_node *n);
/* The periodic work; schedules its next call. */
void sim_daemon_tick(struct sim_node *n);
/* At the end of each event. */
void sim_daemon_flush(struct sim_node *n);
void sim_daemon_refused(struct sim_node *n, const struct transport_refused *r);
bool sim_daemon_has_halted(const struct sim_node *n);

/* ---- sim_transport.c ---- */

/* The caller frees it. */
struct transport *sim_transport_new(struct sim_node *n);
/* The id of the accepted peer on this machine; 0: none. */
uint64_t sim_transport_peer(const struct transport *t, unsigned machine);
bool sim_transport_is_connected(const struct transport *t, uint64_t id);
/* The link to a machine was established or lost. Inside the node. */
void sim_transport_link(struct transport *t, unsigned machine, bool connected);
/* Free the handshakes that are in flight. */
void sim_greetings_close(struct sim *sim);

#endif
