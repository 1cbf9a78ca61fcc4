/* A node answers a peer's CLIENT LIST with the text of the list, and the other
 * subcommands with a u64: the number of clients that it killed or unblocked. */
#include "node/client/commands/client_list.h"

#include "node/client/client.h"
#include "node/client/commands/connection.h"
#include "node/client/commands/local.h"
#include "node/command/encoding.h"
#include "node/resp/resp.h"
#include "node/session/queue.h"

struct client_list {
    struct peer_query peer_query;
    struct buffer text;
    uint64_t n;
};

static bool is_about_pause(const struct bytes *argv)
{
    return command_is(argv[1], "PAUSE") || command_is(argv[1], "UNPAUSE");
}

/* Run the command on this node, and return the number of clients killed or
 * unblocked. `caller` is NULL if the command came from another node. */
static uint64_t run_here(struct core *s, struct session *caller, uint32_t argc,
                         const struct bytes *argv, struct buffer *text)
{
    if (command_is(argv[1], "KILL")) {
        return connection_kill(s, caller, argc, argv);
    }
    if (command_is(argv[1], "UNBLOCK")) {
        return connection_unblock(s, caller, argc, argv);
    }
    if (command_is(argv[1], "LIST")) {
        connection_list(s, caller, argc, argv, text);
    } else if (is_about_pause(argv)) {
        pause_command(s, argc, argv);
    }
    return 0;
}

void client_list_answer(struct core *s, uint32_t argc, const struct bytes *argv,
                        struct buffer *answer)
{
    uint64_t now_ms = core_now_ms(s);
    /* Ignore a PAUSE that is read right after this process was suspended: the
     * pause may already be over on the other nodes. */
    bool is_stale = command_is(argv[1], "PAUSE") &&
                    freeze_delay_ms(&s->clients->freeze, now_ms, now_ms) > 0;
    uint64_t n = is_stale ? 0 : run_here(s, NULL, argc, argv, answer);

    if (!command_is(argv[1], "LIST")) {
        peers_put(answer, n);
    }
}

static void take(struct peer_query *v, struct bytes answer)
{
    struct client_list *client_list = (struct client_list *)v;
    struct byte_reader r = byte_reader(answer.data, answer.size);

    if (command_is(v->operation.request->argv[1], "LIST")) {
        buffer_append(&client_list->text, answer.data, answer.size);
    } else {
        client_list->n += byte_get_u64(&r);
    }
}

static void client_list_poll(struct operation *o)
{
    struct client_list *client_list = (struct client_list *)o;
    struct request *r = o->request;

    if (!peer_query_is_over(&client_list->peer_query)) {
        return;
    }
    if (command_is(r->argv[1], "LIST")) {
        connection_reply_text(&client_list->text, &r->reply);
        if (r->resp3) {
            resp3_convert_text(&r->reply, 0);
        }
    } else if (command_is(r->argv[1], "KILL")) {
        connection_reply_killed(r->argc, client_list->n, &r->reply);
    } else if (is_about_pause(r->argv)) {
        resp_simple(&r->reply, "OK");
    } else {
        resp_integer(&r->reply, (int64_t)client_list->n);
    }
    peer_query_finish(&client_list->peer_query);
}

static void cleanup(struct operation *o)
{
    peer_query_cleanup(o);
    buffer_close(&((struct client_list *)o)->text);
}

static void begin(struct request *r)
{
    struct client_list *client_list;

    if (command_encoded_size(r->argc, r->argv) >
        PEER_QUERY_QUESTION_BYTES_MAX) {
        request_error(r,
                      "ERR the arguments of CLIENT are larger than %d "
                      "bytes" LIMIT_SUFFIX_VALUE,
                      PEER_QUERY_QUESTION_BYTES_MAX);
        return;
    }
    if (command_is(r->argv[1], "KILL") &&
        !connection_may_kill(r->core, r->argc, r->argv, &r->reply)) {
        request_done(r);
        return;
    }
    client_list =
        operation_new(r, sizeof *client_list, client_list_poll, cleanup);
    if (client_list == NULL) {
        return;
    }
    client_list->n =
        run_here(r->core, r->session, r->argc, r->argv, &client_list->text);
    request_count(r, buffer_size(&client_list->text));
    /* Ask the other nodes, unless the command names a single client and that
     * client was found here. UNBLOCK, and KILL with only an address, name a
     * single client. */
    if (client_list->n == 0 ||
        (command_is(r->argv[1], "KILL") && r->argc > 3)) {
        peer_query_ask(&client_list->peer_query, r->argc, r->argv, take);
    }
    client_list_poll(&client_list->peer_query.operation);
}

static void submit(struct session *session, const struct command *command,
                   uint32_t argc, const struct bytes *argv)
{
    if (is_about_pause(argv) && session->face == FACE_SENTINEL) {
        resp_error(
            &session->core->scratch,
            "ERR this port cannot pause clients; use the port with data");
        session_reply_scratch(session);
    } else if (is_about_pause(argv)) {
        /* The pause applies to the next commands of this client too. */
        session_submit_exclusive(session, command, REQUEST_LATER,
                                 &client_list_handler, argc, argv);
    } else if (session_client_searches(argv) && scope_covers_peers(session) &&
               peers_all(session->core) != 0) {
        session_submit_in_line(session, command, REQUEST_LATER,
                               &client_list_handler, argc, argv);
    } else {
        local_handler.submit(session, command, argc, argv);
    }
}

const struct handler client_list_handler = {
    .submit = submit,
    .begin = begin,
    .runs_while_loading = true,
    .runs_during_long_work = true,
};
