/* Checks the gateway's own password. */
#include "gateway/logic/gate.h"

#include <inttypes.h>

#include "gateway/logic/state.h"

enum { REFUSED_MAX = 100 /* as on a node */, LOG_MS = 1000 };

#define NOAUTH "NOAUTH Authentication required."
#define NOAUTH_EXEC COMMAND_ERROR_ABORTED NOAUTH
#define TOO_MANY "-NOAUTH too many requests without a login\r\n"

bool gate_is_closed(const struct caller *c)
{
    return c->gateway->options.passwords != NULL && !c->gate.is_open;
}

/* The time depends only on the size of `attempt`, the password that the client
 * has sent. */
static bool matches(const char secret[PASSWORD_MAX + 1], struct bytes attempt)
{
    volatile unsigned differs = attempt.size == 0;

    if (attempt.size > PASSWORD_MAX) {
        return false;
    }
    for (size_t i = 0; i < attempt.size; i++) {
        differs |= (uint8_t)secret[i] ^ attempt.data[i];
        differs |= secret[i] == '\0';
    }
    return (differs | (uint8_t)secret[attempt.size]) == 0;
}

/* Whether the cluster checks the password of this user. */
static bool is_other_user(const struct caller *c, struct bytes user)
{
    return c->gateway->options.passwords->has_other_users &&
           !bytes_is(user, "default");
}

static bool accepts(struct caller *c, struct bytes user, struct bytes password)
{
    struct gateway *g = c->gateway;
    const struct passwords *own = &g->options.passwords->own;

    if (is_other_user(c, user)) {
        return true;
    }
    if (bytes_is(user, "default") &&
        (matches(own->first, password) || matches(own->second, password))) {
        return true;
    }
    if (gateway_real_ms(g) < g->gate_log.due_ms) {
        g->gate_log.n_skipped++;
        return false;
    }
    node_io_event(&g->io.base, EVENT_AUDIT,
                  "login_refused address=%s reason=wrong_password "
                  "skipped=%" PRIu64,
                  c->address, g->gate_log.n_skipped);
    g->gate_log.due_ms = gateway_real_ms(g) + LOG_MS;
    g->gate_log.n_skipped = 0;
    return false;
}

/* Whether an AUTH or HELLO from log_in names another user than the gateway's
 * login at the cluster. */
static bool names_other_user(const struct caller *c, const struct call *call)
{
    struct bytes rest = call_args(call), word = {NULL, 0};

    while (!command_is(word, "AUTH") && call_next_arg(&rest, &word)) {
    }
    return call_next_arg(&rest, &word) &&
           !bytes_is(word, c->gateway->options.passwords->cluster_user);
}

static void fill_login(const struct caller *c, struct bytes argv[3])
{
    const struct gateway_passwords *p = c->gateway->options.passwords;

    argv[0] = bytes_of("AUTH");
    argv[1] = bytes_of(p->cluster_user);
    argv[2] =
        bytes_of(p->cluster.first[0] != '\0' ? p->cluster.first : p->own.first);
}

/* The call for a valid AUTH or HELLO. NULL after writing an error reply, or
 * without memory. */
static struct call *log_in(struct caller *c, struct call_context *context,
                           uint32_t argc, const struct bytes *argv,
                           struct buffer *reply)
{
    bool is_hello = command_is(argv[0], "HELLO"), has_login = !is_hello;
    struct bytes user = argc > 2 ? argv[1] : bytes_of("default");
    struct bytes password = argv[argc - 1];
    bool is_right = is_hello || accepts(c, user, password);
    struct bytes *login;
    struct bytes sent[7] = {argv[0], argv[argc > 1]};
    uint32_t n_sent = is_hello ? 5 : 3;

    for (uint32_t i = 2; is_hello && i < argc; i += 2) {
        if (command_is(argv[i], "AUTH")) {
            has_login = true;
            user = argv[i + 1];
            password = argv[i + 2];
            is_right = is_right && accepts(c, user, password);
            i++;
        } else {
            sent[5] = argv[i];
            sent[6] = argv[i + 1];
            n_sent = 7;
        }
    }
    if (!is_right) {
        resp_error(
            reply,
            "WRONGPASS invalid username-password pair or user is disabled.");
    } else if (has_login) {
        c->gate.is_open = true;
        c->gate.n_refused = 0;
        login = is_hello ? sent + 2 : sent;
        fill_login(c, login);
        if (is_other_user(c, user)) {
            login[1] = user;
            login[2] = password;
        }
        return call_classify(context, n_sent, sent, bytes_of(""));
    } else if (c->gate.is_open) {
        return call_classify(context, argc, argv, bytes_of(""));
    } else {
        resp_error(reply,
                   "NOAUTH HELLO must be called with the client already "
                   "authenticated, otherwise the HELLO AUTH <user> <pass> "
                   "option can be used to authenticate the client and select "
                   "the RESP protocol version at the same time");
    }
    return NULL;
}

/* After the login, the node gives the error, which aborts a transaction. */
static struct call *refuse(struct caller *c, struct call_context *context,
                           struct buffer *reply)
{
    if (c->gate.is_open) {
        buffer_truncate(reply, buffer_size(reply) - 2);
        buffer_append(reply, "", 1);
        return call_refuse_next(context,
                                (const char *)buffer_bytes(reply).data + 1);
    }
    return ++c->gate.n_refused > REFUSED_MAX
               ? call_new_text(CALL_FINAL, bytes_of(TOO_MANY))
               : call_new_text(CALL_LOCAL, buffer_bytes(reply));
}

struct call *gate_classify(struct caller *c, struct call_context *context,
                           uint32_t argc, const struct bytes *argv,
                           struct bytes args)
{
    const struct command *command =
        c->gateway->options.passwords != NULL ? command_find(argv[0]) : NULL;
    uint16_t code = command != NULL ? command->code : 0;
    struct buffer reply = {0};
    struct call *call = NULL;

    if (code == COMMAND_CODE_AUTH || code == COMMAND_CODE_HELLO) {
        if (command_check(argc, argv, &reply) != NULL) {
            call = log_in(c, context, argc, argv, &reply);
        }
    } else if (!gate_is_closed(c) || code == COMMAND_CODE_QUIT) {
        c->gate.is_open &= code != COMMAND_CODE_RESET || argc > 1;
        return redirect_classify(c, context, argc, argv, args);
    } else if (command_check_form(argc, argv, &reply) != NULL) {
        if (code == COMMAND_CODE_RESET) {
            resp_simple(&reply, "RESET");
        } else {
            resp_error(&reply,
                       code == COMMAND_CODE_EXEC ? NOAUTH_EXEC : NOAUTH);
        }
    }
    if (buffer_size(&reply) > 0 && !reply.failed) {
        call = refuse(c, context, &reply);
    }
    buffer_close(&reply);
    return call;
}

/* A push-back client inherits its login (returns.h). */
static bool lacks_login(const struct caller *c)
{
    return c->settings.calls[SETTING_LOGIN] == NULL && !c->is_push_back_client;
}

bool gate_holds(const struct caller *c, const struct call *call)
{
    const struct call *before =
        LIST_ITEM(call->link.previous, struct call, link);

    return c->gateway->options.passwords != NULL && c->queue.n_sent > 0 &&
           (lacks_login(c) || (before->command != NULL &&
                               before->command->code == COMMAND_CODE_RESET));
}

bool gate_has_failed(const struct caller *c, struct bytes *reply)
{
    if (c->gateway->options.passwords == NULL ||
        call_is_local(caller_first(c)) ||
        !bytes_starts(*reply, bytes_of("-"))) {
        return false;
    }
    if (caller_first(c)->is_setting &&
        bytes_starts(*reply, bytes_of("-WRONGPASS ")) &&
        !names_other_user(c, caller_first(c))) {
        *reply = bytes_of("-WRONGPASS the cluster refuses the login of the "
                          "gateway; check its --cluster-user and "
                          "--cluster-password-file\r\n");
    }
    return lacks_login(c);
}

void gate_put_login(struct caller *c, struct node *node,
                    const struct link_head *head)
{
    const struct call *login = c->settings.calls[SETTING_LOGIN];
    struct bytes argv[3];

    if (names_other_user(c, login)) {
        frames_put(node, head, login->argc, call_args(login));
        return;
    }
    fill_login(c, argv);
    frames_put_texts(node, head, 3, argv);
}
