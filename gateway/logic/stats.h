/* The counters of a gateway. Any file may add to them; no decision reads them.
 */
#ifndef GATEWAY_LOGIC_STATS_H
#define GATEWAY_LOGIC_STATS_H

#include <stdint.h>

struct gateway_stats {
    uint64_t n_clients, n_nodes, n_connected, memory;
    uint64_t n_clients_total, n_requests, n_failovers;
    uint64_t n_repeated; /* requests that were sent again */
    /* Replies that were lost in a failover, and that the cluster had stored. */
    uint64_t n_recovered;
    uint64_t n_clusterdown, n_unknown;
    uint64_t n_closed; /* clients that the gateway or a node has closed */
    uint64_t n_memory_refusals;
    uint64_t n_batches;
    uint64_t n_folded; /* transactions that became one call */
    /* Elements that were popped for a client which did not get them: those
     * pushed back, and those lost. A pop whose result stays unknown counts as
     * one lost element. */
    uint64_t n_elements_returned, n_elements_lost;
    uint64_t n_returning; /* pops that are being undone */
};

#endif
