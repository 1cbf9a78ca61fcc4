/* Local commands: PING, ECHO, SELECT, TIME, UNWATCH in a transaction, and the
 * checks of those that higher layers execute. */
#include <string.h>

#include "node/command/internal.h"
#include "node/resp/number.h"

/* Each is searched in the list of clients. */
enum { CLIENT_LIST_IDS_MAX = 128 };

bool command_check_ping(uint32_t argc, const struct bytes *argv,
                        struct buffer *reply)
{
    (void)argv;
    if (argc > 2) {
        command_reply_arity(reply, "ping");
        return false;
    }
    return true;
}

void command_ping(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    (void)env;
    if (argc == 1) {
        resp_simple(reply, "PONG");
    } else {
        resp_bulk(reply, argv[1].data, argv[1].size);
    }
}

void command_echo(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    (void)env;
    (void)argc;
    resp_bulk(reply, argv[1].data, argv[1].size);
}

static bool check_timeout(struct bytes milliseconds, struct buffer *reply)
{
    int64_t n;

    if (!number_parse(milliseconds, &n) || n > INT64_MAX / 2) {
        resp_error(reply, "ERR timeout is not an integer or out of range");
        return false;
    }
    if (n < 0) {
        resp_error(reply, "ERR timeout is negative");
        return false;
    }
    return true;
}

/* WAIT numreplicas timeout
 * WAITAOF numlocal numreplicas timeout */
bool command_check_wait(uint32_t argc, const struct bytes *argv,
                        struct buffer *reply)
{
    int64_t n_local = 0, n;

    if ((argc == 4 && !number_parse(argv[1], &n_local)) ||
        !number_parse(argv[argc - 2], &n)) {
        resp_error(reply, command_error_integer);
        return false;
    }
    if (n_local < 0 || n_local > 1) {
        resp_error(reply,
                   "ERR value is out of range, value must between 0 and 1");
        return false;
    }
    if (argc == 4 && n < 0) {
        resp_error(reply, "ERR value is out of range, must be positive");
        return false;
    }
    return check_timeout(argv[argc - 1], reply);
}

void command_time(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    char text[NUMBER_TEXT_MAX];
    uint64_t us =
        env->time_us != 0 ? env->time_us : command_present_ms(env) * 1000;
    size_t size = number_format(text, (int64_t)(us / 1000000));

    (void)argc;
    (void)argv;
    if (command_time_is_disputed(env)) {
        resp_error(reply, COMMAND_ERROR_DISPUTED);
        return;
    }
    resp_array(reply, 2);
    resp_bulk(reply, text, size);
    size = number_format(text, (int64_t)(us % 1000000));
    resp_bulk(reply, text, size);
    env->shown_us = us;
}

/* In a transaction this has no effect, as EXEC ends all watches. */
void command_unwatch(struct command_env *env, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply)
{
    (void)env;
    (void)argc;
    (void)argv;
    resp_simple(reply, "OK");
}

bool command_parse_db(struct bytes text, unsigned *db, struct buffer *reply)
{
    const char *error = NULL;
    int64_t n;

    if (!number_parse(text, &n)) {
        error = command_error_integer;
    } else if (n < INT32_MIN || n > INT32_MAX) {
        error = "ERR value is out of range, value must between -2147483648 and "
                "2147483647";
    } else if (n < 0 || n >= STORE_DATABASES) {
        error = "ERR DB index is out of range";
    } else {
        *db = (unsigned)n;
    }
    if (error != NULL && reply != NULL) {
        resp_error(reply, error);
    }
    return error == NULL;
}

bool command_check_select(uint32_t argc, const struct bytes *argv,
                          struct buffer *reply)
{
    unsigned db;

    (void)argc;
    return command_parse_db(argv[1], &db, reply);
}

void command_select(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    (void)argc;
    if (command_parse_db(argv[1], &env->db, reply)) {
        resp_simple(reply, "OK");
    }
}

/* ---- AUTH, HELLO and CLIENT ---- */

/* Without spaces, control and non-ASCII bytes, as CLIENT LIST contains it. */
static bool name_is_plain(struct bytes name)
{
    for (size_t i = 0; i < name.size; i++) {
        if (name.data[i] < '!' || name.data[i] > '~') {
            return false;
        }
    }
    return true;
}

static bool check_client_name(struct bytes name, struct buffer *reply)
{
    if (!name_is_plain(name)) {
        resp_error(reply, "ERR Client names cannot contain spaces, newlines or "
                          "special characters.");
        return false;
    }
    if (name.size > COMMAND_CLIENT_NAME_MAX) {
        resp_errorf(reply,
                    "ERR client name is larger than %d bytes" LIMIT_SUFFIX_KEY,
                    COMMAND_CLIENT_NAME_MAX);
        return false;
    }
    return true;
}

bool command_check_auth(uint32_t argc, const struct bytes *argv,
                        struct buffer *reply)
{
    (void)argv;
    if (argc > 3) {
        resp_error(reply, command_error_syntax);
    }
    return argc <= 3;
}

bool command_check_hello(uint32_t argc, const struct bytes *argv,
                         struct buffer *reply)
{
    int64_t version;

    if (argc >= 2 && !number_parse(argv[1], &version)) {
        resp_error(reply,
                   "ERR Protocol version is not an integer or out of range");
        return false;
    }
    if (argc >= 2 && (version < 2 || version > 3)) {
        resp_error(reply, "NOPROTO unsupported protocol version");
        return false;
    }
    for (uint32_t i = 2; i < argc; i++) {
        uint32_t n_more = argc - 1 - i;
        if (command_is(argv[i], "AUTH") && n_more >= 2) {
            i += 2;
            continue;
        }
        if (!command_is(argv[i], "SETNAME") || n_more < 1) {
            struct resp_shown shown = resp_shown(argv[i]);
            resp_errorf(reply, "ERR Syntax error in HELLO option '%.*s'",
                        shown.size, shown.text);
            return false;
        }
        if (!check_client_name(argv[++i], reply)) {
            return false;
        }
    }
    return true;
}

static bool check_setinfo(const struct bytes *argv, struct buffer *reply)
{
    struct resp_shown name = resp_shown(argv[2]);

    if (!command_is(argv[2], "LIB-NAME") && !command_is(argv[2], "LIB-VER")) {
        resp_errorf(reply, "ERR Unrecognized option '%.*s'", name.size,
                    name.text);
        return false;
    }
    if (!name_is_plain(argv[3])) {
        resp_errorf(reply,
                    "ERR %.*s cannot contain spaces, newlines or special "
                    "characters.",
                    name.size, name.text);
        return false;
    }
    if (argv[3].size > COMMAND_CLIENT_NAME_MAX) {
        resp_errorf(reply, "ERR %.*s is larger than %d bytes" LIMIT_SUFFIX_KEY,
                    name.size, name.text, COMMAND_CLIENT_NAME_MAX);
        return false;
    }
    return true;
}

/* Every client has the type "normal", but the other types are valid. */
static bool check_client_type(struct bytes type, struct buffer *reply)
{
    static const char *const types[] = {"NORMAL", "MASTER", "REPLICA", "SLAVE",
                                        "PUBSUB"};
    struct resp_shown shown = resp_shown(type);

    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
        if (command_is(type, types[i])) {
            return true;
        }
    }
    resp_errorf(reply, "ERR Unknown client type '%.*s'", shown.size,
                shown.text);
    return false;
}

static bool check_client_list(uint32_t argc, const struct bytes *argv,
                              struct buffer *reply)
{
    int64_t id;

    if (argc == 2) {
        return true;
    }
    if (argc == 4 && command_is(argv[2], "TYPE")) {
        return check_client_type(argv[3], reply);
    }
    if (argc == 3 || !command_is(argv[2], "ID")) {
        resp_error(reply, command_error_syntax);
        return false;
    }
    if (argc > 3 + CLIENT_LIST_IDS_MAX) {
        resp_errorf(reply, "ERR more than %d client IDs" LIMIT_SUFFIX_COUNT,
                    CLIENT_LIST_IDS_MAX);
        return false;
    }
    for (uint32_t i = 3; i < argc; i++) {
        if (!number_parse(argv[i], &id)) {
            resp_error(reply, "ERR Invalid client ID");
            return false;
        }
    }
    return true;
}

static bool check_kill_filter(struct bytes name, struct bytes value,
                              struct buffer *reply)
{
    int64_t id, age_s;

    if (command_is(name, "MAXAGE")) {
        if (!number_parse(value, &age_s) || age_s < 1) {
            resp_error(reply, "ERR maxage should be greater than 0");
            return false;
        }
        return true;
    }
    if (command_is(name, "ID")) {
        if (!number_parse(value, &id) || id < 1) {
            resp_error(reply, "ERR client-id should be greater than 0");
            return false;
        }
        return true;
    }
    if (command_is(name, "TYPE")) {
        return check_client_type(value, reply);
    }
    if (command_is(name, "SKIPME")
            ? !command_is(value, "YES") && !command_is(value, "NO")
            : !command_is(name, "ADDR") && !command_is(name, "LADDR") &&
                  !command_is(name, "USER")) {
        resp_error(reply, command_error_syntax);
        return false;
    }
    return true;
}

/* An address, or filters that must all match. */
static bool check_client_kill(uint32_t argc, const struct bytes *argv,
                              struct buffer *reply)
{
    if (argc == 3) {
        return true;
    }
    for (uint32_t i = 2; i < argc; i += 2) {
        if (i + 1 == argc) {
            resp_error(reply, command_error_syntax);
            return false;
        }
        if (!check_kill_filter(argv[i], argv[i + 1], reply)) {
            return false;
        }
    }
    return true;
}

/* NO-EVICT, NO-TOUCH and TRACKING. */
static bool check_client_switch(const struct bytes *argv, struct buffer *reply)
{
    if (!command_is(argv[2], "ON") && !command_is(argv[2], "OFF")) {
        resp_error(reply, command_error_syntax);
        return false;
    }
    return true;
}

static bool check_client_unblock(uint32_t argc, const struct bytes *argv,
                                 struct buffer *reply)
{
    int64_t id;

    if (argc > 4) {
        command_reply_bad_subcommand("CLIENT", argv[1], reply);
    } else if (argc == 4 && !command_is(argv[3], "TIMEOUT") &&
               !command_is(argv[3], "ERROR")) {
        resp_error(reply,
                   "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
    } else if (!number_parse(argv[2], &id)) {
        resp_error(reply, command_error_integer);
    } else {
        return true;
    }
    return false;
}

/* CLIENT PAUSE timeout [WRITE | ALL] */
static bool check_client_pause(uint32_t argc, const struct bytes *argv,
                               struct buffer *reply)
{
    if (argc > 4) {
        resp_error(reply, command_error_syntax);
        return false;
    }
    if (argc == 4 && !command_is(argv[3], "WRITE") &&
        !command_is(argv[3], "ALL")) {
        resp_error(reply, "ERR CLIENT PAUSE mode must be WRITE or ALL");
        return false;
    }
    return check_timeout(argv[2], reply);
}

bool command_check_client(uint32_t argc, const struct bytes *argv,
                          struct buffer *reply)
{
    if (!command_check_subcommand(argc, argv, reply)) {
        return false;
    }
    if (command_is(argv[1], "SETNAME")) {
        return check_client_name(argv[2], reply);
    }
    if (command_is(argv[1], "SETINFO")) {
        return check_setinfo(argv, reply);
    }
    if (command_is(argv[1], "NO-EVICT") || command_is(argv[1], "NO-TOUCH") ||
        command_is(argv[1], "TRACKING")) {
        return check_client_switch(argv, reply);
    }
    if (command_is(argv[1], "PAUSE")) {
        return check_client_pause(argc, argv, reply);
    }
    if (command_is(argv[1], "REPLY") && !command_is(argv[2], "ON") &&
        !command_is(argv[2], "OFF") && !command_is(argv[2], "SKIP")) {
        resp_error(reply, command_error_syntax);
        return false;
    }
    if (command_is(argv[1], "UNBLOCK")) {
        return check_client_unblock(argc, argv, reply);
    }
    if (command_is(argv[1], "LIST")) {
        return check_client_list(argc, argv, reply);
    }
    return !command_is(argv[1], "KILL") || check_client_kill(argc, argv, reply);
}
