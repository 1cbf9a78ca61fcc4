/* Decides which cluster the gateway uses; see clusters.h. */
#include "gateway/logic/clusters.h"

#include "gateway/logic/state.h"

void clusters_init(struct gateway *g)
{
    g->clusters.start_end_ms = g->ticker.tick_ms + START_MS;
}

bool clusters_is_other(const struct gateway *g, const struct node *node)
{
    return g->clusters.own != 0 && node->cluster != 0 &&
           node->cluster != g->clusters.own;
}

static bool is_in_cluster(const struct gateway *g, const struct node *node)
{
    return node->cluster != 0 &&
           gateway_now_ms(g) - node->status_ms < SILENCE_MAX_MS;
}

static unsigned count_endpoints(const struct gateway *g, uint64_t cluster)
{
    unsigned n = 0;

    for (const struct node *at = g->nodes; at->is_endpoint; at++) {
        n += at->cluster == cluster && is_in_cluster(g, at);
    }
    return n;
}

bool clusters_has_endpoint(const struct gateway *g)
{
    return count_endpoints(g, g->clusters.own) > 0;
}

static bool is_starting(const struct gateway *g)
{
    return gateway_now_ms(g) < g->clusters.start_end_ms;
}

static bool has_most_endpoints(const struct gateway *g, uint64_t cluster)
{
    unsigned n = 0;

    for (const struct node *at = g->nodes; at->is_endpoint; at++) {
        n += is_in_cluster(g, at) || (is_starting(g) && at->state != NODE_UP &&
                                      !at->has_logged_failure);
    }
    return 2 * count_endpoints(g, cluster) > n;
}

/* Returns n_replaced if the cluster is not among them. */
static unsigned find_replaced(const struct clusters *x, uint64_t cluster)
{
    unsigned i = 0;

    while (i < x->n_replaced && x->replaced[i] != cluster) {
        i++;
    }
    return i;
}

static bool is_replaced(const struct clusters *x, const struct node *node)
{
    return node->is_endpoint && find_replaced(x, node->cluster) < x->n_replaced;
}

/* A cluster that is not restored has its origin in its id. */
static bool is_successor(const struct clusters *x, const struct node *node)
{
    return node->is_endpoint && node->cluster_name == x->name &&
           node->origin != 0 &&
           (node->origin == x->origin || node->origin == x->own >> 32) &&
           node->restored_ms + RESTORE_EARLY_MS >= (int64_t)x->served_ms;
}

enum cluster_rank clusters_rank(const struct gateway *g,
                                const struct node *node)
{
    const struct clusters *x = &g->clusters;

    if (node->cluster == x->own ||
        (x->own == 0 && has_most_endpoints(g, node->cluster))) {
        return CLUSTER_OWN;
    }
    if (is_replaced(x, node)) {
        return CLUSTER_REPLACED;
    }
    return is_successor(x, node) && g->choice.active == NULL &&
                   !clusters_has_endpoint(g) &&
                   gateway_now_ms(g) - g->choice.served_ms >= SILENCE_MAX_MS
               ? CLUSTER_SUCCESSOR
               : CLUSTER_IGNORED;
}

void clusters_adopt(struct gateway *g, const struct node *node)
{
    struct clusters *x = &g->clusters;

    if (is_replaced(x, node)) {
        x->n_replaced = find_replaced(x, node->cluster);
    } else if (clusters_is_other(g, node) &&
               x->n_replaced < CLUSTERS_REPLACED_MAX) {
        x->replaced[x->n_replaced++] = x->own;
    }
    x->own = node->cluster;
    x->name = node->cluster_name;
    x->origin = node->origin != 0 ? node->origin : x->origin;
    x->served_ms = gateway_real_ms(g);
}

const char *clusters_refusal(const struct gateway *g, const struct node *node)
{
    const struct clusters *x = &g->clusters;

    if (!node->is_endpoint || !is_in_cluster(g, node) ||
        clusters_rank(g, node) != CLUSTER_IGNORED || is_successor(x, node)) {
        return NULL;
    }
    if (x->own != 0) {
        return "other_cluster: an endpoint leads to another cluster; to use "
               "it, restart the gateway";
    }
    return is_starting(g) ? NULL
                          : "several_clusters: no cluster has most of the "
                            "endpoints; correct --endpoints";
}

void clusters_note_status(struct gateway *g, struct node *node)
{
    const char *refusal = clusters_refusal(g, node);

    if ((node->flags & LINK_READY) == 0) {
        return; /* while it loads, it does not know its origin */
    }
    if (node->cluster == g->clusters.own) {
        clusters_adopt(g, node);
    } else if (refusal != NULL && node->clusters.logged != node->cluster) {
        node->clusters.logged = node->cluster;
        node_io_event(&g->io.base, EVENT_WARN,
                      "cluster_ignored address=%s error=\"%s\"", node->address,
                      refusal);
    }
}
