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
#include "node/client/blocking/blocked_early.h"
#include "node/client/commands/pubsub_counts.h"
#include "node/client/client.h"
#include "node/client/commands/connection.h"
#include "node/client/commands/local.h"
#include "node/client/commands/login.h"
#include "node/client/pubsub/pubsub.h"
#include "node/client/commands/client_list.h"
#include "node/resp/resp.h"
#include "node/link/direct_batch.h"
#include "node/link/gateway_client.h"
#include "node/link/group.h"
#include "node/link/stored_read.h"
#include "node/service/check.h"
#include "node/session/advance.h"
#include "node/session/calls.h"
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

static void submit_queued(struct session *session,
                          const struct command *command, bool write,
                          bool meets_waiters, uint32_t argc,
                          const struct bytes *argv)
{
    struct core *s = session->core;
    bool returns_value = write && session_returns_value(command, argc, argv);
    /* A write that can begin now is encoded straight from the caller's
     * arguments, so the request needs no copy of them. */
    bool now = write && session->requests.unstarted == NULL &&
               s->replica != NULL && !s->stopping && forward_has_ids(s) &&
               intake_is_open(s) && !reply_turn_may_delay(s, command) &&
               !meets_waiters && session_write_may_pass(session, returns_value);
    struct request *r =
        request_new(session, command, write ? REQUEST_WRITE : REQUEST_READ,
                    NULL, argc, now ? NULL : argv);
    if (r == NULL) {
        return;
    }
    request_set_meets_waiters(r, meets_waiters);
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

/* Submit a read without a request of its own. False: it needs one. */
static bool submit_quick_read(struct session *session,
                              const struct command *command, uint32_t argc,
                              const struct bytes *argv)
{
    struct core *s = session->core;
    struct request *last = session_last(session);

    if (s->replica == NULL || s->stopping) {
        return false;
    }
    if (last == NULL) {
        return session->tracking == NULL &&
               session_read_at_once(session, command, argc, argv);
    }
    return group_admits(session, &(struct group){GROUP_READS, .last = last},
                        command, argc, argv) &&
           request_attach(last, command, argc, argv);
}

/* Submit a plain read or write; if possible, without a request of its own. */
static void submit_plain(struct session *session, const struct command *command,
                         uint32_t argc, const struct bytes *argv)
{
    struct core *s = session->core;
    bool write = command_call_writes(command, argc, argv) ||
                 core_must_log(s, command->flags);
    bool meets_waiters;
    struct request *r;

    if (write && direct_batch_join(session, command, argc, argv)) {
        s->stats.n_writes++;
        return;
    }
    meets_waiters =
        blocked_delays_next(session, session->db, command, argc, argv);
    if (!write && session->relay != NULL &&
        (r = stored_read_submit(session, command, argc, argv)) != NULL) {
        request_set_meets_waiters(r, meets_waiters);
    } else if (!write && !meets_waiters &&
               submit_quick_read(session, command, argc, argv)) {
        s->stats.n_reads++;
    } else {
        submit_queued(session, command, write, meets_waiters, argc, argv);
    }
}

static void submit_blocking(struct session *session,
                            const struct command *command, uint32_t argc,
                            const struct bytes *argv)
{
    const struct request *last = session_last(session);
    bool repeats =
        last != NULL &&
        group_admits(session, &(struct group){GROUP_POPS, .last = last},
                     command, argc, argv);
    struct request *r = request_new(session, command, REQUEST_LATER,
                                    &blocked_handler, argc, argv);

    if (r != NULL) {
        if (repeats) {
            request_set_repeats(r);
        }
        request_line_up(r);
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
    bool meets_waiters = !may_wait && blocked_delays_next(session, session->db,
                                                          command, argc, argv);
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
    request_set_meets_waiters(r, meets_waiters);
    (may_wait ? request_line_up : session_begin_later)(r);
}

/* Detect HTTP, against cross-protocol scripting: a web page can make a browser
 * send a form whose body contains commands. The HTTP header comes first and
 * ends the connection. */
static bool is_http(struct bytes name)
{
    return command_is(name, "POST") || command_is(name, "HOST:");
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
    .check = check_probe,
    .refuse = session_refuse,
    .fail = session_fail,
    .end = session_end,
    .finished = session_finished,
    .close = session_close,
};

/* Hand over a command that has passed its checks. Returns whether it is counted
 * later: by its EXEC, or when it stops blocking. */
static bool accept_command(struct session *session, const struct submission *x)
{
    const struct command *command = x->command;
    const struct bytes *argv = x->argv;
    uint32_t argc = x->argc;

    if (session_takes_for_queue(session, command)) {
        return session_queue(session, command, argc, argv);
    }
    if (script_kill_is_called(command, argv)) {
        session_submit_in_line(session, command, REQUEST_LATER,
                               &script_kill_handler, argc, argv);
    } else if (x->once.token.size > 0 && !is_read_only_script(command) &&
               command_call_writes(command, argc, argv)) {
        submit_for_trial(session, command, &x->once, argc, argv);
        return blocked_may_wait(command, argc, argv);
    } else if ((command->flags & COMMAND_TRIAL) != 0) {
        submit_for_trial(session, command, NULL, argc, argv);
    } else if ((command->flags & COMMAND_LOCAL) != 0) {
        submit_to_handler(session, command, argc, argv);
    } else if (blocked_may_wait(command, argc, argv)) {
        submit_blocking(session, command, argc, argv);
        return true;
    } else {
        submit_plain(session, command, argc, argv);
    }
    return false;
}

static void submit_command(struct session *session, struct submission *x)
{
    struct core *s = session->core;
    enum check_result result = check_submitted(session, x);
    bool is_counted_later = false;

    session_used(session, x->command, core_measure_rate(s));
    expect_stall(s, x->command != NULL ? x->argc : 0);
    calls_count(s, &(struct call_event){x->command, .session = session,
                                        .db = session->db, .argc = x->argc,
                                        .argv = x->argv});
    core_set_submitted(s, x->command);
    if (result == CHECK_PASSED) {
        is_counted_later = accept_command(session, x);
    } else if (result == CHECK_ANSWERED) {
        session_reply_scratch(session);
    } else if (x->command == NULL && is_http(x->argv[0])) {
        session_fail(session, "ERR Protocol error: this port speaks the Redis "
                              "protocol, not HTTP");
    } else {
        session_refused(session, x->argv[0]);
    }
    core_set_submitted(s, NULL);
    if (x->command != NULL && !is_counted_later) {
        calls_count(s,
                    &(struct call_event){x->command, .tally = CALL_ACCEPTED});
    }
}

bool session_submit(struct session *session, uint32_t argc,
                    const struct bytes *argv)
{
    struct core *s = session->core;
    struct submission x = {.argc = argc, .argv = argv};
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
    submit_command(session, &x);
    if (session->tracking != NULL) {
        tracking_submitted(session, x.command, x.argc, x.argv);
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
