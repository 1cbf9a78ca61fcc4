/* A node answers a peer's CLIENT LIST with the text of the list, and the other
 * subcommands with a u64: the number of clients that it killed or unblocked. */
#include "node/client/roster.h"

#include "node/client/client.h"
#include "node/client/connection.h"
#include "node/client/local.h"
#include "node/command/encoding.h"
#include "node/resp/resp.h"
#include "node/session/queue.h"

struct roster {
    struct survey survey;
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

void roster_answer(struct core *s, uint32_t argc, const struct bytes *argv,
                   struct buffer *answer)
{
    uint64_t now_ms = core_now_ms(s);
    /* Ignore a PAUSE that is read right after this process was frozen: the
     * pause may already be over on the other nodes. */
    bool is_stale = command_is(argv[1], "PAUSE") &&
                    freeze_delay_ms(&s->clients->freeze, now_ms, now_ms) > 0;
    uint64_t n = is_stale ? 0 : run_here(s, NULL, argc, argv, answer);

    if (!command_is(argv[1], "LIST")) {
        peers_put(answer, n);
    }
}

static void take(struct survey *v, struct bytes answer)
{
    struct roster *roster = (struct roster *)v;
    struct byte_reader r = byte_reader(answer.data, answer.size);

    if (command_is(v->operation.request->argv[1], "LIST")) {
        buffer_append(&roster->text, answer.data, answer.size);
    } else {
        roster->n += byte_get_u64(&r);
    }
}

static void roster_poll(struct operation *o)
{
    struct roster *roster = (struct roster *)o;
    struct request *r = o->request;

    if (!survey_is_over(&roster->survey)) {
        return;
    }
    if (command_is(r->argv[1], "LIST")) {
        connection_reply_text(&roster->text, &r->reply);
        if (r->resp3) {
            resp3_convert_text(&r->reply, 0);
        }
    } else if (command_is(r->argv[1], "KILL")) {
        connection_reply_killed(r->argc, roster->n, &r->reply);
    } else if (is_about_pause(r->argv)) {
        resp_simple(&r->reply, "OK");
    } else {
        resp_integer(&r->reply, (int64_t)roster->n);
    }
    survey_finish(&roster->survey);
}

static void cleanup(struct operation *o)
{
    survey_cleanup(o);
    buffer_close(&((struct roster *)o)->text);
}

static void begin(struct request *r)
{
    struct roster *roster;

    if (command_encoded_size(r->argc, r->argv) > SURVEY_QUESTION_BYTES_MAX) {
        request_error(r,
                      "ERR the arguments of CLIENT are larger than %d "
                      "bytes" LIMIT_MARK_VALUE,
                      SURVEY_QUESTION_BYTES_MAX);
        return;
    }
    if (command_is(r->argv[1], "KILL") &&
        !connection_may_kill(r->core, r->argc, r->argv, &r->reply)) {
        request_done(r);
        return;
    }
    roster = operation_new(r, sizeof *roster, roster_poll, cleanup);
    if (roster == NULL) {
        return;
    }
    roster->n = run_here(r->core, r->session, r->argc, r->argv, &roster->text);
    request_count(r, buffer_size(&roster->text));
    /* Ask the other nodes, unless the command names a single client and that
     * client was found here. UNBLOCK, and KILL with only an address, name a
     * single client. */
    if (roster->n == 0 || (command_is(r->argv[1], "KILL") && r->argc > 3)) {
        survey_ask(&roster->survey, r->argc, r->argv, take);
    }
    roster_poll(&roster->survey.operation);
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
        session_submit_gate(session, command, REQUEST_LATER, &roster_handler,
                            argc, argv);
    } else if (session_client_searches(argv) && scope_is_wide(session) &&
               peers_all(session->core) != 0) {
        session_submit_in_line(session, command, REQUEST_LATER, &roster_handler,
                               argc, argv);
    } else {
        local_handler.submit(session, command, argc, argv);
    }
}

const struct handler roster_handler = {
    .submit = submit,
    .begin = begin,
    .passes_snapshot = true,
    .passes_work = true,
};
