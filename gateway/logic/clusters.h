/* Decides which cluster is the gateway's own. Nodes of other clusters get only
 * pings.
 *
 * - At the start, it is the cluster of most endpoints that answer.
 * - A successor replaces it when no endpoint has led to it for SILENCE_MAX_MS.
 *   A successor has the same name and origin (node/command/origin.h), and was
 *   restored at most RESTORE_EARLY_MS before the own cluster last served. An
 *   older copy has run alongside, as for staging.
 * - A replaced cluster becomes the own one again as soon as it serves. Had it
 *   met a real successor, it would have halted (node/wire/admission.h).
 *
 * Only an endpoint can lead to another cluster: the operator has not named the
 * addresses that the gateway has learned. */
#ifndef GATEWAY_LOGIC_CLUSTERS_H
#define GATEWAY_LOGIC_CLUSTERS_H

#include "gateway/logic/gateway.h"

enum { CLUSTERS_REPLACED_MAX = 16 };

struct node;

struct clusters {
    uint64_t own;          /* its id; 0: there is none yet */
    uint64_t name, origin; /* as its nodes report them */
    uint64_t served_ms;    /* when it last served, by gateway_real_ms */
    uint64_t start_end_ms; /* until then, endpoints may still answer first */
    uint64_t replaced[CLUSTERS_REPLACED_MAX]; /* the oldest first */
    unsigned n_replaced;
};

/* What is recorded about each node. */
struct clusters_record {
    uint64_t logged; /* the last cluster that was logged as ignored */
};

/* The gateway prefers the nodes with the highest rank. */
enum cluster_rank {
    CLUSTER_IGNORED,
    CLUSTER_SUCCESSOR,
    CLUSTER_OWN,
    CLUSTER_REPLACED
};

void clusters_init(struct gateway *g);
enum cluster_rank clusters_rank(const struct gateway *g,
                                const struct node *node);
/* Whether the gateway has its own cluster, and the node is in another. */
bool clusters_is_other(const struct gateway *g, const struct node *node);
/* Whether an endpoint has recently led to the own cluster. */
bool clusters_has_endpoint(const struct gateway *g);
/* Make the cluster of this node the own one. */
void clusters_adopt(struct gateway *g, const struct node *node);
/* Call it after nodes_note_status. */
void clusters_note_status(struct gateway *g, struct node *node);
/* Why a node that answers is not used, as a static text; NULL: its cluster is
 * not the cause. */
const char *clusters_refusal(const struct gateway *g, const struct node *node);

#endif
