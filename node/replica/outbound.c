#include "node/replica/state.h"

#include <stdlib.h>
#include <string.h>

#include "node/wire/transport_frame.h"

enum { DEFERRED_FRAMES_MAX = 4096, BUSY_LANE_BYTES = 64 * 1024 };

struct deferred_frame {
    struct deferred_frame *next;
    uint64_t to;
    struct wire_frame frame;
};

/* ---- frames ---- */

static bool transmit(struct replica *r, uint64_t to,
                     const struct wire_frame *frame)
{
    struct replica_peer *peer = replica_find_peer(r, to);
    if (r->failed || !r->io.send(r->io.ctx, to, frame)) {
        return false;
    }
    if (peer != NULL) {
        peer->traffic.raw_bytes +=
            FRAME_HEADER_SIZE + compressed_plain_size(frame);
        peer->traffic.sent_bytes +=
            (uint64_t)FRAME_HEADER_SIZE + frame->head_size + frame->body_size;
    }
    return true;
}

/* Whether a frame says something about term, vote or log that a crash must not
 * revoke. Forwarded writes do not. Nor does the request of a voter for a read,
 * which is also its answer to the round (README.md): it excludes a vote in a
 * later term, and votes are durable. A pulse or probe that waited would count
 * as a stall. */
static bool needs_hard_state(const struct wire_frame *frame)
{
    switch ((enum wire_type)frame->head[0]) {
    case WIRE_READ_INDEX:
    case WIRE_READ_INDEX_RESULT:
    case WIRE_PERSISTED:
    case WIRE_FORWARD:
    case WIRE_FORWARD_AS_USER:
    case WIRE_FORWARD_WATCHED:
    case WIRE_FORWARD_RESULT:
    case WIRE_PULSE:
    case WIRE_PROBE:
    case WIRE_PROBE_RESULT:
    case WIRE_FITNESS:
    case WIRE_CLOCK:
    case WIRE_CLOCK_RESULT:
        return false;
    default:
        return true;
    }
}

enum wire_lane outbound_fastest_lane(struct replica *r, uint64_t to)
{
    return r->io.queued_bytes(r->io.ctx, to, WIRE_LANE_MAIN) > BUSY_LANE_BYTES
               ? WIRE_LANE_URGENT
               : WIRE_LANE_MAIN;
}

bool outbound_send(struct replica *r, uint64_t to, struct wire_frame *frame)
{
    const struct replica_peer *peer;
    struct deferred_frame *deferred;
    bool sent;
    if ((r->outbound.deferred == NULL && raftlog_hard_state_durable(r->log)) ||
        !needs_hard_state(frame)) {
        sent = transmit(r, to, frame);
        wire_frame_clear(frame);
        return sent;
    }
    peer = replica_find_peer(r, to);
    deferred = peer != NULL && peer->connected &&
                       r->outbound.n_deferred < DEFERRED_FRAMES_MAX
                   ? malloc(sizeof *deferred)
                   : NULL;
    if (deferred == NULL) {
        wire_frame_clear(frame);
        return false;
    }
    deferred->next = NULL;
    deferred->to = to;
    deferred->frame = *frame;
    *r->outbound.deferred_tail = deferred;
    r->outbound.deferred_tail = &deferred->next;
    r->outbound.n_deferred++;
    return true;
}

void outbound_send_deferred(struct replica *r)
{
    if (!raftlog_hard_state_durable(r->log)) {
        return;
    }
    while (r->outbound.deferred != NULL) {
        struct deferred_frame *deferred = r->outbound.deferred;
        r->outbound.deferred = deferred->next;
        transmit(r, deferred->to, &deferred->frame);
        wire_frame_clear(&deferred->frame);
        free(deferred);
    }
    r->outbound.deferred_tail = &r->outbound.deferred;
    r->outbound.n_deferred = 0;
}

/* to 0: of all peers. */
static void drop_deferred(struct replica *r, uint64_t to)
{
    struct deferred_frame **at = &r->outbound.deferred;
    while (*at != NULL) {
        struct deferred_frame *deferred = *at;
        if (to != 0 && deferred->to != to) {
            at = &deferred->next;
            continue;
        }
        *at = deferred->next;
        r->outbound.n_deferred--;
        wire_frame_clear(&deferred->frame);
        free(deferred);
    }
    r->outbound.deferred_tail = at;
}

void outbound_init(struct replica *r)
{
    r->outbound.deferred_tail = &r->outbound.deferred;
}

bool outbound_send_message(struct replica *r, uint64_t to,
                           const struct wire_message *m)
{
    struct wire_frame frame;
    wire_encode(m, &frame);
    return outbound_send(r, to, &frame);
}

void outbound_peer_lost(struct replica *r, uint64_t id)
{
    drop_deferred(r, id);
}

void outbound_close(struct replica *r)
{
    drop_deferred(r, 0);
}

/* ---- messages of libraft ---- */

void outbound_set_request(struct replica *r, const struct raft_message *m)
{
    r->outbound.answering_lower_term =
        m != NULL && m->type == RAFT_APPEND_ENTRIES &&
        m->append_entries.term < raft_current_term(&r->raft);
    r->outbound.answering_heartbeat = m != NULL &&
                                      m->type == RAFT_APPEND_ENTRIES &&
                                      m->append_entries.n_entries == 0;
}

void outbound_mute(struct replica *r, bool muted)
{
    r->outbound.muted = muted;
}

void outbound_message(struct replica *r, const struct raft_message *m)
{
    struct replica_peer *peer = replica_find_peer(r, m->server_id);
    struct wire_message out;
    struct wire_frame frame;

    if (peer == NULL || r->outbound.muted) {
        return;
    }
    if (m->type == RAFT_APPEND_ENTRIES) {
        replication_send(r, peer, &m->append_entries);
        return;
    }
    if (m->type == RAFT_INSTALL_SNAPSHOT) {
        snapshots_offer(r->snapshots, peer->id, m->install_snapshot.term);
        return;
    }
    memset(&out, 0, sizeof out);
    out.type = (enum wire_type)m->type;
    out.as.raft = *m;
    if (m->type == RAFT_APPEND_ENTRIES_RESULT &&
        r->outbound.answering_lower_term) {
        /* B13: not initialized by libraft. */
        out.as.raft.append_entries_result.last_log_index = 0;
    }
    if (m->type == RAFT_REQUEST_VOTE_RESULT &&
        out.as.raft.request_vote_result.pre_vote &&
        !out.as.raft.request_vote_result.vote_granted &&
        raft_current_term(&r->raft) > out.as.raft.request_vote_result.term) {
        /* B10: libraft returns the candidate's own term, so that the candidate
         * would never learn the current one. */
        out.as.raft.request_vote_result.term = raft_current_term(&r->raft);
    }
    if (m->type == RAFT_REQUEST_VOTE_RESULT &&
        m->request_vote_result.pre_vote &&
        m->request_vote_result.vote_granted) {
        election_granted(r);
    }
    wire_encode(&out, &frame);
    if (m->type != RAFT_APPEND_ENTRIES_RESULT) {
        frame.lane = outbound_fastest_lane(r, m->server_id);
    } else if (r->outbound.answering_heartbeat) {
        frame.lane = WIRE_LANE_URGENT; /* not behind a large write */
    }
    outbound_send(r, m->server_id, &frame);
}
