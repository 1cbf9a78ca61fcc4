/* The ways in which a command enters its session. core.scratch holds the reply
 * of a command that is answered on arrival. */
#include "node/session/queue.h"

#include "node/session/calls.h"

bool session_reply_scratch_with(struct session *session,
                                const struct handler *handler)
{
    struct core *s = session->core;
    const uint8_t *data = buffer_data(&s->scratch);
    size_t size = buffer_size(&s->scratch);
    if (s->scratch.failed) {
        session_kill(session);
        return false;
    }
    session_check_cluster_error(session, (struct bytes){data, size});
    if (session_first(session) == NULL) {
        calls_count(s,
                    &(struct call_event){s->submitted, .reply = {data, size}});
        buffer_append(&session->output, data,
                      session_drops_reply(session) ? 0 : size);
        session_reply_added(session);
        return false;
    }
    return request_new_reply(session, handler, data, size) != NULL;
}

void session_reply_scratch(struct session *session)
{
    (void)session_reply_scratch_with(session, NULL);
}

void session_begin_later(struct request *r)
{
    struct core *s = r->core;
    request_time(r);
    if (r->kind == REQUEST_READ || r->is_stored_read) {
        s->stats.n_reads++;
    } else {
        s->stats.n_writes++;
    }
    request_line_up(r);
}

void session_submit_in_line(struct session *session,
                            const struct command *command,
                            enum request_kind kind,
                            const struct handler *handler, uint32_t argc,
                            const struct bytes *argv)
{
    struct request *r =
        request_new(session, command, kind, handler, argc, argv);
    if (r != NULL) {
        request_line_up(r);
    }
}

void session_submit_exclusive(struct session *session,
                              const struct command *command,
                              enum request_kind kind,
                              const struct handler *handler, uint32_t argc,
                              const struct bytes *argv)
{
    struct request *r =
        request_new(session, command, kind, handler, argc, argv);
    if (r != NULL) {
        request_set_exclusive(r);
        request_time(r);
        request_line_up(r);
    }
}
