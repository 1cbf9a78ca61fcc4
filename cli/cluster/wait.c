/* Waiting for a leader or a healthy cluster; see wait.h. */
#include "cli/cluster/wait.h"

#include <inttypes.h>

#include "cli/cluster/judge.h"
#include "cli/output/clock.h"
#include "cli/verb/exit_code.h"
#include "util/number.h"

/* Pause before the next round; an exit code if there is none. */
static int next_round(int64_t deadline_ms, struct err_info *info)
{
    if (clock_interrupted()) {
        err_set(info, ERR_STOPPED, "interrupted");
        return EXIT_CODE_INTERRUPTED;
    }
    if (clock_now_ms() >= deadline_ms) {
        return EXIT_CODE_UNREACHABLE;
    }
    clock_pause(CLUSTER_POLL_MS, deadline_ms);
    return EXIT_CODE_OK;
}

static bool is_followed(const struct cluster_view *view, uint64_t id)
{
    for (size_t i = 0; id != 0 && i < view->n_nodes; i++) {
        if (view->nodes[i].reachable && view->nodes[i].info.leader_id == id) {
            return true;
        }
    }
    return false;
}

static void explain_missing_leader(const struct cluster_view *view,
                                   struct err_info *info)
{
    for (size_t i = 0; i < view->n_nodes; i++) {
        const struct cluster_node *node = &view->nodes[i];

        if (!node->reachable && is_followed(view, node->info.node_id)) {
            err_set(info, ERR_AGAIN,
                    "no leader is reachable; the nodes follow node %" PRIu64
                    ": %.400s",
                    node->info.node_id, node->error.message);
            return;
        }
    }
    err_set(info, ERR_AGAIN, "no leader: %.400s",
            view->n_nodes > 0 && !view->nodes[0].reachable
                ? view->nodes[0].error.message
                : "the reachable nodes have not elected one");
}

int cluster_wait_leader(const struct endpoint_list *endpoints,
                        uint64_t after_term, int64_t deadline_ms,
                        struct cluster_view *view, struct err_info *info)
{
    int code = EXIT_CODE_OK;
    while (code == EXIT_CODE_OK) {
        cluster_view_ask_leader(view, endpoints);
        if (cluster_view_refused(view, info)) {
            return EXIT_CODE_REFUSED;
        }
        if (view->leader >= 0 &&
            (after_term == 0 ||
             view->nodes[view->leader].info.term > after_term)) {
            return EXIT_CODE_OK;
        }
        if (view->leader >= 0) {
            err_set(info, ERR_AGAIN, "node %" PRIu64 " is still the leader",
                    view->nodes[view->leader].info.node_id);
        } else {
            explain_missing_leader(view, info);
        }
        code = next_round(deadline_ms, info);
    }
    return code;
}

static bool is_healthy(const struct cluster_view *view, size_t n_nodes,
                       uint64_t applied_min, struct err_info *why)
{
    static struct verdict verdict; /* large */
    if (!cluster_judge(view, n_nodes, applied_min, &verdict)) {
        err_set(why, ERR_AGAIN, "%.500s", verdict.findings[0].text);
        return false;
    }
    return true;
}

int cluster_wait_healthy(const struct cluster_wait *wait,
                         struct cluster_view *view, struct err_info *info)
{
    uint64_t commit = UINT64_MAX; /* of the previous round; unknown at first */
    uint64_t term = 0,
             inherited = 0; /* a leader's last entry when first seen */
    int code = EXIT_CODE_OK;
    err_set(info, ERR_AGAIN, "no time for a second check");
    while (code == EXIT_CODE_OK) {
        cluster_view_ask(view, wait->endpoints, CLUSTER_NODE_MS);
        if (cluster_view_refused(view, info) ||
            cluster_view_divergence(view, info) == INFO_DIVERGED) {
            return EXIT_CODE_REFUSED;
        }
        if (view->leader >= 0 && view->nodes[view->leader].info.term != term) {
            term = view->nodes[view->leader].info.term;
            inherited = view->nodes[view->leader].info.last_index;
        }
        bool healthy = is_healthy(
            view, wait->n_nodes,
            commit == UINT64_MAX ? 0 : number_max(commit, inherited), info);
        if (healthy && wait->same_hash) {
            enum cluster_hash hash = cluster_view_hash(view, info);
            if (hash == CLUSTER_HASH_DIFFERS) {
                return EXIT_CODE_REFUSED;
            }
            healthy = hash == CLUSTER_HASH_SAME;
        }
        if (healthy && commit != UINT64_MAX) {
            return EXIT_CODE_OK;
        }
        commit = cluster_view_commit(view);
        if (wait->may_continue != NULL &&
            !wait->may_continue(wait->data, info)) {
            return EXIT_CODE_REFUSED;
        }
        code = next_round(wait->deadline_ms, info);
    }
    return code;
}
