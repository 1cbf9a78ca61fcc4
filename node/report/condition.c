/* Assesses the condition of each voter, for INFO, the metrics and the status
 * page. */
#include "node/report/condition.h"

#include <assert.h>

#include "node/replica/successor.h"
#include "util/number.h"

enum { STUCK_MS = 3000 };

bool condition_is_stuck(const struct diagnosis_voter *v)
{
    return v->cause != SICKNESS_NONE && v->now.is_slow &&
           v->now.stuck_ms >= STUCK_MS;
}

/* The priority 0 declares that a follower is far away by design. So does a
 * priority above the default, if slow leaders are not replaced. */
static bool is_far_by_design(const struct condition_evidence *e)
{
    uint32_t priority = e->diagnosis->report.priority;

    return (priority == 0 && !e->is_leader) ||
           (e->keeps_sick_leader && priority > SUCCESSOR_PRIORITY_DEFAULT);
}

/* A learner takes no part in the probes, so it relies on the voter's summary.
 */
static enum sickness_cause cause_of(const struct condition_evidence *e)
{
    const struct diagnosis_voter *d = e->diagnosis;

    if (!d->is_known) {
        uint64_t cause = e->summary != NULL && !e->is_self && !e->is_silent &&
                                 e->is_connected
                             ? e->summary->numbers[SUMMARY_sickness_code]
                             : SICKNESS_NONE;

        return cause < SICKNESS_N_CAUSES ? (enum sickness_cause)cause
                                         : SICKNESS_LINK;
    }
    return d->cause == SICKNESS_LINK && is_far_by_design(e) &&
                   !condition_is_stuck(d)
               ? SICKNESS_NONE
               : d->cause;
}

/* The connections of a sick voter may close again and again, and its summaries
 * may be lost. So its diagnosis counts first. */
static enum condition_state state_of(const struct condition_evidence *e)
{
    const struct diagnosis_voter *d = e->diagnosis;

    if (cause_of(e) != SICKNESS_NONE) {
        return CONDITION_SICK;
    }
    if (!e->is_connected || (e->is_silent && !d->is_known)) {
        return CONDITION_ABSENT;
    }
    if (e->load == REPLICA_LOADING) {
        return CONDITION_LOADING;
    }
    if (e->summary != NULL && e->summary->numbers[SUMMARY_log_no_space] != 0) {
        return CONDITION_FULL;
    }
    return e->load != REPLICA_LOADED || (d->is_known && !d->report.can_help)
               ? CONDITION_RECOVERING
               : CONDITION_HEALTHY;
}

void condition_add(struct condition *c, const struct condition_evidence *e)
{
    const struct diagnosis_voter *d = e->diagnosis;

    assert(c->n_voters < CLUSTER_MEMBERS_MAX);
    c->voters[c->n_voters++] = (struct condition_voter){
        .id = e->id,
        .state = state_of(e),
        .cause = cause_of(e),
        .commit_us = d->is_known ? d->now.commit_us : SICKNESS_UNKNOWN,
        .overdue_ms = d->overdue_ms,
        .has_priority = d->is_known,
        .priority = d->report.priority};
    c->n_healthy += state_of(e) == CONDITION_HEALTHY;
}

const struct condition_voter *condition_find(const struct condition *c,
                                             uint64_t id)
{
    for (unsigned i = 0; i < c->n_voters; i++) {
        if (c->voters[i].id == id) {
            return &c->voters[i];
        }
    }
    return NULL;
}

unsigned condition_failures_tolerated(const struct condition *c)
{
    return (unsigned)number_excess(c->n_healthy, c->n_voters / 2 + 1);
}

const char *condition_state_name(enum condition_state state)
{
    static const char *const names[] = {"healthy", "sick",       "full",
                                        "loading", "recovering", "absent"};

    return names[state];
}
