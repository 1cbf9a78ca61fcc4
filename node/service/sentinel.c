/* What clients of Redis Sentinel expect besides the replies of
 * sentinel_command.c.
 *
 * SENTINEL waits for a leader, at most SENTINEL_WAIT_MS: clients that ask right
 * after a failure then need not ask again.
 *
 * SUBSCRIBE and PSUBSCRIBE exist for the event +switch-master. Its message is
 * "<name> <old host> <old port> <new host> <new port>". Messages are queued
 * after the replies to earlier requests, so that a client that speaks RESP2
 * never takes one for a reply. */
#include "node/service/private.h"

#include <stdlib.h>
#include <string.h>

#include "node/resp/resp.h"

struct subscription {
    struct subscription *next;
    bool is_pattern;
    struct bytes name; /* in the same allocation */
};

/* ---- SENTINEL ---- */

static void sentinel_poll(struct operation *o)
{
    struct request *r = o->request;
    struct service *s = r->service;
    if (replica_leader(s->replica) == 0 && !s->drained &&
        service_now_ms(s) < o->as.sentinel.deadline_ms) {
        operation_due(o, o->as.sentinel.deadline_ms);
        return;
    }
    s->local(s->local_ctx, r->command, r->resp3, r->argc, r->argv, &r->reply);
    operation_done(o);
}

void sentinel_begin(struct request *r)
{
    struct operation *o;
    if (operation_new(r, sentinel_poll, &o) != 0) {
        request_error(r, "ERR out of memory");
        return;
    }
    o->as.sentinel.deadline_ms = service_now_ms(r->service) + SENTINEL_WAIT_MS;
    sentinel_poll(o);
}

/* ---- subscriptions ---- */

/* The link to the subscription, or the last one. */
static struct subscription **find(struct session *session, bool is_pattern,
                                  struct bytes name)
{
    struct subscription **at = &session->subscriptions;
    while (*at != NULL &&
           ((*at)->is_pattern != is_pattern || (*at)->name.size != name.size ||
            memcmp((*at)->name.data, name.data, name.size) != 0)) {
        at = &(*at)->next;
    }
    return at;
}

unsigned session_n_subscriptions(const struct session *session, bool is_pattern)
{
    unsigned n = 0;
    for (const struct subscription *at = session->subscriptions; at != NULL;
         at = at->next) {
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
    struct subscription **at = find(session, is_pattern, name);
    struct subscription *new;
    if (*at != NULL) {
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
    *at = new;
    return true;
}

static void unsubscribe(struct session *session, const char *what,
                        struct subscription **at, struct buffer *reply)
{
    struct subscription *old = *at;
    *at = old->next;
    put_change(session, what, old->name, reply);
    free(old);
}

static void unsubscribe_all(struct session *session, const char *what,
                            bool is_pattern, struct buffer *reply)
{
    struct subscription **at = &session->subscriptions;
    size_t from = buffer_size(reply);
    while (*at != NULL) {
        if ((*at)->is_pattern == is_pattern) {
            unsubscribe(session, what, at, reply);
        } else {
            at = &(*at)->next;
        }
    }
    if (buffer_size(reply) == from) {
        put_change(session, what, (struct bytes){NULL, 0}, reply);
    }
}

void session_subscribe(struct session *session, const struct command *command,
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
        struct subscription **at = find(session, is_pattern, argv[i]);
        if (!begins && *at != NULL) {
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

void session_subscribe_close(struct session *session)
{
    while (session->subscriptions != NULL) {
        struct subscription *old = session->subscriptions;
        session->subscriptions = old->next;
        free(old);
    }
}

bool session_subscribed(struct session *session, const struct command *command,
                        uint32_t argc, const struct bytes *argv,
                        struct buffer *reply)
{
    char name[COMMAND_NAME_MAX];
    if (session->subscriptions == NULL || session->resp3) {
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
    struct buffer *out = &session->service->scratch;
    buffer_clear(out);
    for (const struct subscription *at = session->subscriptions; at != NULL;
         at = at->next) {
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
        (void)session_reply_scratch(session);
    }
}

void sentinel_leader_changed(struct service *s)
{
    uint64_t leader = s->replica != NULL ? replica_leader(s->replica) : 0;
    struct address old, new;
    struct buffer message;
    const char *address;
    if (leader == 0 || leader == s->sentinel.leader_id ||
        s->options.client_address == NULL) {
        return;
    }
    address = s->options.client_address(s->local_ctx, leader);
    if (address_parse(address, &new, NULL) != 0) {
        return; /* not known yet: the next event tries again */
    }
    old = s->sentinel.address;
    s->sentinel.address = new;
    s->sentinel.leader_id = leader;
    if (old.host[0] == '\0') {
        return; /* the first leader that this node knows */
    }
    buffer_init(&message);
    buffer_printf(&message, "%s %s %s %s %s", s->options.cluster_name, old.host,
                  old.port, new.host, new.port);
    buffer_append(&message, "", 1);
    for (struct session *at = s->sessions.first; at != NULL && !message.failed;
         at = at->next) {
        if (at->subscriptions != NULL) {
            publish(at, (const char *)buffer_data(&message));
        }
    }
    buffer_close(&message);
}
