/* `concordctl subscribe` and `psubscribe`: print the messages of channels.
 *
 * A node keeps no message for a subscriber that has lost its connection. So the
 * verb subscribes again, and reports the gap on stderr. */
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cluster/client.h"
#include "cli/output/clock.h"
#include "cli/output/reader.h"
#include "cli/output/json_write.h"
#include "cli/output/text.h"
#include "cli/verb/verb.h"

/* After this much silence, send PING to find out whether the node hangs. */
enum { IDLE_MS = 1000 };

struct subscription {
    const struct invocation *in;
    struct client client;
    struct request command;
    uint64_t n_left; /* the messages left until --limit */
    struct err_info info;
};

/* ["message", channel, text] or ["pmessage", pattern, channel, text] */
static bool is_message(const redisReply *r)
{
    bool is_valid = r->type == REDIS_REPLY_ARRAY && r->elements >= 3;

    for (size_t i = 0; is_valid && i < r->elements; i++) {
        is_valid = r->element[i]->type == REDIS_REPLY_STRING;
    }
    return is_valid && strcmp(r->element[0]->str,
                              r->elements == 3 ? "message" : "pmessage") == 0;
}

static void print_message(const redisReply *message, bool json)
{
    const redisReply *channel = message->element[message->elements - 2];
    const redisReply *text = message->element[message->elements - 1];
    struct json_writer w = json_writer(stdout);

    if (json) {
        json_open(&w, NULL, '{');
        json_bytes(&w, "channel", channel->str, channel->len);
        json_bytes(&w, "message", text->str, text->len);
        json_close(&w, '}');
        return;
    }
    text_print_escaped(stdout, channel->str, channel->len);
    putchar('\t');
    text_print_escaped(stdout, text->str, text->len);
    putchar('\n');
}

/* Wait for the next reply; the caller frees it. Errors: as conn_call. */
static int next_reply(struct subscription *s, redisReply **reply)
{
    const char *args[] = {"PING"};
    const struct request ping = {1, args, NULL};
    struct conn *conn = &s->client.conn;
    int64_t idle_at_ms = clock_now_ms() + IDLE_MS;
    bool sent;
    int rc;

    while ((rc = conn_take_reply(conn, reply, &s->info)) == 0 &&
           *reply == NULL) {
        struct pollfd ready = {conn->redis->fd, POLLIN, 0};
        if (reader_is_gone() || clock_interrupted()) {
            return ERR_STOPPED;
        }
        if (poll(&ready, 1, clock_left_ms(idle_at_ms)) > 0) {
            idle_at_ms = clock_now_ms() + IDLE_MS;
            rc = conn_fill(conn, &s->info);
        } else if (clock_now_ms() >= idle_at_ms) {
            return conn_call(conn, &ping, clock_now_ms() + CLIENT_READ_TRY_MS,
                             reply, &sent, &s->info);
        }
        if (rc != 0) {
            break;
        }
    }
    return rc;
}

/* Print messages until the connection fails. Returns whether it has failed. */
static bool follow(struct subscription *s)
{
    while (s->n_left > 0 && !ferror(stdout)) {
        redisReply *reply = NULL;
        if (next_reply(s, &reply) != 0) {
            return !ferror(stdout);
        }
        if (is_message(reply)) {
            print_message(reply, verb_wants_json(s->in));
            s->n_left--;
        }
        freeReplyObject(reply);
    }
    return false;
}

static int run(struct subscription *s)
{
    char peer[ENDPOINT_TEXT_MAX];

    for (;;) {
        redisReply *reply = NULL;
        int code = client_call(&s->client, CLIENT_READ, &s->command,
                               verb_deadline_ms(s->in), &reply, &s->info);
        freeReplyObject(reply);
        if (code != EXIT_CODE_OK) {
            return verb_fail_call(s->in, code, &s->info);
        }
        (void)fprintf(stderr, "%s: listening at %s\n", s->in->verb->name,
                      endpoint_format(peer, &s->client.conn.peer));
        if (!follow(s)) {
            return verb_finish(EXIT_CODE_OK);
        }
        if (clock_interrupted()) {
            return verb_finish(EXIT_CODE_INTERRUPTED);
        }
        verb_fail(0, "%s; messages are lost until the next subscription",
                  s->info.message);
        client_disconnect(&s->client);
        clock_pause(CLIENT_PAUSE_MS, INT64_MAX);
    }
}

int verb_subscribe(const struct invocation *in)
{
    const char **args = calloc((size_t)in->n_args + 1, sizeof *args);
    struct subscription s = {.in = in, .command = {in->n_args + 1, args, NULL}};

    if (args == NULL) {
        return verb_fail(EXIT_CODE_REFUSED, "out of memory");
    }
    args[0] = in->verb->name;
    memcpy(args + 1, in->args, (size_t)in->n_args * sizeof *args);
    s.n_left = in->options.limit > 0 ? in->options.limit : UINT64_MAX;
    client_init(&s.client, &in->endpoints, in->options.direct);
    int code = run(&s);
    client_close(&s.client);
    free(args);
    return code;
}
