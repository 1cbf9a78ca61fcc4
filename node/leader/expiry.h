/* The replicated clock, which decides when keys expire.
 *
 * A leader writes its clock into every command entry. The clock of the state at
 * an index is the highest of all entries since the last rewind, so all nodes
 * agree at every index. Only this clock decides whether a key has expired. A
 * snapshot contains it.
 *
 * A leader's clock is the cluster's time (cluster_time.h). While that time is
 * behind what the leader returned before, or behind the state, the clock runs
 * at half speed. If it is behind by more than the tolerance, the leader logs a
 * rewind (node/command/proposal.h), which needs feature level 5.
 *
 * Expired keys are deleted by a sweep entry, which carries the clock and
 * deletes a bounded number. The leader writes one when the earliest expiry is
 * due, and when a read found a key that has expired by the leader's clock but
 * not by that of the state (read_barrier.h). If none can be written (leadership
 * transfer, full disk), a later tick retries, and such reads wait.
 *
 * While expired keys remain, rounds of sweeps follow each other. A round
 * deletes two keys or fields for each that got an expiry during the round
 * before. */
#ifndef NODE_LEADER_EXPIRY_H
#define NODE_LEADER_EXPIRY_H

#include <stdbool.h>
#include <stdint.h>

#include "node/machine/machine.h"

struct leader;

enum { EXPIRY_KEYS_MAX = 300 }; /* of a sweep: 1 ms if no CPU cache has them */
/* TIME continues this far after the clock of an earlier term. The scripts of
 * one entry take a microsecond each, so this covers 3,000 that call TIME. */
enum { EXPIRY_TERM_GAP_MS = 4 };

struct expiry {
    uint64_t clock_ms;    /* highest since the election or the last rewind */
    uint64_t returned_ms; /* monotonic time of that */
    uint64_t shown_us;    /* no script has got a later TIME */
    uint64_t applied_term;
    /* The unapplied sweeps of this leader: all, and up to the end of the round.
     */
    uint64_t n_sweeps, n_in_round;
    uint64_t sweep_clock_ms; /* the last of them has at least this clock */
    uint64_t n_owed;         /* keys that the next round deletes in addition */
    /* The memory that live data left free after the last complete sweep, and
     * until when that counts. */
    uint64_t free_bytes, free_until_ms;
    bool is_urgent; /* a write waits for the memory of expired keys */
    bool reclaims;  /* the last sweep left elements that are not freed yet */
    bool rewinding; /* a rewind of this leader is not applied yet */
    bool more;      /* the last sweep reached its limit */
};

/* A rewind leaves the queue: set the leader's clock back, and return it. */
uint64_t expiry_rewind(struct leader *l);

/* leader_clock for a request in a trial; it is not before an earlier TIME. */
uint64_t expiry_trial_clock(struct leader *l);
/* The first TIME of a request with this clock. Report its last TIME, or 0. */
uint64_t expiry_time_us(const struct leader *l, uint64_t clock_ms);
void expiry_time_shown(struct leader *l, uint64_t us);

/* Whether a write that lacks memory for its bytes should wait, because expired
 * keys take some. The next flush then begins a round. */
bool expiry_frees_memory(struct leader *l, uint64_t bytes);
/* As leader: bring the state's clock to clock_ms by an entry. False: one is on
 * its way. True: the clock is there, or no entry can be written now. */
bool expiry_advance_clock(struct leader *l, uint64_t clock_ms);
/* Propose a sweep or rewind if due; flush: a sweep if the last left keys. */
void expiry_tick(struct leader *l);
void expiry_flush(struct leader *l);
/* Call before each entry is applied, and after each that has a proposal. */
void expiry_applying(struct leader *l, uint64_t term);
void expiry_applied(struct leader *l, uint64_t term, const struct proposal *p,
                    const struct machine_outcome *outcome);
/* Role or term has changed: a sweep that was proposed may be lost. */
void expiry_reset(struct leader *l);

#endif
