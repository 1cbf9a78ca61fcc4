/* `concordctl mget`, which has existed since release 0.1: prints several keys
 * with their values. */
#include <stdlib.h>
#include <string.h>

#include "cli/cluster/client.h"
#include "cli/output/json_write.h"
#include "cli/output/text.h"
#include "cli/verb/verb.h"

/* value is NULL if the key is missing. */
static void print_pair(const struct invocation *in, struct json_writer *w,
                       const char *key, const redisReply *value)
{
    char shown[80];

    if (verb_wants_json(in)) {
        json_open(w, NULL, '{');
        json_bytes(w, "key", key, strlen(key));
        if (value != NULL) {
            json_bytes(w, "value", value->str, value->len);
        } else {
            json_null(w, "value");
        }
        json_close(w, '}');
    } else if (value != NULL) {
        text_print_escaped(stdout, key, strlen(key));
        putchar('\t');
        text_print_escaped(stdout, value->str, value->len);
        putchar('\n');
    } else {
        verb_fail(EXIT_CODE_NOT_FOUND, "no such key: %s",
                  err_escape(shown, sizeof shown, key, strlen(key)));
    }
}

static int print_pairs(const struct invocation *in, const redisReply *values)
{
    struct json_writer w = json_writer(stdout);
    int code = EXIT_CODE_OK;

    if (values->type != REDIS_REPLY_ARRAY ||
        values->elements != (size_t)in->n_args) {
        return verb_fail(EXIT_CODE_REFUSED, "unexpected reply to MGET");
    }
    if (verb_wants_json(in)) {
        json_open(&w, NULL, '[');
    }
    for (int i = 0; i < in->n_args; i++) {
        bool found = values->element[i]->type == REDIS_REPLY_STRING;

        print_pair(in, &w, in->args[i], found ? values->element[i] : NULL);
        code = found ? code : EXIT_CODE_NOT_FOUND;
    }
    if (verb_wants_json(in)) {
        json_close(&w, ']');
    }
    return code;
}

int verb_mget(const struct invocation *in)
{
    const char **args = calloc((size_t)in->n_args + 1, sizeof *args);
    struct request command = {in->n_args + 1, args, NULL};
    struct err_info info = {0, ""};
    struct client client;
    redisReply *reply;
    int code;

    if (args == NULL) {
        return verb_fail(EXIT_CODE_REFUSED, "out of memory");
    }
    args[0] = "MGET";
    memcpy(args + 1, in->args, (size_t)in->n_args * sizeof *args);
    client_init(&client, &in->endpoints, in->options.direct);
    client.db = in->options.db;
    code = client_call(&client, CLIENT_READ, &command, verb_deadline_ms(in),
                       &reply, &info);
    client_close(&client);
    free(args);
    if (code != EXIT_CODE_OK) {
        return verb_fail_call(in, code, &info);
    }
    code = print_pairs(in, reply);
    freeReplyObject(reply);
    return verb_finish(code);
}
