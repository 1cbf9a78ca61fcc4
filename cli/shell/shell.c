/* The interactive shell; see shell.h. */
#include "cli/shell/shell.h"

#include <inttypes.h>
#include <poll.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "cli/cluster/credentials.h"
#include "cli/cluster/kind.h"
#include "cli/cluster/traits.h"
#include "cli/shell/command_help.h"
#include "cli/shell/meaning.h"
#include "cli/output/text.h"
#include "cli/output/clock.h"
#include "cli/verb/command_line.h"
#include "cli/output/reply_print.h"
#include "node/command/command.h"
#include "util/number.h"

#define SHELL_ABORTED "the transaction is aborted; end it with DISCARD"

void shell_init(struct shell *p, const struct invocation *in)
{
    memset(p, 0, sizeof(*p));
    p->in = in;
    client_init(&p->client, &in->endpoints, in->options.direct);
    p->client.db = in->options.db;
    p->client.is_strict = in->options.timeout_ms > 0;
    p->client.uses_once = !in->options.no_once;
}

void shell_close(struct shell *p)
{
    client_close(&p->client);
    shell_queue_clear(&p->queue);
}

/* ---- transactions ---------------------------------------------------------*/

static bool is_named(const struct words *w, const char *name)
{
    return strcasecmp(w->words[0], name) == 0;
}

static bool in_transaction(const struct shell *p)
{
    return p->multi || p->watching;
}

static bool ends_transaction(const struct shell *p, const struct words *w)
{
    return is_named(w, "EXEC") || is_named(w, "DISCARD") ||
           is_named(w, "RESET") || (is_named(w, "UNWATCH") && !p->multi);
}

static void end_transaction(struct shell *p)
{
    p->multi = false;
    p->watching = false;
    p->aborted = false;
    shell_queue_clear(&p->queue);
}

/* The node drops a transaction with its connection. */
static void abort_transaction(struct shell *p)
{
    client_disconnect(&p->client);
    p->aborted = true;
}

/* Report a line that is not sent. */
static int refuse_line(struct shell *p, const char *why)
{
    if (p->multi) {
        abort_transaction(p);
    }
    return verb_fail(EXIT_CODE_USAGE, "%s%s", why,
                     p->multi ? "; " SHELL_ABORTED : "");
}

static int run_aborted(struct shell *p, const struct words *w)
{
    if (!ends_transaction(p, w)) {
        return verb_fail(EXIT_CODE_REFUSED, "not sent: " SHELL_ABORTED);
    }
    end_transaction(p);
    if (is_named(w, "EXEC")) {
        return verb_fail(EXIT_CODE_REFUSED,
                         "the transaction was not executed; begin it again");
    }
    p->client.db = is_named(w, "RESET") ? 0 : p->client.db;
    puts(p->in->options.output == OUTPUT_JSON ? "\"OK\"" : "OK");
    return EXIT_CODE_OK;
}

/* ---- the prompt -----------------------------------------------------------*/

/* Connect to the leader if it has changed; not in a transaction, where even
 * INFO would be queued. */
static void shell_look(struct shell *p)
{
    struct err_info info = {0, ""};
    int64_t deadline = clock_now_ms() + SHELL_LOOK_MS;
    struct client *c = &p->client;
    if (p->multi || p->aborted) {
        return;
    }
    if (conn_is_open(&c->conn) && !c->conn.lacks_info &&
        conn_ask_info(&c->conn, deadline, &c->info, &info) != 0) {
        client_disconnect(c);
        p->aborted = p->watching;
    }
    if (p->watching) {
        return;
    }
    if (conn_is_open(&c->conn) && !c->direct &&
        c->info.role == INFO_ROLE_FOLLOWER) {
        client_disconnect(c);
    }
    if (!conn_is_open(&c->conn)) {
        (void)client_connect(c, deadline, &info);
    }
}

char *shell_prompt(struct shell *p, char *out)
{
    char peer[ENDPOINT_TEXT_MAX];
    char node[64];
    char db[TEXT_NUMBER_MAX] = "";
    const struct node_info *info = &p->client.info;
    shell_look(p);
    if (p->aborted) {
        snprintf(node, sizeof(node), "transaction aborted");
    } else if (!conn_is_open(&p->client.conn)) {
        snprintf(node, sizeof(node), "no leader");
    } else if (info->role == INFO_ROLE_NONE) {
        snprintf(node, sizeof(node), "%.60s",
                 endpoint_format(peer, &p->client.conn.peer));
    } else if (info->role == INFO_ROLE_LEADER) {
        snprintf(node, sizeof(node), "leader %" PRIu64, info->node_id);
    } else if (info->leader_id != 0) {
        snprintf(node, sizeof(node), "node %" PRIu64 ", leader %" PRIu64,
                 info->node_id, info->leader_id);
    } else {
        snprintf(node, sizeof(node), "node %" PRIu64 ", no leader",
                 info->node_id);
    }
    if (p->client.db != 0) {
        snprintf(db, sizeof(db), " [db %" PRIu64 "]", p->client.db);
    }
    snprintf(out, SHELL_PROMPT_MAX, "%s%s%s> ", node, db,
             p->multi && !p->aborted ? " (multi)" : "");
    return out;
}

/* ---- commands -------------------------------------------------------------*/

static void print_reply(const struct words *w, const redisReply *reply,
                        bool json)
{
    if (json) {
        struct json_writer out = json_writer(stdout);
        reply_print_json(&out, NULL, reply);
    } else if (!reply_print_report(stdout, w->words, w->n_words, reply,
                                   isatty(STDOUT_FILENO) != 0)) {
        reply_print_typed(stdout, reply);
    }
}

/* After AUTH or HELLO, verbs and later connections use the same login. */
static void keep_login(struct shell *p, const struct words *w)
{
    const char *user = "default";
    const char *password = NULL;
    if (is_named(w, "AUTH")) {
        user = w->n_words > 2 ? w->words[1] : user;
        password = w->words[w->n_words - 1];
    }
    /* HELLO 2 [SETNAME name] AUTH user password */
    for (int i = 2; password == NULL && i + 2 < w->n_words; i += 2) {
        if (strcasecmp(w->words[i], "AUTH") == 0) {
            user = w->words[i + 1];
            password = w->words[i + 2];
        }
    }
    if (password != NULL && credentials_set_login(user, password) != 0) {
        p->code = verb_fail(EXIT_CODE_REFUSED, "out of memory");
        p->quit = true;
    }
}

/* Update the state of the connection after a command. */
static void update_state(struct shell *p, const struct words *w,
                         const redisReply *reply)
{
    if (reply->type == REDIS_REPLY_ERROR) {
        if (strncmp(reply->str, "EXECABORT", 9) == 0) {
            end_transaction(p);
        } else if (p->multi && is_named(w, "EXEC") && w->n_words == 1) {
            /* Whether or not the node has ended it, this does. */
            client_disconnect(&p->client);
            end_transaction(p);
        }
    } else if (ends_transaction(p, w)) {
        if (is_named(w, "EXEC") && reply->type == REDIS_REPLY_ARRAY) {
            p->client.db = p->db_after_exec;
        }
        p->client.db = is_named(w, "RESET") ? 0 : p->client.db;
        end_transaction(p);
    } else if (is_named(w, "MULTI")) {
        p->multi = true;
        p->db_after_exec = p->client.db;
    } else if (is_named(w, "WATCH")) {
        p->watching = true;
    } else if (is_named(w, "SELECT") && w->n_words == 2) {
        (void)text_parse_count(w->words[1], 0, STORE_DATABASES - 1,
                               p->multi ? &p->db_after_exec : &p->client.db);
    } else if (!p->multi && (is_named(w, "AUTH") || is_named(w, "HELLO"))) {
        keep_login(p, w);
    }
}

/* Call without retrying: a transaction belongs to its connection. Error replies
 * are returned, because they show the state of the transaction. */
static int call_pinned(struct shell *p, const struct words *w,
                       redisReply **reply, struct err_info *info)
{
    struct request command = {w->n_words, (const char **)w->words, w->sizes};
    bool sent = false;
    int64_t deadline = clock_now_ms() + verb_timeout_ms(p->in) +
                       (p->multi ? 0 : traits_of(&command).wait_ms);
    int rc =
        conn_is_open(&p->client.conn)
            ? conn_call(&p->client.conn, &command, deadline, reply, &sent, info)
            : err_set(info, ERR_IO, "the connection is lost");
    if (rc == 0) {
        if (p->multi) {
            shell_queue_add(&p->queue, &command, *reply);
        }
        return EXIT_CODE_OK;
    }
    /* Between WATCH and MULTI, a write is executed at once. */
    bool unknown =
        sent && (p->multi ? is_named(w, "EXEC")
                          : !ends_transaction(p, w) && !is_named(w, "MULTI") &&
                                !is_named(w, "WATCH") &&
                                kind_of_request(&command) == CLIENT_WRITE);
    abort_transaction(p);
    if (ends_transaction(p, w)) {
        end_transaction(p);
    }
    p->multi |= is_named(w, "MULTI");
    if (unknown) {
        err_add(info, "; the command was sent, but its outcome is unknown");
    }
    if (p->aborted) {
        err_add(info, "; " SHELL_ABORTED);
    } else if (!unknown) {
        err_add(info, "; the transaction was not executed; begin it again");
    }
    return unknown ? EXIT_CODE_UNKNOWN : EXIT_CODE_UNREACHABLE;
}

static bool execs_with_token(const struct shell *p, const struct words *w)
{
    return is_named(w, "EXEC") && w->n_words == 1 && !p->watching &&
           conn_is_open(&p->client.conn) && client_may_send_once(&p->client) &&
           shell_queue_takes_token(&p->queue);
}

/* The token must come first, but only now is it known to fit. */
static int exec_with_token(struct shell *p, redisReply **reply,
                           struct err_info *info)
{
    const char *args[] = {"DISCARD"};
    struct request discard = {1, args, NULL};
    struct bytes commands = {buffer_data(&p->queue.commands),
                             buffer_size(&p->queue.commands)};
    int64_t deadline_ms = verb_deadline_ms(p->in);
    /* Leave time for another node, if this one hangs. */
    int64_t try_ms = (int64_t)number_min(CLIENT_READ_TRY_MS,
                                         (uint64_t)verb_timeout_ms(p->in) / 2);
    bool sent;
    if (conn_call(&p->client.conn, &discard, clock_now_ms() + try_ms, reply,
                  &sent, info) != 0 ||
        (*reply)->type != REDIS_REPLY_STATUS) {
        client_disconnect(&p->client);
    }
    freeReplyObject(*reply);
    *reply = NULL;
    int code = client_call_transaction(
        &p->client, commands, p->queue.n_commands,
        p->client.is_strict ? deadline_ms : verb_deadline_ms(p->in), reply,
        info);
    end_transaction(p);
    return code;
}

/* The node may have failed while the shell waited for a line. A write that is
 * sent on its connection would have an unknown outcome for no reason. */
static void check_idle_connection(struct shell *p)
{
    if (!conn_is_open(&p->client.conn)) {
        return;
    }
    struct pollfd closed = {p->client.conn.redis->fd, POLLIN, 0};
    if (poll(&closed, 1, 0) > 0) {
        client_disconnect(&p->client);
    } else if (clock_now_ms() - p->called_ms >= SHELL_IDLE_MS) {
        shell_look(p);
    }
}

static int call(struct shell *p, const struct words *w, redisReply **reply,
                struct err_info *info)
{
    struct request command = {w->n_words, (const char **)w->words, w->sizes};
    bool begins = is_named(w, "MULTI") || is_named(w, "WATCH");
    check_idle_connection(p);
    int code = client_call(
        &p->client, begins ? CLIENT_READ : kind_of_request(&command), &command,
        clock_now_ms() + verb_timeout_ms(p->in), reply, info);
    if (begins && code != EXIT_CODE_OK) {
        p->multi = is_named(w, "MULTI");
        p->watching = !p->multi;
        abort_transaction(p);
        err_add(info, "; " SHELL_ABORTED);
    }
    return code;
}

static int check_arguments(struct shell *p, struct words *w)
{
    struct err_info info;
    int mark =
        command_line_check_data(w->words, w->is_quoted, w->n_words, &info);
    if (mark < 0) {
        err_add(&info, ", or quote it");
        return refuse_line(p, info.message);
    }
    if (mark > 0) {
        words_remove(w, mark);
    }
    return EXIT_CODE_OK;
}

/* The reply to EXEC is no error if a watched key has changed, or if one of the
 * commands has failed. Returns an exit code. */
static int check_exec(const redisReply *reply)
{
    if (reply->type == REDIS_REPLY_NIL) {
        return verb_fail(EXIT_CODE_REFUSED,
                         "the transaction was not executed, "
                         "because a watched key has changed");
    }
    for (size_t i = 0; i < reply->elements; i++) {
        if (reply->element[i]->type == REDIS_REPLY_ERROR) {
            return verb_fail(EXIT_CODE_REFUSED,
                             "command %zu of the transaction has failed; those "
                             "without an error were executed",
                             i + 1);
        }
    }
    return EXIT_CODE_OK;
}

static int run_command(struct shell *p, struct words *w)
{
    struct err_info info = {0, ""};
    redisReply *reply = NULL;
    if (p->aborted) {
        return run_aborted(p, w);
    }
    if (verb_refuses(w->words[0], w->n_words > 1 ? w->words[1] : NULL)) {
        return p->multi ? refuse_line(p, "not queued") : EXIT_CODE_USAGE;
    }
    if (check_arguments(p, w) != EXIT_CODE_OK) {
        return EXIT_CODE_USAGE;
    }
    bool pinned = in_transaction(p);
    int64_t begin = clock_now_ms();
    int code = execs_with_token(p, w) ? exec_with_token(p, &reply, &info)
               : pinned               ? call_pinned(p, w, &reply, &info)
                                      : call(p, w, &reply, &info);
    p->called_ms = clock_now_ms();
    int64_t took = p->called_ms - begin;
    if (code == EXIT_CODE_REFUSED) {
        printf("(error) %s\n", info.message);
        return code;
    }
    if (code != EXIT_CODE_OK) {
        return pinned || p->aborted ? verb_fail(code, "%s", info.message)
                                    : verb_fail_call(p->in, code, &info);
    }
    print_reply(w, reply, p->in->options.output == OUTPUT_JSON);
    update_state(p, w, reply);
    if (took >= SHELL_SLOW_MS) {
        printf("(%.2fs)\n", (double)took / 1000);
    }
    if (reply->type == REDIS_REPLY_ERROR) {
        code = client_classify(reply) == REPLY_UNKNOWN ? EXIT_CODE_UNKNOWN
                                                       : EXIT_CODE_REFUSED;
    } else if (is_named(w, "EXEC")) {
        code = check_exec(reply);
    }
    freeReplyObject(reply);
    return code;
}

/* ---- verbs and help -------------------------------------------------------*/

/* Give a verb what the shell uses, unless its line says otherwise. */
static int inherit(const struct shell *p, struct invocation *in,
                   struct err_info *info)
{
    struct options *o = &in->options;
    if (option_set_overlaps(&o->seen, &option_credentials) ||
        in->password != NULL) {
        return err_set(
            info, ERR_INVALID,
            "login and TLS are options of the shell itself; use AUTH "
            "to change the user");
    }
    if (!o->seen.has[OPTION_DB] && p->client.db != 0) {
        o->db = p->client.db;
        o->seen.has[OPTION_DB] = true;
        in->db_inherited = true;
    }
    if (!o->seen.has[OPTION_DIRECT]) {
        o->direct = p->in->options.direct;
    }
    if (!o->seen.has[OPTION_NO_ONCE]) {
        o->no_once = p->in->options.no_once;
    }
    if (!o->seen.has[OPTION_OUTPUT]) {
        o->output = p->in->options.output;
    }
    o->seen.has[OPTION_ENDPOINTS] |= p->in->options.seen.has[OPTION_ENDPOINTS];
    in->endpoints = p->in->endpoints;
    in->endpoints_guessed = p->in->endpoints_guessed;
    return o->endpoints != NULL
               ? endpoint_list_parse(&in->endpoints, o->endpoints, info)
               : 0;
}

static int check_verb(const struct shell *p, const struct invocation *in,
                      struct err_info *info)
{
    if (in->verb->run == verb_shell) {
        return err_set(info, ERR_INVALID, "this is the shell already");
    }
    if ((p->multi || p->aborted) && in->verb->options.has[OPTION_DB]) {
        return err_set(info, ERR_INVALID,
                       "'%s' would run outside the transaction; use Redis "
                       "commands",
                       in->verb->name);
    }
    if (in->verb->run == verb_import && !isatty(STDIN_FILENO) &&
        (in->n_args == 0 || strcmp(in->args[0], "-") == 0)) {
        return err_set(info, ERR_INVALID,
                       "'import' needs a FILE, as the shell reads stdin");
    }
    return 0;
}

/* Run the words as the arguments of concordctl. */
static int run_verb(struct shell *p, struct words *w)
{
    static struct invocation in; /* large */
    char *argv[WORDS_MAX + 2] = {(char *)"concordctl"};
    bool is_quoted[WORDS_MAX + 1] = {false};
    struct err_info info = {0, ""};
    for (int i = 0; i < w->n_words; i++) {
        if (strlen(w->words[i]) != w->sizes[i]) {
            return refuse_line(p, "a verb cannot take \\x00; use a Redis "
                                  "command, such as SET");
        }
        argv[i + 1] = w->words[i];
        is_quoted[i + 1] = w->is_quoted[i];
    }
    in.table = p->in->table;
    int rc =
        command_line_parse_quoted(&in, w->n_words + 1, argv, is_quoted, &info);
    if (rc == ERR_EXISTS) {
        command_line_print_help(stdout, &in);
        return EXIT_CODE_OK;
    }
    rc = rc == 0 ? check_verb(p, &in, &info) : rc;
    rc = rc == 0 ? inherit(p, &in, &info) : rc;
    return rc == 0 ? in.verb->run(&in) : refuse_line(p, info.message);
}

static int run_help(struct shell *p, struct words *w)
{
    if (command_help_print(stdout, w->words + 1, w->n_words - 1)) {
        char name[64];
        (void)snprintf(name, sizeof(name), "%s %s", w->words[1],
                       w->n_words > 2 ? w->words[2] : "");
        const struct verb *verb = verb_find(&p->in->table, name);
        verb = verb != NULL ? verb : verb_find(&p->in->table, w->words[1]);
        if (verb != NULL) {
            printf("For the verb of this name, type '%s --help'.\n",
                   verb->name);
        }
        return EXIT_CODE_OK;
    }
    if (w->n_words > 1) {
        return run_verb(p, w);
    }
    puts("Type a Redis command (set key \"a value\") or a verb of concordctl\n"
         "(status, leader transfer). If a name is both, the verb is used when\n"
         "the line has an option, or arguments that only the verb "
         "takes.\n"
         "config get and config set act on all nodes. A name in capitals is\n"
         "always the Redis command.\n\n"
         "help WORD   show help for a command or a verb\n"
         "exit        leave the shell, as Ctrl-D\n"
         "clear       clear the screen\n"
         "Tab         complete a word; twice lists all candidates\n"
         "Ctrl-R      search earlier lines\n"
         "Ctrl-C      drop the line, or stop waiting\n\n"
         "Lines that begin with a space are not saved in the history.");
    return EXIT_CODE_OK;
}

static int run_words(struct shell *p, struct words *w)
{
    const char *first = w->words[0];
    if (strcasecmp(first, "quit") == 0 || strcasecmp(first, "exit") == 0) {
        p->quit = true;
        return EXIT_CODE_OK;
    }
    if (strcmp(first, "help") == 0 || strcmp(first, "?") == 0) {
        return run_help(p, w);
    }
    if (strcmp(first, "clear") == 0) {
        fputs("\033[H\033[2J", stdout);
        return EXIT_CODE_OK;
    }
    /* A plain `put` is a SET, which can be queued. */
    if (p->multi && strcmp(first, "put") == 0 && w->n_words == 3 &&
        (w->is_quoted[1] || w->words[1][0] != '-') &&
        (w->is_quoted[2] || w->words[2][0] != '-')) {
        memcpy(w->words[0], "SET", 3);
    }
    return meaning_is_verb(&p->in->table, w, p->multi || p->aborted)
               ? run_verb(p, w)
               : run_command(p, w);
}

int shell_run(struct shell *p, const char *line)
{
    struct words words;
    struct err_info info = {0, ""};
    if (words_split(&words, line, &info) != 0) {
        p->code = refuse_line(p, info.message);
        return p->code;
    }
    int code = words.n_words == 0 ? EXIT_CODE_OK : run_words(p, &words);
    if (code != EXIT_CODE_OK && is_named(&words, "SELECT") &&
        !isatty(STDIN_FILENO)) {
        (void)verb_fail(code, "SELECT has failed; the later lines are not run, "
                              "because they would use another database");
        p->quit = true;
    }
    words_close(&words);
    fflush(stdout);
    p->code = code != EXIT_CODE_OK ? code : p->code;
    return code;
}
