/* Measures the links of this voter to the others, and its own loop and disk.
 *
 * Of two voters, the one with the lower id sends a probe about ten times a
 * second, and the other returns it. The probe carries the measured round trip,
 * so both know it. Every tenth probe and its answer fill a whole packet.
 *
 * Probes use the bulk lane, where they do not wait behind entries, and where a
 * lost one delays no heartbeat. Only one is unanswered at a time. So a lost
 * packet costs a retransmission timeout, as it does for a lone request.
 *
 * The intervals are random, or they could fall in step with the period of a
 * processor quota. A round trip counts from the time at which its probe was
 * due. Otherwise a starved node would measure only while it runs.
 *
 * Each result is the mean of a second, because a minimum would hide loss. Of
 * the last PROBE_SECONDS, the PROBE_RANK-th highest mean counts.
 *
 * A round is one run of the timer that sends the probes. Thread: the loop. */
#ifndef NODE_REPLICA_PROBE_H
#define NODE_REPLICA_PROBE_H

#include <stdbool.h>
#include <stdint.h>

#include "node/replica/sickness.h"

struct replica;
struct replica_peer;
struct wire_message;

enum {
    PROBE_INTERVAL_MS = 100, /* on average; from half to one and a half */
    /* Above the first retransmission timeout of TCP. */
    PROBE_OVERDUE_MS = 300,
    PROBE_SECONDS = 7,
    PROBE_RANK = 3
};

struct probe_series {
    uint64_t sum_us, n_samples;       /* of the current second */
    uint32_t means_us[PROBE_SECONDS]; /* a ring */
    uint64_t n_means;
};

struct probe_link {
    uint64_t sequence; /* of the last probe */
    /* By probe.awake_ms: when the last new probe was sent or received. */
    uint64_t begun_ms;
    /* Likewise: it has reconnected, and counts as broken until then. */
    uint64_t broken_until_ms;
    uint64_t found_ms; /* likewise: when it last connected */
    uint32_t trip_us;
    /* Only on the node that sends the probes: */
    bool is_unanswered;
    uint64_t due_us;  /* of the last probe */
    uint64_t sent_ms; /* of its last copy, by probe.awake_ms */
    struct probe_series trips;
};

struct probe {
    /* A clock that stops during a pause of this process, which therefore counts
     * against no peer. */
    uint64_t awake_ms;
    uint64_t round_ms;       /* monotonic time of the last round */
    uint64_t due_ms, due_us; /* of the next round; 0: no peer takes part */
    uint64_t second_end_ms;  /* by awake_ms */
    /* The loop's processor time before the round was due, and when it was read.
     */
    uint64_t cpu_us, cpu_read_ms;
    uint64_t n_writes, write_us_total; /* of the log, when the second began */
    /* How late the loop runs a timer because of its own work, and for other
     * reasons; and the time of a write to the log. */
    struct probe_series work, stall, disk;
};

/* Whether the peer and this node probe each other while they are connected. */
bool probe_includes(const struct replica *r, const struct replica_peer *peer);
/* The peer has connected: measure it again. */
void probe_peer_found(struct replica *r, struct replica_peer *peer);
/* Handle WIRE_PROBE or WIRE_PROBE_RESULT. */
void probe_received(struct replica *r, const struct wire_message *m);
/* Call at the end of each loop iteration. */
void probe_flush(struct replica *r);
uint64_t probe_deadline_ms(const struct replica *r);
/* Send the probes that are due. Returns whether that was a new round. */
bool probe_timer(struct replica *r);

/* The measurements of a link, from which sickness.h finds slow voters. */
struct sickness_link probe_link_result(const struct replica *r,
                                       const struct replica_peer *peer);
/* How long a probe has been overdue on the present connection; else 0. */
uint32_t probe_overdue_ms(const struct replica *r,
                          const struct replica_peer *peer);
/* The result of probe.work, probe.stall or probe.disk; 0: none yet. */
uint32_t probe_result_us(const struct probe_series *series);

#endif
