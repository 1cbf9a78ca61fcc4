/* Shared by sim_node.c and sim_node_io.c. */
#ifndef TESTS_SIM_SIM_NODE_PRIVATE_H
#define TESTS_SIM_SIM_NODE_PRIVATE_H

#include "tests/sim/sim.h"

enum sim_node_event {
    SIM_NODE_TIMER,
    SIM_NODE_POLL,
    SIM_NODE_WORK,
    SIM_NODE_DONE,
    SIM_NODE_FLUSH,
    SIM_NODE_CLIENT,
    SIM_NODE_TICK, /* of the daemon */
    SIM_NODE_READY /* no longer busy */
};

/* An event of this lifetime of the node; arg depends on the kind. */
void sim_node_schedule(struct sim_node *n, uint64_t delay_us,
                       enum sim_node_event kind, uint64_t arg);
void sim_node_due(void *ctx, uint64_t kind_and_lifetime, uint64_t arg);
/* Keep an event until the node is neither paused nor busy. */
void sim_node_defer(struct sim_node *n, uint64_t kind, uint64_t arg);
void sim_node_drop_deferred(struct sim_node *n);
/* Its timer has run, and may have continued a paused entry. */
void sim_node_stepped(struct sim_node *n);
/* After each event: count an installation that has ended a paused entry. */
void sim_node_watch_entry(struct sim_node *n);
/* Make the node busy for the processor time of what it has just written. */
void sim_node_charge(struct sim_node *n);
/* Keep the node from its events, unless it is busy or paused. is_work: the
 * time counts as its processor time. */
void sim_node_block(struct sim_node *n, uint64_t us, bool is_work);
void sim_node_ready(struct sim_node *n);
/* The process ends now, as `dying` defines. */
void sim_node_take_down(struct sim_node *n);

void sim_node_make_io(struct sim_node *n, struct node_io *io);
void sim_node_make_events(struct sim_node *n, struct replica_events *events);
void sim_node_make_hooks(struct sim_node *n, struct sim_disk_hooks *hooks);

#endif
