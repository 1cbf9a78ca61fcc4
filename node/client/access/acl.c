/* The command ACL. SETUSER and DELUSER are writes (node/command/user.h). The
 * subcommands that show users pass the read barrier. */
#include "node/client/access/acl.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "node/client/client.h"
#include "node/command/category.h"
#include "node/resp/resp.h"
#include "node/session/queue.h"
#include "node/session/reply.h"
#include "node/store/source.h"
#include "util/password.h"

/* ---- SETUSER and DELUSER ---- */

static bool is_word(struct bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] <= ' ') {
            return false;
        }
    }
    return text.size > 0;
}

static bool is_hash(struct bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (!isxdigit(text.data[i]) || isupper(text.data[i])) {
            return false;
        }
    }
    return text.size == ACCESS_HASH_SIZE;
}

/* The functions put_* write a rule in the form of the log. They return NULL, or
 * why it is invalid. */

static const char *put_keyword(struct buffer *out, struct bytes rule)
{
    /* "": about selectors and RESTORE; accepted, so that rules of Redis work.
     */
    static const char *const words[][2] = {{"ON", "on"},
                                           {"OFF", "off"},
                                           {"NOPASS", "nopass"},
                                           {"RESET", "reset"},
                                           {"RESETPASS", "resetpass"},
                                           {"RESETKEYS", "resetkeys"},
                                           {"ALLKEYS", "~*"},
                                           {"ALLCOMMANDS", "+@all"},
                                           {"NOCOMMANDS", "-@all"},
                                           {"ALLCHANNELS", "&*"},
                                           {"RESETCHANNELS", "resetchannels"},
                                           {"CLEARSELECTORS", ""},
                                           {"SANITIZE-PAYLOAD", ""},
                                           {"SKIP-SANITIZE-PAYLOAD", ""},
                                           {"", ""}};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        if (command_is(rule, words[i][0])) {
            buffer_printf(out, "%s", words[i][1]);
            return NULL;
        }
    }
    return "Syntax error";
}

static const char *put_pattern(struct buffer *out, struct bytes rule)
{
    static const char *const heads[][2] = {{"~", "~"},
                                           {"%RW~", "~"},
                                           {"%WR~", "~"},
                                           {"%R~", "%R~"},
                                           {"%W~", "%W~"}};
    for (size_t i = 0; i < sizeof heads / sizeof *heads && is_word(rule); i++) {
        struct bytes head = {rule.data, strlen(heads[i][0])};
        if (head.size <= rule.size && command_is(head, heads[i][0])) {
            buffer_printf(out, "%s", heads[i][1]);
            buffer_append(out, rule.data + head.size, rule.size - head.size);
            return NULL;
        }
    }
    return "Syntax error";
}

static const char *put_rule(struct buffer *out, struct bytes rule)
{
    struct bytes rest = bytes_after(rule, 1);
    char hash[ACCESS_HASH_SIZE + 1];
    if (rule.size > PASSWORD_MAX) {
        return "It is too long";
    }
    switch (rule.size > 0 ? rule.data[0] : 0) {
    case '>':
    case '<':
        access_hash(rest, hash);
        buffer_printf(out, "%c%s", rule.data[0] == '>' ? '#' : '!', hash);
        return NULL;
    case '#':
    case '!':
        buffer_append(out, rule.data, rule.size);
        return is_hash(rest) ? NULL
                             : "The password hash must be exactly 64 "
                               "characters and contain only lowercase "
                               "hexadecimal characters";
    case '+':
    case '-':
        if (!rights_is_rule(rule)) {
            return "Unknown command or category name in ACL";
        }
        for (size_t i = 0; i < rule.size; i++) {
            buffer_printf(out, "%c", tolower(rule.data[i]));
        }
        return NULL;
    case '~':
    case '%':
        return put_pattern(out, rule);
    case '&':
        buffer_append(out, rule.data, rule.size);
        return is_word(rule) ? NULL : "Syntax error";
    case '(':
        return "Selectors are not supported; create a user for each";
    default:
        return put_keyword(out, rule);
    }
}

static bool check_name(struct bytes name, struct buffer *reply)
{
    if (bytes_is(name, ACCESS_DEFAULT_USER)) {
        resp_error(reply, "ERR The 'default' user cannot be changed or "
                          "removed; its password is set by --password-file");
    } else if (name.size > USER_NAME_MAX) {
        resp_errorf(reply,
                    "ERR user name is larger than %d bytes" LIMIT_SUFFIX_KEY,
                    USER_NAME_MAX);
    } else if (!is_word(name)) {
        resp_error(reply,
                   "ERR Usernames can't contain spaces or null characters");
    }
    return buffer_size(reply) == 0 && !reply->failed;
}

static void propose(struct session *session, uint32_t argc,
                    const struct bytes *argv)
{
    access_audit(session, argc, argv);
    session_submit_exclusive(session, command_by_code(COMMAND_CODE_ACL),
                             REQUEST_WRITE, NULL, argc, argv);
}

static bool is_restoring(const struct core *s)
{
    return s->replica != NULL &&
           store_source(machine_store(s->machine)) == STORE_SOURCE_RESTORING;
}

/* Whether the rules leave a user with nopass, and do not turn it off. */
static bool ends_with_nopass(struct bytes rules)
{
    bool has_nopass = false, is_off = false;
    struct bytes rule;
    while (user_next_rule(&rules, &rule)) {
        bool is_reset = bytes_is(rule, "reset");
        if (is_reset || bytes_is(rule, "resetpass") ||
            user_rule_kind(rule) == USER_PASSWORDS) {
            has_nopass = bytes_is(rule, "nopass");
        }
        if (is_reset || bytes_is(rule, "off") || bytes_is(rule, "on")) {
            is_off = !bytes_is(rule, "on");
        }
    }
    return has_nopass && !is_off;
}

/* This depends on the options of the node, so it is decided before the rules
 * are logged. A restore keeps every user. */
static bool check_login(const struct core *s, struct bytes rules,
                        struct buffer *reply)
{
    if (!s->options.users_need_password || is_restoring(s)) {
        return true;
    }
    if (!s->clients->access.has_password) {
        resp_error(reply, "ERR users are stored, so creating one needs a "
                          "password; start each node with --password-file");
        return false;
    }
    if (!s->options.has_certificate_login && ends_with_nopass(rules)) {
        resp_error(reply, "ERR a user with nopass cannot log in, because this "
                          "node has a password; write >PASSWORD instead");
        return false;
    }
    return true;
}

/* Returns false after writing an error reply, as does delete_users. */
static bool set_user(struct session *session, uint32_t argc,
                     const struct bytes *argv, struct buffer *reply)
{
    struct bytes logged[3 + USER_RULES_MAX] = {argv[0], argv[1], argv[2]};
    bool valid = check_name(argv[2], reply);
    struct bytes text, rule;
    struct buffer rules;
    uint32_t n = 3;
    buffer_init(&rules);
    for (uint32_t i = 3; valid && i < argc; i++) {
        const char *error = put_rule(&rules, argv[i]);
        buffer_append(&rules, " ", 1);
        valid = error == NULL && !rules.failed;
        if (!valid) {
            struct resp_shown shown = resp_shown(argv[i]);
            resp_errorf(reply, USER_RULE_ERROR, shown.size, shown.text,
                        error != NULL ? error : "Out of memory");
        }
    }
    text = buffer_bytes(&rules);
    valid = valid && check_login(session->core, text, reply);
    while (valid && user_next_rule(&text, &rule)) {
        if (rule.size > 0) {
            logged[n++] = rule;
        }
    }
    if (valid) {
        propose(session, n, logged);
    }
    buffer_close(&rules);
    return valid;
}

static bool delete_users(struct session *session, uint32_t argc,
                         const struct bytes *argv, struct buffer *reply)
{
    for (uint32_t i = 2; i < argc; i++) {
        if (!check_name(argv[i], reply)) {
            return false;
        }
    }
    propose(session, argc, argv);
    return true;
}

/* ---- LIST, USERS, GETUSER and DRYRUN ---- */

static void list_one(struct request *r, struct bytes name, struct bytes rules)
{
    if (command_is(r->argv[1], "USERS")) {
        resp_bulk(&r->reply, name.data, name.size);
        return;
    }
    buffer_printf(&r->reply, "$%zu\r\nuser %.*s %.*s\r\n",
                  strlen("user  ") + name.size + rules.size, (int)name.size,
                  (const char *)name.data, (int)rules.size,
                  (const char *)rules.data);
}

static bool list_item(void *ctx, struct store_item *item)
{
    list_one(ctx, store_item_key(item), store_item_value(item));
    return true;
}

static void list(struct request *r)
{
    struct store *store = machine_store(r->core->machine);
    struct store_keyspace users;
    store_get_keyspace(store, STORE_USERS, 0, &users);
    resp_array(&r->reply, 1 + users.n_keys);
    list_one(r, bytes_of(ACCESS_DEFAULT_USER),
             bytes_of(r->core->clients->access.default_rules));
    store_visit(store, STORE_USERS, (struct bytes){NULL, 0}, list_item, r);
}

static void reply_rules(struct buffer *reply, struct bytes rules,
                        enum user_rule_kind kind)
{
    struct bytes part = user_rules_of(rules, kind);
    resp_bulk(reply, part.data, part.size);
}

static void get_user(struct request *r)
{
    struct buffer *reply = &r->reply;
    struct bytes rules, passwords, rule;
    bool nopass;
    if (!access_find_rules(r->core, r->argv[2], &rules)) {
        resp_null(reply);
        return;
    }
    passwords = user_rules_of(rules, USER_PASSWORDS);
    nopass = bytes_is(passwords, "nopass");
    resp_pairs(reply, r->resp3, 6);
    resp_text(reply, "flags");
    (r->resp3 ? resp_set : resp_array)(reply, nopass ? 2 : 1);
    reply_rules(reply, rules, USER_STATE);
    if (nopass) {
        resp_text(reply, "nopass");
    }
    resp_text(reply, "passwords");
    resp_array(reply, (passwords.size + 1) / (ACCESS_HASH_SIZE + 2));
    while (!nopass && user_next_rule(&passwords, &rule)) {
        rule = bytes_after(rule, 1);
        resp_bulk(reply, rule.data, rule.size);
    }
    resp_text(reply, "commands");
    reply_rules(reply, rules, USER_COMMANDS);
    resp_text(reply, "keys");
    reply_rules(reply, rules, USER_KEYS);
    resp_text(reply, "channels");
    reply_rules(reply, rules, USER_CHANNELS);
    resp_text(reply, "selectors");
    resp_array(reply, 0);
}

static void dry_run(struct request *r)
{
    const struct bytes *argv = r->argv + 3;
    uint32_t argc = r->argc - 3;
    char name[COMMAND_FULL_NAME_MAX], text[RESP_SHOWN_MAX + 64];
    struct resp_shown shown = resp_shown(r->argv[2]);
    const struct command *c;
    struct bytes rules, key;
    struct rights rights;
    enum rights_result result;
    uint64_t n_steps = 0;
    if (!access_find_rules(r->core, r->argv[2], &rules)) {
        resp_errorf(&r->reply, "ERR User '%.*s' not found", shown.size,
                    shown.text);
        return;
    }
    c = command_check_form(argc, argv, &r->reply);
    if (c == NULL) {
        return;
    }
    rights_init(&rights, rules);
    result = rights_check(&rights, c, argc, argv, &key, &n_steps);
    core_charge_work(r->core, n_steps);
    switch (result) {
    case RIGHTS_ALLOWED:
        resp_simple(&r->reply, "OK");
        return;
    case RIGHTS_NO_COMMAND:
        (void)snprintf(text, sizeof text,
                       "This user has no permissions to run the '%s' command",
                       command_called_name(c, argc, argv, name));
        break;
    default:
        shown = resp_shown(key);
        (void)snprintf(text, sizeof text,
                       "This user has no permissions to access the '%.*s' %s",
                       shown.size, shown.text,
                       result == RIGHTS_NO_CHANNEL ? "channel" : "key");
        break;
    }
    resp_text(&r->reply, text);
}

/* ---- CAT, WHOAMI and HELP ---- */

/* Write the names of what is in a category, unless reply is NULL. Returns their
 * number. */
static size_t list_category(uint32_t category, struct buffer *reply)
{
    char name[COMMAND_FULL_NAME_MAX];
    size_t n = 0;
    unsigned left;
    for (const struct command *c = command_table(&left); left > 0;
         c++, left--) {
        const struct command_subcommand *next = command_subcommands(c);
        const struct command_subcommand *sub = NULL;
        do {
            bool is_in = (category_of(c, sub) & category) != 0;
            if (is_in && reply != NULL) {
                resp_text(reply, command_full_name(c, sub, name));
            }
            n += is_in;
            sub = next++;
        } while (sub->name != NULL);
    }
    return n;
}

static void categories(uint32_t argc, const struct bytes *argv,
                       struct buffer *reply)
{
    struct resp_shown shown = resp_shown(argv[argc - 1]);
    uint32_t category = category_find(argv[argc - 1]);
    if (argc == 2) {
        resp_array(reply, N_CATEGORIES);
        for (unsigned i = 0; i < N_CATEGORIES; i++) {
            resp_text(reply, category_names[i]);
        }
    } else if (argc > 3) {
        resp_error(reply,
                   "ERR wrong number of arguments for 'acl|cat' command");
    } else if (category == 0) {
        resp_errorf(reply, "ERR Unknown category '%.*s'", shown.size,
                    shown.text);
    } else {
        resp_array(reply, list_category(category, NULL));
        (void)list_category(category, reply);
    }
}

static void help(struct buffer *reply)
{
    static const char *const lines[] = {
        "ACL <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "CAT [<category>]",
        "    List the categories, or the commands of one.",
        "DELUSER <username> [<username> ...]",
        "    Delete users on all nodes, and close their connections.",
        "DRYRUN <username> <command> [<arg> ...]",
        "    Return whether the user may execute the command.",
        "GETUSER <username>",
        "    Return the rules of a user.",
        "LIST",
        "    Return all users with their rules.",
        "LOG [<count> | RESET]",
        "    Return or delete the last refusals of this node.",
        "SETUSER <username> [<rule> ...]",
        "    Create or change a user on all nodes.",
        "USERS",
        "    Return the names of all users.",
        "WHOAMI",
        "    Return the user of this connection.",
        "HELP",
        "    Prints this help.",
    };

    resp_lines(reply, lines, sizeof lines / sizeof *lines);
}

/* ---- requests ---- */

static void acl_submit(struct session *session, const struct command *command,
                       uint32_t argc, const struct bytes *argv)
{
    struct buffer *reply = &session->core->scratch;
    bool queued = true;
    if (command_is(argv[1], "SETUSER")) {
        queued = set_user(session, argc, argv, reply);
    } else if (command_is(argv[1], "DELUSER")) {
        queued = delete_users(session, argc, argv, reply);
    } else {
        session_submit_exclusive(session, command, REQUEST_LATER, &acl_handler,
                                 argc, argv);
    }
    if (!queued) {
        session_reply_scratch(session);
    }
}

static void acl_begin(struct request *r)
{
    struct bytes name = access_user_name(r->session);
    if (command_is(r->argv[1], "WHOAMI")) {
        resp_bulk(&r->reply, name.data, name.size);
    } else if (command_is(r->argv[1], "CAT")) {
        categories(r->argc, r->argv, &r->reply);
    } else if (command_is(r->argv[1], "LOG")) {
        denial_command(r);
    } else if (command_is(r->argv[1], "HELP")) {
        help(&r->reply);
    } else {
        request_await_read_barrier(r);
        return;
    }
    request_done(r);
}

static bool acl_show(struct request *r)
{
    if (!session_has_space(r->session)) {
        return false;
    }
    if (command_is(r->argv[1], "GETUSER")) {
        get_user(r);
    } else if (command_is(r->argv[1], "DRYRUN")) {
        dry_run(r);
    } else {
        list(r);
    }
    core_charge_work(r->core, buffer_size(&r->reply) / SERVICE_STEP_BYTES);
    request_done(r);
    return true;
}

const struct handler acl_handler = {
    .submit = acl_submit,
    .begin = acl_begin,
    .confirmed = acl_show,
};
