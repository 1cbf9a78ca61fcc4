/* The verbs that walk over keys: scan, and del of many keys. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cluster/client.h"
#include "cli/cluster/scan.h"
#include "cli/data/fetch.h"
#include "cli/data/prefix.h"
#include "cli/output/clock.h"
#include "cli/output/json_write.h"
#include "cli/verb/effect.h"
#include "node/resp/resp.h"

struct scan_verb {
    const struct invocation *in;
    struct client client;
    struct fetch fetch; /* keeps the denied commands between keys */
    struct scan scan;
    /* Print or delete a page of keys. Returns an exit code. */
    int (*take_page)(struct scan_verb *s, const redisReply *keys);
    uint64_t n_left;        /* until --limit */
    uint64_t n_collections; /* printed with their elements */
    uint64_t n_inexact;     /* values that are omitted, or may be incomplete */
    uint64_t n_deleted;
    bool is_exact; /* an argument is a whole key, not a prefix */
    bool has_found;
    bool needs_header; /* --long on a terminal, until the first key */
    struct err_info info;
};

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

/* Call a command with an array of keys; the caller frees the reply. */
static int call_on_keys(struct scan_verb *s, const char *name,
                        const redisReply *keys, redisReply **reply)
{
    size_t n = keys->elements + 1;
    const char **args = calloc(n, sizeof(*args));
    size_t *sizes = calloc(n, sizeof(*sizes));
    int code = EXIT_CODE_REFUSED;
    if (args == NULL || sizes == NULL) {
        err_set(&s->info, ERR_NOMEM, "out of memory");
    } else {
        struct request command = {(int)n, args, sizes};
        args[0] = name;
        sizes[0] = strlen(args[0]);
        for (size_t i = 1; i < n; i++) {
            args[i] = keys->element[i - 1]->str;
            sizes[i] = keys->element[i - 1]->len;
        }
        code = client_call(&s->client, client_kind_of(name), &command,
                           verb_deadline_ms(s->in), reply, &s->info);
    }
    free(args);
    free(sizes);
    return code;
}

static int get_values(struct scan_verb *s, const redisReply *keys,
                      redisReply **reply)
{
    int code = call_on_keys(s, "MGET", keys, reply);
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
    struct fetch *f = &s->fetch;
    f->client = &s->client;
    f->writer = &writer;
    f->timeout_ms = verb_timeout_ms(s->in);
    int code = fetch_value(
        f, (struct bytes){(const uint8_t *)key->str, key->len}, 0, NULL);
    f->writer = NULL;
    s->info = f->info;
    s->n_left -= writer.n_written;
    s->n_collections += writer.n_written;
    s->n_inexact = f->n_changed + f->n_module_keys;
    value_write_close(&writer);
    return code;
}

/* Print the keys of one reply. With --values, a key that was deleted since is
 * left out. */
static int print_page(struct scan_verb *s, const redisReply *keys)
{
    redisReply *values = NULL;
    int code =
        s->in->options.values ? get_values(s, keys, &values) : EXIT_CODE_OK;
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

/* ---- --long ---- */

/* Ask for n_facts facts of each key in one transaction, which only reads and so
 * can be repeated. The caller frees the reply. */
static int ask_facts(struct scan_verb *s, const redisReply *keys,
                     size_t n_facts, redisReply **reply)
{
    static const char *const names[] = {"TYPE", "PTTL", "REVISION"};
    int64_t deadline_ms = verb_deadline_ms(s->in);
    size_t n = keys->elements * n_facts;
    struct buffer text = {0};
    int code = EXIT_CODE_UNKNOWN;
    for (size_t i = 0; i < n; i++) {
        const redisReply *key = keys->element[i / n_facts];
        resp_array(&text, 2);
        resp_bulk(&text, names[i % n_facts], strlen(names[i % n_facts]));
        resp_bulk(&text, key->str, key->len);
    }
    if (text.failed) {
        err_set(&s->info, ERR_NOMEM, "out of memory");
        code = EXIT_CODE_REFUSED;
    }
    while (code == EXIT_CODE_UNKNOWN && clock_now_ms() < deadline_ms) {
        int64_t limit_ms = clock_now_ms() + CLIENT_READ_TRY_MS;
        code = client_call_transaction(
            &s->client, buffer_bytes(&text), n,
            limit_ms < deadline_ms ? limit_ms : deadline_ms, reply, &s->info);
        code = code == EXIT_CODE_UNREACHABLE ? EXIT_CODE_UNKNOWN : code;
    }
    buffer_close(&text);
    if (code == EXIT_CODE_UNKNOWN) {
        err_set(&s->info, ERR_AGAIN, "no reply within --timeout");
        return EXIT_CODE_UNREACHABLE;
    }
    bool is_valid = code != EXIT_CODE_OK || (*reply)->elements == n;
    for (size_t i = 0; code == EXIT_CODE_OK && is_valid && i < n; i++) {
        is_valid =
            (*reply)->element[i]->type ==
            (i % n_facts == 0 ? REDIS_REPLY_STATUS : REDIS_REPLY_INTEGER);
    }
    if (!is_valid) {
        err_set(&s->info, ERR_PROTOCOL,
                "unexpected reply to TYPE, PTTL or REVISION");
        return EXIT_CODE_REFUSED;
    }
    return code;
}

/* A negative number is absent. */
static void print_facts(const struct invocation *in, const redisReply *key,
                        const redisReply *type, int64_t ttl_ms,
                        int64_t revision)
{
    const char *const names[] = {"ttl_ms", "revision"};
    const int64_t numbers[] = {ttl_ms, revision};
    struct json_writer w = json_writer(stdout);
    char text[TEXT_NUMBER_MAX];
    if (verb_wants_json(in)) {
        json_open(&w, NULL, '{');
        json_bytes(&w, "key", key->str, key->len);
        json_bytes(&w, "type", type->str, type->len);
        for (size_t i = 0; i < 2; i++) {
            if (numbers[i] < 0) {
                json_null(&w, names[i]);
            } else {
                json_int(&w, names[i], numbers[i]);
            }
        }
        json_close(&w, '}');
        return;
    }
    text_print_escaped(stdout, key->str, key->len);
    putchar('\t');
    text_print_escaped(stdout, type->str, type->len);
    printf("\t%s\t", ttl_ms < 0 ? "-" : text_duration(text, ttl_ms));
    if (revision < 0) {
        puts("-");
    } else {
        printf("%" PRId64 "\n", revision);
    }
}

/* A key that was deleted since the scan is left out. Redis has no revisions. */
static int print_long_page(struct scan_verb *s, const redisReply *keys)
{
    bool is_redis =
        s->client.info.role == INFO_ROLE_NONE && !s->client.conn.lacks_info;
    size_t n_facts = is_redis ? 2 : 3;
    redisReply *reply = NULL;
    int code = ask_facts(s, keys, n_facts, &reply);
    for (size_t i = 0;
         code == EXIT_CODE_OK && i < keys->elements && s->n_left > 0; i++) {
        redisReply **facts = reply->element + i * n_facts;
        if (strcmp(facts[0]->str, "none") != 0) {
            if (s->needs_header) {
                puts("KEY\tTYPE\tTTL\tREVISION");
                s->needs_header = false;
            }
            print_facts(s->in, keys->element[i], facts[0], facts[1]->integer,
                        is_redis ? -1 : facts[2]->integer);
            s->n_left--;
        }
    }
    freeReplyObject(reply);
    return code;
}

/* ---- the verbs ---- */

static int delete_page(struct scan_verb *s, const redisReply *keys)
{
    redisReply *reply = NULL;
    int code = call_on_keys(s, "DEL", keys, &reply);
    s->n_deleted += code == EXIT_CODE_OK ? (uint64_t)reply->integer : 0;
    freeReplyObject(reply);
    return code;
}

static int preview_page(struct scan_verb *s, const redisReply *keys)
{
    s->n_deleted += keys->elements;
    return verb_wants_json(s->in) ? EXIT_CODE_OK : print_page(s, keys);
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
        s->scan.is_ordered = s->client.info.node_id != 0;
        int rc = scan_take(&s->scan, reply, &keys, &s->info);
        s->has_found |= rc > 0 && keys->elements > 0;
        code = rc < 0                         ? EXIT_CODE_REFUSED
               : rc > 0 && keys->elements > 0 ? s->take_page(s, keys)
                                              : EXIT_CODE_OK;
    }
    freeReplyObject(reply);
    return code;
}

/* Visit the keys with this prefix; if it is NULL, those of --match. */
static int walk(struct scan_verb *s, const char *prefix)
{
    const struct invocation *in = s->in;
    char *pattern = prefix != NULL ? prefix_pattern(prefix, s->is_exact) : NULL;
    int code = EXIT_CODE_OK;
    if (prefix != NULL && pattern == NULL) {
        err_set(&s->info, ERR_NOMEM, "out of memory");
        return EXIT_CODE_REFUSED;
    }
    s->n_left = in->options.limit > 0 ? in->options.limit : UINT64_MAX;
    client_init(&s->client, &in->endpoints, in->options.direct);
    s->client.db = in->options.db;
    s->client.is_strict = in->options.timeout_ms > 0;
    s->client.uses_once = s->take_page == delete_page && !in->options.no_once;
    const struct option_list of_prefix = {{pattern}, 1};
    scan_init(&s->scan, prefix != NULL ? &of_prefix : &in->options.matches);
    while (code == EXIT_CODE_OK && s->n_left > 0 && !s->scan.done &&
           !ferror(stdout)) {
        code = clock_interrupted() ? EXIT_CODE_INTERRUPTED : scan_page(s);
    }
    scan_close(&s->scan);
    client_close(&s->client);
    free(pattern);
    return code;
}

int verb_scan(const struct invocation *in)
{
    struct scan_verb s = {.in = in,
                          .take_page = in->options.is_long ? print_long_page
                                                           : print_page};
    if (in->n_args > 0 && in->options.match != NULL) {
        return verb_fail(EXIT_CODE_USAGE, "use either PREFIX or --match");
    }
    if (in->options.is_long && in->options.values) {
        return verb_fail(EXIT_CODE_USAGE, "use either --long or --values");
    }
    s.needs_header =
        in->options.is_long && !verb_wants_json(in) && isatty(STDOUT_FILENO);
    int code = walk(&s, in->n_args > 0 ? in->args[0] : NULL);
    if (code == EXIT_CODE_OK && !s.has_found) {
        effect_warn_literal(in);
    }
    if (s.n_collections > 0 && !verb_wants_json(in)) {
        verb_fail(0,
                  "%" PRIu64 " keys are collections, which 'import' cannot "
                  "rebuild from these lines; to copy keys, use 'export'",
                  s.n_collections);
    }
    if (code == EXIT_CODE_OK && s.n_inexact > 0) {
        return verb_fail(
            EXIT_CODE_REFUSED,
            "%" PRIu64
            " values are incomplete: they have the type of a module, changed "
            "while they were read, or could not be watched",
            s.n_inexact);
    }
    return code == EXIT_CODE_OK ? verb_finish(code)
                                : verb_fail_call(in, code, &s.info);
}

/* Whether another argument selects all keys of argument i. Of equal arguments,
 * the first counts. */
static bool is_covered(const struct scan_verb *s, int i)
{
    char **args = s->in->args;
    for (int j = 0; j < s->in->n_args; j++) {
        size_t size = strlen(args[j]);
        if (strncmp(args[i], args[j], size) == 0 &&
            (args[i][size] == '\0' ? j < i : !s->is_exact)) {
            return true;
        }
    }
    return false;
}

int verb_del_walk(const struct invocation *in)
{
    const struct options *o = &in->options;
    struct scan_verb s = {.in = in,
                          .take_page = o->dry_run ? preview_page : delete_page,
                          .is_exact = !o->prefix};
    struct json_writer w = json_writer(stdout);
    int code = EXIT_CODE_OK;
    if (o->prefix && o->match != NULL) {
        return verb_fail(EXIT_CODE_USAGE, "use either --prefix or --match");
    }
    for (unsigned i = 0; i < o->matches.n_items; i++) {
        const char *pattern = o->matches.items[i];
        if (pattern[strspn(pattern, "*")] == '\0') { /* as from "$UNSET*" */
            return verb_fail(EXIT_CODE_USAGE,
                             "the pattern is only *; to delete all "
                             "keys, use 'concordctl flushdb'");
        }
    }
    for (int i = 0; i < in->n_args && o->prefix; i++) {
        if (in->args[i][0] == '\0') { /* as from an unset variable */
            return verb_fail(EXIT_CODE_USAGE,
                             "the prefix is empty; to delete "
                             "all keys, use 'concordctl flushdb'");
        }
    }
    if (o->match != NULL) {
        code = walk(&s, NULL);
    }
    for (int i = 0; i < in->n_args && code == EXIT_CODE_OK; i++) {
        code = o->dry_run && is_covered(&s, i) ? code : walk(&s, in->args[i]);
    }
    if (code != EXIT_CODE_OK) {
        return verb_fail(code, "%s stopped after %" PRIu64 " keys: %s",
                         o->dry_run ? "the dry run" : "del", s.n_deleted,
                         code == EXIT_CODE_INTERRUPTED ? "interrupted"
                                                       : s.info.message);
    }
    if (!s.has_found) {
        effect_warn_literal(in);
    }
    if (verb_wants_json(in)) {
        json_open(&w, NULL, '{');
        json_uint(&w, "deleted", s.n_deleted);
        if (o->dry_run) {
            json_bool(&w, "dry_run", true);
        }
        json_close(&w, '}');
    } else if (o->dry_run && !ferror(stdout)) { /* else the walk ended early */
        verb_fail(0, "would delete %" PRIu64 " key%s", s.n_deleted,
                  s.n_deleted == 1 ? "" : "s");
    } else {
        printf("%" PRIu64 "\n", s.n_deleted);
    }
    return verb_finish(s.n_deleted > 0 ? EXIT_CODE_OK : EXIT_CODE_NOT_FOUND);
}
