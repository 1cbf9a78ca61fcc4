/* Keeps a write out of the log if its ACL user changes between the check of its
 * rights and its place in the log.
 *
 * The node of the client checks the rights, and reports through which index it
 * has applied the log. The leader refuses the write if a change of that user
 * is queued, or has a higher index. The node then applies the change, checks
 * again (node/client/access/revoke.h), and repeats the write if it is still
 * allowed.
 *
 * The names of users are hashed into 64 groups (user_group), and changes are
 * tracked only by group. So a change can also delay the writes of another user
 * until it is applied.
 *
 * Thread: the loop. */
#ifndef NODE_LEADER_USERS_H
#define NODE_LEADER_USERS_H

#include "node/command/proposal.h"
#include "node/command/user.h"

struct leader;

struct users {
    /* For each group: its changes in the queue, and the indexes of its last
     * change that was submitted in this term, and that was applied. */
    size_t n_queued[USER_GROUPS];
    uint64_t submitted[USER_GROUPS], applied[USER_GROUPS];
    uint64_t index;          /* of the latest entry that began to be applied */
    uint64_t snapshot_index; /* the changes through this entry are unknown */
};

/* One bit for each group that a proposal changes. */
uint64_t users_changed_by(const struct proposal *p);
/* A write that changes these groups has entered the queue, or left it. index:
 * that of its entry; 0: it has none. */
void users_queued(struct leader *l, uint64_t groups);
void users_taken(struct leader *l, uint64_t groups, uint64_t index);
/* As the events of struct replica_writer, which every node gets. */
void users_applying(struct leader *l, uint64_t index);
void users_applied(struct leader *l, const struct proposal *p);
void users_reset(struct leader *l);

#endif
