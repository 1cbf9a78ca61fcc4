/* Implements the request of a batch; see batch_request.h. */
#include "node/link/batch_request.h"

#include <stdlib.h>

#include "node/client/blocking/blocked_early.h"
#include "node/client/client.h"
#include "node/command/rights.h"
#include "node/link/link.h"
#include "node/resp/resp.h"
#include "node/session/errors.h"
#include "node/session/queue.h"

bool batch_is_allowed(const struct session *session)
{
    const struct core *s = session->core;
    const struct client *c = client_of(session);
    struct oom_memory memory;

    if (!core_can_serve(s) || s->refusal[0] != '\0' ||
        s->clients->pause.until_ms != 0 || dispute_is_open(s) ||
        !access_is_authenticated(session) || c->transaction.queue != NULL ||
        c->watches.n > 0 || c->watches.broken || client_tracks_next(session) ||
        (subscriber_count(&c->subscriber) > 0 && !session->resp3)) {
        return false;
    }
    memory = leader_memory(s->leader);
    return !oom_is_near(&memory);
}

/* In a batch, PUBLISH does not wait for the reports of other nodes. It counts
 * on the leader if the batch has a script, or else on this node. */
static bool counts_all_receivers(struct core *s)
{
    return !publish_count_has_peers(s) && !links_await_subscribers(s) &&
           (replica_is_leader(s->replica) ||
            s->clients->channels.n_listeners == 0);
}

bool batch_may_take(struct session *session, const struct command *c,
                    uint32_t argc, const struct bytes *argv, bool is_in_multi,
                    uint64_t *cost)
{
    const struct rights *rights = access_rights(session);
    struct core *s = session->core;
    struct bytes denied;

    if (rights != NULL) {
        uint64_t n_steps = 0;
        enum rights_result result =
            rights_check(rights, c, argc, argv, &denied, &n_steps);

        core_charge_work(s, n_steps);
        *cost += n_steps;
        if (result != RIGHTS_ALLOWED ||
            (!is_in_multi && popped_needs_record(rights, c, argc, argv))) {
            return false;
        }
    }
    if (c->code == (is_in_multi ? COMMAND_CODE_EXEC : COMMAND_CODE_MULTI)) {
        return true;
    }
    /* Every node would run LCS, whose cost cost_of does not cover. */
    return transaction_may_batch(c) && c->code != COMMAND_CODE_LCS &&
           (command_called_flags(c, argc, argv) & COMMAND_AFTER_EXEC) == 0 &&
           ((c->flags & COMMAND_PUBLISHES) == 0 || counts_all_receivers(s));
}

bool batch_ends_after(struct session *session, const struct command *c,
                      uint32_t argc, const struct bytes *argv, unsigned db)
{
    struct core *s = session->core;
    bool is_script = (c->flags & COMMAND_TRIAL) != 0;

    if (c->code == COMMAND_CODE_SELECT) {
        return false; /* the later commands are checked in their database */
    }
    return is_script ? !list_is_empty(&s->clients->monitors.all)
                     : blocked_may_wake(s, db, c, argc, argv);
}

struct batch *batch_new(size_t n_max)
{
    struct batch *b = malloc(sizeof *b + n_max * sizeof *b->members);

    if (b != NULL) {
        *b = (struct batch){.n = 0};
    }
    return b;
}

void batch_offer(struct batch *b, unsigned i, const struct command *c,
                 uint8_t db)
{
    b->members[i] = (struct batch_member){.command = c, .db = db};
}

void batch_take(struct batch *b, unsigned n, uint64_t flags, uint64_t cost,
                uint64_t scan_work)
{
    b->n = n;
    b->flags = flags;
    b->cost = cost;
    b->scan_work = scan_work;
}

void batch_encode(struct batch *b, unsigned i, uint32_t argc,
                  const struct bytes *argv)
{
    transaction_put_command(&b->encoded, b->members[i].command, argc, argv);
}

void batch_mark_request(struct core *s, struct batch *b, unsigned i,
                        bool writes)
{
    b->members[i].is_write = writes;
    b->members[i].is_read = !writes;
    b->n_writes += writes;
    s->stats.n_batched_writes += writes;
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

struct bytes batch_count_reply(struct core *s, const struct command *c,
                               struct bytes replies)
{
    struct bytes reply = {replies.data, resp_skip(replies, 1)};

    if (reply.data[0] == '-') {
        core_count_error(s, reply);
        errors_count_call(core_calls(s, c), reply);
    }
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
                              const struct handler *handler, struct batch *b)
{
    struct request *r = request_new(session, command_by_code(COMMAND_CODE_EXEC),
                                    REQUEST_WRITE, handler, 0, NULL);

    if (r == NULL) {
        free(b);
        return NULL;
    }
    request_set_ctx(r, b, false);
    request_time(r);
    request_line_up(r);
    return r;
}
