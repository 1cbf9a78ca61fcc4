/* TCP on a faulty path: decides when the first message of a connection gets
 * through. Later messages of that connection wait behind it (sim_net.c).
 *
 * A packet is lost if it is too large for the path, or at random. Only the last
 * packet of a message is lost at random, because its successors would reveal
 * the loss of another. It is sent again at once when a later message arrives
 * (fast retransmit, once), otherwise after 200 ms, 400 ms and so on. A
 * connection that makes no progress times out.
 *
 * The connections of a node share the bandwidth of a thin link: they take turns
 * with up to 4 KiB each. */
#ifndef TESTS_SIM_SIM_PATH_H
#define TESTS_SIM_SIM_PATH_H

#include <stdbool.h>
#include <stdint.h>

#include "tests/sim/sim_random.h"

/* The faults of one direction of a node's link; 0: it lacks that fault. */
struct sim_path_end {
    uint64_t packet_bytes_max; /* with the headers of IP and TCP */
    uint64_t loss_permille;
    uint64_t bytes_per_second;
    uint64_t delay_us;
    uint64_t busy_until_us; /* of a thin link */
};

/* The state of one connection; all zero at first. */
struct sim_path_flow {
    uint64_t wait_until_us;
    uint64_t lost_us;    /* when the first message was first lost */
    uint64_t timeout_us; /* of its retransmission; 0: it was not lost */
    bool may_hurry;      /* it has had no fast retransmit */
    uint64_t paid_bytes; /* have passed the thin link */
};

struct sim_path_try {
    struct sim_path_end *out, *in; /* of the sender; of the receiver */
    struct sim_random *random;
    uint64_t now_us;
    uint64_t silence_us; /* the connection times out after */
    uint64_t size;       /* of the first message */
    uint64_t due_bytes;  /* of all messages that could arrive now */
};

enum sim_path_result {
    SIM_PATH_PASSES,
    SIM_PATH_WAITS,   /* as before */
    SIM_PATH_DELAYED, /* try again at the new wait_until_us */
    SIM_PATH_TIMED_OUT
};

/* The most that a connection sends in one turn. */
enum { SIM_PATH_TURN_BYTES = 4096 };

enum sim_path_result sim_path_try(struct sim_path_flow *flow,
                                  const struct sim_path_try *t);

#endif
