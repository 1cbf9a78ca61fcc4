/* Judges a cluster; see judge.h. */
#include "cli/cluster/judge.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "cli/cluster/voters.h"

#define FAULT(v, node, ...) add(v, FINDING_FAULT, "health", node, __VA_ARGS__)

/* In the text, the first "; " begins the advice. */
__attribute__((format(printf, 5, 6))) static void
add(struct verdict *v, enum finding_level level, const char *check,
    const struct cluster_node *node, const char *format, ...)
{
    if (v->n_findings == VERDICT_FINDINGS_MAX) {
        return;
    }
    struct finding *f = &v->findings[v->n_findings++];
    va_list args;

    *f = (struct finding){.level = level, .check = check, .node = node};
    va_start(args, format);
    (void)vsnprintf(f->text, sizeof f->text, format, args);
    va_end(args);
    const char *end = strstr(f->text, "; ");
    f->problem_size = end ? (int)(end - f->text) : (int)strlen(f->text);
}

static void find_node_faults(struct verdict *v, const struct cluster_node *node,
                             bool lacks_majority)
{
    const struct node_info *info = &node->info;
    char name[ENDPOINT_TEXT_MAX];

    endpoint_format(name, &node->endpoint);
    if (node->is_loading) {
        FAULT(v, node,
              "node %" PRIu64 " is loading its data; wait until it is ready "
              "before you stop another node",
              info->node_id);
    } else if (cluster_node_is_silent(node)) {
        FAULT(v, node,
              "%s; the node hangs or is still loading its data, so see its "
              "server log",
              node->error.message);
    } else if (cluster_node_refuses(node)) {
        FAULT(v, node,
              "%s; the node runs, so give all nodes and concordctl the same "
              "login and TLS settings",
              node->error.message);
    } else if (!node->reachable) {
        FAULT(v, node, "%s; %s, or correct --endpoints and the login",
              node->error.message,
              node->is_up ? "check its network" : "start the node");
    } else if (lacks_majority && strstr(info->refusal, "concordctl member")) {
        FAULT(v, node, "%s cannot join without a leader; recover the majority",
              name);
    } else if (info->refusal[0] != '\0') {
        FAULT(v, node, "%s: %s", name, info->refusal);
    } else if (info->voting_suspended != 0) {
        FAULT(v, node, "%s does not vote until it has caught up", name);
    }
    if (info->files_damaged != 0) {
        add(v, FINDING_FAULT, "damage", node,
            "%s has damaged files, not yet written again from memory; do not "
            "restart the node; see 'Damaged files' in docs/RECOVERY.md",
            name);
    }
}

/* Find the first condition that a cluster without other faults still lacks. */
static void find_delay(struct verdict *v, const struct cluster_view *view,
                       size_t n_nodes, uint64_t applied_min)
{
    char name[ENDPOINT_TEXT_MAX];

    if (n_nodes == 0 && view->leader >= 0) {
        n_nodes = view->nodes[view->leader].info.n_members;
    }
    if (view->n_nodes == 0 || (n_nodes > 0 && view->n_nodes != n_nodes)) {
        FAULT(v, NULL, "%zu of %zu nodes are reachable", view->n_nodes,
              n_nodes);
    } else if (view->leader < 0) {
        FAULT(v, NULL, "no leader is elected");
    }
    for (size_t i = 0; i < view->n_nodes && v->n_findings == 0; i++) {
        const struct node_info *leader = &view->nodes[view->leader].info;
        const struct node_info *info = &view->nodes[i].info;

        endpoint_format(name, &view->nodes[i].endpoint);
        if (info->leader_id != leader->node_id || info->term != leader->term) {
            FAULT(v, NULL,
                  "%s does not follow node %" PRIu64
                  ", the leader of term %" PRIu64,
                  name, leader->node_id, leader->term);
        } else if (info->applied_index < applied_min) {
            FAULT(v, NULL, "%s has applied %" PRIu64 " of %" PRIu64 " entries",
                  name, info->applied_index, applied_min);
        }
    }
}

/* Whether only empty nodes answer, and they begin no cluster. If the only one
 * has met a member, the endpoints just lack the rest of its cluster. */
static bool has_no_data(const struct cluster_view *view)
{
    size_t n_excluded = 0;
    bool is_unanswered = false;

    for (size_t i = 0; i < view->n_nodes; i++) {
        const struct node_info *info = &view->nodes[i].info;

        if (view->nodes[i].reachable &&
            (info->role != INFO_ROLE_WAITING || info->n_voters > 0)) {
            return false;
        }
        n_excluded += strstr(info->refusal, "concordctl member") != NULL;
        is_unanswered |= strstr(info->refusal, "no member has answer") != NULL;
    }
    return is_unanswered || n_excluded > 1;
}

static bool all_answer(const struct cluster_view *view)
{
    for (size_t i = 0; i < view->n_nodes; i++) {
        if (!view->nodes[i].reachable) {
            return false;
        }
    }
    return true;
}

static void find_faults(struct verdict *v, const struct cluster_view *view)
{
    struct voters_fault fault;
    struct err_info why;

    if (cluster_view_divergence(view, &why) != INFO_AGREES) {
        FAULT(v, NULL, "%s", why.message);
    }
    for (size_t i = 0; voters_cut_link(view, i, &fault); i++) {
        FAULT(v, NULL, "%s; %s", fault.problem, fault.advice);
    }
    /* Nodes that refuse access may be a working majority with all data. */
    bool lacks_majority =
        !view->has_refusal && (voters_await_repair(view, &fault) ||
                               voters_lack_majority(view, &fault));
    if (lacks_majority) {
        FAULT(v, NULL,
              "%s; %s: stop all nodes, and run 'concordctl salvage "
              "--majority-lost DIR...', or with compose 'scripts/cluster "
              "salvage'; see 'Loss of a majority' in docs/RECOVERY.md",
              fault.problem, fault.advice);
    } else if (!view->has_refusal && has_no_data(view)) {
        lacks_majority = true;
        FAULT(v, NULL,
              "no node that answers has data; %scheck --endpoints, --data-dir "
              "and the volumes; only if all data are lost: start all nodes "
              "with empty directories and without --join, and run 'concordctl "
              "restore BACKUP --online', or with compose 'scripts/cluster "
              "restore BACKUP'; see 'Restore' in docs/BACKUP.md",
              all_answer(view) ? "" : "start the other nodes; ");
    }
    for (size_t i = 0; i < view->n_nodes; i++) {
        find_node_faults(v, &view->nodes[i], lacks_majority);
    }
    if (!cluster_view_agrees(view, &why) || !cluster_view_commits(view, &why)) {
        FAULT(v, NULL, "%s", why.message);
    }
}

/* A sick voter may not answer, so the report of the witness counts. */
static void find_warnings(struct verdict *v, const struct cluster_node *node,
                          const struct node_info *witness)
{
    const struct node_info *info = &node->info;
    const struct info_voter *voter = info_voter(witness, info->node_id);
    char text[EXPLAIN_MAX];

    if (info == witness && strcmp(info->closed_by, "restore") == 0) {
        add(v, FINDING_WARNING, "restore", node,
            "reads and writes are refused because the cluster is closed until "
            "a restore has finished; if 'concordctl restore --online' has "
            "stopped, run it again");
    } else if (info == witness && strcmp(info->closed_by, "move") == 0) {
        add(v, FINDING_WARNING, "move", node,
            "writes are refused during a move from Redis; if 'concordctl "
            "import --follow' has stopped, run it again; end the move with "
            "--finish or --abort");
    }
    if (info->are_writes_paused) {
        add(v, FINDING_WARNING, "pause", node,
            "writes are paused on node %" PRIu64
            "; to end that, run 'concordctl exec CLIENT UNPAUSE'",
            info->node_id);
    }
    if (info->no_space != 0) {
        add(v, FINDING_WARNING, "disk", node,
            "the disk is full on node %" PRIu64
            "; delete keys, or free or add disk space",
            info->node_id);
    }
    /* The lowest limit of the voters holds on all nodes, so name its node. */
    if (info->memory_stage != 0 && info->own_memory_max <= info->memory_max) {
        add(v, FINDING_WARNING, "memory", node,
            "the memory is full on node %" PRIu64
            "; delete keys, or add memory and raise --memory-max",
            info->node_id);
    }
    if (explain_sickness(voter, text)) {
        bool leads = voter->id == witness->leader_id;
        bool may_be_far = !leads && strcmp(voter->sickness, "link") == 0;

        add(v, may_be_far ? FINDING_NOTE : FINDING_WARNING, "sick", node,
            "%s%s %s", text,
            leads ? ", and it still leads; run 'concordctl leader transfer'; "
                    "then"
                  : ";",
            explain_remedy(voter));
    }
    if (explain_disk(info, text)) {
        add(v, FINDING_NOTE, "disk", node, "%s", text);
    }
}

bool cluster_judge(const struct cluster_view *view, size_t n_nodes,
                   uint64_t applied_min, struct verdict *out)
{
    const struct node_info *witness = cluster_view_witness(view);
    char text[EXPLAIN_MAX];

    out->n_findings = 0;
    find_faults(out, view);
    if (out->n_findings == 0) {
        find_delay(out, view, n_nodes, applied_min);
    }
    bool is_healthy = out->n_findings == 0;
    for (size_t i = 0; i < view->n_nodes; i++) {
        find_warnings(out, &view->nodes[i], witness);
    }
    if ((view->leader >= 0 || !view->has_refusal) &&
        explain_tolerance(witness, text)) {
        add(out, FINDING_NOTE, "health", NULL, "%s", text);
    }
    return is_healthy;
}
