/* Random faults (sim_fault.c) and failpoints (sim_failpoint.c). Part of sim.h.
 */
#ifndef TESTS_SIM_SIM_FAULT_H
#define TESTS_SIM_SIM_FAULT_H

#include <stdbool.h>
#include <stdint.h>

#include "tests/sim/sim_cover.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_random.h"

struct sim;
struct sim_node;
struct wire_frame;

enum sim_failpoint_kind {
    SIM_AIM_NONE,
    SIM_AIM_DISK,
    SIM_AIM_SEND,
    SIM_AIM_TRACE,
    SIM_AIM_TRUNCATION /* then DISK: the log's next writes */
};

/* A crash at the next event of a kind. */
struct sim_failpoint {
    enum sim_failpoint_kind kind;
    unsigned operations; /* DISK: mask of enum sim_disk_operation */
    bool after;          /* DISK: after the operation, else before it */
    const char *text;    /* DISK: part of the path; TRACE: start of the line */
    unsigned messages;   /* SEND: mask of 1 << enum wire_type */
    bool granted_only;   /* SEND: votes that were granted */
    unsigned countdown;  /* number of operations to skip */
    bool power_failure;
    enum sim_cover_point cover;
};

struct sim_faults {
    struct sim_random random;
    bool active;
    bool lingers;           /* between sim_faults_linger and sim_faults_stop */
    uint64_t ended_us;      /* the time of the last sim_faults_stop */
    uint64_t slow_until_us; /* scripts are slow until then */
    uint64_t round;         /* counts the starts; events of earlier ones end */
    bool changes_members;
    unsigned weights; /* mask of the kinds this run uses */
    uint64_t mean_gap_us;
    uint64_t held_until_us; /* a node in an entry; once in a run */
    uint64_t n_faults;
    uint64_t n_partitions;
    uint64_t n_refusing; /* full disks, low limits and killed scripts */
};

void sim_faults_start(struct sim *sim);
/* Inject no more faults, and heal all nodes that lack `keeps_faults`. */
void sim_faults_linger(struct sim *sim);
/* End the faults of a node and of its links to healed nodes, and start it. */
void sim_faults_heal(struct sim_node *n);
/* No more faults; heal, resume, restart, free disk space. */
void sim_faults_stop(struct sim *sim);
/* Stop a node, flip a bit in a file whose path contains `part`, and start it.
 * Does nothing while another node lacks data. */
void sim_fault_rot(struct sim_node *n, const char *part);
/* A node has paused an entry: at times it crashes or is paused itself. */
void sim_fault_in_entry(struct sim_node *n);
/* A node is the first to apply a pop of the node `origin`: at times it crashes
 * before anybody has the result, or the origin is cut off. */
void sim_fault_after_pop(struct sim_node *n, unsigned origin);
/* A drain has ended: the process stops soon. */
void sim_node_drained(struct sim_node *n);
/* Arm the failpoint of this name ("vote", "manifest", ...); false: unknown. */
bool sim_failpoint_set(struct sim_node *n, const char *name,
                       bool power_failure);
const char *sim_failpoint_draw(struct sim_random *random); /* any name */
/* Called when a rare operation begins: sometimes arms a failpoint for a later
 * step of it. */
void sim_failpoint_provoke(struct sim_node *n, unsigned permille,
                           const char *name, unsigned countdown_max);
/* Called by the hooks: whether the failpoint has been reached. */
void sim_failpoint_disk(struct sim_node *n, enum sim_disk_operation operation,
                        const char *path, bool after);
void sim_failpoint_sent(struct sim_node *n, const struct wire_frame *frame);
void sim_failpoint_trace(struct sim_node *n, const char *line);
void sim_failpoint_truncated(struct sim_node *n);

#endif
