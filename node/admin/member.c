/* CONCORDKV MEMBER ADD, PROMOTE, DEMOTE and REMOVE: changes of the members.
 *
 * Any node accepts them and asks the leader, which begins the change and
 * replies that it is busy until the change is committed. So the node asks again
 * every SERVICE_RETRY_MS, also the next leader: a change that is already there
 * counts as done. The leader keeps no state for it.
 *
 * Failure cases:
 * - A refusal that can pass (busy, not caught up) is returned after half of
 *   --request-timeout-ms, so that the client still waits; any other at once.
 * - No leader answers until the time limit: -CLUSTERDOWN. The change may still
 *   be made; repeating the command is harmless. */
#include "node/admin/member.h"

#include <string.h>

#include "node/admin/admin.h"
#include "node/resp/number.h"
#include "node/resp/resp.h"
#include "node/session/reply.h"
#include "util/block.h"

enum { ANSWER_MS = 500 }; /* ask again without an answer for this long */

struct member_request {
    struct operation operation;
    uint64_t id; /* request id in its messages */
    struct member_change change;
    char address[ADDRESS_TEXT_MAX + 1];
    uint64_t asked_ms; /* when the leader was asked; 0: it has answered */
    uint64_t deadline_ms;
    char refusal[ERR_MESSAGE_MAX]; /* the last one; "": none */
};

static struct member_request *member_of(struct operation *o)
{
    return (struct member_request *)o;
}

/* ---- the node that was asked by a client ---- */

/* Take the leader's answer. The text of a refusal is kept for the time limit.
 */
static void answered(struct operation *o, int status, struct bytes text)
{
    struct member_request *m = member_of(o);
    struct core *s = o->request->core;
    m->asked_ms = 0;
    if (status == 0) {
        resp_simple(&o->request->reply, "OK");
        operation_done(o);
        return;
    }
    if (status != ERR_NOTLEADER) {
        err_escape(m->refusal, sizeof m->refusal, text.data, text.size);
    }
    if (status == ERR_NOTLEADER || status == ERR_BUSY || status == ERR_AGAIN) {
        operation_due(o, core_now_ms(s) + SERVICE_RETRY_MS);
        return;
    }
    resp_errorf(&o->request->reply, "ERR %s", m->refusal);
    operation_done(o);
}

static void send_question(struct operation *o, uint64_t leader)
{
    const struct member_request *q = member_of(o);
    struct core *s = o->request->core;
    size_t size = strlen(q->address);
    struct wire_message m;
    void *body = block_new(size + 1);
    if (body == NULL) {
        return; /* asked again later */
    }
    memcpy(body, q->address, size);
    memset(&m, 0, sizeof m);
    m.type = WIRE_MEMBER;
    m.as.member.request_id = q->id;
    m.as.member.term = replica_term(s->replica);
    m.as.member.operation = (uint8_t)q->change.operation;
    m.as.member.node_id = q->change.id;
    (void)core_send(s, leader, &m, body, (uint32_t)size);
    block_unref(body);
}

static void expire(struct operation *o)
{
    const struct member_request *m = member_of(o);
    struct core *s = o->request->core;
    if (m->refusal[0] != '\0') {
        resp_errorf(&o->request->reply, "ERR %s", m->refusal);
    } else {
        s->stats.n_clusterdown++;
        resp_errorf(&o->request->reply,
                    "CLUSTERDOWN no leader answered for %u ms; retry",
                    s->options.request_timeout_ms / 2);
    }
    operation_done(o);
}

static void member_poll(struct operation *o)
{
    struct member_request *m = member_of(o);
    struct core *s = o->request->core;
    uint64_t now = core_now_ms(s);
    uint64_t leader = replica_leader(s->replica);
    uint64_t next;
    if (s->drained || now >= m->deadline_ms) {
        expire(o);
        return;
    }
    if (leader == s->self_id) {
        struct err_info info = {0, ""};
        int rv = replica_change_member(s->replica, &m->change, &info);
        struct bytes text = {(const uint8_t *)info.message,
                             strlen(info.message)};
        answered(o, rv, text);
        return;
    }
    if (leader != 0 && (m->asked_ms == 0 || now - m->asked_ms >= ANSWER_MS)) {
        send_question(o, leader);
        m->asked_ms = now;
    }
    next = now + (m->asked_ms != 0 ? ANSWER_MS : SERVICE_RETRY_MS);
    operation_due(o, next < m->deadline_ms ? next : m->deadline_ms);
}

static void begin(struct request *r, enum member_operation operation,
                  const struct bytes *argv)
{
    struct core *s = r->core;
    struct bytes address = {(const uint8_t *)"", 0};
    struct member_request *m;
    struct operation *o;
    int64_t id;
    if (!number_parse(argv[3], &id) || id < 1) {
        request_error(r, "ERR node id is not a number from 1");
        return;
    }
    if (operation == MEMBER_ADD) {
        address = argv[4];
    }
    if (address.size > ADDRESS_TEXT_MAX ||
        memchr(address.data, '\0', address.size) != NULL) {
        request_error(r, "ERR the address is not of the form host:port");
        return;
    }
    o = operation_new(r, sizeof(struct member_request), member_poll, NULL);
    if (o == NULL) {
        return;
    }
    m = member_of(o);
    m->id = s->admin->transfers.last_id + ++s->admin->members.n;
    m->change.operation = operation;
    m->change.id = (uint64_t)id;
    memcpy(m->address, address.data, address.size);
    m->change.address = m->address;
    m->deadline_ms = core_now_ms(s) + s->options.request_timeout_ms / 2;
    member_poll(o);
}

void member_add(struct request *r, uint32_t argc, const struct bytes *argv)
{
    (void)argc;
    begin(r, MEMBER_ADD, argv);
}

void member_find(struct request *r, uint32_t argc, const struct bytes *argv)
{
    (void)argc;
    (void)argv;
    session_run_local(r, &r->reply);
    request_done(r);
}

void member_promote(struct request *r, uint32_t argc, const struct bytes *argv)
{
    (void)argc;
    begin(r, MEMBER_PROMOTE, argv);
}

void member_demote(struct request *r, uint32_t argc, const struct bytes *argv)
{
    (void)argc;
    begin(r, MEMBER_DEMOTE, argv);
}

void member_remove(struct request *r, uint32_t argc, const struct bytes *argv)
{
    (void)argc;
    begin(r, MEMBER_REMOVE, argv);
}

/* ---- messages ---- */

static void receive_question(struct core *s, const struct wire_message *m)
{
    char address[ADDRESS_TEXT_MAX + 1] = "";
    struct member_change change;
    struct err_info info = {0, ""};
    struct wire_message reply;
    void *body;
    size_t size;
    if (m->as.member.text.size > ADDRESS_TEXT_MAX) {
        return;
    }
    if (m->as.member.text.size > 0) {
        memcpy(address, m->as.member.text.data, m->as.member.text.size);
    }
    change.operation = (enum member_operation)m->as.member.operation;
    change.id = m->as.member.node_id;
    change.address = address;
    memset(&reply, 0, sizeof reply);
    reply.type = WIRE_MEMBER_RESULT;
    reply.as.member.request_id = m->as.member.request_id;
    reply.as.member.term = m->as.member.term;
    reply.as.member.status =
        m->as.member.term == replica_term(s->replica)
            ? replica_change_member(s->replica, &change, &info)
            : ERR_NOTLEADER;
    size = strlen(info.message);
    body = block_new(size + 1);
    if (body == NULL) {
        return; /* it is asked again */
    }
    memcpy(body, info.message, size);
    (void)core_send(s, m->from, &reply, body, (uint32_t)size);
    block_unref(body);
}

void member_message(struct core *s, const struct wire_message *m)
{
    struct operation *o = operation_find(s, NULL, member_poll);
    if (s->replica == NULL || s->stopping) {
        return;
    }
    if (m->type == WIRE_MEMBER) {
        receive_question(s, m);
        return;
    }
    while (o != NULL && member_of(o)->id != m->as.member.request_id) {
        o = operation_find(s, o, member_poll);
    }
    if (o != NULL && member_of(o)->asked_ms != 0) {
        answered(o, m->as.member.status, m->as.member.text);
    }
}
