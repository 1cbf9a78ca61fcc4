/* Judges a cluster and gives the advice, for status, doctor and wait-healthy.
 * No state and no I/O.
 *
 * An advised command must work in the state of the whole cluster, which a
 * single node may not know. tests/cluster/test_advice.py runs these commands.
 */
#ifndef CLI_CLUSTER_JUDGE_H
#define CLI_CLUSTER_JUDGE_H

#include "cli/cluster/view.h"

enum { VERDICT_FINDINGS_MAX = 48 };

enum finding_level {
    FINDING_FAULT,   /* the cluster is not healthy */
    FINDING_WARNING, /* needs action, which may be the restart of a node */
    FINDING_NOTE     /* may be intended */
};

struct finding {
    enum finding_level level;
    const char *check;               /* its name in doctor; static */
    const struct cluster_node *node; /* in the view; NULL: the cluster */
    char text[2 * ERR_MESSAGE_MAX];  /* "problem; advice", or only a problem */
    int problem_size;
};

/* Faults come first, and a cause precedes its effects. Findings beyond the
 * limit are dropped. */
struct verdict {
    struct finding findings[VERDICT_FINDINGS_MAX];
    size_t n_findings;
};

/* Returns whether there is no fault: n_nodes nodes (0: all members) are
 * reachable and intact, follow one leader, and have applied the entry
 * applied_min, and all voters vote and reach each other. */
bool cluster_judge(const struct cluster_view *view, size_t n_nodes,
                   uint64_t applied_min, struct verdict *out);

#endif
