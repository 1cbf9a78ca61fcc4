/* Checks the commands that arrive; see check.h. */
#include "node/service/check.h"

#include "node/admin/script_kill.h"
#include "node/client/client.h"
#include "node/client/commands/face.h"
#include "node/command/key_slot.h"
#include "node/resp/resp.h"
#include "node/session/calls.h"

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
        resp_error(&s->scratch, "CLUSTERDOWN Hash slot not served: no leader "
                                "is known; retry");
    } else {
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
    resp_errorf(&s->scratch, "CLUSTERDOWN %s", s->refusal);
    return true;
}

/* Refuse a request with a ONCE token if this process was frozen for more than
 * half of the token's lifetime. The request may have waited in the socket while
 * the client repeated it elsewhere; with the token expired, it would run twice.
 * The later requests of the session may be just as old. Writes the error into
 * scratch. */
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
    resp_error(&session->core->scratch,
               "CLUSTERDOWN this node was frozen, so the ONCE token of the "
               "request may have expired; retry on a new connection");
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
    resp_error(&s->scratch, COMMAND_ERROR_MEMORY);
    return true;
}

/* Why a command that its user may call does not run. */
enum obstacle {
    OBSTACLE_NONE,
    OBSTACLE_ARGUMENTS,
    OBSTACLE_NODE, /* another node may serve it */
    OBSTACLE_MEMORY,
    OBSTACLE_REDIRECT,
    OBSTACLE_GATEWAY,
    OBSTACLE_SUBSCRIBED
};

/* A new check belongs here. Writes the reply into scratch. */
static inline enum obstacle find_obstacle(struct session *session,
                                          const struct submission *x,
                                          bool is_in_multi)
{
    struct buffer *reply = &session->core->scratch;
    const struct command *c = x->command;

    /* In a transaction, invalid arguments are reported when the command runs.
     */
    if (!is_in_multi && c->check != NULL &&
        !c->check(x->argc, x->argv, reply)) {
        return OBSTACLE_ARGUMENTS;
    }
    if (refuse_outside(session, c) || refuse_late(session, c, &x->once)) {
        return OBSTACLE_NODE;
    }
    if (refuse_large(session, c, &x->once, x->argc, x->argv)) {
        return OBSTACLE_MEMORY;
    }
    if (refuse_unstamped(session, c, x->argc, x->argv) ||
        refuse_save(session, c)) {
        return OBSTACLE_GATEWAY;
    }
    if (redirect(session, c, x->argc, x->argv)) {
        return OBSTACLE_REDIRECT;
    }
    return session_subscribed(session, c, x->argc, x->argv, reply)
               ? OBSTACLE_SUBSCRIBED
               : OBSTACLE_NONE;
}

const struct command *check_probe(struct session *session, uint32_t argc,
                                  const struct bytes *argv, bool is_in_multi)
{
    const struct command *c =
        command_check_form(argc, argv, &session->core->scratch);
    const struct submission x = {c, .argc = argc, .argv = argv};

    return c != NULL && !refuse_for_face(session, c, argc, argv) &&
                   access_would_allow(session, c, argc, argv) &&
                   find_obstacle(session, &x, is_in_multi) == OBSTACLE_NONE
               ? c
               : NULL;
}

/* Set x->command, if the port has it and the user may call it. Otherwise count
 * the rejection, and write its error into scratch. */
static bool admit(struct session *session, struct submission *x)
{
    struct core *s = session->core;
    const struct command *c = command_check_form(x->argc, x->argv, &s->scratch);

    if (refuse_for_face(session, c, x->argc, x->argv)) {
        c = NULL;
    } else if (c != NULL &&
               access_allows(session, c, x->argc, x->argv, &s->scratch)) {
        x->command = c;
        return true;
    } else if ((c = command_find(x->argv[0])) == NULL &&
               access_is_authenticated(session)) {
        core_log_missing_command(s, x->argc, x->argv);
    }
    x->command = NULL;
    calls_count(s, &(struct call_event){c, .tally = CALL_REJECTED});
    return false;
}

/* Replace a call of ONCE by the command that it wraps. False after writing an
 * error into scratch. */
static bool unwrap(struct session *session, struct submission *x)
{
    struct core *s = session->core;
    const struct command *once = x->command;

    if (!once_parse(x->argc, x->argv, &x->once, &s->scratch)) {
        return false;
    }
    if (x->once.command_at == x->argc) {
        resp_error(&s->scratch,
                   "ERR ONCE needs a command, or must follow MULTI");
        return false;
    }
    calls_count(s, &(struct call_event){once, .tally = CALL_WRAPS});
    x->argc -= x->once.command_at;
    x->argv += x->once.command_at;
    if (admit(session, x) && (x->command->flags & COMMAND_LOCAL) != 0) {
        resp_errorf(&s->scratch, "ERR ONCE is for commands on keys, not for %s",
                    x->command->name);
        calls_count(s,
                    &(struct call_event){x->command, .tally = CALL_REJECTED});
        x->command = NULL;
    }
    return x->command != NULL;
}

enum check_result check_submitted(struct session *session, struct submission *x)
{
    struct core *s = session->core;
    bool is_in_multi = client_of(session)->transaction.queue != NULL;

    if (!admit(session, x) || (x->command->code == COMMAND_CODE_ONCE &&
                               !is_in_multi && !unwrap(session, x))) {
        return CHECK_REFUSED;
    }
    switch (find_obstacle(session, x, is_in_multi)) {
    case OBSTACLE_NONE:
        return CHECK_PASSED;
    case OBSTACLE_SUBSCRIBED:
        return CHECK_ANSWERED;
    case OBSTACLE_ARGUMENTS:
        core_log_missing_command(s, x->argc, x->argv);
        break;
    case OBSTACLE_NODE:
        s->stats.n_clusterdown++;
        session_advise_reconnect(session);
        break;
    case OBSTACLE_MEMORY:
        s->stats.n_refused++;
        break;
    case OBSTACLE_REDIRECT:
        if (bytes_starts(buffer_bytes(&s->scratch), bytes_of("-MOVED"))) {
            s->stats.n_moved++;
        } else {
            s->stats.n_clusterdown++;
        }
        break;
    case OBSTACLE_GATEWAY:
        break;
    }
    return CHECK_REFUSED;
}
