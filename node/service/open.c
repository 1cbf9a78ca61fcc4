/* The functions with which the network code opens a session, asks whether it
 * can take more requests, and closes it. */
#include "node/service/service.h"

#include <stdlib.h>
#include <string.h>

#include "node/client/client.h"
#include "node/client/commands/login.h"
#include "node/link/direct_batch.h"
#include "node/link/gateway_client.h"
#include "node/session/advance.h"

int session_open(struct service *s, session_output_cb output, void *ctx,
                 struct session **out)
{
    struct client *client = calloc(1, sizeof *client);
    if (client == NULL) {
        return ERR_NOMEM;
    }
    session_init(&client->session, service_core(s), output, ctx);
    access_reset(&client->session);
    /* For the clients that CLIENT LIST and PUBSUB cover (scope.h). */
    scope_open(&client->session);
    *out = &client->session;
    return 0;
}

void session_set_address(struct session *session, const char *address,
                         const char *local)
{
    const struct sentinel_port *ports = session->core->options.sentinel;
    const char *colon = strrchr(local, ':');
    long port = colon != NULL ? strtol(colon + 1, NULL, 10) : 0;
    if (port != 0 && (port == ports[0].number || port == ports[1].number)) {
        session_mark_sentinel(session);
    }
    if (port != 0 && port == ports[1].number) {
        session_mark_external(session);
    }
    session_set_addresses(session, address, local);
    access_reset(session);
}

void session_set_fd(struct session *session, int fd)
{
    session_store_fd(session, fd);
}

void session_set_external(struct session *session)
{
    session_mark_external(session);
}

void session_login_certificate(struct session *session, const char *name)
{
    access_set_certificate(session, name);
}

bool session_is_authenticated(const struct session *session)
{
    return session->gateway_link != NULL ? link_is_trusted(session)
                                         : access_is_authenticated(session);
}

void session_end(struct session *session)
{
    session_end_input(session);
    blocked_end_session(session);
    changes_end_session(session);
    pause_end_session(session);
}

void session_give_up(struct session *session)
{
    intake_give_up(session);
    advance_all(session->core);
}

bool service_loses_clients(struct service *service)
{
    return intake_loses_clients(service_core(service));
}

bool session_ready(const struct session *session)
{
    const struct core *s = session->core;
    const struct service_options *o = &s->options;
    uint64_t more = session->next_bytes;
    const struct command_queue *q = client_of(session)->transaction.queue;
    if (q != NULL) {
        /* The commands queued by MULTI count as pending bytes once EXEC
         * arrives. */
        more += q->counted;
    }
    return !session->ending && !session->failed &&
           session->requests.blocking == NULL &&
           session->next_db == session->db && !access_must_wait(session) &&
           !client_of(session)->hold.is_held &&
           session->requests.n < o->session_pending_max &&
           session->requests.bytes + buffer_size(&session->output) <
               o->session_bytes_max &&
           core_may_hold(session->requests.bytes, more, s->stats.pending_bytes,
                         o->total_pending_bytes);
}

bool session_admit(struct session *session, size_t size, uint32_t argc,
                   const struct bytes *argv)
{
    bool ready;
    /* Skip the certificate login and CLIENT PAUSE for a gateway's own
     * connection. A gateway's certificate must not log in the gateway or its
     * clients. */
    if (session->gateway_link == NULL &&
        (argc == 0 || !link_is_frame(argv[0]))) {
        login_use_certificate(session, argc, argv);
        pause_check(session, argc, argv);
    }
    session_set_next_bytes(session, size);
    ready = session_ready(session) && login_is_current(session, argc, argv);
    if (ready) {
        session_set_next_bytes(session, 0);
    }
    return ready;
}

bool session_failed(const struct session *session)
{
    return session->failed;
}

bool session_is_idle(const struct session *session)
{
    return session_first(session) == NULL;
}

bool session_has_writes(const struct session *session)
{
    const struct request *next = session->requests.unstarted;
    return session->requests.n_writes > 0 ||
           (next != NULL && next->kind == REQUEST_WRITE);
}

bool session_is_blocked(const struct session *session)
{
    return blocked_is_waiting(session) || changes_is_waiting(session) ||
           client_of(session)->hold.is_held;
}

bool session_is_subscriber(const struct session *session)
{
    return subscriber_count(&client_of(session)->subscriber) > 0 ||
           client_of(session)->monitor.command != NULL;
}

uint64_t session_queued_bytes(const struct session *session)
{
    const struct command_queue *q = client_of(session)->transaction.queue;
    return q != NULL ? q->counted : 0;
}

bool session_is_gateway(const struct session *session)
{
    return session->gateway_link != NULL;
}

uint64_t session_input_bytes(const struct session *session)
{
    return session->gateway_link != NULL ? gateway_clients_input_bytes(session)
                                         : 0;
}

bool session_has_write_reply(const struct session *session)
{
    return session->reply_progress.has_write || session_is_gateway(session);
}

bool session_is_stranded(const struct session *session)
{
    return session->stranded;
}

bool session_finished(const struct session *session)
{
    return session->failed || session->runs_no_more ||
           (session->ending && session_first(session) == NULL);
}

struct buffer *session_output(struct session *session)
{
    return &session->output;
}

void session_resume(struct session *session)
{
    if (session->gateway_link != NULL &&
        !list_is_empty(&session->core->sessions.stalled)) {
        session_activate_stalled(session->core);
        advance_all(session->core);
    } else if (session->stalled) {
        session_activate(session);
        advance_all(session->core);
    }
}

void session_close(struct session *session)
{
    if (session->gateway_link != NULL) {
        gateway_clients_close(session);
    }
    blocked_end_session(session);
    direct_batch_end_session(session);
    session_drop_requests(session);
    session_kill(session); /* so that no more messages are sent to it */
    tracking_end(session);
    tracking_redirect_close(session);
    session_remove(session);
    monitor_end(session);
    access_close(session);
    session_transaction_close(session);
    channel_free_client(session);
}
