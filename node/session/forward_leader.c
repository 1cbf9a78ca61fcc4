/* The leader's part of forwarding: proposes the writes of other nodes, each
 * once and in the order of their ids. See forward.c for the origin's part and
 * for why no write is executed twice. */
#include "node/session/forward_leader.h"

#include <assert.h>
#include <string.h>

#include "node/session/core.h"
#include "node/wire/transport_frame.h"
#include "util/block.h"

_Static_assert((size_t)FORWARD_PAYLOAD_MAX + WIRE_HEAD_MAX <= WIRE_FRAME_MAX,
               "a payload must fit into a frame");

bool forward_is_final(int status)
{
    switch (status) {
    case ERR_NOSPACE:
    case ERR_MEMORY:
    case ERR_TOOBIG:
    case ERR_INVALID:
    case ERR_VERSION:
        return true;
    default:
        return false;
    }
}

bool forward_is_declined(int status, struct bytes payload)
{
    return (status == ERR_MEMORY || status == ERR_NOSPACE) &&
           proposal_is_direct_batch(payload.data, payload.size);
}

static void send_reply(struct core *s, uint64_t index, uint64_t term,
                       const struct proposal *p, struct bytes reply)
{
    struct wire_message m = {.type = WIRE_FORWARD_RESULT, .from = s->self_id};
    void *body = block_new(reply.size);
    if (body == NULL) {
        return;
    }
    if (reply.size > 0) {
        memcpy(body, reply.data, reply.size);
    }
    m.as.forward.request_id = p->request_id;
    m.as.forward.term = term;
    m.as.forward.index = index;
    (void)core_send(s, p->origin, &m, body, (uint32_t)reply.size);
    block_unref(body);
}

/* Send the result to the origin, which can then answer before it applies the
 * entry. A lost result costs only this time. A change of users must be in
 * effect on the origin when it answers. */
void forward_send_result(struct core *s, uint64_t index, uint64_t term,
                         const struct proposal *p, const struct buffer *reply)
{
    if (replica_is_leader(s->replica) &&
        buffer_size(reply) <= FORWARD_REPLY_MAX && !reply->failed &&
        !proposal_changes_users(p)) {
        send_reply(s, index, term, p, buffer_bytes(reply));
    }
}

void forward_send_unlogged(struct core *s, const struct proposal *p)
{
    send_reply(s, 0, replica_term(s->replica), p, p->effects.reply);
}

static bool is_member(const struct replica_status *status, uint64_t id)
{
    for (unsigned i = 0; i < status->n_servers; i++) {
        if (status->servers[i].id == id) {
            return true;
        }
    }
    return false;
}

/* When all records are in use, find one of a removed node for a member. No
 * record becomes free within a term, so the removed node gets none again, and
 * its repetitions are refused instead of being executed twice. */
static struct origin *take_from_removed(struct core *s, uint64_t node)
{
    struct replica_status status;
    replica_status(s->replica, &status);
    if (!is_member(&status, node)) {
        return NULL;
    }
    for (unsigned i = 0; i < FORWARD_ORIGINS_MAX; i++) {
        if (!is_member(&status, s->forwarded.origins[i].id)) {
            return &s->forwarded.origins[i];
        }
    }
    return NULL;
}

/* Return the record of a node, reset if the term or the epoch is new. NULL: it
 * is not a member, and all records are in use. */
static struct origin *origin_of(struct core *s, uint64_t node, uint64_t term,
                                uint64_t epoch)
{
    struct origin *o = NULL;
    for (unsigned i = 0; i < FORWARD_ORIGINS_MAX && o == NULL; i++) {
        if (s->forwarded.origins[i].id == node) {
            o = &s->forwarded.origins[i];
        }
    }
    for (unsigned i = 0; i < FORWARD_ORIGINS_MAX && o == NULL; i++) {
        if (s->forwarded.origins[i].id == 0 ||
            s->forwarded.origins[i].term != term) {
            o = &s->forwarded.origins[i];
        }
    }
    if (o == NULL) {
        o = take_from_removed(s, node);
    }
    if (o != NULL && (o->id != node || o->term != term || o->epoch != epoch)) {
        memset(o, 0, sizeof *o);
        o->id = node;
        o->term = term;
        o->epoch = epoch;
    }
    return o;
}

/* The origin has encoded the write before it learned of the level. */
static int propose_at_level(struct core *s, uint64_t term, const void *payload,
                            uint32_t size)
{
    struct proposal p;
    void *block;
    int rv = proposal_decode(payload, size, &p);

    if (rv != 0) {
        return rv == ERR_NOMEM ? rv : ERR_INVALID;
    }
    p.level = (uint8_t)upgrade_logged_level(s);
    block = proposal_encode(&p, &size);
    proposal_clear(&p);
    rv = block != NULL ? leader_propose(s->leader, term, block, size)
                       : ERR_NOMEM;
    block_unref(block);
    return rv;
}

int forward_propose(struct core *s, uint64_t term, void *payload, uint32_t size)
{
    unsigned level = proposal_level(payload, size);
    int rv = upgrade_admit(s, level);

    if (rv != 0) {
        return rv;
    }
    return level < upgrade_logged_level(s)
               ? propose_at_level(s, term, payload, size)
               : leader_propose(s->leader, term, payload, size);
}

int forward_propose_empty(struct core *s, uint64_t term, uint64_t origin,
                          uint64_t id)
{
    const struct proposal p = {.kind = PROPOSAL_TRANSACTION,
                               .level = upgrade_write_level(s),
                               .origin = origin,
                               .request_id = id};
    uint32_t size;
    void *empty = proposal_encode(&p, &size);
    int rv = empty != NULL ? forward_propose(s, term, empty, size) : ERR_BUSY;

    block_unref(empty);
    return rv;
}

/* Check the head of a forwarded payload, and propose a copy. */
static int propose_forwarded(struct core *s, const struct wire_message *m)
{
    struct bytes body = m->as.forward.body;
    bool is_watched = m->type == WIRE_FORWARD_WATCHED;
    void *payload;
    int rv;

    if (body.size > FORWARD_PAYLOAD_MAX) {
        return ERR_TOOBIG;
    }
    if (!proposal_is_request(body, m->from, m->as.forward.request_id)) {
        return ERR_INVALID;
    }
    if ((m->type == WIRE_FORWARD_AS_USER ||
         (is_watched && m->as.forward.names_user)) &&
        !leader_has_same_user(s->leader, m->as.forward.user_group,
                              m->as.forward.index)) {
        return ERR_BUSY;
    }
    if (is_watched &&
        !leader_has_same_keys(s->leader, body, m->as.forward.watch_index)) {
        return forward_propose_empty(s, m->as.forward.term, m->from,
                                     m->as.forward.request_id);
    }
    payload = block_new(body.size);
    if (payload == NULL) {
        return ERR_BUSY;
    }
    memcpy(payload, body.data, body.size);
    rv = forward_propose(s, m->as.forward.term, payload, (uint32_t)body.size);
    block_unref(payload);
    return rv == ERR_NOMEM ? ERR_BUSY : rv;
}

/* Only the leader knows for sure which member holds the level back. */
static void send_refusal(struct core *s, const struct wire_message *m,
                         int status)
{
    const struct wire_message refusal = {
        .type = WIRE_FORWARD_RESULT,
        .from = s->self_id,
        .as.forward = {.request_id = m->as.forward.request_id,
                       .term = m->as.forward.term,
                       .status = status}};
    struct err_info info;
    const char *text = status == ERR_VERSION ? upgrade_explain(s, &info)
                       : forward_is_declined(status, m->as.forward.body)
                           ? FORWARD_DECLINED
                           : "";
    size_t size = strlen(text);
    void *body = size > 0 ? block_new(size) : NULL;
    if (body != NULL) {
        memcpy(body, text, size);
    }
    (void)core_send(s, m->from, &refusal, body,
                    body != NULL ? (uint32_t)size : 0);
    block_unref(body);
}

void forward_receive(struct core *s, const struct wire_message *m)
{
    uint64_t id = m->as.forward.request_id;
    uint64_t term = m->as.forward.term;
    struct origin *o = NULL;
    int rv = ERR_NOTLEADER;
    bool is_declined;

    if (replica_is_leader(s->replica) && term == replica_term(s->replica)) {
        o = origin_of(s, m->from, term, forward_epoch(id));
        rv = o == NULL ? ERR_BUSY : 0;
    }
    if (o != NULL && o->seen && id <= o->last) {
        return; /* sent again after a reconnect; its entry will answer it */
    }
    if (o != NULL && o->gated && id > o->gate) {
        /* Sent before the origin received the refusal. */
        o->gate = id;
        rv = o->gate_status;
    } else if (o != NULL) {
        /* A new write, or the lowest refused one that the origin has not given
         * up. */
        assert(o->term == term && (!o->seen || id > o->last));
        rv = propose_forwarded(s, m);
        /* A permanently refused write is not sent again, so later writes need
         * not wait for it. */
        is_declined = forward_is_declined(rv, m->as.forward.body);
        o->gated = is_declined || (rv != 0 && !forward_is_final(rv));
        o->gate = id;
        o->gate_status = is_declined ? ERR_BUSY : rv;
        if (!o->gated && rv != ERR_INVALID) {
            /* The origin may have answered its client, so a repetition must not
             * be executed, even if it would be accepted now. An invalid write
             * stays invalid, and its id cannot be trusted. */
            o->last = id;
            o->seen = true;
        }
    }
    if (rv != 0) {
        s->stats.n_refused++;
        send_refusal(s, m, rv);
    }
}
