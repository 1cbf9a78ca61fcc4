/* Accepts requests: answers or refuses them, adds them to a MULTI, or queues
 * them for session_advance.c. */
#include "node/service/private.h"

#include <assert.h>
#include <string.h>

#include "node/command/key_slot.h"
#include "node/resp/resp.h"

struct request *session_reply_scratch(struct session *session)
{
    struct service *s = session->service;
    const uint8_t *data = buffer_data(&s->scratch);
    size_t size = buffer_size(&s->scratch);
    struct request *r = NULL;
    if (s->scratch.failed) {
        session->failed = true;
        session_mark_dirty(session);
        return NULL;
    }
    if (session->first == NULL) {
        buffer_append(&session->output, data, size);
        session_output_added(session);
        return NULL;
    }
    r = request_new(session, NULL, false, 0, NULL);
    if (r != NULL) {
        buffer_append(&r->reply, data, size);
        request_count(r, size);
        r->state = REQUEST_DONE;
    }
    return r;
}

/* Queue a request, which begins in request order. */
static void line_up(struct session *session, struct request *r,
                    enum request_kind kind)
{
    r->kind = kind;
    r->resp3 = session->resp3;
    if (session->unstarted == NULL) {
        session->unstarted = r;
    }
    session_activate(session);
}

void session_begin_later(struct session *session, struct request *r,
                         enum request_kind kind)
{
    struct service *s = session->service;
    request_time(r);
    if (kind == REQUEST_READ) {
        s->stats.n_reads++;
    } else {
        s->stats.n_writes++;
    }
    line_up(session, r, kind);
}

static void submit_in_line(struct session *session,
                           const struct command *command,
                           enum request_kind kind, uint32_t argc,
                           const struct bytes *argv)
{
    struct request *r = request_new(session, command, true, argc, argv);
    if (r != NULL) {
        line_up(session, r, kind);
    }
}

void session_submit_gate(struct session *session, const struct command *command,
                         enum request_kind kind, uint32_t argc,
                         const struct bytes *argv)
{
    session->gate = request_new(session, command, true, argc, argv);
    if (session->gate != NULL) {
        request_time(session->gate);
        line_up(session, session->gate, kind);
    }
}

/* Whether a local command may take long, and so counts for the step budget. */
static bool is_long(const struct command *command, const struct bytes *argv)
{
    return command->code == COMMAND_CODE_COMMAND ||
           (command->code == COMMAND_CODE_CLIENT &&
            session_client_searches(argv));
}

static void submit_local(struct session *session, const struct command *command,
                         uint32_t argc, const struct bytes *argv)
{
    struct service *s = session->service;
    if (command->code == COMMAND_CODE_ACL) {
        acl_submit(session, argc, argv);
        return;
    }
    if (access_is_login(argc, argv)) {
        session_submit_gate(session, command, REQUEST_LATER, argc, argv);
        return;
    }
    if (is_long(command, argv)) {
        submit_in_line(session, command, REQUEST_LOCAL, argc, argv);
        return;
    }
    if (command->code == COMMAND_CODE_QUIT) {
        resp_simple(&s->scratch, "OK");
        session->ending = true;
    } else if (command->code == COMMAND_CODE_HELLO ||
               command->code == COMMAND_CODE_READONLY ||
               command->code == COMMAND_CODE_READWRITE ||
               command->code == COMMAND_CODE_RESET ||
               command->code == COMMAND_CODE_SELECT ||
               command->code == COMMAND_CODE_CLIENT) {
        session_client(session, command, argc, argv, &s->scratch);
        if (command->code == COMMAND_CODE_RESET) {
            session_discard_queue(session);
            return;
        }
    } else if (command->run != NULL) {
        (void)session_run_command(s, command, argc, argv, session->db, 0,
                                  session->resp3, &s->scratch);
        if (session->resp3) {
            resp3_convert(&s->scratch, 0);
        }
    } else if (strcmp(command->group, "pubsub") == 0) {
        session_subscribe(session, command, argc, argv, &s->scratch);
    } else {
        /* Queued, so that the reply reflects all earlier requests. */
        submit_in_line(session, command,
                       command->code == COMMAND_CODE_CLUSTER &&
                               command_is(argv[1], "COUNTKEYSINSLOT")
                           ? REQUEST_LATER
                           : REQUEST_LOCAL,
                       argc, argv);
        /* As in Redis, the end of the connection is its reply. */
        session->ending |= command->code == COMMAND_CODE_SHUTDOWN;
        return;
    }
    (void)session_reply_scratch(session);
}

/* Write a redirection to the leader into scratch. Returns false if this node
 * must handle the command. Commands without a key have no slot and are
 * forwarded instead. */
static bool redirect(struct session *session, const struct command *command,
                     const struct bytes *argv)
{
    struct service *s = session->service;
    uint64_t leader = s->replica != NULL ? replica_leader(s->replica) : 0;
    const char *address = "";
    if (!s->options.redirect || command->first_key == 0 ||
        (s->replica != NULL && replica_is_leader(s->replica)) ||
        (session->readonly && (command->flags & COMMAND_READ) != 0)) {
        return false;
    }
    if (leader != 0 && leader != s->self_id &&
        s->options.client_address != NULL) {
        address = s->options.client_address(s->local_ctx, leader);
    }
    if (address[0] == '\0') {
        s->stats.n_clusterdown++;
        resp_error(&s->scratch, "CLUSTERDOWN Hash slot not served: no leader "
                                "is known; retry");
    } else {
        s->stats.n_moved++;
        resp_errorf(&s->scratch, "MOVED %u %s",
                    key_slot(argv[command->first_key]), address);
    }
    return true;
}

/* Write an error into scratch if this node does not belong to the cluster and
 * the command needs it. */
static bool refuse_outside(struct service *s, const struct command *command)
{
    if (s->refusal[0] == '\0' ||
        (command->flags & (COMMAND_READ | COMMAND_WRITE)) == 0) {
        return false;
    }
    s->stats.n_clusterdown++;
    resp_errorf(&s->scratch, "CLUSTERDOWN %s", s->refusal);
    return true;
}

static void submit_queued(struct session *session,
                          const struct command *command, uint32_t argc,
                          const struct bytes *argv)
{
    struct service *s = session->service;
    bool write = command_writes(command, argc);
    /* A write that can begin now is encoded from the caller's arguments. */
    bool now = write && session->unstarted == NULL && s->replica != NULL &&
               !s->stopping && forward_has_ids(s) &&
               session_write_may_pass(
                   session, session_returns_value(command, argc, argv));
    struct request *r = request_new(session, command, !now, argc, argv);
    if (r == NULL) {
        return;
    }
    if (now) {
        uint64_t size = 0;
        bool started;
        r->kind = REQUEST_WRITE;
        r->resp3 = session->resp3;
        request_time(r);
        s->stats.n_writes++;
        for (uint32_t i = 0; i < argc; i++) {
            size += argv[i].size;
        }
        request_count(r, size);
        started = session_start(session, r, argc, argv);
        assert(started);
        (void)started;
        return;
    }
    r->readonly = session->readonly;
    session_begin_later(session, r, write ? REQUEST_WRITE : REQUEST_READ);
    if (!write && session->unstarted == r &&
        session_start(session, r, r->argc, r->argv)) {
        session->unstarted = NULL; /* a write after it may begin at once */
    }
}

/* Detect HTTP, against cross-protocol scripting: a web page can make a browser
 * send a form whose body contains commands. The HTTP header comes first and
 * ends the connection. */
static bool is_http(struct bytes name)
{
    return command_is(name, "POST") || command_is(name, "HOST:");
}

static void measure_rate(struct service *s, uint64_t now_ms)
{
    uint64_t ms = now_ms - s->rate_ms;
    if (ms >= 1000) {
        s->stats.commands_per_s =
            (s->stats.n_commands - s->rate_from) * 1000 / ms;
        s->rate_ms = now_ms;
        s->rate_from = s->stats.n_commands;
    }
}

/* Find and check a command. NULL after writing an error into scratch. */
static const struct command *check(struct session *session, uint32_t argc,
                                   const struct bytes *argv)
{
    struct buffer *reply = &session->service->scratch;
    const struct command *c = command_check_form(argc, argv, reply);
    if (c == NULL || !access_allows(session, c, argc, argv, reply)) {
        return NULL;
    }
    /* In a transaction, invalid arguments are reported when the command runs.
     */
    return session->queue != NULL || c->check == NULL ||
                   c->check(argc, argv, reply)
               ? c
               : NULL;
}

bool session_submit(struct session *session, uint32_t argc,
                    const struct bytes *argv)
{
    struct service *s = session->service;
    const struct command *command;
    bool ready;
    if (session->ending || session->failed) {
        return false;
    }
    if (argc == 0) {
        return session_ready(session);
    }
    s->stats.n_commands++;
    buffer_clear(&s->scratch);
    command = check(session, argc, argv);
    session->used_ms = service_now_ms(s);
    measure_rate(s, session->used_ms);
    if (command != NULL) {
        session->last_command = command;
        service_calls(s, command)->n++;
    }
    if (command == NULL && is_http(argv[0])) {
        session_fail(session, "ERR Protocol error: this port speaks the Redis "
                              "protocol, not HTTP");
    } else if (command == NULL) {
        session_refused(session, argv[0]);
    } else if (refuse_outside(s, command) || redirect(session, command, argv)) {
        session_refused(session, argv[0]);
    } else if (session_subscribed(session, command, argc, argv, &s->scratch)) {
        (void)session_reply_scratch(session);
    } else if (session_takes_for_queue(session, command)) {
        session_queue(session, command, argc, argv);
    } else if ((command->flags & COMMAND_TRANSACTION) != 0) {
        session_transaction(session, command, argc, argv);
    } else if (command->code == COMMAND_CODE_CONCORDKV ||
               command->code == COMMAND_CODE_SAVE ||
               command->code == COMMAND_CODE_SENTINEL ||
               command->code == COMMAND_CODE_WAIT) {
        submit_in_line(session, command, REQUEST_LATER, argc, argv);
    } else if ((command->flags & COMMAND_LOCAL) != 0) {
        submit_local(session, command, argc, argv);
    } else {
        submit_queued(session, command, argc, argv);
    }
    ready = session_ready(session);
    service_run_ready(s);
    return ready;
}

void session_fail(struct session *session, const char *error)
{
    struct service *s = session->service;
    if (session->ending) {
        return;
    }
    session->ending = true;
    buffer_clear(&s->scratch);
    resp_error(&s->scratch, error);
    (void)session_reply_scratch(session);
    service_run_ready(s);
}
