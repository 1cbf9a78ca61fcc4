#include "node/client/script.h"

#include "node/client/client.h"
#include "node/session/queue.h"

/* The ctx of a request is its user. RESET may end the login before it begins.
 */
static void submit(struct session *session, const struct command *command,
                   uint32_t argc, const struct bytes *argv)
{
    struct request *r = request_new(session, command, REQUEST_WRITE,
                                    &script_handler, argc, argv);
    if (r != NULL) {
        request_set_ctx(r, access_user_ref(session), false);
        session_begin_later(r);
    }
}

static int propose(struct request *r)
{
    struct proposal p = {.kind = PROPOSAL_COMMAND,
                         .db = r->db,
                         .code = r->command->code,
                         .argc = r->argc,
                         .argv = r->argv,
                         .needs_trial = true};
    if (r->ctx != NULL) {
        p.user = store_item_key(r->ctx);
    }
    return forward_add(r->core, r, &p);
}

static void release(struct request *r)
{
    if (r->ctx != NULL) {
        store_item_unref(r->ctx);
    }
}

const struct handler script_handler = {
    .submit = submit,
    .propose = propose,
    .release = release,
};
