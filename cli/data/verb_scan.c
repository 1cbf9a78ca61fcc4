/* The verb scan: list keys, with or without their values. */
#include <stdlib.h>
#include <string.h>

#include "cli/cluster/client.h"
#include "cli/cluster/scan.h"
#include "cli/data/fetch.h"
#include "cli/output/clock.h"
#include "cli/output/json_write.h"
#include "cli/verb/verb.h"

struct scan_verb {
    const struct invocation *in;
    struct client client;
    struct scan scan;
    uint64_t n_left; /* until --limit */
    struct err_info info;
};

/* A glob pattern for all keys that begin with prefix (caller frees). */
static char *prefix_pattern(const char *prefix)
{
    char *pattern = malloc(2 * strlen(prefix) + 2);
    char *to = pattern;
    for (; pattern != NULL && *prefix != '\0'; prefix++) {
        if (strchr("*?[]\\", *prefix) != NULL) {
            *to++ = '\\';
        }
        *to++ = *prefix;
    }
    if (pattern != NULL) {
        memcpy(to, "*", 2);
    }
    return pattern;
}

static void print_key(const struct invocation *in, const redisReply *key,
                      const redisReply *value)
{
    struct json_writer w = json_writer(stdout);
    struct record r = {.key = key->str, .key_size = key->len};
    if (value != NULL) {
        r.value = value->str;
        r.value_size = value->len;
        record_write(stdout, verb_wants_json(in) ? RECORD_JSONL : RECORD_TSV,
                     &r);
    } else if (verb_wants_json(in)) {
        json_open(&w, NULL, '{');
        json_bytes(&w, "key", key->str, key->len);
        json_close(&w, '}');
    } else {
        text_print_escaped(stdout, key->str, key->len);
        putchar('\n');
    }
}

/* Get the values of an array of keys; the caller frees the reply. */
static int get_values(struct scan_verb *s, const redisReply *keys,
                      redisReply **reply)
{
    size_t n = keys->elements + 1;
    const char **args = calloc(n, sizeof(*args));
    size_t *sizes = calloc(n, sizeof(*sizes));
    int code = EXIT_CODE_REFUSED;
    if (args == NULL || sizes == NULL) {
        err_set(&s->info, ERR_NOMEM, "out of memory");
    } else {
        struct request command = {(int)n, args, sizes};
        args[0] = "MGET";
        sizes[0] = strlen(args[0]);
        for (size_t i = 1; i < n; i++) {
            args[i] = keys->element[i - 1]->str;
            sizes[i] = keys->element[i - 1]->len;
        }
        code = client_call(&s->client, CLIENT_READ, &command,
                           verb_deadline_ms(s->in), reply, &s->info);
    }
    free(args);
    free(sizes);
    if (code == EXIT_CODE_OK && ((*reply)->type != REDIS_REPLY_ARRAY ||
                                 (*reply)->elements != keys->elements)) {
        err_set(&s->info, ERR_PROTOCOL, "unexpected reply to MGET");
        return EXIT_CODE_REFUSED;
    }
    return code;
}

/* Print a key for which MGET has no value: a collection, unless it is gone. */
static int print_collection(struct scan_verb *s, const redisReply *key)
{
    struct value_writer writer = {
        .out = stdout,
        .format = verb_wants_json(s->in) ? RECORD_JSONL : RECORD_TSV};
    struct fetch f = {.client = &s->client,
                      .writer = &writer,
                      .timeout_ms = verb_timeout_ms(s->in)};
    int code = fetch_value(
        &f, (struct bytes){(const uint8_t *)key->str, key->len}, 0, NULL);
    s->info = f.info;
    s->n_left -= writer.n_written;
    value_write_close(&writer);
    return code;
}

/* Print the keys of one reply. With --values, a key that was deleted since is
 * left out. */
static int print_page(struct scan_verb *s, const redisReply *keys)
{
    redisReply *values = NULL;
    int code = s->in->options.values && keys->elements > 0
                   ? get_values(s, keys, &values)
                   : EXIT_CODE_OK;
    for (size_t i = 0;
         code == EXIT_CODE_OK && i < keys->elements && s->n_left > 0; i++) {
        const redisReply *value = values == NULL ? NULL : values->element[i];
        if (value == NULL || value->type == REDIS_REPLY_STRING) {
            print_key(s->in, keys->element[i], value);
            s->n_left--;
        } else {
            code = print_collection(s, keys->element[i]);
        }
    }
    freeReplyObject(values);
    return code;
}

static int scan_page(struct scan_verb *s)
{
    struct request command;
    redisReply *reply = NULL;
    const redisReply *keys;
    scan_command(&s->scan, &command);
    int code = client_call(&s->client, CLIENT_READ, &command,
                           verb_deadline_ms(s->in), &reply, &s->info);
    if (code == EXIT_CODE_REFUSED && scan_refused(&s->scan, &s->info) == 0) {
        return EXIT_CODE_OK;
    }
    if (code == EXIT_CODE_OK) {
        code = scan_take(&s->scan, reply, &keys, &s->info) > 0
                   ? print_page(s, keys)
                   : EXIT_CODE_REFUSED;
    }
    freeReplyObject(reply);
    return code;
}

int verb_scan(const struct invocation *in)
{
    struct scan_verb s = {.in = in, .info = {0, ""}};
    char *prefix = in->n_args > 0 ? prefix_pattern(in->args[0]) : NULL;
    int code = EXIT_CODE_OK;
    if (prefix != NULL && in->options.match != NULL) {
        free(prefix);
        return verb_fail(EXIT_CODE_USAGE, "use either PREFIX or --match");
    }
    s.n_left = in->options.limit > 0 ? in->options.limit : UINT64_MAX;
    client_init(&s.client, &in->endpoints, in->options.direct);
    s.client.db = in->options.db;
    scan_init(&s.scan, prefix != NULL ? prefix : in->options.match);
    while (code == EXIT_CODE_OK && s.n_left > 0 && !s.scan.done &&
           !ferror(stdout)) {
        code = clock_interrupted() ? EXIT_CODE_INTERRUPTED : scan_page(&s);
    }
    scan_close(&s.scan);
    client_close(&s.client);
    free(prefix);
    return code == EXIT_CODE_OK ? verb_finish(code)
                                : verb_fail_call(in, code, &s.info);
}
