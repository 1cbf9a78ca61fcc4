/*
 * Decides from the measurements of all voters whether one of them is sick: it
 * runs, but a majority without it is clearly faster.
 *
 * A voter's commit time is how long it would take, as leader, to get an entry
 * onto the disks of a majority. It is compared with the best commit time of
 * another voter in a majority that excludes it. "Clearly faster" means more
 * than twice as fast, plus a margin.
 *
 * A leader works more than its followers, and would do so on any node. So the
 * delay by a voter's own work does not count against it.
 *
 * All values are durations. The functions have no I/O and no state.
 */
#ifndef NODE_REPLICA_SICKNESS_H
#define NODE_REPLICA_SICKNESS_H

#include <stdbool.h>
#include <stdint.h>

#include "node/wire/address.h"

/* A duration that has not been measured, or a majority that does not exist. */
#define SICKNESS_UNKNOWN UINT32_MAX

/* The values are sent to other nodes, so they never change. */
enum sickness_cause {
    SICKNESS_NONE,
    SICKNESS_LARGE_PACKETS, /* small packets arrive, but full ones do not */
    SICKNESS_LINK,          /* packets are delayed or lost */
    SICKNESS_PROCESSOR,     /* the process waits for a processor */
    SICKNESS_DISK,          /* only its own writes are slow */
    SICKNESS_N_CAUSES
};

/* What a voter has measured of its link to another one (probe.h). */
struct sickness_link {
    uint32_t trip_us;
    uint32_t wait_ms; /* for an overdue probe or answer; 0: none is overdue */
    bool is_large;    /* that message fills a packet */
};

struct sickness_voter {
    bool is_known; /* it has reported recently; else the rest is invalid */
    bool can_help; /* it votes, can store entries, and is not loading */
    /* How late its loop runs a timer because of its own work, and for other
     * reasons. */
    uint32_t work_us, stall_us;
    uint32_t disk_us; /* a write to its log; 0: it writes nothing */
    struct sickness_link links[CLUSTER_MEMBERS_MAX]; /* by index of the voter */
};

struct sickness_cluster {
    unsigned n_voters;
    struct sickness_voter voters[CLUSTER_MEMBERS_MAX];
    uint32_t margin_us;
};

struct sickness {
    uint32_t commit_us;
    uint32_t others_us; /* of the best majority without this voter */
    uint32_t stuck_ms;  /* since its probes have last reached a majority */
    unsigned reached;   /* a bit for each voter without an overdue probe */
    bool is_slow;       /* others_us is clearly below commit_us */
    /* Two causes do not need is_slow. SICKNESS_DISK: a leader commits through
     * the disks of its followers. SICKNESS_LARGE_PACKETS: the other voters may
     * be no better majority. */
    enum sickness_cause cause;
};

/* Judge the voter with this index, which must be known. */
struct sickness sickness_judge(const struct sickness_cluster *c,
                               unsigned index);
/* "none", "large_packets", "link", "processor" or "disk". */
const char *sickness_cause_name(enum sickness_cause cause);

#endif
