/* The steps of the concordctl subcommands that change the members of a cluster.
 * All can be repeated: the leader accepts a change that was already made. Each
 * returns an exit code. */
#ifndef CLI_CLUSTER_MEMBER_CHANGE_H
#define CLI_CLUSTER_MEMBER_CHANGE_H

#include "cli/cluster/members.h"
#include "cli/verb/verb.h"

/* The state of one change of the members. It is too large for the stack. */
struct member_call {
    const struct invocation *in;
    int64_t deadline_ms;
    struct cluster_view view; /* the nodes as last seen */
    struct members members;   /* the members as last seen */
    struct err_info info;     /* why a step has failed */
};

void member_call_init(struct member_call *c, const struct invocation *in);
/* Report a failure, or finish the output. */
int member_call_finish(const struct member_call *c, int code);
/* Check a node id or an address from the command line, and print an error if it
 * is invalid. `address` may be NULL. */
int member_parse_id(const char *text, uint64_t *id);
int member_check_address(const char *address);

/* Update c->view and c->members. If address is not NULL, also make the leader
 * look for an empty node there; a later call lists that node. */
int member_call_ask(struct member_call *c, const char *address);
/* Return the info of a member if it is reachable and follows the leader; else
 * NULL. */
const struct node_info *member_call_node(const struct member_call *c,
                                         uint64_t id);

/* Send CONCORDKV MEMBER <verb> <id> [<address>]. */
int member_call_change(struct member_call *c, const char *verb, uint64_t id,
                       const char *address);
/* Add an empty node, and wait until the leader has reached it. Without
 * --timeout, wait at most 2 minutes. */
int member_call_add(struct member_call *c, const struct member *node);
/* Promote a learner once it has caught up, and show its progress until then. */
int member_call_promote(struct member_call *c, uint64_t id);
/* Ask the leader to transfer its leadership. A failure is ignored; the next
 * step reports it if it matters. */
void member_call_transfer(struct member_call *c);

#endif
