/* Sentences about the health of voters and the last change of the leader; see
 * explain.h. */
#include "cli/cluster/explain.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* The last row of each table is for a name that this release does not know. */
struct meaning {
    const char *name, *text, *remedy;
};

static const struct meaning causes[] = {
    {"large_packets", "it loses large packets",
     "find the largest packet that passes with 'ping -M do -s SIZE', and lower "
     "the MTU of its interface to SIZE + 28"},
    {"link", "its link is slow or loses packets",
     "check the link with ping and 'ip -s link'; if the node is far away by "
     "design, give it --leader-priority 0"},
    {"processor", "it waits for a processor",
     "raise the CPU limit of its container, or move other work off its "
     "machine; check that the machine does not swap"},
    {"disk", "its disk is slow",
     "move other work off its disk, or replace the disk; 'concordctl stats' "
     "shows the time of a write"},
    {NULL, "see its server log", "see node_sick in docs/TROUBLESHOOTING.md"}};

static const struct meaning reasons[] = {
    {"failure", "it failed or was silent", NULL},
    {"request", "a transfer was requested", NULL},
    {"shutdown", "it was stopped", NULL},
    {"disk_stall", "its disk stalled", NULL},
    {"loading", "it had to load a snapshot", NULL},
    {"full", "its disk was full", NULL},
    {"backlog", "it had many entries left to apply", NULL},
    {"stuck", "its entries reached no majority", NULL},
    {"slow", "a majority without it was faster", NULL},
    {"priority", "another voter has a higher priority", NULL},
    {NULL, "it gave up; see its server log", NULL}};

static const struct meaning *look_up(const struct meaning *table,
                                     const char *name)
{
    while (table->name != NULL && strcmp(table->name, name) != 0) {
        table++;
    }
    return table;
}

bool explain_sickness(const struct info_voter *voter, char out[EXPLAIN_MAX])
{
    if (info_is_sick(voter)) {
        (void)snprintf(out, EXPLAIN_MAX, "node %" PRIu64 " is sick: %s",
                       voter->id, look_up(causes, voter->sickness)->text);
    }
    return info_is_sick(voter);
}

const char *explain_remedy(const struct info_voter *voter)
{
    return look_up(causes, voter->sickness)->remedy;
}

bool explain_disk(const struct node_info *info, char out[EXPLAIN_MAX])
{
    enum { SLOW_MS = 100, STALLED_MS = 2000 };
    bool is_stalled =
        info->oldest_write_ms >= STALLED_MS + 2 * info->recent_write_ms;

    if (!is_stalled && info->recent_write_ms < SLOW_MS) {
        return false;
    }
    (void)snprintf(out, EXPLAIN_MAX,
                   "node %" PRIu64 " has a slow disk: %s %" PRIu64
                   " ms; move other work off the disk, or use a faster one",
                   info->node_id,
                   is_stalled ? "a write has been waiting for"
                              : "its last writes each took",
                   is_stalled ? info->oldest_write_ms : info->recent_write_ms);
    return true;
}

bool explain_tolerance(const struct node_info *info, char out[EXPLAIN_MAX])
{
    char list[EXPLAIN_MAX / 2] = "";
    unsigned n_healthy = 0;
    bool has_sick = false;

    for (unsigned i = 0; i < info->n_voters; i++) {
        const struct info_voter *v = &info->voters[i];
        size_t at = strlen(list);

        has_sick |= info_is_sick(v);
        if (strcmp(v->state, "healthy") == 0) {
            n_healthy++;
        } else {
            (void)snprintf(list + at, sizeof list - at,
                           "%snode %" PRIu64 " is %s", at > 0 ? ", " : "",
                           v->id, v->state);
        }
    }
    if (n_healthy == info->n_voters || n_healthy > info->n_voters / 2 + 1) {
        return false;
    }
    (void)snprintf(
        out, EXPLAIN_MAX, "%s: %s",
        n_healthy <= info->n_voters / 2 ? "no majority of the voters is healthy"
        : has_sick ? "one more failure would stop or slow the cluster"
                   : "one more failure would stop the cluster",
        list);
    return true;
}

bool explain_change(const struct node_info *info, char out[EXPLAIN_MAX])
{
    const struct meaning *cause = look_up(causes, info->change_sickness);
    bool has_cause = cause->name != NULL;
    uint64_t s = info->change_age_s;

    if (!info_has(info, INFO_change_from)) {
        return false;
    }
    (void)snprintf(out, EXPLAIN_MAX,
                   "node %" PRIu64 " lost the leadership %" PRIu64
                   " %s ago, because %s%s%s",
                   info->change_from,
                   s < 120    ? s
                   : s < 7200 ? s / 60
                              : s / 3600,
                   s < 120    ? "s"
                   : s < 7200 ? "min"
                              : "h",
                   look_up(reasons, info->change_reason)->text,
                   has_cause ? ": " : "", has_cause ? cause->text : "");
    return true;
}
