/* The condition of the voters as one node sees it, and the last change of the
 * leader. INFO, the metrics and the status page all show this one assessment.
 *
 * The functions have no I/O. All pointers are borrowed. */
#ifndef NODE_REPORT_CONDITION_H
#define NODE_REPORT_CONDITION_H

#include "node/replica/diagnosis.h"
#include "node/replica/leader_changes.h"
#include "node/report/summary.h"

enum condition_state {
    CONDITION_HEALTHY,
    CONDITION_SICK,
    CONDITION_FULL,       /* its disk */
    CONDITION_LOADING,    /* its snapshots */
    CONDITION_RECOVERING, /* it has just connected, or may not vote */
    CONDITION_ABSENT      /* not connected, or silent */
};

struct condition_voter {
    uint64_t id;
    enum condition_state state;
    enum sickness_cause cause; /* SICKNESS_NONE unless it is sick */
    uint32_t commit_us;        /* or SICKNESS_UNKNOWN */
    uint32_t overdue_ms;       /* as in struct diagnosis_voter */
    bool has_priority;
    uint32_t priority;
};

/* Zeroed at first. */
struct condition {
    unsigned n_voters, n_healthy;
    struct condition_voter voters[CLUSTER_MEMBERS_MAX];
    const struct leader_changes *changes; /* NULL: unknown */
    uint64_t led_ms; /* since the last change of the leader */
};

/* What a node knows of one voter, which may be the node itself. */
struct condition_evidence {
    uint64_t id;
    bool is_self, is_leader, is_connected;
    bool keeps_sick_leader;        /* --replace-sick-leader no */
    bool is_silent;                /* its last summary is out of date */
    const struct summary *summary; /* NULL: it has sent none */
    enum replica_load load;
    const struct diagnosis_voter *diagnosis;
};

void condition_add(struct condition *c, const struct condition_evidence *e);
/* NULL: no voter has this id. */
const struct condition_voter *condition_find(const struct condition *c,
                                             uint64_t id);
/* How many more voters may fail before the healthy ones are no majority. */
unsigned condition_failures_tolerated(const struct condition *c);
const char *condition_state_name(enum condition_state state);

/* Whether clients should avoid a voter: its packets have reached no majority
 * for seconds, while a majority works without it. Slowness is not enough, and
 * neither is a fault that all nodes have. */
bool condition_is_stuck(const struct diagnosis_voter *v);

#endif
