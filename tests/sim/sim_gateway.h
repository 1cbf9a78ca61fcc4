/* The logic of a gateway, between simulated users and the nodes.
 *
 * sim_gateway.c has its process, which freezes, stops, dies and outlives its
 * session; sim_wire.c has its connections to the nodes; sim_user.h has its
 * clients. README.md lists the checks. */
#ifndef TESTS_SIM_SIM_GATEWAY_H
#define TESTS_SIM_SIM_GATEWAY_H

#include "tests/lib/gateway_check.h"
#include "node/resp/resp.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_user.h"

enum { SIM_WIRES_MAX = 128 };

/* One direction of a wire. */
struct sim_flow {
    struct buffer bytes; /* in transit */
    uint64_t stall_us;   /* nothing arrives before this time */
    uint64_t moved_us;   /* when bytes last arrived */
};

/* A connection of the gateway to a node. */
struct sim_wire {
    struct sim_gateway *owner; /* NULL: unused */
    unsigned node, number;     /* the latter in the gateway */
    struct session *session;
    struct resp_parser parser;
    struct sim_flow up, down;
    struct buffer input;     /* received by the node */
    bool is_left, is_broken; /* by the gateway; by the node or the network */
    bool is_scheduled;
};

/* The only fault of a gateway on a healthy cluster. It must fail no request and
 * lose no job. */
enum sim_lone_fault {
    SIM_LONE_NONE, /* all faults occur */
    SIM_LONE_SLOW_LINK,
    SIM_LONE_SESSION_END,
    SIM_LONE_BROKEN_LINK,
    SIM_LONE_FREEZE,
    SIM_LONE_SILENT_DEATH
};

enum { SIM_CACHE_KEYS = 4, SIM_CACHE_PIPELINE_MAX = 16 };

/* A client with CLIENT TRACKING (sim_cache.c); zeroed while it is closed. */
struct sim_cache {
    struct caller *caller; /* it has one of these two */
    struct session *session;
    unsigned mode, n_pipelines, n_sent, n_answered;
    unsigned uses[SIM_CACHE_PIPELINE_MAX]; /* of the replies */
    int64_t values[SIM_CACHE_KEYS];
};

struct sim_gateway {
    struct sim *sim;
    struct sim_random random;
    /* A second gateway with the same route, which gets no faults. It serves
     * guests (sim_guest.h), and a cache if it is near another node. */
    struct sim_gateway *neighbor;
    unsigned near_node; /* for the route "nearest"; 0: it uses the leader */
    uint64_t far_us;    /* added to the latency to the other nodes */
    unsigned used_node; /* by its last event node_chosen */
    uint64_t n_escapes; /* moves for a reason other than distance */
    enum sim_lone_fault lone_fault;
    uint64_t wait_ms;
    uint64_t timeout_us;  /* the shortest request timeout of a node */
    uint64_t bytes_per_s; /* of each flow; 0: unlimited */
    bool has_large_values;
    bool may_fail;  /* requests, after wait_ms */
    bool is_ending; /* no new faults and no new work */

    struct gateway *gateway; /* NULL: no process runs */
    unsigned lifetime;       /* counts the processes */
    bool is_stopping;
    bool may_lose_session;
    uint64_t n_sessions_lost; /* that the gateway has noticed */
    uint64_t timer_ms, n_flushes;
    uint64_t thaw_us;              /* the process is frozen until then */
    uint64_t n_freezes, frozen_us; /* in total, through thaw_us */

    struct sim_wire wires[SIM_WIRES_MAX];
    struct sim_wire *by_number[GATEWAY_NODES_MAX];
    struct sim_users users;
    struct sim_cache caches[1 + SIM_NODES_MAX]; /* by node; 0: of the gateway */
    uint64_t aborted_us; /* when a node last refused to queue a command */
};

/* For a scenario: start only the neighbor. */
void sim_gateway_open_for_guests(struct sim *sim, unsigned near_node);

/* Each of these does nothing unless sim_options.gateway is set. */
void sim_gateway_open(struct sim *sim);
/* When the cluster has recovered: let the users end, and check their work. */
void sim_gateway_finish(struct sim *sim);
void sim_gateway_node_down(struct sim_node *n);
void sim_gateway_close(struct sim *sim);
/* An injected fault has taken this much from the life of the session: a
 * suspend. */
void sim_gateway_note_lag(struct sim *sim, int64_t lag_ms);

/* Whether the process exists and is not frozen. Only then may it get input. */
bool sim_gateway_is_awake(const struct sim_gateway *g);
/* Call it after each input. */
void sim_gateway_flush(struct sim_gateway *g);

/* For gateway_io; ctx is the sim_gateway. */
void sim_wire_connect(void *ctx, unsigned number, const char *address);
void sim_wire_disconnect(void *ctx, unsigned number);
void sim_wire_send(void *ctx, unsigned number);
/* Break or stall a wire, most often the one in use. */
void sim_wires_disturb(struct sim_gateway *g, bool may_stall);
/* Drop the bytes on their way to the nodes, and hide a close for this long. */
void sim_wires_silence(struct sim_gateway *g, uint64_t duration_us);
/* Whether a wire is stalled, or a node has yet to see the close of one. */
bool sim_wires_linger(const struct sim_gateway *g);
void sim_wires_close(struct sim_gateway *g);

/* Let a cache read and send, now and for the rest of the run. */
void sim_cache_act(void *gateway, uint64_t number, uint64_t unused);
void sim_cache_close(struct sim_cache *c);

/* Set was_refused and aborted_us for this gateway; NULL: for none. */
void sim_refusals_observe(struct sim_gateway *g);

#endif
