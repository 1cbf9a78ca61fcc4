/* Operations on the nodes of a local cluster. They report failures on stderr
 * and return exit codes. */
#ifndef CLI_LOCAL_NODES_H
#define CLI_LOCAL_NODES_H

#include "cli/local/local.h"
#include "cli/verb/verb.h"

enum { LOCAL_PROCESS_POLL_MS = 20, LOCAL_KILL_WAIT_MS = 5000 };

/* A set of node numbers. */
struct node_set {
    uint64_t bits[LOCAL_NODES_MAX / 64 + 1];
};

void node_set_add(struct node_set *s, uint64_t node);
bool node_set_has(const struct node_set *s, uint64_t node);
bool node_set_is_empty(const struct node_set *s);

/* Load the cluster in --dir and, if lock is set, lock it. */
int local_open(const struct invocation *in, struct local *l, bool lock);

/* The node that the first argument names: a number, or the leader. */
int local_choose_node(const struct invocation *in, const struct local *l,
                      uint64_t *node);

struct node_set local_running(const struct local *l);

/* Send a signal, then wait until the process has ended (SIGKILL), is stopped
 * (SIGSTOP) or continues (SIGCONT). */
int local_signal(const struct local *l, uint64_t node, int number);

/* Send SIGTERM to the nodes of the set, and SIGKILL to those that still run at
 * the deadline. */
int local_stop(const struct local *l, const struct node_set *which,
               int64_t deadline_ms);

/* Wait until the cluster is healthy. If one of the watched nodes ends, print
 * the end of its log and fail. */
int local_wait_up(const struct invocation *in, const struct local *l,
                  const struct node_set *watched, uint64_t *leader_id);

/* Print all nodes as a listing, and the gateway as a last row without an id. */
void local_print_nodes(const struct invocation *in, const struct local *l);

#endif
