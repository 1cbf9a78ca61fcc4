/* State of a read: `queued` until a round starts; in the round until that is
 * confirmed; in `confirmed` until the store has reached the round's index. A
 * confirmed read stays valid when leadership changes. A read in a round fails
 * if term, role or leader differ from those at its start.
 *
 * Leader: flush records the visible index and sends PING to the other voters,
 * to spare ones less often.
 * Others: flush sends READ_INDEX to the leader. The index in its result is
 * passed to `learned`.
 *
 * Several rounds may be outstanding, in the order of their sequences. An answer
 * to one also answers those before it.
 *
 * Failure cases:
 * - A message is lost: the last round is sent again, with the same sequence.
 * - An answer is late: it confirms no round that started after it was sent, not
 *   even after a restart, because the first sequence is random.
 * - A lower term in a PONG does not count: the voter may still vote in a term
 *   in between. It is asked again.
 * - A higher term: the rounds fail.
 * - No entry of the leader's term is committed: the queue waits (Raft paper,
 *   section 8).
 * - The index is not committed, and its leader is replaced: the reads run once
 *   an entry of a later term is applied.
 * - No majority answers: libraft steps down after an election timeout. */
#include "node/replica/read_barrier.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/replica/batch_delay.h"
#include "node/replica/read_batch.h"
#include "node/replica/spare.h"
#include "util/array.h"

enum {
    /* On a faster link, messages cost more than the delay: a round waits for
     * the end of the one before, but at most for 1 ms, and for more reads. */
    NEAR_TRIP_US = 400,
    /* Otherwise this number of rounds do not wait for each other. Further ones
     * start ROUNDS_PER_TRIP times in a round trip. */
    FREE_ROUNDS = 4,
    ROUNDS_PER_TRIP = 8,
    TRIP_SAMPLES = 1024, /* without a shorter one, the next is taken */
    BATCHES_MAX = 256    /* then reads wait for the end of a batch */
};

/* The latest round that a voter has answered. */
struct ack {
    uint64_t id;
    uint64_t sequence;
};

/* Outstanding rounds. All were started under the same leader and term. */
struct rounds {
    struct read_list list;
    bool leading; /* asked voters; else asked the leader */
    uint64_t term;
    uint64_t leader_id;
    unsigned n;
    uint64_t started_ms, started_us; /* the last one */
    uint64_t resent_ms;
    uint64_t confirmed;     /* the last that a majority has answered */
    uint64_t pinged_all_ms; /* spare voters too */
    bool spared;            /* the last round has left them out */
    struct ack acks[READ_BARRIER_VOTERS_MAX];
    uint64_t trip_us; /* the shortest round lately */
    unsigned n_trips;
};

struct read_barrier {
    struct node_io io;
    struct read_barrier_node node;
    uint64_t self_id;
    uint64_t sequence; /* the last given out */
    struct read_batch *queued;
    struct batch_delay delay; /* of queued */
    struct rounds rounds;
    struct read_list confirmed;
    struct read_batches batches;
    bool closing;
    size_t n_waiting; /* reads */
};

int read_barrier_new(const struct node_io *io, uint64_t self_id,
                     const struct read_barrier_node *node,
                     struct read_barrier **out)
{
    struct read_barrier *b = calloc(1, sizeof *b);
    if (b == NULL) {
        return ERR_NOMEM;
    }
    b->io = *io;
    b->node = *node;
    b->self_id = self_id;
    b->sequence = io->random(io->ctx) & INT64_MAX; /* never wraps */
    read_list_init(&b->rounds.list);
    read_list_init(&b->confirmed);
    *out = b;
    return 0;
}

/* Call the reads of a batch that was removed from its list. */
static void batch_call(struct read_barrier *b, struct read_batch *batch,
                       int status)
{
    assert(b->n_waiting >= batch->n_reads);
    b->n_waiting -= batch->n_reads;
    for (size_t i = 0; i < batch->n_reads; i++) {
        batch->reads[i].cb(batch->reads[i].ctx, status,
                           status == 0 ? batch->clock_ms : 0);
    }
    read_batch_put(&b->batches, batch);
}

int read_barrier_add(struct read_barrier *b, bool settle, read_barrier_cb cb,
                     void *ctx)
{
    struct read_batch *q = b->queued;
    if (b->closing) {
        return ERR_STOPPED;
    }
    if (b->n_waiting >= READ_BARRIER_READS_MAX) {
        return ERR_BUSY;
    }
    if (q == NULL) {
        q = b->queued = read_batch_get(&b->batches);
        if (q == NULL) {
            return ERR_NOMEM;
        }
    }
    if (array_reserve(&q->reads, &q->n_reads_cap, q->n_reads + 1,
                      sizeof *q->reads) != 0) {
        return ERR_NOMEM;
    }
    q->settle |= settle;
    q->reads[q->n_reads].cb = cb;
    q->reads[q->n_reads].ctx = ctx;
    q->n_reads++;
    b->n_waiting++;
    return 0;
}

/* ---- messages out ---- */

static void send_barrier(struct read_barrier *b, uint64_t to,
                         enum wire_type type, uint64_t term, uint64_t sequence)
{
    struct wire_message m;
    memset(&m, 0, sizeof m);
    m.type = type;
    m.from = b->self_id;
    m.as.barrier.term = term;
    m.as.barrier.sequence = sequence;
    (void)b->node.send(b->node.ctx, to, &m);
}

static void send_read_index(struct read_barrier *b, uint64_t to,
                            const struct read_batch *batch)
{
    struct wire_message m;
    memset(&m, 0, sizeof m);
    m.type = WIRE_READ_INDEX;
    m.from = b->self_id;
    m.as.read_index.id = batch->sequence;
    m.as.read_index.term = b->node.term(b->node.ctx);
    m.as.read_index.settle = batch->settle;
    (void)b->node.send(b->node.ctx, to, &m);
}

static void send_result(struct read_barrier *b, const struct asker *asker,
                        uint64_t index, uint64_t clock_ms, int status)
{
    struct wire_message m;
    memset(&m, 0, sizeof m);
    m.type = index > b->node.commit_index(b->node.ctx) ? WIRE_PERSISTED
                                                       : WIRE_READ_INDEX_RESULT;
    m.from = b->self_id;
    m.as.read_index.id = asker->id;
    m.as.read_index.term = b->node.term(b->node.ctx);
    m.as.read_index.index = index;
    m.as.read_index.clock_ms = clock_ms;
    m.as.read_index.status = status;
    (void)b->node.send(b->node.ctx, asker->peer, &m);
}

static void answer_askers(struct read_barrier *b, struct read_batch *batch,
                          uint64_t index, int status)
{
    for (unsigned i = 0; i < batch->n_askers; i++) {
        send_result(b, &batch->askers[i], index,
                    status == 0 ? batch->clock_ms : 0, status);
    }
    batch->n_askers = 0;
}

/* ---- the end of a round ---- */

static void fail_batch(struct read_barrier *b, struct read_batch *batch)
{
    answer_askers(b, batch, 0, ERR_NOTLEADER);
    batch_call(b, batch, ERR_NOTLEADER);
}

static void fail_rounds(struct read_barrier *b)
{
    struct read_list *l = &b->rounds.list;
    b->rounds.n = 0;
    while (l->first != NULL) {
        fail_batch(b, read_list_remove(l, &l->first));
    }
}

static void measure_trip(struct read_barrier *b, const struct read_batch *batch)
{
    struct rounds *r = &b->rounds;
    uint64_t us = node_io_now_us(&b->io) - batch->started_us;
    if (us < r->trip_us || r->n_trips++ % TRIP_SAMPLES == 0) {
        r->trip_us = us;
    }
}

/* The round of a batch has ended. Its askers get only a committed index. */
static void confirm(struct read_barrier *b, struct read_batch *batch,
                    uint64_t term)
{
    assert(b->rounds.n > 0 && batch->sequence <= b->sequence);
    b->rounds.n--;
    batch->term = term;
    batch->settle = batch->settle && b->rounds.leading;
    if (!batch->settle && batch->index <= b->node.commit_index(b->node.ctx)) {
        answer_askers(b, batch, batch->index, 0);
    }
    read_list_append(&b->confirmed, batch);
}

/* Whether the state's clock has reached the batch's, if it has to. */
static bool is_settled(const struct read_barrier *b, struct read_batch *batch)
{
    const struct read_barrier_node *n = &b->node;
    if (batch->settle &&
        (!n->is_leader(n->ctx) || n->term(n->ctx) != batch->term ||
         n->settle(n->ctx, batch->clock_ms))) {
        batch->settle = false;
    }
    return !batch->settle;
}

/* A batch that waits for the clock delays no other. */
void read_barrier_applied(struct read_barrier *b)
{
    struct read_batch **at = &b->confirmed.first;
    uint64_t applied = b->node.applied_index(b->node.ctx);
    uint64_t term = b->node.applied_term(b->node.ctx);
    while (*at != NULL && ((*at)->index <= applied || (*at)->term < term)) {
        struct read_batch *batch = *at;
        if (!is_settled(b, batch)) {
            at = &batch->next;
            continue;
        }
        read_list_remove(&b->confirmed, at);
        answer_askers(b, batch, applied, 0);
        batch_call(b, batch, 0);
    }
}

/* Whether this node still leads the rounds' term, or still knows the leader
 * that was asked. Being leader again in a later term is not enough. */
static bool rounds_are_valid(const struct read_barrier *b)
{
    const struct rounds *r = &b->rounds;
    const struct read_barrier_node *n = &b->node;
    if (r->leading != n->is_leader(n->ctx) || r->term != n->term(n->ctx)) {
        return false;
    }
    return r->leading || r->leader_id == n->leader_id(n->ctx);
}

/* The latest round that a voter has answered; 0: none. */
static uint64_t acked(const struct rounds *r, uint64_t id)
{
    for (unsigned i = 0; i < READ_BARRIER_VOTERS_MAX; i++) {
        if (r->acks[i].id == id) {
            return r->acks[i].sequence;
        }
    }
    return 0;
}

static void set_acked(struct rounds *r, uint64_t id, uint64_t sequence)
{
    struct ack *ack = &r->acks[0];
    for (unsigned i = 0; i < READ_BARRIER_VOTERS_MAX && ack->id != id; i++) {
        if (r->acks[i].id == id || r->acks[i].sequence < ack->sequence) {
            ack = &r->acks[i];
        }
    }
    if (ack->id != id || ack->sequence < sequence) {
        ack->id = id;
        ack->sequence = sequence;
    }
}

/* Whether these are a majority of the current voters: this node, a peer (0:
 * none), and those that have answered this round or a later one. */
static bool is_majority(const struct read_barrier *b, uint64_t peer,
                        uint64_t sequence)
{
    uint64_t ids[READ_BARRIER_VOTERS_MAX];
    unsigned n = b->node.voters(b->node.ctx, ids, READ_BARRIER_VOTERS_MAX);
    unsigned n_for = 0;
    for (unsigned i = 0; i < n; i++) {
        if (ids[i] == b->self_id || ids[i] == peer ||
            acked(&b->rounds, ids[i]) >= sequence) {
            n_for++;
        }
    }
    return n_for > n / 2;
}

/* As leader: end the rounds that a majority has answered. */
static void confirm_led(struct read_barrier *b)
{
    struct read_list *l = &b->rounds.list;
    bool any = false;
    while (l->first != NULL && is_majority(b, 0, l->first->sequence)) {
        struct read_batch *batch = read_list_remove(l, &l->first);
        /* The node has led in one term since the round began. */
        assert(b->rounds.leading && rounds_are_valid(b));
        assert(batch->sequence > b->rounds.confirmed);
        b->rounds.confirmed = batch->sequence;
        measure_trip(b, batch);
        confirm(b, batch, b->rounds.term);
        any = true;
    }
    if (any) {
        read_barrier_applied(b);
    }
}

void read_barrier_changed(struct read_barrier *b)
{
    read_barrier_applied(b); /* settle has no effect without leadership */
    if (b->rounds.list.first == NULL) {
        return;
    }
    if (!rounds_are_valid(b)) {
        fail_rounds(b);
    } else if (b->rounds.leading) {
        confirm_led(b); /* with one voter less there may be a majority */
    }
}

/* ---- the start of a round ---- */

/* Ping a voter, or all (0), that has not answered the last round. With `spare`,
 * leave out those that were not in the last majority. */
static void ping(struct read_barrier *b, uint64_t to, bool spare)
{
    struct rounds *r = &b->rounds;
    uint64_t ids[READ_BARRIER_VOTERS_MAX];
    unsigned n = b->node.voters(b->node.ctx, ids, READ_BARRIER_VOTERS_MAX);
    for (unsigned i = 0; i < n; i++) {
        uint64_t answered = acked(r, ids[i]);
        if (ids[i] == b->self_id || (to != 0 && to != ids[i])) {
            continue;
        }
        if (spare && answered < r->confirmed) {
            r->spared = true;
        } else if (answered < b->sequence) {
            send_barrier(b, ids[i], WIRE_BARRIER_PING, r->term, b->sequence);
        }
    }
    if (to == 0 && !spare) {
        r->spared = false;
        r->pinged_all_ms = b->io.now_ms(b->io.ctx);
    }
}

/* Send again what the peer, or any (0), has not answered. */
static void ask_again(struct read_barrier *b, uint64_t peer)
{
    const struct rounds *r = &b->rounds;
    if (r->leading) {
        ping(b, peer, false);
    } else if (peer == 0 || peer == r->leader_id) {
        for (struct read_batch *i = r->list.first; i != NULL; i = i->next) {
            send_read_index(b, r->leader_id, i);
        }
    }
}

/* When a round for the queued reads may start; UINT64_MAX: after an event. */
static uint64_t start_ms(const struct read_barrier *b)
{
    const struct rounds *r = &b->rounds;
    const struct read_barrier_node *n = &b->node;
    bool is_near;
    if (b->queued == NULL || b->batches.n_used > BATCHES_MAX ||
        (n->is_leader(n->ctx) && !n->own_term_committed(n->ctx))) {
        return UINT64_MAX;
    }
    is_near = r->trip_us < NEAR_TRIP_US;
    if (is_near && batch_delay_waits(&b->delay) && b->queued->n_askers == 0) {
        return b->delay.check_ms;
    }
    if (r->n < (is_near ? 1 : FREE_ROUNDS) ||
        (!is_near && node_io_now_us(&b->io) - r->started_us >=
                         r->trip_us / ROUNDS_PER_TRIP)) {
        return 0;
    }
    return r->started_ms + 1;
}

static void start(struct read_barrier *b, struct read_batch *batch,
                  bool leading, uint64_t leader_id)
{
    const struct read_barrier_node *n = &b->node;
    struct rounds *r = &b->rounds;
    assert((r->n == 0) == (r->list.first == NULL));
    assert(r->n == 0 || rounds_are_valid(b));
    /* The index covers the writes of earlier terms (Raft thesis, 6.4). */
    assert(!leading || n->own_term_committed(n->ctx));
    r->leading = leading;
    r->term = n->term(n->ctx);
    r->leader_id = leader_id;
    r->started_ms = b->io.now_ms(b->io.ctx);
    r->started_us = node_io_now_us(&b->io);
    r->spared = false;
    r->n++;
    batch->sequence = ++b->sequence;
    batch->started_ms = r->started_ms;
    batch->started_us = r->started_us;
    batch->index = leading ? n->visible_index(n->ctx) : 0;
    batch->clock_ms = leading ? n->clock_ms(n->ctx) : 0;
    read_list_append(&r->list, batch);
    if (leading) {
        ping(b, 0, r->started_ms < r->pinged_all_ms + SPARE_INTERVAL_MS);
        confirm_led(b); /* the only voter */
    } else {
        send_read_index(b, leader_id, batch);
    }
}

void read_barrier_flush(struct read_barrier *b)
{
    const struct read_barrier_node *n = &b->node;
    bool leading = n->is_leader(n->ctx);
    uint64_t leader_id = leading ? b->self_id : n->leader_id(n->ctx);
    struct read_batch *batch;

    if (b->rounds.list.first != NULL && !rounds_are_valid(b)) {
        fail_rounds(b);
    }
    if (b->queued != NULL && b->queued->n_reads > 0) {
        batch_delay_update(&b->delay, &b->io, b->queued->n_reads, b->n_waiting);
    }
    if (start_ms(b) > b->io.now_ms(b->io.ctx)) {
        return;
    }
    batch = b->queued;
    b->queued = NULL;
    batch_delay_end(&b->delay);
    if (!leading && (leader_id == 0 || leader_id == b->self_id)) {
        fail_batch(b, batch);
        return;
    }
    if (!leading && batch->n_askers > 0) {
        /* Followers that asked this node as leader: they must find the new one.
         */
        answer_askers(b, batch, 0, ERR_NOTLEADER);
        if (batch->n_reads == 0) {
            read_batch_put(&b->batches, batch);
            return;
        }
    }
    start(b, batch, leading, leader_id);
}

uint64_t read_barrier_round(const struct read_barrier *b)
{
    return b->sequence;
}

bool read_barrier_passes(const struct read_barrier *b, uint64_t *clock_ms)
{
    const struct read_barrier_node *n = &b->node;
    if (b->closing || !n->is_leader(n->ctx) || !is_majority(b, 0, UINT64_MAX) ||
        !n->own_term_committed(n->ctx) ||
        n->applied_index(n->ctx) < n->visible_index(n->ctx)) {
        return false;
    }
    *clock_ms = n->clock_ms(n->ctx);
    return true;
}

static uint64_t resend_ms(const struct read_barrier *b)
{
    const struct read_batch *first = b->rounds.list.first;
    if (first == NULL) {
        return UINT64_MAX;
    }
    if (b->rounds.spared) {
        return b->rounds.pinged_all_ms + SPARE_DELAY_MS;
    }
    return READ_BARRIER_RESEND_MS + (first->started_ms > b->rounds.resent_ms
                                         ? first->started_ms
                                         : b->rounds.resent_ms);
}

uint64_t read_barrier_deadline_ms(const struct read_barrier *b)
{
    uint64_t start = start_ms(b);
    uint64_t resend = resend_ms(b);
    return start < resend ? start : resend;
}

/* Rounds start at the flush that follows. */
void read_barrier_timer(struct read_barrier *b)
{
    uint64_t now = b->io.now_ms(b->io.ctx);
    if (now < resend_ms(b)) {
        return;
    }
    if (!rounds_are_valid(b)) {
        fail_rounds(b);
        return;
    }
    b->rounds.resent_ms = now;
    ask_again(b, 0);
}

void read_barrier_peer(struct read_barrier *b, uint64_t id, bool connected)
{
    if (connected && b->rounds.list.first != NULL) {
        ask_again(b, id);
    }
}

/* ---- messages in ---- */

/* Whether an answer is for an outstanding round. */
static bool is_outstanding(const struct read_barrier *b, uint64_t sequence)
{
    const struct read_batch *first = b->rounds.list.first;
    return first != NULL && sequence >= first->sequence &&
           sequence <= b->sequence;
}

static void receive_pong(struct read_barrier *b, const struct wire_message *m)
{
    struct rounds *r = &b->rounds;
    if (!r->leading || !is_outstanding(b, m->as.barrier.sequence)) {
        return;
    }
    if (m->as.barrier.term > r->term || !rounds_are_valid(b)) {
        fail_rounds(b);
        return;
    }
    if (m->as.barrier.term == r->term) {
        set_acked(r, m->from, m->as.barrier.sequence);
        confirm_led(b);
    }
}

static void receive_read_index(struct read_barrier *b,
                               const struct wire_message *m)
{
    const struct read_barrier_node *n = &b->node;
    struct read_batch *q;
    struct asker asker = {m->from, m->as.read_index.id,
                          m->as.read_index.settle};
    uint64_t term = n->term(n->ctx);

    if (!n->is_leader(n->ctx) || m->as.read_index.term > term) {
        send_result(b, &asker, 0, 0, ERR_NOTLEADER);
        return;
    }
    if (m->as.read_index.term == term && !asker.settle &&
        n->own_term_committed(n->ctx) && is_majority(b, m->from, UINT64_MAX)) {
        /* The request is the peer's answer to a round that starts now. */
        uint64_t index = n->visible_index(n->ctx);
        if (index == n->commit_index(n->ctx) || n->may_offer(n->ctx, m->from)) {
            send_result(b, &asker, index, n->clock_ms(n->ctx), 0);
            return;
        }
    }
    if (b->queued == NULL) {
        b->queued = read_batch_get(&b->batches);
        if (b->queued == NULL) {
            return; /* it is repeated */
        }
    }
    q = b->queued;
    q->settle |= asker.settle;
    for (unsigned i = 0; i < q->n_askers; i++) {
        if (q->askers[i].peer == asker.peer &&
            q->askers[i].settle == asker.settle) {
            /* The answer to the newer request is one to the older, too. */
            if (q->askers[i].id < asker.id) {
                q->askers[i].id = asker.id;
            }
            return;
        }
    }
    if (q->n_askers == sizeof q->askers / sizeof q->askers[0]) {
        send_result(b, &asker, 0, 0, ERR_BUSY);
        return;
    }
    q->askers[q->n_askers++] = asker;
}

/* As follower: end the rounds that an answer of the leader confirms. One that
 * has to settle the clock needs an answer to such a request. */
static void confirm_asked(struct read_barrier *b, const struct wire_message *m)
{
    uint64_t id = m->as.read_index.id;
    struct read_list *l = &b->rounds.list;
    struct read_batch **at = &l->first;
    const struct read_batch *asked = l->first;
    bool settled;
    while (asked != NULL && asked->sequence != id) {
        asked = asked->next;
    }
    settled = asked != NULL && asked->settle;
    if (asked != NULL && !settled) {
        measure_trip(b, asked);
    }
    while (*at != NULL && (*at)->sequence <= id) {
        struct read_batch *batch = *at;
        if (batch->settle && !settled) {
            at = &batch->next;
            continue;
        }
        read_list_remove(l, at);
        batch->index = m->as.read_index.index;
        batch->clock_ms = m->as.read_index.clock_ms;
        confirm(b, batch, m->as.read_index.term);
    }
    read_barrier_applied(b);
}

static void receive_read_index_result(struct read_barrier *b,
                                      const struct wire_message *m)
{
    uint64_t index = m->as.read_index.index;
    uint64_t id = m->as.read_index.id;

    if (m->type == WIRE_READ_INDEX_RESULT && m->as.read_index.status == 0 &&
        b->node.learned != NULL) {
        b->node.learned(b->node.ctx, m->as.read_index.term, index);
        /* learned may have applied, but starts and ends no round. */
    }
    if (b->rounds.leading || m->from != b->rounds.leader_id ||
        !is_outstanding(b, id)) {
        return;
    }
    if (m->as.read_index.status == 0) {
        confirm_asked(b, m);
    } else {
        fail_rounds(b);
    }
}

void read_barrier_message(struct read_barrier *b, const struct wire_message *m)
{
    switch (m->type) {
    case WIRE_BARRIER_PING:
        /* In any role, to any sender: only the term matters. */
        send_barrier(b, m->from, WIRE_BARRIER_PONG, b->node.term(b->node.ctx),
                     m->as.barrier.sequence);
        break;
    case WIRE_BARRIER_PONG:
        receive_pong(b, m);
        break;
    case WIRE_READ_INDEX:
        receive_read_index(b, m);
        break;
    case WIRE_READ_INDEX_RESULT:
    case WIRE_PERSISTED:
        receive_read_index_result(b, m);
        break;
    default:
        break;
    }
}

/* ---- the end ---- */

static void free_list(struct read_list *l)
{
    while (l->first != NULL) {
        read_batch_free(read_list_remove(l, &l->first));
    }
}

void read_barrier_abandon(struct read_barrier *b)
{
    if (b == NULL) {
        return;
    }
    free_list(&b->confirmed);
    free_list(&b->rounds.list);
    read_batch_free(b->queued);
    read_batch_free(b->batches.spare);
    free(b);
}

static void stop_list(struct read_barrier *b, struct read_list *l)
{
    while (l->first != NULL) {
        batch_call(b, read_list_remove(l, &l->first), ERR_STOPPED);
    }
}

void read_barrier_close(struct read_barrier *b)
{
    struct read_batch *batch;
    if (b == NULL) {
        return;
    }
    b->closing = true;
    stop_list(b, &b->confirmed);
    stop_list(b, &b->rounds.list);
    if ((batch = b->queued) != NULL) {
        b->queued = NULL;
        batch_call(b, batch, ERR_STOPPED);
    }
    read_barrier_abandon(b);
}
