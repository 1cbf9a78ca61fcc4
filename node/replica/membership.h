/* What the leader has found out for the next change; see membership.c. */
#ifndef NODE_REPLICA_MEMBERSHIP_H
#define NODE_REPLICA_MEMBERSHIP_H

#include <stdint.h>

struct membership {
    uint64_t learner_id; /* 0: none */
    /* The commit index at target_ms, which it must reach in time. */
    uint64_t target_index, target_ms;
    /* The entry that shows which voters can append; index 0: none. */
    uint64_t probe_index, probe_term, probe_ms;
    uint64_t change_term, change_ms; /* of the last change that it submitted */
};

#endif
