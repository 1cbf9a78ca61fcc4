/* Lives: an operator composes the procedures of docs/RECOVERY.md at random,
 * while the usual faults and checks run. Part of sim.h.
 *
 * The checks follow one cluster: the first that is founded, or the last that
 * was restored. A node of another one is a stray, which has no clients and no
 * checks. To begin one fails the run, unless RECOVERY.md#limits allows it. */
#ifndef TESTS_SIM_SIM_LIVES_H
#define TESTS_SIM_SIM_LIVES_H

#include <stdbool.h>
#include <stdint.h>

#include "node/wire/handshake.h"
#include "tests/sim/sim_random.h"

struct sim;
struct sim_node;

/* The machines in --initial-cluster. */
struct sim_founders {
    unsigned first, last;
};

/* The state of one machine in a life. */
struct sim_life {
    bool is_off; /* nothing starts its node */
    bool joins;  /* it is started with --join */
    struct sim_founders founders;
    /* Its place in the cluster, as the operator has left it. */
    bool is_member, is_voter;
    bool is_lost; /* the disk of that member */
    /* Its present disk. */
    uint64_t id; /* 0: none yet */
    bool has_entered, is_stray;
    bool was_called; /* by a member, while it was empty */
    bool lost_power; /* under a relaxed sync policy, and does not vote yet */
    /* Its earlier disks. */
    bool was_wiped;
    uint64_t wiped_index; /* the highest that one had persisted */
};

struct sim_lives {
    struct sim_random random;
    struct sim_founders founders;
    bool is_shrinking; /* a voter is being removed or demoted */
    bool has_cluster;
    uint8_t cluster_id[RAFTLOG_CLUSTER_ID_SIZE];
};

/* Begin a cluster and take it through random steps. Returns whether it is left
 * complete; false: no node has data any more, or the run has failed. */
bool sim_lives_run(struct sim *sim);
/* Whether any one voter may lose its data now. */
bool sim_lives_can_spare_voter(const struct sim *sim);
/* A node has opened its directory, or has entered a cluster. */
void sim_lives_identified(struct sim_node *n,
                          const struct handshake_node *self);
/* After the event in which it has answered a hello. */
void sim_lives_greeted(struct sim_node *n, const struct handshake_node *other);

#endif
