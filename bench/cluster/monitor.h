/* The leader and the storage that the nodes report, on a connection to each. */
#ifndef BENCH_CLUSTER_MONITOR_H
#define BENCH_CLUSTER_MONITOR_H

#include <stdbool.h>

#include "bench/cluster/loop.h"
#include "bench/cluster/storage.h"
#include "bench/cluster/usage.h"

#define MONITOR_INTERVAL_NS (20 * NS_PER_MS)

enum monitor_question {
    MONITOR_NOTHING,
    /* Any Redis answers it. Nodes are numbered by their position, from 1. */
    MONITOR_ROLE,
    /* Has terms and ids, so one node reports the changes among all. */
    MONITOR_INFO
};

/* The newest leader that a node has reported. Times are 0 for never. */
struct monitor_reign {
    uint64_t term;   /* rises with each change; 0: no leader was seen */
    unsigned leader; /* its number */
    uint64_t seen_at, confirmed_at; /* first and last report of any node */
};

struct monitor_node {
    unsigned number; /* 0: not known yet */
    uint64_t answered_at;
    uint64_t leads_since, led_at; /* first and last answer as leader */
    uint64_t lost_at;             /* its connection broke */
};

enum monitor_transfer { TRANSFER_DONE, TRANSFER_PENDING, TRANSFER_FAILED };

/* What the servers have said of themselves. */
struct monitor_servers {
    enum monitor_question question; /* MONITOR_INFO: they are ConcordKV */
    bool has_info;                  /* they answer INFO */
};

/* Call link_setup before. The replies to INFO go to u, which is retained. */
void monitor_open(unsigned n_nodes, struct monitor_servers servers,
                  enum monitor_question question, struct usage *u);
/* Also ask the gateway for its usage. */
void monitor_add_gateway(void);
/* Returns the time of the next step. */
uint64_t monitor_step(uint64_t now);
/* Ask each millisecond instead of MONITOR_INTERVAL_NS. */
void monitor_set_fast(bool is_fast);
/* Also pass INFO of each node to s, which is retained. NULL ends that. */
void monitor_set_storage(struct storage *s);
/* Ask this position only for the leader, because INFO would fill a thin link;
 * -1: none. */
void monitor_spare(int position);

/* Whether all nodes answer and there is one leader. */
bool monitor_is_healthy(uint64_t now);
/* Whether a node has just confirmed the leader. */
bool monitor_has_leader(uint64_t now);
/* Position of the node that was the last to become leader; -1: none. A Redis
 * replaces the leader only if its process was a replica before: a former
 * primary that restarts calls itself master too, but has no clients. */
int monitor_leader(void);

/* The results are borrowed. */
const struct monitor_reign *monitor_reign(void);
const struct monitor_node *monitor_at(unsigned position);
/* NULL if no endpoint has this number. */
const struct monitor_node *monitor_find(unsigned number);

/* Ask for a transfer of the leadership; monitor_has_leader must be true. A
 * failure is printed, and a lack of rights ends the process. */
void monitor_transfer_begin(void);
enum monitor_transfer monitor_transfer_state(void);

#endif
