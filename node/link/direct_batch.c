/* Implements the batches of direct clients; see direct_batch.h. */
#include "node/link/direct_batch.h"

#include <assert.h>

#include "node/client/client.h"
#include "node/command/encoding.h"
#include "node/command/outline.h"
#include "node/link/batch_request.h"
#include "node/resp/resp.h"
#include "node/session/advance.h"
#include "node/session/queue.h"
#include "node/session/reads.h"

enum {
    DIRECT_RUN_MIN = 4, /* fewer writes are faster singly */
    DIRECT_COMMANDS_MAX = 128,
    DIRECT_COMMAND_BYTES_MAX = 2 * 1024,
    DIRECT_BYTES_MAX = 60 * 1024 /* for bound_is_small */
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
    struct core *s = r->core;
    struct bytes rest;

    if (!output->failed) {
        split_reply(output, from, b->n);
    }
    rest = bytes_after(buffer_bytes(output), from);
    for (unsigned i = 0; i < b->n && !output->failed; i++) {
        assert(rest.size > 0); /* only a script ends a batch early */
        rest = batch_count_reply(s, b->members[i].command, rest);
    }
    histogram_record_n(&s->write_us, batch_waited_us(r), b->n);
}

static const struct handler direct_handler = {
    .propose = batch_propose,
    .reply_cost = batch_reply_cost,
    .delivered = delivered_direct,
    .release = batch_release,
    .has_parts = true,
};

/* Whether a write is short, reaches no limit but those of memory and disk, and
 * wakes no blocked client. */
static bool is_plain(struct session *session, const struct command *c,
                     uint32_t argc, const struct bytes *argv, size_t size)
{
    struct outline outline = {0};
    uint64_t cost = 0;

    if (size > DIRECT_COMMAND_BYTES_MAX) {
        return false;
    }
    outline_add(&outline, c, argc, argv, size);
    return outline_is_plain(&outline) &&
           batch_may_take(session, c, argc, argv, false, &cost) &&
           scan_work_predict(session->core, c, argc, argv, session->db) == 0 &&
           !batch_ends_after(session, c, argc, argv, session->db);
}

/* The batch that takes `size` more bytes of a direct client; NULL: none. */
static struct request *open_batch(struct session *session, size_t size)
{
    struct request *r =
        LIST_ITEM(session->requests.list.last, struct request, link);
    struct batch *b =
        r != NULL && r->handler == &direct_handler ? r->ctx : NULL;

    if (b != NULL && r->state == REQUEST_WAITING &&
        r->arrived_ms == session->used_ms && b->n < DIRECT_COMMANDS_MAX &&
        buffer_size(&b->encoded) + size <= DIRECT_BYTES_MAX) {
        return r;
    }
    b = batch_is_allowed(session) ? batch_new(DIRECT_COMMANDS_MAX) : NULL;
    return b != NULL ? batch_line_up(session, &direct_handler, b) : NULL;
}

bool direct_batch_join(struct session *session, const struct command *c,
                       uint32_t argc, const struct bytes *argv)
{
    struct request *r;
    struct batch *b;
    size_t size;

    if ((c->flags & COMMAND_DENYOOM) == 0 || session->relay != NULL ||
        session->user != NULL || session->tracking != NULL ||
        session_drops_reply(session) || !session->core->held ||
        session_extend_run(session) < DIRECT_RUN_MIN) {
        return false;
    }
    size = command_encoded_size(argc, argv);
    r = core_can_serve(session->core) && is_plain(session, c, argc, argv, size)
            ? open_batch(session, size)
            : NULL;
    if (r == NULL) {
        session_forget_runs(session);
        return false;
    }
    b = r->ctx;
    if (b->n > 0) {
        request_count_more(r, 1, size);
    } else {
        request_count(r, size);
    }
    batch_offer(b, b->n, c, session->db);
    batch_encode(b, b->n, argc, argv);
    batch_take(b, b->n + 1, 0, 0, 0); /* a plain write adds to no total */
    return true;
}

void direct_batch_end_session(struct session *session)
{
    const struct request *r = session->requests.unstarted;

    if (r != NULL && r->handler == &direct_handler) {
        session_start_now(session);
    }
}
