/* Failpoints: crashes at the steps that a protocol depends on.
 *
 * An armed failpoint crashes its node right before or after the named step (a
 * vote is sent, the log switches segments, the manifest is renamed). Random
 * crashes rarely hit these steps: in a trial, 42,837 of them missed a vote that
 * was not durable. */
#include "tests/sim/sim.h"

#include <string.h>

#include "node/replica/inspect.h"

struct failpoint_name {
    const char *name;
    struct sim_failpoint failpoint;
};

enum {
    ANY_WRITE = SIM_DISK_WRITE | SIM_DISK_SYNC | SIM_DISK_SUBMIT |
                SIM_DISK_COMPLETE | SIM_DISK_TRUNCATE,
    ANY_NAME = SIM_DISK_RENAME | SIM_DISK_SYNC_DIR | SIM_DISK_CREATE
};

#define FAILPOINT_DISK(name_, operations_, text_, cover_)                      \
    {                                                                          \
        name_,                                                                 \
        {                                                                      \
            .kind = SIM_AIM_DISK, .operations = operations_, .text = text_,    \
            .cover = SIM_COVER_##cover_                                        \
        }                                                                      \
    }
#define FAILPOINT_SEND(name_, messages_, granted_, cover_)                     \
    {                                                                          \
        name_,                                                                 \
        {                                                                      \
            .kind = SIM_AIM_SEND, .messages = messages_,                       \
            .granted_only = granted_, .cover = SIM_COVER_##cover_              \
        }                                                                      \
    }

static const struct failpoint_name aims[] = {
    FAILPOINT_SEND("vote", 1u << WIRE_REQUEST_VOTE_RESULT, true,
                   crash_after_vote),
    FAILPOINT_SEND("candidacy", 1u << WIRE_REQUEST_VOTE, false,
                   crash_after_vote),
    FAILPOINT_SEND("ack", 1u << WIRE_APPEND_ENTRIES_RESULT, false,
                   crash_after_ack),
    FAILPOINT_SEND("append", 1u << WIRE_APPEND_ENTRIES, false, crash_after_ack),
    FAILPOINT_SEND("forward", 1u << WIRE_FORWARD | 1u << WIRE_FORWARD_RESULT,
                   false, crash_after_forward),
    FAILPOINT_SEND("timeout-now", 1u << WIRE_TIMEOUT_NOW, false,
                   crash_after_timeout_now),
    FAILPOINT_SEND("leader-lost", 1u << WIRE_LEADER_LOST, false,
                   crash_after_leader_lost),
    FAILPOINT_SEND("offer", 1u << WIRE_INSTALL_SNAPSHOT, false,
                   crash_in_install),
    FAILPOINT_SEND("fetch",
                   1u << WIRE_SNAPSHOT_FETCH | 1u << WIRE_SNAPSHOT_CHUNK, false,
                   crash_in_install),
    FAILPOINT_DISK("hardstate", ANY_WRITE, "hardstate", crash_at_hardstate),
    FAILPOINT_DISK("watermark", ANY_WRITE, "hardstate", crash_at_watermark),
    FAILPOINT_DISK("log-write", SIM_DISK_SUBMIT, "/log/", crash_log_submitted),
    FAILPOINT_DISK("log-durable", SIM_DISK_COMPLETE, "/log/",
                   crash_log_durable),
    FAILPOINT_DISK("segment", ANY_NAME, "/log", crash_at_segment_switch),
    FAILPOINT_DISK("fill", SIM_DISK_FILL, "/log", crash_at_segment_fill),
    FAILPOINT_DISK("manifest", SIM_DISK_ANY, "MANIFEST", crash_at_manifest),
    FAILPOINT_DISK("snapshot", SIM_DISK_ANY, "/snapshots",
                   crash_at_snapshot_file),
    FAILPOINT_DISK("install", SIM_DISK_ANY, ".part", crash_in_install),
    FAILPOINT_DISK("unlink", SIM_DISK_UNLINK, "/", crash_at_unlink),
    {"truncation",
     {.kind = SIM_AIM_TRUNCATION,
      .operations = SIM_DISK_SUBMIT | SIM_DISK_COMPLETE,
      .text = "/log/",
      .cover = SIM_COVER_crash_after_truncation}},
    {"leader",
     {.kind = SIM_AIM_TRACE,
      .text = "leader_elected ",
      .cover = SIM_COVER_crash_new_leader}},
    {"reset",
     {.kind = SIM_AIM_TRACE,
      .text = "log_reset",
      .cover = SIM_COVER_crash_in_install}},
    {"installed",
     {.kind = SIM_AIM_TRACE,
      .text = "snapshot_installed",
      .cover = SIM_COVER_crash_in_install}},
};

enum { N_AIMS = sizeof aims / sizeof aims[0] };

const char *sim_failpoint_draw(struct sim_random *random)
{
    return aims[sim_random_below(random, N_AIMS)].name;
}

bool sim_failpoint_set(struct sim_node *n, const char *name, bool power_failure)
{
    for (unsigned i = 0; i < N_AIMS; i++) {
        if (strcmp(aims[i].name, name) == 0) {
            n->failpoint = aims[i].failpoint;
            n->failpoint.power_failure = power_failure;
            return true;
        }
    }
    return false;
}

static void strike(struct sim_node *n)
{
    if (n->failpoint.countdown > 0) {
        n->failpoint.countdown--;
        return;
    }
    n->failpoint.kind = SIM_AIM_NONE;
    sim_cover_counts[n->failpoint.cover]++;
    n->sim->faults.n_faults++;
    sim_node_crash(n, n->failpoint.power_failure,
                   sim_cover_name(n->failpoint.cover));
}

void sim_failpoint_disk(struct sim_node *n, enum sim_disk_operation operation,
                        const char *path, bool after)
{
    const struct sim_failpoint *a = &n->failpoint;

    /* Most writes of the hard state change only its watermark. */
    if (a->cover == SIM_COVER_crash_at_hardstate && n->replica != NULL &&
        !n->opening && !n->stopping &&
        replica_inspect(n->replica).log != NULL &&
        raftlog_hard_state_durable(replica_inspect(n->replica).log)) {
        return;
    }
    if (a->kind == SIM_AIM_DISK && (a->operations & operation) &&
        a->after == after && strstr(path, a->text) != NULL) {
        strike(n);
    }
}

void sim_failpoint_sent(struct sim_node *n, const struct wire_frame *frame)
{
    const struct sim_failpoint *a = &n->failpoint;
    unsigned type = frame->head[0];

    if (a->kind != SIM_AIM_SEND || !((uint64_t)a->messages >> type & 1)) {
        return;
    }
    /* After type and term: granted, pre-vote. */
    if (a->granted_only && (frame->head[9] == 0 || frame->head[10] != 0)) {
        return;
    }
    strike(n);
}

/* These steps are too rare for a failpoint that is armed at random. When such
 * an operation begins, one is sometimes armed for a later step. */
void sim_failpoint_provoke(struct sim_node *n, unsigned permille,
                           const char *name, unsigned countdown_max)
{
    struct sim_random *random = &n->sim->faults.random;

    if (n->sim->faults.active && n->failpoint.kind == SIM_AIM_NONE &&
        !n->dying && sim_random_chance(random, permille)) {
        (void)sim_failpoint_set(n, name, sim_random_chance(random, 600));
        n->failpoint.after = sim_random_chance(random, 500);
        n->failpoint.countdown =
            (unsigned)sim_random_below(random, countdown_max + 1);
        sim_trace(n->sim, "n%u failpoint %s countdown=%u", n->id, name,
                  n->failpoint.countdown);
    }
}

void sim_failpoint_trace(struct sim_node *n, const char *line)
{
    const struct sim_failpoint *a = &n->failpoint;

    if (strncmp(line, "snapshot_fetch_started", 22) == 0) {
        sim_failpoint_provoke(n, 100, "snapshot", 20);
        sim_failpoint_provoke(n, 100, "install", 10);
    } else if (strncmp(line, "snapshot_started", 16) == 0) {
        sim_failpoint_provoke(n, 5, "manifest", 6);
    }
    if (a->kind == SIM_AIM_TRACE &&
        strncmp(line, a->text, strlen(a->text)) == 0) {
        strike(n);
    }
}

void sim_failpoint_truncated(struct sim_node *n)
{
    sim_failpoint_provoke(n, 60, "truncation", 3);
    if (n->failpoint.kind == SIM_AIM_TRUNCATION) {
        n->failpoint.kind = SIM_AIM_DISK;
        n->failpoint.after = true;
        n->failpoint.countdown %= 4;
    }
}
