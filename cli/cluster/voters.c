/* Cut links, and suspended or missing voters; see voters.h. */
#include "cli/cluster/voters.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static bool is_voter(const struct node_info *node)
{
    return node->role == INFO_ROLE_LEADER || node->role == INFO_ROLE_FOLLOWER ||
           node->role == INFO_ROLE_CANDIDATE;
}

/* A peer gets as much time for a probe as concordctl gives it for INFO. */
static bool misses(const struct node_info *node, const struct node_info *other)
{
    const struct info_voter *seen = info_voter(node, other->node_id);

    return strcmp(seen->state, "absent") == 0 ||
           seen->overdue_ms >= CLUSTER_NODE_MS;
}

static bool is_cut(const struct node_info *a, const struct node_info *b)
{
    return is_voter(a) && is_voter(b) &&
           strcmp(a->cluster_id, b->cluster_id) == 0 &&
           (misses(a, b) || misses(b, a));
}

/* The id of a healthy voter without a cut link; 0: none. */
static uint64_t find_better_leader(const struct cluster_view *view,
                                   const struct node_info *leader)
{
    for (unsigned i = 0; i < leader->n_voters; i++) {
        const struct info_voter *v = &leader->voters[i];
        const struct node_info *node = cluster_view_info(view, v->id);
        bool is_better = node != NULL && strcmp(v->state, "healthy") == 0;

        for (size_t k = 0; is_better && k < view->n_nodes; k++) {
            is_better = !is_cut(node, &view->nodes[k].info);
        }
        if (is_better) {
            return v->id;
        }
    }
    return 0;
}

static void describe_link(const struct cluster_view *view,
                          const struct node_info *a, const struct node_info *b,
                          struct voters_fault *out)
{
    const struct node_info *leader =
        view->leader >= 0 ? &view->nodes[view->leader].info : NULL;
    uint64_t id =
        a == leader || b == leader ? find_better_leader(view, leader) : 0;
    char transfer[EXPLAIN_MAX / 2] = "";

    if (id != 0) {
        (void)snprintf(transfer, sizeof transfer,
                       "run 'concordctl leader transfer %" PRIu64 "', and ",
                       id);
    }
    (void)snprintf(out->problem, sizeof out->problem,
                   "nodes %" PRIu64 " and %" PRIu64 " do not reach each other",
                   a->node_id, b->node_id);
    (void)snprintf(
        out->advice, sizeof out->advice,
        "%scheck their link and server logs before you restart a node",
        transfer);
}

bool voters_cut_link(const struct cluster_view *view, size_t index,
                     struct voters_fault *out)
{
    for (size_t i = 0; i < view->n_nodes; i++) {
        for (size_t k = i + 1; k < view->n_nodes; k++) {
            const struct node_info *a = &view->nodes[i].info;
            const struct node_info *b = &view->nodes[k].info;

            if (is_cut(a, b) && index-- == 0) {
                describe_link(view, a, b, out);
                return true;
            }
        }
    }
    return false;
}

bool voters_await_repair(const struct cluster_view *view,
                         struct voters_fault *out)
{
    size_t n_voters = 0, n_suspended = 0;

    for (size_t i = 0; i < view->n_nodes; i++) {
        const struct node_info *node = &view->nodes[i].info;

        /* A node that has set its log aside may not know that it is a voter. */
        n_voters +=
            node->role != INFO_ROLE_LEARNER || node->voting_suspended != 0;
        n_suspended += node->voting_suspended != 0;
    }
    if (view->leader >= 0 || n_suspended == 0 || 2 * n_suspended < n_voters) {
        return false;
    }
    (void)snprintf(out->problem, sizeof out->problem,
                   "%zu of %zu nodes may have lost entries, and do not vote",
                   n_suspended, n_voters);
    (void)snprintf(out->advice, sizeof out->advice,
                   "start all nodes; if none leads then, salvage them");
    return true;
}

bool voters_lack_majority(const struct cluster_view *view,
                          struct voters_fault *out)
{
    const struct node_info *witness = cluster_view_witness(view);
    unsigned n = witness->n_voters, n_empty = 0, n_missing = 0;

    for (unsigned i = 0; i < n; i++) {
        const struct info_voter *v = &witness->voters[i];
        const struct node_info *node = cluster_view_info(view, v->id);

        if (strcmp(v->state, "absent") == 0 && !(node && is_voter(node))) {
            n_empty += node != NULL && node->role == INFO_ROLE_WAITING;
            n_missing++;
        } else if (node != NULL && view->leader < 0) {
            n_missing += node->voting_suspended != 0;
        }
    }
    /* A learner or a rejected node is not connected to every working voter. */
    if (n == 0 || 2 * n_missing < n ||
        (!is_voter(witness) &&
         (witness->role != INFO_ROLE_LEARNER || witness->leader_id != 0))) {
        return false;
    }
    bool is_lost = 2 * n_empty >= n;
    (void)snprintf(out->problem, sizeof out->problem, "%u of %u voters %s",
                   is_lost ? n_empty : n_missing, n,
                   is_lost ? "have no data" : "are missing or cannot vote");
    (void)snprintf(out->advice, sizeof out->advice,
                   "%s; only if their data are lost, salvage the rest",
                   is_lost ? "check their --data-dir and volumes"
                           : "start them, and check their network");
    return true;
}
