/* Asks the other nodes to run a command, such as CLIENT LIST, on their own
 * clients.
 *
 * In both a question and its answer, the note's `number` is the id of the
 * query. The body of a question is a command, encoded as in
 * node/command/encoding.h. */
#include "node/client/peer_query.h"

#include <stdlib.h>
#include <string.h>

#include "node/client/client.h"
#include "node/command/encoding.h"
#include "node/resp/resp.h"
#include "util/memory.h"

/* With this many channels or clients, computing an answer may block the loop,
 * so the followers are told to extend their timeout. */
enum { STALLING_CHANNELS = 64 * 1024, STALLING_CLIENTS = 4096 };

struct question {
    struct list_link link;
    unsigned slot;
    uint64_t id, until_ms;
    size_t size;
    uint8_t body[];
};

static struct peer_query_list *list_of(const struct core *s)
{
    return &s->clients->peer_queries;
}

void peer_query_init(struct core *s)
{
    /* Start the ids from the wall clock, so that a late answer to a query from
     * before a restart matches no new query. */
    list_of(s)->last_id = s->io.clock_ms(s->io.ctx) << 20;
}

bool peer_query_expect_stall(struct core *s)
{
    if (s->replica == NULL ||
        (s->clients->channels.channels.n < STALLING_CHANNELS &&
         s->stats.n_sessions < STALLING_CLIENTS)) {
        return false;
    }
    replica_expect_stall(s->replica);
    /* These bytes include the subscriptions, of which the names are a part. */
    replica_expect_bytes(s->replica, s->stats.transaction_bytes / 4);
    return true;
}

/* ---- asking ---- */

static void stop_awaiting(struct peer_query *v, uint32_t peers)
{
    struct core *s = v->operation.request->core;

    if (v->awaited != 0 && (v->awaited &= ~peers) == 0) {
        list_remove(&list_of(s)->open, &v->link);
        operation_due(&v->operation, core_now_ms(s));
    }
}

void peer_query_ask(struct peer_query *v, uint32_t argc,
                    const struct bytes *argv, peer_query_take_cb *take)
{
    const struct request *r = v->operation.request;
    struct core *s = r->core;
    struct peer_query_list *all = list_of(s);
    size_t size = command_encoded_size(argc, argv);
    uint8_t *body = malloc(size);
    struct byte_writer w;

    if (body == NULL) {
        v->lacks_memory = true;
        return;
    }
    w = byte_writer(body, size);
    command_encode(r->command->code, argc, argv, &w);
    v->id = ++all->last_id;
    v->take = take;
    v->until_ms = core_now_ms(s) + peers_timeout_ms(s);
    for (unsigned slot = 0; slot < PEERS_MAX; slot++) {
        bool is_silent = (all->silent & peers_bit(slot)) != 0;

        if (!(is_silent && peers_is_congested(s, slot)) &&
            peers_send(s, slot, PEERS_QUESTION, v->id,
                       (struct bytes){body, size}) &&
            !is_silent) {
            v->awaited |= peers_bit(slot);
        }
    }
    free(body);
    if (v->awaited != 0) {
        list_append(&all->open, &v->link);
    }
}

bool peer_query_is_over(struct peer_query *v)
{
    struct core *s = v->operation.request->core;

    if (v->awaited != 0 && !s->drained && core_now_ms(s) < v->until_ms) {
        operation_due(&v->operation, v->until_ms);
        return false;
    }
    list_of(s)->silent |= v->awaited;
    stop_awaiting(v, v->awaited);
    return true;
}

void peer_query_finish(struct peer_query *v)
{
    struct request *r = v->operation.request;

    if (v->lacks_memory) {
        buffer_clear(&r->reply);
        resp_error(&r->reply, "BUSY the answers of other nodes exceed the "
                              "memory for clients; retry" LIMIT_SUFFIX_CLIENTS);
    }
    operation_done(&v->operation);
}

void peer_query_cleanup(struct operation *o)
{
    struct peer_query *v = (struct peer_query *)o;

    stop_awaiting(v, v->awaited);
}

static void take_answer(struct peer_query *v, unsigned slot,
                        struct bytes answer)
{
    struct request *r = v->operation.request;
    const struct core *s = r->core;

    if (r->command->code == COMMAND_CODE_PUBSUB && peers_is_outdated(s, slot)) {
        stop_awaiting(v, peers_bit(slot));
        return;
    }
    if (core_may_hold(r->bytes, answer.size, s->stats.pending_bytes,
                      s->options.total_pending_bytes)) {
        request_count(r, answer.size);
        v->take(v, answer);
    } else {
        v->lacks_memory = true;
    }
    stop_awaiting(v, peers_bit(slot));
}

static void receive_answer(struct core *s, unsigned slot,
                           const struct wire_message *m)
{
    list_of(s)->silent &= ~peers_bit(slot);
    LIST_FOR_EACH (struct peer_query, v, &list_of(s)->open, link) {
        if (v->id >= m->as.note.number) {
            if (v->id == m->as.note.number &&
                (v->awaited & peers_bit(slot)) != 0) {
                take_answer(v, slot, m->as.note.body);
            }
            return;
        }
    }
}

/* ---- answering ---- */

static struct question *question_of(struct list_link *link)
{
    return LIST_ITEM(link, struct question, link);
}

static void question_free(struct peer_query_list *all, struct question *q)
{
    list_remove(&all->questions, &q->link);
    all->queue_bytes -= sizeof *q + q->size;
    free(q);
}

static void receive_question(struct core *s, unsigned slot,
                             const struct wire_message *m)
{
    struct peer_query_list *all = list_of(s);
    struct bytes body = m->as.note.body;
    struct question *q = NULL;

    if (body.size > 0 && body.size <= PEER_QUERY_QUESTION_BYTES_MAX &&
        all->queue_bytes < PEER_QUERY_QUEUE_BYTES_MAX) {
        q = malloc(sizeof *q + body.size);
    }
    if (q == NULL) {
        return;
    }
    *q = (struct question){.slot = slot,
                           .id = m->as.note.number,
                           .until_ms = core_now_ms(s) + peers_timeout_ms(s),
                           .size = body.size};
    memcpy(q->body, body.data, body.size);
    list_append(&all->questions, &q->link);
    all->queue_bytes += sizeof *q + q->size;
    all->due_ms = 0;
    (void)peer_query_expect_stall(s);
}

static void answer_question(struct core *s, const struct question *q,
                            peer_query_answer_cb *answer)
{
    struct byte_reader r = byte_reader(q->body, q->size);
    const struct command *command;
    struct buffer out;
    struct bytes *argv;
    uint32_t argc;

    if (command_decode(&r, &command, &argc) != 0) {
        return;
    }
    argv = memory_alloc(argc * sizeof *argv);
    buffer_init(&out);
    if (argv != NULL && command_decode_args(&r, command, argc, argv) &&
        command_check(argc, argv, &out) != NULL) {
        answer(s, command, argc, argv, &out);
    } else {
        /* Send an empty answer: the command may be from a newer release. */
        buffer_clear(&out);
    }
    core_charge_work(s, (uint64_t)argc * SERVICE_ARGUMENT_STEPS +
                            buffer_size(&out) / SERVICE_STEP_BYTES);
    if (!out.failed) {
        (void)peers_send(s, q->slot, PEERS_ANSWER, q->id, buffer_bytes(&out));
    }
    buffer_close(&out);
    memory_free(argv);
}

void peer_query_timer(struct core *s, peer_query_answer_cb *answer)
{
    struct peer_query_list *all = list_of(s);
    struct question *q = question_of(all->questions.first);
    uint64_t now_ms = core_now_ms(s);

    while (q != NULL && !core_budget_spent(s)) {
        struct question *next = question_of(q->link.next);

        if (now_ms > q->until_ms) {
            question_free(all, q);
        } else if (!peers_is_congested(s, q->slot)) {
            answer_question(s, q, answer);
            question_free(all, q);
        }
        q = next;
    }
    all->due_ms = q != NULL ? 0 : now_ms + SERVICE_RETRY_MS;
}

uint64_t peer_query_deadline_ms(const struct core *s)
{
    return list_is_empty(&list_of(s)->questions) ? UINT64_MAX
                                                 : list_of(s)->due_ms;
}

/* ---- events ---- */

void peer_query_note(struct core *s, unsigned slot,
                     const struct wire_message *m)
{
    if (m->as.note.topic == PEERS_QUESTION) {
        receive_question(s, slot, m);
    } else {
        receive_answer(s, slot, m);
    }
}

void peer_query_peer(struct core *s, unsigned slot)
{
    struct peer_query_list *all = list_of(s);
    struct list_link *next;

    all->silent &= ~peers_bit(slot);
    for (struct list_link *at = all->open.first; at != NULL; at = next) {
        next = at->next;
        stop_awaiting(LIST_ITEM(at, struct peer_query, link), peers_bit(slot));
    }
    for (struct list_link *at = all->questions.first; at != NULL; at = next) {
        next = at->next;
        if (question_of(at)->slot == slot) {
            question_free(all, question_of(at));
        }
    }
}

void peer_query_close(struct core *s)
{
    struct peer_query_list *all = list_of(s);

    while (!list_is_empty(&all->questions)) {
        free(question_of(list_pop(&all->questions)));
    }
}
