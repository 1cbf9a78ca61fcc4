/* While a login is unanswered, its session accepts no further commands. The
 * login begins when it is first in the session. It waits for the read barrier,
 * so that it sees the current users, unless it is for the default user. */
#include "node/client/commands/login.h"

#include "node/client/client.h"
#include "node/client/commands/connection.h"
#include "node/client/pubsub/pubsub.h"
#include "node/client/access/revoke.h"
#include "node/command/once.h"
#include "node/resp/resp.h"
#include "node/session/queue.h"

/* The index of the password in argv if the command is a login; else 0. If the
 * index is above 1, the argument before it is the user name. */
static uint32_t find_password(uint32_t argc, const struct bytes *argv)
{
    if (argc > 0 && command_is(argv[0], "AUTH")) {
        return argc - 1;
    }
    for (uint32_t i = 2; i + 2 < argc && command_is(argv[0], "HELLO"); i += 2) {
        if (command_is(argv[i], "AUTH")) {
            return i + 2;
        }
    }
    return 0;
}

/* Whether a request is AUTH, or HELLO with AUTH. */
static bool is_login(uint32_t argc, const struct bytes *argv)
{
    return find_password(argc, argv) > 0;
}

/* The certificate is used at the first request, not when the client connects.
 * If that request is itself a login, the certificate is ignored, so AUTH as the
 * default user works without a leader. Otherwise an AUTH without arguments is
 * queued, which normally sends no reply. */
void login_use_certificate(struct session *session, uint32_t argc,
                           const struct bytes *argv)
{
    if (client_of(session)->login.certificate[0] == '\0' ||
        session->requests.blocking != NULL) {
        return;
    }
    if (is_login(argc, argv)) {
        access_set_certificate(session, "");
    } else {
        session_submit_exclusive(session, command_by_code(COMMAND_CODE_AUTH),
                                 REQUEST_LATER, &login_handler, 0, NULL);
    }
}

static struct bytes name_in(const struct request *r)
{
    uint32_t at = find_password(r->argc, r->argv);
    return at > 1
               ? r->argv[at - 1]
               : bytes_of(at == 1 ? ACCESS_DEFAULT_USER
                                  : client_of(r->session)->login.certificate);
}

static void begin(struct request *r)
{
    if (bytes_is(name_in(r), ACCESS_DEFAULT_USER)) {
        request_skip_barrier(r);
    } else {
        request_await_read_barrier(r);
    }
}

static bool confirmed(struct request *r)
{
    struct session *session = r->session;
    uint32_t at = find_password(r->argc, r->argv);
    char hash[ACCESS_HASH_SIZE + 1];
    bool accepted;
    if (at == 1 && !r->core->clients->access.has_password) {
        request_error(r, "ERR AUTH <password> called without any password "
                         "configured for the default user. Are you sure your "
                         "configuration is correct?");
        return true;
    }
    if (at > 0) {
        access_hash(r->argv[at], hash);
    }
    accepted = access_log_in(session, name_in(r), at > 0 ? hash : NULL);
    if (accepted) {
        tracking_rights_changed(session);
    }
    if (at == 0) {
        access_set_certificate(session, "");
    } else if (!accepted) {
        resp_error(&r->reply, "WRONGPASS invalid username-password pair or "
                              "user is disabled.");
    } else if (r->command->code == COMMAND_CODE_HELLO) {
        session_client(session, r->command, r->argc, r->argv, &r->reply);
    } else {
        resp_simple(&r->reply, "OK");
    }
    request_done(r);
    return true;
}

static void delivered(const struct request *r, size_t from)
{
    (void)from;
    /* If the certificate is still set, its login has ended with an error, such
     * as a timeout. The client takes that error as the reply to its first
     * request, so close the connection. */
    if (client_of(r->session)->login.certificate[0] != '\0') {
        session_set_ending(r->session);
    }
}

static void submit(struct session *session, const struct command *command,
                   uint32_t argc, const struct bytes *argv)
{
    if (is_login(argc, argv)) {
        session_submit_exclusive(session, command, REQUEST_LATER,
                                 &login_handler, argc, argv);
    } else {
        connection_handler.submit(session, command, argc, argv);
    }
}

const struct handler login_handler = {
    .submit = submit,
    .begin = begin,
    .confirmed = confirmed,
    .delivered = delivered,
    .runs_while_loading = true,
    .runs_during_long_work = true,
};

static void submit_reset(struct session *session, const struct command *command,
                         uint32_t argc, const struct bytes *argv)
{
    session_client(session, command, argc, argv, &session->core->scratch);
    session_discard_queue(session);
}

const struct handler login_reset_handler = {.submit = submit_reset};

/* ---- the read barrier before a request ---- */

/* Whether a request would be refused by the rights that this node knows, or is
 * an administrative command. Any other request is ordered by the log, or
 * changes only its own connection. */
static bool depends_on_rights(struct session *session, uint32_t argc,
                              const struct bytes *argv)
{
    struct buffer *error = &session->core->scratch;
    const struct command *c = command_check_form(argc, argv, error);
    struct once_call once;
    struct bytes denied;
    uint64_t n_steps = 0;
    bool needs;
    if (c != NULL && c->code == COMMAND_CODE_ONCE &&
        once_parse(argc, argv, &once, error) && once.command_at < argc) {
        argc -= once.command_at;
        argv += once.command_at;
        c = command_check_form(argc, argv, error);
    }
    buffer_clear(error);
    needs = c != NULL &&
            ((command_called_flags(c, argc, argv) & COMMAND_ADMIN) != 0 ||
             rights_check(access_rights(session), c, argc, argv, &denied,
                          &n_steps) != RIGHTS_ALLOWED);
    core_charge_work(session->core, n_steps);
    return needs;
}

static bool needs_barrier(struct session *session, uint32_t argc,
                          const struct bytes *argv)
{
    return (pubsub_must_catch_up(session) && command_is(argv[0], "RESET")) ||
           (session->user != NULL &&
            !replica_is_leader(session->core->replica) &&
            depends_on_rights(session, argc, argv));
}

static bool barrier_confirmed(struct request *r)
{
    access_set_confirmed(r->session, true);
    request_done(r);
    return true;
}

static const struct handler barrier_handler = {
    .begin = request_await_read_barrier,
    .confirmed = barrier_confirmed,
    .is_silent = true,
};

bool login_is_current(struct session *session, uint32_t argc,
                      const struct bytes *argv)
{
    if (session->relay == NULL || argc == 0) {
        return true;
    }
    if (client_of(session)->login.is_confirmed ||
        !needs_barrier(session, argc, argv)) {
        access_set_confirmed(session, false);
        return true;
    }
    session_submit_exclusive(session, command_by_code(COMMAND_CODE_AUTH),
                             REQUEST_LATER, &barrier_handler, 0, NULL);
    return false;
}

/* ---- changes of users ---- */

void login_users_changed(struct core *s, bool replaced)
{
    if (!access_update_users(s, replaced)) {
        return;
    }
    revoke_requests(s);
    LIST_FOR_EACH (struct session, at, &s->sessions.all, link) {
        if (access_revoke(at)) {
            session_abort_queue(at);
            tracking_rights_changed(at);
            if (!pubsub_is_allowed(at)) {
                session_kill(at);
            }
        }
        if (at->failed || !access_is_authenticated(at)) {
            (void)channel_unsubscribe_some(at); /* it may close much later */
        }
    }
    remote_subscribers_flush(s);
}
