/* Implements the request of a batch; see batch_request.h. */
#include "node/link/batch_request.h"

#include <stdlib.h>

#include "node/resp/resp.h"

void batch_add(struct request *r, const struct command *c, uint8_t db,
               uint32_t argc, const struct bytes *argv)
{
    struct batch *b = r->ctx;
    size_t before = buffer_size(&b->encoded);

    transaction_put_command(&b->encoded, c, argc, argv);
    if (b->n > 0) {
        request_count_more(r, 1, buffer_size(&b->encoded) - before);
    } else {
        request_count(r, buffer_size(&b->encoded));
    }
    b->members[b->n++] = (struct batch_member){.command = c, .db = db};
}

void batch_mark_request(struct batch *b, bool writes)
{
    b->members[b->n - 1].is_write = writes;
    b->members[b->n - 1].is_read = !writes;
}

void batch_count_pending(struct request *r)
{
    struct batch *b = r->ctx;

    for (unsigned i = 0; i < b->n; i++) {
        b->n_writes += b->members[i].is_write;
    }
    r->core->stats.n_batched_writes += b->n_writes;
}

int batch_propose(struct request *r)
{
    struct batch *b = r->ctx;
    struct proposal p = {.kind = PROPOSAL_TRANSACTION,
                         .db = r->db,
                         .transaction = {.n_commands = b->n,
                                         .commands = buffer_bytes(&b->encoded),
                                         .is_batch = true}};
    int rv = b->encoded.failed ? ERR_NOMEM : forward_add(r->core, r, &p);

    if (rv != ERR_AGAIN) {
        buffer_close(&b->encoded);
    }
    return rv;
}

uint64_t batch_reply_cost(const struct request *r, uint64_t written)
{
    (void)written; /* a batch that returns values is alone in its session */
    return ((const struct batch *)r->ctx)->cost;
}

uint64_t batch_waited_us(const struct request *r)
{
    return r->started_us != 0 ? node_io_now_us(&r->core->io) - r->started_us
                              : 0;
}

struct bytes batch_count_reply(struct core *s, const struct batch_member *m,
                               enum call_tally tally, uint64_t waited_us,
                               struct bytes replies)
{
    struct bytes reply = {replies.data, resp_skip(replies, 1)};

    calls_count(s, &(struct call_event){m->command, tally, .reply = reply,
                                        .latency = m->is_write  ? &s->write_us
                                                   : m->is_read ? &s->read_us
                                                                : NULL,
                                        .waited_us = waited_us});
    return bytes_after(replies, reply.size);
}

void batch_release(struct request *r)
{
    struct batch *b = r->ctx;

    r->core->stats.n_batched_writes -= b->n_writes;
    buffer_close(&b->encoded);
    free(b);
}

struct request *batch_line_up(struct session *session,
                              const struct handler *handler, size_t n_max,
                              uint64_t cost)
{
    struct batch *b = malloc(sizeof *b + n_max * sizeof *b->members);
    struct request *r =
        b != NULL ? request_new(session, command_by_code(COMMAND_CODE_EXEC),
                                REQUEST_WRITE, handler, 0, NULL)
                  : NULL;

    if (r == NULL) {
        free(b);
        session_kill(session);
        return NULL;
    }
    *b = (struct batch){.cost = cost};
    request_set_ctx(r, b, false);
    request_time(r);
    request_line_up(r);
    return r;
}
