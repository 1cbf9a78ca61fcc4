/* Sends a pipeline as one write, with one log entry and one stored reply.
 * Singly, each write would need its own, and would wait for a read before it.
 *
 * node/link/batch.h describes the reply. The node may run only the first
 * parts, or none. So no other call of the client is on the link with a batch.
 */
#include "gateway/logic/private.h"

#include <assert.h>
#include <stdlib.h>

#include "node/command/transaction.h"
#include "util/number.h"

enum {
    PART_BYTES_MAX = LINK_BATCH_BYTES_MAX / 4,
    BACKOFF_MIN = 4,
    LEFT_PER_RUN_MAX = 16,
    WRITES_MIN = 4 /* fewer cost less singly */
};

static bool may_join(const struct call *call)
{
    return call->command != NULL && call->size <= PART_BYTES_MAX &&
           !call->is_blocking &&
           (call->role == CALL_MULTI || call->role == CALL_EXEC ||
            transaction_may_batch(call->command));
}

/* The number of calls for a batch, which ends outside a transaction; 0: they
 * need none. Without reads, a batch only saves processor time. So it is used
 * for short commands, and if it delays no call that could be sent now. */
static unsigned count_parts(const struct caller *c)
{
    uint64_t bytes = 0, bytes_max = c->gateway->request_max / 2;
    bool reads = false, is_cheap = true;
    unsigned n = 0, n_writes = 0, n_parts = 0;

    LIST_FOR_EACH (struct call, call, &c->calls, link) {
        bytes += call->size;
        if (++n > LINK_BATCH_REQUESTS_MAX || bytes > LINK_BATCH_BYTES_MAX ||
            bytes > bytes_max || !may_join(call)) {
            is_cheap &= n > LINK_BATCH_REQUESTS_MAX;
            break;
        }
        n_writes += call->is_write;
        is_cheap &=
            (call->command->flags & (COMMAND_TRIAL | COMMAND_LONG)) == 0;
        reads |= call->holds_writes && !call->is_write;
        if (n_writes >= (reads ? 1 : WRITES_MIN) && call->role != CALL_MULTI &&
            call->role != CALL_QUEUED) {
            n_parts = n;
        }
    }
    return reads || is_cheap ? n_parts : 0;
}

/* The call for n parts from `first` on. NULL: out of memory. */
static struct call *batch_new(const struct call *first, unsigned n)
{
    uint8_t counts[sizeof(uint16_t) * LINK_BATCH_REQUESTS_MAX];
    struct byte_writer w = byte_writer(counts, sizeof counts);
    const struct call *end = first;
    struct call *head, *batch;
    size_t size = 0;

    for (unsigned i = 0; i < n; i++, end = call_after(end)) {
        byte_put_u16(&w, (uint16_t)end->argc);
        size += end->size;
    }
    head = call_new(1, &(struct bytes){counts, n * sizeof(uint16_t)});
    batch = head != NULL ? realloc(head, call_memory(head) + size) : NULL;
    if (batch == NULL) {
        call_free(head);
        return NULL;
    }
    for (const struct call *part = first; part != end;
         part = call_after(part)) {
        memcpy(batch->args + batch->size, part->args, part->size);
        batch->size += part->size;
        batch->argc += part->argc;
        batch->waiting_ms = part->waiting_ms;
    }
    batch->role = CALL_BATCH;
    batch->is_write = true;
    return batch;
}

void batch_form(struct caller *c)
{
    const struct settings *s = &c->settings;
    struct call *batch;
    unsigned n;

    assert(c->n_sent == 0);
    if (c->calls.first == c->calls.last ||
        caller_first(c)->role == CALL_QUEUED || c->n_unbatched > 0 ||
        c->n_in_doubt > 0 || s->is_watching ||
        !list_is_empty(&s->transaction)) {
        return;
    }
    n = count_parts(c);
    batch = n > 0 ? batch_new(caller_first(c), n) : NULL;
    if (batch == NULL) {
        return;
    }
    assert(list_is_empty(&c->batched));
    for (; n > 0; n--) {
        batch_add_part(c, caller_pop(c));
    }
    caller_insert(c, NULL, batch);
    c->gateway->stats.n_batches++;
}

void batch_add_part(struct caller *c, struct call *part)
{
    list_append(&c->batched, &part->link);
    c->call_bytes += call_memory(part);
}

unsigned batch_dissolve(struct caller *c)
{
    struct call *last = NULL;
    unsigned n = 0;

    assert(caller_first(c)->role == CALL_BATCH);
    call_free(caller_pop(c));
    for (; !list_is_empty(&c->batched); n++) {
        struct call *part = LIST_ITEM(list_pop(&c->batched), struct call, link);

        c->call_bytes -= call_memory(part);
        caller_insert(c, last, part);
        last = part;
    }

    caller_wake(c);
    return n;
}

static void answer_exec(struct caller *c, size_t n, struct bytes replies)
{
    struct buffer reply = {0};

    resp_array(&reply, n);
    buffer_append(&reply, replies.data, replies.size);
    if (reply.failed) {
        caller_finish(c, "memory");
    } else {
        caller_answer(c, buffer_bytes(&reply));
    }
    buffer_close(&reply);
}

/* Returns how many of the n calls have got no reply. */
static unsigned answer_parts(struct caller *c, unsigned n, struct bytes rest)
{
    struct bytes queued = {NULL, 0};
    size_t n_queued = 0;

    for (; n > 0 && rest.size > 0 && !c->is_finished; n--) {
        struct bytes reply = {rest.data, resp_skip(rest, 1)};

        rest = bytes_after(rest, reply.size);
        c->n_backoff -= c->n_backoff > 0;
        if (caller_first(c)->role == CALL_QUEUED) {
            queued.size += reply.size;
            n_queued++;
            caller_answer(c, bytes_of("+QUEUED\r\n"));
        } else if (caller_first(c)->role == CALL_EXEC) {
            answer_exec(c, n_queued, queued);
        } else {
            queued = (struct bytes){rest.data, 0};
            n_queued = 0;
            caller_answer(c, reply);
        }
    }
    return n;
}

/* A script that an operator has ended must not run again. The error does not
 * name it, so refuse all scripts among the first n calls. */
static void refuse_scripts(struct caller *c, unsigned n)
{
    for (struct call *call = caller_first(c); call != NULL && n > 0; n--) {
        struct call *next = call_after(call);

        if ((call->command->flags & COMMAND_TRIAL) != 0) {
            (void)shed_call(c, call, COMMAND_ERROR_KILLED);
        }
        call = next;
    }
}

void batch_answer(struct caller *c, struct bytes reply)
{
    unsigned n = batch_dissolve(c);

    if (bytes_starts(reply, bytes_of("*"))) {
        unsigned n_left = answer_parts(c, n, resp_elements(reply));

        /* Each try sends the whole rest again. If little has run, try ever less
         * often. */
        if (n_left > LEFT_PER_RUN_MAX * (n - n_left)) {
            c->n_backoff =
                (unsigned)number_min(2 * c->n_backoff + BACKOFF_MIN, n_left);
            c->n_unbatched = c->n_backoff;
        }
    } else if (bytes_starts(reply, bytes_of("-UNKNOWN "))) {
        for (; n > 0 && !c->is_finished; n--) {
            caller_answer(c, reply);
        }
    } else {
        c->n_unbatched = n;
        if (memmem(reply.data, reply.size, COMMAND_ERROR_KILLED,
                   strlen(COMMAND_ERROR_KILLED)) != NULL) {
            refuse_scripts(c, n);
        }
    }
}
