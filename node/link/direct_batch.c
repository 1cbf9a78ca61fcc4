/* Implements the batches of direct clients; see direct_batch.h. */
#include "node/link/direct_batch.h"

#include <assert.h>

#include "node/client/access/revoke.h"
#include "node/link/batch_request.h"
#include "node/link/group.h"
#include "node/resp/resp.h"
#include "node/session/advance.h"

enum {
    DIRECT_RUN_MIN = 4, /* fewer writes are faster singly */
    /* With one more command, a batch still passes bound_is_small. */
    DIRECT_BYTES_MAX = 60 * 1024 - DIRECT_COMMAND_BYTES_MAX
};

/* Replace the reply of a batch by one reply for each of its n commands. */
static void split_reply(struct buffer *output, size_t from, unsigned n)
{
    struct bytes aborted = bytes_of("-" COMMAND_ERROR_ABORTED);
    struct bytes reply = bytes_after(buffer_bytes(output), from);
    bool is_error = reply.data[0] == '-';
    struct buffer copy = {0};

    reply = !is_error
                ? resp_elements(reply)
                : bytes_after(reply,
                              bytes_starts(reply, aborted) ? aborted.size : 1);
    buffer_append(&copy, "-", is_error);
    buffer_append(&copy, reply.data, reply.size);
    buffer_truncate(output, from);
    for (unsigned i = 0; i < (is_error ? n : 1); i++) {
        buffer_append(output, buffer_data(&copy), buffer_size(&copy));
    }
    output->failed |= copy.failed;
    buffer_close(&copy);
}

/* The calls were counted at their arrival. */
static void delivered_direct(const struct request *r, size_t from)
{
    const struct batch *b = r->ctx;
    struct buffer *output = &r->session->output;
    uint64_t us = batch_waited_us(r);
    struct bytes rest;

    if (!output->failed) {
        split_reply(output, from, b->n);
    }
    rest = bytes_after(buffer_bytes(output), from);
    for (unsigned i = 0; i < b->n && !output->failed; i++) {
        assert(rest.size > 0); /* only a script ends a batch early */
        rest = batch_count_reply(r->core, &b->members[i], CALL_UNCOUNTED, us,
                                 rest);
    }
}

static const struct handler direct_handler = {
    .propose = batch_propose,
    .split = revoke_check,
    .reply_cost = batch_reply_cost,
    .delivered = delivered_direct,
    .release = batch_release,
    .has_parts = true,
};

/* The last request of the session, if it is a batch with space for a command.
 */
static struct request *open_batch(const struct session *session)
{
    struct request *r = session_last(session);
    const struct batch *b =
        r != NULL && r->handler == &direct_handler ? r->ctx : NULL;

    return b != NULL && r->state == REQUEST_WAITING &&
                   b->n < FORWARD_PARTS_MAX &&
                   buffer_size(&b->encoded) <= DIRECT_BYTES_MAX
               ? r
               : NULL;
}

/* The batch that admits the command: the open one, or a new one. NULL: none. */
static struct request *find_batch(struct session *session,
                                  const struct command *c, uint32_t argc,
                                  const struct bytes *argv)
{
    struct request *r = open_batch(session);

    if (r != NULL && group_admits(session,
                                  &(struct group){GROUP_WRITES, .last = r,
                                                  .n = request_n_commands(r)},
                                  c, argc, argv)) {
        return r;
    }
    return group_admits(session, &(struct group){.kind = GROUP_WRITES}, c, argc,
                        argv)
               ? batch_line_up(session, &direct_handler, FORWARD_PARTS_MAX, 0)
               : NULL;
}

bool direct_batch_join(struct session *session, const struct command *c,
                       uint32_t argc, const struct bytes *argv)
{
    struct request *r;

    if (session->relay != NULL || !session->core->held ||
        session_extend_run(session) < DIRECT_RUN_MIN) {
        return false;
    }
    r = find_batch(session, c, argc, argv);
    if (r == NULL) {
        session_forget_runs(session);
        return false;
    }
    batch_add(r, c, session->db, argc, argv);
    batch_mark_request(r->ctx, true);
    return true;
}

void direct_batch_end_session(struct session *session)
{
    const struct request *r = session->requests.unstarted;

    if (r != NULL && r->handler == &direct_handler) {
        session_start_now(session);
    }
}
