/* Requests and sends commit notices; see notice.h. */
#include "node/replica/notice.h"

#include "node/replica/state.h"

void replica_listen(struct replica *r, bool listening)
{
    r->notice.listening = listening;
}

void notice_requested(struct replica *r, uint64_t from)
{
    struct replica_peer *peer = replica_find_peer(r, from);

    if (peer != NULL) {
        replication_notify(r, peer, replica_now(r) + NOTICE_LEASE_MS);
    }
}

/* Record the commit index that came with the leader's result for a forwarded
 * write. */
void notice_result(struct replica *r, uint64_t term, uint64_t index)
{
    r->notice.result_term = term;
    r->notice.result_index = index;
}

void notice_apply_results(struct replica *r)
{
    uint64_t index = r->notice.result_index;

    r->notice.result_index = 0;
    driver_learn_commit(r, r->notice.result_term, index);
}

static void ask_leader(struct replica *r)
{
    uint64_t leader = replica_leader(r), term = replica_term(r);
    struct wire_message m = {
        .type = WIRE_READ_INDEX,
        .as.read_index = {.id = WIRE_NOTICE_ID, .term = term}};
    uint64_t now = replica_now(r);

    if (leader != 0 &&
        (term != r->notice.asked_term ||
         now >= r->notice.asked_ms + NOTICE_RENEW_MS) &&
        outbound_send_message(r, leader, &m)) {
        r->notice.asked_term = term;
        r->notice.asked_ms = now;
    }
}

/* Send the commit index to a follower that does not have it yet. The notice
 * uses the same connection as the entries, so that it arrives after them. */
static void notify(struct replica *r, struct replica_peer *peer)
{
    struct wire_message m = {.type = WIRE_READ_INDEX_RESULT};

    m.as.read_index.id = WIRE_NOTICE_ID;
    m.as.read_index.term = replica_term(r);
    m.as.read_index.index = replication_take_commit(r, peer);
    if (m.as.read_index.index != 0) {
        outbound_send_message(r, peer->id, &m);
    }
}

void notice_flush(struct replica *r)
{
    if (!replica_is_leader(r)) {
        if (r->notice.listening) {
            ask_leader(r);
        }
        return;
    }
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX && r->peers[i].id != 0; i++) {
        if (r->peers[i].replication.notify_until_ms > r->driver.now_ms) {
            notify(r, &r->peers[i]);
        }
    }
}
