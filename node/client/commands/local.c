/* Commands that the node answers from its own state, such as INFO and CONFIG.
 *
 * They cannot be in a log entry. In a transaction, a PING takes their place.
 * They run when the reply of EXEC is delivered, and replace those replies.
 * Later requests begin after that. */
#include "node/client/commands/local.h"

#include <stdlib.h>
#include <string.h>

#include "node/client/access/access.h"
#include "node/client/commands/connection.h"
#include "node/client/commands/face.h"
#include "node/client/commands/latency.h"
#include "node/client/pubsub/pubsub.h"
#include "node/command/diagnostics.h"
#include "node/command/notify.h"
#include "node/resp/resp.h"
#include "node/session/core.h"
#include "node/session/queue.h"
#include "node/session/reply.h"

/* Whether the reply is text for people, which has its own type in RESP3. */
static bool is_text(const struct request *r)
{
    return r->command->code == COMMAND_CODE_INFO ||
           (r->command->code == COMMAND_CODE_CLIENT &&
            command_is(r->argv[1], "LIST")) ||
           (r->command->code == COMMAND_CODE_CLUSTER &&
            (command_is(r->argv[1], "INFO") ||
             command_is(r->argv[1], "NODES")));
}

/* The function of CONFIG is for its log entry. */
static bool runs_here(const struct command *c)
{
    return c->run != NULL && c->code != COMMAND_CODE_CONFIG;
}

static bool is_histogram(const struct command *c, const struct bytes *argv)
{
    return c->code == COMMAND_CODE_LATENCY && command_is(argv[1], "HISTOGRAM");
}

static void set_for_all_nodes(struct session *session,
                              const struct command *command, uint32_t argc,
                              const struct bytes *argv)
{
    if (notify_check(argv[3], &session->core->scratch)) {
        access_audit(session, argc, argv);
        session_submit_exclusive(session, command, REQUEST_WRITE, NULL, argc,
                                 argv);
    } else {
        session_reply_scratch(session);
    }
}

/* The daemon counts no steps, so its time is charged to the budget. */
static void call_daemon(const struct request *r, struct buffer *reply)
{
    struct core *s = r->core;
    uint64_t from_us = node_io_now_us(&s->io);
    session_run_local(r, reply);
    core_charge_work(s,
                     (node_io_now_us(&s->io) - from_us) * SERVICE_STEPS_PER_US);
}

static void run_in_daemon(struct session *session, const struct request *r)
{
    size_t from = buffer_size(&session->output);
    call_daemon(r, &session->output);
    /* Only +OK: a refused CONFIG SET requirepass has a password. */
    if (r->command->code == COMMAND_CODE_SHUTDOWN ||
        (r->command->code == COMMAND_CODE_CONFIG &&
         buffer_size(&session->output) > from &&
         buffer_data(&session->output)[from] == '+')) {
        access_audit(session, r->argc, r->argv);
    }
}

static void run(const struct request *r)
{
    struct session *session = r->session;
    struct core *s = session->core;
    struct buffer *output = &session->output;
    size_t from = buffer_size(output);
    uint64_t from_us = node_io_now_us(&s->io);
    if (r->command->code == COMMAND_CODE_CLIENT) {
        session_client(session, r->command, r->argc, r->argv, output);
    } else if (r->command->code == COMMAND_CODE_SLOWLOG) {
        slowlog_command(s, r->argc, r->argv, output);
    } else if (is_histogram(r->command, r->argv)) {
        latency_histogram(r, output);
    } else if (r->command->code == COMMAND_CODE_PUBSUB) {
        pubsub_describe(session, r->argc, r->argv, output);
    } else if (r->command->code == COMMAND_CODE_MEMORY) {
        struct store_stats stats; /* the store may hold half an entry */
        machine_get_stats(s->machine, &stats);
        diagnostics_reply_stats(&stats, r->resp3, output);
    } else if (runs_here(r->command)) {
        (void)session_run_command(s, r->command, r->argc, r->argv, r->db, 0,
                                  r->resp3, output);
    } else {
        run_in_daemon(session, r);
    }
    if (r->command->code == COMMAND_CODE_COMMAND) {
        face_filter_commands(session_audience(session, r->resp3), r->argc,
                             r->argv, output, from);
    }
    request_took(r, node_io_now_us(&s->io) - from_us);
    if (r->resp3 && is_text(r)) {
        resp3_convert_text(output, from);
    } else if (r->resp3 && r->command->code == COMMAND_CODE_CONFIG &&
               command_is(r->argv[1], "GET")) {
        resp3_convert_map(output, from);
    }
}

static void submit(struct session *session, const struct command *command,
                   uint32_t argc, const struct bytes *argv)
{
    struct core *s = session->core;
    if (command->code == COMMAND_CODE_CLIENT &&
        !session_client_searches(argv)) {
        connection_handler.submit(session, command, argc, argv);
    } else if (command->code == COMMAND_CODE_CONFIG &&
               notify_is_set_by(argc, argv)) {
        set_for_all_nodes(session, command, argc, argv);
    } else if (runs_here(command) && command->code != COMMAND_CODE_COMMAND &&
               !is_histogram(command, argv)) {
        (void)session_run_command(s, command, argc, argv, session->db, 0,
                                  session->resp3, &s->scratch);
        if (session->resp3) {
            resp3_convert(&s->scratch, 0);
        }
        session_reply_scratch(session);
    } else {
        /* Queued, so that the reply reflects all earlier requests, and so that
         * a command that may take long counts for the step budget. */
        session_submit_in_line(session, command, REQUEST_LOCAL, &local_handler,
                               argc, argv);
        if (command->code == COMMAND_CODE_SHUTDOWN) {
            session_set_ending(session); /* its reply, as in Redis */
        }
    }
}

const struct handler local_handler = {
    .submit = submit,
    .run = run,
    .runs_while_loading = true,
    .runs_during_long_work = true,
};

/* ---- in a transaction ---- */

enum { LOCALS_MAX = 16, LOCAL_BYTES_MAX = 4096 };

struct queued_local {
    struct list_link link;
    const struct command *command;
    uint32_t position; /* of its reply in that of EXEC */
    uint32_t argc;
    struct bytes argv[]; /* followed by their bytes */
};

size_t queued_local_size(uint32_t argc, const struct bytes *argv)
{
    return sizeof(struct queued_local) + request_args_size(argc, argv);
}

bool queued_local_fits(struct session *session, const struct command *command,
                       uint32_t argc, const struct bytes *argv,
                       struct buffer *error)
{
    struct core *s = session->core;
    if ((command->check == NULL || command->check(argc, argv, error)) &&
        !core_budget_spent(s)) {
        if (command->code == COMMAND_CODE_PUBSUB) {
            pubsub_describe(session, argc, argv, error);
        } else if (command->code == COMMAND_CODE_CONFIG &&
                   command_is(argv[1], "GET")) {
            const struct request r = {.core = s,
                                      .session = session,
                                      .command = command,
                                      .argc = argc,
                                      .argv = (struct bytes *)(uintptr_t)argv};
            call_daemon(&r, error);
        }
    }
    if (limit_of_reply(buffer_bytes(error)) != LIMIT_NONE) {
        return false;
    }
    buffer_clear(error);
    return true;
}

const char *queued_local_add(struct list *locals, uint32_t position,
                             const struct command *command, uint32_t argc,
                             const struct bytes *argv)
{
    struct queued_local *local;
    size_t size = queued_local_size(argc, argv);
    unsigned n = 0;
    LIST_FOR_EACH (struct queued_local, l, locals, link) {
        n++;
    }
    if (n == LOCALS_MAX || size > LOCAL_BYTES_MAX) {
        return "ERR a transaction may have 16 commands about the node, of 4 "
               "KiB each; send this one outside" LIMIT_SUFFIX_COUNT;
    }
    local = malloc(size);
    if (local == NULL) {
        return "ERR out of memory";
    }
    *local = (struct queued_local){{NULL, NULL}, command, position, argc};
    request_copy_args(local->argv, argc, argv);
    list_append(locals, &local->link);
    return NULL;
}

void queued_locals_free(struct list *locals)
{
    while (!list_is_empty(locals)) {
        free(LIST_ITEM(list_pop(locals), struct queued_local, link));
    }
}

static void run_queued(const struct request *exec, struct queued_local *local)
{
    struct buffer *output = &exec->session->output;
    size_t from = buffer_size(output);
    struct request r = {.core = exec->core,
                        .session = exec->session,
                        .kind = REQUEST_LOCAL,
                        .resp3 = exec->resp3,
                        .command = local->command,
                        .argc = local->argc,
                        .argv = local->argv};
    if (r.command->check == NULL || r.command->check(r.argc, r.argv, output)) {
        run(&r);
    }
    core_count_limit(r.core, bytes_after(buffer_bytes(output), from));
    session_count_work(&r, buffer_size(output) - from);
}

void queued_locals_run(const struct list *locals, const struct request *exec,
                       size_t from)
{
    struct buffer *output = &exec->session->output;
    const uint8_t *head = buffer_data(output) + from;
    const uint8_t *head_end = memchr(head, '\n', buffer_size(output) - from);
    size_t first = from + (size_t)(head_end + 1 - head);
    struct buffer old;
    struct bytes rest;
    uint32_t position = 0;
    buffer_init(&old);
    buffer_append(&old, head_end + 1, buffer_size(output) - first);
    if (old.failed) {
        output->failed = true;
        return;
    }
    rest = buffer_bytes(&old);
    buffer_truncate(output, first);
    LIST_FOR_EACH (struct queued_local, l, locals, link) {
        size_t n_kept = resp_skip(rest, l->position - position);
        buffer_append(output, rest.data, n_kept);
        run_queued(exec, l);
        rest = bytes_after(rest, n_kept);
        rest = bytes_after(rest, resp_skip(rest, 1)); /* the placeholder */
        position = l->position + 1;
    }
    buffer_append(output, rest.data, rest.size);
    buffer_close(&old);
}
