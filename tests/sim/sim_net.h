/* The simulated network between nodes: ordered connections that break.
 *
 * Each pair of nodes has a link with a bandwidth. A link that is up carries one
 * ordered stream in each direction and lane, as the real transport does.
 * Messages take time (bandwidth, then latency) and are delivered complete. When
 * a link breaks, each direction loses its last messages and delivers the rest,
 * then the receiver is notified. Each side learns separately when the link is
 * up again.
 *
 * Faults: cuts in one or both directions (data waits, as TCP retransmits, until
 * the cut heals or the connection times out after silence_us), breaks, death of
 * the process (sent data is still delivered, then the end is seen at once) and
 * power failure (silence). The hostile mode drops, duplicates and reorders
 * single messages of the main lane: more than TCP does, less than Raft
 * tolerates. Forwarded writes are dropped and overtaken but never duplicated,
 * because their "at most once" relies on the ordered connection. A gateway
 * also relies on it for the order of a client's writes, so with
 * keeps_forward_order they are neither dropped nor overtaken.
 *
 * sim_path.h has the faults of packets. A connection that times out loses its
 * messages. If it is the main lane, the sender dials again, and the receiver
 * learns of the break only from the new connection. */
#ifndef TESTS_SIM_SIM_NET_H
#define TESTS_SIM_SIM_NET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/wire/wire.h"
#include "tests/sim/sim_clock.h"
#include "tests/sim/sim_path.h"
#include "tests/sim/sim_random.h"

enum { SIM_NODES_MAX = 9 };

struct sim_net_hooks {
    void *ctx;
    /* A message for a node that is up. The callee takes its own reference. */
    void (*receive)(void *ctx, unsigned to, unsigned from, void *block,
                    size_t size);
    /* The link of a running node to a peer was established or lost. */
    void (*peer)(void *ctx, unsigned node, unsigned peer, bool connected);
};

struct sim_net_options {
    uint64_t latency_us_min, latency_us_max;
    uint64_t delay_us;         /* added to the latency of each message */
    uint64_t bytes_per_second; /* of a stream */
    uint64_t queue_bytes_max;  /* of a stream; beyond it sends are refused */
    uint64_t replay_us_max;    /* a duplicate message arrives within */
    uint64_t silence_us;       /* a cut connection gives up after */
    uint64_t dial_us_max;      /* time to connect again */
    unsigned drop_permille, double_permille, reorder_permille; /* hostile */
};

struct sim_net_stats {
    uint64_t n_dropped, n_doubled, n_reordered; /* hostile mode */
};

struct sim_net_message;

/* A duplicate message, delivered later (hostile mode). */
struct sim_net_replay {
    struct sim_net_replay *next;
    uint64_t number;
    unsigned from, to;
    uint64_t epoch; /* only within the same connection */
    void *block;
    size_t size;
};

struct sim_net_stream {
    struct sim_net_message *first, *last;
    uint64_t busy_until_us;  /* time at which the queue has been sent */
    uint64_t delivers_at_us; /* of the last message: order is kept */
    uint64_t epoch;          /* stale events are recognised by it */
    struct sim_path_flow flow;
};

struct sim_net_link {
    unsigned node[2]; /* node[0] < node[1] */
    uint64_t
        bytes_per_second; /* if lower than that of the options; 0: is not */
    bool connected;    /* streams exist; the sides may not have been notified */
    bool is_abandoned; /* it has timed out, which only the sender knows */
    bool notified[2];  /* that side was notified: up */
    uint64_t epoch;
    /* [direction: the sending side][lane] */
    struct sim_net_stream stream[2][WIRE_N_LANES];
};

struct sim_net {
    unsigned n_nodes;
    struct sim_random random;
    struct sim_clock *clock;
    struct sim_net_hooks hooks;
    struct sim_net_options options;
    bool keeps_forward_order;
    struct sim_net_stats stats;
    struct sim_net_replay *replays;
    uint64_t n_replays;
    bool up[SIM_NODES_MAX + 1];
    bool paused[SIM_NODES_MAX + 1];
    bool
        is_starved[SIM_NODES_MAX + 1]; /* its pauses are too short for a dial */
    struct sim_path_end out[SIM_NODES_MAX + 1], in[SIM_NODES_MAX + 1];
    bool cut[SIM_NODES_MAX + 1][SIM_NODES_MAX + 1]; /* [from][to] */
    /* A link connects only after sim_net_admit in both directions. That lasts
     * until the link breaks or one of the nodes starts. */
    bool needs_admission;
    bool admitted[SIM_NODES_MAX + 1][SIM_NODES_MAX + 1]; /* [from][to] */
    struct sim_net_link link[SIM_NODES_MAX + 1][SIM_NODES_MAX + 1];
};

/* Nodes 1 .. n_nodes, all down. */
void sim_net_init(struct sim_net *net, unsigned n_nodes,
                  const struct sim_random *random, struct sim_clock *clock,
                  const struct sim_net_hooks *hooks);
void sim_net_close(struct sim_net *net);

/* node_io.send and queued_bytes of node `from`. */
bool sim_net_send(struct sim_net *net, unsigned from, unsigned to,
                  const struct wire_frame *frame);
uint64_t sim_net_queued(const struct sim_net *net, unsigned from, unsigned to,
                        enum wire_lane lane);

void sim_net_admit(struct sim_net *net, unsigned from, unsigned to);
void sim_net_start(struct sim_net *net, unsigned node);
/* The node's process has ended. silent: power failure, no peer is notified. */
void sim_net_stop(struct sim_net *net, unsigned node, bool silent);
/* A paused node receives nothing until it is resumed. */
void sim_net_pause(struct sim_net *net, unsigned node, bool paused);

void sim_net_cut(struct sim_net *net, unsigned from, unsigned to, bool cut);
void sim_net_heal(struct sim_net *net);
/* Break the link of two nodes; it reconnects automatically. */
void sim_net_break(struct sim_net *net, unsigned a, unsigned b);
/* Draw the bandwidth of each link. */
void sim_net_draw_bandwidth(struct sim_net *net);
/* Whether `node` was notified that its link to `peer` is up. */
bool sim_net_notified(const struct sim_net *net, unsigned node, unsigned peer);

#endif
