/*
 * Measures the links between the leader and the other voters, and decides how
 * long a leader may be silent before a voter suspects that it has failed.
 *
 * The leader sends each voter a small message, a pulse, four times in each
 * election_timeout_min_ms. The voter returns some pulses, which gives the round
 * trip. Each pulse says how long a silence the voter must tolerate: that
 * minimum plus four round trips, or the whole election timeout if the leader
 * expects to stall.
 *
 * Nodes cannot pause while they copy a large entry. While such an entry is in
 * progress, a pulse also has a grace period, which grows with the size of the
 * entry. The voter counts silence only after the grace period, and the leader
 * checks its majority that much later. A closed connection ends the period, and
 * so does the next pulse. So the period for one step of a command, such as the
 * copy of a large value, ends with that step.
 *
 * The voter tolerates at least twice the longest gap between two messages of a
 * leader in the last ten minutes, up to the election timeout. So a stall that
 * has caused a needless election causes no second one. Expected stalls do not
 * count as gaps, and neither do outages (gaps above the election timeout).
 *
 * The voter counts the silence in three steps, each with its own timer. So a
 * pause of the voter itself, of any length, counts as one third of the time.
 *
 * A node gets no pulses before it has reported its health (health.h). Thread:
 * the loop.
 */
#ifndef NODE_REPLICA_PULSE_H
#define NODE_REPLICA_PULSE_H

#include <stdbool.h>
#include <stdint.h>

#include "node/wire/wire.h"

struct replica;

/* Gaps are kept for ten minutes and the current minute. */
enum { PULSE_MEMORY_MINUTES = 11 };

/* The longest time between two messages of a leader within one minute. */
struct pulse_gap {
    uint64_t minute, ms;
};

struct pulse {
    /* As leader: when it sent the last pulse, and when it sent the last pulse
     * that the voters must return to measure the round trip. */
    uint64_t sent_ms, probed_ms;
    /* Until this time, the leader's loop may block, so it asks the followers to
     * wait for the full election timeout. */
    uint64_t stall_until_ms;
    /* How much a large request extends the election timeout, and until when;
     * see replica_expect_bytes. */
    uint64_t grace_ms, grace_until_ms;
    /* The period for a step in the last pulse; 0: that announced none. */
    uint64_t announced_ms;
    /* As leader: when libraft last checked that a majority answers, and when
     * pulse_hold_timer last postponed the next check. */
    uint64_t checked_ms, postponed_ms;
    /* As follower: the term of the last pulse, and the silence that this pulse
     * has asked the follower to tolerate. */
    uint64_t term, asked_ms;
    struct pulse_gap gaps[PULSE_MEMORY_MINUTES];
    uint64_t gap_ms; /* the longest time in `gaps` */
    /* The leader has been silent since start_ms. n_steps thirds of the
     * tolerated silence have passed, and the last of them ended at step_ms. */
    uint64_t start_ms, step_ms;
    unsigned n_steps;
};

/* What this node has measured of a peer since the peer last connected. */
struct pulse_link {
    /* The term of the peer's last pulse, and when the peer last sent a message
     * as the leader of that term. */
    uint64_t term, heard_ms;
    /* End of the grace period that the peer's last pulse has asked for. */
    uint64_t grace_end_ms;
    /* Gaps before this time are ignored, because they follow an outage. */
    uint64_t recovered_ms;
    /* The shortest round trip in the current group of samples, and the shortest
     * in the previous group; 0: none. */
    uint64_t trip_us[2];
    unsigned n_trips;
};

/* Send a pulse to each voter now, as the leader of `term`. A leader that was
 * replaced sends one last pulse, so that the voters can measure how long it was
 * silent. */
void pulse_send(struct replica *r, uint64_t term);
/* The time that followers must wait in addition to their timeout, because large
 * entries are in progress; 0: there are none. */
uint64_t pulse_grace_ms(const struct replica *r);
/* As leader: extend the grace period, because an entry or task has already run
 * for work_ms and may soon be unable to pause. */
void pulse_expect_work(struct replica *r, uint64_t work_ms);
/* As leader: ask for a grace period for a step of n_bytes that begins now. If
 * the followers will take that step too, this node also waits longer for them.
 */
void pulse_expect_step(struct replica *r, uint64_t n_bytes, bool is_replicated);
/* Keep libraft's election timer from expiring during a grace period, by
 * restarting it. Call before the other timers run. */
void pulse_hold_timer(struct replica *r);
uint64_t pulse_deadline_ms(const struct replica *r);
void pulse_timer(struct replica *r);
/* Handle WIRE_PULSE or WIRE_PULSE_RESULT. */
void pulse_received(struct replica *r, const struct wire_message *m);
/* Record the time since the peer's previous message. Call when the peer has
 * sent entries or a heartbeat as the leader of `term`. */
void pulse_heard(struct replica *r, struct pulse_link *link, uint64_t term);
/* The shortest recent round trip; 0: unknown. */
uint64_t pulse_trip_us(const struct pulse_link *link);
/* How long the leader may be silent before this node suspects that it has
 * failed. On the leader: the longest such time that it asks of any voter. */
uint64_t pulse_timeout_ms(const struct replica *r);
/* Whether the leader has been silent for pulse_timeout_ms. Always false if that
 * time equals the election timeout, which libraft watches itself. */
bool pulse_is_overdue(const struct replica *r);

#endif
