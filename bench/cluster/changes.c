#include "bench/cluster/changes.h"

#include <string.h>

#include "bench/cluster/faults.h"
#include "bench/cluster/history.h"
#include "bench/cluster/live.h"
#include "bench/cluster/load.h"
#include "bench/cluster/monitor.h"

/* An old leader that has not answered for this long counts as silent. That is
 * shorter than an election timeout, but covers several polls of the monitor. */
static const uint64_t silence_ns = 100 * NS_PER_MS;
/* If no leader was confirmed for this long at the end of the run, report the
 * fault no-leader. */
static const uint64_t leaderless_ns = NS_PER_S;

static struct {
    /* The leader and its term at the last call of changes_step. */
    struct monitor_reign reign;
    uint64_t begin;
    /* The fault in progress; its name is empty if there is none. */
    struct fault last;
    bool was_healthy;
    const char *cause_file;
    /* The word in the cause file, if a change of leader has already used it as
     * its cause; else "". */
    char used_cause[FAULT_NAME_MAX];
    uint64_t cause_read_at;
} changes;

/* Read the first line of the cause file into word. The word is "" if the file
 * is missing, or if that line is not a plain name. */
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

/* Use the word in the cause file as the cause of a fault, unless an earlier
 * fault has used it. So a second election is not blamed on the same cause. */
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

/* Begin a fault at the time when the old leader last reported that it leads. A
 * leader that is cut off from the other nodes still reports this after the
 * election, so the start is set to at least two polls before `now`. */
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
