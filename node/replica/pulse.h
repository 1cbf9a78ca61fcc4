/* Measures the links between the leader and the other voters, and derives when
 * a silent leader is suspected.
 *
 * The leader sends pulses to each voter in the urgent lane, four in
 * election_timeout_min_ms. The voter returns some, which gives the round trip.
 * Each pulse names the silence that the voter must tolerate: that minimum and
 * four round trips, or the election timeout before an expected stall.
 *
 * Each node copies a large entry several times without a pause. While one is in
 * progress, the upper 32 bits of that time name a grace period, which follows
 * its size. The voter's silence begins only after it, and the leader checks its
 * majority that much later. A closed connection ends the grace period.
 *
 * The voter tolerates at least twice the longest gap between the messages of
 * any leader in the last ten minutes, up to the election timeout. So a
 * stall that has caused a needless election causes no second one. An expected
 * stall is ignored, and so is an outage: a gap above the election timeout.
 *
 * That time passes in three steps, each with its own timer. So a pause of the
 * voter or of its machine, however long, ends only one.
 *
 * A node gets no pulses before it has reported its health (health.h).
 * Thread: the loop. */
#ifndef NODE_REPLICA_PULSE_H
#define NODE_REPLICA_PULSE_H

#include <stdbool.h>
#include <stdint.h>

#include "node/wire/wire.h"

struct replica;

enum { PULSE_MEMORY_MINUTES = 11 }; /* including the current one */

/* The longest gap of one minute. */
struct pulse_gap {
    uint64_t minute, ms;
};

struct pulse {
    /* As leader: the last pulse, and the last one that was to be returned. */
    uint64_t sent_ms, probed_ms;
    uint64_t stall_until_ms;           /* see replica_expect_stall */
    uint64_t grace_ms, grace_until_ms; /* see replica_expect_bytes */
    /* libraft's last check of the majority; the last time it was postponed. */
    uint64_t checked_ms, postponed_ms;
    /* As follower. Of the last pulse: */
    uint64_t term, asked_ms;
    struct pulse_gap gaps[PULSE_MEMORY_MINUTES];
    uint64_t gap_ms; /* the longest of them */
    /* The silence since start_ms has had n_steps; the last ended at step_ms. */
    uint64_t start_ms, step_ms;
    unsigned n_steps;
};

/* Of a peer, over its present connection. */
struct pulse_link {
    /* The term of its last pulse, and its last message as leader of it. */
    uint64_t term, heard_ms;
    uint64_t grace_end_ms; /* as its last pulse has asked */
    uint64_t recovered_ms; /* gaps before then belong to an outage */
    /* The shortest of the last round trips, and of those before; 0: none. */
    uint64_t trip_us[2];
    unsigned n_trips;
};

/* Send pulses now, as leader of this term. One that was replaced does so once,
 * which ends its gap. */
void pulse_send(struct replica *r, uint64_t term);
/* The grace period for the large entries in progress; 0: there are none. */
uint64_t pulse_grace_ms(const struct replica *r);
/* Lengthen that period for paused work that has run this long. */
void pulse_expect_work(struct replica *r, uint64_t work_ms);
/* Restart libraft's timer during a grace period. Call before other timers. */
void pulse_hold_timer(struct replica *r);
uint64_t pulse_deadline_ms(const struct replica *r);
void pulse_timer(struct replica *r);
/* WIRE_PULSE or its result. */
void pulse_received(struct replica *r, const struct wire_message *m);
/* The peer has sent entries or a heartbeat, as leader of this term. */
void pulse_heard(struct replica *r, struct pulse_link *link, uint64_t term);
/* The shortest recent round trip; 0: unknown. */
uint64_t pulse_trip_us(const struct pulse_link *link);
/* The silence after which this node suspects its leader. On the leader: the
 * longest that it asks of a voter. */
uint64_t pulse_timeout_ms(const struct replica *r);
/* Whether that silence has passed, if it is below the election timeout. */
bool pulse_is_overdue(const struct replica *r);

#endif
