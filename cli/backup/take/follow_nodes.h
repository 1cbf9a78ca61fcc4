/* The connections of a continuous backup: one to each reachable node.
 *
 * The backup reads entries from one node, and reports its position to all
 * nodes, so that any of them can take over. It finds the members as `concordctl
 * status` does and keeps their addresses. So it continues even after all nodes
 * of --endpoints have been replaced. */
#ifndef CLI_BACKUP_TAKE_FOLLOW_NODES_H
#define CLI_BACKUP_TAKE_FOLLOW_NODES_H

#include "cli/backup/log_file.h"
#include "cli/backup/source.h"
#include "cli/cluster/view.h"

struct follow_node {
    struct source source; /* its connection is closed after an error */
    bool is_checked;      /* log_copy_check has passed on this connection */
};

/* The caller zeroes this struct and sets `given`. */
struct follow_nodes {
    /* The addresses from --endpoints; not copied. */
    const struct endpoint_list *given;
    struct endpoint_list members; /* the members that were last seen */
    struct cluster_view view;
    /* The connected nodes, in the order in which to read from them: followers
     * first. */
    struct follow_node items[2 * ENDPOINT_LIST_MAX];
    size_t n_items;
    bool lacks_member; /* a member could not be reached */
    bool is_doubtful;  /* the history; the caller sets it before a report */
    bool was_doubtful; /* at the last report */
};

/* Close all connections, find the nodes, and connect to those of the cluster
 * that `end` names. If end->index is 0, accept any cluster. Errors: ERR_IO no
 * node is reachable; ERR_ACCESS; ERR_CLUSTER only another cluster answers, or
 * two clusters answer and end->index is 0. */
int follow_nodes_connect(struct follow_nodes *f, const struct log_position *end,
                         const char *dir, struct err_info *info);
/* Report the stored index to each node (source_stored), and with is_done also a
 * completed backup (source_done). */
void follow_nodes_report(struct follow_nodes *f, uint64_t reader_id,
                         uint64_t index, int64_t age_ms, bool is_done);
void follow_nodes_close(struct follow_nodes *f);

#endif
