/* Exchanges measurements between the voters, and keeps each voter's diagnosis
 * up to date (sickness.h).
 *
 * A voter reports once a second. While one of its probes is overdue, it reports
 * in each round, and only such fresh reports count: a leader must not give up
 * for peers that have just failed. Reports are small and use the urgent lane,
 * so they reach a node that loses large packets. Learners get them too, for
 * commit_stall.h.
 *
 * A report is a hint; no rule of Raft depends on it. Thread: the loop. */
#ifndef NODE_REPLICA_DIAGNOSIS_H
#define NODE_REPLICA_DIAGNOSIS_H

#include <stdbool.h>
#include <stdint.h>

#include "node/replica/sickness.h"
#include "node/wire/wire.h"

struct replica;
struct replica_peer;

/* A voter is sick once its measurements have shown a cause of sickness for this
 * long. Reports are up to a second old, so a fault of all nodes first looks
 * like one of this node. */
enum { DIAGNOSIS_CONFIRM_MS = 2000 };
/* It is healthy again after this long without a cause, so that random loss does
 * not switch the diagnosis back and forth. */
enum { DIAGNOSIS_RECOVER_MS = 5000 };

/* What this node knows of one voter, which may be the node itself. */
struct diagnosis_voter {
    uint64_t id;
    uint32_t overdue_ms; /* probe_overdue_ms of the link to it */
    bool is_known;       /* it has reported recently; else the rest is 0 */
    enum sickness_cause cause; /* SICKNESS_NONE unless the voter is sick */
    /* How long `now` has had a cause, has had none, and has been slow. */
    uint64_t cause_ms, healthy_ms, slow_ms;
    uint64_t uncompared_ms; /* how long now.others_us has been unknown */
    struct sickness now;
    struct wire_fitness report;
};

/* The last report of a peer. */
struct diagnosis_report {
    /* By probe.awake_ms, a clock that stops while this process is paused; 0:
     * none. */
    uint64_t heard_ms;
    /* The delays of its loop and disk, and its priority as a leader. */
    struct wire_fitness fitness;
    unsigned n_links;
    uint64_t ids[CLUSTER_MEMBERS_MAX];
    struct sickness_link links[CLUSTER_MEMBERS_MAX];
};

struct diagnosis {
    /* By probe.awake_ms. */
    uint64_t judged_ms, reported_ms;
    bool was_overdue; /* a probe, at the last report */
    unsigned n_voters;
    struct diagnosis_voter voters[CLUSTER_MEMBERS_MAX];
};

/* Report and judge again. Call after each round of probes. */
void diagnosis_update(struct replica *r);
/* Report a change that the peers must learn before the next round. */
void diagnosis_report_now(struct replica *r);
/* The peer may return as a new process, whose priority does not count yet. */
void diagnosis_peer_lost(struct replica *r, struct replica_peer *peer);
/* Handle WIRE_FITNESS. */
void diagnosis_received(struct replica *r, const struct wire_message *m);
/* Whether a voter that is not known should have reported by now. It need not if
 * it has just connected. */
bool diagnosis_misses_report(const struct replica *r,
                             const struct replica_peer *peer);
/* Whether a known voter has reported no overdue probe of another voter. */
bool diagnosis_reaches(const struct replica *r, uint64_t from, uint64_t to);

/* The diagnosis of a voter, borrowed until the next event of the replica. Never
 * NULL: any other id gives one that is not known. Only voters have
 * diagnoses. */
const struct diagnosis_voter *replica_diagnosis(const struct replica *r,
                                                uint64_t id);

#endif
