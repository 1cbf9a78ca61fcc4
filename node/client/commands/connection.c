/* HELLO, RESET, QUIT, SELECT, READONLY, READWRITE and CLIENT: the state of a
 * connection.
 *
 * These commands take effect when they arrive: later requests of a pipeline
 * use the new protocol version, and earlier ones keep the old one, which each
 * request stores. This state is not part of log entries and does not change
 * the effect of a write. */
#include "node/client/commands/connection.h"

#include <inttypes.h>
#include <string.h>

#include "node/client/client.h"
#include "node/client/description.h"
#include "node/report/info.h"
#include "node/resp/number.h"
#include "node/resp/resp.h"
#include "node/session/queue.h"

/* The work for each client, see SERVICE_STEP_BUDGET. */
enum { SEARCH_STEPS = 3 };

static void reply_set(struct buffer *reply, bool done)
{
    if (done) {
        resp_simple(reply, "OK");
    } else {
        resp_error(reply, "ERR out of memory");
    }
}

/* ---- HELLO and RESET ---- */

static void hello(struct session *session, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    int64_t version = session->resp3 ? 3 : 2;
    bool is_sentinel = session->face == FACE_SENTINEL;
    if (!access_is_authenticated(session)) {
        resp_error(reply,
                   "NOAUTH HELLO must be called with the client already "
                   "authenticated, otherwise the HELLO AUTH <user> <pass> "
                   "option can be used to authenticate the client and select "
                   "the RESP protocol version at the same time");
        return;
    }
    for (uint32_t i = 2; i + 1 < argc; i += 2) {
        if (command_is(argv[i], "AUTH")) {
            i++; /* see login.c */
        } else if (!session_set_label(session, SESSION_NAME, argv[i + 1])) {
            reply_set(reply, false);
            return;
        }
    }
    if (argc >= 2) {
        (void)number_parse(argv[1], &version);
    }
    session_set_resp3(session, version == 3);
    resp_pairs(reply, session->resp3, is_sentinel ? 6 : 7);
    resp_text(reply, "server");
    resp_text(reply, "redis");
    resp_text(reply, "version");
    resp_text(reply, INFO_REDIS_VERSION);
    resp_text(reply, "proto");
    resp_integer(reply, version);
    resp_text(reply, "id");
    resp_integer(reply, (int64_t)client_id(session));
    resp_text(reply, "mode");
    resp_text(reply, is_sentinel ? "sentinel"
                     : session->core->options.redirect && session->relay == NULL
                         ? "cluster"
                         : "standalone");
    if (!is_sentinel) {
        resp_text(reply, "role");
        /* Every node accepts writes and forwards them to the leader. */
        resp_text(reply, "master");
    }
    resp_text(reply, "modules");
    resp_array(reply, 0);
}

static void reset(struct session *session, struct buffer *reply)
{
    struct bytes none = {NULL, 0};
    tracking_end(session);
    session_set_resp3(session, false);
    session_set_readonly(session, false);
    access_reset(session);
    pubsub_reset(session);
    monitor_end(session);
    session_set_muted(session, false, 0);
    session_select(session, 0, 0);
    (void)session_set_label(session, SESSION_NAME, none);
    resp_simple(reply, "RESET");
}

static void select_db(struct session *session, struct bytes number,
                      struct buffer *reply)
{
    unsigned db;
    if (!command_parse_db(number, &db, reply)) {
        return;
    }
    if (db > 0 && session->core->options.redirect && session->relay == NULL) {
        /* A client that follows -MOVED would use database 0 there. */
        resp_error(reply, "ERR SELECT is not allowed in cluster mode");
        return;
    }
    session_select(session, db, db);
    resp_simple(reply, "OK");
}

/* ---- CLIENT ---- */

static bool has_type(const struct session *of, struct bytes type)
{
    return command_is(type, client_is_subscriber(of) ? "PUBSUB" : "NORMAL");
}

static void put_client(struct buffer *b, const struct session *of)
{
    description_put(b, of);
    buffer_append(b, "\n", 1);
}

static bool is_listed(const struct session *at, uint32_t argc,
                      const struct bytes *argv)
{
    int64_t n;
    if (argc > 2 && command_is(argv[2], "TYPE")) {
        return has_type(at, argv[3]);
    }
    for (uint32_t i = 3; i < argc; i++) {
        if (number_parse(argv[i], &n) && n > 0 &&
            (uint64_t)n == client_id(at)) {
            return true;
        }
    }
    return argc == 2;
}

bool session_client_searches(const struct bytes *argv)
{
    return command_is(argv[1], "LIST") || command_is(argv[1], "KILL") ||
           command_is(argv[1], "UNBLOCK");
}

/* A Sentinel port and a port with data look like separate servers. */
static bool is_in_scope(const struct session *at, const struct session *caller)
{
    return caller != NULL
               ? (at->face == FACE_SENTINEL) == (caller->face == FACE_SENTINEL)
               : scope_is_shared(at);
}

/* The oldest client comes first. */
void connection_list(struct core *s, const struct session *caller,
                     uint32_t argc, const struct bytes *argv,
                     struct buffer *text)
{
    for (struct list_link *link = s->sessions.all.last; link != NULL;
         link = link->previous) {
        struct session *at = LIST_ITEM(link, struct session, link);
        core_charge_work(s, SEARCH_STEPS * argc);
        if (is_in_scope(at, caller) && is_listed(at, argc, argv)) {
            core_charge_work(s, DESCRIPTION_STEPS);
            put_client(text, at);
        }
    }
}

void connection_reply_text(const struct buffer *text, struct buffer *reply)
{
    if (text->failed) {
        resp_error(reply, "ERR out of memory");
    } else {
        resp_bulk(reply, buffer_data(text), buffer_size(text));
    }
}

/* Reply to CLIENT LIST or CLIENT INFO. */
static void list(struct session *session, uint32_t argc,
                 const struct bytes *argv, struct buffer *reply)
{
    struct buffer text;
    buffer_init(&text);
    if (command_is(argv[1], "INFO")) {
        put_client(&text, session);
    } else {
        connection_list(session->core, session, argc, argv, &text);
    }
    connection_reply_text(&text, reply);
    buffer_close(&text);
}

/* ---- CLIENT KILL ---- */

struct kill_filter {
    int64_t id, age_s;                       /* 0: any */
    struct bytes address, local, type, user; /* data NULL: any */
    bool skip_me;
};

static bool is_meant(const struct session *at, const struct kill_filter *f)
{
    /* Closing the link of a gateway would only move its clients to a new link,
     * and so hide them from this command. */
    if (at->gateway_link != NULL && f->id == 0 && f->address.data == NULL) {
        return false;
    }
    return (f->id == 0 || (uint64_t)f->id == client_id(at)) &&
           client_age_s(at) >= (uint64_t)f->age_s &&
           (f->address.data == NULL || bytes_is(f->address, at->address)) &&
           (f->local.data == NULL || bytes_is(f->local, at->local) ||
            (at->relay != NULL &&
             bytes_is(f->local, at->relay->carrier->local))) &&
           (f->user.data == NULL ||
            bytes_compare(f->user, access_user_name(at)) == 0) &&
           (f->type.data == NULL || has_type(at, f->type));
}

/* Parse the arguments of CLIENT KILL. As in Redis, the form with options skips
 * the caller unless SKIPME is NO. */
static void read_filter(uint32_t argc, const struct bytes *argv,
                        struct kill_filter *f)
{
    memset(f, 0, sizeof *f);
    f->skip_me = argc > 3;
    if (argc == 3) {
        f->address = argv[2];
        return;
    }
    for (uint32_t i = 2; i + 1 < argc; i += 2) {
        if (command_is(argv[i], "SKIPME")) {
            f->skip_me = command_is(argv[i + 1], "YES");
        } else if (command_is(argv[i], "ADDR")) {
            f->address = argv[i + 1];
        } else if (command_is(argv[i], "LADDR")) {
            f->local = argv[i + 1];
        } else if (command_is(argv[i], "TYPE")) {
            f->type = argv[i + 1];
        } else if (command_is(argv[i], "USER")) {
            f->user = argv[i + 1];
        } else if (command_is(argv[i], "ID")) {
            (void)number_parse(argv[i + 1], &f->id);
        } else if (command_is(argv[i], "MAXAGE")) {
            (void)number_parse(argv[i + 1], &f->age_s);
        }
    }
}

bool connection_may_kill(struct core *s, uint32_t argc,
                         const struct bytes *argv, struct buffer *reply)
{
    struct kill_filter filter;
    struct bytes rules;
    read_filter(argc, argv, &filter);
    if (filter.user.data != NULL &&
        !access_find_rules(s, filter.user, &rules)) {
        struct resp_shown shown = resp_shown(filter.user);
        resp_errorf(reply, "ERR No such user '%.*s'", shown.size, shown.text);
        return false;
    }
    return true;
}

uint64_t connection_kill(struct core *s, const struct session *caller,
                         uint32_t argc, const struct bytes *argv)
{
    struct kill_filter filter;
    uint64_t n = 0;
    read_filter(argc, argv, &filter);
    core_charge_work(s, SEARCH_STEPS * s->stats.n_sessions);
    LIST_FOR_EACH (struct session, at, &s->sessions.all, link) {
        if (!is_in_scope(at, caller) || !is_meant(at, &filter) || at->failed ||
            (at == caller && filter.skip_me)) {
            continue;
        }
        n++;
        if (at == caller) {
            session_set_ending(at); /* closes after this reply */
        } else {
            session_kill(at);
            (void)channel_unsubscribe_some(at); /* it closes after the reply */
        }
    }
    remote_subscribers_flush(s);
    return n;
}

void connection_reply_killed(uint32_t argc, uint64_t n, struct buffer *reply)
{
    if (argc > 3) {
        resp_integer(reply, (int64_t)n);
    } else if (n > 0) {
        resp_simple(reply, "OK");
    } else {
        resp_error(reply, "ERR No such client");
    }
}

static void kill_clients(struct session *session, uint32_t argc,
                         const struct bytes *argv, struct buffer *reply)
{
    if (connection_may_kill(session->core, argc, argv, reply)) {
        connection_reply_killed(
            argc, connection_kill(session->core, session, argc, argv), reply);
    }
}

uint64_t connection_unblock(struct core *s, const struct session *caller,
                            uint32_t argc, const struct bytes *argv)
{
    bool with_error = argc > 3 && command_is(argv[3], "ERROR");
    struct session *at = session_newest(s);
    int64_t id = 0;
    (void)number_parse(argv[2], &id);
    core_charge_work(s, SEARCH_STEPS * s->stats.n_sessions);
    while (at != NULL && client_id(at) != (uint64_t)id) {
        at = session_older(at);
    }
    return at != NULL && is_in_scope(at, caller) &&
           (blocked_unblock(at, with_error) || wait_unblock(at, with_error));
}

static void client_help(struct buffer *reply)
{
    static const char *const lines[] = {
        "CLIENT <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "CACHING (YES|NO)",
        "    Choose whether the keys of the next command are tracked.",
        "GETNAME",
        "    Return the name of the current connection.",
        "GETREDIR",
        "    Return the ID of REDIRECT; 0 without one, -1 if tracking is off.",
        "ID",
        "    Return the ID of the current connection.",
        "INFO",
        "    Return information about the current client connection.",
        "KILL <ip:port>",
        "    Kill connection made from <ip:port>.",
        "KILL <option> <value> [<option> <value> [...]]",
        ("    Kill connections. Options are: ADDR, LADDR, TYPE, USER, ID, "
         "MAXAGE, SKIPME (YES|NO)."),
        "LIST [TYPE <type> | ID <id> ...]",
        "    Return information about client connections.",
        "NO-EVICT (ON|OFF)",
        "    Accepted without effect: clients are not evicted.",
        "NO-TOUCH (ON|OFF)",
        "    Accepted without effect: keys have no time of last access.",
        "PAUSE <timeout> [WRITE|ALL]",
        "    Hold back writes or all commands on all nodes, for milliseconds.",
        "REPLY (ON|OFF|SKIP)",
        "    Drop the replies to this connection, or only the next one.",
        "SETINFO <LIB-NAME|LIB-VER> <value>",
        "    Set the name or version of the client library.",
        "SETNAME <name>",
        "    Assign the name <name> to the current connection.",
        ("TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix>] "
         "[OPTIN|OPTOUT] [NOLOOP]"),
        "    Send invalidations for the cache of the client.",
        "TRACKINGINFO",
        "    Return the options of tracking.",
        "UNBLOCK <id> [TIMEOUT|ERROR]",
        "    End the blocking command of a client.",
        "UNPAUSE",
        "    End a pause on all nodes.",
        "HELP",
        "    Prints this help.",
    };

    resp_lines(reply, lines, sizeof lines / sizeof *lines);
}

/* The reply to CLIENT REPLY itself is dropped too, unless the mode is ON. */
static void set_replies(struct session *session, struct bytes mode)
{
    if (command_is(mode, "SKIP")) {
        session_set_muted(session, session->is_muted, 2);
    } else {
        session_set_muted(session, command_is(mode, "OFF"), 0);
    }
}

static void client(struct session *session, uint32_t argc,
                   const struct bytes *argv, struct buffer *reply)
{
    if (command_is(argv[1], "ID")) {
        resp_integer(reply, (int64_t)client_id(session));
    } else if (command_is(argv[1], "SETNAME")) {
        reply_set(reply, session_set_label(session, SESSION_NAME, argv[2]));
    } else if (command_is(argv[1], "GETNAME")) {
        struct bytes name = session->labels[SESSION_NAME];
        if (name.size > 0) {
            resp_bulk(reply, name.data, name.size);
        } else {
            resp_null(reply);
        }
    } else if (command_is(argv[1], "SETINFO")) {
        reply_set(reply, session_set_label(session,
                                           command_is(argv[2], "LIB-NAME")
                                               ? SESSION_LIB_NAME
                                               : SESSION_LIB_VERSION,
                                           argv[3]));
    } else if (command_is(argv[1], "KILL")) {
        kill_clients(session, argc, argv, reply);
    } else if (command_is(argv[1], "UNBLOCK")) {
        resp_integer(reply, (int64_t)connection_unblock(session->core, session,
                                                        argc, argv));
    } else if (command_is(argv[1], "REPLY")) {
        set_replies(session, argv[2]);
        resp_simple(reply, "OK");
    } else if (command_is(argv[1], "HELP")) {
        client_help(reply);
    } else if (command_is(argv[1], "NO-EVICT") ||
               command_is(argv[1], "NO-TOUCH")) {
        resp_simple(reply, "OK"); /* nothing is evicted */
    } else if (!tracking_command(session, argc, argv, reply)) {
        list(session, argc, argv, reply);
    }
    if (!session->resp3 || session_client_searches(argv)) {
        return; /* the reply of a request is converted when it is delivered */
    }
    if (command_is(argv[1], "INFO")) {
        resp3_convert_text(reply, 0);
    } else {
        resp3_convert(reply, 0);
    }
}

void session_client(struct session *session, const struct command *command,
                    uint32_t argc, const struct bytes *argv,
                    struct buffer *reply)
{
    switch (command->code) {
    case COMMAND_CODE_HELLO:
        hello(session, argc, argv, reply);
        break;
    case COMMAND_CODE_READONLY:
    case COMMAND_CODE_READWRITE:
        session_set_readonly(session, command->code == COMMAND_CODE_READONLY);
        resp_simple(reply, "OK");
        break;
    case COMMAND_CODE_QUIT:
        resp_simple(reply, "OK");
        session_set_ending(session);
        break;
    case COMMAND_CODE_RESET:
        reset(session, reply);
        break;
    case COMMAND_CODE_SELECT:
        select_db(session, argv[1], reply);
        break;
    default:
        client(session, argc, argv, reply);
        break;
    }
}

static void submit(struct session *session, const struct command *command,
                   uint32_t argc, const struct bytes *argv)
{
    session_client(session, command, argc, argv, &session->core->scratch);
    session_reply_scratch(session);
}

const struct handler connection_handler = {.submit = submit};
