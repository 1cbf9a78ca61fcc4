/* `concordctl watch`: print the changes of the keys with a prefix.
 *
 * Each reply to the command CHANGES, a page, lists changes and names the
 * revision to ask for next, and any node can continue from it. So a failure can
 * neither skip nor repeat a change. */
#include <inttypes.h>
#include <string.h>

#include "cli/cluster/client.h"
#include "cli/cluster/view.h"
#include "cli/output/clock.h"
#include "cli/output/reader.h"
#include "cli/output/json_write.h"
#include "cli/output/text.h"
#include "cli/verb/effect.h"
#include "cli/verb/match.h"
#include "util/byte.h"

/* The BLOCK time of each CHANGES call. It is short, so that a hanging node is
 * noticed soon, and so that the revision in `after` stays recent. */
#define WATCH_BLOCK_MS "1000"

struct watch {
    const struct invocation *in;
    struct client client;
    struct bytes prefix;
    uint64_t after;  /* all changes through this revision are printed */
    uint64_t n_left; /* the changes left until --limit */
    struct err_info info;
};

static int fail_reply(struct watch *w, const char *command)
{
    err_set(&w->info, ERR_PROTOCOL, "unexpected reply to %s", command);
    return EXIT_CODE_REFUSED;
}

static int ask_revision(struct watch *w)
{
    const char *args[] = {"REVISION"};
    struct request command = {1, args, NULL};
    redisReply *reply = NULL;
    int code = client_call(&w->client, CLIENT_READ, &command,
                           verb_deadline_ms(w->in), &reply, &w->info);

    if (code == EXIT_CODE_OK && reply->type != REDIS_REPLY_INTEGER) {
        code = fail_reply(w, args[0]);
    } else if (code == EXIT_CODE_OK) {
        w->after = (uint64_t)reply->integer;
        (void)fprintf(stderr, "watch: following revision %" PRIu64 "\n",
                      w->after);
    }
    freeReplyObject(reply);
    return code;
}

static int ask_page(struct watch *w, struct client *client, int64_t deadline_ms,
                    redisReply **reply)
{
    char after[TEXT_NUMBER_MAX];
    const char *args[] = {"CHANGES",   (const char *)w->prefix.data,
                          "AFTER",     after,
                          "BLOCK",     WATCH_BLOCK_MS,
                          "WITHVALUES"};
    size_t sizes[sizeof args / sizeof *args];
    struct request command = {w->in->options.values ? 7 : 6, args, sizes};

    (void)snprintf(after, sizeof after, "%" PRIu64, w->after);
    for (int i = 0; i < command.n_args; i++) {
        sizes[i] = i == 1 ? w->prefix.size : strlen(args[i]);
    }
    w->info = (struct err_info){0, ""};
    return client_call(client, CLIENT_READ, &command, deadline_ms, reply,
                       &w->info);
}

/* Ask each member for the next page of changes, and keep the connection to the
 * first that still has it. Returns EXIT_CODE_OK, EXIT_CODE_NOT_FOUND if all
 * members have refused, or EXIT_CODE_UNREACHABLE. */
static int ask_members(struct watch *w, redisReply **reply)
{
    static struct cluster_view view; /* too large for the stack */
    static struct client other;      /* too large for the stack */
    struct endpoint_list one = {.n_items = 1};
    bool all_refuse = true;

    cluster_view_ask(&view, &w->in->endpoints, CLIENT_PROBE_MS);
    for (size_t i = 0; i < view.n_nodes; i++) {
        const struct cluster_node *node = &view.nodes[i];
        one.items[0] = node->endpoint;
        client_init(&other, &one, true);
        other.db = w->client.db;
        other.info = w->client.info; /* stay in that cluster */
        int code =
            ask_page(w, &other, clock_now_ms() + CLIENT_READ_TRY_MS, reply);
        if (code == EXIT_CODE_OK) {
            client_adopt(&w->client, &other.conn, &other.info);
            return code;
        }
        client_close(&other);
        all_refuse &= code == EXIT_CODE_REFUSED && node->reachable &&
                      node->info.n_members <= view.n_nodes;
    }
    return all_refuse ? EXIT_CODE_NOT_FOUND : EXIT_CODE_UNREACHABLE;
}

/* Ask all members for the page until --timeout. Keep trying while a member does
 * not answer, because it may have the page when it returns. */
static int search_page(struct watch *w, redisReply **reply)
{
    int64_t deadline_ms = verb_deadline_ms(w->in);

    for (;;) {
        int code = ask_members(w, reply);
        if (code != EXIT_CODE_UNREACHABLE) {
            return code;
        }
        clock_pause(CLIENT_PROBE_MS, deadline_ms);
        if (clock_interrupted()) {
            return EXIT_CODE_INTERRUPTED;
        }
        if (clock_now_ms() >= deadline_ms) {
            return EXIT_CODE_NOT_FOUND;
        }
    }
}

/* [revision, event, key] or [revision, event, key, value] */
static bool is_change(const redisReply *r)
{
    return r->type == REDIS_REPLY_ARRAY && r->elements >= 3 &&
           r->element[0]->type == REDIS_REPLY_INTEGER &&
           r->element[1]->type == REDIS_REPLY_STRING &&
           r->element[2]->type == REDIS_REPLY_STRING;
}

static bool is_page(const redisReply *r)
{
    bool is_valid = r->type == REDIS_REPLY_ARRAY && r->elements == 2 &&
                    r->element[0]->type == REDIS_REPLY_INTEGER &&
                    r->element[1]->type == REDIS_REPLY_ARRAY;

    for (size_t i = 0; is_valid && i < r->element[1]->elements; i++) {
        is_valid = is_change(r->element[1]->element[i]);
    }
    return is_valid;
}

static void print_change(const redisReply *change, bool json)
{
    static const char *const names[] = {"revision", "event", "key", "value"};
    struct json_writer out = json_writer(stdout);

    if (json) {
        json_open(&out, NULL, '{');
        json_int(&out, names[0], change->element[0]->integer);
    } else {
        printf("%lld", change->element[0]->integer);
    }
    for (size_t i = 1; i < change->elements && i < 4; i++) {
        const redisReply *field = change->element[i];
        if (field->type == REDIS_REPLY_STRING && json) {
            json_bytes(&out, names[i], field->str, field->len);
        } else if (field->type == REDIS_REPLY_STRING) {
            putchar('\t');
            text_print_escaped(stdout, field->str, field->len);
        } else if (json) {
            json_null(&out, names[i]);
        }
    }
    if (json) {
        json_close(&out, '}');
    } else {
        putchar('\n');
    }
}

/* Print a page. At --limit, finish the present revision first, so that --after
 * can continue from it. */
static void print_page(struct watch *w, const redisReply *page)
{
    for (size_t i = 0; i < page->element[1]->elements; i++) {
        const redisReply *change = page->element[1]->element[i];
        uint64_t revision = (uint64_t)change->element[0]->integer;
        if (w->n_left == 0 && revision != w->after) {
            return;
        }
        const redisReply *key = change->element[2];
        if (strcmp(change->element[1]->str, "reset") == 0 ||
            match_key(&w->in->options.matches,
                      (struct bytes){(const uint8_t *)key->str, key->len},
                      NULL)) {
            print_change(change, verb_wants_json(w->in));
            w->n_left -= w->n_left > 0;
        }
        w->after = revision;
    }
    w->after = (uint64_t)page->element[0]->integer;
}

/* Get and print the next page. Returns EXIT_CODE_NOT_FOUND if no node has it
 * any more. */
static int follow_page(struct watch *w)
{
    redisReply *reply = NULL;
    int code = ask_page(w, &w->client, verb_deadline_ms(w->in), &reply);

    if (code == EXIT_CODE_REFUSED &&
        bytes_starts(bytes_of(w->info.message), bytes_of("COMPACTED "))) {
        code = search_page(w, &reply);
    }
    if (code == EXIT_CODE_OK && !is_page(reply)) {
        code = fail_reply(w, "CHANGES");
    } else if (code == EXIT_CODE_OK) {
        print_page(w, reply);
    }
    freeReplyObject(reply);
    return code;
}

static int report(struct watch *w, int code)
{
    if (code == EXIT_CODE_NOT_FOUND) {
        return verb_fail(EXIT_CODE_REFUSED,
                         "no reachable node has the changes after revision "
                         "%" PRIu64 "; watch again without --after, and then "
                         "read the keys with 'concordctl scan'",
                         w->after);
    }
    if (w->after == 0) {
        return verb_fail_call(w->in, code, &w->info);
    }
    return verb_fail(code, "watch stopped: %s; to resume, use --after %" PRIu64,
                     code == EXIT_CODE_INTERRUPTED ? "interrupted"
                                                   : w->info.message,
                     w->after);
}

/* The literal text that all patterns begin with. The node sends only these
 * keys, and the user needs rights only for them. */
static struct bytes common_prefix(const struct option_list *patterns)
{
    const char *first = patterns->items[0];
    size_t size = strcspn(first, "*?[\\");

    for (unsigned i = 1; i < patterns->n_items; i++) {
        while (strncmp(first, patterns->items[i], size) != 0) {
            size--;
        }
    }
    return (struct bytes){(const uint8_t *)first, size};
}

int verb_watch(const struct invocation *in)
{
    struct watch w = {.in = in, .after = in->options.after};

    w.prefix = in->n_args > 0 ? bytes_of(in->args[0])
                              : common_prefix(&in->options.matches);
    effect_warn_literal(in);
    w.n_left = in->options.limit > 0 ? in->options.limit : UINT64_MAX;
    client_init(&w.client, &in->endpoints, in->options.direct);
    w.client.db = in->options.db;
    int code = w.after == 0 ? ask_revision(&w) : EXIT_CODE_OK;
    while (code == EXIT_CODE_OK && w.n_left > 0 && !reader_is_gone()) {
        code = follow_page(&w);
    }
    client_close(&w.client);
    return code == EXIT_CODE_OK ? verb_finish(code) : report(&w, code);
}
