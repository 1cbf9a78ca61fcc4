/* Accepts commands: refuses them, adds them to a MULTI, passes them to their
 * handler, or queues them as plain reads and writes. */
#include "node/link/gateways.h"
#include "node/service/service.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/admin/count.h"
#include "node/admin/operator.h"
#include "node/admin/script_kill.h"
#include "node/admin/sentinel.h"
#include "node/client/access/acl.h"
#include "node/client/commands/pubsub_counts.h"
#include "node/client/client.h"
#include "node/client/commands/connection.h"
#include "node/client/commands/face.h"
#include "node/client/commands/local.h"
#include "node/client/commands/login.h"
#include "node/client/commands/once.h"
#include "node/client/pubsub/pubsub.h"
#include "node/client/commands/client_list.h"
#include "node/command/key_slot.h"
#include "node/resp/resp.h"
#include "node/link/direct_batch.h"
#include "node/link/gateway_client.h"
#include "node/session/advance.h"
#include "node/session/errors.h"
#include "node/session/queue.h"
#include "node/session/reads.h"
#include "node/session/reply.h"

/* The handlers of commands with COMMAND_LOCAL. The default is local_handler. */
static const struct handler *const handlers[COMMAND_CODES] = {
    [COMMAND_CODE_ACL] = &acl_handler,
    [COMMAND_CODE_AUTH] = &login_handler,
    [COMMAND_CODE_BGSAVE] = &operator_bgsave_handler,
    [COMMAND_CODE_CHANGES] = &changes_handler,
    [COMMAND_CODE_CLIENT] = &client_list_handler,
    [COMMAND_CODE_CLUSTER] = &count_handler,
    [COMMAND_CODE_CONCORDKV] = &gateways_handler,
    [COMMAND_CODE_DISCARD] = &transaction_handler,
    [COMMAND_CODE_EXEC] = &transaction_handler,
    [COMMAND_CODE_HELLO] = &login_handler,
    [COMMAND_CODE_MONITOR] = &monitor_handler,
    [COMMAND_CODE_MULTI] = &transaction_handler,
    [COMMAND_CODE_PSUBSCRIBE] = &pubsub_handler,
    [COMMAND_CODE_PUBSUB] = &pubsub_counts_handler,
    [COMMAND_CODE_PUNSUBSCRIBE] = &pubsub_handler,
    [COMMAND_CODE_QUIT] = &connection_handler,
    [COMMAND_CODE_READONLY] = &connection_handler,
    [COMMAND_CODE_READWRITE] = &connection_handler,
    [COMMAND_CODE_RESET] = &login_reset_handler,
    [COMMAND_CODE_SAVE] = &operator_save_handler,
    [COMMAND_CODE_SELECT] = &connection_handler,
    [COMMAND_CODE_SENTINEL] = &sentinel_handler,
    [COMMAND_CODE_SSUBSCRIBE] = &pubsub_handler,
    [COMMAND_CODE_SUBSCRIBE] = &pubsub_handler,
    [COMMAND_CODE_SUNSUBSCRIBE] = &pubsub_handler,
    [COMMAND_CODE_UNSUBSCRIBE] = &pubsub_handler,
    [COMMAND_CODE_UNWATCH] = &transaction_handler,
    [COMMAND_CODE_WAIT] = &wait_handler,
    [COMMAND_CODE_WAITAOF] = &wait_handler,
    [COMMAND_CODE_WATCH] = &transaction_handler,
};

static void submit_to_handler(struct session *session,
                              const struct command *command, uint32_t argc,
                              const struct bytes *argv)
{
    const struct handler *handler = handlers[command->code];
    if (handler == NULL) {
        handler = &local_handler;
    }
    if (handler->submit != NULL) {
        handler->submit(session, command, argc, argv);
    } else {
        session_submit_in_line(session, command, REQUEST_LATER, handler, argc,
                               argv);
    }
}

/* With --redirect, write -MOVED with the leader's address into scratch, or
 * -CLUSTERDOWN if no leader is known. Returns false if this node must handle
 * the command. A command without a key has no hash slot, so it is forwarded
 * instead. */
static bool redirect(struct session *session, const struct command *command,
                     uint32_t argc, const struct bytes *argv)
{
    struct core *s = session->core;
    uint64_t leader = s->replica != NULL ? replica_leader(s->replica) : 0;
    struct command_keys keys;
    struct address address;
    if (!s->options.redirect || session->relay != NULL ||
        (s->replica != NULL && replica_is_leader(s->replica)) ||
        (session->readonly && (command->flags & COMMAND_READ) != 0)) {
        return false;
    }
    keys = command_effects(command, argc, argv).keys;
    if (keys.n == 0) {
        return false;
    }
    if (leader == 0 || leader == s->self_id ||
        s->options.client_address == NULL ||
        address_parse(
            s->options.client_address(s->local_ctx, leader, session->external),
            &address, NULL) != 0) {
        s->stats.n_clusterdown++;
        resp_error(&s->scratch, "CLUSTERDOWN Hash slot not served: no leader "
                                "is known; retry");
    } else {
        s->stats.n_moved++;
        /* Redis writes an IPv6 address without brackets. */
        resp_errorf(&s->scratch, "MOVED %u %s:%s", key_slot(argv[keys.first]),
                    address.host, address.port);
    }
    return true;
}

/* If this node refuses clients because it does not belong to the cluster, and
 * the command reads or writes data, write -CLUSTERDOWN into scratch and return
 * true. */
static bool refuse_outside(struct session *session,
                           const struct command *command)
{
    struct core *s = session->core;
    if (s->refusal[0] == '\0' ||
        (command->flags & (COMMAND_READ | COMMAND_WRITE)) == 0) {
        return false;
    }
    s->stats.n_clusterdown++;
    resp_errorf(&s->scratch, "CLUSTERDOWN %s", s->refusal);
    session_advise_reconnect(session);
    return true;
}

/* Refuse a request with a ONCE token if this process was frozen for more than
 * half of the token's lifetime. The request may have waited in the socket while
 * the client repeated it elsewhere; with the token expired, it would run twice.
 * Writes the error into scratch, and marks the session for closing, because its
 * later requests may be just as old. */
static bool refuse_late(struct session *session, const struct command *command,
                        const struct once_call *once)
{
    const struct command_queue *q = client_of(session)->transaction.queue;
    uint64_t keep_ms = once->token.size > 0 ? once->keep_ms : 0;

    if (command->code == COMMAND_CODE_EXEC && q != NULL && q->trial != NULL) {
        keep_ms = q->trial->keep_ms;
    }
    if (keep_ms == 0 ||
        freeze_delay_ms(&session->core->clients->freeze, session->opened_ms,
                        core_now_ms(session->core)) <= keep_ms / 2) {
        return false;
    }
    session->core->stats.n_clusterdown++;
    resp_error(&session->core->scratch,
               "CLUSTERDOWN this node was frozen, so the ONCE token of the "
               "request may have expired; retry on a new connection");
    session_advise_reconnect(session);
    return true;
}

/* Refuse a command that a gateway sent without a stamp, but that would in fact
 * run. The gateway expects MULTI to queue it or a failed login to reject it, or
 * is too old to know that it writes. Only the stamp stops a write from running
 * again when the gateway repeats it after a failover. Writes the error into
 * scratch. */
static bool refuse_unstamped(struct session *session,
                             const struct command *command, uint32_t argc,
                             const struct bytes *argv)
{
    const struct command_queue *q = client_of(session)->transaction.queue;
    bool refuses;

    if (session->relay == NULL || session->relay->stamp.session != 0) {
        return false;
    }
    if (q != NULL) {
        refuses = command->code == COMMAND_CODE_EXEC && !q->aborted &&
                  (q->flags & COMMAND_WRITE) != 0;
    } else {
        refuses = session->relay->is_queued ||
                  (command_call_writes(command, argc, argv) &&
                   !script_kill_is_called(command, argv));
    }
    if (refuses) {
        resp_error(&session->core->scratch,
                   "ERR the command was not executed, because an earlier MULTI "
                   "or login failed, or because it needs a newer gateway");
    }
    return refuses;
}

/* A job that copies the RDB file must not take an old one for new. Behind a
 * gateway, it cannot know which of several nodes has saved. Writes the error
 * into scratch. */
static bool refuse_save(struct session *session, const struct command *command)
{
    struct core *s = session->core;
    struct replica_status status;

    if (session->relay == NULL || (command->code != COMMAND_CODE_SAVE &&
                                   command->code != COMMAND_CODE_BGSAVE &&
                                   command->code != COMMAND_CODE_LASTSAVE)) {
        return false;
    }
    if (s->options.saver != NULL && s->replica != NULL) {
        replica_status(s->replica, &status);
        if (status.n_servers == 1) {
            return false;
        }
    }
    resp_error(&s->scratch, "ERR a gateway writes no RDB file; use 'concordctl "
                            "backup' or 'concordctl export backup.rdb'");
    return true;
}

/* On a full node whose process is short of memory, refuse a write of more than
 * a step before it is copied. A repeated ONCE must get its stored reply
 * instead. Writes the error into scratch. */
static bool refuse_large(struct session *session, const struct command *command,
                         const struct once_call *once, uint32_t argc,
                         const struct bytes *argv)
{
    struct core *s = session->core;
    const struct command_queue *q = client_of(session)->transaction.queue;
    uint64_t size = 0, max = s->options.writes.memory_max;

    if (!s->is_short_of_memory || s->data_bytes <= max ||
        once->token.size > 0 || (q != NULL && q->trial != NULL) ||
        (session->relay != NULL && session->relay->restores) ||
        (command->flags & (COMMAND_DENYOOM | COMMAND_TRIAL)) == 0) {
        return false;
    }
    for (uint32_t i = 0; i < argc; i++) {
        size += argv[i].size;
    }
    if (size <= oom_step_bytes(&(struct oom_memory){.max = max})) {
        return false;
    }
    s->stats.n_refused++;
    resp_error(&s->scratch, COMMAND_ERROR_MEMORY);
    return true;
}

static void submit_queued(struct session *session,
                          const struct command *command, bool write,
                          uint32_t argc, const struct bytes *argv)
{
    struct core *s = session->core;
    bool returns_value = write && session_returns_value(command, argc, argv);
    /* A write that can begin now is encoded straight from the caller's
     * arguments, so the request needs no copy of them. */
    bool now = write && session->requests.unstarted == NULL &&
               s->replica != NULL && !s->stopping && forward_has_ids(s) &&
               intake_is_open(s) && !reply_turn_may_delay(s, command) &&
               !wake_delays(session, true) &&
               session_write_may_pass(session, returns_value);
    struct request *r =
        request_new(session, command, write ? REQUEST_WRITE : REQUEST_READ,
                    NULL, argc, now ? NULL : argv);
    if (r == NULL) {
        return;
    }
    if (now) {
        uint64_t size = 0;
        bool started;
        s->stats.n_writes++;
        for (uint32_t i = 0; i < argc; i++) {
            size += argv[i].size;
        }
        request_count(r, size);
        request_time(r);
        started = session_start_write(
            session, r, argc, argv,
            returns_value ? session_reply_cost(r, argc, argv) : 0);
        assert(started);
        (void)started;
        return;
    }
    session_begin_later(r);
    if (!write && session->requests.unstarted == r &&
        session_start(session, r, r->argc, r->argv)) {
        request_started(r); /* so a later write may begin at once */
    }
}

/* Submit a plain read or write; if possible, without a request of its own. */
static void submit_plain(struct session *session, const struct command *command,
                         uint32_t argc, const struct bytes *argv)
{
    struct core *s = session->core;
    bool write = command_call_writes(command, argc, argv) ||
                 core_must_log(s, command->flags);

    if (!write && session->tracking == NULL && s->replica != NULL &&
        !s->stopping && s->refusal[0] == '\0' && !wake_delays(session, false) &&
        (request_attach(session, command, argc, argv) ||
         session_read_at_once(session, command, argc, argv))) {
        s->stats.n_reads++;
    } else if (write && direct_batch_join(session, command, argc, argv)) {
        s->stats.n_writes++;
    } else {
        submit_queued(session, command, write, argc, argv);
    }
}

/* EVAL_RO and EVALSHA_RO ignore a ONCE token, like all other reads. */
static bool is_read_only_script(const struct command *command)
{
    return command->code == COMMAND_CODE_EVAL_RO ||
           command->code == COMMAND_CODE_EVALSHA_RO;
}

/* Queue a script or a write with a ONCE token. The leader runs such a write as
 * a trial, and logs its effects (node/leader/trial.h). once may be NULL. */
static void submit_for_trial(struct session *session,
                             const struct command *command,
                             const struct once_call *once, uint32_t argc,
                             const struct bytes *argv)
{
    bool may_wait = blocked_may_wait(command, argc, argv);
    struct proposal_trial *trial = once_trial_new(session, once);
    struct request *r =
        trial != NULL
            ? request_new(session, command,
                          may_wait ? REQUEST_LATER : REQUEST_WRITE,
                          may_wait ? &blocked_handler : NULL, argc, argv)
            : NULL;
    if (r == NULL) {
        free(trial);
        return;
    }
    once_add_command(trial, command, argc, argv);
    request_set_trial(r, trial);
    (may_wait ? request_line_up : session_begin_later)(r);
}

/* Detect HTTP, against cross-protocol scripting: a web page can make a browser
 * send a form whose body contains commands. The HTTP header comes first and
 * ends the connection. */
static bool is_http(struct bytes name)
{
    return command_is(name, "POST") || command_is(name, "HOST:");
}

/* Refuse a command that this kind of port does not offer, such as GET on a
 * Sentinel port. The error replaces any error in scratch. c is NULL if the
 * command is unknown or has a wrong number of arguments. */
static bool refuse_for_face(struct session *session, const struct command *c,
                            uint32_t argc, const struct bytes *argv)
{
    struct buffer *scratch = &session->core->scratch, error;
    bool refuses;
    if (c != NULL && session->face != FACE_SENTINEL && face_is_neutral(c)) {
        return false;
    }
    buffer_init(&error);
    refuses = face_refuses(session->face, argc, argv, &error);
    if (refuses) {
        buffer_clear(scratch);
        buffer_append(scratch, buffer_data(&error), buffer_size(&error));
        scratch->failed |= error.failed;
    }
    buffer_close(&error);
    return refuses;
}

/* Look up a command, and check its arguments and the user's rights. Returns
 * NULL after writing an error into scratch. */
static const struct command *check(struct session *session, uint32_t argc,
                                   const struct bytes *argv)
{
    struct core *s = session->core;
    struct buffer *reply = &s->scratch;
    const struct command *c = command_check_form(argc, argv, reply);
    if (refuse_for_face(session, c, argc, argv)) {
        return NULL;
    }
    if (c == NULL || !access_allows(session, c, argc, argv, reply)) {
        c = command_find(argv[0]);
        if (c != NULL) {
            core_calls(s, c)->n_rejected++;
        } else if (access_is_authenticated(session)) {
            core_log_missing_command(s, argc, argv);
        }
        return NULL;
    }
    /* In a transaction, invalid arguments are reported when the command runs.
     */
    if (client_of(session)->transaction.queue == NULL && c->check != NULL &&
        !c->check(argc, argv, reply)) {
        core_calls(s, c)->n++;
        core_calls(s, c)->n_failed++;
        if (!list_is_empty(&s->clients->monitors.all)) {
            monitor_show(session, c, argc, argv);
        }
        core_log_missing_command(s, argc, argv);
        return NULL;
    }
    return c;
}

/* Parse a call of ONCE, and advance argc and argv to the command that it wraps.
 * Returns that command, checked; or NULL after writing an error into
 * scratch. */
static const struct command *unwrap(struct session *session, uint32_t *argc,
                                    const struct bytes **argv,
                                    struct once_call *once)
{
    struct buffer *reply = &session->core->scratch;
    const struct command *c;
    if (!once_parse(*argc, *argv, once, reply)) {
        return NULL;
    }
    if (once->command_at == *argc) {
        resp_error(reply, "ERR ONCE needs a command, or must follow MULTI");
        return NULL;
    }
    *argc -= once->command_at;
    *argv += once->command_at;
    c = check(session, *argc, *argv);
    if (c != NULL && (c->flags & COMMAND_LOCAL) != 0) {
        resp_errorf(reply, "ERR ONCE is for commands on keys, not for %s",
                    c->name);
        return NULL;
    }
    return c;
}

/* If the command may block the event loop for long, have the followers extend
 * their election timeout. The notice reaches them in time even for a read,
 * because a read runs only after a round of messages to the followers. */
static void expect_stall(struct core *s, uint32_t argc)
{
    if (argc > COMMAND_SHORT_KEYS_MAX && s->replica != NULL) {
        replica_expect_bytes(s->replica, (uint64_t)argc * REPLICA_KEY_BYTES);
    }
}

static int open_gateway_client(struct core *s, session_output_cb output,
                               void *ctx, struct session **out)
{
    return session_open(service_of(s), output, ctx, out);
}

static const struct gateway_client_host gateway_client_host = {
    .open = open_gateway_client,
    .set_address = session_set_address,
    .ready = session_ready,
    .admit = session_admit,
    .submit = session_submit,
    .refuse = session_refuse,
    .fail = session_fail,
    .end = session_end,
    .finished = session_finished,
    .close = session_close,
};

bool session_submit(struct session *session, uint32_t argc,
                    const struct bytes *argv)
{
    struct core *s = session->core;
    struct once_call once = {.token = {NULL, 0}};
    const struct command *command;
    bool ready;
    if (session->ending || session->failed) {
        return false;
    }
    if (argc == 0) {
        return session_ready(session);
    }
    if (session->gateway_link != NULL ||
        (session->relay == NULL && link_is_frame(argv[0]))) {
        session_used(session, NULL, core_now_ms(s));
        gateway_clients_submit(&gateway_client_host, session, argc, argv);
        return session_ready(session);
    }
    buffer_clear(&s->scratch);
    command = check(session, argc, argv);
    if (command != NULL && command->code == COMMAND_CODE_ONCE &&
        client_of(session)->transaction.queue == NULL) {
        core_calls(s, command)->n++;
        command = unwrap(session, &argc, &argv, &once);
    }
    session_used(session, command, core_count_command(s));
    if (command != NULL) {
        core_calls(s, command)->n++;
        expect_stall(s, argc);
        if (!list_is_empty(&s->clients->monitors.all)) {
            monitor_show(session, command, argc, argv);
        }
    }
    if (command == NULL && is_http(argv[0])) {
        session_fail(session, "ERR Protocol error: this port speaks the Redis "
                              "protocol, not HTTP");
    } else if (command == NULL) {
        session_refused(session, argv[0]);
    } else if (refuse_outside(session, command) ||
               refuse_late(session, command, &once) ||
               refuse_large(session, command, &once, argc, argv) ||
               refuse_unstamped(session, command, argc, argv) ||
               refuse_save(session, command) ||
               redirect(session, command, argc, argv)) {
        session_refused(session, argv[0]);
    } else if (session_subscribed(session, command, argc, argv, &s->scratch)) {
        session_reply_scratch(session);
    } else if (session_takes_for_queue(session, command)) {
        session_queue(session, command, argc, argv);
    } else if (script_kill_is_called(command, argv)) {
        session_submit_in_line(session, command, REQUEST_LATER,
                               &script_kill_handler, argc, argv);
    } else if (once.token.size > 0 && !is_read_only_script(command) &&
               command_call_writes(command, argc, argv)) {
        submit_for_trial(session, command, &once, argc, argv);
    } else if ((command->flags & COMMAND_TRIAL) != 0) {
        submit_for_trial(session, command, NULL, argc, argv);
    } else if ((command->flags & COMMAND_LOCAL) != 0) {
        submit_to_handler(session, command, argc, argv);
    } else if (blocked_may_wait(command, argc, argv)) {
        session_submit_in_line(session, command, REQUEST_LATER,
                               &blocked_handler, argc, argv);
    } else {
        submit_plain(session, command, argc, argv);
    }
    if (buffer_size(&s->scratch) > 0 && buffer_data(&s->scratch)[0] == '-' &&
        command != NULL) {
        errors_count_call(core_calls(s, command), buffer_bytes(&s->scratch));
    }
    if (session->tracking != NULL) {
        tracking_submitted(session, command, argc, argv);
    }
    session_count_reply(session);
    ready = session_ready(session);
    advance_all(s);
    return ready;
}

void session_refuse(struct session *session, const char *error)
{
    struct core *s = session->core;
    if (session->ending || session->failed) {
        return;
    }
    buffer_clear(&s->scratch);
    resp_error(&s->scratch, error);
    session_abort_queue(session);
    session_reply_scratch(session);
    tracking_submitted(session, NULL, 0, NULL);
    session_count_reply(session);
    advance_all(s);
}

void session_fail(struct session *session, const char *error)
{
    struct core *s = session->core;
    if (session->ending) {
        return;
    }
    session_set_ending(session);
    buffer_clear(&s->scratch);
    resp_error(&s->scratch, error);
    session_reply_scratch(session);
    advance_all(s);
}
