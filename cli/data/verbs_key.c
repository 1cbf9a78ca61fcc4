/* The verbs on keys: get put del incr exec. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "cli/cluster/kind.h"
#include "cli/data/fetch.h"
#include "cli/output/reply_print.h"
#include "cli/output/text.h"
#include "cli/verb/effect.h"
#include "node/command/command.h"
#include "node/store/store.h"

enum { VALUE_FILE_BYTES_MAX = STORE_VALUE_MAX };

/* Call the cluster; type is that of the expected reply, 0: any. Returns
 * EXIT_CODE_OK and a reply (caller frees), or reports the failure. */
static int call(const struct invocation *in, const struct request *command,
                int type, redisReply **reply)
{
    struct client client;
    struct err_info info = {0, ""};
    client_init(&client, &in->endpoints, in->options.direct);
    client.db = in->options.db;
    client.uses_once = !in->options.no_once;
    int code = client_call(&client, kind_of_request(command), command,
                           verb_deadline_ms(in), reply, &info);
    client_close(&client);
    if (code != EXIT_CODE_OK) {
        return verb_fail_call(in, code, &info);
    }
    if (type != 0 && (*reply)->type != type &&
        (*reply)->type != REDIS_REPLY_NIL) {
        freeReplyObject(*reply);
        return verb_fail(EXIT_CODE_REFUSED, "unexpected reply to %s",
                         command->args[0]);
    }
    return EXIT_CODE_OK;
}

/* Print a reply, as the member `name` in JSON, and free it. */
static int print_reply(const struct invocation *in, const char *name,
                       redisReply *reply, int code)
{
    if (verb_wants_json(in)) {
        struct json_writer w = json_writer(stdout);
        json_open(&w, NULL, '{');
        reply_print_json(&w, name, reply);
        json_close(&w, '}');
    } else {
        reply_print_text(stdout, reply, isatty(STDOUT_FILENO) != 0);
    }
    freeReplyObject(reply);
    return verb_finish(code);
}

/* Print a key that GET has refused for its type. */
static int get_collection(const struct invocation *in, struct client *client)
{
    struct value_writer writer = {.out = stdout,
                                  .format = verb_wants_json(in) ? RECORD_JSONL
                                                                : RECORD_TSV,
                                  .is_alone = true};
    struct fetch f = {
        .client = client, .writer = &writer, .timeout_ms = verb_timeout_ms(in)};
    if (in->options.raw) {
        return verb_fail(EXIT_CODE_REFUSED,
                         "--raw needs a string, but the key has another type");
    }
    int code = fetch_value(&f, bytes_of(in->args[0]), 0, NULL);
    value_write_close(&writer);
    if (code != EXIT_CODE_OK) {
        return verb_fail_call(in, code, &f.info);
    }
    if (f.n_module_keys > 0) {
        return verb_fail(EXIT_CODE_REFUSED, "the key has the type of a module");
    }
    if (f.n_changed > 0) {
        return verb_fail(
            EXIT_CODE_REFUSED,
            "the key changed while it was read, or could not be watched");
    }
    return writer.n_written > 0 ? verb_finish(code)
                                : verb_fail(EXIT_CODE_NOT_FOUND, "no such key");
}

int verb_get(const struct invocation *in)
{
    const char *args[] = {"GET", in->args[0]};
    struct request command = {2, args, NULL};
    struct err_info info = {0, ""};
    struct client client;
    redisReply *reply = NULL;
    client_init(&client, &in->endpoints, in->options.direct);
    client.db = in->options.db;
    int code = client_call(&client, CLIENT_READ, &command, verb_deadline_ms(in),
                           &reply, &info);
    if (code == EXIT_CODE_REFUSED &&
        strncmp(info.message, "WRONGTYPE", strlen("WRONGTYPE")) == 0) {
        code = get_collection(in, &client);
    } else if (code != EXIT_CODE_OK) {
        code = verb_fail_call(in, code, &info);
    }
    client_close(&client);
    if (reply == NULL) {
        return code;
    }
    if (reply->type != REDIS_REPLY_STRING && reply->type != REDIS_REPLY_NIL) {
        freeReplyObject(reply);
        return verb_fail(EXIT_CODE_REFUSED, "unexpected reply to GET");
    }
    if (reply->type == REDIS_REPLY_NIL) {
        code = EXIT_CODE_NOT_FOUND;
        if (!verb_wants_json(in)) {
            freeReplyObject(reply);
            return verb_fail(code, "no such key");
        }
    } else if (in->options.raw) {
        (void)fwrite(reply->str, 1, reply->len, stdout);
        freeReplyObject(reply);
        return verb_finish(code);
    }
    return print_reply(in, "value", reply, code);
}

/* Read a file, a pipe or stdin ("-"); the caller frees *data. */
static int read_value(const char *path, char **data, size_t *size)
{
    char block[64 * 1024];
    FILE *in = strcmp(path, "-") == 0 ? stdin : fopen(path, "rb");
    FILE *out = open_memstream(data, size);
    size_t total = 0;
    size_t n;
    if (in == NULL || out == NULL) {
        return verb_fail(EXIT_CODE_USAGE, "cannot open %s: %s", path,
                         strerror(errno));
    }
    while (total <= VALUE_FILE_BYTES_MAX &&
           (n = fread(block, 1, sizeof(block), in)) > 0) {
        total += fwrite(block, 1, n, out);
    }
    bool failed = ferror(in) || ferror(out);
    if (fclose(out) != 0 || failed) {
        return verb_fail(EXIT_CODE_REFUSED, "cannot read %s: %s", path,
                         strerror(errno));
    }
    if (in != stdin) {
        fclose(in);
    }
    return total <= VALUE_FILE_BYTES_MAX
               ? EXIT_CODE_OK
               : verb_fail(EXIT_CODE_USAGE,
                           "%s is larger than 64 MiB plus 64 KiB", path);
}

int verb_put(const struct invocation *in)
{
    const char *path = in->options.value_file;
    char ttl[TEXT_NUMBER_MAX];
    char *data = NULL;
    const char *args[] = {"SET", in->args[0], in->args[1], "PX", ttl};
    size_t sizes[] = {3, strlen(in->args[0]), 0, 2, 0};
    struct request command = {in->options.ttl_ms > 0 ? 5 : 3, args, sizes};
    redisReply *reply;
    int code = EXIT_CODE_OK;
    if ((path != NULL) != (in->n_args == 1)) {
        return verb_fail(EXIT_CODE_USAGE,
                         "'put' needs either VALUE or --value-file");
    }
    sizes[4] =
        (size_t)snprintf(ttl, sizeof(ttl), "%" PRId64, in->options.ttl_ms);
    if (path != NULL) {
        code = read_value(path, &data, &sizes[2]);
        args[2] = data;
    } else {
        sizes[2] = strlen(in->args[1]);
    }
    if (code == EXIT_CODE_OK) {
        code = call(in, &command, REDIS_REPLY_STATUS, &reply);
    }
    free(data);
    return code == EXIT_CODE_OK ? print_reply(in, "result", reply, code) : code;
}

int verb_del(const struct invocation *in)
{
    if (in->options.prefix || in->options.match != NULL ||
        in->options.dry_run) {
        return verb_del_walk(in);
    }
    redisReply *reply;
    const char **args = calloc((size_t)in->n_args + 1, sizeof(*args));
    struct request command = {in->n_args + 1, args, NULL};
    if (args == NULL) {
        return verb_fail(EXIT_CODE_REFUSED, "out of memory");
    }
    args[0] = "DEL";
    memcpy(args + 1, in->args, (size_t)in->n_args * sizeof(*args));
    int code = call(in, &command, REDIS_REPLY_INTEGER, &reply);
    free(args);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (reply->integer == 0) {
        effect_warn_literal(in);
        code = EXIT_CODE_NOT_FOUND;
    }
    return print_reply(in, "deleted", reply, code);
}

int verb_incr(const struct invocation *in)
{
    const char *args[] = {"INCRBY", in->args[0],
                          in->n_args > 1 ? in->args[1] : "1"};
    struct request command = {3, args, NULL};
    redisReply *reply;
    int code = call(in, &command, REDIS_REPLY_INTEGER, &reply);
    return code == EXIT_CODE_OK ? print_reply(in, "value", reply, code) : code;
}

/* Report a command that only prepares later ones of its connection: its OK
 * would suggest that the next `exec` is affected. */
static bool refuses_alone(const char *name)
{
    bool selects = strcasecmp(name, "SELECT") == 0;
    if (!selects && strcasecmp(name, "MULTI") != 0 &&
        strcasecmp(name, "WATCH") != 0) {
        return false;
    }
    (void)verb_fail(EXIT_CODE_USAGE,
                    "%s has no effect, as each 'exec' has its own connection; "
                    "use %s",
                    name, selects ? "--db" : "'concordctl shell'");
    return true;
}

bool verb_exec_knows(const char *name, const char *subcommand)
{
    const struct command *c = command_find(bytes_of(name));
    return c != NULL &&
           (subcommand == NULL ||
            command_subcommand_find(c, bytes_of(subcommand)) != NULL);
}

int verb_exec(const struct invocation *in)
{
    struct request command = {in->n_args, (const char **)in->args, NULL};
    redisReply *reply;
    if (verb_refuses(in->args[0], in->n_args > 1 ? in->args[1] : NULL) ||
        refuses_alone(in->args[0])) {
        return EXIT_CODE_USAGE;
    }
    int code = call(in, &command, 0, &reply);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (!verb_wants_json(in) && isatty(STDOUT_FILENO) &&
        reply_print_report(stdout, in->args, in->n_args, reply, true)) {
        freeReplyObject(reply);
        return verb_finish(code);
    }
    code = reply->type == REDIS_REPLY_NIL ? EXIT_CODE_NOT_FOUND : code;
    return print_reply(in, "reply", reply, code);
}
