/* MULTI, EXEC, DISCARD, WATCH and UNWATCH.
 *
 * MULTI opens a queue, which holds commands in their log format
 * (transaction.h). Whether a command is queued is decided when it arrives, so
 * MULTI and DISCARD take effect then. EXEC turns the queue into one request: a
 * write, or a read if no command writes. It is handled like any other request
 * (forwarded, sent again, -UNKNOWN) and executed once or not at all.
 *
 * Requests change the watched keys in order, each when it is answered. An EXEC
 * with watches starts after all earlier requests are answered, and later ones
 * wait for it. It passes the read barrier before it is proposed: all writes
 * that any node acknowledged before EXEC arrived are then applied here, and
 * have broken the watch if they touched the key, even if its value is the
 * same. An EXEC without watches needs neither. WATCH and a read-only EXEC are
 * linearizable even after READONLY.
 *
 * Failure cases:
 * - A command cannot be queued (unknown, wrong arity, over a limit, not
 *   allowed, -MOVED, -OOM): it returns its error, and EXEC returns -EXECABORT.
 * - A watched key has changed: if this node has applied the change, EXEC
 *   returns null and proposes nothing. Otherwise the entry, which carries the
 *   watched state, has no effect when it is applied.
 * - RESET, QUIT or disconnect: queue and watches are dropped. An EXEC that was
 *   sent is completed and its reply dropped. */
#include "node/service/private.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/command/encoding.h"
#include "node/resp/resp.h"

/* ---- the queue ---- */

static bool queue_open(struct session *session)
{
    struct command_queue *q = calloc(1, sizeof *q);
    if (q == NULL) {
        return false;
    }
    buffer_init(&q->commands);
    q->service = session->service;
    q->db = session->db;
    session->queue = q;
    return true;
}

void command_queue_free(struct command_queue *q)
{
    if (q != NULL) {
        q->service->transaction_bytes -= q->counted;
        buffer_close(&q->commands);
        queued_locals_free(q->locals);
        free(q);
    }
}

static void queue_drop(struct session *session)
{
    command_queue_free(session->queue);
    session->queue = NULL;
}

void session_abort_queue(struct session *session)
{
    struct command_queue *q = session->queue;
    if (q != NULL && !q->aborted) {
        q->aborted = true;
        q->service->transaction_bytes -= q->counted;
        q->counted = 0;
        buffer_close(&q->commands);
        queued_locals_free(q->locals);
        q->locals = NULL;
    }
}

/* Queue a command. Returns NULL, or the error to reply. */
static const char *queue_add(struct session *session,
                             const struct command *command, uint32_t argc,
                             const struct bytes *argv)
{
    struct service *s = session->service;
    struct command_queue *q = session->queue;
    bool is_local = (command->flags & COMMAND_AFTER_EXEC) != 0;
    uint64_t size = is_local ? queued_local_size(argc, argv)
                             : command_encoded_size(argc, argv);
    uint32_t n_keys = command_n_keys(command, argc);
    unsigned db = q->db;
    /* A follower leaves this to the leader, which decides at EXEC. So does the
     * leader while earlier requests wait, because they may delete data. */
    if ((command->flags & COMMAND_DENYOOM) != 0 && session->first == NULL &&
        s->replica != NULL && replica_is_leader(s->replica) &&
        replica_is_over_memory(s->replica)) {
        return SERVICE_ERROR_MEMORY;
    }
    n_keys += n_keys == 0;
    if (command->code == COMMAND_CODE_SELECT) {
        /* An invalid number gives an error when it is executed. */
        (void)command_parse_db(argv[1], &db, NULL);
        if (db > 0 && s->options.redirect) {
            return "ERR SELECT is not allowed in cluster mode";
        }
    }
    if (buffer_size(&q->commands) + size > s->options.queued_bytes_max) {
        return "ERR too many bytes in a transaction; split it";
    }
    if (q->n_keys + n_keys > s->options.queued_keys_max) {
        return "ERR too many keys in a transaction; split it";
    }
    if (!service_may_hold(q->counted + session->watch_bytes, size,
                          s->transaction_bytes,
                          s->options.total_transaction_bytes)) {
        return "BUSY too many watched keys and queued commands in this node "
               "(--client-memory-bytes); retry";
    }
    if (is_local) {
        const char *error = queued_local_add(q, command, argc, argv);
        if (error != NULL) {
            return error;
        }
    } else {
        transaction_put_command(&q->commands, command, argc, argv);
    }
    if (q->commands.failed) {
        return "ERR out of memory";
    }
    q->db = (uint8_t)db;
    q->n++;
    q->argc_max = argc > q->argc_max ? argc : q->argc_max;
    q->writes |= (command->flags & COMMAND_WRITE) != 0;
    q->returns_value |= session_returns_value(command, argc, argv);
    q->n_keys += n_keys;
    q->cost += s->replica != NULL
                   ? session_command_cost(s, command, argc, argv, db, 0)
                   : SESSION_COST_MIN;
    q->counted += size;
    s->transaction_bytes += size;
    return NULL;
}

void session_queue(struct session *session, const struct command *command,
                   uint32_t argc, const struct bytes *argv)
{
    const char *error = NULL;
    if (!command_may_queue(command) &&
        (command->flags & COMMAND_AFTER_EXEC) == 0) {
        error = "ERR Command not allowed inside a transaction";
    } else if (!session->queue->aborted) {
        error = queue_add(session, command, argc, argv);
    }
    if (error != NULL) {
        session_abort_queue(session);
        resp_error(&session->service->scratch, error);
    } else {
        resp_simple(&session->service->scratch, "QUEUED");
    }
    (void)session_reply_scratch(session);
}

/* ---- changes of the watched keys, in the order of requests ---- */

/* Whether keys are watched, or may be once earlier requests are answered. */
static bool is_watching(const struct session *session)
{
    return session->n_watch_changes > 0 || session->n_watches > 0 ||
           session->watch_broken;
}

static void mark_change(struct session *session, struct request *r)
{
    r->changes_watches = true;
    session->n_watch_changes++;
}

void session_discard_queue(struct session *session)
{
    struct request *r;
    queue_drop(session);
    if (session->first == NULL) {
        watch_clear(session);
    }
    r = session_reply_scratch(session);
    if (r != NULL && is_watching(session)) {
        mark_change(session, r);
    }
}

/* Whether the reply of EXEC at this offset is an array. */
static bool was_executed(const struct buffer *output, size_t from)
{
    return !output->failed && buffer_data(output)[from] == '*' &&
           buffer_data(output)[from + 1] != '-';
}

void session_transaction_emitted(struct session *session,
                                 const struct request *r, size_t from)
{
    if (r->locals != NULL && !session->failed &&
        was_executed(&session->output, from)) {
        queued_locals_run(r, from);
    }
    if (r->selects && was_executed(&session->output, from)) {
        session->db = session->next_db;
    } else if (r->selects) {
        session->next_db = session->db;
    }
    if (r->changes_watches) {
        session->n_watch_changes--;
        if (r->command == NULL || r->command->code != COMMAND_CODE_WATCH) {
            watch_clear(session);
        }
    }
}

/* ---- EXEC ---- */

/* Describe the transaction in t, which borrows the bytes of q and watches. */
static void describe(const struct session *session,
                     const struct command_queue *q, struct buffer *watches,
                     struct transaction *t)
{
    memset(t, 0, sizeof *t);
    watch_put(session, t, watches);
    t->n_commands = q->n;
    t->argc_max = q->argc_max;
    t->commands.data = buffer_data(&q->commands);
    t->commands.size = buffer_size(&q->commands);
}

int session_exec_start(struct session *session, struct request *r)
{
    struct buffer watches;
    struct proposal p;
    int rv;
    buffer_init(&watches);
    memset(&p, 0, sizeof p);
    p.kind = PROPOSAL_TRANSACTION;
    p.db = r->db;
    describe(session, r->queue, &watches, &p.transaction);
    rv = watches.failed ? ERR_NOMEM : forward_add(session->service, r, &p);
    buffer_close(&watches);
    if (rv != ERR_AGAIN) {
        command_queue_free(r->queue);
        r->queue = NULL;
    }
    return rv;
}

void session_exec_begin(struct session *session, struct request *r)
{
    if (session->n_watches > 0) {
        request_ask(r);
    } else {
        r->state = REQUEST_READY; /* no watches, or broken: needs no barrier */
        request_untime(r);
    }
}

bool session_exec_confirmed(struct session *session, struct request *r)
{
    int rv;
    if (session->watch_broken) {
        resp_null_array(&r->reply);
        request_done(r);
        return true;
    }
    rv = session_exec_start(session, r);
    if (rv == ERR_AGAIN) {
        return false; /* called again when ids are available */
    }
    if (rv != 0) {
        request_error(r, "ERR the write was not taken: %s", err_text(rv));
        return true;
    }
    r->state = REQUEST_WRITING;
    session->wrote = true;
    request_time(r);
    return true;
}

void session_exec_read(struct session *session, const struct request *r,
                       struct command_env *env, struct buffer *reply)
{
    struct transaction t;
    struct buffer watches;
    struct bytes *argv;
    assert(!r->queue->writes);
    if (session->watch_broken) {
        resp_null_array(reply);
        return;
    }
    buffer_init(&watches);
    describe(session, r->queue, &watches, &t);
    argv = malloc((t.argc_max + 1) * sizeof *argv);
    if (argv == NULL || watches.failed) {
        resp_error(reply, "ERR out of memory");
    } else {
        /* Growing step by step would copy large replies several times. */
        if (r->queue->cost > SESSION_OUTPUT_BYTES + (uint64_t)r->queue->n_keys *
                                                        SESSION_COST_MIN) {
            (void)buffer_reserve(reply, r->queue->cost < env->reply_max
                                            ? r->queue->cost
                                            : env->reply_max);
        }
        transaction_run(&t, env, argv, reply);
        env->n_steps += (uint64_t)t.n_commands * SERVICE_ARGUMENT_STEPS;
    }
    free(argv);
    buffer_close(&watches);
}

static void submit_exec(struct session *session, const struct command *command)
{
    struct command_queue *q = session->queue;
    /* A read is not interrupted, but the application of an entry is. */
    bool logged = q->writes || q->n_keys > COMMAND_KEYS_MAX;
    enum request_kind kind = logged ? REQUEST_WRITE : REQUEST_READ;
    struct request *r = request_new(session, command, false, 0, NULL);
    if (r == NULL) {
        return;
    }
    session->queue = NULL;
    r->queue = q;
    r->locals = q->locals;
    q->locals = NULL;
    r->selects = q->db != session->db;
    session->next_db = q->db;
    q->service->transaction_bytes -= q->counted;
    request_count(r, q->counted);
    q->counted = 0;
    if (is_watching(session)) {
        mark_change(session, r);
        kind = logged ? REQUEST_LATER : kind;
    }
    session_begin_later(session, r, kind);
}

/* ---- commands ---- */

static void submit_watch(struct session *session, const struct command *command,
                         uint32_t argc, const struct bytes *argv)
{
    struct request *r = request_new(session, command, true, argc, argv);
    if (r != NULL) {
        mark_change(session, r);
        session_begin_later(session, r, REQUEST_READ);
    }
}

static void exec(struct session *session, const struct command *command)
{
    struct buffer *reply = &session->service->scratch;
    if (session->queue == NULL) {
        resp_error(reply, "ERR EXEC without MULTI");
        (void)session_reply_scratch(session);
    } else if (session->queue->aborted) {
        resp_error(reply, "EXECABORT Transaction discarded because of previous "
                          "errors.");
        session_discard_queue(session);
    } else {
        submit_exec(session, command);
    }
}

void session_transaction(struct session *session, const struct command *command,
                         uint32_t argc, const struct bytes *argv)
{
    struct buffer *reply = &session->service->scratch;
    bool open = session->queue != NULL;
    switch (command->code) {
    case COMMAND_CODE_EXEC:
        exec(session, command);
        return;
    case COMMAND_CODE_DISCARD:
    case COMMAND_CODE_UNWATCH:
        if (open || command->code == COMMAND_CODE_UNWATCH) {
            resp_simple(reply, "OK");
            session_discard_queue(session);
            return;
        }
        resp_error(reply, "ERR DISCARD without MULTI");
        break;
    case COMMAND_CODE_WATCH:
        if (!open) {
            submit_watch(session, command, argc, argv);
            return;
        }
        resp_error(reply, "ERR WATCH inside MULTI is not allowed");
        break;
    default:
        if (open) {
            resp_error(reply, "ERR MULTI calls can not be nested");
        } else if (queue_open(session)) {
            resp_simple(reply, "OK");
        } else {
            resp_error(reply, "ERR out of memory");
        }
        break;
    }
    (void)session_reply_scratch(session);
}

void session_refused(struct session *session, struct bytes name)
{
    if (session->queue != NULL && command_is(name, "EXEC")) {
        session_discard_queue(session);
        return;
    }
    session_abort_queue(session);
    (void)session_reply_scratch(session);
}

bool session_takes_for_queue(const struct session *session,
                             const struct command *command)
{
    if (session->queue == NULL || command->code == COMMAND_CODE_QUIT ||
        command->code == COMMAND_CODE_RESET) {
        return false;
    }
    return (command->flags & COMMAND_TRANSACTION) == 0 ||
           command->code == COMMAND_CODE_UNWATCH;
}

void session_transaction_close(struct session *session)
{
    queue_drop(session);
    watch_clear(session);
}
