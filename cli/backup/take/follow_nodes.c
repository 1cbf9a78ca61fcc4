/* The connections of a continuous backup; see follow_nodes.h. */
#include "cli/backup/take/follow_nodes.h"

#include <string.h>

#include "cli/backup/archive.h"
#include "cli/inspect/inspect.h"
#include "cli/output/clock.h"

enum { N_RANKS = 4 };

static void add_endpoint(struct endpoint_list *list, const struct endpoint *e)
{
    if (list->n_items < ENDPOINT_LIST_MAX && !endpoint_list_has(list, e)) {
        list->items[list->n_items++] = *e;
    }
}

/* Return the order in which to read from nodes; lower is better. Followers come
 * before the leader, which is busier, and before learners, which may be far
 * away. Nodes whose hash of the data disagrees with that of other nodes come
 * last. */
static int rank(const struct node_info *n)
{
    return n->divergence != INFO_AGREES    ? 3
           : n->role == INFO_ROLE_FOLLOWER ? 0
           : n->role == INFO_ROLE_LEADER   ? 1
                                           : 2;
}

static void connect_node(struct follow_nodes *f, const struct cluster_node *n,
                         struct err_info *info)
{
    struct follow_node *node = &f->items[f->n_items];
    memset(node, 0, sizeof *node);
    if (conn_open(&node->source.conn, &n->endpoint,
                  clock_now_ms() + CLUSTER_NODE_MS, info) == 0) {
        f->n_items++;
    } else {
        conn_close(&node->source.conn);
    }
}

static bool takes_part(const struct cluster_node *n)
{
    return n->reachable && n->info.refusal[0] == '\0';
}

/* Set f->members to the connected nodes. If a member could not be reached, also
 * keep the earlier addresses. */
static void update_members(struct follow_nodes *f)
{
    struct endpoint_list before = f->members;
    f->members.n_items = 0;
    for (size_t i = 0; i < f->n_items; i++) {
        add_endpoint(&f->members, &f->items[i].source.conn.peer);
    }
    for (size_t i = 0; f->lacks_member && i < before.n_items; i++) {
        add_endpoint(&f->members, &before.items[i]);
    }
}

/* Write the error message for the case that no node can be used. */
static void explain(const struct cluster_view *view, struct err_info *info)
{
    const struct cluster_node *first = &view->nodes[0];
    const char *why = view->n_nodes == 0 ? ""
                      : first->reachable ? first->info.refusal
                                         : first->error.message;
    err_set(info, ERR_IO, "no node of the cluster is reachable%s%.400s",
            why[0] != '\0' ? ": " : "", why);
}

int follow_nodes_connect(struct follow_nodes *f, const struct log_position *end,
                         const char *dir, struct err_info *info)
{
    struct endpoint_list all = f->members;
    char id[2 * SNAPSHOT_CLUSTER_ID_SIZE + 1];
    uint64_t n_members = 1;
    bool has_other = false;
    follow_nodes_close(f);
    for (size_t i = 0; i < f->given->n_items; i++) {
        add_endpoint(&all, &f->given->items[i]);
    }
    cluster_view_ask(&f->view, &all, CLUSTER_NODE_MS);
    if (cluster_view_refused(&f->view, info)) {
        return ERR_ACCESS;
    }
    if (end->index == 0 && source_has_two_clusters(&f->view, info)) {
        return ERR_CLUSTER;
    }
    explain(&f->view, info);
    inspect_hex(id, end->cluster_id, sizeof end->cluster_id);
    for (size_t k = 0; k < N_RANKS * f->view.n_nodes; k++) {
        const struct cluster_node *n = &f->view.nodes[k % f->view.n_nodes];
        if (!takes_part(n) || (size_t)rank(&n->info) != k / f->view.n_nodes) {
            continue;
        }
        if (end->index != 0 && strcmp(n->info.cluster_id, id) != 0) {
            has_other = has_other || n->info.leader_id != 0;
            continue;
        }
        n_members =
            n->info.n_members > n_members ? n->info.n_members : n_members;
        connect_node(f, n, info);
    }
    f->lacks_member = f->n_items < n_members;
    update_members(f);
    return f->n_items > 0 ? 0
           : has_other ? err_set(info, ERR_CLUSTER, ARCHIVE_OTHER_CLUSTER, dir)
                       : ERR_IO;
}

void follow_nodes_report(struct follow_nodes *f, uint64_t reader_id,
                         uint64_t index, int64_t age_ms, bool is_done)
{
    bool reports_doubt = is_done || f->is_doubtful || f->was_doubtful;
    f->was_doubtful = f->is_doubtful;
    for (size_t i = 0; i < f->n_items; i++) {
        struct source *s = &f->items[i].source;
        struct err_info ignored;
        s->timeout_ms = CLUSTER_NODE_MS;
        if (conn_is_open(&s->conn) &&
            (source_stored(s, reader_id, index, age_ms, &ignored) != 0 ||
             (reports_doubt &&
              source_doubtful(s, f->is_doubtful, &ignored) != 0) ||
             (is_done && source_done(s, &ignored) != 0))) {
            conn_close(&s->conn);
            f->lacks_member = true;
        }
    }
}

void follow_nodes_close(struct follow_nodes *f)
{
    for (size_t i = 0; i < f->n_items; i++) {
        conn_close(&f->items[i].source.conn);
    }
    f->n_items = 0;
}
