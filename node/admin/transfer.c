/* CONCORDKV LEADER TRANSFER: leadership transfer on request.
 *
 * Any node accepts the command. A follower sends it to the leader, for the
 * leader's current term. Success needs no message: every node learns the
 * leader of a higher term. The leader replies only if it refuses or the
 * transfer fails. It executes one transfer at a time.
 *
 * Failure cases:
 * - No leader, or the message cannot be sent: retried until the time limit,
 *   then -CLUSTERDOWN. No transfer was started.
 * - The message or the refusal is lost: the message is not repeated in the
 *   same term, because the transfer may be in progress. -UNKNOWN at the time
 *   limit.
 * - A node other than the requested one is elected: the error names it. */
#include "node/admin/transfer.h"

#include <string.h>

#include "node/admin/admin.h"
#include "node/resp/number.h"
#include "node/resp/resp.h"
#include "util/block.h"

struct transfer {
    struct operation operation;
    uint64_t id;          /* request id in its messages */
    uint64_t target;      /* its number; 0: any node */
    uint64_t asked, term; /* leader and term it was sent to; 0: none */
    uint64_t deadline_ms;
};

static struct transfer *transfer_of(struct operation *o)
{
    return (struct transfer *)o;
}

static void refuse(struct operation *o, const char *text)
{
    resp_errorf(&o->request->reply, "ERR %s", text);
    operation_done(o);
}

/* Answer the command: `leader` leads in a term after the request. */
static void conclude(struct operation *o, uint64_t leader)
{
    const struct transfer *t = transfer_of(o);
    if (t->target == 0 ? leader != t->asked
                       : member_has_number(leader, t->target)) {
        resp_integer(&o->request->reply, (int64_t)member_number(leader));
    } else {
        resp_errorf(&o->request->reply,
                    "ERR node %llu became leader instead of the requested node",
                    member_number(leader));
    }
    operation_done(o);
}

static void expire(struct operation *o)
{
    const struct transfer *t = transfer_of(o);
    struct core *s = o->request->core;
    unsigned ms = s->options.request_timeout_ms;
    if (s->drained && t->asked != s->self_id) {
        resp_error(&o->request->reply, "CLUSTERDOWN this node is stopping");
    } else if (t->asked == 0) {
        s->stats.n_clusterdown++;
        resp_errorf(&o->request->reply,
                    "CLUSTERDOWN no leader reachable for %u ms; retry", ms);
    } else {
        s->stats.n_unknown++;
        resp_errorf(&o->request->reply,
                    "UNKNOWN outcome of the leadership transfer from node "
                    "%llu after %u ms; see INFO replication",
                    member_number(t->asked), ms);
    }
    operation_done(o);
}

/* Request the transfer from the leader. False: the message cannot be sent. */
static bool ask(struct operation *o, uint64_t leader, uint64_t term)
{
    struct transfer *t = transfer_of(o);
    struct core *s = o->request->core;
    struct wire_message m;
    struct err_info info;
    if (leader == s->self_id) {
        if (replica_transfer(s->replica, t->target, &info) != 0) {
            refuse(o, info.message);
            return true;
        }
        s->admin->transfers.from = s->self_id;
        s->admin->transfers.id = t->id;
    } else {
        memset(&m, 0, sizeof m);
        m.type = WIRE_TRANSFER;
        m.as.transfer.request_id = t->id;
        m.as.transfer.term = term;
        m.as.transfer.target = t->target;
        if (!core_send(s, leader, &m, NULL, 0)) {
            return false;
        }
    }
    t->asked = leader;
    t->term = term;
    operation_due(o, t->deadline_ms);
    return true;
}

static void transfer_poll(struct operation *o)
{
    struct transfer *t = transfer_of(o);
    struct core *s = o->request->core;
    uint64_t term = replica_term(s->replica);
    uint64_t leader =
        replica_is_leader(s->replica) ? s->self_id : replica_leader(s->replica);
    uint64_t now = core_now_ms(s);
    bool late = s->drained || now >= t->deadline_ms;
    if (t->asked != 0 && term > t->term && leader != 0) {
        conclude(o, leader);
    } else if (late) {
        expire(o);
    } else if (t->asked == 0 && (leader == 0 || !ask(o, leader, term))) {
        uint64_t again = now + SERVICE_RETRY_MS;
        operation_due(o, again < t->deadline_ms ? again : t->deadline_ms);
    }
}

void transfer_init(struct core *s)
{
    s->admin->transfers.last_id = s->io.random(s->io.ctx);
}

void transfer_begin(struct request *r, uint32_t argc, const struct bytes *argv)
{
    struct core *s = r->core;
    struct operation *o;
    int64_t target = 0;
    if (argc > 3 && (!number_parse(argv[3], &target) || target < 1)) {
        request_error(r, "ERR node id is not a number from 1");
        return;
    }
    o = operation_new(r, sizeof(struct transfer), transfer_poll, NULL);
    if (o == NULL) {
        return;
    }
    transfer_of(o)->id = ++s->admin->transfers.last_id;
    transfer_of(o)->target = (uint64_t)target;
    transfer_of(o)->deadline_ms =
        core_now_ms(s) + s->options.request_timeout_ms;
    transfer_poll(o);
}

/* ---- as leader ---- */

static void send_refusal(struct core *s, uint64_t to, uint64_t id,
                         uint64_t term, const struct err_info *info)
{
    size_t size = strlen(info->message);
    struct wire_message m;
    void *body = block_new(size);
    if (body == NULL) {
        return; /* the requester has a time limit */
    }
    memcpy(body, info->message, size);
    memset(&m, 0, sizeof m);
    m.type = WIRE_TRANSFER_RESULT;
    m.as.transfer.request_id = id;
    m.as.transfer.term = term;
    m.as.transfer.status = info->code;
    (void)core_send(s, to, &m, body, (uint32_t)size);
    block_unref(body);
}

static void receive_transfer(struct core *s, const struct wire_message *m)
{
    uint64_t term = m->as.transfer.term;
    struct err_info info;
    int rv = term == replica_term(s->replica)
                 ? replica_transfer(s->replica, m->as.transfer.target, &info)
                 : err_set(&info, ERR_NOTLEADER, "the term has ended");
    if (rv != 0) {
        send_refusal(s, m->from, m->as.transfer.request_id, term, &info);
        return;
    }
    s->admin->transfers.from = m->from;
    s->admin->transfers.id = m->as.transfer.request_id;
}

/* ---- answers ---- */

static void receive_refusal(struct core *s, uint64_t id, uint64_t term,
                            int status, struct bytes text)
{
    char words[ERR_MESSAGE_MAX];
    struct operation *o = operation_find(s, NULL, transfer_poll);
    while (o != NULL && transfer_of(o)->id != id) {
        o = operation_find(s, o, transfer_poll);
    }
    if (o == NULL || transfer_of(o)->asked == 0 ||
        transfer_of(o)->term != term) {
        return;
    }
    if (status == ERR_NOTLEADER) {
        /* It no longer leads: ask the new leader. */
        transfer_of(o)->asked = 0;
        operation_due(o, core_now_ms(s) + SERVICE_RETRY_MS);
        return;
    }
    refuse(o, err_escape(words, sizeof words, text.data, text.size));
}

void transfer_message(struct core *s, const struct wire_message *m)
{
    if (s->replica == NULL || s->stopping) {
        return;
    }
    if (m->type == WIRE_TRANSFER) {
        receive_transfer(s, m);
    } else if (m->as.transfer.status != 0) {
        receive_refusal(s, m->as.transfer.request_id, m->as.transfer.term,
                        m->as.transfer.status, m->as.transfer.text);
    }
}

void transfer_ended(struct core *s, bool done)
{
    uint64_t term = replica_term(s->replica);
    struct err_info info;
    if (!done && s->admin->transfers.from != 0) {
        err_set(&info, ERR_AGAIN,
                "the leadership transfer timed out; node %llu still leads",
                member_number(s->self_id));
        if (s->admin->transfers.from == s->self_id) {
            struct bytes text = {(const uint8_t *)info.message,
                                 strlen(info.message)};
            receive_refusal(s, s->admin->transfers.id, term, ERR_AGAIN, text);
        } else {
            send_refusal(s, s->admin->transfers.from, s->admin->transfers.id,
                         term, &info);
        }
    }
    s->admin->transfers.from = 0;
}
