/* The logic of a gateway, between simulated users and the nodes.
 *
 * sim_gateway.c has its connections. They stall in either direction and break,
 * and a node may receive their bytes long after the gateway has left them.
 * sim_user.c has its clients, which know what each reply must be. In most runs
 * the gateway waits without a limit, and then no request may fail. */
#ifndef TESTS_SIM_SIM_GATEWAY_H
#define TESTS_SIM_SIM_GATEWAY_H

#include "gateway/logic/gateway.h"
#include "node/resp/resp.h"
#include "tests/sim/sim.h"

enum {
    SIM_WIRES_MAX = 128,
    SIM_USERS = 8,
    SIM_USER_STEPS_MAX = 64,
    SIM_USER_JOBS_MAX = 1 << 16
};

/* A connection of the gateway to a node. */
struct sim_wire {
    struct sim_gateway *owner; /* NULL: unused */
    unsigned node, number;     /* the latter in the gateway */
    struct session *session;
    struct resp_parser parser;
    struct buffer up, down;
    uint64_t up_us, down_us; /* stalled until then */
    bool is_left, is_broken; /* by the gateway; by the node or the network */
    bool is_scheduled;
};

/* One command of a user. */
struct sim_user_step {
    unsigned kind;
    int64_t number;
    uint64_t sent_us;
    bool was_refused; /* see sim_refusal.c */
};

struct sim_user {
    struct sim_gateway *owner;
    unsigned number;
    struct caller *caller;
    struct sim_user_step steps[SIM_USER_STEPS_MAX];
    unsigned n_steps, n_sent, n_answered;
    unsigned db;             /* 0 or 1, of the two that it uses */
    int64_t low[2], high[2]; /* what its counters may hold */
    int64_t length[2];       /* of its lists; -1: unknown */
    bool has_error;          /* since its last WATCH */
    int64_t heard;           /* the last message; 0: none, -1: not subscribed */
    bool is_scheduled;
};

struct sim_gateway {
    struct sim *sim;
    struct sim_random random;
    struct gateway *gateway;
    uint64_t timer_ms;
    bool may_fail; /* requests */
    bool is_ending;
    struct sim_wire wires[SIM_WIRES_MAX];
    struct sim_wire *by_number[GATEWAY_NODES_MAX];
    struct sim_user users[SIM_USERS];
    uint64_t n_replies;
    int64_t n_jobs, published;
    bool may_lose_jobs;
    uint64_t aborted_us; /* when a node last refused to queue a command */
    uint8_t jobs[SIM_USER_JOBS_MAX]; /* see sim_user.c */
};

/* Each of these does nothing unless sim_options.gateway is set. */
void sim_gateway_open(struct sim *sim);
/* When the cluster has recovered: let the users end, and check their work. */
void sim_gateway_finish(struct sim *sim);
void sim_gateway_node_down(struct sim_node *n);
void sim_gateway_close(struct sim *sim);
/* Call it after each input. */
void sim_gateway_flush(struct sim_gateway *g);

/* Set was_refused and aborted_us for this gateway; NULL: for none. */
void sim_refusals_observe(struct sim_gateway *g);

void sim_users_open(struct sim_gateway *g);
/* For gateway_io.serve. */
void sim_user_serve(void *user);
/* What is still missing at the end; NULL: nothing. */
const char *sim_users_missing(const struct sim_gateway *g);
void sim_users_close(struct sim_gateway *g);

#endif
