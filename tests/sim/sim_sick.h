/* Sick nodes: they run and answer, but slowly or only in part. sim_sick.c
 * injects these faults, and sim_witness.c checks what clients experience under
 * them. Part of sim.h. */
#ifndef TESTS_SIM_SIM_SICK_H
#define TESTS_SIM_SIM_SICK_H

#include <stdbool.h>
#include <stdint.h>

#include "tests/sim/sim_random.h"

struct sim;
struct sim_client;
struct sim_node;

/* The comments give the meaning of `amount`. */
enum sim_sick_kind {
    SIM_SICK_NONE,
    SIM_SICK_MTU,     /* bytes of the largest packet that passes */
    SIM_SICK_LOSS,    /* permille of the packets */
    SIM_SICK_THIN,    /* bytes a second, for all connections together */
    SIM_SICK_FAR,     /* ms in each direction */
    SIM_SICK_STARVED, /* ms of each period in which the process is stopped */
    SIM_SICK_BUSY,    /* ms of each period in which it computes, as leader */
    SIM_SICK_DISK,    /* ms for each write */
    SIM_SICK_N
};

enum { SIM_SICK_PERIOD_MS = 45 };

enum sim_sick_way { SIM_SICK_BOTH, SIM_SICK_OUT, SIM_SICK_IN };

struct sim_sickness {
    enum sim_sick_kind kind;
    uint64_t amount;
    enum sim_sick_way way;  /* of a fault of the link */
    uint64_t on_us, off_us; /* it comes and goes; off_us 0: it is constant */
};

/* A sickness belongs to the machine, so it outlasts a restart. */
struct sim_sick {
    struct sim_sickness is;
    bool is_on;
    uint64_t number; /* events of an earlier sickness are ignored */
};

/* ---- sim_sick.c ---- */

const char *sim_sick_name(enum sim_sick_kind kind);
/* Replace the sickness of a node. */
void sim_sick_set(struct sim_node *n, const struct sim_sickness *sickness);
void sim_sick_cure(struct sim_node *n);
/* A sickness of the link or the processor, too severe to be mistaken for the
 * jitter of a healthy node. */
struct sim_sickness sim_sick_draw(struct sim_random *random);
/* Start the nodes, and make some of them sick, and observe the cluster. */
void sim_sick_run(struct sim *sim);

/* ---- sim_witness.c ---- */

struct sim_witness_options {
    uint64_t duration_us; /* 0: until the latency has been checked */
    uint64_t large_bytes; /* of every third request */
    bool reads_page;      /* see sim_witness_write_page */
    bool may_be_slow;     /* a slow leader may stay */
    unsigned n_extra;     /* changes of the leader that no sickness causes */
};

void sim_witness_options_init(struct sim_witness_options *o,
                              uint64_t duration_us);
/* Write a large value to the healthy cluster. With these options, a client of
 * the leader reads it about three times a second. */
void sim_witness_write_page(struct sim *sim, struct sim_witness_options *o);
/* Run a client at each voter, and fail the run if the cluster serves worse or
 * changes its leader more often than the injected faults explain. README.md has
 * the bounds. Sicknesses must be the only faults, apart from nodes that are
 * down. */
void sim_witness_run(struct sim *sim, const struct sim_witness_options *o);
/* Add a client that stays at this node, and sends only what it is given. */
struct sim_client *sim_witness_add_client(struct sim *sim, unsigned id);

/* ---- sim_leadership.c ---- */

/* Start the nodes, inject faults that make some of them unfit to lead, and
 * check where the leadership goes. */
void sim_leadership_run(struct sim *sim);

#endif
