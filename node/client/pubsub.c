/* SUBSCRIBE and PSUBSCRIBE, which exist for the event +switch-master.
 *
 * Messages are queued after the replies to earlier requests, so that a client
 * that speaks RESP2 never takes one for a reply. */
#include "node/client/pubsub.h"

#include <stdlib.h>
#include <string.h>

#include "node/client/client.h"
#include "node/resp/resp.h"
#include "node/session/queue.h"

struct subscription {
    struct list_link link;
    bool is_pattern;
    struct bytes name; /* in the same allocation */
};

/* ---- subscriptions ---- */

static struct list *subscriptions_of(const struct session *session)
{
    return &client_of(session)->pubsub.subscriptions;
}

/* NULL: there is no such subscription. */
static struct subscription *find(struct session *session, bool is_pattern,
                                 struct bytes name)
{
    LIST_FOR_EACH (struct subscription, at, subscriptions_of(session), link) {
        if (at->is_pattern == is_pattern && at->name.size == name.size &&
            memcmp(at->name.data, name.data, name.size) == 0) {
            return at;
        }
    }
    return NULL;
}

unsigned session_n_subscriptions(const struct session *session, bool is_pattern)
{
    unsigned n = 0;
    LIST_FOR_EACH (struct subscription, at, subscriptions_of(session), link) {
        n += at->is_pattern == is_pattern;
    }
    return n;
}

static unsigned count(const struct session *session)
{
    return session_n_subscriptions(session, false) +
           session_n_subscriptions(session, true);
}

static void put_push(const struct session *session, size_t n,
                     struct buffer *reply)
{
    if (session->resp3) {
        buffer_printf(reply, ">%zu\r\n", n);
    } else {
        resp_array(reply, n);
    }
}

static void put_change(const struct session *session, const char *what,
                       struct bytes name, struct buffer *reply)
{
    put_push(session, 3, reply);
    resp_text(reply, what);
    if (name.data != NULL) {
        resp_bulk(reply, name.data, name.size);
    } else if (session->resp3) {
        buffer_printf(reply, "_\r\n");
    } else {
        resp_null(reply);
    }
    resp_integer(reply, count(session));
}

static bool subscribe(struct session *session, bool is_pattern,
                      struct bytes name)
{
    struct subscription *new;
    if (find(session, is_pattern, name) != NULL) {
        return true;
    }
    new = malloc(sizeof *new + name.size);
    if (new == NULL || count(session) == SESSION_SUBSCRIPTIONS_MAX) {
        free(new);
        return false;
    }
    memcpy(new + 1, name.data, name.size);
    *new = (struct subscription){
        .is_pattern = is_pattern,
        .name = {(const uint8_t *)(new + 1), name.size},
    };
    list_append(subscriptions_of(session), &new->link);
    return true;
}

static void unsubscribe(struct session *session, const char *what,
                        struct subscription *old, struct buffer *reply)
{
    list_remove(subscriptions_of(session), &old->link);
    put_change(session, what, old->name, reply);
    free(old);
}

static void unsubscribe_all(struct session *session, const char *what,
                            bool is_pattern, struct buffer *reply)
{
    struct list_link *next = subscriptions_of(session)->first;
    size_t from = buffer_size(reply);
    while (next != NULL) {
        struct subscription *at = LIST_ITEM(next, struct subscription, link);
        next = next->next;
        if (at->is_pattern == is_pattern) {
            unsubscribe(session, what, at, reply);
        }
    }
    if (buffer_size(reply) == from) {
        put_change(session, what, (struct bytes){NULL, 0}, reply);
    }
}

static void execute(struct session *session, const struct command *command,
                    uint32_t argc, const struct bytes *argv,
                    struct buffer *reply)
{
    bool is_pattern = command->code == COMMAND_CODE_PSUBSCRIBE ||
                      command->code == COMMAND_CODE_PUNSUBSCRIBE;
    bool begins = command->code == COMMAND_CODE_SUBSCRIBE ||
                  command->code == COMMAND_CODE_PSUBSCRIBE;
    char what[COMMAND_NAME_MAX];
    (void)command_name_lower(command->name, what);
    if (argc == 1) {
        unsubscribe_all(session, what, is_pattern, reply);
    }
    for (uint32_t i = 1; i < argc; i++) {
        struct subscription *at = find(session, is_pattern, argv[i]);
        if (!begins && at != NULL) {
            unsubscribe(session, what, at, reply);
        } else if (begins && !subscribe(session, is_pattern, argv[i])) {
            resp_errorf(reply, "ERR more than %d subscriptions",
                        SESSION_SUBSCRIPTIONS_MAX);
            return;
        } else {
            put_change(session, what, argv[i], reply);
        }
    }
}

static void submit(struct session *session, const struct command *command,
                   uint32_t argc, const struct bytes *argv)
{
    execute(session, command, argc, argv, &session->core->scratch);
    session_reply_scratch(session);
}

const struct handler pubsub_handler = {.submit = submit};

void session_subscribe_close(struct session *session)
{
    struct list *all = subscriptions_of(session);
    while (!list_is_empty(all)) {
        free(LIST_ITEM(list_pop(all), struct subscription, link));
    }
}

bool session_subscribed(struct session *session, const struct command *command,
                        uint32_t argc, const struct bytes *argv,
                        struct buffer *reply)
{
    char name[COMMAND_NAME_MAX];
    if (list_is_empty(subscriptions_of(session)) || session->resp3) {
        return false;
    }
    switch (command->code) {
    case COMMAND_CODE_SUBSCRIBE:
    case COMMAND_CODE_PSUBSCRIBE:
    case COMMAND_CODE_UNSUBSCRIBE:
    case COMMAND_CODE_PUNSUBSCRIBE:
    case COMMAND_CODE_QUIT:
    case COMMAND_CODE_RESET:
        return false;
    case COMMAND_CODE_PING:
        resp_array(reply, 2);
        resp_text(reply, "pong");
        resp_bulk(reply, argc > 1 ? argv[1].data : NULL,
                  argc > 1 ? argv[1].size : 0);
        return true;
    default:
        (void)command_name_lower(command->name, name);
        resp_errorf(reply,
                    "ERR Can't execute '%s': only (P|S)SUBSCRIBE / "
                    "(P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in "
                    "this context",
                    name);
        return true;
    }
}

/* ---- +switch-master ---- */

static void publish(struct session *session, const char *message)
{
    const struct bytes event = bytes_of(COMMAND_EVENT_SWITCH);
    struct buffer *out = &session->core->scratch;
    buffer_clear(out);
    LIST_FOR_EACH (struct subscription, at, subscriptions_of(session), link) {
        if (at->is_pattern) {
            put_push(session, 4, out);
            resp_text(out, "pmessage");
            resp_bulk(out, at->name.data, at->name.size);
        } else if (at->name.size == event.size &&
                   memcmp(at->name.data, event.data, event.size) == 0) {
            put_push(session, 3, out);
            resp_text(out, "message");
        } else {
            continue;
        }
        resp_bulk(out, event.data, event.size);
        resp_text(out, message);
    }
    if (buffer_size(out) > 0) {
        session_reply_scratch(session);
    }
}

void pubsub_publish(struct core *s, bool external, const char *message)
{
    LIST_FOR_EACH (struct session, at, &s->sessions.all, link) {
        if (at->external == external && !list_is_empty(subscriptions_of(at))) {
            publish(at, message);
        }
    }
}
