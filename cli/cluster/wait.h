/* Waiting for a leader or a healthy cluster. */
#ifndef CLI_CLUSTER_WAIT_H
#define CLI_CLUSTER_WAIT_H

#include "cli/cluster/view.h"

enum { CLUSTER_POLL_MS = 100 };

/* Wait until a node leads in a term above after_term (0: any). Returns
 * an exit code: OK, INTERRUPTED or UNREACHABLE. view is the last one of
 * cluster_view_ask_leader. */
int cluster_wait_leader(const struct endpoint_list *endpoints,
                        uint64_t after_term, int64_t deadline_ms,
                        struct cluster_view *view, struct err_info *info);

struct cluster_wait {
    const struct endpoint_list *endpoints; /* borrowed */
    size_t n_nodes;                        /* 0: all members */
    bool same_hash;
    int64_t deadline_ms;
    /* Called in each round; false ends the wait with REFUSED. May be NULL. */
    bool (*may_continue)(void *data, struct err_info *info);
    void *data;
};

/* Wait until the cluster is healthy (cluster_judge). Each node must have
 * applied what was committed one round before, because under load the newest
 * commit is always ahead. It must also have applied the log that the leader had
 * when first seen, because a new leader does not know what is committed.
 * Returns an exit code: OK, INTERRUPTED, UNREACHABLE at the deadline, or
 * REFUSED (the data differ, or may_continue returned false). */
int cluster_wait_healthy(const struct cluster_wait *wait,
                         struct cluster_view *view, struct err_info *info);

#endif
