/* The counters of a gateway. Any file may add to them; no decision reads them.
 */
#ifndef GATEWAY_LOGIC_STATS_H
#define GATEWAY_LOGIC_STATS_H

#include <stdint.h>

struct gateway_stats {
    uint64_t n_clients, n_nodes, n_connected, memory;
    uint64_t n_clients_total, n_requests, n_failovers;
    uint64_t n_repeated;  /* requests that were sent again */
    uint64_t n_recovered; /* replies from the slots of the session */
    uint64_t n_clusterdown, n_unknown;
    uint64_t n_closed; /* clients that the gateway or a node has closed */
    uint64_t n_memory_refusals;
    uint64_t n_batches;
    /* Elements that were taken for a client which did not get them. A pop whose
     * result stays unknown counts as one lost element. */
    uint64_t n_elements_returned, n_elements_lost;
    uint64_t n_returning; /* pops that are being undone */
};

#endif
