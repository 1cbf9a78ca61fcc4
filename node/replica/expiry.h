/* The replicated clock, which decides when keys expire.
 *
 * A leader writes its clock into every command entry. The clock of the state at
 * an index is the highest of all entries up to it, so all nodes agree at every
 * index. Only this clock decides whether a key has expired. A snapshot contains
 * it.
 *
 * A leader's clock is its wall clock, but never less than what it returned
 * before or than any entry in its log. If the wall clock is behind, the clock
 * advances at half the speed of the monotonic clock until the two meet: keys
 * live up to twice as long, and none expires early. If the wall clock jumps
 * ahead, keys expire early by as much.
 *
 * Expired keys are deleted by a sweep entry, which carries the clock and
 * deletes a bounded number. The leader writes one when the earliest expiry is
 * due, and when a read found a key that has expired by the leader's clock but
 * not by that of the state (read_barrier.h). If none can be written (leadership
 * transfer, full disk), a later tick retries, and such reads wait. */
#ifndef NODE_REPLICA_EXPIRY_H
#define NODE_REPLICA_EXPIRY_H

#include <stdbool.h>
#include <stdint.h>

#include "node/machine/machine.h"

struct replica;

enum { EXPIRY_KEYS_MAX = 300 }; /* of a sweep: 1 ms if no CPU cache has them */

struct expiry {
    uint64_t clock_ms;    /* highest returned, or seen in an entry */
    uint64_t returned_ms; /* monotonic time of that */
    /* As leader: a sweep with this clock is not applied yet. */
    bool sweeping;
    uint64_t sweep_clock_ms;
    bool more;          /* the last sweep reached its limit */
    uint64_t n_expired; /* keys deleted since the start */
};

/* An entry of the log or the state of a snapshot has this clock. */
void expiry_saw_clock(struct replica *r, uint64_t clock_ms);
/* The clock of this node as leader; never decreases. */
uint64_t expiry_clock(struct replica *r);
/* As leader: bring the state's clock to clock_ms by an entry. False: one is on
 * its way. True: the clock is there, or no entry can be written now. */
bool expiry_advance_clock(struct replica *r, uint64_t clock_ms);
/* Propose a sweep if one is due; flush: only if the last one left some. */
void expiry_tick(struct replica *r);
void expiry_flush(struct replica *r);
/* A sweep was applied. */
void expiry_applied(struct replica *r, uint64_t term, const struct proposal *p,
                    const struct machine_outcome *outcome);
/* Role or term has changed: a sweep that was proposed may be lost. */
void expiry_reset(struct replica *r);

#endif
