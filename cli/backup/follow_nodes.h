/* The connections of a continuous backup: one to each node that is reachable.
 *
 * It reads entries from one node, and reports its position to all of them, so
 * that each can take over. Members are found as `status` finds them and are
 * kept as endpoints, so the backup outlives those that it was given. */
#ifndef CLI_BACKUP_FOLLOW_NODES_H
#define CLI_BACKUP_FOLLOW_NODES_H

#include "cli/backup/log_file.h"
#include "cli/backup/source.h"
#include "cli/cluster/view.h"

struct follow_node {
    struct source source; /* its connection is closed after an error */
    bool is_checked;      /* by log_copy_check, over this connection */
};

/* Begin with zeroes and `given`. */
struct follow_nodes {
    const struct endpoint_list *given; /* retained */
    struct endpoint_list members;      /* that were last seen */
    struct cluster_view view;
    /* In the order in which to read from them: followers first. */
    struct follow_node items[2 * ENDPOINT_LIST_MAX];
    size_t n_items;
    bool lacks_member; /* one could not be reached */
};

/* Close all connections, find the nodes, and connect to those of the cluster of
 * `end`, or of any if its index is 0. Errors: ERR_IO there is none; ERR_ACCESS;
 * ERR_CLUSTER only another cluster works, or two do and `end` does not decide.
 */
int follow_nodes_connect(struct follow_nodes *f, const struct log_mark *end,
                         const char *dir, struct err_info *info);
/* Call source_stored on each connection. */
void follow_nodes_report(struct follow_nodes *f, uint64_t reader_id,
                         uint64_t index, int64_t age_ms);
void follow_nodes_close(struct follow_nodes *f);

#endif
