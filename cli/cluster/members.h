/* The members of a cluster as its leader reports them, and the nodes that wait
 * to be added. */
#ifndef CLI_CLUSTER_MEMBERS_H
#define CLI_CLUSTER_MEMBERS_H

#include "cli/cluster/view.h"

enum {
    MEMBERS_MAX = 32,
    MEMBER_ROLE_MAX = 16,
    MEMBERS_FIND_MS = 3000 /* until a node that has just started is listed */
};

struct member {
    uint64_t id;
    char address[INFO_TEXT_MAX]; /* for other nodes */
    char role[MEMBER_ROLE_MAX];  /* "voter", "learner", "waiting" */
    char disk[MEMBER_ROLE_MAX];  /* its tag; "none": a seat; "": a plain id */
    uint64_t match; /* last entry that it has, as far as the leader knows */
};

struct members {
    struct member items[MEMBERS_MAX];
    size_t n_items;
    uint64_t leader_id, commit_index;
};

/* Parse the lines of one INFO reply: members if from_leader, else only waiting
 * nodes. Pure. */
void members_parse(struct members *m, const char *reply, bool from_leader);
const struct member *members_find(const struct members *m, uint64_t id);
/* Find by address; waiting selects nodes that wait, or members. */
const struct member *members_at(const struct members *m, const char *address,
                                bool waiting);
/* The only waiting node with this id, or with any (0); NULL: none or several.
 */
const struct member *members_only_waiting(const struct members *m, uint64_t id);
/* The member with a plain id, such as 102 for 2, that may have replaced it. */
const struct member *members_successor(const struct members *m, uint64_t id);
bool member_is_waiting(const struct member *m);
bool member_is_learner(const struct member *m);
/* Whether it was added, but the leader has not found a node at its address. */
bool member_is_unreached(const struct member *m);

/* Ask all nodes, until a leader answers or the deadline. Returns an exit code.
 */
int members_ask(const struct endpoint_list *endpoints, int64_t deadline_ms,
                struct cluster_view *view, struct members *out,
                struct err_info *info);

#endif
