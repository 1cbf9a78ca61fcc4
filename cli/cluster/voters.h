/* Finds what keeps the voters from electing a leader, now or after the next
 * restart, by comparing their reports. No state and no I/O; all pointers are
 * borrowed. */
#ifndef CLI_CLUSTER_VOTERS_H
#define CLI_CLUSTER_VOTERS_H

#include "cli/cluster/explain.h"
#include "cli/cluster/view.h"

struct voters_fault {
    char problem[EXPLAIN_MAX], advice[EXPLAIN_MAX];
};

/* Describe the cut link with this index, from 0; false after the last. A link
 * is cut if both voters are reachable, but one does not hear the other. */
bool voters_cut_link(const struct cluster_view *view, size_t index,
                     struct voters_fault *out);

/* Whether there is no leader, and at least half of the voters have suspended
 * their voting. */
bool voters_await_repair(const struct cluster_view *view,
                         struct voters_fault *out);

/* Whether at least half of the voters are absent, empty or suspended. A voter
 * that answers but has a cut link does not count. */
bool voters_lack_majority(const struct cluster_view *view,
                          struct voters_fault *out);

#endif
