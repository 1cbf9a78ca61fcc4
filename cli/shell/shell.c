/* The interactive shell; see shell.h. */
#include "cli/shell/shell.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "cli/output/clock.h"
#include "cli/verb/command_line.h"
#include "cli/output/reply_print.h"
#include "node/command/command.h"

void shell_init(struct shell *p, const struct invocation *in)
{
    memset(p, 0, sizeof(*p));
    p->in = in;
    client_init(&p->client, &in->endpoints, in->options.direct);
    p->client.db = in->options.db;
}

void shell_close(struct shell *p)
{
    client_close(&p->client);
}

/* ---- the prompt -----------------------------------------------------------*/

/* Connect to the leader if it has changed; not in a transaction, where even
 * INFO would be queued. */
static void shell_look(struct shell *p)
{
    struct err_info info = {0, ""};
    int64_t deadline = clock_now_ms() + SHELL_LOOK_MS;
    struct client *c = &p->client;
    if (p->multi) {
        return;
    }
    if (conn_is_open(&c->conn) &&
        conn_ask_info(&c->conn, deadline, &c->info, &info) != 0) {
        client_disconnect(c);
        p->watching = false;
    }
    bool led = c->direct || c->info.role != INFO_ROLE_FOLLOWER;
    if (conn_is_open(&c->conn) && !led && !p->watching) {
        client_disconnect(c);
    }
    if (!conn_is_open(&c->conn)) {
        (void)client_connect(c, deadline, &info);
    }
}

char *shell_prompt(struct shell *p, char *out)
{
    char peer[ENDPOINT_TEXT_MAX];
    const struct node_info *info = &p->client.info;
    shell_look(p);
    const char *multi = p->multi ? " (multi)" : "";
    if (!conn_is_open(&p->client.conn)) {
        snprintf(out, SHELL_PROMPT_MAX, "no leader> ");
    } else if (info->role == INFO_ROLE_NONE) {
        snprintf(out, SHELL_PROMPT_MAX, "%.60s%s> ",
                 endpoint_format(peer, &p->client.conn.peer), multi);
    } else if (info->role == INFO_ROLE_LEADER) {
        snprintf(out, SHELL_PROMPT_MAX, "leader %" PRIu64 "%s> ", info->node_id,
                 multi);
    } else if (info->leader_id != 0) {
        snprintf(out, SHELL_PROMPT_MAX,
                 "node %" PRIu64 ", leader %" PRIu64 "%s> ", info->node_id,
                 info->leader_id, multi);
    } else {
        snprintf(out, SHELL_PROMPT_MAX, "node %" PRIu64 ", no leader%s> ",
                 info->node_id, multi);
    }
    return out;
}

/* ---- commands -------------------------------------------------------------*/

/* Whether the reply is text of several lines, which is not quoted. */
static bool is_text_reply(const struct words *w)
{
    static const char *const rows[][2] = {
        {"INFO", NULL},     {"CLUSTER", "INFO"}, {"CLUSTER", "NODES"},
        {"CLIENT", "LIST"}, {"CLIENT", "INFO"},  {"CONCORDKV", NULL}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (strcasecmp(w->words[0], rows[i][0]) == 0 &&
            (rows[i][1] == NULL ||
             (w->n_words > 1 && strcasecmp(w->words[1], rows[i][1]) == 0))) {
            return true;
        }
    }
    return false;
}

static void print_reply(const struct words *w, const redisReply *reply,
                        bool json)
{
    if (json) {
        struct json_writer out = json_writer(stdout);
        reply_print_json(&out, NULL, reply);
    } else if (reply->type == REDIS_REPLY_STRING && is_text_reply(w)) {
        (void)fwrite(reply->str, 1, reply->len, stdout);
        if (reply->len > 0 && reply->str[reply->len - 1] != '\n') {
            putchar('\n');
        }
    } else {
        reply_print_typed(stdout, reply);
    }
}

/* Update the state of the connection after a command. */
static void update_state(struct shell *p, const char *name,
                         const redisReply *reply)
{
    if (reply->type == REDIS_REPLY_ERROR &&
        strncmp(reply->str, "EXECABORT", 9) != 0) {
        return;
    }
    if (strcasecmp(name, "MULTI") == 0) {
        p->multi = true;
    } else if (strcasecmp(name, "WATCH") == 0) {
        p->watching = true;
    } else if (strcasecmp(name, "UNWATCH") == 0) {
        p->watching = false;
    } else if (strcasecmp(name, "EXEC") == 0 ||
               strcasecmp(name, "DISCARD") == 0 ||
               strcasecmp(name, "RESET") == 0) {
        p->multi = false;
        p->watching = false;
    }
}

/* Call without retrying: a transaction belongs to its connection. Error replies
 * are returned, because they show the state of the transaction. */
static int call_pinned(struct shell *p, const struct request *command,
                       redisReply **reply, struct err_info *info)
{
    bool sent = false;
    char why[ERR_MESSAGE_MAX];
    int64_t deadline = clock_now_ms() + verb_timeout_ms(p->in);
    int rc =
        conn_is_open(&p->client.conn)
            ? conn_call(&p->client.conn, command, deadline, reply, &sent, info)
            : err_set(info, ERR_IO, "the connection is lost");
    if (rc == 0) {
        return EXIT_CODE_OK;
    }
    bool exec = strcasecmp(command->args[0], "EXEC") == 0 && sent;
    memcpy(why, info->message, sizeof(why));
    client_disconnect(&p->client);
    p->multi = false;
    p->watching = false;
    err_set(info, rc, "%.300s; %s", why,
            exec ? "EXEC was sent, but its outcome is unknown"
                 : "the transaction was not executed; begin it again");
    return exec ? EXIT_CODE_UNKNOWN : EXIT_CODE_UNREACHABLE;
}

static int call(struct shell *p, const struct words *w, redisReply **reply,
                struct err_info *info)
{
    struct request command = {w->n_words, (const char **)w->words, w->sizes};
    bool stateful = strcasecmp(w->words[0], "MULTI") == 0 ||
                    strcasecmp(w->words[0], "WATCH") == 0;
    int64_t deadline = clock_now_ms() + verb_timeout_ms(p->in);
    if (p->multi || p->watching) {
        return call_pinned(p, &command, reply, info);
    }
    return client_call(&p->client,
                       stateful ? CLIENT_READ : client_kind_of(w->words[0]),
                       &command, deadline, reply, info);
}

static int run_command(struct shell *p, const struct words *w)
{
    struct err_info info = {0, ""};
    redisReply *reply = NULL;
    if (verb_refuses(w->words[0], w->n_words > 1 ? w->words[1] : NULL)) {
        return EXIT_CODE_USAGE;
    }
    bool pinned = p->multi || p->watching;
    int64_t begin = clock_now_ms();
    int code = call(p, w, &reply, &info);
    int64_t took = clock_now_ms() - begin;
    if (code == EXIT_CODE_REFUSED) {
        printf("(error) %s\n", info.message);
        return code;
    }
    if (code != EXIT_CODE_OK) {
        return pinned ? verb_fail(code, "%s", info.message)
                      : verb_fail_call(p->in, code, &info);
    }
    print_reply(w, reply, p->in->options.output == OUTPUT_JSON);
    update_state(p, w->words[0], reply);
    if (took >= SHELL_SLOW_MS) {
        printf("(%.2fs)\n", (double)took / 1000);
    }
    code = reply->type == REDIS_REPLY_ERROR ? EXIT_CODE_REFUSED : code;
    freeReplyObject(reply);
    return code;
}

/* ---- verbs and help -------------------------------------------------------*/

static const struct command *find_command(const char *name)
{
    struct bytes bytes = bytes_of(name);
    return command_find(bytes);
}

/* Whether a verb of one or two words begins with this word. */
static bool begins_verb(const struct verb_table *table, const char *word)
{
    size_t size = strlen(word);
    for (size_t i = 0; i < table->n_rows; i++) {
        const char *name = table->rows[i].name;
        if (strcspn(name, " ") == size && memcmp(name, word, size) == 0) {
            return true;
        }
    }
    return false;
}

/* Run the words as the arguments of concordctl, with the same endpoints. */
static int run_verb(struct shell *p, struct words *w)
{
    static struct invocation in; /* large */
    char *argv[WORDS_MAX + 2] = {(char *)"concordctl"};
    struct err_info info = {0, ""};
    memcpy(argv + 1, w->words, (size_t)w->n_words * sizeof(argv[0]));
    in.table = p->in->table;
    int rc = command_line_parse(&in, w->n_words + 1, argv, &info);
    if (rc == ERR_EXISTS) {
        command_line_print_help(stdout, &in);
        return EXIT_CODE_OK;
    }
    if (rc == 0 && in.verb->run == verb_shell) {
        rc = err_set(&info, ERR_INVALID, "this is the shell already");
    }
    in.endpoints = p->in->endpoints;
    in.endpoints_guessed = p->in->endpoints_guessed;
    if (rc == 0 && in.options.endpoints != NULL) {
        rc = endpoint_list_parse(&in.endpoints, in.options.endpoints, &info);
    }
    return rc == 0 ? in.verb->run(&in)
                   : verb_fail(EXIT_CODE_USAGE, "%s", info.message);
}

static int run_help(struct shell *p, struct words *w)
{
    const struct command *command =
        w->n_words > 1 ? find_command(w->words[1]) : NULL;
    if (command != NULL) {
        int n = (command->arity < 0 ? -command->arity : command->arity) - 1;
        printf("%s: %s.\n%s%d argument%s\n", command->name, command->summary,
               command->arity < 0 ? "at least " : "", n, n == 1 ? "" : "s");
        return EXIT_CODE_OK;
    }
    if (w->n_words > 1) {
        return run_verb(p, w);
    }
    puts("Type a Redis command (set key \"a value\") or a verb of concordctl\n"
         "(status, leader transfer). If a name is both, the Redis command is "
         "used.\n\n"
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
    return find_command(first) == NULL && begins_verb(&p->in->table, first)
               ? run_verb(p, w)
               : run_command(p, w);
}

int shell_run(struct shell *p, const char *line)
{
    struct words words;
    struct err_info info = {0, ""};
    if (words_split(&words, line, &info) != 0) {
        p->code = verb_fail(EXIT_CODE_USAGE, "%s", info.message);
        return p->code;
    }
    int code = words.n_words == 0 ? EXIT_CODE_OK : run_words(p, &words);
    words_close(&words);
    fflush(stdout);
    p->code = code != EXIT_CODE_OK ? code : p->code;
    return code;
}
