/* Logs a plain read as a transaction of one command; see stored_read.h. */
#include "node/link/stored_read.h"

#include "node/link/group.h"
#include "node/resp/resp.h"
#include "node/session/queue.h"
#include "node/session/reads.h"

static int propose(struct request *r)
{
    struct buffer encoded = {0};
    struct proposal p = {.kind = PROPOSAL_TRANSACTION, .db = r->db};
    int rv;

    transaction_put_command(&encoded, r->command, r->argc, r->argv);
    p.transaction = (struct transaction){.n_commands = 1,
                                         .commands = buffer_bytes(&encoded)};
    rv = encoded.failed ? ERR_NOMEM : forward_add(r->core, r, &p);
    buffer_close(&encoded);
    return rv;
}

/* Remove the array around the reply. */
static void delivered(const struct request *r, size_t from)
{
    struct buffer *output = &r->session->output;
    struct bytes reply = bytes_after(buffer_bytes(output), from);

    if (!output->failed && reply.data[0] == '*') {
        reply = resp_elements(reply);
        memmove(output->base + output->start + from, reply.data, reply.size);
        buffer_truncate(output, from + reply.size);
    }
}

static const struct handler stored_read_handler = {.propose = propose,
                                                   .delivered = delivered};

struct request *stored_read_submit(struct session *session,
                                   const struct command *c, uint32_t argc,
                                   const struct bytes *argv)
{
    struct core *s = session->core;
    struct request *r;

    if (!session_stores_read(session, 0) || !core_can_serve(s) ||
        !group_may_log(c, argc, argv) ||
        !session_stores_read(
            session, session_logged_cost(s, c, argc, argv, session->db))) {
        return NULL;
    }
    r = request_new(session, c, REQUEST_WRITE, &stored_read_handler, argc,
                    argv);
    if (r != NULL) {
        request_set_stored_read(r);
        session_begin_later(r);
    }
    return r;
}
