/* Sends and receives pulses; see pulse.h. A gap is the time between two
 * messages of a leader. */
#include "node/replica/pulse.h"

#include "node/replica/state.h"
#include "util/number.h"

enum {
    PULSES_PER_TIMEOUT = 4,
    INTERVAL_MS_MIN = 5,
    TRIPS_PER_TIMEOUT = 4,
    PROBE_MS = 100,
    /* Take the shortest of this many round trips. Even under load, one of them
     * is then likely to find both nodes idle, and to measure only the
     * network. */
    TRIP_SAMPLES = 128,
    SILENCE_STEPS = 3,
    /* Ignore gaps for this long after an outage, because TCP resumes each
     * connection to the peer at a different time. */
    RECOVERY_MS = 2000,
    /* A stall that the leader has announced is expected to begin within this
     * time. */
    STALL_MS = 1000,
    GRACE_BYTES_MIN = 4 * 1024 * 1024,
    GRACE_BYTES_PER_MS = 64 * 1024,
    GRACE_WORK_MS_MIN = 200,
    GRACE_WORK_MS_MAX = 10000,
    GRACE_MS_MAX = 16384, /* the grace period for the largest possible entry */
    MINUTE_MS = 60000
};

static uint64_t interval_ms(const struct replica *r)
{
    return number_max(r->options.election_timeout_min_ms / PULSES_PER_TIMEOUT,
                      INTERVAL_MS_MIN);
}

static void send_urgent(struct replica *r, uint64_t to,
                        const struct wire_message *m)
{
    struct wire_frame frame;

    wire_encode(m, &frame);
    frame.lane = WIRE_LANE_URGENT;
    outbound_send(r, to, &frame);
}

/* ---- as leader ---- */

static bool gets_pulses(const struct replica *r,
                        const struct replica_peer *peer)
{
    return peer->health.known && replica_is_voter(r, peer->id);
}

uint64_t pulse_trip_us(const struct pulse_link *link)
{
    return link->trip_us[1] != 0
               ? number_min(link->trip_us[0], link->trip_us[1])
               : link->trip_us[0];
}

static void add_trip(struct pulse_link *link, uint64_t us)
{
    if (link->n_trips++ % TRIP_SAMPLES == 0) {
        link->trip_us[1] = link->trip_us[0];
        link->trip_us[0] = us;
    }
    link->trip_us[0] = number_min(link->trip_us[0], us);
}

static uint64_t timeout_for(const struct replica *r,
                            const struct replica_peer *peer)
{
    uint64_t trip_us = pulse_trip_us(&peer->link);

    return trip_us == 0 || r->driver.now_ms < r->pulse.stall_until_ms
               ? r->options.election_timeout_ms
               : number_min(r->options.election_timeout_min_ms +
                                TRIPS_PER_TIMEOUT * trip_us / 1000,
                            r->options.election_timeout_ms);
}

/* step_ms: the grace period for a step that begins now; 0: none does. */
static void send_pulses(struct replica *r, uint64_t term, uint64_t step_ms)
{
    struct wire_message m = {.type = WIRE_PULSE};
    uint64_t now = replica_now(r);
    bool may_stall = step_ms > 0 || now < r->pulse.stall_until_ms;
    uint64_t grace_ms = number_max(step_ms, pulse_grace_ms(r));

    r->pulse.sent_ms = now;
    r->pulse.announced_ms = step_ms;
    m.as.pulse.term = term;
    if (now >= r->pulse.probed_ms + PROBE_MS) {
        r->pulse.probed_ms = now;
        m.as.pulse.sent_us = node_io_now_us(&r->io);
    }
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        if (gets_pulses(r, &r->peers[i])) {
            m.as.pulse.timeout_ms =
                may_stall ? r->options.election_timeout_ms | grace_ms << 32
                          : timeout_for(r, &r->peers[i]);
            send_urgent(r, r->peers[i].id, &m);
        }
    }
}

void pulse_send(struct replica *r, uint64_t term)
{
    send_pulses(r, term, 0);
}

void replica_expect_stall(struct replica *r)
{
    uint64_t now = replica_now(r);
    bool is_new = now >= r->pulse.stall_until_ms;

    r->pulse.stall_until_ms = now + STALL_MS;
    if (is_new && replica_is_leader(r)) {
        pulse_send(r, replica_term(r));
    }
}

uint64_t pulse_grace_ms(const struct replica *r)
{
    return r->driver.now_ms < r->pulse.grace_until_ms ? r->pulse.grace_ms : 0;
}

uint64_t replica_grace_ms(const struct replica *r)
{
    return pulse_grace_ms(r);
}

static void extend_grace(struct replica *r, uint64_t ms)
{
    /* A shorter grace period must not restart a longer one that still runs. */
    if (ms >= pulse_grace_ms(r)) {
        r->pulse.grace_ms = ms;
        r->pulse.grace_until_ms = r->driver.now_ms + STALL_MS + ms;
    }
}

/* Call while a stall is expected: only then do pulses carry the period. */
static void ask_for_grace(struct replica *r, uint64_t wanted_ms)
{
    uint64_t ms = number_min(wanted_ms, GRACE_MS_MAX),
             before_ms = pulse_grace_ms(r);

    extend_grace(r, ms);
    if (ms > 2 * before_ms && replica_is_leader(r)) {
        pulse_send(r, replica_term(r));
    }
}

/* Steps can follow each other without a turn of the loop, so the pulses that
 * are due also leave from here. */
void pulse_expect_step(struct replica *r, uint64_t n_bytes, bool is_replicated)
{
    uint64_t ms = number_min(n_bytes / GRACE_BYTES_PER_MS, GRACE_MS_MAX);

    if (is_replicated) {
        extend_grace(r, ms);
    }
    if (ms > 2 * r->pulse.announced_ms ||
        replica_now(r) >= pulse_deadline_ms(r)) {
        send_pulses(r, replica_term(r), ms);
    }
}

void replica_expect_bytes(struct replica *r, uint64_t size)
{
    if (size >= REPLICA_STALL_BYTES) {
        replica_expect_stall(r);
    }
    if (size >= GRACE_BYTES_MIN) {
        ask_for_grace(r, size / GRACE_BYTES_PER_MS);
    }
}

/* Long work builds large tables and buffers, and cannot pause while it grows or
 * frees one of them. That time rises with the time spent on building them, so
 * ask for a grace period of half of the time that the work has run. */
void pulse_expect_work(struct replica *r, uint64_t work_ms)
{
    if (work_ms >= GRACE_WORK_MS_MIN && replica_is_leader(r)) {
        replica_expect_stall(r);
        ask_for_grace(r, number_min(work_ms, GRACE_WORK_MS_MAX) / 2);
    }
}

/* ---- as follower ---- */

static bool has_pulses(const struct replica *r)
{
    return r->raft.state == RAFT_FOLLOWER && replica_leader(r) != 0 &&
           r->pulse.term == replica_term(r) &&
           replica_is_voter(r, r->options.id);
}

uint64_t replica_leader_silence_ms(struct replica *r)
{
    const struct replica_peer *leader =
        has_pulses(r) ? replica_find_peer(r, replica_leader(r)) : NULL;

    return leader != NULL && leader->link.heard_ms != 0
               ? replica_now(r) - leader->link.heard_ms
               : 0;
}

static void add_gap(struct pulse *p, uint64_t now, uint64_t ms)
{
    uint64_t minute = now / MINUTE_MS;
    struct pulse_gap *gap = &p->gaps[minute % PULSE_MEMORY_MINUTES];

    if (gap->minute == minute && gap->ms >= ms) {
        return;
    }
    *gap = (struct pulse_gap){minute, ms};
    p->gap_ms = 0;
    for (unsigned i = 0; i < PULSE_MEMORY_MINUTES; i++) {
        if (p->gaps[i].minute + PULSE_MEMORY_MINUTES > minute) {
            p->gap_ms = number_max(p->gap_ms, p->gaps[i].ms);
        }
    }
}

/* Record the gap since the peer's previous message. For a leader that was
 * replaced, record only the first gap: it shows how long the stall was that
 * caused the election, so that an equal stall is tolerated next time. */
void pulse_heard(struct replica *r, struct pulse_link *link, uint64_t term)
{
    uint64_t now = replica_now(r), ms = now - link->heard_ms;
    bool is_replaced = term < replica_term(r);

    if (term != link->term) {
        return;
    }
    link->heard_ms = is_replaced ? 0 : now;
    if (ms >= r->options.election_timeout_ms) {
        link->recovered_ms = now + RECOVERY_MS;
        return;
    }
    if (!is_replaced && (now < link->recovered_ms ||
                         r->pulse.asked_ms >= r->options.election_timeout_ms)) {
        return;
    }
    if (ms > r->pulse.gap_ms && 2 * ms > r->options.election_timeout_min_ms) {
        node_io_event(&r->io, EVENT_INFO,
                      "leader_delayed term=%llu gap_ms=%llu",
                      (unsigned long long)term, (unsigned long long)ms);
    }
    add_gap(&r->pulse, now, ms);
}

static void receive_pulse(struct replica *r, struct pulse_link *link,
                          const struct wire_message *m)
{
    struct wire_message result = *m;

    if (m->as.pulse.term > link->term) {
        link->term = m->as.pulse.term;
        link->heard_ms = 0;
    }
    pulse_heard(r, link, m->as.pulse.term);
    if (m->as.pulse.term == replica_term(r) && m->from == replica_leader(r)) {
        r->pulse.term = m->as.pulse.term;
        r->pulse.asked_ms = (uint32_t)m->as.pulse.timeout_ms;
        link->grace_end_ms =
            replica_now(r) +
            number_min(m->as.pulse.timeout_ms >> 32, GRACE_MS_MAX);
        libraft_set_timer_start(&r->raft, replica_now(r));
    }
    if (m->as.pulse.sent_us != 0) {
        result.type = WIRE_PULSE_RESULT;
        send_urgent(r, m->from, &result);
    }
}

/* How many thirds of the tolerated silence have passed since the leader's last
 * message. */
static unsigned n_steps(const struct replica *r)
{
    return r->pulse.start_ms == r->raft.election_timer_start ? r->pulse.n_steps
                                                             : 0;
}

bool pulse_is_overdue(const struct replica *r)
{
    return has_pulses(r) && n_steps(r) == SILENCE_STEPS;
}

/* ---- in any role ---- */

void pulse_hold_timer(struct replica *r)
{
    struct pulse *p = &r->pulse;
    uint64_t now = replica_now(r), end_ms = 0;

    if (has_pulses(r)) {
        const struct replica_peer *leader =
            replica_find_peer(r, replica_leader(r));
        end_ms = leader != NULL ? leader->link.grace_end_ms : 0;
    } else if (replica_is_leader(r)) {
        if (r->raft.election_timer_start != p->postponed_ms) {
            p->checked_ms = r->raft.election_timer_start;
        }
        end_ms = p->checked_ms + pulse_grace_ms(r);
        if (!replica_own_term_committed(r)) {
            end_ms = number_max(end_ms, r->election.delayed_until_ms);
        }
        if (r->transfer.has_started) { /* the target writes its vote */
            end_ms =
                number_max(end_ms, r->transfer.phase_ms + r->transfer.slack_ms);
        }
    }
    if (now < end_ms) {
        p->postponed_ms = now;
        libraft_set_timer_start(&r->raft, now);
    } else if (replica_is_leader(r)) {
        /* Set libraft's timer back to its last check of the majority. The next
         * check then counts the answers of the whole grace period, and not only
         * of its end, when the voters may have stalled. */
        libraft_set_timer_start(&r->raft, p->checked_ms);
    }
}

uint64_t pulse_timeout_ms(const struct replica *r)
{
    uint64_t ms = 0;

    if (has_pulses(r)) {
        ms = number_max(
            number_max(r->options.election_timeout_min_ms, r->pulse.asked_ms),
            2 * r->pulse.gap_ms);
    }
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX && replica_is_leader(r); i++) {
        if (r->peers[i].connected && replica_is_voter(r, r->peers[i].id)) {
            ms = number_max(ms, timeout_for(r, &r->peers[i]));
        }
    }
    return ms != 0 ? number_min(ms, r->options.election_timeout_ms)
                   : r->options.election_timeout_ms;
}

uint64_t pulse_deadline_ms(const struct replica *r)
{
    uint64_t timeout_ms;

    if (replica_is_leader(r)) {
        return replica_n_voters(r) > 1 ? r->pulse.sent_ms + interval_ms(r)
                                       : UINT64_MAX;
    }
    timeout_ms = pulse_timeout_ms(r);
    if (timeout_ms == r->options.election_timeout_ms || pulse_is_overdue(r)) {
        return UINT64_MAX;
    }
    return (n_steps(r) > 0 ? r->pulse.step_ms : r->raft.election_timer_start) +
           (timeout_ms + SILENCE_STEPS - 1) / SILENCE_STEPS;
}

void pulse_timer(struct replica *r)
{
    uint64_t now = replica_now(r);

    if (now < pulse_deadline_ms(r)) {
        return;
    }
    if (replica_is_leader(r)) {
        pulse_send(r, replica_term(r));
        return;
    }
    r->pulse.n_steps = n_steps(r) + 1;
    r->pulse.start_ms = r->raft.election_timer_start;
    r->pulse.step_ms = now;
}

void pulse_received(struct replica *r, const struct wire_message *m)
{
    struct replica_peer *peer = replica_find_peer(r, m->from);
    uint64_t now_us = node_io_now_us(&r->io);

    if (peer != NULL && m->type == WIRE_PULSE) {
        receive_pulse(r, &peer->link, m);
    } else if (peer != NULL && m->as.pulse.sent_us < now_us) {
        add_trip(&peer->link, now_us - m->as.pulse.sent_us);
    }
}
