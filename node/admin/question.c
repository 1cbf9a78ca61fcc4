/* Sends, repeats and executes questions, and matches their answers. */
#include "node/admin/question.h"

#include <string.h>

#include "node/admin/admin.h"
#include "util/block.h"

/* A random start keeps answers to an earlier process from matching. */
void question_init(struct core *s)
{
    s->admin->questions.last = s->io.random(s->io.ctx);
}

void *question_new(struct request *r, size_t size,
                   const struct question_kind *kind, unsigned timeout_ms)
{
    struct question *q = operation_new(r, size, kind->poll, NULL);

    if (q != NULL) {
        q->kind = kind;
        q->deadline_ms = core_now_ms(r->core) + timeout_ms;
    }
    return q;
}

void question_start(struct question *q, struct wire_question arguments)
{
    q->sent = arguments;
    q->sent.request_id = ++q->operation.request->core->admin->questions.last;
    q->kind->poll(&q->operation);
}

bool question_is_late(const struct question *q)
{
    const struct core *s = q->operation.request->core;

    return s->drained || core_now_ms(s) >= q->deadline_ms;
}

static void poll_soon(struct question *q)
{
    uint64_t ms = core_now_ms(q->operation.request->core) + SERVICE_RETRY_MS;

    operation_due(&q->operation, ms < q->deadline_ms ? ms : q->deadline_ms);
}

static bool send_message(struct core *s, uint64_t to, enum wire_type type,
                         const struct wire_question *q)
{
    const struct wire_message m = {.type = type, .as.question = *q};
    void *body = NULL;
    bool is_sent;

    if (q->text.size > 0) {
        body = block_new(q->text.size);
        if (body == NULL) {
            return false;
        }
        memcpy(body, q->text.data, q->text.size);
    }
    is_sent = core_send(s, to, &m, body, (uint32_t)q->text.size);
    block_unref(body);
    return is_sent;
}

void question_answer(struct core *s, const struct question_kind *kind,
                     uint64_t to, const struct wire_question *answer)
{
    char text[ERR_MESSAGE_MAX];
    struct question *q = NULL;

    if (answer->status == 0 && kind->omits_success) {
        return;
    }
    if (to != s->self_id) {
        (void)send_message(s, to, kind->answer_type, answer);
        return;
    }
    do {
        q = (struct question *)operation_find(s, (struct operation *)q,
                                              kind->poll);
    } while (q != NULL && q->sent.request_id != answer->request_id);
    if (q == NULL || q->asked == 0 || q->sent.term != answer->term) {
        return;
    }
    q->asked = 0;
    poll_soon(q);
    if (answer->status != ERR_NOTLEADER) {
        err_escape(text, sizeof text, answer->text.data, answer->text.size);
        kind->answered(q, answer->status, text);
    }
}

static void execute(struct core *s, const struct question_kind *kind,
                    uint64_t from, const struct wire_question *q)
{
    struct wire_question answer = *q;
    struct err_info info = {0, ""};

    answer.status = q->term == replica_term(s->replica)
                        ? kind->execute(s, from, q, &info)
                        : err_set(&info, ERR_NOTLEADER, "the term has ended");
    answer.text = bytes_of(info.message);
    question_answer(s, kind, from, &answer);
}

void question_ask(struct question *q)
{
    struct core *s = q->operation.request->core;
    uint64_t leader = replica_leader(s->replica), now = core_now_ms(s);
    unsigned repeat_ms = q->kind->repeat_ms;
    struct wire_question next = q->sent;
    bool is_due;

    next.term = replica_term(s->replica);
    is_due = q->asked == 0 || q->sent.term != next.term ||
             (repeat_ms > 0 && now - q->asked_ms >= repeat_ms);
    poll_soon(q);
    if (leader == 0 || !is_due ||
        (leader != s->self_id &&
         !send_message(s, leader, q->kind->type, &next))) {
        return;
    }
    q->sent = next;
    q->asked = leader;
    q->asked_ms = now;
    if (leader == s->self_id) {
        execute(s, q->kind, leader, &next);
    }
}

void question_receive(struct core *s, const struct question_kind *kind,
                      const struct wire_message *m)
{
    if (s->replica == NULL || s->stopping) {
        return;
    }
    if (m->type == kind->type) {
        execute(s, kind, m->from, &m->as.question);
    } else {
        question_answer(s, kind, s->self_id, &m->as.question);
    }
}
