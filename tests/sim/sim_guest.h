/* A client of a node or of the neighbor gateway (sim_gateway.h) that only
 * notes whether its requests succeed. Its keys have no history.
 *
 * It connects with its first request, and again after its connection has ended.
 * Nothing wakes its owner, which calls sim_guest_poll regularly. */
#ifndef TESTS_SIM_SIM_GUEST_H
#define TESTS_SIM_SIM_GUEST_H

#include <stdbool.h>
#include <stdint.h>

#include "util/list.h"

struct sim;
struct sim_node;

struct sim_guest {
    struct sim *sim;
    struct list_link link; /* in sim.guests */
    unsigned node;         /* 0: the gateway */
    struct session *session;
    struct caller *caller;
    bool sends_at_once; /* a node gets each pipeline in one read */
    bool has_left;
    unsigned n_pending;
    uint64_t active_us; /* its last request or reply */
    char error[96];     /* of its last pipeline; empty: none */
};

/* The simulator owns the result. */
struct sim_guest *sim_guest_new(struct sim *sim, unsigned node);
/* Send a pipeline, in which ';' separates requests and ' ' arguments.
 * Nothing may be pending. False: the node takes no input now. */
bool sim_guest_send(struct sim_guest *g, const char *pipeline);
/* Read the replies. Returns whether none is pending; a lost connection counts
 * as an error. */
bool sim_guest_poll(struct sim_guest *g);
/* Close the socket; g must not be used again. Unless the connection is reset,
 * the server sees only the end of the input, and may go on serving it. */
void sim_guest_leave(struct sim_guest *g, bool resets);

void sim_guests_node_down(struct sim_node *n);
/* Call it after the nodes are down, and before the gateway is freed. */
void sim_guests_close(struct sim *sim);

#endif
