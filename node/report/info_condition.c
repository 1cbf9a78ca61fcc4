/* The part of the section Replication of INFO that shows the condition of the
 * voters, and the changes of the leader (condition.h). */
#include "node/report/info_private.h"

#include <inttypes.h>
#include <stdio.h>

static void put_voter(struct report *r, unsigned index,
                      const struct condition_voter *v)
{
    report_printf(r, "raft_voter%u:id=%llu,state=%s,sickness=%s", index,
                  member_number(v->id), condition_state_name(v->state),
                  sickness_cause_name(v->cause));
    if (v->commit_us != SICKNESS_UNKNOWN) {
        report_printf(r, ",commit_us=%" PRIu32, v->commit_us);
    }
    if (v->has_priority) {
        report_printf(r, ",priority=%" PRIu32, v->priority);
    }
    if (v->overdue_ms > 0) {
        report_printf(r, ",overdue_ms=%" PRIu32, v->overdue_ms);
    }
    report_printf(r, "\r\n");
}

/* Each node reports all voters, because a sick one may fail its own scrape. */
static void put_voter_metrics(struct report *r, const struct condition *c)
{
    const struct condition_voter *v, *end = c->voters + c->n_voters;
    char metric[REPORT_METRIC_MAX];

    for (v = c->voters; v < end; v++) {
        for (unsigned k = SICKNESS_NONE + 1; k < SICKNESS_N_CAUSES; k++) {
            snprintf(metric, sizeof metric,
                     "voter_sick{voter=\"%llu\",cause=\"%s\"}",
                     member_number(v->id), sickness_cause_name(k));
            report_number(r, NULL, v->cause == k, metric,
                          "1 if the voter is sick, with this likely cause.");
        }
    }
    for (v = c->voters; v < end; v++) {
        if (v->commit_us != SICKNESS_UNKNOWN) {
            snprintf(metric, sizeof metric,
                     "voter_commit_seconds{voter=\"%llu\"}",
                     member_number(v->id));
            report_seconds(r, NULL, v->commit_us, metric,
                           "Time in which the voter, as leader, would get an "
                           "entry onto the disks of a majority.");
        }
    }
    for (v = c->voters; v < end; v++) {
        if (v->has_priority) {
            snprintf(metric, sizeof metric, "voter_priority{voter=\"%llu\"}",
                     member_number(v->id));
            report_number(r, NULL, v->priority, metric,
                          "The --leader-priority of the voter.");
        }
    }
}

static void put_changes(struct report *r, const struct condition *c)
{
    const struct leader_change *last = &c->changes->last;
    char field[REPORT_METRIC_MAX], metric[REPORT_METRIC_MAX];

    report_text(r, "raft_leader_change_reason",
                handover_reason_name(last->reason));
    if (last->reason != HANDOVER_NONE) {
        report_text(r, "raft_leader_change_sickness",
                    sickness_cause_name(last->cause));
        report_field(r, "raft_leader_change_from", member_number(last->from));
        report_field(r, "raft_leader_change_age_s", c->led_ms / 1000);
    }
    for (unsigned k = HANDOVER_NONE + 1; k < HANDOVER_N_REASONS; k++) {
        snprintf(field, sizeof field, "raft_leader_changes_%s",
                 handover_reason_name(k));
        snprintf(metric, sizeof metric, "leader_changes_total{reason=\"%s\"}",
                 handover_reason_name(k));
        report_number(r, field, c->changes->n_moves[k], metric,
                      "Changes of the leader that this node has seen.");
    }
}

void info_put_condition(struct report *r, const struct condition *c)
{
    report_number(r, "raft_voters", c->n_voters, "voters", "Voting members.");
    report_number(r, "raft_voters_healthy", c->n_healthy, "voters_healthy",
                  "Voters that are connected, not sick or loading, and can "
                  "store entries.");
    report_number(r, "raft_failures_tolerated", condition_failures_tolerated(c),
                  "failures_tolerated",
                  "Healthy voters in excess of a majority.");
    for (unsigned i = 0; i < c->n_voters; i++) {
        put_voter(r, i, &c->voters[i]);
    }
    if (r->metrics) {
        put_voter_metrics(r, c);
    }
    if (c->changes != NULL) {
        put_changes(r, c);
    }
}
