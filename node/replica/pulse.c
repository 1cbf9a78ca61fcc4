#include "node/replica/pulse.h"

#include "node/replica/state.h"

/* Enough that under load one of them meets two idle nodes. */
enum { TRIP_SAMPLES = 128 };

static void send_pulse(struct replica *r, uint64_t to,
                       const struct wire_message *m)
{
    struct wire_frame frame;

    wire_encode(m, &frame);
    frame.lane = WIRE_LANE_URGENT;
    outbound_send(r, to, &frame);
}

void pulse_tick(struct replica *r)
{
    struct wire_message m = {.type = WIRE_PULSE};

    if (!replica_is_leader(r)) {
        return;
    }
    m.as.pulse.term = replica_term(r);
    m.as.pulse.sent_us = node_io_now_us(&r->io);
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX; i++) {
        const struct replica_peer *peer = &r->peers[i];
        if (peer->health.known && replica_is_voter(r, peer->id)) {
            send_pulse(r, peer->id, &m);
        }
    }
}

static void add_trip(struct pulse_link *link, uint64_t us)
{
    if (link->n_trips++ % TRIP_SAMPLES == 0) {
        link->trip_us[1] = link->trip_us[0];
        link->trip_us[0] = us;
    } else if (us < link->trip_us[0]) {
        link->trip_us[0] = us;
    }
}

uint64_t pulse_trip_us(const struct pulse_link *link)
{
    return link->trip_us[1] != 0 && link->trip_us[1] < link->trip_us[0]
               ? link->trip_us[1]
               : link->trip_us[0];
}

void pulse_received(struct replica *r, const struct wire_message *m)
{
    struct replica_peer *peer = replica_find_peer(r, m->from);
    uint64_t now_us = node_io_now_us(&r->io);

    if (m->type == WIRE_PULSE) {
        struct wire_message result = *m;
        result.type = WIRE_PULSE_RESULT;
        send_pulse(r, m->from, &result);
    } else if (peer != NULL && m->as.pulse.sent_us < now_us) {
        add_trip(&peer->link, now_us - m->as.pulse.sent_us);
    }
}
