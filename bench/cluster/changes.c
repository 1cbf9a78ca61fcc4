/* See changes.h. */
#include "bench/cluster/changes.h"

#include <string.h>

#include "bench/cluster/faults.h"
#include "bench/cluster/history.h"
#include "bench/cluster/live.h"
#include "bench/cluster/load.h"
#include "bench/cluster/monitor.h"

/* Shorter than an election timeout, longer than a few questions. */
static const uint64_t silence_ns = 100 * NS_PER_MS;
/* Without a leader for this long at the end of the run: a fault. */
static const uint64_t leaderless_ns = NS_PER_S;

static struct {
    struct monitor_reign reign; /* as of the last step */
    uint64_t begin;
    struct fault last; /* the one that has not ended, if it has a name */
    bool was_healthy;
    const char *cause_file;
    /* The word of the file, once it has named a change; else "". */
    char used_cause[FAULT_NAME_MAX];
    uint64_t cause_read_at;
} changes;

/* The word is "" if the file is missing or does not begin with a name. */
static void read_cause(char word[FAULT_NAME_MAX])
{
    FILE *f =
        changes.cause_file != NULL ? fopen(changes.cause_file, "re") : NULL;
    if (f == NULL || fgets(word, FAULT_NAME_MAX, f) == NULL) {
        word[0] = '\0';
    }
    word[strcspn(word, "\r\n")] = '\0';
    if (!name_is_plain(word, strlen(word))) {
        word[0] = '\0';
    }
    if (f != NULL) {
        (void)fclose(f);
    }
}

/* One word names one change, so a second election keeps its own name. */
static void take_cause(struct fault *f)
{
    char word[FAULT_NAME_MAX];
    read_cause(word);
    if (strcmp(word, changes.used_cause) != 0) {
        memcpy(f->cause, word, sizeof word);
        memcpy(changes.used_cause, word, sizeof word);
    }
}

static void watch_used_cause(uint64_t now)
{
    char word[FAULT_NAME_MAX];
    if (changes.used_cause[0] == '\0' ||
        now < changes.cause_read_at + MONITOR_INTERVAL_NS) {
        return;
    }
    changes.cause_read_at = now;
    read_cause(word);
    if (strcmp(word, changes.used_cause) != 0) {
        changes.used_cause[0] = '\0';
    }
}

void changes_begin(uint64_t now, const char *cause_file)
{
    changes.cause_file = cause_file;
    changes.reign = *monitor_reign();
    changes.begin = now;
    changes.was_healthy = true;
}

static void end_last(uint64_t now)
{
    if (changes.last.name[0] != '\0') {
        changes.last.end = changes.last.ended = now;
        faults_add_observed(&changes.last);
        changes.last.name[0] = '\0';
    }
}

static const char *name_of(const struct monitor_node *old, uint64_t now)
{
    return old == NULL                           ? "leader-changed"
           : old->lost_at > old->led_at          ? "leader-lost"
           : old->answered_at + silence_ns < now ? "leader-silent"
                                                 : "leader-changed";
}

/* The fault begins at the last sign of the old leader. A leader that is cut off
 * from the others still gives such signs after the election. */
static void begin_fault(const char *name, uint64_t now)
{
    const struct monitor_node *old = monitor_find(changes.reign.leader);
    uint64_t begin = old != NULL ? old->led_at : changes.reign.confirmed_at;
    uint64_t latest = now - 2 * MONITOR_INTERVAL_NS;
    uint64_t earliest = changes.reign.seen_at > changes.begin
                            ? changes.reign.seen_at
                            : changes.begin;
    begin = begin < latest ? begin : latest;
    begin = begin > earliest ? begin : earliest;
    end_last(begin);
    changes.last = (struct fault){.node = changes.reign.leader - 1,
                                  .begin = begin,
                                  .begun = begin,
                                  .is_observed = true};
    (void)snprintf(changes.last.name, sizeof changes.last.name, "%s", name);
}

static void take_change(const struct monitor_reign *reign)
{
    const char *name = "transfer";
    if (!faults_claim(reign->leader, reign->seen_at)) {
        begin_fault(name_of(monitor_find(changes.reign.leader), reign->seen_at),
                    reign->seen_at);
        take_cause(&changes.last);
        name = fault_cause(&changes.last);
        changes.last.leader_from = changes.last.begin;
        changes.last.leader_at = reign->seen_at;
        changes.last.successor = reign->leader;
    }
    live_note("%.1f s: %s: node %u leads after node %u",
              (double)(reign->seen_at - changes.begin) / (double)NS_PER_S, name,
              reign->leader, changes.reign.leader);
}

void changes_step(uint64_t now)
{
    const struct monitor_reign *reign = monitor_reign();
    bool is_healthy = monitor_is_healthy(now);
    if (reign->term != changes.reign.term && changes.reign.term != 0) {
        take_change(reign);
    }
    changes.reign = *reign;
    watch_used_cause(now);
    if (changes.last.name[0] != '\0' &&
        (changes.last.cause[0] == '\0' || changes.used_cause[0] == '\0')) {
        const struct monitor_node *old = monitor_find(changes.last.node + 1);
        if (old == NULL || old->answered_at >= changes.last.leader_at) {
            end_last(now);
        }
    }
    if (is_healthy && !changes.was_healthy) {
        load_balance();
    }
    changes.was_healthy = is_healthy;
}

void changes_end(uint64_t now)
{
    changes_step(now);
    if (changes.reign.term != 0 &&
        changes.reign.confirmed_at + leaderless_ns < now) {
        begin_fault("no-leader", now);
    }
    end_last(now);
}
