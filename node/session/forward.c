/* Forwards the writes of this node to the leader, or proposes them if this
 * node leads. Writes have consecutive ids and are sent in that order. Those
 * below next_id were sent in sent_term, the others are pending; to send a
 * write again, next_id moves back to it. A write is answered when its entry is
 * applied here, or earlier by the leader's result. A write that changes
 * nothing may be answered without an entry (node/leader/unlogged.h).
 *
 * No write is executed twice:
 * - Connection to the leader lost: all unanswered writes are sent again in the
 *   same term. The leader ignores ids that it has proposed in this term.
 * - New term: nothing is sent while a write of an older term may be executed.
 *   This ends when an entry of a higher term is applied here: terms in a log
 *   never decrease, so writes not applied by then are never committed. They
 *   are sent again.
 * - Refusal (busy, not leader, no space): this sending is not executed. To
 *   keep the order, the leader refuses later writes too until a refused one is
 *   sent again. A write is known not to be executed only if n_out, the number
 *   of sendings that were not refused, is 0.
 * - Permanent refusal lost with its connection: detected when the next write
 *   of this node is applied.
 * - Recall: the leader drops a write from its queue. It still ignores that id
 *   in this term, so a lost reply is like a lost permanent refusal.
 * - Snapshot installed: the client gets -UNKNOWN if it may contain the write.
 * - Restart of this node: ids get a new high half (epoch), which resets the
 *   leader's record of this node.
 *
 * The transport must deliver the frames of a connection once and in order, and
 * none of an old connection after the new one is up. */
#include "node/session/forward.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/session/core.h"
#include "node/session/holder.h"
#include "node/session/reads.h"
#include "util/block.h"

enum { RING_SIZE_MIN = 64 };

static void start_epoch(struct core *s)
{
    uint64_t id = s->io.random(s->io.ctx);
    if (forward_epoch(id) == forward_epoch(s->forward.end_id)) {
        id += (uint64_t)1 << 32;
    }
    if ((uint32_t)id == UINT32_MAX) {
        id -= UINT32_MAX;
    }
    s->forward.first_id = s->forward.next_id = s->forward.end_id = id;
    s->forward.stamped_id = 0;
}

void forward_init(struct core *s, forward_settle_cb *settle)
{
    s->forward.settle = settle;
    start_epoch(s);
    s->forward.window_bytes = FORWARD_WINDOW_MAX;
}

void forward_close(struct core *s)
{
    for (uint64_t id = s->forward.first_id; id != s->forward.end_id; id++) {
        struct write *w = &s->forward.ring[id & (s->forward.ring_size - 1)];
        if (w->request != NULL) {
            block_unref(w->payload);
            request_free(w->request);
        }
    }
    free(s->forward.ring);
}

/* ---- the ring ---- */

static struct write *slot(const struct core *s, uint64_t id)
{
    return &s->forward.ring[id & (s->forward.ring_size - 1)];
}

/* NULL: answered, or never added. */
static struct write *find(const struct core *s, uint64_t id)
{
    struct write *w;
    if (id < s->forward.first_id || id >= s->forward.end_id) {
        return NULL;
    }
    w = slot(s, id);
    return w->request == NULL ? NULL : w;
}

static int ring_grow(struct core *s)
{
    uint64_t size =
        s->forward.ring_size == 0 ? RING_SIZE_MIN : 2 * s->forward.ring_size;
    struct write *ring;
    if (s->forward.end_id - s->forward.first_id < s->forward.ring_size) {
        return 0;
    }
    ring = calloc(size, sizeof *ring);
    if (ring == NULL) {
        return ERR_NOMEM;
    }
    for (uint64_t id = s->forward.first_id; id != s->forward.end_id; id++) {
        ring[id & (size - 1)] = *slot(s, id);
    }
    free(s->forward.ring);
    s->forward.ring = ring;
    s->forward.ring_size = size;
    return 0;
}

/* Mark the writes from id on as not sent. */
static void send_from(struct core *s, uint64_t id)
{
    for (uint64_t i = id; i < s->forward.next_id; i++) {
        struct write *w = slot(s, i);
        if (w->request != NULL) {
            s->forward.sent_bytes -= w->size;
        }
    }
    if (id < s->forward.next_id) {
        s->forward.next_id = id;
    }
}

/* Remove a write and return its request. */
static struct request *take(struct core *s, uint64_t id)
{
    struct write *w = slot(s, id);
    struct request *request = w->request;
    if (w->n_out > 0) {
        s->forward.n_live--;
    }
    if (id < s->forward.next_id) {
        s->forward.sent_bytes -= w->size;
    }
    request_keep_payload(request, w->payload, w->size); /* for SLOWLOG */
    memset(w, 0, sizeof *w);
    while (s->forward.first_id != s->forward.end_id &&
           slot(s, s->forward.first_id)->request == NULL) {
        s->forward.first_id++;
    }
    if (s->forward.next_id < s->forward.first_id) {
        s->forward.next_id = s->forward.first_id;
    }
    return request;
}

bool forward_has_ids(const struct core *s)
{
    return (uint32_t)s->forward.end_id != UINT32_MAX ||
           s->forward.first_id == s->forward.end_id;
}

bool forward_ids_returned(struct core *s)
{
    bool returned = s->forward.id_wait && forward_has_ids(s);
    if (returned) {
        s->forward.id_wait = false;
    }
    return returned;
}

void forward_resume(struct core *s)
{
    s->forward.write_hold_ms = 0;
}

int forward_add(struct core *s, struct request *request, struct proposal *p)
{
    struct write *w;
    void *payload;
    uint32_t size;
    int rv;

    if (!forward_has_ids(s)) {
        /* Ids of two epochs must not be in flight together: the leader could
         * not distinguish a repetition from a restart of this node. */
        s->forward.id_wait = true;
        return ERR_AGAIN;
    }
    if ((uint32_t)s->forward.end_id == UINT32_MAX) {
        start_epoch(s);
    }
    rv = ring_grow(s);
    if (rv != 0) {
        return rv;
    }
    p->origin = s->self_id;
    p->resp3 = request->resp3;
    if (request->trial != NULL) {
        p->needs_trial = true;
        p->trial = *request->trial;
    }
    if (request->stamp.session != 0) {
        p->stamp = request->stamp;
        p->restores |= holder_restores(request->session, p);
        s->forward.stamped_id = s->forward.end_id;
    }
    p->level = proposal_choose_level(p, core_level(s));
    p->holds_job = holder_spend(request->session) && p->level > LEVEL_MIN;
    p->request_id = s->forward.end_id;
    payload = proposal_encode(p, &size);
    if (payload == NULL) {
        return ERR_NOMEM;
    }
    if (size > FORWARD_PAYLOAD_MAX) {
        block_unref(payload);
        return ERR_TOOBIG;
    }
    w = slot(s, s->forward.end_id);
    memset(w, 0, sizeof *w);
    w->request = request;
    w->payload = payload;
    w->size = size;
    w->follows_reads =
        request->session != NULL && request->session->requests.n_reads > 0;
    request_set_write_id(request, s->forward.end_id++);
    return 0;
}

int forward_add_own(struct core *s, struct proposal *p,
                    const struct handler *handler, void *ctx,
                    struct request **out)
{
    struct request *r =
        request_new_own(s, command_by_code(p->code), handler, p->resp3);
    int rv = r != NULL ? forward_add(s, r, p) : ERR_NOMEM;
    if (rv == 0) {
        request_count(r, slot(s, r->write_id)->size);
        request_set_ctx(r, ctx, false);
        *out = r;
    } else if (r != NULL) {
        request_free(r);
    }
    return rv;
}

void forward_withdraw(struct core *s, uint64_t id)
{
    struct write *w = find(s, id);
    w->withdrawn = true;
    if (w->n_out == 0) {
        request_error(take(s, id), "CLUSTERDOWN the write was withdrawn");
    }
}

bool forward_may_run(const struct core *s, uint64_t id)
{
    const struct write *w = find(s, id);
    return w != NULL && w->n_out > 0;
}

bool forward_remove(struct core *s, uint64_t id)
{
    bool may_run = forward_may_run(s, id);
    assert(find(s, id) != NULL);
    (void)take(s, id);
    return may_run;
}

const struct write *forward_find(const struct core *s, uint64_t id)
{
    return find(s, id);
}

bool forward_recall(struct core *s, uint64_t id)
{
    const struct forward *f = &s->forward;
    struct write *w = find(s, id);
    if (w->n_out == 0 ||
        leader_recall(s->leader, f->sent_term, s->self_id, id)) {
        (void)take(s, id);
        return true;
    }
    w->recalled = true;
    if (f->sent_to != 0 && f->sent_to != s->self_id &&
        core_level(s) >= LEVEL_4) {
        const struct wire_message m = {.type = WIRE_RECALL,
                                       .as.stop = {id, f->sent_term, 0}};
        (void)core_send(s, f->sent_to, &m, NULL, 0);
    }
    return false;
}

/* In a later term, the write may have been sent to another leader. */
struct request *forward_recalled(struct core *s, const struct wire_message *m)
{
    uint64_t id = m->as.stop.request_id;
    return m->as.stop.term == s->forward.sent_term && find(s, id) != NULL
               ? take(s, id)
               : NULL;
}

/* ---- sending ---- */

static void hold(struct core *s)
{
    s->forward.write_hold_ms = core_now_ms(s) + SERVICE_RETRY_MS;
    core_arm_retry(s);
}

/* The error names the limit if Redis would have run the write. */
static const char *memory_error(const struct write *w)
{
    struct proposal p;
    bool adds = true;
    if (proposal_decode(w->payload, w->size, &p) == 0) {
        adds = proposal_calls(&p, COMMAND_DENYOOM);
        proposal_clear(&p);
    }
    return adds ? COMMAND_ERROR_MEMORY : COMMAND_ERROR_FULL;
}

/* Answer a write that was refused permanently and was not executed. text: the
 * reason that the leader gave, if any. */
static void refuse_finally(struct core *s, uint64_t id, int status,
                           struct bytes text)
{
    unsigned level = proposal_level(slot(s, id)->payload, slot(s, id)->size);
    const char *oom = status == ERR_MEMORY ? memory_error(slot(s, id)) : NULL;
    struct request *request = take(s, id);
    struct err_info info;
    s->stats.n_refused++;
    if (status == ERR_NOSPACE) {
        request_error(request, LEADER_ERROR_NOSPACE);
    } else if (oom != NULL) {
        request_error(request, "%s%s",
                      request->command->code == COMMAND_CODE_EXEC
                          ? "EXECABORT Transaction discarded because of: "
                          : "",
                      oom);
    } else if (status == ERR_VERSION && text.size > 0) {
        err_escape(info.message, sizeof info.message, text.data, text.size);
        request_error(request, "ERR %s" LIMIT_MARK_LEVEL, info.message);
    } else if (status == ERR_VERSION ||
               (status == ERR_INVALID && level > core_level(s))) {
        /* A leader of an older release cannot decode the write. */
        request_error(request, "ERR %s" LIMIT_MARK_LEVEL,
                      upgrade_explain(s, &info));
    } else {
        request_error(request, "ERR the write was refused: %s",
                      err_text(status));
    }
}

static void mark_sent(struct core *s, struct write *w)
{
    if (w->n_out++ == 0) {
        w->index_min = replica_committed(s->replica) + 1;
        s->forward.n_live++;
    }
    w->n_in_flight++;
    if (w->shared) {
        s->stats.n_retried++;
    }
    w->shared = true;
    w->recalled = false;
    s->forward.sent_bytes += w->size;
    s->forward.next_id++;
}

/* Propose the write at next_id on this node. False: stop sending for now. */
static bool propose_next(struct core *s, uint64_t clock_ms)
{
    struct write *w = slot(s, s->forward.next_id);
    int rv;
    if (w->shared) {
        /* A queue or the log may still refer to this payload, so the clock is
         * written to a copy. */
        void *copy = block_new(w->size);
        if (copy == NULL) {
            hold(s);
            return false;
        }
        memcpy(copy, w->payload, w->size);
        block_unref(w->payload);
        w->payload = copy;
    }
    proposal_set_clock(w->payload, w->size, clock_ms);
    rv = forward_propose(s, s->forward.sent_term, w->payload, w->size);
    if (rv == 0) {
        mark_sent(s, w);
        return true;
    }
    if (forward_is_final(rv) && w->n_out == 0) {
        refuse_finally(s, s->forward.next_id, rv, (struct bytes){NULL, 0});
        return true;
    }
    hold(s);
    return false;
}

/* Send the write at next_id to the leader. False: stop sending for now. */
static bool forward_next(struct core *s)
{
    struct write *w = slot(s, s->forward.next_id);
    if (s->forward.sent_bytes > 0 &&
        s->forward.sent_bytes + w->size > s->forward.window_bytes) {
        return false; /* resumed after an answer */
    }
    if (!forward_send(s, s->forward.sent_to, WIRE_FORWARD, s->forward.next_id,
                      s->forward.sent_term, 0, w->payload, w->size)) {
        hold(s);
        return false;
    }
    s->stats.n_forwarded++;
    mark_sent(s, w);
    return true;
}

/* Whether this node has given up an earlier request of the same client of a
 * gateway. The gateway repeats that request, so the write must not pass it. */
static bool follows_gap(const struct write *w)
{
    const struct session *session = w->request->session;
    return session != NULL && session->relay != NULL && session->stranded;
}

static void leave_to_gateway(struct core *s, uint64_t id)
{
    struct request *request = slot(s, id)->request;
    (void)forward_remove(s, id);
    session_refuse_reads_before(request);
    request_error(request, "UNKNOWN the link of the gateway has ended");
}

void forward_dispatch(struct core *s)
{
    bool leading, more = true;
    uint64_t term, clock_ms;
    if (s->replica == NULL || s->stopping ||
        s->forward.next_id == s->forward.end_id) {
        return;
    }
    /* A transaction may have been queued before the node refused clients. */
    if (core_now_ms(s) < s->forward.write_hold_ms || s->refusal[0] != '\0') {
        core_arm_retry(s);
        return;
    }
    leading = replica_is_leader(s->replica);
    term = replica_term(s->replica);
    if (term != s->forward.sent_term) {
        if (s->forward.n_live > 0) {
            return; /* forward_applied resumes it */
        }
        send_from(s, s->forward.first_id);
        s->forward.sent_term = term;
    }
    s->forward.sent_to = leading ? s->self_id : replica_leader(s->replica);
    if (s->forward.sent_to == 0 ||
        (!leading && s->forward.sent_to == s->self_id)) {
        return; /* resumed when the leader changes */
    }
    clock_ms = leading ? leader_clock(s->leader) : 0;
    while (more && s->forward.next_id != s->forward.end_id) {
        const struct write *w = slot(s, s->forward.next_id);
        if (w->request == NULL) {
            s->forward.next_id++;
        } else if (w->withdrawn && w->n_out == 0) {
            forward_withdraw(s, s->forward.next_id);
        } else if (follows_gap(w)) {
            leave_to_gateway(s, s->forward.next_id);
        } else {
            more = leading ? propose_next(s, clock_ms) : forward_next(s);
        }
    }
}

/* ---- answers ---- */

/* owner: the buffer that consists of the reply and may be emptied, or NULL. */
static void answer(struct core *s, uint64_t id, const void *reply, size_t size,
                   struct buffer *owner)
{
    uint64_t bytes = slot(s, id)->size;
    struct request *request = take(s, id);
    bool is_long;
    if (s->forward.window_bytes < FORWARD_WINDOW_MAX) {
        s->forward.window_bytes += bytes;
    }
    /* The leader may have refused later writes only until this one ended. */
    if (s->forward.n_live == 0) {
        forward_resume(s);
    }
    if (request->session == NULL && !request_is_own(request)) {
        size = 0;
    }
    if (size > SESSION_COST_MIN && request->session != NULL &&
        session_is_full(request->session)) {
        s->stats.n_unknown++;
        request_error(
            request,
            "UNKNOWN the write was applied, but too many "
            "bytes of replies wait on this connection" LIMIT_MARK_CLIENTS);
        return;
    }
    is_long = size > REQUEST_SHORT_BYTES || request_is_own(request);
    if (owner != NULL && (is_long || owner->failed)) {
        buffer_move(&request->reply, owner);
    } else if (is_long) {
        buffer_append(&request->reply, reply, size);
    } else if (size > 0) {
        request_set_short_reply(request, reply, size);
    }
    request_done(request);
}

/* Mark all writes as not sent. Only valid when none that was sent in sent_term
 * can be committed any more. */
static void abandon_term(struct core *s)
{
    for (uint64_t id = s->forward.first_id; id != s->forward.end_id; id++) {
        slot(s, id)->n_out = 0;
        slot(s, id)->n_in_flight = 0;
    }
    s->forward.n_live = 0;
    s->forward.write_hold_ms = 0;
    send_from(s, s->forward.first_id);
}

/* Refuse the writes before applied_id. The leader proposes each write once, in
 * the order of ids, so a lower id without an entry was refused permanently and
 * the refusal was lost. */
static void refuse_skipped(struct core *s, uint64_t applied_id)
{
    while (s->forward.first_id < applied_id) {
        s->stats.n_refused++;
        request_error(take(s, s->forward.first_id),
                      "CLUSTERDOWN the leader has not taken the write; "
                      "retry");
    }
}

/* The replies before a read are delivered with it, so they cannot wait. */
static void settle_before_reads(struct session *session)
{
    for (struct request *r = session_first(session);
         session->requests.n_reads > 0 && r->state == REQUEST_DONE;
         r = request_after(r)) {
        (void)forward_is_settled(&session->core->forward, r, false);
    }
}

void forward_applying(struct core *s, const struct proposal *p)
{
    struct write *w;
    if (p->origin != s->self_id || p->request_id >= s->forward.end_id ||
        forward_epoch(p->request_id) != forward_epoch(s->forward.first_id)) {
        return;
    }
    refuse_skipped(s, p->request_id);
    w = find(s, p->request_id);
    if (w != NULL && w->request->session != NULL) {
        settle_before_reads(w->request->session);
        session_answer_reads_before(w->request);
    }
}

void forward_applied(struct core *s, uint64_t index, uint64_t term,
                     const struct proposal *p, struct buffer *reply)
{
    if (p != NULL && p->origin != s->self_id) {
        forward_send_result(s, index, term, p, reply);
    } else if (p != NULL && find(s, p->request_id) != NULL) {
        holder_applied(slot(s, p->request_id)->request, p, buffer_bytes(reply));
        answer(s, p->request_id, buffer_data(reply), buffer_size(reply), reply);
    }
    if (term > s->forward.applied_term) {
        s->forward.applied_term = term;
        if (term > s->forward.sent_term && s->forward.n_live > 0) {
            abandon_term(s);
        }
    }
}

/* Whether a write needs no entry on this node. Earlier reads of its session run
 * at its place in the log, and so does the handler of an attempt. */
static bool accepts_unlogged(const struct write *w)
{
    const struct request *r = w->request;
    return r->session != NULL && !r->awaits_apply && !w->follows_reads;
}

bool forward_may_skip_log(const struct core *s, const struct proposal *p)
{
    const struct write *w;
    if (p->needs_trial && p->trial.token.size > 0) {
        return false;
    }
    if (p->origin != s->self_id) {
        return upgrade_logged_level(s) >= LEVEL_4;
    }
    w = find(s, p->request_id);
    return w != NULL && accepts_unlogged(w);
}

void forward_unlogged(struct core *s, const struct proposal *p)
{
    if (find(s, p->request_id) != NULL) {
        answer(s, p->request_id, p->effects.reply.data, p->effects.reply.size,
               NULL);
    }
}

/* The oldest write that may be executed; NULL: none. All others that may be
 * executed follow it in the log. */
static struct write *first_live(const struct core *s)
{
    for (uint64_t id = s->forward.first_id; id != s->forward.end_id; id++) {
        if (slot(s, id)->request != NULL && slot(s, id)->n_out > 0) {
            return slot(s, id);
        }
    }
    return NULL;
}

bool forward_awaits(const struct core *s, uint64_t index)
{
    const struct write *w = first_live(s);
    return w != NULL && w->index_min <= index;
}

void forward_snapshot_installed(struct core *s, uint64_t index, uint64_t term)
{
    if (term > s->forward.applied_term) {
        s->forward.applied_term = term;
    }
    if (s->forward.sent_term > term) {
        return;
    }
    for (uint64_t id = s->forward.first_id; id != s->forward.end_id; id++) {
        struct write *w = slot(s, id);
        struct request *request;
        if (w->request == NULL || w->n_out == 0) {
            continue;
        }
        if (w->index_min > index) {
            break; /* the snapshot has neither this write nor a later one */
        }
        request = take(s, id);
        s->stats.n_unknown++;
        if (request->session != NULL) {
            session_refuse_reads_before(request);
        }
        request_error(request, "UNKNOWN the write may or may not have been "
                               "applied: this node lagged and installed a "
                               "snapshot");
    }
    if (s->forward.n_live == 0 || term > s->forward.sent_term) {
        abandon_term(s);
    }
}

void forward_peer(struct core *s, uint64_t id)
{
    if (id != s->forward.sent_to || id == s->self_id) {
        return;
    }
    for (uint64_t i = s->forward.first_id; i != s->forward.end_id; i++) {
        slot(s, i)->n_in_flight = 0;
    }
    s->forward.write_hold_ms = 0;
    send_from(s, s->forward.first_id);
}

static void receive_refusal(struct core *s, const struct wire_message *m)
{
    uint64_t id = m->as.forward.request_id;
    struct write *w = find(s, id);
    int status = m->as.forward.status;
    if (w == NULL || w->n_out == 0 ||
        m->as.forward.term != s->forward.sent_term) {
        return;
    }
    if (w->n_in_flight > 0) {
        w->n_in_flight--;
    }
    if (--w->n_out == 0) {
        s->forward.n_live--;
        if (forward_is_final(status)) {
            refuse_finally(s, id, status, m->as.forward.body);
            return;
        }
    }
    /* If another sending is in flight, this is a late refusal of an older one.
     * Sending again from here would overtake earlier writes that were also sent
     * again and will be refused too. */
    if (w->n_in_flight == 0 && id < s->forward.next_id) {
        /* The writes sent after it are refused too, see forward_receive. A
         * leader with a full queue may have dropped an earlier refusal. No
         * write of a gateway may be skipped for that, so all are sent again. */
        send_from(s, s->forward.stamped_id >= s->forward.first_id
                         ? s->forward.first_id
                         : id);
        s->forward.window_bytes /= 2;
        if (s->forward.window_bytes < FORWARD_WINDOW_MIN) {
            s->forward.window_bytes = FORWARD_WINDOW_MIN;
        }
        if (replica_term(s->replica) == s->forward.sent_term) {
            hold(s); /* else the next leader gets them */
        }
    }
}

/* Whether the leader's result must not complete a write. Earlier reads of its
 * session are answered when it is applied here. */
static bool awaits_apply(const struct request *r, struct bytes reply)
{
    if (r->handler != NULL && r->handler->is_final != NULL) {
        return !r->handler->is_final(reply);
    }
    return r->awaits_apply || holder_needs_entry(r, reply) ||
           (r->session != NULL && r->session->requests.n_reads > 0);
}

/* A result without an entry counts only in its term: in a later one, the write
 * is sent again and may have an effect. */
static void receive_unlogged(struct core *s, const struct wire_message *m)
{
    uint64_t id = m->as.forward.request_id, term = m->as.forward.term;
    const struct write *w = find(s, id);
    struct wire_message receipt = {.type = WIRE_RECEIPT,
                                   .as.stop = {id, term, 0}};
    if (w != NULL && (term != s->forward.sent_term || !accepts_unlogged(w))) {
        receipt.as.stop.status = ERR_AGAIN;
    } else if (w != NULL) {
        answer(s, id, m->as.forward.body.data, m->as.forward.body.size, NULL);
    }
    (void)core_send(s, m->from, &receipt, NULL, 0);
}

static void receive_result(struct core *s, const struct wire_message *m)
{
    uint64_t id = m->as.forward.request_id;
    if (m->as.forward.status != 0) {
        receive_refusal(s, m);
    } else if (m->as.forward.index == 0) {
        receive_unlogged(s, m);
    } else if (find(s, id) != NULL &&
               !awaits_apply(find(s, id)->request, m->as.forward.body)) {
        answer(s, id, m->as.forward.body.data, m->as.forward.body.size, NULL);
    } else if (find(s, id) != NULL) {
        find(s, id)->index_min = m->as.forward.index;
    }
}

void forward_message(struct core *s, const struct wire_message *m)
{
    if (s->replica == NULL || s->stopping) {
        return;
    }
    if (m->type == WIRE_FORWARD) {
        forward_receive(s, m);
    } else if (m->type == WIRE_FORWARD_RESULT) {
        receive_result(s, m);
    }
}
