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

#include "node/admin/admin.h"
#include "node/resp/number.h"
#include "node/resp/resp.h"

static int execute(struct core *s, uint64_t from, const struct wire_question *q,
                   struct err_info *info)
{
    int rv = replica_transfer(s->replica, q->node_id, info);
    if (rv == 0) {
        s->admin->transfers.from = from;
        s->admin->transfers.id = q->request_id;
    }
    return rv;
}

static void refused(struct question *q, int status, const char *text)
{
    (void)status;
    resp_errorf(&q->operation.request->reply, "ERR %s", text);
    operation_done(&q->operation);
}

/* Answer the command: `leader` leads in a term after the request. */
static void conclude(struct operation *o, uint64_t leader)
{
    const struct question *q = (struct question *)o;
    if (q->sent.node_id == 0 ? leader != q->asked
                             : member_has_number(leader, q->sent.node_id)) {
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
    const struct question *q = (struct question *)o;
    struct core *s = o->request->core;
    unsigned ms = s->options.request_timeout_ms;
    if (s->drained && q->asked != s->self_id) {
        resp_error(&o->request->reply, "CLUSTERDOWN this node is stopping");
    } else if (q->asked == 0) {
        s->stats.n_clusterdown++;
        resp_errorf(&o->request->reply,
                    "CLUSTERDOWN no leader reachable for %u ms; retry", ms);
    } else {
        s->stats.n_unknown++;
        resp_errorf(&o->request->reply,
                    "UNKNOWN outcome of the leadership transfer from node "
                    "%llu after %u ms; see INFO replication",
                    member_number(q->asked), ms);
    }
    operation_done(o);
}

static void transfer_poll(struct operation *o)
{
    struct question *q = (struct question *)o;
    struct core *s = o->request->core;
    uint64_t leader = replica_leader(s->replica);
    if (q->asked != 0 && replica_term(s->replica) > q->sent.term &&
        leader != 0) {
        conclude(o, leader);
    } else if (question_is_late(q)) {
        expire(o);
    } else {
        question_ask(q);
    }
}

static const struct question_kind kind = {
    .type = WIRE_TRANSFER,
    .answer_type = WIRE_TRANSFER_RESULT,
    .poll = transfer_poll,
    .execute = execute,
    .answered = refused,
    .omits_success = true,
};

void transfer_begin(struct request *r, uint32_t argc, const struct bytes *argv)
{
    struct question *q;
    int64_t target = 0;
    if (argc > 3 && (!number_parse(argv[3], &target) || target < 1)) {
        request_error(r, "ERR node id is not a number from 1");
        return;
    }
    q = question_new(r, sizeof *q, &kind, r->core->options.request_timeout_ms);
    if (q != NULL) {
        question_start(q, (struct wire_question){.node_id = (uint64_t)target});
    }
}

void transfer_message(struct core *s, const struct wire_message *m)
{
    question_receive(s, &kind, m);
}

void transfer_ended(struct core *s, bool done)
{
    struct wire_question answer = {.request_id = s->admin->transfers.id,
                                   .term = replica_term(s->replica)};
    struct err_info info;
    if (!done && s->admin->transfers.from != 0) {
        answer.status =
            err_set(&info, ERR_AGAIN,
                    "the leadership transfer timed out; node %llu still leads",
                    member_number(s->self_id));
        answer.text = bytes_of(info.message);
        question_answer(s, &kind, s->admin->transfers.from, &answer);
    }
    s->admin->transfers.from = 0;
}
