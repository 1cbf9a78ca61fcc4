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

#include <stdio.h>
#include <string.h>

#include "node/admin/question.h"
#include "node/client/commands/pause.h"
#include "node/resp/number.h"
#include "node/resp/resp.h"
#include "node/session/reply.h"
#include "node/wire/founding.h"

struct member_request {
    struct question question;
    char address[ADDRESS_TEXT_MAX + 1];
    char refusal[ERR_MESSAGE_MAX]; /* the last one; "": none */
};

/* See node/daemon/alone.h. */
static int refuse_alone(const struct core *s, const char *address,
                        struct err_info *info)
{
    struct cluster_member added = {0};
    struct replica_status status;
    struct address parsed;

    if (address_parse(address, &parsed, info) != 0) {
        return ERR_INVALID;
    }
    snprintf(added.address, sizeof added.address, "%s", address);
    replica_status(s->replica, &status);
    return founding_refuse_alone(status.id, &added, 1, info);
}

static int execute(struct core *s, uint64_t from, const struct wire_question *q,
                   struct err_info *info)
{
    char address[ADDRESS_TEXT_MAX + 1] = "";
    const struct member_change change = {
        .operation = (enum member_operation)q->operation,
        .id = q->node_id,
        .address = address};
    (void)from;
    if (q->text.size > ADDRESS_TEXT_MAX) {
        return err_set(info, ERR_INVALID, "the address is too long");
    }
    if (q->text.size > 0) {
        memcpy(address, q->text.data, q->text.size);
    }
    if (change.operation == MEMBER_ADD && s->options.founds_alone) {
        return refuse_alone(s, address, info);
    }
    /* A new member has no pause, so it would accept writes. */
    if (change.operation == MEMBER_ADD &&
        strcmp(pause_actions(s), "none") != 0) {
        return err_set(info, ERR_BUSY,
                       "no node can join during a CLIENT PAUSE; wait for its "
                       "end, or run 'concordctl exec CLIENT UNPAUSE'");
    }
    return replica_change_member(s->replica, &change, info);
}

static void answered(struct question *q, int status, const char *text)
{
    struct member_request *m = (struct member_request *)q;
    if (status == ERR_BUSY || status == ERR_AGAIN) {
        snprintf(m->refusal, sizeof m->refusal, "%s", text);
        return;
    }
    if (status == 0) {
        resp_simple(&q->operation.request->reply, "OK");
    } else {
        resp_errorf(&q->operation.request->reply, "ERR %s", text);
    }
    operation_done(&q->operation);
}

static void member_poll(struct operation *o)
{
    struct member_request *m = (struct member_request *)o;
    struct core *s = o->request->core;
    if (!question_is_late(&m->question)) {
        question_ask(&m->question);
        return;
    }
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

static const struct question_kind kind = {
    .type = WIRE_MEMBER,
    .answer_type = WIRE_MEMBER_RESULT,
    .poll = member_poll,
    .execute = execute,
    .answered = answered,
    .repeat_ms = 500,
};

static void begin(struct request *r, enum member_operation operation,
                  const struct bytes *argv)
{
    struct core *s = r->core;
    struct bytes address = {(const uint8_t *)"", 0};
    struct member_request *m;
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
    m = question_new(r, sizeof *m, &kind, s->options.request_timeout_ms / 2);
    if (m != NULL) {
        memcpy(m->address, address.data, address.size);
        question_start(&m->question,
                       (struct wire_question){.operation = (uint8_t)operation,
                                              .node_id = (uint64_t)id,
                                              .text = bytes_of(m->address)});
    }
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

void member_message(struct core *s, const struct wire_message *m)
{
    question_receive(s, &kind, m);
}
